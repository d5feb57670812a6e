/**
 * Passes the wait of a founding for its archive (rule B5) to the other processes of the directory. They cannot connect to a
 * process without a cluster, so the reason travels in the lock file. Without it, their `open()` would time out during the
 * minute in which the process with the lock only waits for the silence of the previous owner.
 */
import { isDeepStrictEqual } from 'node:util';
import { native } from '../../native/addon.js';
import type { ArchiveWait } from '../protocol.js';

/** The reason of a wait that ends by itself counts seconds down. If it stays the same for this long, its process is paused. */
const STALE_MS = 30_000;
const ENDS = { byItself: '+', otherwise: '-' } as const;

/** Returns the line for the lock file. */
export function messageOfWait({ reason, endsByItself }: ArchiveWait): string {
  return (endsByItself ? ENDS.byItself : ENDS.otherwise) + reason.replaceAll('\n', ' ');
}

/** The wait of the process with the lock, as another process sees it. */
export class HolderWait {
  readonly #onChange: (wait: ArchiveWait | undefined) => void;
  #wait: ArchiveWait | undefined;
  #changedAtMs = 0;

  constructor(onChange: (wait: ArchiveWait | undefined) => void) {
    this.#onChange = onChange;
  }

  /** Returns the wait in the present result of {@link messageOfWait}, and reports it if it has changed. */
  read(message: string | undefined): ArchiveWait | undefined {
    const [before, nowMs, reason] = [this.#wait, native.boottimeMs(), message?.slice(1)];
    if (reason !== before?.reason) this.#changedAtMs = nowMs;
    const endsByItself = message?.[0] === ENDS.byItself && nowMs - this.#changedAtMs < STALE_MS;
    this.#wait = reason === undefined ? undefined : { reason, endsByItself };
    if (!isDeepStrictEqual(this.#wait, before)) this.#onChange(this.#wait);
    return this.#wait;
  }
}

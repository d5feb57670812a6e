/**
 * Tells the other processes of a directory that the lock holder's bootstrap is waiting for the archive (rule B5). They
 * cannot connect to a process that has no cluster yet, so the reason is passed through the lock file. Otherwise their
 * `open()` would time out during the minute in which the holder waits to see that the archive's previous owner has
 * stopped.
 */
import { isDeepStrictEqual } from 'node:util';
import { native } from '../../native/addon.js';
import type { ArchiveWait } from '../protocol.js';

/** A bounded wait's reason contains a countdown. If the text is unchanged for this long, the holder is paused. */
const STALE_MS = 30_000;
const ENDS = { byItself: '+', otherwise: '-' } as const;

/** Encodes a wait as one line for the lock file. */
export function messageOfWait({ reason, endsByItself }: ArchiveWait): string {
  return (endsByItself ? ENDS.byItself : ENDS.otherwise) + reason.replaceAll('\n', ' ');
}

/** Tracks the lock holder's wait for the archive from another process. */
export class HolderWait {
  readonly #onChange: (wait: ArchiveWait | undefined) => void;
  #wait: ArchiveWait | undefined;
  #changedAtMs = 0;

  constructor(onChange: (wait: ArchiveWait | undefined) => void) {
    this.#onChange = onChange;
  }

  /** Decodes a line written by {@link messageOfWait}, and calls `onChange` if the wait has changed. */
  read(message: string | undefined): ArchiveWait | undefined {
    const [before, nowMs, reason] = [this.#wait, native.boottimeMs(), message?.slice(1)];
    if (reason !== before?.reason) this.#changedAtMs = nowMs;
    const endsByItself = message?.[0] === ENDS.byItself && nowMs - this.#changedAtMs < STALE_MS;
    this.#wait = reason === undefined ? undefined : { reason, endsByItself };
    if (!isDeepStrictEqual(this.#wait, before)) this.#onChange(this.#wait);
    return this.#wait;
  }
}

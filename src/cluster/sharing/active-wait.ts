/**
 * Tells the other processes of a directory that the active process (the one with the lock) is waiting for the backup
 * archive before it bootstraps (rule B5). They cannot connect to a process that has no cluster yet, so the reason is
 * passed through the lock file. Otherwise their `open()` would time out during the minute in which the active process
 * waits to see that the cluster that last wrote to the archive has stopped.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../clock.ts';
import type { ArchiveWait } from '../protocol.ts';

/**
 * While the lock holder's wait for the backup archive is progressing, its message in the lock file contains a
 * countdown. If that message is unchanged for this long, the lock holder is presumed paused.
 */
const STALE_MS = 30_000;
const ENDS = { byItself: '+', otherwise: '-' } as const;

/**
 * Encodes why `open()` is waiting for the backup archive as one line, which other processes read from the lock file.
 */
export function messageOfWait({ reason, endsByItself }: ArchiveWait): string {
  return (endsByItself ? ENDS.byItself : ENDS.otherwise) + reason.replaceAll('\n', ' ');
}

/** Tracks why the process with the directory lock is waiting for the backup archive, as seen from another process. */
export class ActiveWait {
  readonly #onChange: (wait: ArchiveWait | undefined) => void;
  readonly #clock: Clock;
  #wait: ArchiveWait | undefined;
  #changedAtMs = 0;

  constructor(clock: Clock, onChange: (wait: ArchiveWait | undefined) => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  /**
   * Decodes the lock holder's reason for waiting on the backup archive (see {@link messageOfWait}), and calls
   * `onChange` if it has changed.
   */
  read(message: string | undefined): ArchiveWait | undefined {
    const before = this.#wait;
    const nowMs = this.#clock.now();
    const reason = message?.slice(1);
    if (reason !== before?.reason) this.#changedAtMs = nowMs;
    const endsByItself = message?.[0] === ENDS.byItself && nowMs - this.#changedAtMs < STALE_MS;
    this.#wait = reason === undefined ? undefined : { reason, endsByItself };
    if (!isDeepStrictEqual(this.#wait, before)) this.#onChange(this.#wait);
    return this.#wait;
  }
}

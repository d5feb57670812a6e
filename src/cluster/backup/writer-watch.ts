import type { Milliseconds } from '../../raft/types.ts';
import { MANIFEST_INTERVALS } from '../archive/layout.ts';
import { type ArchiveState, hasClosed, writerOf } from '../archive/one-writer.ts';
import type { Clock } from '../clock.ts';

/**
 * Measures how long ago the archive's write lease was last renewed, which its holder does by storing a manifest (rule
 * B4). Reading the storage's clock takes several writes, so it is done at most once. Otherwise the time is measured on
 * the local clock, from the first read that returned the current manifest.
 */
export class WriterWatch {
  /** How many times a process outside this cluster was seen to renew the archive's lease while it had a Raft leader. */
  renewals = 0;
  /** A lower bound on how long the manifest in the last read has gone without renewal. */
  silentMs: Milliseconds = 0;
  readonly #clock: Pick<Clock, 'now'>;
  #state: ArchiveState | undefined;
  /** The newest manifest already existed at this local time. */
  #renewedAtMs: Milliseconds = 0;
  #isRenewalSeen = false;
  #hasAskedClock = false;

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /**
   * Whether to ask the storage for its time, to learn the age of the uploader's last heartbeat. Needed only once, and
   * not at all if this process has seen a heartbeat arrive and can time it locally.
   */
  get needsClock(): boolean {
    return !this.#hasAskedClock && !this.#isRenewalSeen;
  }

  /** Whether a process outside this cluster was seen to renew the archive's lease, and its next renewal is not late. */
  get isWriterAlive(): boolean {
    const { intervalMs = 0 } = (this.#state && writerOf(this.#state)) ?? {};
    return this.#isRenewalSeen && this.silentMs <= (MANIFEST_INTERVALS + 1) * intervalMs;
  }

  /**
   * Records a read of the archive that started at `beganAtMs`. `isOwn`: whether the process that holds the write lease
   * belongs to this process's cluster.
   */
  observe(state: ArchiveState, beganAtMs: Milliseconds, isOwn: boolean): void {
    const previous = this.#state;
    this.#state = state;
    if (previous === undefined || keyOf(previous) !== keyOf(state)) {
      this.#renewedAtMs = this.#clock.now();
      this.#isRenewalSeen = previous !== undefined && !isOwn && !hasClosed(state.manifest);
      if (this.#isRenewalSeen && !state.manifest?.leaderlessMs) this.renewals++;
    }
    this.silentMs = Math.max(0, beganAtMs - this.#renewedAtMs);
  }

  /**
   * Called after a failed read of the archive. If another store was seen renewing the write lease, the wait for that
   * lease to expire starts over, because the same outage may be blocking its renewals.
   */
  interrupt(): void {
    if (this.renewals > 0) this.#renewedAtMs = this.#clock.now();
  }

  /**
   * Uses the storage's current time, if it could be read, to work out how long ago the write lease was renewed. Its
   * holder may have renewed it again since the last read, which makes {@link silentMs} too large. That is safe: an
   * attempt to take the lease names the last renewal that it saw, and fails if there is a newer one.
   */
  setClock(storageMs: number | undefined): void {
    this.#hasAskedClock = true;
    const storedAtMs = this.#state?.renewedAtMs;
    if (storageMs === undefined || storedAtMs === undefined) return;
    this.silentMs = Math.max(this.silentMs, storageMs - storedAtMs);
    this.#renewedAtMs = Math.min(this.#renewedAtMs, this.#clock.now() - this.silentMs);
  }
}

const keyOf = ({ archiveId, newest, manifest }: ArchiveState): string =>
  `${archiveId}/${newest?.number}/${manifest?.number}`;

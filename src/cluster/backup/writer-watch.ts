import { STATUS_INTERVALS } from '../../archive/layout.js';
import { hasClosed, type Look, writerOf } from '../../archive/one-writer.js';
import type { Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';

/**
 * Measures for how long the writer of an archive has been silent (rule B4). Reading the clock of the storage takes several
 * writes, so that is done once. From then on, the local clock counts from the first read that has shown each status.
 */
export class WriterWatch {
  /** How often a writer outside of this cluster has renewed its status while it had a leader. */
  renewals = 0;
  /** For how long the archive has certainly had no newer status than in the last read. */
  silentMs: Milliseconds = 0;
  readonly #clock: Pick<Clock, 'now'>;
  #look: Look | undefined;
  /** The newest status already existed at this local time. */
  #renewedAtMs: Milliseconds = 0;
  #isRenewalSeen = false;
  #hasAskedClock = false;

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /** Whether the newest status may be much older than the first read. */
  get needsClock(): boolean {
    return !this.#hasAskedClock && !this.#isRenewalSeen;
  }

  /** Whether another writer has renewed its status, and the next renewal is not overdue yet. */
  get isWriterAlive(): boolean {
    const { intervalMs = 0 } = (this.#look && writerOf(this.#look)) ?? {};
    return this.#isRenewalSeen && this.silentMs <= (STATUS_INTERVALS + 1) * intervalMs;
  }

  /** Notes a read that began at `beganAtMs`. `isOwn`: whether the writer belongs to the cluster of this process. */
  observe(look: Look, beganAtMs: Milliseconds, isOwn: boolean): void {
    const previous = this.#look;
    this.#look = look;
    if (previous === undefined || keyOf(previous) !== keyOf(look)) {
      this.#renewedAtMs = this.#clock.now();
      this.#isRenewalSeen = previous !== undefined && !isOwn && !hasClosed(look.status);
      if (this.#isRenewalSeen && !look.status?.leaderlessMs) this.renewals++;
    }
    this.silentMs = Math.max(0, beganAtMs - this.#renewedAtMs);
  }

  /** A read has failed. The writer may not reach the archive either, so its silence counts again from now. */
  interrupt(): void {
    if (this.renewals > 0) this.#renewedAtMs = this.#clock.now();
  }

  /**
   * Notes the time of the storage, or that it could not be read. The writer can have renewed its status since the last read,
   * but each write that relies on {@link silentMs} names the status that it follows, and then fails.
   */
  setClock(storageMs: number | undefined): void {
    this.#hasAskedClock = true;
    const storedAtMs = this.#look?.renewedAtMs;
    if (storageMs === undefined || storedAtMs === undefined) return;
    this.silentMs = Math.max(this.silentMs, storageMs - storedAtMs);
    this.#renewedAtMs = Math.min(this.#renewedAtMs, this.#clock.now() - this.silentMs);
  }
}

const keyOf = ({ archiveId, newest, status }: Look): string =>
  `${archiveId}/${newest?.number}/${status?.number}`;

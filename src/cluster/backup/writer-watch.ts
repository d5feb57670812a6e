import type { Milliseconds } from '../../raft/types.js';
import { MANIFEST_INTERVALS } from '../archive/layout.js';
import { hasClosed, type Look, writerOf } from '../archive/one-writer.js';
import type { Clock } from '../clock.js';

/**
 * Measures how long the archive's writer has gone without storing a manifest (rule B4). Reading the storage's clock takes
 * several writes, so it is done at most once. Otherwise the silence is measured on the local clock, from the first read
 * that returned the current manifest.
 */
export class WriterWatch {
  /** How often a writer outside of this cluster has renewed its manifest while it had a leader. */
  renewals = 0;
  /** A lower bound on how long the manifest in the last read has gone without renewal. */
  silentMs: Milliseconds = 0;
  readonly #clock: Pick<Clock, 'now'>;
  #look: Look | undefined;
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

  /** Whether another writer has renewed its manifest, and the next renewal is not overdue yet. */
  get isWriterAlive(): boolean {
    const { intervalMs = 0 } = (this.#look && writerOf(this.#look)) ?? {};
    return this.#isRenewalSeen && this.silentMs <= (MANIFEST_INTERVALS + 1) * intervalMs;
  }

  /** Records a read that started at `beganAtMs`. `isOwn`: whether the writer belongs to this process's cluster. */
  observe(look: Look, beganAtMs: Milliseconds, isOwn: boolean): void {
    const previous = this.#look;
    this.#look = look;
    if (previous === undefined || keyOf(previous) !== keyOf(look)) {
      this.#renewedAtMs = this.#clock.now();
      this.#isRenewalSeen = previous !== undefined && !isOwn && !hasClosed(look.manifest);
      if (this.#isRenewalSeen && !look.manifest?.leaderlessMs) this.renewals++;
    }
    this.silentMs = Math.max(0, beganAtMs - this.#renewedAtMs);
  }

  /**
   * Called after a failed read. If the writer was seen alive, its silence is measured again from now, because the same
   * archive outage may be keeping it from storing manifests.
   */
  interrupt(): void {
    if (this.renewals > 0) this.#renewedAtMs = this.#clock.now();
  }

  /**
   * Records the storage's current time, or undefined if it could not be read. The writer may have renewed its manifest
   * since the last read, which makes {@link silentMs} too large. That is safe: every write that relies on it names the
   * manifest that it follows, and fails if there is a newer one.
   */
  setClock(storageMs: number | undefined): void {
    this.#hasAskedClock = true;
    const storedAtMs = this.#look?.renewedAtMs;
    if (storageMs === undefined || storedAtMs === undefined) return;
    this.silentMs = Math.max(this.silentMs, storageMs - storedAtMs);
    this.#renewedAtMs = Math.min(this.#renewedAtMs, this.#clock.now() - this.silentMs);
  }
}

const keyOf = ({ archiveId, newest, manifest }: Look): string =>
  `${archiveId}/${newest?.number}/${manifest?.number}`;

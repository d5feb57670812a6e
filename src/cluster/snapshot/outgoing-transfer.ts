import { Waiters, within } from '../../base/wait.ts';
import type { SnapshotAck } from '../../net/codec/snapshot-codec.ts';
import type { MemberId } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';

/** After this time without a reply, a transfer has failed. */
export const ACK_TIMEOUT_MS = 30_000;
/** The lowest rate at which a peer is expected to save, sync or load a snapshot, about 4 MB/s. */
export const LOAD_BYTES_PER_MS = 4096;

/** The leader's state for one snapshot transfer to a follower. */
export class OutgoingTransfer {
  readonly transfer: number;
  readonly to: MemberId;
  readonly #clock: Clock;
  #ack: SnapshotAck | undefined;
  readonly #change = new Waiters();
  #closed = false;
  /** The size of the snapshot, when it is known. */
  totalBytes: number | undefined;
  /** The follower's first refusal, which has the real reason. Later ones answer chunks that were already in flight. */
  refusal: SnapshotAck | undefined;

  constructor(transfer: number, to: MemberId, clock: Clock) {
    this.transfer = transfer;
    this.to = to;
    this.#clock = clock;
  }

  /** Handles an acknowledgement of the follower. */
  onAck(ack: SnapshotAck): void {
    if (ack.transfer !== this.transfer) return;
    this.#ack = ack;
    // Latch the refusal: the follower may still acknowledge an in-flight write afterwards, which must not undo it.
    if (ack.state === 'refused' || ack.state === 'failed') {
      this.refusal ??= ack;
      this.#closed = true;
    }
    this.#change.wake();
  }

  /** Whether the transfer was ended, or refused by the follower. */
  get hasEnded(): boolean {
    return this.#closed;
  }

  /** Ends the transfer, for example because the connection to the follower is closed. */
  end(): void {
    this.#closed = true;
    this.#change.wake();
  }

  /** Waits until the bytes up to `offset` may be sent or are not needed. Returns false if the transfer has ended. */
  async waitForCredit(offset: number): Promise<boolean> {
    return this.#waitUntil((ack) => !this.needsChunks || offset <= ack.offset + ack.creditBytes);
  }

  /** False once the follower has the whole snapshot. A standby can have it from the start, in its directory. */
  get needsChunks(): boolean {
    return this.#ack === undefined || this.#ack.state === 'going';
  }

  /** The bytes that the follower has acknowledged. */
  get sentBytes(): number {
    return this.#ack?.offset ?? 0;
  }

  /**
   * Called after the last chunk. Resolves to true once the snapshot is durable on the follower, or false if the
   * transfer ends first. The follower's progress restarts the timeout, which also allows for steps that it cannot
   * measure. Without a timeout, a follower with a hung disk would throttle the cluster's writes forever.
   */
  async waitUntilDurable(): Promise<boolean> {
    const timeoutMs = ACK_TIMEOUT_MS + Math.max(this.sentBytes, this.totalBytes ?? 0) / LOAD_BYTES_PER_MS;
    return this.#waitUntil((ack) => ack.state === 'done', timeoutMs);
  }

  async #waitUntil(reached: (ack: SnapshotAck) => boolean, timeoutMs = ACK_TIMEOUT_MS): Promise<boolean> {
    while (!this.#closed) {
      if (this.#ack !== undefined && reached(this.#ack)) return true;
      const change = this.#change.wait().then(() => true);
      if (!(await within(change, timeoutMs, { clock: this.#clock }))) return false;
    }
    return false;
  }
}

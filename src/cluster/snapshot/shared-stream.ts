import { logBug } from '../../base/bugs.ts';
import { delay } from '../../base/wait.ts';
import type { EntryId, Milliseconds } from '../../raft/types.ts';
import type { SaveStream } from '../../rdb/streams.ts';
import type { Clock } from '../clock.ts';
import type { OutgoingTransfer } from './outgoing-transfer.ts';
import { CHUNK_BYTES, type SnapshotSource } from './snapshot-source.ts';

/** The number of buffered chunks, and so the furthest that one follower can be ahead of another. */
const WINDOW_CHUNKS = 32;
/** How long a slow follower may delay other followers' snapshots before its transfer is aborted. */
export const PATIENCE_MS = 5_000;
/** How often a waiting transfer checks whether it can continue. */
export const POLL_MS = 2;

/** A snapshot that was just taken. */
export interface TakenSnapshot {
  readonly entryId: EntryId;
  /** The estimated size. */
  readonly sizeBytes: number;
  readonly stream: SaveStream;
}

/**
 * A diskless snapshot that is streamed to one or more followers while it is being encoded (rule S4).
 *
 * Only a sliding window of chunks is buffered, so the slowest follower sets the pace. If it stalls the other followers
 * for too long, its transfer is aborted and it gets the next snapshot. The snapshot is cancelled when its last transfer
 * ends, so that writers stop saving pre-images (copies of old values) for it.
 */
export class SharedStream {
  readonly #taken: TakenSnapshot;
  readonly #clock: Clock;
  /** For each transfer, the number of chunks that it has taken. */
  readonly #positions = new Map<OutgoingTransfer, number>();
  /** A sliding window of encoded snapshot chunks, shared by all followers. An empty chunk marks the end. */
  readonly #chunks: Buffer[] = [];
  /** How many chunks have been evicted from the front of `#chunks`. */
  #dropped = 0;
  /** How long faster followers have waited for the slowest one. Reset every `WINDOW_CHUNKS` chunks. */
  #waitedMs: Milliseconds = 0;
  #advancing: Promise<void> | undefined;
  #isCancelled = false;
  #isOver = false;

  constructor(taken: TakenSnapshot, clock: Clock) {
    this.#taken = taken;
    this.#clock = clock;
  }

  get entryId(): EntryId {
    return this.#taken.entryId;
  }

  get transfers(): OutgoingTransfer[] {
    return [...this.#positions.keys()];
  }

  /** How many bytes are encoded, and the estimated size. */
  get progress(): { readonly done: number; readonly total: number } {
    return { done: (this.#dropped + this.#chunks.length) * CHUNK_BYTES, total: this.#taken.sizeBytes };
  }

  /** Whether another follower can still join, which requires the first chunk to be buffered. */
  get canJoin(): boolean {
    return this.#dropped === 0 && !this.#isCancelled;
  }

  /** Whether snapshot encoding has stopped. Followers may still be reading buffered chunks. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Settles when the encoder has finished. Cancellation does not reject. */
  async encoded(): Promise<void> {
    await this.#taken.stream.ended.catch((error: unknown) => {
      if (!this.#isCancelled) throw error;
      logBug(error);
    });
  }

  /** Adds a transfer. The caller must close the returned source. */
  join(transfer: OutgoingTransfer): SnapshotSource {
    const { entryId, sizeBytes } = this.#taken;
    this.#positions.set(transfer, 0);
    return { entryId, sizeBytes, next: () => this.#next(transfer), close: () => this.#leave(transfer) };
  }

  async #next(transfer: OutgoingTransfer): ReturnType<SnapshotSource['next']> {
    const position = this.#positions.get(transfer) ?? 0;
    while (!transfer.hasEnded) {
      const data = this.#chunks[position - this.#dropped];
      if (data !== undefined) {
        this.#positions.set(transfer, position + 1);
        return { data, last: data.length === 0 };
      }
      this.#advancing ??= this.#advance().finally(() => {
        this.#advancing = undefined;
      });
      await this.#advancing;
    }
    return undefined;
  }

  /**
   * Appends a chunk to the window, or briefly waits for the slowest follower. Chunks are kept as long as possible so
   * that late followers can join.
   */
  async #advance(): Promise<void> {
    if (this.#chunks.length === WINDOW_CHUNKS) {
      if (this.#slowest().length > 0) return this.#waitForSlowest();
      this.#chunks.shift();
      if (++this.#dropped % WINDOW_CHUNKS === 0) this.#waitedMs = 0;
    }
    const chunk = await this.#taken.stream.read(CHUNK_BYTES);
    this.#chunks.push(chunk);
    if (chunk.length === 0) this.#isOver = true;
  }

  /** Returns the transfers that still need the oldest buffered chunk. */
  #slowest(): OutgoingTransfer[] {
    return this.transfers.filter((one) => !one.hasEnded && this.#positions.get(one) === this.#dropped);
  }

  async #waitForSlowest(): Promise<void> {
    const beganAtMs = this.#clock.now();
    await delay(this.#clock, POLL_MS);
    this.#waitedMs += this.#clock.now() - beganAtMs;
    if (this.#waitedMs <= PATIENCE_MS) return;
    this.#waitedMs = 0;
    for (const transfer of this.#slowest()) transfer.end();
  }

  async #leave(transfer: OutgoingTransfer): Promise<void> {
    this.#positions.delete(transfer);
    if (this.#positions.size > 0) return;
    this.#isCancelled = true;
    this.#chunks.length = 0;
    await this.#taken.stream.close();
    this.#isOver = true;
  }
}

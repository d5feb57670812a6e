import type { Milliseconds } from '../../../raft/types.ts';
import type { ShardId } from '../../../requests/route.ts';
import type { Clock } from '../../clock.ts';
import type { PostFromShard } from '../../protocol.ts';
import { Inquiries } from './inquiries.ts';
import { decodeOutcomes, type Reads, type SentOutcomes, skipRequests } from './non-host-frames.ts';

/** The maximum size of reads in flight to the leader. A single chunk may exceed it. */
const WINDOW_BYTES_MAX = 4 * 1024 * 1024;
/** The retry delay after a rejection, and while the leader is unreachable. */
const RETRY_MS = 10;
const NO_REQUESTS = new Uint8Array(0);

/** Dependencies of {@link OwnReads}. */
export interface OwnReadsDeps {
  readonly shard: ShardId;
  readonly clock: Clock;
  readonly timeoutMs: Milliseconds;
  /** Sends reads to the leader. Returns false if that is not possible now. */
  readonly send: (reads: Reads) => boolean;
  readonly post: PostFromShard;
}

/** The reads of a request chunk that are still unanswered. */
interface Chunk {
  firstId: number;
  readonly endId: number;
  requests: Uint8Array;
  readonly deadlineMs: Milliseconds;
}

/**
 * Tracks the reads that this process forwards to a shard's leader until they are answered (rule H2).
 *
 * Reads have no side effects, so they are simply resent, in a new round, when the leader or the connection changes. But
 * a pipelining Redis client must never see an older state in a later reply. So outcomes are accepted only if they
 * belong to the current round and the leader executed the reads in order. A gap, a reordering or a rejection starts a
 * new round.
 */
export class OwnReads {
  readonly #deps: OwnReadsDeps;
  readonly #inquiries = new Inquiries();
  readonly #chunks: Chunk[] = [];
  #nextId = 1;
  /**
   * Tags forwarded reads, so that replies to an earlier attempt can be discarded. Starts at a random value, because a
   * leader may still answer reads from before this process restarted.
   */
  #round: number;
  /** The leader's execution counter from the last accepted replies. A lower value reveals reordering. */
  #execution = 0;
  /** How many of `#chunks` are in flight to the leader, and their total size. */
  #sent = 0;
  #sentBytes = 0;
  /** Whether reads have timed out here and the leader has not yet been told to cancel them. */
  #mustCancel = false;
  #retryAtMs = Number.POSITIVE_INFINITY;

  constructor(deps: OwnReadsDeps) {
    this.#deps = deps;
    this.#round = deps.clock.random32() * 2 ** 16;
  }

  get hasPending(): boolean {
    return this.#chunks.length > 0;
  }

  /** When the oldest pending read times out. */
  get deadlineMs(): Milliseconds {
    return this.#chunks[0]?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  get wakeAt(): Milliseconds {
    return Math.min(this.deadlineMs, this.#retryAtMs);
  }

  add(count: number, requests: Uint8Array): void {
    const now = this.#deps.clock.now();
    if (!this.hasPending) this.#inquiries.restart(now);
    const firstId = this.#nextId;
    this.#nextId += count;
    this.#chunks.push({ firstId, endId: this.#nextId, requests, deadlineMs: now + this.#deps.timeoutMs });
    if (this.#retryAtMs === Number.POSITIVE_INFINITY) this.#send();
  }

  /**
   * Resends all pending reads after `delayMs` under a new round number, which invalidates earlier replies. Called when
   * the leader or the connection to it has changed.
   */
  resend(delayMs = 0): void {
    const now = this.#deps.clock.now();
    this.#round++;
    this.#execution = 0;
    this.#mustCancel = false;
    this.#sent = 0;
    this.#sentBytes = 0;
    this.#inquiries.restart(now);
    if (this.hasPending) this.#retryAtMs = now + delayMs;
  }

  tick(now: Milliseconds): void {
    // Resend without changing `#round`, so that replies to the first attempt are still accepted if they are just late.
    if (this.#sent > 0 && this.#inquiries.due(now)) {
      this.#sent = 0;
      this.#sentBytes = 0;
      this.#retryAtMs = now;
    }
    if (now >= this.#retryAtMs) this.#send();
  }

  /**
   * Rejects the reads whose deadline is at or before `untilMs`, and cancels them on the leader so that later reads do
   * not queue behind them.
   *
   * This must not call {@link resend}, whose new round number invalidates the replies in flight. After a stall, reads
   * time out at the rate at which they were issued. If that is more than once per round trip and each timeout started
   * a round, every reply would arrive for an outdated round.
   */
  expire(untilMs: Milliseconds, code: 'NO_QUORUM' | 'TIMEOUT'): void {
    const { shard, post } = this.#deps;
    while (this.hasPending && this.deadlineMs <= untilMs) {
      const { firstId, endId } = this.#chunks[0] as Chunk;
      this.#mustCancel = true;
      this.#removeBefore(endId);
      const abandoned = [{ firstId, count: endId - firstId, code, mayTakeEffect: false }];
      post({ type: 'abandoned', shard, abandoned });
    }
    if (this.#retryAtMs === Number.POSITIVE_INFINITY) this.#send();
  }

  received({ key: round, index: execution, outcomes }: SentOutcomes): void {
    const first = this.#chunks[0];
    if (round !== this.#round || first === undefined) return;
    const decoded = decodeOutcomes(outcomes);
    const firstId = decoded[0]?.seq ?? Number.POSITIVE_INFINITY;
    const endId = firstId + decoded.length;
    if (endId <= first.firstId) return;
    if (firstId > first.firstId || execution < this.#execution) {
      this.resend(RETRY_MS);
      return;
    }
    this.#execution = execution;
    this.#removeBefore(endId);
    this.#inquiries.restart(this.#deps.clock.now());
    this.#deps.post({ type: 'outcomes', shard: this.#deps.shard, base: 0, outcomes });
    if (this.#retryAtMs === Number.POSITIVE_INFINITY) this.#send();
  }

  /** Removes the reads with ids below `id`. */
  #removeBefore(id: number): void {
    for (let first = this.#chunks[0]; first !== undefined && first.firstId < id; first = this.#chunks[0]) {
      const count = Math.min(id, first.endId) - first.firstId;
      const rest = skipRequests(first.requests, count);
      if (this.#sent > 0) this.#sentBytes -= first.requests.length - rest.length;
      first.firstId += count;
      first.requests = rest;
      if (first.firstId < first.endId) return;
      this.#chunks.shift();
      this.#sent = Math.max(0, this.#sent - 1);
    }
  }

  #send(): void {
    this.#retryAtMs = Number.POSITIVE_INFINITY;
    if (this.#mustCancel) {
      const firstId = this.#chunks[0]?.firstId ?? this.#nextId;
      this.#mustCancel = !this.#deps.send({ round: this.#round, firstId, requests: NO_REQUESTS });
      if (this.#mustCancel && this.hasPending) this.#retryAtMs = this.#deps.clock.now() + RETRY_MS;
    }
    for (let chunk = this.#chunks[this.#sent]; chunk !== undefined; chunk = this.#chunks[this.#sent]) {
      const { firstId, requests } = chunk;
      if (this.#sentBytes > 0 && this.#sentBytes + requests.length > WINDOW_BYTES_MAX) return;
      if (!this.#deps.send({ round: this.#round, firstId, requests })) {
        this.#retryAtMs = this.#deps.clock.now() + RETRY_MS;
        return;
      }
      this.#sent++;
      this.#sentBytes += requests.length;
    }
  }
}

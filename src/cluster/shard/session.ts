/**
 * The requests of this process to one shard, until their outcomes are known. They are numbered and sent in
 * order. Requests that may be lost with a connection are sent again, in the same order and with the same
 * numbers (rules X1 to X3). The host sends them and passes the time.
 *
 * A process does not close its session, but lets it expire, as the peers must do for a process that crashes.
 *
 * Requests have two numbers. The *request id* counts all requests of this process to the shard, from 1. The
 * *sequence number* is used in the log. It is `request id - base`, and starts again at 1 in a new session.
 */
import { LostCommitError } from '../../raft/invariant.js';
import type { LogIndex } from '../../raft/types.js';
import {
  encodeControl,
  encodeRun,
  type RequestOutcome,
  RequestWriter,
  replaceRequests,
  type SessionId,
} from '../entry-payload.js';

/** Why a request gets no reply. */
export type AbandonCode = 'NO_QUORUM' | 'TIMEOUT' | 'SESSION_EXPIRED' | 'WITHDRAWN';

/** Consecutive requests that get no reply. */
export interface Abandoned {
  readonly firstId: number;
  readonly count: number;
  readonly code: AbandonCode;
  readonly mayTakeEffect: boolean;
  /** With spread data: names the shard and its members, because calls to other shards can still succeed. */
  readonly where?: string;
}

/** A request chunk: requests that the application sent in one turn of the event loop. */
interface RequestChunk {
  readonly firstId: number;
  readonly count: number;
  requests: Uint8Array;
  readonly deadlineMs: number;
  /** How often the chunk was sent. At most this number of log entries of the current session contain it. */
  copies: number;
}

/** The request that replaces a cancelled one. */
const NO_OP = ['PING'];
/** Size of a session run. A single chunk may be larger. */
const RUN_BYTES_MAX = 256 * 1024;
/**
 * Size of the requests that a leader receives before their outcomes are known. A single chunk may be larger.
 */
const WINDOW_BYTES_MAX = 8 * 1024 * 1024;
/** Number of abandoned chunks above which a new session starts without them. */
const ABANDONED_MAX = 1024;
/** After this time without a request, a session may expire soon. It is half of the time after which sessions expire. */
const RENEW_AFTER_MS = 5 * 60 * 1000;

/** After this time without an outcome, a process asks the leader whether requests were lost. */
const INQUIRY_MS = 1_000;

/** Decides when to send inquiries. The time between them doubles, because each one is a log entry. */
export class Inquiries {
  #sinceMs = 0;
  #afterMs = INQUIRY_MS;

  /** Called when requests have outcomes, or when all of them were sent to another leader. */
  restart(nowMs: number): void {
    this.#sinceMs = nowMs;
    this.#afterMs = INQUIRY_MS;
  }

  /** Returns whether to send an inquiry now. */
  due(nowMs: number): boolean {
    if (nowMs - this.#sinceMs <= this.#afterMs) return false;
    this.#afterMs *= 2;
    return true;
  }
}

/** The requests of one process to one shard. */
export class Session {
  /**
   * The outcomes of all log entries up to this index were passed to {@link settle}. If the session is still not known
   * to be open, these entries have executed none of its requests. The request that opens the session states this
   * index, so that the peers can refuse a late copy of it (rule X4).
   */
  seenIndex: LogIndex = 0;
  readonly #newId: () => SessionId;
  #id: SessionId;
  /**
   * Whether the session is known to be open. Before that, each run follows a request that opens the session.
   */
  #open = false;
  #base = 0;
  #lastId = 0;
  /** All requests up to this id have an outcome. */
  #settled = 0;
  /**
   * Ordered by request id. Requests of the first chunk may already have outcomes. Chunks that were sent come
   * first.
   */
  #chunks: RequestChunk[] = [];
  /** How many of `#chunks` the current leader was sent, and their size. */
  #sentToLeader = 0;
  #sentBytes = 0;
  /** What the last {@link takeRuns} added to these values. */
  #taken = { chunks: 0, bytes: 0 };
  /**
   * How many of `#chunks` are abandoned. They are the first ones, because deadlines ascend. They remain in
   * the queue, so that the numbers have no gap.
   */
  #abandonedChunks = 0;
  /** The sequence number of the last gap, for which all requests were sent again. */
  #gapSeq = 0;
  #pendingBytes = 0;
  #usedAtMs = 0;

  constructor(newId: () => SessionId) {
    this.#newId = newId;
    this.#id = newId();
  }

  /** The id of the session. */
  get id(): SessionId {
    return this.#id;
  }

  /** Number of requests without an outcome. */
  get pending(): number {
    return this.#lastId - this.#settled;
  }

  /** When the next request is overdue. Infinity if no caller waits. */
  get deadlineMs(): number {
    return this.#chunks[this.#abandonedChunks]?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  /** Size of all chunks. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** Whether there are requests that the current leader was not sent and can receive now. */
  get unsent(): boolean {
    const next = this.#chunks[this.#sentToLeader];
    if (next === undefined) return false;
    return this.#sentBytes === 0 || this.#sentBytes + next.requests.byteLength <= WINDOW_BYTES_MAX;
  }

  /** Whether the current leader was sent requests that have no outcome yet. */
  get awaited(): boolean {
    return this.#sentToLeader > 0;
  }

  /** Whether no request of this session has left the process. */
  get isUnused(): boolean {
    return !this.#open && (this.#chunks[0]?.copies ?? 0) === 0;
  }

  /** Returns the request id of a sequence number. */
  requestIdOf(seq: number): number {
    return seq + this.#base;
  }

  /** The lowest sequence number without an outcome. */
  get firstPendingSeq(): number {
    return this.#settled + 1 - this.#base;
  }

  /** Adds a request chunk. Its request ids follow those of the previous chunk. */
  add(count: number, requests: Uint8Array, deadlineMs: number): void {
    const firstId = this.#lastId + 1;
    this.#chunks.push({ firstId, count, requests, deadlineMs, copies: 0 });
    this.#lastId += count;
    this.#pendingBytes += requests.byteLength;
  }

  /** The leader or the connection to it changed, or requests were lost. All requests will be sent again. */
  resend(): void {
    this.#sentToLeader = 0;
    this.#sentBytes = 0;
    this.#gapSeq = 0;
  }

  /** Returns the next runs for the leader, and marks them as sent. */
  takeRuns(nowMs: number): readonly Uint8Array[] {
    const first = this.#chunks[this.#sentToLeader];
    if (first === undefined || !this.unsent) return [];
    const parts: Uint8Array[] = [];
    let bytes = 0;
    let count = 0;
    for (let at = this.#sentToLeader; at < this.#chunks.length; at++) {
      const chunk = this.#chunks[at];
      if (chunk === undefined || (bytes > 0 && bytes + chunk.requests.byteLength > RUN_BYTES_MAX)) break;
      parts.push(chunk.requests);
      bytes += chunk.requests.byteLength;
      count += chunk.count;
      chunk.copies++;
    }
    this.#taken = { chunks: parts.length, bytes };
    this.#sentToLeader += parts.length;
    this.#sentBytes += bytes;
    this.#usedAtMs = nowMs;
    const firstSeq = first.firstId - this.#base;
    const run = encodeRun({ session: this.#id, firstSeq, lowestUnacked: this.firstPendingSeq, count }, parts);
    return this.#open ? [run] : [encodeControl('HOLDFAST.SESSION', 'OPEN', this.#id, this.seenIndex), run];
  }

  /**
   * Returns a run without requests. The leader appends it after all requests that it was sent. Its outcome is
   * a gap if the leader lacks any of them. So a slow leader does not receive them twice (rule X3).
   */
  inquiry(): Uint8Array {
    // Requests sent after the last gap can be lost as well.
    this.#gapSeq = 0;
    const last = this.#chunks[this.#sentToLeader - 1];
    const firstSeq = last === undefined ? this.firstPendingSeq : last.firstId + last.count - this.#base;
    return encodeRun({ session: this.#id, firstSeq, lowestUnacked: this.firstPendingSeq, count: 0 }, []);
  }

  /** Marks the last result of {@link takeRuns} as not sent, because the queue was full. */
  unsend(): void {
    const end = this.#sentToLeader;
    this.#sentToLeader -= this.#taken.chunks;
    for (const chunk of this.#chunks.slice(this.#sentToLeader, end)) chunk.copies--;
    this.#sentBytes -= this.#taken.bytes;
    this.#taken = { chunks: 0, bytes: 0 };
  }

  /**
   * Called before requests are sent. The session can have expired while this process was suspended, and the next
   * requests would then risk `SESSION_EXPIRED`. So they get a new session, unless a sent request waits for its reply.
   */
  renew(nowMs: number): void {
    const isAwaited = (this.#chunks[0]?.copies ?? 0) > 0;
    if (this.#open && !isAwaited && nowMs - this.#usedAtMs >= RENEW_AFTER_MS) this.#restart();
  }

  /** Whether the session expires soon, because this process has sent nothing for `idleMs`. */
  needsTouch(nowMs: number, idleMs: number): boolean {
    const silentMs = nowMs - this.#usedAtMs;
    return this.#open && silentMs >= idleMs && silentMs < RENEW_AFTER_MS;
  }

  /**
   * Called when this process may have missed outcomes of its requests: a snapshot has replaced their entries, or the leader
   * that should have sent them is gone (rule H3).
   */
  entriesSkipped(): void {
    for (const chunk of this.#chunks) if (chunk.copies > 0) chunk.copies++;
  }

  /** Returns a run that keeps an idle session open. */
  touch(nowMs: number): Uint8Array {
    this.#usedAtMs = nowMs;
    return encodeControl('HOLDFAST.SESSION', 'TOUCH', this.#id);
  }

  /** Handles the outcome of an applied request. Returns the requests that get no reply. */
  settle(outcome: RequestOutcome): readonly Abandoned[] {
    if (outcome.kind === 'forgotten') return this.#restart();
    if (outcome.kind === 'expired') return this.#onExpired(this.requestIdOf(outcome.seq));
    this.#open = true;
    if (outcome.kind === 'gap') this.#onGap(outcome.seq);
    else this.#settleUpTo(this.requestIdOf(outcome.seq));
    return [];
  }

  /** All requests after the missing one are gaps as well, so they are sent again only once. */
  #onGap(seq: number): void {
    if (seq < this.firstPendingSeq) throw new LostCommitError('P4: a snapshot contains all applied requests');
    if (seq === this.#gapSeq) return;
    this.resend();
    this.#gapSeq = seq;
  }

  /**
   * Abandons overdue requests. Those that were never sent are replaced by requests without an effect. The
   * others may still take effect.
   */
  expire(nowMs: number, code: 'NO_QUORUM' | 'TIMEOUT'): readonly Abandoned[] {
    const overdue: Abandoned[] = [];
    for (;;) {
      const chunk = this.#chunks[this.#abandonedChunks];
      if (chunk === undefined || chunk.deadlineMs > nowMs) break;
      overdue.push(this.#abandon(chunk, code));
    }
    if (this.#abandonedChunks > ABANDONED_MAX) this.#dropAbandoned();
    return overdue;
  }

  /**
   * Cancels requests. Those that were never sent are replaced by requests without an effect, and returned.
   * The others continue.
   */
  withdraw(ids: readonly number[]): readonly Abandoned[] {
    const ascending = [...ids].sort((a, b) => a - b);
    const withdrawn: number[] = [];
    let next = 0;
    for (const chunk of this.#chunks.slice(this.#abandonedChunks)) {
      const { firstId, count, copies } = chunk;
      const positions = new Set<number>();
      for (let id = ascending[next]; id !== undefined && id < firstId + count; ) {
        if (id >= firstId && copies === 0) positions.add(id - firstId);
        id = ascending[++next];
      }
      if (positions.size === 0) continue;
      this.#replace(chunk, replaceRequests(chunk.requests, positions, NO_OP));
      for (const position of positions) withdrawn.push(firstId + position);
    }
    return withdrawn.map((firstId) => {
      return { firstId, count: 1, code: 'WITHDRAWN', mayTakeEffect: false };
    });
  }

  #abandon(chunk: RequestChunk, code: AbandonCode): Abandoned {
    const firstId = Math.max(chunk.firstId, this.#settled + 1);
    const count = chunk.firstId + chunk.count - firstId;
    this.#abandonedChunks++;
    const mayTakeEffect = chunk.copies > 0;
    if (!mayTakeEffect) this.#replace(chunk, noOpRequests(chunk.count));
    return { firstId, count, code, mayTakeEffect };
  }

  /**
   * Without a quorum, abandoned chunks must not accumulate. They can be dropped if no other chunk was sent.
   */
  #dropAbandoned(): void {
    if ((this.#chunks[this.#abandonedChunks]?.copies ?? 0) === 0) this.#restart();
  }

  #replace(chunk: RequestChunk, requests: Uint8Array): void {
    this.#pendingBytes += requests.byteLength - chunk.requests.byteLength;
    chunk.requests = requests;
  }

  #settleUpTo(id: number): void {
    this.#settled = Math.max(this.#settled, id);
    let first = this.#chunks[0];
    while (first !== undefined && first.firstId + first.count - 1 <= this.#settled) {
      this.#chunks.shift();
      this.#pendingBytes -= first.requests.byteLength;
      if (this.#sentToLeader > 0) {
        this.#sentToLeader--;
        this.#sentBytes -= first.requests.byteLength;
      }
      this.#abandonedChunks = Math.max(0, this.#abandonedChunks - 1);
      first = this.#chunks[0];
    }
  }

  /**
   * The session does not exist, so this copy of the requests from `id` on had no effect. If the session was never
   * seen open, the request that opens it was lost or too old, and no copy had an effect. Otherwise the session has
   * expired, and the outcome of requests with several copies is unknown.
   */
  #onExpired(id: number): readonly Abandoned[] {
    if (this.#open) return this.#restart((chunk) => chunk.copies <= 1 && chunk.firstId >= id);
    this.resend();
    return [];
  }

  /**
   * Continues in a new session with the last chunks, which had no effect. Returns the other requests, which
   * get no reply.
   */
  #restart(hadNoEffect = (chunk: RequestChunk) => chunk.copies === 0): readonly Abandoned[] {
    const rest = this.#chunks.findIndex((chunk, at) => at >= this.#abandonedChunks && hadNoEffect(chunk));
    const end = rest === -1 ? this.#chunks.length : rest;
    const withoutReply = this.#chunks
      .slice(this.#abandonedChunks, end)
      .map((chunk) => this.#abandon(chunk, 'SESSION_EXPIRED'));
    const last = this.#chunks[end - 1];
    if (last !== undefined) this.#settleUpTo(last.firstId + last.count - 1);
    for (const chunk of this.#chunks) chunk.copies = 0;
    this.#open = false;
    this.#id = this.#newId();
    this.#base = this.#settled;
    this.resend();
    return withoutReply;
  }
}

function noOpRequests(count: number): Uint8Array {
  const writer = new RequestWriter();
  for (let i = 0; i < count; i++) writer.write(NO_OP);
  return writer.take();
}

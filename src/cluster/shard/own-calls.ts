import { Condition, Field } from '../../raft/native-log.ts';
import type { Milliseconds, ReadState, Term } from '../../raft/types.ts';
import { Barriers } from './barriers.ts';
import type { ShardHooks } from './hooks.ts';
import type { ShardDriverDeps } from './shard-driver.ts';

/** A ReadIndex request is resent after this long without a reply. */
const READ_STALL_MS = 1_000;

/**
 * Tracks the calls that this process makes to one shard: sends and completes read barriers, and decides when a call
 * fails. The native log sends, retries and settles the writes. The driver must flush Raft's output after each method.
 */
export class OwnCalls {
  readonly #deps: ShardDriverDeps;
  readonly barriers: Barriers;
  /**
   * After acquiring or releasing the directory lock, this process looks isolated until it has reconnected. `failFast`
   * is suspended until this time.
   */
  readonly #patientUntilMs: Milliseconds;
  #requestedAtMs = 0;
  /** The term in which the pending calls were last sent. */
  #term: Term = 0;

  constructor(deps: ShardDriverDeps) {
    this.#deps = deps;
    this.barriers = deps.kept?.barriers ?? new Barriers(deps.clock.random32() * 2 ** 16);
    this.barriers.reset();
    this.#patientUntilMs = deps.kept === undefined ? 0 : deps.clock.now() + deps.raft.electionTimeoutMs;
  }

  /** When the next call times out. */
  get deadlineMs(): Milliseconds {
    return Math.min(this.#deps.replicated.get(Field.deadline), this.barriers.deadlineMs);
  }

  /** Whether a write is in flight, or a read barrier is waiting for a connected leader. */
  get hasPending(): boolean {
    const { replicated, raft, transport } = this.#deps;
    if (replicated.get(Field.pending) > 0) return true;
    return Number.isFinite(this.barriers.deadlineMs) && transport.isUp(raft.leader);
  }

  /** Whether the leader has refused a read barrier, which the next {@link tick} retries. */
  get needsRetry(): boolean {
    return this.barriers.needsRequest && this.#deps.raft.leader !== 0;
  }

  addBarrier(): void {
    this.barriers.add(this.#deps.clock.now() + this.#deps.timeoutMs);
    this.#requestBarrier();
  }

  /** Handles the leader's replies to read barriers. */
  onReads(reads: readonly ReadState[]): void {
    for (const { id, index } of reads) this.barriers.onReply(id, index);
    this.endBarriers();
  }

  /** Resends all pending calls, because the leader or the connection to it has changed (rule X3). */
  resend(hooks: Pick<ShardHooks, 'isNewGeneration'>): void {
    const { clock, raft, replicated } = this.#deps;
    if (hooks.isNewGeneration(this.#term, raft.term)) replicated.native.restartSession();
    if (raft.term > this.#term) this.barriers.forgetIndexAfter(replicated.get(Field.commit));
    this.#term = raft.term;
    replicated.native.leaderChanged(clock.now());
    this.barriers.reset();
    this.#requestBarrier();
  }

  /** Times out overdue calls, and retries read barriers. `silentMs` is the time since the leader was last heard. */
  tick(now: Milliseconds, silentMs: Milliseconds): void {
    const { raft, timeoutMs } = this.#deps;
    if (now >= this.deadlineMs) {
      const code = raft.leader === 0 || silentMs > timeoutMs / 2 ? 'NO_QUORUM' : 'TIMEOUT';
      this.#expire(now, code, this.#whyReadIsLate(code));
    }
    if (!raft.leads) this.#repeatBarrier(now);
    this.#requestBarrier();
  }

  /**
   * Releases new writes for sending, and reports abandoned writes to their callers. With `failFast`, an isolated peer
   * rejects all calls. The log then holds each new write back until this method has run, so that a rejected write is
   * known to have had no effect.
   */
  flush(hooks: ShardHooks): void {
    const { replicated, raft, transport, failFast, post, shard } = this.#deps;
    const fails = failFast && hooks.isIsolated && this.#deps.clock.now() >= this.#patientUntilMs;
    if (fails) this.#expire(Number.POSITIVE_INFINITY, 'NO_QUORUM', 'no majority of the peers can be reached');
    if (replicated.get(Field.hasNewRequests) === 1) {
      hooks.beforeRequests();
      replicated.native.releaseRequests();
    }
    replicated.set(Condition.reportsRequests, fails || hooks.seesRequests);
    replicated.set(Condition.leaderConnected, !raft.leads && transport.isUp(raft.leader));
    if (replicated.get(Field.abandoned) === 0) return;
    const all = replicated.native.takeAbandoned();
    for (const caller of new Set(all.map((one) => one.caller)))
      post({ type: 'abandoned', shard, caller, abandoned: all.filter((one) => one.caller === caller) });
  }

  /** Rejects the calls whose deadline is at or before `untilMs`. `message` is used only for reads. */
  #expire(untilMs: Milliseconds, code: 'NO_QUORUM' | 'TIMEOUT', message: string): void {
    const { replicated, post, shard } = this.#deps;
    replicated.native.expire(untilMs, code === 'TIMEOUT');
    const count = this.barriers.takeExpired(untilMs);
    if (count > 0) post({ type: 'barriers', shard, count, failure: { code, message } });
  }

  /**
   * Reads that queue behind a confirmed one are only confirmed once it has expired, so they can time out without an index
   * although the leader replies. Committed entries that are still unapplied reveal that case.
   */
  #whyReadIsLate(code: 'NO_QUORUM' | 'TIMEOUT'): string {
    const { machine, replicated, timeoutMs } = this.#deps;
    const isBehind = this.barriers.hasIndex || machine.applied < replicated.get(Field.commit);
    return code === 'TIMEOUT' && isBehind
      ? `the read waited ${timeoutMs} ms for this process to apply earlier writes, such as a slow command or script`
      : `no leader confirmed the read within ${timeoutMs} ms`;
  }

  #requestBarrier(): void {
    if (this.#deps.raft.leader === 0) return;
    const id = this.barriers.nextRequest();
    if (id === undefined) return;
    this.#requestedAtMs = this.#deps.clock.now();
    this.#deps.raft.readIndex(this.#requestedAtMs, id);
  }

  /**
   * Resends a stalled ReadIndex request, because the request or its reply may be lost. The retry keeps the id, so that
   * a late reply to the original still counts. With a new id, no read would ever complete on a network whose round trip
   * exceeds `READ_STALL_MS`.
   */
  #repeatBarrier(now: Milliseconds): void {
    const id = this.barriers.requested;
    if (id === undefined || now - this.#requestedAtMs <= READ_STALL_MS) return;
    this.#requestedAtMs = now;
    this.#deps.raft.readIndex(now, id);
  }

  /** Completes the barriers whose read index has been applied. */
  endBarriers(): void {
    const count = this.barriers.takePassed(this.#deps.machine.applied);
    if (count === 0) return;
    this.#deps.post({ type: 'barriers', shard: this.#deps.shard, count, failure: undefined });
    this.#requestBarrier();
  }
}

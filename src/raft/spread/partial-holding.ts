import type { Core } from '../core.js';
import { Holding } from '../holding.js';
import { Condition, Supply } from '../native-log.js';
import type { Progress } from '../progress.js';
import type { FollowerStatus, HeartbeatReply, LogIndex, Milliseconds, SnapshotMark } from '../types.js';

/**
 * A process drops its data only after it has neither requested nor received entries for this time. A leader that still
 * takes it for a follower may have given it a vote, in an entry that has not arrived yet.
 */
const QUIET_MS = 1_000;

/**
 * Whether this process follows the log and has the data (rules H1 and H7).
 *
 * A drop removes only the data. The term, the vote, the promise and the end of the log stay, so the process replies
 * to each candidate as it would have before. It may still be a voter in the configuration of a candidate that lags.
 */
export class PartialHolding extends Holding {
  /** Whether a process without a vote receives the log only if it asks for it. */
  readonly isOnRequest: boolean;
  #isWanted: boolean | undefined;
  #isDropped = false;
  /** The process follows the log until it knows whether the entries up to this index are committed. */
  #openIndex: LogIndex;
  #usedAt: Milliseconds;
  /** On the leader: what each follower has asked for in its newest heartbeat reply. */
  readonly #requests = new WeakMap<Progress, Pick<HeartbeatReply, 'wantsLog' | 'lacksData'>>();

  constructor(core: Core, { isOnRequest, isDropped }: Pick<PartialHolding, 'isOnRequest' | 'isDropped'>) {
    super(core);
    this.isOnRequest = isOnRequest;
    this.#isWanted = isOnRequest ? undefined : true;
    this.#setDropped(isDropped);
    this.#openIndex = core.log.lastIndex;
    this.#usedAt = core.now;
  }

  /** Whether the host wants the log. Undefined while it does not know yet, so that nothing is copied or dropped. */
  get isWanted(): boolean | undefined {
    return this.#isWanted;
  }

  /** Whether the data was dropped. Entries cannot be applied then, and `commit` stays until a snapshot is loaded. */
  get isDropped(): boolean {
    return this.#isDropped;
  }

  override get hasState(): boolean {
    return !this.#isDropped && super.hasState;
  }

  /** H1: a process that receives no entries learns of a leader only from a heartbeat. */
  override firstHeartbeatAt(regularAt: () => Milliseconds): Milliseconds {
    return this.isOnRequest ? this.core.now : regularAt();
  }

  /** H1: a follower without a vote only gets heartbeats, unless it asks for the log. */
  override supplyOf(follower: Progress, votes: boolean): number {
    const request = this.#requests.get(follower);
    if (this.isOnRequest && !votes && !request?.wantsLog) return Supply.nothing;
    return request?.lacksData ? Supply.snapshot : Supply.entries;
  }

  override statusOf(follower: Progress, votes: boolean): FollowerStatus | undefined {
    const supply = this.supplyOf(follower, votes);
    const status = supply === Supply.nothing ? undefined : follower.status(votes);
    if (status === undefined || supply === Supply.entries) return status;
    return { ...status, lacksData: true, state: status.state === 'replicate' ? 'probe' : status.state };
  }

  override requested(follower: Progress, votes: boolean, reply: HeartbeatReply): void {
    const { log, now } = this.core;
    this.#requests.set(follower, reply);
    // A follower that asks again later must not count as current before it has replied to entries (rule C3).
    if (this.supplyOf(follower, votes) === Supply.nothing) log.native.probeEnd(now, follower.id);
  }

  /** Heartbeats use the other connection, so a reply from before the load can still arrive. It would cause another snapshot. */
  override loaded(follower: Progress): void {
    const request = this.#requests.get(follower);
    if (!request?.lacksData) return;
    this.#requests.set(follower, { ...request, lacksData: false });
    follower.reportedAt = this.core.now;
  }

  override request() {
    const { needsLog } = this;
    if (this.isOnRequest && needsLog) this.noteUse();
    return { wantsLog: needsLog, lacksData: this.#isDropped && this.core.installing === undefined };
  }

  /** H7: a process without data also needs the snapshot at its own commit index. */
  override needs(mark: SnapshotMark): boolean {
    return this.#isDropped ? mark.index >= this.core.commit : super.needs(mark);
  }

  /** H11: commits the log of the last copy. Its last entries may have been acknowledged without its knowledge. */
  commitOwnLog(): void {
    if (this.hasState) this.core.log.native.commitAll();
  }

  /** The host has freed the data. */
  drop(): void {
    this.#setDropped(true);
  }

  override restore(): void {
    this.#setDropped(false);
    this.noteUse();
  }

  #setDropped(isDropped: boolean): void {
    this.#isDropped = isDropped;
    this.core.log.set(Condition.dropped, isDropped);
  }

  /**
   * Whether this process requests the log. A voter does so until it knows that its removal is committed. After a restart or
   * {@link want}, a process also follows until its entries are applied, because a drop cannot remove entries that may be uncommitted.
   */
  get needsLog(): boolean {
    const { commit, log } = this.core;
    if (this.#isWanted === true || this.mayVote) return true;
    return !this.isDropped && commit < Math.min(this.#openIndex, log.lastIndex);
  }

  /** Whether this process has the log or loads a snapshot, so that a leader can find it current and make it a voter (rule C3). */
  get hasLog(): boolean {
    const { installing, log } = this.core;
    return installing !== undefined || (!this.isDropped && log.lastIndex > 0);
  }

  /** Whether this process has data that it does not need, and is at rest. */
  get mayDrop(): boolean {
    const { role, installing, applied, log } = this.core;
    if (this.#isWanted !== false || this.isDropped || this.needsLog) return false;
    const isAtRest = role === 'follower' && installing === undefined && applied === log.lastIndex;
    return isAtRest && applied > 0 && this.#isQuiet;
  }

  get #isQuiet(): boolean {
    return this.core.now - this.#usedAt >= QUIET_MS;
  }

  /**
   * Records whether the host wants the log. In any case, the process requests it again if its last entries prevent the drop.
   * A process that has ceased to follow learns of their commit from the heartbeats of the leader that has sent them. If that
   * leader fails first, only an `append` of the next one can confirm or replace these entries. Without it, their values would
   * stay in the files for ever.
   */
  want(isWanted: boolean): void {
    this.#isWanted = isWanted;
    if (this.#isQuiet) this.#openIndex = this.core.log.lastIndex;
  }

  /** This process has asked for the log, or has received entries or a part of a snapshot. */
  override noteUse(at = this.core.now): void {
    this.#usedAt = Math.max(this.#usedAt, at);
  }
}

/** Returns the holding of a Raft core that was created with a {@link PartialHolding}. */
export function holdingOf({ holding }: { readonly holding: Holding }): PartialHolding {
  if (holding instanceof PartialHolding) return holding;
  throw new TypeError('the shard was opened without the option copies');
}

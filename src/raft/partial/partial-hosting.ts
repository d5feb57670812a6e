import type { Core } from '../core.ts';
import { Hosting } from '../hosting.ts';
import { Condition, Supply } from '../native-log.ts';
import type { Progress } from '../progress.ts';
import type { EntryId, FollowerStatus, HeartbeatReply, LogIndex, Milliseconds } from '../types.ts';

/**
 * A process drops its data only after it has neither requested nor received entries for this long. A leader that still
 * considers it a follower may have made it a voter, in an entry that has not arrived yet.
 */
const QUIET_MS = 1_000;

/**
 * Tracks whether this process follows a shard's log and hosts its data under partial replication (rules H1 and H7).
 *
 * Dropping a shard removes only the data. The term, vote, lease promise and last log position are kept, so the process
 * answers candidates just as before. It may still be a voter in the configuration of a lagging candidate.
 */
export class PartialHosting extends Hosting {
  /** Whether non-voters receive the log only if they request it. */
  readonly isOnRequest: boolean;
  #isWanted: boolean | undefined;
  #isDropped = false;
  /**
   * Even if the shard is no longer wanted here, this process keeps requesting entries until it knows whether those up
   * to this index are committed. It cannot drop its copy before then.
   */
  #openIndex: LogIndex;
  #usedAt: Milliseconds;
  /** On the leader: what each follower has asked for in its newest heartbeat reply. */
  readonly #requests = new WeakMap<Progress, Pick<HeartbeatReply, 'wantsLog' | 'lacksData'>>();

  constructor(core: Core, { isOnRequest, isDropped }: Pick<PartialHosting, 'isOnRequest' | 'isDropped'>) {
    super(core);
    this.isOnRequest = isOnRequest;
    this.#isWanted = isOnRequest ? undefined : true;
    this.#setDropped(isDropped);
    this.#openIndex = core.log.lastIndex;
    this.#usedAt = core.now;
  }

  /** Whether this process should host the shard. Undefined until decided, so that nothing is copied or dropped. */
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

  /**
   * Sends the first heartbeat immediately if some processes get no entries: only a heartbeat tells them who leads
   * (rule H1).
   */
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
    // A follower that requests the log again later must not count as caught up until it acknowledges entries (rule C3).
    if (this.supplyOf(follower, votes) === Supply.nothing) log.native.probeEnd(now, follower.id);
  }

  /**
   * Clears `lacksData`, and ignores replies to earlier heartbeats. Heartbeats use a separate connection, so a reply
   * sent before the snapshot was loaded can still arrive, and would trigger another snapshot.
   */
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

  /** A process that has dropped its data also needs a snapshot that is exactly at its commit index (rule H7). */
  override needs(entryId: EntryId): boolean {
    return this.#isDropped ? entryId.index >= this.core.commit : super.needs(entryId);
  }

  /**
   * Commits the whole local log, when this copy is chosen to continue a shard that has lost its majority (rule H11).
   * The lost leader may have acknowledged the last entries to clients without this process knowing.
   */
  commitOwnLog(): void {
    if (this.hasState) this.core.log.native.commitAll();
  }

  /** Records that this process has freed its copy of the shard's data. */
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
   * Whether this process asks the leader for entries. A voter does so until it knows that its removal is committed.
   * After a restart or {@link want}, a process also keeps asking until its entries are committed, because it cannot
   * drop its copy of the shard while some may be uncommitted.
   */
  get needsLog(): boolean {
    const { commit, log } = this.core;
    if (this.#isWanted === true || this.mayVote) return true;
    return !this.isDropped && commit < Math.min(this.#openIndex, log.lastIndex);
  }

  /**
   * Whether this process has the log or is loading a snapshot, so that a leader could consider it caught up and make it
   * a voter (rule C3).
   */
  get hasLog(): boolean {
    const { installing, log } = this.core;
    return installing !== undefined || (!this.isDropped && log.lastIndex > 0);
  }

  /** Whether this process has data that it no longer needs, and is idle enough to drop it. */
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
   * Sets whether this process should host the shard. Even if not, it resumes replication when uncommitted entries keep
   * it from dropping its copy. A process that has stopped replicating learns that its last entries are committed from
   * the heartbeats of the leader that sent them. If that leader fails first, only an `append` from the next leader can
   * confirm or replace the entries. Without that `append`, their values would stay on disk forever.
   */
  want(isWanted: boolean): void {
    this.#isWanted = isWanted;
    if (this.#isQuiet) this.#openIndex = this.core.log.lastIndex;
  }

  /**
   * Restarts the idle period (`QUIET_MS`) that must pass before this process may drop its copy of the shard. Called
   * when it requests or receives entries, or receives a snapshot chunk.
   */
  override noteUse(at = this.core.now): void {
    this.#usedAt = Math.max(this.#usedAt, at);
  }
}

/** Returns the {@link PartialHosting} of a Raft core. Throws if the shard was opened without `copies`. */
export function hostingOf({ hosting }: { readonly hosting: Hosting }): PartialHosting {
  if (hosting instanceof PartialHosting) return hosting;
  throw new TypeError('the shard was opened without the copies option');
}

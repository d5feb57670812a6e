import type { FrameKind } from '../../net/codec/frame.ts';
import type { Heartbeat, LogIndex, MemberId, Milliseconds, ReadState, Term } from '../../raft/types.ts';
import type { DriverStatus, ToShard } from '../protocol.ts';
import type { ShardDriverDeps } from './shard-driver.ts';

/** Dependencies of {@link ShardHooks}. */
export type HooksDeps = Pick<
  ShardDriverDeps,
  'shard' | 'raft' | 'machine' | 'clock' | 'alarm' | 'post' | 'kept'
>;

/**
 * Tracks this process's state in a shard: whether it has the data, has caught up, and can reach its peers. This base class is
 * for a process that always hosts the shard, so most hooks do nothing. `PartialModeShard` replaces it for partial
 * replication (the `copies` option).
 */
export class ShardHooks {
  /**
   * Whether the hooks need to see all proposals, and need {@link entryApplied} and {@link advanced} for every entry.
   * If false, the native log applies ordinary writes without pausing for the driver.
   */
  readonly seesEntries: boolean = false;
  readonly #deps: HooksDeps;
  #isReady: boolean;
  /**
   * This peer has caught up once it has applied this index: the commit index in the first heartbeat from a leader with
   * a valid lease, which covers every write acknowledged earlier.
   */
  #catchUpIndex: LogIndex | undefined;
  #sinceMs: Milliseconds;

  constructor(deps: HooksDeps) {
    this.#deps = deps;
    this.#isReady = deps.kept?.isReady ?? false;
    this.#sinceMs = deps.clock.now();
  }

  /** Whether this peer has every write acknowledged before it started following the log (section 2.10). */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether this process can reach neither a leader nor a quorum (section 2.17). */
  get isIsolated(): boolean {
    return this.#deps.raft.isolated;
  }

  /** Whether this process may upload the shard to the archive. */
  get mayUpload(): boolean {
    return this.#deps.raft.mayVote || this.#deps.raft.leads;
  }

  /** Whether the keyspace reflects the applied entries. */
  get hasKeys(): boolean {
    return true;
  }

  /** Whether nothing can use the keys yet, and `open()` cannot resolve while a snapshot replaces them (rule S8). */
  get mayDropStaleKeys(): boolean {
    return !this.#isReady;
  }

  /** Whether the keyspace does not reflect the entry at `index` yet. */
  lacksEntry(index: LogIndex): boolean {
    return index > this.#deps.machine.applied;
  }

  /**
   * Whether the shard was restored or recovered from quorum loss between the two terms, so that its log may be missing
   * acknowledged requests. Never true for a normal failover.
   */
  isNewGeneration(_earlier: Term, _later: Term): boolean {
    return false;
  }

  /** Called with each heartbeat of a current leader. */
  heard({ leased, commit }: Heartbeat, _now: Milliseconds): void {
    if (leased) this.#catchUpIndex ??= commit;
  }

  /**
   * Marks this peer as ready once it has caught up. The quickest proof is having applied the commit index from a
   * heartbeat of a leader with a lease. On a slow network the leader never gets a lease, so the fallback is `freshAt`,
   * the time before which every acknowledged write is known to be applied here.
   */
  observeReadiness(): void {
    const { raft, machine } = this.#deps;
    // While a snapshot is being installed, the keys may have been dropped (rule S8).
    if (this.#isReady || !raft.hosting.hasState) return;
    const hasCaughtUp = this.#catchUpIndex !== undefined && machine.applied >= this.#catchUpIndex;
    if (hasCaughtUp || raft.freshAt >= this.#sinceMs) this.#publish(true);
  }

  /** Marks this peer as not ready until it has caught up again. */
  protected resetReadiness(): void {
    this.#catchUpIndex = undefined;
    this.#sinceMs = this.#deps.clock.now();
    if (this.#isReady) this.#publish(false);
  }

  #publish(isReady: boolean): void {
    this.#isReady = isReady;
    this.#deps.alarm.maintainSoon();
    this.#deps.machine.publishReady(isReady);
    this.postReadiness();
  }

  /** Informs the application's thread of a change of {@link isReady}. */
  protected postReadiness(): void {
    if (this.#isReady) this.#deps.post({ type: 'ready', shard: this.#deps.shard });
  }

  /** Whether the driver must call {@link beforeRequests} before it sends new client requests. */
  get seesRequests(): boolean {
    return false;
  }

  /** Whether `close()` has to wait for pending work in the hooks. */
  get hasPending(): boolean {
    return false;
  }

  /** When {@link tick} must next be called. */
  get wakeAt(): Milliseconds {
    return Number.POSITIVE_INFINITY;
  }

  /** Returns the fields to add to, or override in, the shard's status. */
  status(): Partial<DriverStatus> {
    return {};
  }

  /** Returns the fields that the hooks add to a snapshot. */
  snapshotFields(): object {
    return {};
  }

  /** Returns the label of this shard in call errors, or undefined if all shards fail together. */
  describe(): string | undefined {
    return undefined;
  }

  /** Offers a frame to the hooks. Returns false to leave it to the driver or the snapshot code. */
  frame(_from: MemberId, _kind: FrameKind, _body: Buffer): boolean {
    return false;
  }

  /** Handles a message from a calling thread that the driver does not handle itself. */
  onCallerMessage(_message: ToShard): void {}
  tick(_now: Milliseconds): void {}
  /** Called in every maintenance pass, before the other parts of the shard. */
  maintain(): void {}
  /** Called on shard 0, after the maintenance of all shards. */
  maintained(): void {}
  /** Called on shard 0 when reports from shard leaders arrive. */
  reported(): void {}
  /** Called before new requests of this process are sent. */
  beforeRequests(): void {}
  /** Called after an entry is applied, before its outcomes are delivered and before the next entry. */
  entryApplied(_index: LogIndex): void {}
  /** Called with the replies to read barriers, and with an empty array after entries were applied. */
  advanced(_reads: readonly ReadState[]): void {}
  /** Called whenever the leader or the term changes, including to no leader, so several times per failover. */
  leaderChanged(): void {}
  peerUp(_peer: MemberId): void {}
  peerDown(_peer: MemberId): void {}
  /** Resolves once no other thread is reading the keyspace. */
  async close(): Promise<void> {}
}

import type { FrameKind } from '../../net/codec/frame.js';
import type { Heartbeat, LogIndex, MemberId, Milliseconds, ReadState, Term } from '../../raft/types.js';
import type { HostStatus, ToShard } from '../protocol.js';
import type { ShardHostDeps } from './shard-host.js';

/** Dependencies of a {@link ShardRole}. */
export type RoleDeps = Pick<
  ShardHostDeps,
  'shard' | 'raft' | 'machine' | 'clock' | 'alarm' | 'post' | 'kept'
>;

/**
 * The role of a process in a shard: whether it has the data, has caught up, and reaches the others. This class is the role of a
 * process that always has the shard, so it ignores most events. With the option `copies`, `SpreadShard` takes its place.
 */
export class ShardRole {
  /**
   * Whether the role needs {@link entryApplied} and {@link advanced} for each entry, and all proposals. Otherwise the log
   * applies ordinary writes without a pause for the host.
   */
  readonly seesEntries: boolean = false;
  readonly #deps: RoleDeps;
  #isReady: boolean;
  /** The commit index of the first heartbeat with `leased: true`. It covers every earlier acknowledged write. */
  #catchUpIndex: LogIndex | undefined;
  #sinceMs: Milliseconds;

  constructor(deps: RoleDeps) {
    this.#deps = deps;
    this.#isReady = deps.kept?.isReady ?? false;
    this.#sinceMs = deps.clock.now();
  }

  /** Whether this peer has every write that was acknowledged before it began to follow the log (section 2.10). */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether this process reaches neither a leader nor a quorum (section 2.17). */
  get isIsolated(): boolean {
    return this.#deps.raft.isolated;
  }

  /** Whether this process may send the shard to the archive. */
  get mayUpload(): boolean {
    return this.#deps.raft.mayVote || this.#deps.raft.leads;
  }

  /** Whether the keyspace has the effects of the applied entries. */
  get hasKeys(): boolean {
    return true;
  }

  /** Whether the keyspace lacks the effect of the entry at `index`. */
  lacksEntry(index: LogIndex): boolean {
    return index > this.#deps.machine.applied;
  }

  /** Whether the log of the term `later` need not continue that of `earlier`. A failover always continues it. */
  beginsAnew(_earlier: Term, _later: Term): boolean {
    return false;
  }

  /** Called with each heartbeat of a current leader. */
  heard({ leased, commit }: Heartbeat, _now: Milliseconds): void {
    if (leased) this.#catchUpIndex ??= commit;
  }

  /**
   * Publishes that this peer has caught up. A heartbeat of a leader with a lease proves that soonest. On a slow network there
   * is no lease, and `freshAt` proves it.
   */
  observeReadiness(): void {
    const { raft, machine } = this.#deps;
    if (this.#isReady) return;
    const hasCaughtUp = this.#catchUpIndex !== undefined && machine.applied >= this.#catchUpIndex;
    if (hasCaughtUp || raft.freshAt >= this.#sinceMs) this.#publish(true);
  }

  /** The process has to catch up again. */
  protected resetReadiness(): void {
    this.#catchUpIndex = undefined;
    this.#sinceMs = this.#deps.clock.now();
    if (this.#isReady) this.#publish(false);
  }

  #publish(isReady: boolean): void {
    this.#isReady = isReady;
    this.#deps.alarm.changed();
    this.#deps.machine.publishReady(isReady);
    this.postReadiness();
  }

  /** Informs the application's thread of a change of {@link isReady}. */
  protected postReadiness(): void {
    if (this.#isReady) this.#deps.post({ type: 'ready', shard: this.#deps.shard });
  }

  /** Whether the role needs {@link beforeRequests}. */
  get seesRequests(): boolean {
    return false;
  }

  /** Whether `close()` has to wait for work of the role. */
  get hasPending(): boolean {
    return false;
  }

  /** When {@link tick} has to be called. */
  get wakeAt(): Milliseconds {
    return Number.POSITIVE_INFINITY;
  }

  /** Returns the fields that the role adds to the status of the shard, or replaces in it. */
  status(): Partial<HostStatus> {
    return {};
  }

  /** Returns the fields that the role adds to a snapshot. */
  snapshotFields(): object {
    return {};
  }

  /** Returns how the error of a call names this shard, or undefined if all shards fail together. */
  describe(): string | undefined {
    return undefined;
  }

  /** Handles a frame. Returns false if the host or the snapshots have to do that. */
  frame(_from: MemberId, _kind: FrameKind, _body: Buffer): boolean {
    return false;
  }

  /** Handles a message of the application that is not meant for the host. */
  application(_message: ToShard): void {}
  tick(_now: Milliseconds): void {}
  /** Called with each maintenance, before the other parts of the shard. */
  maintain(): void {}
  /** Called in shard 0, after the maintenance of all shards. */
  maintained(): void {}
  /** Called in shard 0, when leaders have reported their shards. */
  reported(): void {}
  /** Called before new requests of this process leave. */
  beforeRequests(): void {}
  /** Called after an entry, before its outcomes and the next entry. */
  entryApplied(_index: LogIndex): void {}
  /** Called with the replies to read barriers, and without any when entries were applied. */
  advanced(_reads: readonly ReadState[]): void {}
  /** Called when the leader or the term changes, also when the leader becomes unknown. So one failover calls it several times. */
  leaderChanged(): void {}
  peerUp(_peer: MemberId): void {}
  peerDown(_peer: MemberId): void {}
  /** Resolves when no other thread reads the keys. */
  async close(): Promise<void> {}
}

import { messageOf } from '../../../base/kinds.js';
import { encodeSnapshotAck, type SnapshotAck } from '../../../net/codec/snapshot-codec.js';
import { holdingOf } from '../../../raft/spread/partial-holding.js';
import type { LogIndex, MemberId, SnapshotMark } from '../../../raft/types.js';
import type { ShardHost } from '../../shard/shard-host.js';
import type { StateMachine } from '../../shard/state-machine.js';
import type { SnapshotsDeps } from '../../snapshot/snapshot-deps.js';
import { Snapshots } from '../../snapshot/snapshots.js';
import type { Copying, TransferAttempts } from '../../spread-protocol.js';

/** The number with which a leader refuses a snapshot that it has not offered. Transfers count from 1. */
const NO_TRANSFER = 0;

type Deps = SnapshotsDeps & { readonly host: ShardHost; readonly machine: StateMachine };

/** The snapshots of a shard that processes gain and drop (rules H1 and H7). */
export class SpreadSnapshots extends Snapshots {
  /**
   * H12: until this time, no other snapshot starts, because a save of all shards is about to take one. That save waits until no
   * shard has a snapshot, and would wait in vain if the shards took turns to upload one.
   */
  postponedUntilMs = 0;
  attempts: TransferAttempts = { count: 0, refusal: undefined };
  readonly #deps: Deps;
  /** Why the last snapshot has failed. */
  #failure = '';
  /** The followers that know of that failure. */
  readonly #informed = new Set<MemberId>();
  /** Why the last transfer to a follower has failed, while that follower still needs a snapshot. */
  readonly #refusals = new Map<MemberId, string>();
  /** Whether the log and the files still have the data that {@link drop} has freed. */
  #isDropUnsaved = false;

  constructor(deps: Deps) {
    super(deps);
    this.#deps = deps;
    if (!this.#holding.isDropped) return;
    // H7: the last run may have ended after it had stored the snapshot without keys, and before it removed the older files.
    deps.log.compact(Number.POSITIVE_INFINITY);
    this.runReporting(deps.store.keepOnly(deps.log.mark));
  }

  get #holding() {
    return holdingOf(this.#deps.host.raft);
  }

  /**
   * H7: frees the keys, unless a snapshot uses them. The next tick replaces the files by a snapshot without keys. After a
   * crash before that, the previous files are still complete, and the process drops the shard again.
   */
  drop(): void {
    if (!this.isIdle) return;
    this.#holding.drop();
    this.#deps.machine.drop();
    this.#isDropUnsaved = true;
  }

  /** Returns how far a follower has copied the shard. Without a transfer, that is its `lag`. */
  copyingOf(id: MemberId, lag: number): Copying {
    const [outgoing, failure] = [this.outgoing.get(id), this.#refusals.get(id)];
    if (outgoing === undefined) return { id, lag, failure };
    const { transfer, sentBytes, totalBytes } = outgoing;
    return { id, transfer, sentBytes, totalBytes, failure };
  }

  override get isPostponed(): boolean {
    return this.#deps.clock.now() < this.postponedUntilMs;
  }

  protected override receiving(): void {
    this.attempts = { ...this.attempts, count: this.attempts.count + 1 };
  }

  protected override notReceived(refusal: string): void {
    this.attempts = { ...this.attempts, refusal };
  }

  override peerDown(peer: MemberId): void {
    this.#informed.delete(peer);
    super.peerDown(peer);
  }

  protected override isDue(): boolean {
    return super.isDue() || (this.#isDropUnsaved && this.#holding.isDropped);
  }

  protected override removeEntries(mark: SnapshotMark): void {
    const { host, machine } = this.#deps;
    if (this.#holding.isDropped) for (const part of [host.raft, machine]) part.compact(mark.index);
    else super.removeEntries(mark);
  }

  protected override shortenFiles(mark: SnapshotMark): void {
    if (this.#holding.isDropped) this.#deps.log.compact(Number.POSITIVE_INFINITY);
    else super.shortenFiles(mark);
    this.#isDropUnsaved = false;
  }

  /** H7: a follower that has dropped its data accepts no snapshot from before its commit index. */
  protected override oldestIndexFor(to: MemberId): LogIndex {
    const { host, machine } = this.#deps;
    return host.raft.followers().some(({ id, lacksData }) => id === to && lacksData) ? machine.applied : 0;
  }

  /** A process that no longer follows must not slow down the writes by its old position when it asks again. */
  protected override forgetFollowers(): void {
    const followerOf = (id: MemberId) => this.#deps.host.raft.followers().find((one) => one.id === id);
    for (const id of this.sent.keys()) {
      if (!this.#holding.isOnRequest || followerOf(id) !== undefined) continue;
      this.sent.delete(id);
      this.outgoing.get(id)?.end();
    }
    super.forgetFollowers();
    for (const id of this.#refusals.keys())
      if ((followerOf(id)?.state ?? 'replicate') === 'replicate') this.#refusals.delete(id);
  }

  protected override failedWith(error: unknown): void {
    this.#failure = messageOf(error);
    this.#informed.clear();
  }

  /** H1: a follower that has borrowed the shard receives no offer, and would otherwise wait for one without an end. */
  protected override refuse(to: MemberId): void {
    if (this.#holding.isOnRequest) this.#inform(to, `the leader cannot take a snapshot (${this.#failure})`);
    super.refuse(to);
  }

  #inform(to: MemberId, reason: string): void {
    this.#refusals.set(to, reason);
    // Raft asks several times a second. The follower counts the refusals, and must outlast a single failure.
    if (this.#informed.has(to)) return;
    this.#informed.add(to);
    const refusal = { transfer: NO_TRANSFER, offset: 0, creditBytes: 0, state: 'refused', reason } as const;
    this.#deps.transport.snapshot(to, encodeSnapshotAck(this.#deps.shard, refusal));
  }

  protected override onAck(from: MemberId, ack: SnapshotAck): void {
    const outgoing = this.outgoing.get(from);
    // Only the first refusal has the reason. The later ones reply to chunks that were already under way.
    const isFirst = outgoing?.transfer === ack.transfer && !outgoing.hasEnded;
    if (ack.state === 'refused' && isFirst && this.#holding.isOnRequest) this.#refusals.set(from, ack.reason);
    if (ack.transfer === NO_TRANSFER) this.attempts = { count: this.attempts.count + 1, refusal: ack.reason };
    else super.onAck(from, ack);
  }
}

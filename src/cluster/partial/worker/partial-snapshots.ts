import type { SnapshotAck } from '../../../net/codec/snapshot-codec.ts';
import { hostingOf } from '../../../raft/partial/partial-hosting.ts';
import type { EntryId, LogIndex, MemberId } from '../../../raft/types.ts';
import type { Copying, TransferAttempts } from '../../partial-protocol.ts';
import type { ShardDriver } from '../../shard/shard-driver.ts';
import type { StateMachine } from '../../shard/state-machine.ts';
import type { SnapshotsDeps } from '../../snapshot/snapshot-deps.ts';
import { Snapshots } from '../../snapshot/snapshots.ts';

type Deps = SnapshotsDeps & { readonly driver: ShardDriver; readonly machine: StateMachine };

/** The snapshots of a shard that processes can start and stop hosting (rules H1 and H7). */
export class PartialModeSnapshots extends Snapshots {
  /**
   * Until this time, other snapshots are postponed in favor of a save of all shards (H12). A shard supports one
   * snapshot at a time, so back-to-back backup uploads of different shards could otherwise block the save forever.
   */
  postponedUntilMs = 0;
  attempts: TransferAttempts = { count: 0, refusal: undefined };
  readonly #deps: Deps;
  /** Whether the log and snapshot files still contain the data that {@link drop} has freed from memory. */
  #isDropUnsaved = false;

  constructor(deps: Deps) {
    super(deps);
    this.#deps = deps;
    if (!this.#hosting.isDropped) return;
    // Finish an interrupted drop: before its restart, this process may have stored the empty snapshot but not removed
    // the older files (H7).
    deps.log.compact(Number.POSITIVE_INFINITY);
    this.runReporting(deps.store.keepOnly(deps.log.base));
  }

  get #hosting() {
    return hostingOf(this.#deps.driver.raft);
  }

  /**
   * Frees the shard's keys, unless a snapshot is using them (H7). A later tick replaces the files with an empty
   * snapshot. If the process crashes before that, the old files are still complete, and it drops the shard again.
   */
  drop(): void {
    if (!this.isIdle) return;
    this.#hosting.drop();
    this.#deps.machine.drop();
    this.#isDropUnsaved = true;
  }

  /** Returns a follower's progress in copying the shard: bytes sent during a snapshot transfer, otherwise `lag`. */
  copyingOf(id: MemberId, lag: number): Copying {
    const outgoing = this.outgoing.get(id);
    const failure = this.refusals.get(id)?.reason;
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

  protected override notReceived(refusal: string, state: SnapshotAck['state']): void {
    super.notReceived(refusal, state);
    this.attempts = { ...this.attempts, refusal };
  }

  protected override whyDue(): string | undefined {
    const hasDropped = this.#isDropUnsaved && this.#hosting.isDropped;
    return super.whyDue() ?? (hasDropped ? 'it has dropped its copy of the shard (H7)' : undefined);
  }

  protected override removeEntries(entryId: EntryId): void {
    const { driver, machine } = this.#deps;
    if (this.#hosting.isDropped) for (const part of [driver.raft, machine]) part.compact(entryId.index);
    else super.removeEntries(entryId);
  }

  protected override shortenFiles(): void {
    if (this.#hosting.isDropped) this.#deps.log.compact(Number.POSITIVE_INFINITY);
    else super.shortenFiles();
    this.#isDropUnsaved = false;
  }

  /** A follower that dropped the shard rejects snapshots older than its commit index, so it needs a fresh one (H7). */
  protected override oldestIndexFor(to: MemberId): LogIndex {
    const { driver, machine } = this.#deps;
    // The follower accepted the last offer, and then failed, as on a full disk. A fresh snapshot per retry would not help.
    if (this.#deps.store.isDurable && this.refusals.get(to)?.state === 'failed') return 0;
    return driver.raft.followers().some(({ id, lacksData }) => id === to && lacksData) ? machine.applied : 0;
  }

  /**
   * Also forgets processes that have stopped replicating the shard, so that their old position does not throttle writes
   * if they start again.
   */
  protected override forgetFollowers(): void {
    const followerOf = (id: MemberId) => this.#deps.driver.raft.followers().find((one) => one.id === id);
    for (const id of this.sent.keys()) {
      if (!this.#hosting.isOnRequest || followerOf(id) !== undefined) continue;
      this.sent.delete(id);
      this.outgoing.get(id)?.end();
    }
    super.forgetFollowers();
  }
}

/** Carries out the recovery of one shard (rules H11 and H13). */

import type { LogEnd } from '../../../engine/partial-requests.ts';
import {
  type Configuration,
  type Member,
  type ShardRecovery,
  votersOf,
  withOnlyVoter,
} from '../../../raft/configuration.ts';
import { generationOf, startOf } from '../../../raft/partial/generation.ts';
import { hostingOf } from '../../../raft/partial/partial-hosting.ts';
import type { EntryId } from '../../../raft/types.ts';
import type { Watched } from '../../../rdb/index.ts';
import type { ShardDriver } from '../../shard/shard-driver.ts';
import type { SnapshotsDeps } from '../../snapshot/snapshot-deps.ts';
import type { Snapshots } from '../../snapshot/snapshots.ts';
import type { Network } from '../../transport.ts';

/** Dependencies of a {@link SurvivorShard}. */
export interface SurvivorShardDeps
  extends Pick<SnapshotsDeps, 'shard' | 'machine' | 'log' | 'store' | 'clock' | 'guardAndMaintain'> {
  /** This process. It becomes the only voter if its copy is chosen to restart the shard after quorum loss. */
  readonly member: Member;
  readonly driver: ShardDriver;
  readonly snapshots: Pick<Snapshots, 'runAlone'>;
  readonly network: Pick<Network, 'members' | 'bootstrap'>;
}

/** How a shard restarts after quorum loss: in which range of terms, on which process, and whether without data. */
type Decision = Pick<ShardRecovery, 'generation' | 'id' | 'isEmpty'>;

/**
 * Fences off a recovered shard's previous generation (its range of terms before it lost its majority) in this process,
 * and starts the next one if this process is the survivor: the copy chosen to continue the shard. Each step depends
 * only on the logs, so a survivor with a directory resumes after a crash.
 */
export class SurvivorShard {
  readonly #deps: SurvivorShardDeps;

  constructor(deps: SurvivorShardDeps) {
    this.#deps = deps;
  }

  /** Takes the next recovery step. Returns whether this process must keep the shard's data for a recovery. */
  maintain(): boolean {
    const { member, driver, machine, clock, snapshots } = this.#deps;
    const { raft } = driver;
    const recovery = this.#recovery();
    if (recovery === undefined) return false;
    // Every process raises its term to fence off the old leaders, not only the process chosen to restart the shard.
    // Otherwise the lost voters could come back while the chosen process is down, and accept writes for days. On
    // restart, the chosen process would overwrite all those writes with its old copy.
    raft.endGenerations(clock.now(), startOf(recovery.generation).term);
    driver.flush();
    const { term, lastIndex } = raft.status();
    const start = startOf(recovery.generation);
    if (recovery.id !== member.id || generationOf(term) > recovery.generation || lastIndex >= start.index)
      return false;
    // This process was chosen to restart the shard, but has since discarded its copy. The next recovery picks another.
    if (hostingOf(raft).isDropped && !recovery.isEmpty) return false;
    hostingOf(raft).commitOwnLog();
    driver.flush();
    const hasAppliedAll = hostingOf(raft).isDropped || machine.applied === raft.status().lastIndex;
    if (hasAppliedAll) snapshots.runAlone((watched) => this.#begin(recovery, start, watched));
    return true;
  }

  /** Returns the recorded plan for restarting this shard after quorum loss, if there is one. */
  #recovery(): Decision | undefined {
    const { shard, network } = this.#deps;
    const { members, bootstrap } = network;
    const first = bootstrap?.recovery;
    if (shard === 0) return first && { ...first, isEmpty: false };
    // Ignore recovery records from before shard 0's own recovery (H13). The process that restarted shard 0 committed
    // its whole log, including the uncommitted tail. The lost majority may have overwritten a record in that tail with
    // a different one for the same range of terms.
    return members?.recoveries?.find(
      (one) => one.shard === shard && one.generation > (first?.generation ?? 0),
    );
  }

  /** Installs the present state as the snapshot at `start`. This process is then the only voter, and elects itself. */
  async #begin(
    { isEmpty }: Decision,
    start: EntryId,
    { signal, onProgress }: Required<Watched>,
  ): Promise<void> {
    const { driver, machine, log, store, clock, guardAndMaintain } = this.#deps;
    const { raft } = driver;
    if (raft.installSnapshot(clock.now(), start) === 'refused') return;
    if (isEmpty) {
      // Discard any log prefix that this process has received, which would otherwise pass for the complete data.
      hostingOf(raft).drop();
      machine.drop();
    }
    const state = { ...machine.save(), configuration: this.#configuration(start) };
    try {
      // Persist the new term first: a log must never end in a higher term than the stored one.
      await log.drained();
      if (store.isDurable)
        await store.save(machine.id, () => ({ entryId: start, state }), signal, onProgress);
      await log.setBase(start);
    } catch (error) {
      guardAndMaintain(() => raft.snapshotAbandoned(clock.now()));
      throw error;
    }
    if (signal.aborted) return;
    guardAndMaintain(() => {
      machine.restore(start, state);
      driver.snapshotLoaded(start, state);
      log.compact(start.index);
    });
    await store.keepOnly(start);
  }

  /**
   * Returns the recovered shard's first configuration. Shard 0 keeps its members and placement table, with a revision
   * (membership change number) higher than any that the other shards can have followed (rule C7). Other shards get no
   * revision, so they immediately return to the members that the table assigns to them (rule H6).
   */
  #configuration(start: EntryId): Configuration {
    const { shard, driver, member } = this.#deps;
    const { recoveries: _, ...kept } = driver.raft.members.configuration;
    const { members, version } = kept;
    if (shard === 0)
      return { ...kept, members: withOnlyVoter(members, member), outgoing: [], revision: start.term };
    return { members: [member], outgoing: [], ...(version && { version }) };
  }
}

/** Describes this process's copy of the shard, so that a recovery from quorum loss can pick the best copy. */
export function logEndOf({ raft, isReady }: ShardDriver): LogEnd {
  const { lastIndex: index } = raft.status();
  const { configuration } = raft.members;
  const { isDropped, isWanted, needsLog, mayVote } = hostingOf(raft);
  // A copy that is about to be dropped does not count: it would be gone before the recovery decision arrives.
  const hasCopy = !isDropped && index > 0 && (needsLog || isWanted === undefined);
  const last = { index, term: raft.termAt(index) ?? 0 };
  return {
    hasCopy,
    isComplete: mayVote || isReady,
    isInContact: raft.isInContact,
    last,
    voters: votersOf(configuration),
    outgoing: configuration.outgoing,
  };
}

/** Carries out the recovery of one shard (rules H11 and H13). */

import type { LogEnd } from '../../../engine/spread-requests.js';
import {
  type Configuration,
  type Member,
  type ShardRecovery,
  votersOf,
  withOnlyVoter,
} from '../../../raft/configuration.js';
import { generationOf, startOf } from '../../../raft/spread/generation.js';
import { holdingOf } from '../../../raft/spread/partial-holding.js';
import type { SnapshotMark } from '../../../raft/types.js';
import type { ShardHost } from '../../shard/shard-host.js';
import type { SnapshotsDeps } from '../../snapshot/snapshot-deps.js';
import type { Snapshots } from '../../snapshot/snapshots.js';
import type { Network } from '../../transport.js';

/** Dependencies of a {@link SurvivorShard}. */
export interface SurvivorShardDeps
  extends Pick<SnapshotsDeps, 'shard' | 'machine' | 'log' | 'store' | 'clock' | 'guard'> {
  /** This process, which becomes the only voter if it is the survivor. */
  readonly member: Member;
  readonly host: ShardHost;
  readonly snapshots: Pick<Snapshots, 'runAlone'>;
  readonly network: Pick<Network, 'members' | 'founding'>;
}

/** What a process needs to know of a recovery. */
type Decision = Pick<ShardRecovery, 'generation' | 'id' | 'isEmpty'>;

/**
 * Ends a shard's previous generation in this process, and starts the next one if this process is the survivor: the copy
 * chosen to continue the shard. Each step depends only on the logs, so a survivor with a directory resumes after a
 * crash.
 */
export class SurvivorShard {
  readonly #deps: SurvivorShardDeps;

  constructor(deps: SurvivorShardDeps) {
    this.#deps = deps;
  }

  /** Takes the next recovery step. Returns whether this process must keep the shard's data for a recovery. */
  maintain(): boolean {
    const { member, host, machine, clock, snapshots } = this.#deps;
    const { raft } = host;
    const recovery = this.#recovery();
    if (recovery === undefined) return false;
    // Every process fences off the old generation, not only the survivor. Otherwise the lost voters could return while
    // the survivor is down, and serve the shard for days. On restart, the survivor would overwrite all those writes
    // with its old copy.
    raft.endGenerations(clock.now(), startOf(recovery.generation).term);
    host.flush();
    const { term, lastIndex } = raft.status();
    const start = startOf(recovery.generation);
    if (recovery.id !== member.id || generationOf(term) > recovery.generation || lastIndex >= start.index)
      return false;
    // This process dropped its copy after being chosen. The next recovery will notice, and choose another survivor.
    if (holdingOf(raft).isDropped && !recovery.isEmpty) return false;
    holdingOf(raft).commitOwnLog();
    host.flush();
    const hasAppliedAll = holdingOf(raft).isDropped || machine.applied === raft.status().lastIndex;
    if (hasAppliedAll) snapshots.runAlone((signal) => this.#begin(recovery, start, signal));
    return true;
  }

  /** Returns the decision that applies to this shard, or undefined. */
  #recovery(): Decision | undefined {
    const { shard, network } = this.#deps;
    const { members, founding } = network;
    const first = founding?.recovery;
    if (shard === 0) return first && { ...first, isEmpty: false };
    // Ignore recoveries decided by the previous cluster (H13). The survivor of shard 0 commits its whole log, which may
    // end with a decision that the lost members have since replaced with another of the same generation.
    return members?.recoveries?.find(
      (one) => one.shard === shard && one.generation > (first?.generation ?? 0),
    );
  }

  /** Installs the present state as the snapshot at `start`. This process is then the only voter, and elects itself. */
  async #begin({ isEmpty }: Decision, start: SnapshotMark, signal: AbortSignal): Promise<void> {
    const { host, machine, log, store, clock, guard } = this.#deps;
    const { raft } = host;
    if (raft.installSnapshot(clock.now(), start) === 'refused') return;
    if (isEmpty) {
      // Discard any log prefix that this process has received, which would otherwise pass for the complete data.
      holdingOf(raft).drop();
      machine.drop();
    }
    const state = { ...machine.save(), configuration: this.#configuration(start) };
    try {
      // Persist the new term first: a log must never end in a higher term than the stored one.
      await log.drained();
      if (store.isDurable) await store.save(machine.id, () => ({ mark: start, state }), signal);
      await log.setMark(start);
    } catch (error) {
      guard(() => raft.snapshotAbandoned(clock.now()));
      throw error;
    }
    if (signal.aborted) return;
    guard(() => {
      machine.restore(start, state);
      host.snapshotLoaded(start, state);
      log.compact(start.index);
    });
    await store.keepOnly(start);
  }

  /**
   * Returns the new generation's configuration. Shard 0 keeps its members and placement table, with a revision higher
   * than any that the other shards can have followed (rule C7). Other shards get no revision, so they immediately adopt
   * their row of the table again (rule H6).
   */
  #configuration(start: SnapshotMark): Configuration {
    const { shard, host, member } = this.#deps;
    const { recoveries: _, ...kept } = host.raft.members.configuration;
    const { members, version } = kept;
    if (shard === 0)
      return { ...kept, members: withOnlyVoter(members, member), outgoing: [], revision: start.term };
    return { members: [member], outgoing: [], ...(version && { version }) };
  }
}

/** Returns what this process could contribute to a recovery of the shard. */
export function logEndOf({ raft, ready }: ShardHost): LogEnd {
  const { lastIndex: index } = raft.status();
  const { configuration } = raft.members;
  const { isDropped, isWanted, needsLog, mayVote } = holdingOf(raft);
  // A copy that is about to be dropped does not count: it would be gone before the recovery decision arrives.
  const hasCopy = !isDropped && index > 0 && (needsLog || isWanted === undefined);
  const last = { index, term: raft.termAt(index) ?? 0 };
  return {
    hasCopy,
    isComplete: mayVote || ready,
    isInContact: raft.isInContact,
    last,
    voters: votersOf(configuration),
    outgoing: configuration.outgoing,
  };
}

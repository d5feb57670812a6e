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
  /** This process, as the only voter. */
  readonly member: Member;
  readonly host: ShardHost;
  readonly snapshots: Pick<Snapshots, 'runAlone'>;
  readonly network: Pick<Network, 'members' | 'founding'>;
}

/** What a process needs to know of a recovery. */
type Decision = Pick<ShardRecovery, 'generation' | 'id' | 'isEmpty'>;

/**
 * Ends the previous generation of a shard in this process, and begins the next one if this process is the survivor. Each
 * step depends only on the logs, so a survivor with a directory continues after a crash.
 */
export class SurvivorShard {
  readonly #deps: SurvivorShardDeps;

  constructor(deps: SurvivorShardDeps) {
    this.#deps = deps;
  }

  /** Makes the next step. Returns whether this process has to keep its data for a recovery. */
  maintain(): boolean {
    const { member, host, machine, clock, snapshots } = this.#deps;
    const { raft } = host;
    const recovery = this.#recovery();
    if (recovery === undefined) return false;
    // All processes do this, not only the survivor. Otherwise the lost voters could return while the survivor is down, and
    // serve the shard for days. At its next start, the survivor would replace all of these writes by its old copy.
    raft.endGenerations(clock.now(), startOf(recovery.generation).term);
    host.flush();
    const { term, lastIndex } = raft.status();
    const start = startOf(recovery.generation);
    if (recovery.id !== member.id || generationOf(term) > recovery.generation || lastIndex >= start.index)
      return false;
    // The process has dropped its copy since it was chosen. The next recovery finds that, and chooses another one.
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
    // H13: the decisions of the previous cluster are void. The survivor of shard 0 commits its whole log, which can end with a
    // decision that the lost members have replaced by another one with the same generation.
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
      // The process may have received the first entries of the log. They would look like all of the data.
      holdingOf(raft).drop();
      machine.drop();
    }
    const state = { ...machine.save(), configuration: this.#configuration(start) };
    try {
      // The new term must be on the disk first, because no log may end with a higher term than the stored one.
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
   * Shard 0 keeps its members and its table, with a revision above each one that the other shards can have followed (rule C7).
   * Any other shard has no revision, so it follows its row again at once (rule H6).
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
  // Data that the process is about to drop would be gone before the decision arrives.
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

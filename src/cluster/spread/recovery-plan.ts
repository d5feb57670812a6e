/** Decides which shards have lost their majority, and which process continues each of them (rule H11). */
import type { PlannedRecovery, ShardCopy, Survey } from '../../engine/member-requests.js';
import type { ShardId } from '../../engine/router.js';
import { HoldfastError } from '../../errors.js';
import { type Configuration, revisionOf } from '../../raft/configuration.js';
import { generationOf, type ShardRecovery } from '../../raft/generation.js';
import { majority } from '../../raft/quorum.js';
import type { MemberId } from '../../raft/types.js';
import { rowOf } from './placement-table.js';

/** What one process has of one shard. */
type Found = ShardCopy & Omit<Survey, 'shards'>;

/**
 * Returns the recoveries of all shards that cannot elect a leader, including those that have begun. `decided` must have
 * been read before the surveys were taken. A recovery that another operator starts meanwhile then has the same generation, and
 * only one of both counts.
 *
 * @throws HoldfastError `ERR` if no shard needs a recovery, or if `emptyShards` are not those without a copy.
 */
export function planRecoveries(
  decided: Configuration,
  surveys: readonly Survey[],
  emptyShards: readonly ShardId[],
): PlannedRecovery[] {
  const shards = [...(decided.placement ?? []).keys()].slice(1);
  const foundIn = (shard: ShardId): Found[] =>
    surveys.flatMap(({ shards: copies, ...process }) => {
      return copies.filter((copy) => copy.shard === shard).map((copy) => ({ ...process, ...copy }));
    });
  const plan = shards.flatMap((shard) => planShard(decided, shard, foundIn(shard)) ?? []);
  const empty = plan.filter(({ isEmpty }) => isEmpty).map(({ shard }) => shard);
  const kept = emptyShards.find((shard) => !empty.includes(shard));
  if (kept !== undefined)
    throw refused(`shard ${kept} cannot be given up, because it is no shard without a reachable copy`);
  if (plan.length === 0)
    throw refused('all shards reach a majority of their voters, so the cluster needs no recovery');
  const isRecorded = (shard: ShardId) =>
    plan.some((one) => one.shard === shard && one.generation === recordOf(decided, shard)?.generation);
  const unconfirmed = empty.filter((shard) => !emptyShards.includes(shard) && !isRecorded(shard));
  if (unconfirmed.length > 0) throw noCopyError(decided, unconfirmed, foundIn);
  return plan;
}

function planShard(
  decided: Configuration,
  shard: ShardId,
  found: readonly Found[],
): PlannedRecovery | undefined {
  const recorded = recordOf(decided, shard);
  const generation = Math.max(recorded?.generation ?? 0, ...found.map(({ term }) => generationOf(term)));
  // Any voter may have the last acknowledged write, and the newest log contains the most of them (rule E2).
  const [best] = found
    .filter(({ hasCopy, mayVote }) => hasCopy && mayVote)
    .sort((a, b) => b.last.term - a.last.term || b.last.index - a.last.index || isVoter(b) - isVoter(a));
  const hasBegun = best !== undefined && generationOf(best.last.term) === generation;
  // A process reaches a leader that the surveying one does not. The fault is then in the network of the latter.
  if (found.some(({ leader }) => leader !== 0 && found.every(({ id }) => id !== leader))) return undefined;
  if (hasBegun && canElect(best, found)) return undefined;
  const named = found.find(({ id }) => id === recorded?.id);
  if (recorded?.generation === generation && !hasBegun && named && (named.hasCopy || recorded.isEmpty))
    return { ...recorded, stalenessMs: recorded.isEmpty ? undefined : named.stalenessMs };
  const survivor = best ?? firstVoter(decided, shard, found);
  const { id, name, stalenessMs } = survivor;
  const isEmpty = best === undefined;
  return { shard, generation: generation + 1, id, name, isEmpty, ...(!isEmpty && { stalenessMs }) };
}

const isVoter = ({ id, voters }: Found): number => Number(voters.includes(id));

/**
 * Whether the process with the newest log reaches a quorum of its voters. A voter that has dropped a longer log does not
 * count, because it refuses that process for ever (rule H7).
 */
function canElect(best: Found, found: readonly Found[]): boolean {
  const refuses = (voter: MemberId) =>
    found.some(({ id, hasCopy, last }) => id === voter && !hasCopy && last.index > best.last.index);
  const counts = (voter: MemberId) =>
    voter === best.id || (best.connected.includes(voter) && !refuses(voter));
  return [best.voters, best.outgoing].every(
    (voters) => voters.length === 0 || voters.filter(counts).length >= majority(voters.length),
  );
}

/** Returns the process that starts a shard without keys. One from its row saves a move. */
function firstVoter(decided: Configuration, shard: ShardId, found: readonly Found[]): Found {
  const members = found.filter(({ id }) => decided.members.some((member) => member.id === id));
  const first = members.find(({ name }) => rowOf(decided, shard).includes(name)) ?? members[0];
  if (first === undefined) throw refused('no member is connected. Repeat this on a member');
  return first;
}

function noCopyError(
  decided: Configuration,
  shards: readonly ShardId[],
  foundIn: (shard: ShardId) => readonly Found[],
): HoldfastError {
  const replica = shards.flatMap(foundIn).find(({ hasCopy }) => hasCopy);
  const rescue =
    replica === undefined
      ? ''
      : ` The replica ${replica.name} has shard ${replica.shard}, but cannot vote: first save its data with stale (--stale).`;
  return refused(
    `no copy is left of ${describeShards(decided, shards)}, so nothing was recovered. Start one of these members with ` +
      `its directory. Otherwise give up the keys with emptyShards: [${shards.join(', ')}] (--empty-shards ${shards.join()}), ` +
      `and restore a backup.${rescue}`,
  );
}

/** Names shards and the members that should hold them. */
function describeShards(decided: Configuration, shards: readonly ShardId[]): string {
  return shards.map((shard) => `shard ${shard} (on ${rowOf(decided, shard).join(', ')})`).join(', ');
}

/** Returns the refusal to start a new cluster from the process `name`, which lacks these shards. */
export function missingShardsError(
  name: string,
  decided: Configuration,
  shards: readonly ShardId[],
): HoldfastError {
  return refused(
    `${name} cannot start a new cluster, because it lacks ${describeShards(decided, shards)}. Start a majority of all ` +
      'members, and run `holdfast recover --peer` for the shards that then have no leader. Otherwise use a backup',
  );
}

function recordOf({ recoveries }: Configuration, shard: ShardId): ShardRecovery | undefined {
  return recoveries?.find((recovery) => recovery.shard === shard);
}

/** Returns the configuration of shard 0 with those recoveries that are newer than its own, or undefined if none is. */
export function withRecoveries(
  current: Configuration,
  wanted: readonly ShardRecovery[],
): Configuration | undefined {
  const added = wanted
    .filter(({ shard, generation }) => generation > (recordOf(current, shard)?.generation ?? 0))
    .map(({ shard, generation, id, name, isEmpty }) => ({ shard, generation, id, name, isEmpty }));
  if (added.length === 0) return undefined;
  const others = (current.recoveries ?? []).filter(({ shard }) => added.every((one) => one.shard !== shard));
  return { ...current, recoveries: [...others, ...added], revision: revisionOf(current) + 1 };
}

const refused = (message: string): HoldfastError => new HoldfastError('ERR', message);

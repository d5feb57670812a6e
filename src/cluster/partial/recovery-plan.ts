/**
 * Decides which shards have lost their majority, and picks the survivor from whose copy each one continues (rules H11
 * and H13). A survey is one process's report of its logs and connections. Each recovery starts a new generation: a
 * range of terms and indexes above all earlier ones.
 */

import { HoldfastError } from '../../base/errors.ts';
import type { Connections, PlannedRecovery, ShardCopy, Survey } from '../../engine/partial-requests.ts';
import { type Configuration, revisionOf, rowOf, type ShardRecovery } from '../../raft/configuration.ts';
import {
  GENERATIONS_PER_CLUSTER,
  generationOf,
  nextGeneration,
  startOf,
} from '../../raft/partial/generation.ts';
import { hasQuorum } from '../../raft/quorum.ts';
import type { EntryId, MemberId } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import { NO_ENTRY } from '../archive/layout.ts';
import { refused } from '../members/member-changes.ts';

/** What one process has reported about its copy of one shard, and about its connections. */
type Found = ShardCopy & Omit<Survey, 'shards'>;

/**
 * Returns a recovery for every shard other than shard 0 that cannot elect a leader, including recoveries in progress.
 * `decided` must have been read before the surveys were taken. If another operator starts a recovery concurrently, both
 * plans replace the same record, and only one takes effect.
 *
 * @param includesFirst - Whether the same command also recovers shard 0, in which case an empty plan is not an error.
 * @throws HoldfastError `HAS_QUORUM` if no shard needs recovery; `NOT_ALLOWED` if `emptyShards` does not match the
 *   shards that have no copy left.
 */
export function planRecoveries(
  decided: Configuration,
  surveys: readonly Survey[],
  emptyShards: readonly ShardId[],
  includesFirst = false,
): PlannedRecovery[] {
  const shards = [...(decided.placement ?? []).keys()].slice(1);
  const plan = shards.flatMap((shard) => planShard(decided, shard, surveys) ?? []);
  const empty = plan.filter(({ isEmpty }) => isEmpty).map(({ shard }) => shard);
  const kept = emptyShards.find((shard) => !empty.includes(shard));
  if (kept !== undefined)
    throw refused(`shard ${kept} cannot be emptied: that is only for shards that have lost all copies`);
  if (plan.length === 0 && !includesFirst)
    throw new HoldfastError(
      'HAS_QUORUM',
      'all shards reach a majority of their voters, so the cluster needs no recovery',
    );
  const isRecorded = (shard: ShardId) =>
    plan.some((one) => one.shard === shard && one.generation === recordOf(decided, shard)?.generation);
  const unconfirmed = empty.filter((shard) => !emptyShards.includes(shard) && !isRecorded(shard));
  if (unconfirmed.length > 0) throw noCopyError(decided, unconfirmed, surveys);
  return plan;
}

/**
 * Plans the recovery of shard 0 from quorum loss, or returns undefined if it can elect a leader (H13). If the earlier
 * recovery `begun` can still complete, returns that one, marked by `replaces` being equal to `generation`.
 *
 * @throws HoldfastError `NOT_ALLOWED` if no process that may vote has a copy of shard 0.
 */
export function planFirstShard(
  newest: Configuration,
  surveys: readonly Survey[],
  begun: Pick<ShardRecovery, 'id' | 'generation'> | undefined,
): PlannedRecovery | undefined {
  const name = surveys.find(({ id }) => id === begun?.id)?.name ?? '';
  const recoveries =
    begun === undefined
      ? []
      : [{ id: begun.id, generation: begun.generation, shard: 0, name, isEmpty: false }];
  const planned = planShard({ ...newest, recoveries }, 0, surveys);
  if (planned?.isEmpty)
    throw refused('no member with the data of shard 0 is connected. Start one with its directory');
  return planned;
}

/**
 * Returns the name of a process that has not yet restored all the connections it had `before` the recovery of shard 0
 * (H13). Planning without them could mistake a healthy shard for a lost one, or pick an older copy.
 */
export function lateSurvivor(before: readonly Connections[], surveys: readonly Survey[]): string | undefined {
  const isBack = ({ id, connected }: Connections) =>
    surveys.some(
      (survey) => survey.id === id && connected.every((other) => survey.connected.includes(other)),
    );
  const absent = before.find(({ id }) => surveys.every((survey) => survey.id !== id));
  return (absent ?? before.find((process) => !isBack(process)))?.name;
}

/**
 * Returns, for each shard in `plan`, the last log entry of the copy that it will restart from, or `NO_ENTRY` if it
 * restarts empty. The caller uses these to check whether the backup archive has newer writes (B6).
 */
export function continuedEnds(
  plan: readonly PlannedRecovery[],
  surveys: readonly Survey[],
): { shard: ShardId; last: EntryId }[] {
  return plan.map(({ shard, id, isEmpty }) => {
    const survivor = isEmpty ? undefined : foundIn(shard, surveys).find((copy) => copy.id === id);
    return { shard, last: survivor?.last ?? NO_ENTRY };
  });
}

/**
 * Returns, for each shard, the highest generation (the range of terms that a recovery starts) that any process has
 * reached (H13). A recovery that was decided but that no process has acted on does not count.
 */
export function surveyedGenerations(shards: number, surveys: readonly Survey[]): number[] {
  return Array.from({ length: shards }, (_, shard) => reachedGeneration(shard, surveys));
}

function reachedGeneration(shard: ShardId, surveys: readonly Survey[]): number {
  return Math.max(0, ...foundIn(shard, surveys).map(({ term }) => generationOf(term)));
}

function foundIn(shard: ShardId, surveys: readonly Survey[]): Found[] {
  return surveys.flatMap(({ shards: copies, ...process }) => {
    return copies.filter((copy) => copy.shard === shard).map((copy) => ({ ...process, ...copy }));
  });
}

/**
 * Returns a shard's highest generation (the range of terms that a recovery starts) that shard 0 has assigned, or that
 * a process has reached.
 */
function newestGeneration(decided: Configuration, shard: ShardId, surveys: readonly Survey[]): number {
  return Math.max(recordOf(decided, shard)?.generation ?? 0, reachedGeneration(shard, surveys));
}

function planShard(
  decided: Configuration,
  shard: ShardId,
  surveys: readonly Survey[],
): PlannedRecovery | undefined {
  const found = foundIn(shard, surveys);
  const recorded = recordOf(decided, shard);
  const generation = newestGeneration(decided, shard, surveys);
  // Restart the shard from the copy with the newest log, which has the most acknowledged writes (rule E2). The last
  // tie-breaker is the id, so that every process picks the same copy (rule H13).
  const copies = found
    .filter((copy) => copy.hasCopy && copy.mayVote && !isOutdone(copy, found))
    .sort(
      (a, b) => newestFirst(a, b) || isVoter(b) - isVoter(a) || +b.isComplete - +a.isComplete || a.id - b.id,
    );
  const [best] = copies;
  const isCurrent = ({ last }: Found) => generationOf(last.term) === generation;
  // Processes report their logs at different times, so a leader's log can look older than its follower's.
  const mayLead = (copy: Found) => copy.isInContact || newestFirst(copy, best ?? copy) === 0;
  if (copies.some((copy) => isCurrent(copy) && mayLead(copy) && canElect(copy, found))) return undefined;
  const replaces = recorded?.generation ?? 0;
  // A recovery makes the chosen process's log jump ahead to a fixed index. An earlier recovery can be resumed only if
  // that process has not made the jump yet.
  const named = found.find(({ id, last }) => id === recorded?.id && last.index < startOf(generation).index);
  const isPending = recorded?.generation === generation && !copies.some(isCurrent);
  if (isPending && named && (named.hasCopy || recorded.isEmpty)) {
    // A shard's first recovery in a new cluster skips generations (the term ranges that number recoveries), and its
    // record does not name the previous one. Use 0 in that case: no copy is older, so it suppresses the warning about
    // a copy that predates an earlier recovery.
    const previous = generation % GENERATIONS_PER_CLUSTER > 1 ? generation - 1 : 0;
    return { ...recorded, replaces, ...lossOf(recorded, named, previous) };
  }
  const next = nextGeneration(shard, generation, newestGeneration(decided, 0, surveys));
  if (next === undefined)
    throw refused(
      `shard ${shard} was recovered too often. Save the data with stale (--stale), and restore it into a new cluster`,
    );
  const survivor = best ?? firstVoter(decided, shard, found);
  const { id, name } = survivor;
  const recovery = { shard, generation: next, id, name, isEmpty: best === undefined };
  return { ...recovery, replaces, ...lossOf(recovery, survivor, generation) };
}

/**
 * Whether `copy` may be incomplete while a replica has a complete copy with a newer log. Recovering from `copy` would
 * overwrite the replica's data, so the operator must get a chance to save that data first.
 */
function isOutdone(copy: Found, found: readonly Found[]): boolean {
  const isBetter = (other: Found) => other.hasCopy && other.isComplete && newestFirst(other, copy) < 0;
  return !copy.isComplete && found.some((other) => !other.mayVote && isBetter(other));
}

/**
 * Describes the possible data loss of a recovery for the operator. `previous` is the shard's generation (range of
 * terms) before this recovery.
 */
function lossOf(
  { isEmpty }: ShardRecovery,
  { name, last, isComplete, stalenessMs }: Found,
  previous: number,
): Pick<PlannedRecovery, 'stalenessMs' | 'warning'> {
  if (isEmpty) return {};
  if (generationOf(last.term) < previous)
    return {
      warning: `the copy of ${name} is from before an earlier recovery, and is missing all writes since then`,
    };
  if (isComplete) return { stalenessMs };
  return { warning: `${name} has no vote and has not caught up, so its copy may be missing any of the keys` };
}

/**
 * Returns why the surveys (each process's report of its logs and connections) may be missing a copy or a leader, or
 * undefined if they cover every process that any surveyed process is connected to.
 *
 * @param asker - The name of the process that collected the surveys.
 * @throws HoldfastError `NOT_ALLOWED` if waiting cannot help: `asker` is not a member, and only members connect to
 *   spares.
 */
export function gapOf(
  { members }: Configuration,
  surveys: readonly Survey[],
  asker: string,
): string | undefined {
  for (const { name, connected } of surveys) {
    const missing = connected.find((id) => surveys.every((survey) => survey.id !== id));
    if (missing === undefined) continue;
    const other = members.find(({ id }) => id === missing)?.name;
    if (other === undefined && members.every((member) => member.name !== asker))
      throw refused(
        `${asker} is not a member, so it cannot reach all processes that may have data. Retry on a member, such as ${name}`,
      );
    return `${name} is connected to ${other ?? 'a spare'}, but the process that you asked is not. Repair that connection, or ask ${name}`;
  }
  return undefined;
}

const newestFirst = (a: Found, b: Found): number => b.last.term - a.last.term || b.last.index - a.last.index;

const isVoter = ({ id, voters }: Found): number => Number(voters.includes(id));

/**
 * Whether `best` is connected to a quorum of its voters. A voter that has dropped the shard but had a longer log does
 * not count, because it will never vote for `best` (rule H7).
 */
function canElect(best: Found, found: readonly Found[]): boolean {
  const refuses = (voter: MemberId) =>
    found.some(({ id, hasCopy, last }) => id === voter && !hasCopy && last.index > best.last.index);
  const counts = (voter: MemberId) =>
    voter === best.id || (best.connected.includes(voter) && !refuses(voter));
  return [best.voters, best.outgoing].every((voters) => voters.length === 0 || hasQuorum({ voters }, counts));
}

/** Picks the member that restarts a shard with no keys. Prefers one already assigned to it, which saves a move. */
function firstVoter(decided: Configuration, shard: ShardId, found: readonly Found[]): Found {
  const members = found.filter(({ id }) => decided.members.some((member) => member.id === id));
  const first = members.find(({ name }) => rowOf(decided, shard).includes(name)) ?? members[0];
  if (first === undefined) throw refused('no member is connected. Retry on a member');
  return first;
}

function noCopyError(
  decided: Configuration,
  shards: readonly ShardId[],
  surveys: readonly Survey[],
): HoldfastError {
  const replica = shards
    .flatMap((shard) => foundIn(shard, surveys))
    .find(({ hasCopy, isComplete }) => hasCopy && isComplete);
  const rescue =
    replica === undefined
      ? ''
      : ` The replica ${replica.name} has shard ${replica.shard}, but cannot vote: first save its data with stale (--stale).`;
  return refused(
    `no copy is left of ${describeShards(decided, shards)}, so nothing was recovered. Start one of these members with ` +
      `its directory. If the cluster has an archive (the backup option) and \`holdfast backups verify\` passes, you can restore all shards from it: stop all peers, move their directories aside, and start them again. ` +
      `If every copy is lost for good, discard the keys with emptyShards: [${shards.join(', ')}] (--empty-shards ${shards.join()}), ` +
      `and restore an RDB file.${rescue}`,
  );
}

/** Names shards and the members that should host them. */
function describeShards(decided: Configuration, shards: readonly ShardId[]): string {
  return shards.map((shard) => `shard ${shard} (on ${rowOf(decided, shard).join(', ')})`).join(', ');
}

/** Returns the error for starting a new cluster from the directory of `name`, which is missing `shards`. */
export function missingShardsError(
  name: string,
  decided: Configuration,
  shards: readonly ShardId[],
): HoldfastError {
  return refused(
    `${name} cannot start a new cluster, because it is missing ${describeShards(decided, shards)}. Start all surviving members ` +
      'with their directories, and run `holdfast recover --peer` with the address of one of them while they wait for a majority',
  );
}

function recordOf({ recoveries }: Configuration, shard: ShardId): ShardRecovery | undefined {
  return recoveries?.find((recovery) => recovery.shard === shard);
}

/**
 * Adds the `wanted` recoveries to the configuration of shard 0, as a compare-and-set: each is added only if the record
 * it was planned against is still current. Returns undefined if none is added.
 */
export function withRecoveries(
  current: Configuration,
  wanted: readonly PlannedRecovery[],
): Configuration | undefined {
  const added = wanted
    .filter(({ shard, replaces }) => replaces === (recordOf(current, shard)?.generation ?? 0))
    .filter(({ generation, replaces }) => generation > replaces)
    .map(({ shard, generation, id, name, isEmpty }) => ({ shard, generation, id, name, isEmpty }));
  if (added.length === 0) return undefined;
  const others = (current.recoveries ?? []).filter(({ shard }) => added.every((one) => one.shard !== shard));
  return { ...current, recoveries: [...others, ...added], revision: revisionOf(current) + 1 };
}

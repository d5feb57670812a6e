/**
 * `store.members.recover()`: makes a running peer the only voter of a new cluster, after a majority is lost (section 2.17).
 * It does in memory what `recover.ts` does with the directory of a stopped peer.
 */

import type {
  LeaderlessRequest,
  MemberReply,
  PlannedRecovery,
  RecoverRequest,
  Survey,
} from '../../engine/member-requests.js';
import { HoldfastError } from '../../errors.js';
import type { Identity } from '../../log/identity.js';
import { native } from '../../native/addon.js';
import { type Configuration, type Member, revisionOf, withOnlyVoter } from '../../raft/configuration.js';
import { generationOf, startOf } from '../../raft/generation.js';
import { hasQuorum } from '../../raft/quorum.js';
import type { MemberId } from '../../raft/types.js';
import { continuedFounding, recoveredFounding } from '../members/founding.js';
import type { Membership } from '../members/membership.js';
import type { HostStatus, WorkerSetup } from '../protocol.js';
import {
  continuedEnds,
  gapOf,
  lateSurvivor,
  planFirstShard,
  planRecoveries,
  surveyedGenerations,
} from '../spread/recovery-plan.js';
import type { ShardWorker } from './shard-worker.js';
import type { Sockets } from './sockets.js';

const READING_ARCHIVE = 'the archive has not replied yet';

/** The parts of the surviving process. */
export interface Survivor {
  readonly setup: WorkerSetup;
  readonly self: Member;
  /** Undefined without a directory. */
  readonly identity: Identity | undefined;
  readonly membership: Membership;
  readonly network: Sockets;
  readonly worker: ShardWorker;
}

/** Handles a request. With spread data, each shard without a majority is recovered by itself (rules H11 and H13). */
export function handleRecovery(
  survivor: Survivor,
  request: LeaderlessRequest,
): MemberReply | Promise<MemberReply> {
  if (request.action === 'survey') return { done: true, survey: surveyOf(survivor) };
  if (survivor.membership.founding?.copies !== undefined) return recoverSpread(survivor, request);
  if (request.emptyShards?.length) throw new HoldfastError('ERR', 'emptyShards needs the option copies');
  return recoverSurvivor(survivor, request);
}

/** Begins the recovery of shard 0 if it needs one. Otherwise plans those of the other shards, and changes nothing. */
async function recoverSpread(survivor: Survivor, request: RecoverRequest): Promise<MemberReply> {
  const { self, membership, network, worker } = survivor;
  const { emptyShards = [], survivors } = request;
  const { founding } = membership;
  const begun = founding?.recovery;
  const decided = network.members;
  // A process that waits in `open()` knows no committed members.
  const newest = decided ?? worker.host(0)?.raft.members.configuration;
  if (founding === undefined || newest === undefined)
    return waiting(`${self.name} has not opened its shards yet`);
  const surveys = await surveyAll(survivor, newest);
  if (typeof surveys === 'string') return waiting(surveys);
  if (membership.founding !== founding) return waiting('another recovery has begun');
  if (survivors === undefined && !membership.isSettled)
    return waiting(
      `${self.name} has just lost a connection or joined a recovery, and waits for the others to connect again`,
    );
  const late = lateSurvivor(survivors ?? [], surveys);
  if (late !== undefined)
    return waiting(`shard 0 is recovered, but ${late} has not connected to all others again`);
  const isAllowed = (plan: readonly PlannedRecovery[]) =>
    request.ignoreArchive || worker.backups.allowsRecovery(continuedEnds(plan, surveys));
  const first = planFirstShard(newest, surveys, begun);
  if (first === undefined) {
    if (decided === undefined || revisionOf(decided) < startOf(begun?.generation ?? 0).term)
      return waiting(`${self.name} has not caught up with shard 0 yet`);
    const plan = planRecoveries(decided, surveys, emptyShards, survivors !== undefined);
    return isAllowed(plan) ? { done: true, plan } : waiting(READING_ARCHIVE);
  }
  if (first.generation === first.replaces || survivors !== undefined)
    return waiting('shard 0 has no leader yet');
  // This throws if a shard has no copy, so that the operator can still start another survivor before anything has changed.
  const others = planRecoveries(newest, surveys, emptyShards, true);
  if (!isAllowed([first, ...others])) return waiting(READING_ARCHIVE);
  const surveyed = surveyedGenerations(founding.shards, surveys);
  membership.continueAs(continuedFounding(founding, { ...first, surveyed }));
  const voting = surveys.filter(({ mayVote }) => mayVote);
  return {
    done: true,
    plan: [first],
    survivors: voting.map(({ id, name, connected }) => ({ id, name, connected })),
  };
}

/** H13: returns the generation of this process's term in each shard, or undefined until all of them are open. */
export function generationsOf(worker: ShardWorker, shards: number): number[] | undefined {
  const opened = worker.status().toSorted((a, b) => a.shard - b.shard);
  // Until a shard can vote, messages that have arrived early can still raise its term.
  if (opened.length < shards || worker.rollCallShard(0) === undefined) return undefined;
  return opened.map(({ term }) => generationOf(term));
}

/** Asks all connected processes what they have, because any of them may have the newest copy. Returns a reason if one is missing. */
async function surveyAll(survivor: Survivor, members: Configuration): Promise<Survey[] | string> {
  const { network, membership, setup } = survivor;
  const others = [...network.connected.values()].filter(({ id }) => membership.sharesCluster(id));
  const replies = await Promise.all(
    others.map(({ id }) => network.service.askProcess(id, { action: 'survey' })),
  );
  const surveys = [...replies.map((reply) => (reply.done ? reply.survey : undefined)), surveyOf(survivor)];
  const silent = surveys.findIndex((survey) => survey?.shards.length !== setup.settings.shards);
  if (silent >= 0) return `${(others[silent] ?? survivor.self).name} has not reported its shards`;
  const complete = surveys.filter((survey) => survey !== undefined);
  return gapOf(members, complete, survivor.self.name) ?? complete;
}

const waiting = (reason: string): MemberReply => ({ done: false, reason });

function surveyOf({ self, setup, membership, network, worker }: Survivor): Survey {
  const shards = worker.status().flatMap(({ shard, term, logEnd }) => {
    if (logEnd === undefined) return [];
    const freshMs = setup.freshness[shard] ?? 0;
    const stalenessMs = freshMs > 0 ? Math.ceil(native.boottimeMs() - freshMs) : undefined;
    return { ...logEnd, shard, term, stalenessMs };
  });
  const connected = [...network.connected.values()]
    .filter(({ id, role }) => role !== 'replica' && membership.sharesCluster(id))
    .map(({ id }) => id);
  return { id: self.id, name: self.name, mayVote: setup.settings.role === 'member', connected, shards };
}

/**
 * Whether shard 0 and all others with known voters have a majority. A shard that has not caught up yet needs no
 * recovery either, so the present connections to its voters also count.
 */
function hasMajorities(shards: readonly HostStatus[], isUp: (id: MemberId) => boolean): boolean {
  const known = shards.filter(({ ready, voters }) => ready || voters.length > 0);
  const works = (shard: HostStatus) => (shard.ready && shard.hasMajority) || hasQuorum(shard, isUp);
  return known.some(({ shard }) => shard === 0) && known.every(works);
}

/**
 * Throws `ERR` if the process `name` reaches a quorum in all shards.
 *
 * Its log can be outdated. Suppose that the leader b of {a, b, c} begins to remove c, and is lost when only c has that entry.
 * Then a still takes itself and c for a majority. But c votes for no shorter log, and needs b to win itself. Only c knows
 * that, so the error points to the connected peers.
 */
export function refuseIfWorking(
  name: string,
  shards: readonly HostStatus[],
  isUp: (id: MemberId) => boolean,
): void {
  if (!hasMajorities(shards, isUp)) return;
  const text = `${name} is connected to a majority of the voters, so the cluster needs no recovery`;
  const leaderless = shards.find(({ ready, leader }) => ready && leader === 0);
  const hint =
    leaderless &&
    `. If shard ${leaderless.shard} stays without a leader, recover a peer that is connected to this one: it may have a newer log`;
  throw new HoldfastError('ERR', `${text}. If a peer is missing, start it${hint ?? ''}`);
}

/**
 * Starts the recovery of the whole cluster. The shards then elect this process.
 *
 * @throws HoldfastError `ERR` if this process has no complete copy, or if the cluster still has a majority; `IO` if the
 * directory cannot be written. Nothing has changed then.
 */
function recoverSurvivor(survivor: Survivor, { ignoreArchive }: RecoverRequest): MemberReply {
  const { setup, self, identity, membership, network, worker } = survivor;
  const { founding } = membership;
  const previous = network.members;
  const shards = worker.status();
  if (setup.settings.role === 'replica')
    throw new HoldfastError('ERR', `${self.name} is a replica and cannot lead. Recover a member instead`);
  refuseIfWorking(self.name, shards, (id) => id === self.id || network.isUp(id));
  const isReady = shards.length === setup.settings.shards && shards.every(({ ready }) => ready);
  if (founding === undefined || previous === undefined || !isReady) {
    const step =
      identity === undefined
        ? 'Recover a peer that is open'
        : `Stop it, and run \`holdfast recover ${setup.settings.dir}\``;
    throw new HoldfastError('ERR', `${self.name} has not caught up since its start. ${step}`);
  }
  const ends = shards.map(({ shard, lastIndex: index }) => {
    return { shard, last: { index, term: worker.host(shard)?.raft.termAt(index) ?? 0 } };
  });
  if (!ignoreArchive && !worker.backups.allowsRecovery(ends)) return waiting(READING_ARCHIVE);
  const members = withOnlyVoter(previous.members, self);
  const recovered = recoveredFounding(founding, members);
  // The new cluster id is stored first. After a crash in the other order, this peer would restart as the only
  // voter of the previous cluster, beside its other members.
  identity?.refound(recovered, members);
  const configuration = { ...previous, members, revision: revisionOf(previous) + 1 };
  const freshMs = Math.min(...setup.freshness);
  network.recovered(recovered, configuration);
  worker.recover(configuration);
  return { done: true, ...(freshMs > 0 && { stalenessMs: Math.ceil(native.boottimeMs() - freshMs) }) };
}

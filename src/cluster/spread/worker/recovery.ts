/**
 * `store.members.recover()` under partial replication, where each shard that has lost its majority is recovered
 * separately (rules H11 and H13).
 */

import { HoldfastError } from '../../../base/errors.js';
import type { FoundingRecord, Identity } from '../../../disk/identity.js';
import type {
  LeaderlessRequest,
  MemberReply,
  MemberRequest,
  RecoverRequest,
} from '../../../engine/member-requests.js';
import type { PlannedRecovery, Survey } from '../../../engine/spread-requests.js';
import { native } from '../../../native/addon.js';
import { type Configuration, type Member, revisionOf } from '../../../raft/configuration.js';
import { generationOf, startOf } from '../../../raft/spread/generation.js';
import type { MemberId } from '../../../raft/types.js';
import type { Backups } from '../../backup/backups.js';
import { type Clock, processClock } from '../../clock.js';
import { stalenessOf } from '../../freshness.js';
import { READING_ARCHIVE, waiting } from '../../members/member-changes.js';
import type { MembershipDeps } from '../../members/membership.js';
import type { HostStatus, WorkerSetup } from '../../protocol.js';
import type { RollCallShard } from '../../roll-call/roll-call.js';
import type { ShardHost } from '../../shard/shard-host.js';
import type { Network } from '../../transport.js';
import { continuedFounding } from '../founding.js';
import {
  continuedEnds,
  gapOf,
  lateSurvivor,
  planFirstShard,
  planRecoveries,
  surveyedGenerations,
} from '../recovery-plan.js';
import { SpreadMembership } from '../spread-membership.js';

/** The components of the process that handles the operator's recovery request. */
interface Survivor {
  readonly setup: WorkerSetup;
  readonly self: Member;
  readonly identity: Identity | undefined;
  readonly membership: SpreadMembership;
  readonly network: Network & {
    readonly service: { askProcess(to: MemberId, request: MemberRequest): Promise<MemberReply> };
  };
  readonly worker: {
    readonly backups: Backups;
    host(shard: number): ShardHost | undefined;
    rollCallShard(shard: number): RollCallShard | undefined;
    status(): readonly HostStatus[];
  };
}

/** Creates a process's membership, and the handler for operators' recovery requests and other processes' surveys. */
export function recoverableMembership(
  deps: MembershipDeps,
  parts: () => Omit<Survivor, 'membership'>,
  clock: Pick<Clock, 'now'> = processClock,
) {
  const survivor = (): Survivor => ({ ...parts(), membership });
  const membership = new SpreadMembership({
    ...deps,
    storeContinued: (founding) => storeContinued(survivor(), founding),
    generations: () => generationsOf(survivor()),
    now: () => clock.now(),
  });
  const handle = (request: LeaderlessRequest): MemberReply | Promise<MemberReply> =>
    request.action === 'survey' ? { done: true, survey: surveyOf(survivor()) } : recover(survivor(), request);
  return { membership, recover: handle };
}

function storeContinued({ identity, worker }: Survivor, founding: FoundingRecord): void {
  identity?.refound(founding, identity.members);
  // Enter the new term now, so that a leader steps down immediately, as it does when voting in a roll call. A shard
  // that is not open yet enters the term on its first tick.
  worker.rollCallShard(0)?.vote(startOf(founding.recovery?.generation ?? 0).term);
}

function generationsOf({ setup, worker }: Survivor): number[] | undefined {
  const opened = worker.status().toSorted((a, b) => a.shard - b.shard);
  // Until a shard can vote, messages that have arrived early can still raise its term.
  if (opened.length < setup.settings.shards || worker.rollCallShard(0) === undefined) return undefined;
  return opened.map(({ term }) => generationOf(term));
}

/** Starts the recovery of shard 0 if it needs one. Otherwise only plans the recoveries of the other shards. */
async function recover(survivor: Survivor, request: RecoverRequest): Promise<MemberReply> {
  const { self, membership, network, worker } = survivor;
  const { emptyShards = [], survivors } = request;
  const { founding } = membership;
  if (founding === undefined)
    throw new HoldfastError(
      'NOT_READY',
      `${self.name} has no data of a cluster. Ask a process that has some`,
    );
  const begun = founding.recovery;
  const decided = network.members;
  // A process that waits in `open()` knows no committed members.
  const newest = decided ?? worker.host(0)?.raft.members.configuration;
  if (newest === undefined) return waiting(`${self.name} has not opened its shards yet`);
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
    return isAllowed(plan) ? { done: true, plan } : READING_ARCHIVE;
  }
  if (first.generation === first.replaces || survivors !== undefined)
    return waiting('shard 0 has no leader yet');
  // This throws if a shard has no copy, so that the operator can still start another survivor before anything has changed.
  const others = planRecoveries(newest, surveys, emptyShards, true);
  if (!isAllowed([first, ...others])) return READING_ARCHIVE;
  const surveyed = surveyedGenerations(founding.shards, surveys);
  membership.continueAs(continuedFounding(founding, { ...first, surveyed }));
  const voting = surveys.filter(({ mayVote }) => mayVote);
  return {
    done: true,
    plan: [first],
    survivors: voting.map(({ id, name, connected }) => ({ id, name, connected })),
  };
}

/**
 * Asks all connected processes for the state of their logs, because any of them may have the newest copy. Returns a
 * reason to wait if a survey is missing.
 */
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

function surveyOf({ self, setup, membership, network, worker }: Survivor): Survey {
  const shards = worker.status().flatMap(({ shard, term, logEnd }) => {
    if (logEnd === undefined) return [];
    const stalenessMs = stalenessOf(setup.freshness[shard] ?? 0, native.boottimeMs());
    return { ...logEnd, shard, term, stalenessMs: stalenessMs && Math.ceil(stalenessMs) };
  });
  const connected = [...network.connected.values()]
    .filter(({ id, role }) => role !== 'replica' && membership.sharesCluster(id))
    .map(({ id }) => id);
  return { id: self.id, name: self.name, mayVote: setup.settings.role === 'member', connected, shards };
}

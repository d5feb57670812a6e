/**
 * `store.members.recover()` under partial replication, where each shard that has lost its majority is recovered
 * separately (rules H11 and H13).
 */

import { HoldfastError } from '../../../base/errors.ts';
import type { BootstrapRecord, Identity } from '../../../disk/identity.ts';
import type {
  LeaderlessRequest,
  MemberReply,
  MemberRequest,
  RecoverRequest,
} from '../../../engine/member-requests.ts';
import type { PlannedRecovery, Survey } from '../../../engine/partial-requests.ts';
import { type Configuration, type Member, revisionOf } from '../../../raft/configuration.ts';
import { generationOf, startOf } from '../../../raft/partial/generation.ts';
import type { MemberId } from '../../../raft/types.ts';
import type { Backups } from '../../backup/backups.ts';
import type { Clock } from '../../clock.ts';
import { stalenessOf } from '../../freshness.ts';
import { READING_ARCHIVE, waiting } from '../../members/member-changes.ts';
import type { MembershipRun } from '../../members/membership.ts';
import type { DriverStatus, WorkerSetup } from '../../protocol.ts';
import type { RollCallShard } from '../../roll-call/roll-call.ts';
import type { ShardDriver } from '../../shard/shard-driver.ts';
import type { Network } from '../../transport.ts';
import { continuedBootstrap } from '../bootstrap.ts';
import { PartialModeMembership } from '../partial-membership.ts';
import {
  continuedEnds,
  gapOf,
  lateSurvivor,
  planFirstShard,
  planRecoveries,
  surveyedGenerations,
} from '../recovery-plan.ts';

/** The components of the process that handles the operator's recovery request. */
interface Survivor {
  readonly setup: WorkerSetup;
  readonly platform: { readonly clock: Clock };
  readonly self: Member;
  readonly identity: Identity | undefined;
  readonly membership: PartialModeMembership;
  readonly network: Network & {
    readonly service: { askProcess(to: MemberId, request: MemberRequest): Promise<MemberReply> };
  };
  readonly shards: {
    readonly backups: Backups;
    driver(shard: number): ShardDriver | undefined;
    rollCallShard(shard: number): RollCallShard | undefined;
    status(): readonly DriverStatus[];
  };
}

/**
 * Creates a process's membership, and the handler for operators' recovery requests and other processes' queries about
 * its logs.
 */
export function recoverableMembership(
  run: MembershipRun & Omit<Survivor, 'membership'>,
  stored?: BootstrapRecord,
) {
  const survivor = (): Survivor => ({ ...run, membership });
  const membership = new PartialModeMembership(run, stored, {
    storeContinued: (bootstrap) => storeContinued(survivor(), bootstrap),
    generations: () => generationsOf(survivor()),
    now: () => run.platform.clock.now(),
  });
  const handle = (request: LeaderlessRequest): MemberReply | Promise<MemberReply> =>
    request.action === 'survey' ? { done: true, survey: surveyOf(survivor()) } : recover(survivor(), request);
  return { membership, recover: handle };
}

function storeContinued({ identity, shards }: Survivor, bootstrap: BootstrapRecord): void {
  identity?.rebootstrap(bootstrap, identity.members);
  // Enter the new term now, so that a leader steps down immediately. A shard that is not open yet enters the term on
  // its first tick.
  shards.rollCallShard(0)?.vote(startOf(bootstrap.recovery?.generation ?? 0).term);
}

function generationsOf({ setup, shards }: Survivor): number[] | undefined {
  const opened = shards.status().toSorted((a, b) => a.shard - b.shard);
  // Until a shard can vote, messages that have arrived early can still raise its term.
  if (opened.length < setup.settings.shards || shards.rollCallShard(0) === undefined) return undefined;
  return opened.map(({ term }) => generationOf(term));
}

/** Starts the recovery of shard 0 if it needs one. Otherwise only plans the recoveries of the other shards. */
async function recover(survivor: Survivor, request: RecoverRequest): Promise<MemberReply> {
  const { self, membership, network, shards } = survivor;
  const { emptyShards = [], survivors } = request;
  const { bootstrap } = membership;
  if (bootstrap === undefined)
    throw new HoldfastError('NOT_READY', `${self.name} has no cluster data. Ask a process that has some`);
  const begun = bootstrap.recovery;
  const decided = network.members;
  // While `open()` is pending, the committed membership may be unknown, so fall back to the latest one in the log.
  const newest = decided ?? shards.driver(0)?.raft.members.configuration;
  if (newest === undefined) return waiting(`${self.name} has not opened its shards yet`);
  const surveys = await surveyAll(survivor, newest);
  if (typeof surveys === 'string') return waiting(surveys);
  if (membership.bootstrap !== bootstrap) return waiting('another recovery has started');
  if (survivors === undefined && !membership.isSettled)
    return waiting(
      `${self.name} has just lost a connection or joined a recovery, and waits for the others to connect again`,
    );
  const late = lateSurvivor(survivors ?? [], surveys);
  if (late !== undefined)
    return waiting(`shard 0 is recovered, but ${late} has not connected to all others again`);
  const isAllowed = (plan: readonly PlannedRecovery[]) =>
    request.ignoreArchive || shards.backups.allowsRecovery(continuedEnds(plan, surveys));
  const first = planFirstShard(newest, surveys, begun);
  if (first === undefined) {
    if (decided === undefined || revisionOf(decided) < startOf(begun?.generation ?? 0).term)
      return waiting(`${self.name} has not caught up with shard 0 yet`);
    const plan = planRecoveries(decided, surveys, emptyShards, survivors !== undefined);
    return isAllowed(plan) ? { done: true, plan } : READING_ARCHIVE;
  }
  if (first.generation === first.replaces || survivors !== undefined)
    return waiting('shard 0 has no leader yet');
  // Plan the other shards before changing anything. This throws if no running process has a copy of one of them, and
  // the operator can then still start a process that does.
  const others = planRecoveries(newest, surveys, emptyShards, true);
  if (!isAllowed([first, ...others])) return READING_ARCHIVE;
  const surveyed = surveyedGenerations(bootstrap.shards, surveys);
  membership.continueAs(continuedBootstrap(bootstrap, { ...first, surveyed }));
  const voting = surveys.filter(({ mayVote }) => mayVote);
  return {
    done: true,
    plan: [first],
    survivors: voting.map(({ id, name, connected }) => ({ id, name, connected })),
  };
}

/**
 * Asks all connected processes for the state of their logs, because any of them may have the newest copy. Returns a
 * reason to wait if a reply is missing.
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

function surveyOf({ self, setup, platform, membership, network, shards }: Survivor): Survey {
  const surveyed = shards.status().flatMap(({ shard, term, logEnd }) => {
    if (logEnd === undefined) return [];
    const stalenessMs = stalenessOf(setup.freshness[shard] ?? 0, platform.clock.now());
    return { ...logEnd, shard, term, stalenessMs: stalenessMs && Math.ceil(stalenessMs) };
  });
  const connected = [...network.connected.values()]
    .filter(({ id, peerKind }) => peerKind !== 'replica' && membership.sharesCluster(id))
    .map(({ id }) => id);
  return {
    id: self.id,
    name: self.name,
    mayVote: setup.settings.peerKind === 'member',
    connected,
    shards: surveyed,
  };
}

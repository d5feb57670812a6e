import { clusterStatusOf } from '../../status/cluster.ts';
import type { Health } from '../../status/health.ts';
import { lacksMajority, memberRows } from '../../status/peers.ts';
import { PROBLEM_NAMES, type Problem, problemsOf } from '../../status/problems.ts';
import type { PeerStatus } from '../../status/status.ts';
import { processFactsOf } from '../../store/monitoring/diagnosis.ts';
import type { ClusterView, PeerView } from '../protocol.ts';
import type { Survey } from './survey.ts';

function peerViewOf(peer: PeerStatus, survey: Survey): PeerView {
  const stop = peer.isConnected ? survey.stopOf(peer) : undefined;
  return {
    ...peer,
    status: survey.statusOf(peer),
    isSelf: survey.isReporter(peer) && survey.inside.engine.remote === undefined,
    ...(stop && { safeToStop: stop.done ? { isSafe: true } : { isSafe: false, reason: stop.reason } }),
  };
}

/**
 * `Health` reports a lost quorum only after the time for an election, so that a failover does not make the process unready. For
 * a light client it only knows the connection. But with too few voters no election can succeed, so the screen says that at
 * once. The exception is a peer that still follows `leader`, because the leader can reach voters that this peer does not.
 */
function stateOf(
  { state }: Health,
  survey: Survey | undefined,
  leader: string | undefined,
): ClusterView['state'] {
  if (state !== 'ready' || survey === undefined) return state;
  const { peers } = survey;
  const follows = peers.some(
    (peer) => peer.name === leader && peer.hasVote && peer.isConnected && !survey.isReporter(peer),
  );
  return lacksMajority(peers) && !follows ? 'no quorum' : state;
}

/** Adds the problems that only the process with the lock can see, such as failing snapshots. */
function withActive(own: Problem[], survey: Survey | undefined): Problem[] {
  const added = survey?.active?.problems.filter(({ name }) => own.every((one) => one.name !== name)) ?? [];
  return [...own, ...added].sort((a, b) => PROBLEM_NAMES.indexOf(a.name) - PROBLEM_NAMES.indexOf(b.name));
}

/** Turns a survey into the cluster screen. `survey` is missing before `open()` has created a store. */
export function clusterViewOf(health: Health, survey: Survey | undefined): ClusterView {
  const cluster = clusterStatusOf(
    survey ? memberRows(survey.peers).map((peer) => peerViewOf(peer, survey)) : [],
  );
  const state = stateOf(health, survey, cluster.shards[0]?.leader);
  return {
    ...cluster,
    name: survey?.inside.store.name ?? '',
    kind: survey?.inside.engine.kind ?? 'unknown',
    state,
    uptimeMs: survey?.metrics?.uptimeMs ?? 0,
    voters: survey?.peers.filter(({ hasVote }) => hasVote).length ?? 0,
    pid: process.pid,
    problems: withActive(problemsOf({ ...cluster, self: processFactsOf(health, survey, state) }), survey),
  };
}

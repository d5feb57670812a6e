/** Turns a survey into the cluster screen. */

import { messageOf } from '../../base/kinds.js';
import type { MoveStatus } from '../../engine/cluster-status.js';
import type { StoreStatus } from '../../engine/engine.js';
import { lacksMajority, memberRows } from '../../engine/member-rows.js';
import { progressText } from '../../engine/moves.js';
import type { PeerStatus } from '../../events.js';
import type { Health } from '../../health.js';
import { ownAnswer, type PeerStatus as PeerAnswer, pictureOf } from '../../monitoring/status-picture.js';
import type { ClusterView, MoveRow, PeerView } from '../protocol.js';
import { problemsOf } from './problems.js';
import type { Survey } from './survey.js';

function isReporter({ name, address, up }: PeerStatus, { reporter }: Survey): boolean {
  return up && name === reporter?.name && address === reporter.address;
}

/** Returns the status that a peer has reported about itself. */
function answerOf(peer: PeerStatus, survey: Survey): PeerAnswer | undefined {
  if (!isReporter(peer, survey)) return survey.replyOf(peer)?.value;
  return ownAnswer(survey.status as StoreStatus);
}

function peerViewOf(peer: PeerStatus, peers: readonly PeerStatus[], survey: Survey): PeerView {
  const { name, address, hasVote, resp, zone, isLeaving, waitsFor } = peer;
  const answer = answerOf(peer, survey);
  const stop = survey.stopOf(peer);
  const { failure, isFrozen = false } = survey.replyOf(peer) ?? {};
  const error = isFrozen ? messageOf(failure) : peer.error;
  const isUp = peer.up && !isFrozen;
  // An ended process can have the name and the address of the next one, which is listed after it.
  const linkTo = (other: PeerStatus) =>
    answer?.links?.findLast((link) => link.name === other.name && link.address === other.address)?.up ?? null;
  return {
    name,
    address,
    isSelf: isReporter(peer, survey) && survey.inside.engine.remote === undefined,
    kind: peer.isMember ? 'member' : 'replica',
    hasVote,
    isUp,
    ...(zone !== undefined && { zone }),
    ...(isLeaving && { isLeaving }),
    ...(!isUp && error !== undefined && { error }),
    ...(waitsFor && { waitsFor }),
    ...(resp && { resp: resp.address }),
    ...(answer?.appliedVersion !== undefined && { version: answer.appliedVersion }),
    ...(isUp &&
      stop && { safeToStop: stop.done ? { isSafe: true } : { isSafe: false, reason: stop.reason } }),
    links: peers.map(linkTo),
  };
}

function moveRowOf(move: MoveStatus): MoveRow {
  const { shard, from, to, isRunning, sentBytes = 0, totalBytes } = move;
  const share = totalBytes ? Math.min(1, sentBytes / totalBytes) : undefined;
  return { shard, from, to, isRunning, progress: progressText(move), share };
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
  const peers = survey.status.peers.map((peer) => ({
    ...peer,
    up: peer.up && !survey.replyOf(peer)?.isFrozen,
  }));
  const follows = peers.some(
    (peer) => peer.name === leader && peer.hasVote && peer.up && !isReporter(peer, survey),
  );
  return lacksMajority(peers) && !follows ? 'no quorum' : state;
}

/** `survey` is missing before `open()` has created a store. */
export function clusterViewOf(health: Health, survey: Survey | undefined): ClusterView {
  const peers = memberRows(survey?.status.peers ?? []);
  const answers = peers.flatMap((peer) => {
    const status = survey && answerOf(peer, survey);
    return status === undefined ? [] : { address: peer.address, status };
  });
  const picture = pictureOf(answers);
  const { spread, backups: [backup] = [] } = picture;
  const version = picture.version ?? survey?.status.version;
  const view = {
    name: survey?.inside.store.name ?? '',
    kind: survey?.inside.engine.kind ?? 'unknown',
    state: stateOf(health, survey, picture.shards[0]?.leader),
    uptimeMs: survey?.metrics?.uptimeMs ?? 0,
    peers: survey === undefined ? [] : peers.map((peer) => peerViewOf(peer, peers, survey)),
    voters: survey?.status.peers.filter(({ hasVote }) => hasVote).length ?? 0,
    shards: picture.shards.map(({ leader, ...shard }) => ({
      ...shard,
      ...(leader !== undefined && { leader }),
    })),
    ...(version && { version }),
    ...(backup && { backup: { timeline: backup.timeline, ageMs: backup.ageMs } }),
    ...(spread && { spread: { copies: spread.copies, moves: spread.moves.map(moveRowOf) } }),
  } as const;
  return { ...view, problems: problemsOf(view, health, survey, spread?.warnings) };
}

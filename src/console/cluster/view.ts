/** Turns a survey into the cluster screen. */
import type { MoveStatus } from '../../engine/cluster-status.js';
import type { StoreStatus } from '../../engine/engine.js';
import { progressText } from '../../engine/moves.js';
import type { PeerStatus } from '../../events.js';
import type { Health } from '../../health.js';
import { messageOf } from '../../kinds.js';
import { ownAnswer, type PeerStatus as PeerAnswer, pictureOf } from '../../monitoring/status-picture.js';
import type { ClusterView, MoveRow, PeerView } from '../protocol.js';
import { problemsOf } from './problems.js';
import type { Survey } from './survey.js';

/** Returns the status that a peer has reported about itself. */
function answerOf(peer: PeerStatus, survey: Survey): PeerAnswer | undefined {
  if (peer !== survey.reporter) return survey.replyOf(peer)?.value;
  return ownAnswer(survey.status as StoreStatus);
}

function peerViewOf(peer: PeerStatus, survey: Survey): PeerView {
  const { name, address, hasVote, resp, zone, isLeaving } = peer;
  const answer = answerOf(peer, survey);
  const stop = survey.stopOf(peer);
  const { failure, isFrozen = false } = survey.replyOf(peer) ?? {};
  const error = isFrozen ? messageOf(failure) : peer.error;
  const isUp = peer.up && !isFrozen;
  const linkTo = (other: PeerStatus) =>
    answer?.links?.find((link) => link.name === other.name && link.address === other.address)?.up ?? null;
  return {
    name,
    address,
    isSelf: peer === survey.reporter && survey.inside.engine.remote === undefined,
    kind: peer.isMember ? 'member' : 'replica',
    hasVote,
    isUp,
    ...(zone !== undefined && { zone }),
    ...(isLeaving && { isLeaving }),
    ...(!isUp && error !== undefined && { error }),
    ...(resp && { resp: resp.address }),
    ...(answer?.appliedVersion !== undefined && { version: answer.appliedVersion }),
    ...(isUp &&
      stop && { safeToStop: stop.done ? { isSafe: true } : { isSafe: false, reason: stop.reason } }),
    links: survey.status.peers.map(linkTo),
  };
}

function moveRowOf(move: MoveStatus): MoveRow {
  const { shard, from, to, isRunning, sentBytes = 0, totalBytes } = move;
  const share = totalBytes ? Math.min(1, sentBytes / totalBytes) : undefined;
  return { shard, from, to, isRunning, progress: progressText(move), share };
}

/** `survey` is missing before `open()` has created a store. */
export function clusterViewOf(health: Health, survey: Survey | undefined): ClusterView {
  const peers = survey?.status.peers ?? [];
  const answers = peers.flatMap((peer) => {
    const status = survey && answerOf(peer, survey);
    return status === undefined ? [] : { address: peer.address, status };
  });
  const picture = pictureOf(answers);
  const { spread } = picture;
  const version = picture.version ?? survey?.status.version;
  const view = {
    name: survey?.inside.store.name ?? '',
    kind: survey?.inside.engine.kind ?? 'unknown',
    state: health.state,
    uptimeMs: survey?.metrics?.uptimeMs ?? 0,
    peers: survey === undefined ? [] : peers.map((peer) => peerViewOf(peer, survey)),
    shards: picture.shards.map(({ leader, ...shard }) => ({
      ...shard,
      ...(leader !== undefined && { leader }),
    })),
    ...(version && { version }),
    ...(spread && { spread: { copies: spread.copies, moves: spread.moves.map(moveRowOf) } }),
  } as const;
  return { ...view, problems: problemsOf(view, health, survey, spread?.warnings) };
}

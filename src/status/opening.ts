/**
 * Explains what `open()` waits for: the real reason first, then the state of each member, then the next step. The text is that
 * of the event `waiting`, of the error of `open()`, and of the problem `NotOpen` in `problems.ts`.
 */

import { ROTATION_STEPS } from '../base/error-tags.ts';
import type { HoldfastError } from '../base/errors.ts';
import { majority } from '../raft/quorum.ts';
import type { MemberId } from '../raft/types.ts';
import { withDeadNodeAdvice, withNewPodAdvice } from './kubernetes.ts';
import { type AwaitedShard, diagnoseAwaitedShards, RECOVER_A_SHARD } from './partial.ts';
import { capitalized, lacksMajority, missingMembers, namesOf } from './peers.ts';
import { STEPS, type Work, withAmount, workText } from './progress.ts';
import type { PeerStatus } from './status.ts';

/** What is wrong, and what to do next. Both begin in lower case, and have no period at their end. */
export type Diagnosis = readonly [reason: string, step: string];

/** A member or a running process, with the fields that only the threads of a peer need. */
export interface PeerInfo extends PeerStatus {
  /** 0 if no process has the vote of the member. */
  readonly id: MemberId;
  /** Set for a running process that belongs to no cluster yet, and so has no data. */
  readonly isEmpty?: true;
  /** Set for a process that waits for the lock of a directory. The status lists it among the `processes` of a peer (rule W8). */
  readonly isStandby?: true;
  /** Set for a member that is not connected to this process, but to another one. */
  readonly isReachedByOthers?: true;
}

/** What a process knows while it opens. */
export interface Opening {
  readonly name: string;
  /** 0 while it belongs to no cluster. */
  readonly id: MemberId;
  /** The members and the running processes, including this one. */
  readonly peers: readonly PeerInfo[];
  /** Whether all shards have a leader. With partial replication, see the event `quorum`. */
  readonly hasLeaders: boolean;
  /** Whether it has caught up in all shards. */
  readonly hasData: boolean;
  /** With partial replication: the shards for which it waits. */
  readonly awaited?: readonly AwaitedShard[];
  /** The option `copies`. */
  readonly copies?: number | undefined;
  readonly hasDirectory: boolean;
  readonly isOneMachine?: boolean;
  /** Whether another process has the lock of its directory. */
  readonly isStandby?: boolean;
  readonly hasArchive?: boolean;
  /** What it expects of the listed processes, with the time that is left of a wait which ends by itself. */
  readonly listWait?:
    | { readonly reason: string; readonly step: string; readonly leftMs: number | undefined }
    | undefined;
  /** What it is busy with, or else the process that it waits for. */
  readonly work?: Work | undefined;
  /** The last refusal of a connection, in either direction. */
  readonly refusal: { readonly name: string | undefined; readonly message: string } | undefined;
  /** Why the data in its directory cannot be used. */
  readonly lost: HoldfastError | undefined;
}

const GUIDE = 'see "Recover from a survivor" in docs/operations/recovery.md';
const KEEP_WAITING = 'the start continues as long as this makes progress';

/** Returns a few sentences without a period at their end. */
export function reasonOfWaiting(opening: Opening): string {
  const { peers, refusal, lost } = opening;
  // A directory that is opened without `peers` can still belong to a cluster.
  const isAlone = opening.isOneMachine && peers.filter(({ isMember }) => isMember).length <= 1;
  if (isAlone && !refusal && !lost) return `${waitOnOneMachine(opening)}. ${capitalized(KEEP_WAITING)}`;
  const [reason, step] = diagnose(opening);
  const work = opening.work && workText(opening.work);
  // A refusal by a stranger does not concern this process, so only that of a missing member comes first.
  const isRefused = missingMembers(peers).some(({ name }) => name === refusal?.name);
  const states = peers.filter(({ isMember }) => isMember).map((member) => stateOf(member, opening));
  const hasPeers = states.length > 1 || peers.some(({ isMember, address }) => isMember && address !== '');
  const sentences = [
    lost && `the data of this peer cannot be used (${lost.code}: ${lost.message})`,
    isRefused ? `a connection was refused (${refusal?.message})` : undefined,
    work === reason ? undefined : work,
    reason,
    hasPeers ? `members: ${states.join('; ')}` : undefined,
    isRefused || refusal === undefined ? undefined : `last refused connection: ${refusal.message}`,
    step,
  ].filter((sentence) => sentence !== undefined);
  return sentences.map((text, at) => (at === 0 ? text : capitalized(text))).join('. ');
}

function waitOnOneMachine({ work, isStandby }: Opening): string {
  if (work === undefined)
    return isStandby ? 'this standby needs the active process to be ready' : 'this process is starting';
  return withAmount(
    `${work.peer === undefined ? 'this' : 'the active'} process is ${STEPS[work.step].text}`,
    work,
  );
}

function diagnose(opening: Opening): Diagnosis {
  const { peers, hasLeaders, hasData, awaited = [], listWait, work } = opening;
  if (listWait !== undefined) {
    const { reason, step, leftMs } = listWait;
    if (leftMs === undefined) return [reason, step];
    // The work can outlast the countdown.
    if (work !== undefined) return diagnoseWork(work);
    return [`${reason} (at most ${Math.max(1, Math.ceil(leftMs / 1_000))} s left)`, step];
  }
  if (!peers.some(({ hasVote }) => hasVote)) return diagnoseBootstrap(opening);
  // A leader has its majority, even if this process cannot reach all of it.
  if (!hasLeaders && lacksMajority(peers)) {
    const self = peers.find(({ id }) => id === opening.id);
    return diagnoseLostMajority(peers, { ...opening, opening: self });
  }
  const step = 'if this persists, check `holdfast status` and the logs of the other processes';
  if (work !== undefined && awaited.length === 0 && !(hasLeaders && hasData)) return diagnoseWork(work);
  if (!hasLeaders)
    return ['a majority of the voters is connected, but not all shards have a leader yet', step];
  const unreached = namesOf(peers.filter(({ hasVote, isReachedByOthers }) => hasVote && isReachedByOthers));
  if (hasData && unreached !== '')
    return [
      `this peer is not connected to ${unreached}, although other peers are, so stopping one more peer could stop the cluster`,
      `check the DNS records and the firewall between this peer and ${unreached}`,
    ];
  // Under load, a standby has a short backlog even while it only waits for its active process.
  if (hasData && opening.isStandby && work !== undefined)
    return [workText(work), 'if this persists, see the log of the active process of this directory'];
  if (hasData && opening.isStandby)
    return [
      'this process has the data, and is waiting until the active process of its directory is ready',
      'see the log of that process',
    ];
  const needsNoVote = peers.some(({ id, hasVote, isReplica }) => id === opening.id && (hasVote || isReplica));
  if (work !== undefined && awaited.length === 0 && needsNoVote) return diagnoseWork(work);
  const reason = hasData
    ? 'this peer has the data, and is waiting for the cluster to accept it as a voter'
    : 'this peer is waiting for data from the leader';
  return diagnoseAwaitedShards(awaited, peers, step) ?? [reason, step];
}

function diagnoseWork(work: Work): Diagnosis {
  return [workText(work), KEEP_WAITING];
}

/** No connected process knows the voters of a cluster. */
function diagnoseBootstrap({ peers, lost, hasArchive }: Opening): Diagnosis {
  const missing = namesOf(missingMembers(peers));
  const refusing = missingMembers(peers).filter(({ hasOtherSecret }) => hasOtherSecret);
  if (lost !== undefined) {
    const reason =
      'it must copy the data from a majority of the members, but too few others are running and have it';
    return [reason, `start the other peers. If they have lost their data, too, ${GUIDE}`];
  }
  // With discovery, no member is known yet, and any listed process of an earlier cluster prevents a bootstrap.
  const isDiscovered = peers.every(({ isMember }) => !isMember);
  const previous = namesOf(
    peers.filter(
      ({ isMember, isConnected, isEmpty }) => (isMember || isDiscovered) && isConnected && !isEmpty,
    ),
  );
  // This state also occurs for a moment in a normal first start. Another peer has just bootstrapped the cluster,
  // and this process has not joined it yet. Nothing here shows that the cluster's data is unwanted.
  if (previous !== '')
    return [
      `this peer has not joined the cluster of ${previous} yet, and cannot create another one`,
      `if this persists, check that the peers option lists the members of that cluster. \`holdfast status\` on ${previous} shows them, and whether they have a majority`,
    ];
  // Without names, no peer can be missing, so this thread cannot tell whether all are connected.
  if (isDiscovered)
    return [
      'this peer has not found a cluster among the processes in the peers option yet',
      'if this persists, check that they are running, have the same list in peers, and are not all replicas',
    ];
  if (missing === '')
    return [
      'all peers are connected, but they have not formed a cluster',
      'check that they have the same list in peers, and that none is a replica or reports damaged data',
    ];
  const reason = `no peer with data is connected, and ${hasArchive ? 'the archive is read' : 'a new cluster starts'} only when all peers are connected, because a missing one may have data`;
  if (refusing.length > 0) return [reason, secretAdvice(refusing)];
  return [reason, withNewPodAdvice(`start ${missing}, or correct the addresses in the peers option`)];
}

function secretAdvice(refusing: readonly PeerStatus[]): string {
  return `set the same secret on this peer and on ${namesOf(refusing)}, or correct the addresses in the peers option. ${ROTATION_STEPS}`;
}

/** What the advice for a lost majority depends on. */
interface Circumstances {
  /** Whether the peers have the option `dir`. Default: they may have it. */
  readonly hasDirectory?: boolean;
  /** The option `copies`. */
  readonly copies?: number | undefined;
  /** The entry of this process, if it has not caught up since its start. */
  readonly opening?: PeerStatus | undefined;
}

/** Explains `peers` in which too few voters are connected, for `open()` and for the problem `NoQuorum`. */
export function diagnoseLostMajority(
  peers: readonly PeerStatus[],
  { hasDirectory = true, copies = Number.POSITIVE_INFINITY, opening }: Circumstances,
): Diagnosis {
  const voters = peers.filter(({ hasVote }) => hasVote);
  const needed = majority(voters.length);
  const absent = voters.filter(({ isConnected }) => !isConnected);
  const restarted = absent.filter(({ name }) => peers.some((peer) => peer.name === name && peer.isConnected));
  const survivor = voters.find(({ isConnected }) => isConnected);
  // A running survivor is recovered through its address. If the survivor is a process that has never
  // caught up since its start, only its directory can be recovered.
  const isRunning = survivor !== undefined && survivor !== opening;
  const command = isRunning
    ? `\`holdfast recover --peer ${survivor.address}\``
    : '`holdfast recover` on the directory';
  // With more members than copies, a survivor usually lacks shards, so its directory is not enough.
  const lacksShards = peers.filter(({ isMember }) => isMember).length > copies;
  const recover = lacksShards
    ? `start all survivors, and run \`holdfast recover --peer\` with one of them: ${RECOVER_A_SHARD}`
    : `continue with the data of ${survivor?.name ?? 'a survivor'}: run ${command}, ${GUIDE}`;
  if (voters.length - restarted.length < needed) {
    const reason = `the majority of the cluster is lost, because ${namesOf(restarted)} restarted without the previous data`;
    return [
      reason,
      hasDirectory
        ? `if the previous directories still exist, start with them. Otherwise ${recover}`
        : recover,
    ];
  }
  const reason = `the cluster needs ${needed} of its ${voters.length} voters, and ${voters.length - absent.length} can be reached`;
  const stopped = absent.filter((voter) => !restarted.includes(voter));
  const lacking = needed - (voters.length - absent.length);
  // These voters run and have their data, so neither starting them nor a recovery would help.
  const refusing = stopped.filter(({ hasOtherSecret }) => hasOtherSecret);
  if (refusing.length >= lacking) return [reason, secretAdvice(refusing)];
  const missing = `${lacking < stopped.length ? `at least ${lacking} of ` : ''}${namesOf(stopped)}`;
  const ofShards = lacksShards ? ' Each shard also needs a majority of its own members.' : '';
  const restart = withDeadNodeAdvice(`start ${missing} with the previous data, or repair the network`);
  return [reason, `${restart}.${ofShards} If the data is lost, ${recover}`];
}

function stateOf(member: PeerInfo, { name: own, id: ownId, peers, refusal }: Opening): string {
  const { name, address, isConnected, hasVote, error = 'no reply' } = member;
  const isRunning = peers.some((peer) => peer.name === name && peer.isConnected);
  const isSelf = name === own && (!isConnected || member.id === ownId || member.isEmpty === true);
  const label = isSelf ? `${name} (this process)` : `${name} (${address || 'no address'})`;
  if (isConnected) return `${label} ${hasVote ? 'is running as a voter' : 'is running'}`;
  if (isRunning) return `${label} is running without ${hasVote ? 'its former vote' : 'a vote'}`;
  return `${label} cannot be reached: ${error === refusal?.message ? 'refused' : error}`;
}

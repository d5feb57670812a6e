/** Explains what `open()` waits for: the real reason first, then the state of each member, then the next step. */
import type { MoveStatus } from '../../engine/cluster-status.js';
import type { HoldfastError } from '../../errors.js';
import { majority } from '../../raft/quorum.js';
import type { MemberId } from '../../raft/types.js';
import type { ListWait, PeerInfo } from '../protocol.js';

/** A shard that a process must hold before it is open. */
export interface AwaitedShard {
  readonly shard: number;
  readonly hasLeader: boolean;
  /** Whether the process has caught up, and waits only for its vote. */
  readonly hasData: boolean;
  /** Whether the process needs no copy, and waits until the shard has moved away from a lost process. */
  readonly awaitsMove?: boolean | undefined;
  /** The pending move of the shard. */
  readonly move?: MoveStatus | undefined;
  /** The names of its members. */
  readonly copies: readonly string[];
}

/** What a process knows while it opens. */
export interface Opening {
  readonly name: string;
  /** 0 while it belongs to no cluster. */
  readonly id: MemberId;
  /** The members and the running processes, including this one. */
  readonly peers: readonly PeerInfo[];
  /** Whether all shards have a leader. With spread data, see the event `quorum`. */
  readonly hasLeaders: boolean;
  /** Whether it has caught up in all shards. */
  readonly hasData: boolean;
  /** With spread data: the shards for which it waits. */
  readonly awaited?: readonly AwaitedShard[];
  /** The option `copies`. */
  readonly copies?: number | undefined;
  readonly hasDirectory: boolean;
  /** What it expects of the listed processes, with the time that is left of a wait which ends by itself. */
  readonly listWait?: (Omit<ListWait, 'untilMs'> & { readonly leftMs: number | undefined }) | undefined;
  /** The last refusal of a connection, in either direction. */
  readonly refusal: { readonly name: string | undefined; readonly message: string } | undefined;
  /** Why the data in its directory cannot be used. */
  readonly lost: HoldfastError | undefined;
}

const GUIDE = 'see "Recover from a survivor" in docs/operations/recovery.md';
/** The advice for a shard of a cluster with spread data that has lost most of its copies. */
export const RECOVER_A_SHARD = 'see "Recover a shard" in docs/operations/failures.md';

/** Returns the members without any connected process of that name. */
export function missingMembers(peers: readonly PeerInfo[]): PeerInfo[] {
  return peers.filter(
    ({ name, isMember }) => isMember && !peers.some((peer) => peer.name === name && peer.up),
  );
}

/** Returns a few sentences for the event `waiting`, and for the error of `open()`. */
export function reasonOfWaiting(opening: Opening): string {
  const { peers, refusal, lost } = opening;
  const [reason, step] = diagnose(opening);
  // A refusal by a stranger does not concern this process, so only that of a missing member comes first.
  const isRefused = missingMembers(peers).some(({ name }) => name === refusal?.name);
  const states = peers.filter(({ isMember }) => isMember).map((member) => stateOf(member, opening));
  const sentences = [
    lost && `the data of this peer cannot be used (${lost.code}: ${lost.message})`,
    isRefused ? `a connection was refused (${refusal?.message})` : undefined,
    reason,
    states.length === 0 ? undefined : `members: ${states.join('; ')}`,
    isRefused || refusal === undefined ? undefined : `last refused connection: ${refusal.message}`,
    step,
  ].filter((sentence) => sentence !== undefined);
  return sentences
    .map((text, at) => (at === 0 ? text : text.charAt(0).toUpperCase() + text.slice(1)))
    .join('. ');
}

function diagnose(opening: Opening): [reason: string, step: string] {
  const { peers, hasLeaders, hasData, awaited = [], listWait } = opening;
  if (listWait !== undefined) {
    const { reason, step, leftMs } = listWait;
    return [leftMs === undefined ? reason : `${reason} (at most ${Math.ceil(leftMs / 1_000)} s left)`, step];
  }
  const voters = peers.filter(({ hasVote }) => hasVote);
  if (voters.length === 0) return diagnoseFounding(opening);
  const needed = majority(voters.length);
  // A leader has its majority, even if this process cannot reach all of it.
  if (!hasLeaders && voters.filter(({ up }) => up).length < needed) return diagnoseMinority(opening, voters);
  const step = 'if the peers are only slow, raise openTimeoutMs. `holdfast status` shows their progress';
  if (!hasLeaders)
    return ['a majority of the voters is connected, but not all shards have a leader yet', step];
  const leaderless = awaited.filter(({ hasLeader }) => !hasLeader);
  if (leaderless.length > 0) return diagnoseShards(leaderless, peers);
  const copied = awaited.filter((one) => !one.hasData).map(({ shard }) => `shard ${shard}`);
  if (copied.length > 0) return [`this peer still copies ${copied.join(', ')}`, step];
  const moving = awaited.find(({ awaitsMove }) => awaitsMove);
  if (moving !== undefined) return diagnoseMove(moving, step);
  return [
    hasData ? 'this peer has the data, but its vote is not committed yet' : 'this peer still copies the data',
    step,
  ];
}

/** A shard moves, and counts the vote of a lost process until then. That is usually the previous process of this member. */
function diagnoseMove({ shard, move }: AwaitedShard, ifSlow: string): [reason: string, step: string] {
  const target = move?.to ?? 'another member';
  const reason = `shard ${shard} lacks a lost copy, until it has moved to ${target}`;
  if (move?.failure === undefined) return [reason, ifSlow];
  return [`${reason}. That move is stuck: ${move.failure}`, `repair that, or stop ${target}`];
}

/** The cluster has spread data and works, but shards that this process holds have no majority. */
function diagnoseShards(
  shards: readonly AwaitedShard[],
  peers: readonly PeerInfo[],
): [reason: string, step: string] {
  // The members of a shard are unknown until this process has caught up with shard 0.
  const states = shards.map(
    ({ shard, copies }) => `shard ${shard} has no leader among ${copies.join(', ') || 'its members'}`,
  );
  const missing = missingMembers(peers).filter(({ name }) =>
    shards.some(({ copies }) => copies.includes(name)),
  );
  const step =
    missing.length === 0
      ? 'if this lasts, most of these members may have started again without their data. Then'
      : `start ${namesOf(missing)} with the previous data. If that is lost,`;
  return [`this peer needs shards without a majority: ${states.join('; ')}`, `${step} ${RECOVER_A_SHARD}`];
}

/** No connected process knows the voters of a cluster. */
function diagnoseFounding({ peers, lost }: Opening): [reason: string, step: string] {
  const missing = namesOf(missingMembers(peers));
  if (lost !== undefined) {
    const reason = 'it copies the data as soon as a majority of the members works without it, and none does';
    return [reason, `start the other peers. If they have lost their data, too, ${GUIDE}`];
  }
  // With discovery, no member is known yet, and any listed process of an earlier cluster prevents a founding.
  const isDiscovered = peers.every(({ isMember }) => !isMember);
  const previous = namesOf(
    peers.filter(({ isMember, up, isEmpty }) => (isMember || isDiscovered) && up && !isEmpty),
  );
  // This state also occurs for a moment in a normal first start. Another peer has just founded the cluster,
  // and this process has not joined it yet. So the advice to discard data must name its conditions.
  if (previous !== '')
    return [
      `this peer has not joined the cluster of ${previous} yet, and cannot found another one`,
      `if this lasts, and that is an earlier cluster whose data you do not need, restart ${previous} without data`,
    ];
  // Without names, no peer can be missing, so this thread cannot tell whether all are connected.
  if (isDiscovered)
    return [
      'this peer has not found a cluster among the processes in peers yet',
      'if this lasts, check that they run, and that they have the same peers and roles',
    ];
  if (missing === '')
    return [
      'all peers are connected, but they have not founded a cluster',
      'check that they have the same peers and roles, and that none of them reports damaged data',
    ];
  const reason =
    'no peer with data is connected, and a new cluster needs all peers, so that it never replaces existing data';
  return [reason, `start ${missing}, or correct the addresses in peers`];
}

/** A cluster exists, and too few of its voters are connected. */
function diagnoseMinority(opening: Opening, voters: readonly PeerInfo[]): [reason: string, step: string] {
  const { peers, hasDirectory, copies = Number.POSITIVE_INFINITY } = opening;
  const needed = majority(voters.length);
  const absent = voters.filter(({ up }) => !up);
  const restarted = absent.filter(({ name }) => peers.some((peer) => peer.name === name && peer.up));
  const survivor = voters.find(({ up }) => up);
  // A running survivor is recovered through its address. This process has never caught up, so if it is the
  // survivor itself, only its directory can be recovered.
  const isRunning = survivor !== undefined && survivor.id !== opening.id;
  const command = isRunning
    ? `\`holdfast recover --peer ${survivor.address}\``
    : '`holdfast recover` on the directory';
  // With more members than copies, a survivor usually lacks shards, so its directory is not enough.
  const lacksShards = peers.filter(({ isMember }) => isMember).length > copies;
  const recover = lacksShards
    ? `start all survivors, and run \`holdfast recover --peer\` with one of them: ${RECOVER_A_SHARD}`
    : `continue with the data of ${survivor?.name ?? 'a survivor'}: run ${command}, ${GUIDE}`;
  if (voters.length - restarted.length < needed) {
    const reason = `the majority of the cluster is lost, because ${namesOf(restarted)} started again without the previous data`;
    return [reason, hasDirectory ? `bring back the previous directories, or ${recover}` : recover];
  }
  const reason = `the cluster needs ${needed} of its ${voters.length} voters, and ${voters.length - absent.length} can be reached`;
  const stopped = absent.filter((voter) => !restarted.includes(voter));
  const lacking = needed - (voters.length - absent.length);
  const missing = `${lacking < stopped.length ? `at least ${lacking} of ` : ''}${namesOf(stopped)}`;
  const ofShards = lacksShards ? ' Each shard also needs a majority of its own members.' : '';
  return [reason, `start ${missing} with the previous data.${ofShards} If the data is lost, ${recover}`];
}

function stateOf(member: PeerInfo, { name: own, id: ownId, peers, refusal }: Opening): string {
  const { name, address, up, hasVote, error = 'no answer' } = member;
  const isRunning = peers.some((peer) => peer.name === name && peer.up);
  const isSelf = name === own && (!up || member.id === ownId || member.isEmpty === true);
  const label = isSelf ? `${name} (this process)` : `${name} (${address || 'no address'})`;
  if (up) return `${label} ${hasVote ? 'runs and has its vote' : 'runs'}`;
  if (isRunning) return `${label} runs without ${hasVote ? 'its former vote' : 'a vote'}`;
  return `${label} cannot be reached: ${error === refusal?.message ? 'refused' : error}`;
}

function namesOf(peers: readonly PeerInfo[]): string {
  return peers.map(({ name }) => name).join(', ');
}

/** The part of the status that exists only with the `copies` option, and the diagnoses of partial replication. */
import type { ClusterShard } from './cluster.ts';
import type { Diagnosis } from './opening.ts';
import { criticalZoneOf, missingMembers, namesOf, onePerName } from './peers.ts';
import type { Facts, Finding } from './problems.ts';
import type { PeerStatus, StoreStatus } from './status.ts';

const MB = 1_000_000;
/** The advice for a shard of a cluster with partial replication that has lost most of its copies. */
export const RECOVER_A_SHARD = 'see "Recover a shard" in docs/operations/failures.md';

/** Shard placement under partial replication (`copies`), as seen by one peer. */
export interface PlacementStatus {
  /** The `copies` option: how many members should host each shard. */
  readonly copies: number;
  /** Running moves, followed by planned moves. Empty until this peer has caught up with shard 0. */
  readonly moves: readonly MoveStatus[];
  /** Each shard's member names according to the local log. Only set until this peer has caught up with shard 0. */
  readonly storedTable?:
    | { readonly revision: number; readonly rows: readonly (readonly string[])[] }
    | undefined;
}

/** Shard status fields that are only present with `copies`. */
export interface ShardPlacement {
  /** With `copies`: whether this peer hosts the shard. If not, the indexes and sizes do not describe the shard. */
  readonly isHosted?: boolean | undefined;
  /** With `copies`: the members that currently host this shard and vote in it. */
  readonly voters?: readonly string[] | undefined;
  /**
   * With `copies`: the `voters` this peer can reach, including itself. Excludes a member that restarted without its
   * data until it has copied the shard. Absent until the voters are known.
   */
  readonly connectedVoters?: readonly string[] | undefined;
  /**
   * With `copies` and `maxMemory`: the shard's memory usage in bytes. If this process does not host the shard, the
   * leader reports the value twice a second.
   */
  readonly usedBytes?: number | undefined;
}

/** A shard copy being moved, added or dropped in a cluster with `copies`. */
export interface MoveStatus extends MoveProgress {
  readonly shard: number;
  /** The member that loses its copy. Absent if the shard gains a copy. */
  readonly from?: string | undefined;
  /** The member that receives a copy. Absent if the shard loses one, because there are fewer members than `copies`. */
  readonly to?: string | undefined;
  /** Whether the move has started. Otherwise it is planned, and can still change. */
  readonly isRunning: boolean;
}

/** The receiving member's progress, as seen by the shard's leader. */
export interface MoveProgress {
  /** While the leader sends a snapshot: the bytes that the member has acknowledged. */
  readonly sentBytes?: number | undefined;
  /** The size of that snapshot. Absent while the leader is still writing it. */
  readonly totalBytes?: number | undefined;
  /** When no snapshot transfer is running: how many log entries the member is behind. */
  readonly lag?: number | undefined;
  /** Why the previous snapshot transfer failed, such as a full disk on the leader or the member. */
  readonly failure?: string | undefined;
}

/** Returns a string such as `shard 3 from a to d`. */
export function moveText({ shard, from, to }: Pick<MoveStatus, 'shard' | 'from' | 'to'>): string {
  const ends = [from === undefined ? [] : `from ${from}`, to === undefined ? [] : `to ${to}`].flat();
  return [`shard ${shard}`, ...ends].join(' ');
}

/** Returns what a running move does, such as `moving shard 3 from a to d`. */
export function activityText(move: Pick<MoveStatus, 'shard' | 'from' | 'to'>): string {
  return move.to === undefined
    ? `${move.from} is dropping its copy of shard ${move.shard}`
    : `moving ${moveText(move)}`;
}

/** Returns the warning for a cluster in which `members` members stay, or `undefined` if they are enough for `copies`. */
export function tooFewMembersText(members: number, copies: number): string | undefined {
  if (members >= copies) return undefined;
  const has = members === 1 ? '1 member' : `${members} members`;
  const lacks = copies - members;
  return `The cluster has only ${has} for ${copies} copies of each shard, so it tolerates fewer failures. Add ${lacks} more`;
}

/** Returns a string such as `120 of about 480 MB sent`, or `undefined` if nothing is known. */
export function progressText(progress: MoveProgress): string | undefined {
  const failure = progress.failure && `the last transfer has failed: ${progress.failure}`;
  return [failure, amountText(progress)].filter(Boolean).join('; ') || undefined;
}

function amountText({ sentBytes, totalBytes, lag }: MoveProgress): string | undefined {
  if (sentBytes === undefined) return lag ? `${lag} log entries to copy` : undefined;
  if (totalBytes === undefined) return 'the leader is preparing a snapshot';
  return `${Math.floor(sentBytes / MB)} of about ${Math.ceil(Math.max(sentBytes, totalBytes) / MB)} MB sent`;
}

/**
 * After a restart of a minority, no peer knows the committed table. A peer then reports no members for a shard that it lacks,
 * or those from the time when it held the shard. So the newest stored table names the members of the shards without a leader.
 */
export function withStoredTable(shards: ClusterShard[], statuses: readonly StoreStatus[]): ClusterShard[] {
  const tables = statuses.flatMap(({ placement }) => placement?.storedTable ?? []);
  const [newest] = tables.sort((one, other) => other.revision - one.revision);
  if (newest === undefined || tables.length < statuses.length) return shards;
  return shards.map((one) => {
    const voters = newest.rows[one.shard]?.toSorted();
    if (one.shard === 0 || one.leader !== undefined || voters === undefined) return one;
    return { ...one, voters, peers: one.peers.filter(({ name }) => voters.includes(name)) };
  });
}

/** Returns one finding for all shards that have the same problem. A title of `judge` continues the words "Shard 3 has". */
function findInShards(
  { shards, placement, self }: Facts,
  judge: (shard: ClusterShard, placement: PlacementStatus) => Finding | undefined,
): Finding[] {
  // The view of a process without a quorum is outdated, and its own problem explains more.
  if (placement === undefined || (self !== undefined && (self.hasLostQuorum || !self.isOpen))) return [];
  const groups = new Map<string, { detail: string; numbers: number[] }>();
  for (const shard of shards) {
    const finding = judge(shard, placement);
    if (finding === undefined) continue;
    const [has, detail] = finding;
    groups.set(has, { detail, numbers: [...(groups.get(has)?.numbers ?? []), shard.shard] });
  }
  return [...groups].map(([has, { detail, numbers }]) => [
    numbers.length === 1 ? `Shard ${numbers[0]} has ${has}` : `Shards ${numbers.join(', ')} have ${has}`,
    detail,
  ]);
}

/** A member that the asking process cannot reach may still serve the others, so the connections of all peers count. */
function isRunning({ peers }: Facts, name: string): boolean {
  return peers.some(({ status }) => status?.peers.some((peer) => peer.name === name && peer.isConnected));
}

/** Returns the members, each name once. */
function membersOf({ peers }: Facts): PeerStatus[] {
  return onePerName(peers.filter(({ isMember }) => isMember));
}

/** The condition of the problem `ShardUnavailable`. */
export function shardsWithoutLeader(facts: Facts): Finding[] {
  return findInShards(facts, ({ shard, leader, voters = [] }) => {
    // A shard also has no leader during an ordinary election. A process reports the loss only after the time for one.
    const isLost = facts.self === undefined || facts.self.metrics?.cluster?.unavailableShards.includes(shard);
    if (shard === 0 || leader !== undefined || !isLost) return undefined;
    // If no peer knows the members of the shard, any member can be one of them.
    const candidates = voters.length === 0 ? membersOf(facts).map(({ name }) => name) : voters;
    const down = candidates.filter((name) => !isRunning(facts, name));
    const step = down.length === 0 ? 'Check the network between them' : `Start ${down.join(', ')}`;
    return [
      voters.length === 0 ? 'no leader' : `no leader among ${voters.join(', ')}`,
      `Calls that need these keys fail until most of the members that host them are connected. ${step}. If their data is lost, ${RECOVER_A_SHARD}.`,
    ];
  });
}

/** The condition of the problem `TooFewCopies`. */
export function shardsWithFewCopies(facts: Facts): Finding[] {
  const views = facts.peers
    .flatMap(({ status }) => status?.shards ?? [])
    .filter((view) => view.connectedVoters);
  return findInShards(facts, ({ shard, leader, voters = [] }, { copies }) => {
    // A member that was restarted without its data runs, but has no copy. Only `connectedVoters` tells that.
    const known = views.filter((view) => view.shard === shard);
    const hasCopy = (name: string) =>
      known.length === 0
        ? isRunning(facts, name)
        : known.some((view) => view.connectedVoters?.includes(name));
    const count = voters.filter(hasCopy).length;
    if (leader === undefined || count >= copies) return undefined;
    const has = `only ${count} of ${copies} copies`;
    const effect = 'The cluster now survives fewer failures, so postpone rollouts';
    const lacking = voters.filter((name) => !hasCopy(name));
    if (lacking.length === 0) {
      const tooFew = tooFewMembersText(membersOf(facts).length, copies);
      return [has, `${tooFew ?? `${effect}. Start the members that have no vote, or add members`}.`];
    }
    const down = lacking.filter((name) => !isRunning(facts, name));
    const step =
      down.length > 0
        ? `Start or replace ${down.join(', ')}`
        : `Wait until the data is copied to ${lacking.join(', ')} again`;
    return [`${has}, and none on ${lacking.join(', ')}`, `${effect}. ${step}.`];
  });
}

/** The condition of `CopiesInOneZone`. */
export function shardsInOneZone(facts: Facts): Finding[] {
  const members = membersOf(facts);
  return findInShards(facts, ({ shard, voters = [] }, { moves }) => {
    // During a move, the old and the new member both vote for a moment, and they are often in the same zone.
    if (moves.some((move) => move.shard === shard && move.isRunning)) return undefined;
    const zones = voters.map((name) => members.find((member) => member.name === name)?.zone);
    const zone = criticalZoneOf(zones);
    if (zone === undefined) return undefined;
    return [
      `${zones.filter((one) => one === zone).length} of ${voters.length} copies in zone ${zone}`,
      'If this zone fails, calls fail, because the other copies are not a majority. Add members in another zone.',
    ];
  });
}

/** A shard for which `open()` waits. */
export interface AwaitedShard extends Pick<ShardPlacement, 'voters'> {
  readonly shard: number;
  readonly hasLeader: boolean;
  /** Whether the process has caught up, and waits only for its vote. */
  readonly hasData: boolean;
  /** Whether the process needs no copy, and waits until the shard has moved away from a lost process. */
  readonly awaitsMove?: boolean | undefined;
  /** The pending move of the shard. */
  readonly move?: MoveStatus | undefined;
}

/** Explains why `open()` waits for shards although the cluster works. `ifSlow` is the advice for a wait that ends by itself. */
export function diagnoseAwaitedShards(
  awaited: readonly AwaitedShard[],
  peers: readonly PeerStatus[],
  ifSlow: string,
): Diagnosis | undefined {
  const leaderless = awaited.filter(({ hasLeader }) => !hasLeader);
  if (leaderless.length > 0) return diagnoseLeaderless(leaderless, peers);
  const copied = awaited.filter(({ hasData }) => !hasData).map(({ shard }) => `shard ${shard}`);
  if (copied.length > 0) return [`this peer is still copying ${copied.join(', ')}`, ifSlow];
  // The shard counts the vote of a lost process until it has moved. That is usually the previous process of this member.
  const { shard, move } = awaited.find(({ awaitsMove }) => awaitsMove) ?? {};
  if (shard === undefined) return undefined;
  const target = move?.to ?? 'another member';
  const reason = `shard ${shard} has lost one of its copies, and this peer waits until ${target} has a new one`;
  if (move?.failure === undefined) return [reason, ifSlow];
  return [`${reason}. Copying fails: ${move.failure}`, `correct the cause, or stop ${target}`];
}

function diagnoseLeaderless(shards: readonly AwaitedShard[], peers: readonly PeerStatus[]): Diagnosis {
  // The members of a shard are unknown until this process has caught up with shard 0.
  const states = shards.map(
    ({ shard, voters }) => `shard ${shard} has no leader among ${voters?.join(', ') || 'its members'}`,
  );
  const missing = missingMembers(peers).filter(({ name }) =>
    shards.some(({ voters }) => voters?.includes(name)),
  );
  const step =
    missing.length === 0
      ? 'if this persists, most of these members may have restarted without their data. Then'
      : `start ${namesOf(missing)} with the previous data. If that is lost,`;
  return [
    `this peer needs shards that have lost their majority: ${states.join('; ')}`,
    `${step} ${RECOVER_A_SHARD}`,
  ];
}

/** The moves for which a change of the members waits. */
export interface PendingMoves extends Pick<MoveProgress, 'sentBytes' | 'lag'> {
  /** The number of moves, including the running one. Missing before they are planned, while a new member copies shard 0. */
  readonly left?: number;
  /** Identifies the snapshot transfer in flight. Each retry gets a new id. */
  readonly transfer?: string | undefined;
}

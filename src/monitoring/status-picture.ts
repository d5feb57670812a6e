/** Combines the status of several peers, for `holdfast status` and the console. */
import type { BackupStatus } from '../archive/options.js';
import type { VersionStatus } from '../engine/cluster-status.js';
import type { StoreStatus } from '../engine/engine.js';
import { HoldfastError } from '../errors.js';
import { type PlacementWarning, placementWarnings, type SpreadView } from './placement-warnings.js';

/** The state of a shard on a peer. */
export interface ShardView {
  shard: number;
  role: string;
  leader: string | undefined;
  term: number;
  commit: number;
  applied: number;
  /** With spread data: whether the peer holds the shard and has caught up. */
  isHeld?: boolean | undefined;
  /** With spread data: the names of the voters. */
  copies?: readonly string[] | undefined;
  /** With spread data: those of `copies` that the peer reaches, and that have kept their data. */
  connectedCopies?: readonly string[] | undefined;
}

/** The status that a peer has returned. */
export interface PeerStatus {
  name: string;
  /** The address that the process announces. Its name does not identify it, because a member can have two processes. */
  address?: string | undefined;
  shards: ShardView[];
  /** Why the process has opened no shard yet, if it waits for its list of peers or for the listed processes. */
  waitsFor?: string | undefined;
  peers: { name: string; address: string }[];
  /** All processes that it knows, and whether it is connected to them. */
  links?: readonly { name: string; address: string; up: boolean }[];
  /** The members that have no address, because they were added without one and have never connected. */
  unstarted?: readonly string[] | undefined;
  /** The cluster version of the last entry that it has applied in shard 0. */
  appliedVersion?: number | undefined;
  /** Only from the leader of shard 0, which decides about it. */
  version?: VersionStatus | undefined;
  /** Missing without spread data. */
  spread?: SpreadView | undefined;
  /** Missing without the option `backup`. */
  backup?: BackupStatus | undefined;
  /** With spread data, until the peer has caught up in shard 0: the newest placement table in its log. */
  storedTable?: { readonly revision: number; readonly rows: readonly (readonly string[])[] } | undefined;
}

/** The result of a request to a peer. */
export interface Answer {
  address: string;
  status?: PeerStatus;
  failure?: HoldfastError;
}

/** The state of the cluster according to its peers. */
export interface ClusterPicture {
  shards: {
    shard: number;
    leader: string | undefined;
    term: number;
    /** With spread data: the names of the voters, also of those that have not replied. */
    copies?: readonly string[];
    /**
     * The peers that have replied, without those that lack the shard. `lag`: number of entries between the replica and the
     * highest known commit index.
     */
    replicas: { peer: string; role: string; commit: number; applied: number; lag: number }[];
  }[];
  /** `up`: whether the peer has replied. `isConnected`: whether a peer that has replied is connected to it. */
  peers: {
    name: string | undefined;
    address: string;
    up: boolean;
    isConnected: boolean;
    reason: string | undefined;
  }[];
  version: VersionStatus | undefined;
  /**
   * The uploads as each peer with the option `backup` sees them, with the leader of shard 0 first. They differ if a single
   * peer has another archive or wrong credentials. Missing if no peer has the option.
   */
  backups?: (BackupStatus & { peer: string })[];
  /** Missing without spread data. */
  spread?: SpreadView & { warnings: PlacementWarning[] };
}

/** A leader that was silent for this time counts as lost. An election takes less. */
const LEADER_SILENT_MS_MAX = 2_000;

type Json = Record<string, unknown>;

const isObject = (value: unknown): value is Json => typeof value === 'object' && value !== null;
const textOrNone = (value: unknown) => (typeof value === 'string' ? value : undefined);
const numberOrNone = (value: unknown) => (typeof value === 'number' ? value : undefined);

/** Checks a status that was received from a peer. */
export function parseAnswer(address: string, value: unknown): PeerStatus {
  const bad = () => new HoldfastError('IO', `the peer at ${address} answered something that is no status`);
  const text = (of: Json, name: string) => {
    const field = of[name];
    if (typeof field !== 'string') throw bad();
    return field;
  };
  const amount = (of: Json, name: string) => {
    const field = of[name];
    if (typeof field !== 'number' || !(field >= 0)) throw bad();
    return field;
  };
  const whole = (of: Json, name: string) => {
    const field = amount(of, name);
    if (!Number.isSafeInteger(field)) throw bad();
    return field;
  };
  const list = (of: Json, name: string) => {
    const field = of[name];
    if (!Array.isArray(field) || !field.every(isObject)) throw bad();
    return field as Json[];
  };
  if (!isObject(value)) throw bad();
  const peers = list(value, 'peers').map((peer) => ({
    id: whole(peer, 'id'),
    name: text(peer, 'name'),
    address: text(peer, 'address'),
    up: peer.up === true,
  }));
  const leaderOf = (shard: Json) => {
    // 0 if the peer knows no leader.
    const leader = whole(shard, 'leader');
    if (amount(shard, 'silentMs') > LEADER_SILENT_MS_MAX) return undefined;
    return peers.find(({ id }) => id === leader)?.name;
  };
  const [first = {}] = list(value, 'shards');
  return {
    links: peers,
    ...(typeof value.waitsFor === 'string' && { waitsFor: value.waitsFor }),
    appliedVersion: isObject(first.version) ? Number(first.version.current) : undefined,
    name: text(value, 'name'),
    address: peers.find(({ id }) => id === first.id)?.address,
    version: parseVersion(first),
    spread: parseSpread(first, list(value, 'peers')),
    backup: parseBackup(first),
    unstarted: unstartedOf(list(value, 'peers')),
    storedTable: parseTable(first),
    shards: list(value, 'shards').map((shard) => ({
      shard: whole(shard, 'shard'),
      role: text(shard, 'role'),
      leader: leaderOf(shard),
      term: whole(shard, 'term'),
      commit: whole(shard, 'commit'),
      applied: whole(shard, 'applied'),
      ...parseHolding(shard),
    })),
    // Replicas may accept no connections.
    peers: peers.filter(({ address }) => address !== '').map(({ name, address }) => ({ name, address })),
  };
}

/** Converts the result of `Store.status` to the form in which other peers reply. */
export function ownAnswer(status: StoreStatus): PeerStatus {
  const { name, shards, peers, version, backup, moves = [] } = status;
  return {
    name,
    version,
    backup,
    spread:
      status.copies === undefined ? undefined : { copies: status.copies, members: membersOf(peers), moves },
    links: peers,
    appliedVersion: shards[0]?.version,
    peers: peers.filter(({ address }) => address !== ''),
    shards: shards.map(({ shard, role, leader, silentMs, term, commit, applied, ...holding }) => ({
      shard,
      role,
      leader: silentMs > LEADER_SILENT_MS_MAX ? undefined : leader,
      term,
      commit,
      applied,
      ...parseHolding(holding),
    })),
  };
}

function membersOf(
  peers: readonly { [Field in 'name' | 'isMember' | 'zone' | 'isLeaving']?: unknown }[],
): SpreadView['members'] {
  return peers
    .filter(({ isMember }) => isMember === true)
    .map(({ name, zone, isLeaving }) => ({
      name: String(name),
      zone: textOrNone(zone),
      isLeaving: isLeaving === true,
    }));
}

function unstartedOf(peers: readonly Json[]): string[] | undefined {
  const found = peers.filter(
    ({ isMember, address, up }) => isMember === true && address === '' && up !== true,
  );
  return found.length === 0 ? undefined : found.map(({ name }) => String(name));
}

function parseHolding({
  isHeld,
  copies,
  connectedCopies,
}: Json): Pick<ShardView, 'isHeld' | 'copies' | 'connectedCopies'> {
  if (typeof isHeld !== 'boolean') return {};
  const namesOf = (names: unknown) => (Array.isArray(names) ? names.map(String) : undefined);
  return { isHeld, copies: namesOf(copies), connectedCopies: namesOf(connectedCopies) };
}

function parseSpread({ copiesWanted, moves }: Json, peers: readonly Json[]): SpreadView | undefined {
  if (typeof copiesWanted !== 'number' || !Array.isArray(moves)) return undefined;
  return {
    copies: copiesWanted,
    members: membersOf(peers),
    moves: moves.filter(isObject).map((move) => ({
      shard: Number(move.shard),
      from: textOrNone(move.from),
      to: textOrNone(move.to),
      isRunning: move.isRunning === true,
      sentBytes: numberOrNone(move.sentBytes),
      totalBytes: numberOrNone(move.totalBytes),
      lag: numberOrNone(move.lag),
    })),
  };
}

function parseTable({ storedTable }: Json): PeerStatus['storedTable'] {
  if (!isObject(storedTable) || !Array.isArray(storedTable.rows)) return undefined;
  const rows = storedTable.rows.map((row) => (Array.isArray(row) ? row.map(String) : []));
  return { revision: Number(storedTable.revision), rows };
}

function parseBackup({ backups }: Json): BackupStatus | undefined {
  if (!isObject(backups)) return undefined;
  const { to, intervalMs, timeline, ageMs, problem } = backups;
  return {
    to: String(to),
    intervalMs: Number(intervalMs),
    timeline: numberOrNone(timeline),
    ageMs: numberOrNone(ageMs),
    problem: isObject(problem) ? { code: String(problem.code), message: String(problem.message) } : undefined,
  };
}

function parseVersion({ shard, role, version }: Json): VersionStatus | undefined {
  if (shard !== 0 || role !== 'leader' || !isObject(version)) return undefined;
  const { current, available, blockedBy, rollbackUntilMs } = version;
  const peers = Array.isArray(blockedBy) ? blockedBy.filter(isObject) : [];
  return {
    current: Number(current),
    available: Number(available),
    blockedBy: peers.map(({ name, reason }) => ({ name: String(name), reason: String(reason) })),
    ...(typeof rollbackUntilMs === 'number' && { rollbackUntilMs }),
  };
}

/** Combines the replies. If they differ, the highest term counts. */
export function pictureOf(answers: readonly Answer[]): ClusterPicture {
  const statuses = answers.flatMap(({ status }) => status ?? []);
  const shards = withStoredRows(shardsOf(answers), statuses);
  const ofLeader = statuses.filter(({ name }) => name === shards[0]?.leader);
  const version = ofLeader.find((status) => status.version)?.version;
  const backups = [...new Set([...ofLeader, ...statuses])].flatMap(({ name, backup }) =>
    backup === undefined ? [] : { peer: name, ...backup },
  );
  const picture = { shards, peers: peersOf(answers), version, ...(backups.length > 0 && { backups }) };
  const caughtUp = statuses.filter(({ storedTable }) => storedTable === undefined);
  const spread = [...ofLeader, ...caughtUp, ...statuses].find((status) => status.spread)?.spread;
  if (spread === undefined) return picture;
  // A member that this command cannot reach may still serve the others.
  const isUp = (name: string) =>
    statuses.some((status) => status.name === name || status.links?.some((to) => to.name === name && to.up));
  const views = statuses.flatMap((status) => status.shards).filter((view) => view.connectedCopies);
  const placed = shards.map((one) => {
    const known = views.filter(({ shard }) => shard === one.shard);
    const isConnected = (name: string) => known.some((view) => view.connectedCopies?.includes(name));
    return { ...one, running: one.copies?.filter(known.length === 0 ? isUp : isConnected) };
  });
  return { ...picture, spread: { ...spread, warnings: placementWarnings(spread, placed, isUp) } };
}

/**
 * After a restart of a minority, no peer knows the committed table. A peer then reports no members for a shard that it lacks,
 * or those from the time when it held the shard. So the newest stored table names the members of the shards without a leader.
 */
function withStoredRows(
  shards: ClusterPicture['shards'],
  statuses: readonly PeerStatus[],
): ClusterPicture['shards'] {
  const tables = statuses.flatMap(({ storedTable }) => storedTable ?? []);
  const [newest] = tables.sort((one, other) => other.revision - one.revision);
  if (newest === undefined || tables.length < statuses.length) return shards;
  return shards.map((one) => {
    const copies = newest.rows[one.shard]?.toSorted();
    if (one.shard === 0 || one.leader !== undefined || copies === undefined) return one;
    return { ...one, copies, replicas: one.replicas.filter(({ peer }) => copies.includes(peer)) };
  });
}

function shardsOf(answers: readonly Answer[]): ClusterPicture['shards'] {
  const byShard = new Map<number, ClusterPicture['shards'][number]>();
  for (const { status } of answers) {
    for (const { shard, role, leader, term, commit, applied, isHeld, copies } of status?.shards ?? []) {
      const seen = byShard.get(shard) ?? { shard, leader: undefined, term: 0, replicas: [] };
      byShard.set(shard, seen);
      // Within a term, a peer that knows the leader takes precedence over one that knows none.
      if (term > seen.term || (term === seen.term && leader !== undefined))
        Object.assign(seen, { leader, term });
      const peer = status?.name ?? '';
      if (copies !== undefined && (seen.copies === undefined || (role === 'leader' && term === seen.term)))
        seen.copies = copies;
      // The indexes of a lacked shard mean nothing. A voter that still catches up does lag.
      if (isHeld !== false || copies?.includes(peer))
        seen.replicas.push({ peer, role, commit, applied, lag: 0 });
    }
  }
  for (const { replicas } of byShard.values()) {
    const furthest = Math.max(...replicas.map(({ commit }) => commit));
    for (const replica of replicas) replica.lag = furthest - replica.applied;
  }
  return [...byShard.values()].sort((one, other) => one.shard - other.shard);
}

function peersOf(answers: readonly Answer[]): ClusterPicture['peers'] {
  const named = new Map(
    answers.flatMap(({ status }) => status?.peers ?? []).map((peer) => [peer.address, peer.name]),
  );
  const links = answers.flatMap(({ status }) => status?.links ?? []);
  const asked = answers.map(({ address, status, failure }) => ({
    name: status?.name ?? named.get(address),
    address,
    up: status !== undefined,
    isConnected: links.some((link) => link.address === address && link.up),
    reason: failure?.message,
  }));
  const unstarted = [...new Set(answers.flatMap(({ status }) => status?.unstarted ?? []))];
  const reason = 'it was added as a member, but has never joined. Start it, or remove it';
  return [
    ...asked,
    ...unstarted
      .filter((name) => asked.every((peer) => peer.name !== name))
      .map((name) => ({ name, address: '', up: false, isConnected: false, reason })),
  ];
}

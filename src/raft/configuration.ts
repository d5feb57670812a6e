/**
 * The configuration of a Raft group: its members and their votes (rules C1 and C2). It is part of the log. A
 * configuration takes effect when its entry is appended, committed or not.
 */

import { invariant } from './invariant.ts';
import { quorumValue } from './quorum.ts';
import type { LogIndex, MemberId } from './types.ts';

/** A member: a named voting seat, held by at most one process at a time. */
export interface Member {
  readonly name: string;
  /** The address at which other processes reach this member, as `host:port`. */
  readonly address: string;
  /** The process that votes under this name. 0 while no process has the vote. */
  readonly id: MemberId;
  /** Set if `id` is 0 because the previous process has left, and not because the member is new (rule C12). */
  readonly hasLeft?: true;
  /** H4: the failure domain of the process. The copies of a shard are kept in different zones. */
  readonly zone?: string;
  /** Set while the member is being removed. Its shards move to other members first (rule H5). */
  readonly isLeaving?: true;
}

/** Returns the `Member` record of a process, dropping any fields that do not belong in a configuration. */
export function memberOf(
  process: Pick<Member, 'name' | 'address' | 'id'> & { readonly zone?: string | undefined },
): Member {
  const { name, address, id, zone } = process;
  return { name, address, id, ...(zone !== undefined && { zone }) };
}

/**
 * I2: returns the id of a process, the first 48 bits of its incarnation (the random id of its data directory, or of
 * the process if it has none). 0 means no member, so 0 becomes 1.
 */
export function memberIdOf(incarnation: string): MemberId {
  return Number.parseInt(incarnation.slice(0, 12), 16) || 1;
}

/** Whether no process has ever held this member's vote. */
export function isNew({ id, hasLeft }: Member): boolean {
  return id === 0 && !hasLeft;
}

/** Returns the member after its process has lost the vote. */
export function withoutVote(member: Member): Member {
  return member.id === 0 ? member : { ...member, id: 0, hasLeft: true };
}

/**
 * Returns the members after a forced recovery from a lost majority: only `survivor` votes. It is added if it was not a
 * member.
 */
export function withOnlyVoter(previous: readonly Member[], survivor: Member): Member[] {
  const members = previous.map((member) => (member.name === survivor.name ? survivor : withoutVote(member)));
  return members.includes(survivor) ? members : [...members, survivor];
}

/** The version of the command semantics with which all peers execute the log (rules V1 and V4). */
export interface ClusterVersion {
  /** The version that applies to the entries after this configuration. */
  readonly current: number;
  /**
   * A pending upgrade to a version that all processes support. It waits out a rollback window, which began at `groupMs`
   * on the log's monotonic clock and at `wallMs` in Unix time.
   */
  readonly next?: { readonly version: number; readonly groupMs: number; readonly wallMs: number };
}

/** A process that has begun shutting down, and so must not be made a voter (rule C12). */
export interface Departure {
  readonly id: MemberId;
  /**
   * The random id that the departing process drew at startup. A restart from the same data directory keeps `id` but
   * gets a new `runId`, so the restarted process may become a voter again.
   */
  readonly runId: string;
  /**
   * Whether the process has a data directory. If so, its vote survives a restart and is only ever given to a
   * replacement: a process with the same member name, or a spare.
   */
  readonly isDurable: boolean;
}

/** The members of a group. */
export interface Configuration {
  readonly members: readonly Member[];
  /**
   * The old voters during a joint-consensus membership change, otherwise empty. While this is not empty, every decision
   * needs a majority of both the old and the new voters (rule C1).
   */
  readonly outgoing: readonly MemberId[];
  /** If absent, the version of the previous configuration still applies. */
  readonly version?: ClusterVersion;
  /**
   * Counts the changes to `members` and `departures` that shard 0 has decided (rule C7). Absent before the first
   * change. A roll call (the unanimous election that follows the loss of a majority) raises the revision to its term.
   */
  readonly revision?: number;
  /** The processes that are shutting down, and some that shut down recently. */
  readonly departures?: readonly Departure[];
  /** The replication factor under partial replication (rule H4). Only set in shard 0. */
  readonly copies?: number;
  /** Under partial replication, the names of the members that should host each shard (rule H4). Only set in shard 0. */
  readonly placement?: PlacementTable;
  /** The latest recovery of each shard that has been recovered from a lost majority (rule H11). Only set in shard 0. */
  readonly recoveries?: readonly ShardRecovery[];
}

/**
 * Names the surviving process that takes over shard 0 after that shard has lost its majority (rule H13). The decision
 * is stored in the cluster's bootstrap record, because no log is able to commit it.
 */
export interface FirstShardRecovery extends Pick<ShardRecovery, 'generation' | 'id'> {
  /**
   * For each shard, the highest generation (range of terms, one per recovery) that the processes reachable during this
   * recovery had reached. A process in a higher generation must not join, because its higher term would let its log
   * overwrite their writes.
   */
  readonly surveyed: readonly number[];
  /**
   * How many of the most recent earlier cluster ids are still accepted: a process with one of them may join and keep
   * its data. Each recovery of shard 0 creates a new cluster id. A recovery under full replication (section 2.17)
   * resets the count.
   */
  readonly joinable: number;
}

/** Shard 0's decision that a surviving process takes over a shard as its only voter (rule H11). */
export interface ShardRecovery {
  readonly shard: number;
  /**
   * Numbers the range of terms and log indexes in which the shard restarts after quorum loss. No two processes are ever
   * assigned the same range for a shard.
   */
  readonly generation: number;
  /** The process chosen to restart the shard as its only voter after quorum loss. */
  readonly id: MemberId;
  readonly name: string;
  /** Whether the operator has accepted losing the shard's keys, so a process with no copy may restart the shard. */
  readonly isEmpty: boolean;
}

/**
 * For each shard, the names of the members that should host it. Shard 0's list is empty: every member hosts shard 0.
 */
export type PlacementTable = readonly (readonly string[])[];

/** The fields of shard 0's configuration that determine which members host each shard. */
export type Placed = Pick<Configuration, 'members' | 'placement' | 'copies'>;

/** Returns the names of the members that should host a shard: all of them for shard 0 or under full replication. */
export function rowOf({ members, placement }: Placed, shard: number): readonly string[] {
  return (shard === 0 ? undefined : placement?.[shard]) ?? members.map(({ name }) => name);
}

/**
 * Returns the members that should host a shard. Skips names in the placement table that are no longer members, as
 * happens when another process has replaced one.
 */
export function membersOfRow(placed: Placed, shard: number): Member[] {
  const row = rowOf(placed, shard);
  return placed.members.filter(({ name }) => row.includes(name));
}

/** Returns `voter` as the successor of `member`. If `member` was being removed, the successor inherits that. */
export const inPlaceOf = ({ isLeaving }: Member, voter: Member): Member => ({
  ...voter,
  ...(isLeaving && { isLeaving }),
});

/** Returns the initial configuration of a shard, derived from the cluster's bootstrap record. */
export function firstConfiguration(
  bootstrap: Placed & { readonly version: number },
  shard = 0,
): Configuration {
  const { version, copies, placement } = bootstrap;
  const first = { members: membersOfRow(bootstrap, shard), outgoing: [], version: { current: version } };
  return shard === 0 && copies !== undefined && placement !== undefined
    ? { ...first, copies, placement }
    : first;
}

/** Returns the membership revision, a counter that shard 0 raises with each change. Initially 0 (rule C7). */
export function revisionOf({ revision = 0 }: Configuration): number {
  return revision;
}

/** Returns the version of the command semantics for the entries that follow a configuration. */
export function versionOf({ version }: Configuration): number {
  return version?.current ?? 1;
}

/** Returns the ids of the voters, not counting those that are only in `outgoing`. */
export function votersOf({ members }: Pick<Configuration, 'members'>): MemberId[] {
  return members.map(({ id }) => id).filter((id) => id !== 0);
}

/** Returns the ids of all voters, including the `outgoing` ones of a joint configuration. */
export function electorateOf(configuration: Configuration): MemberId[] {
  return [...new Set([...votersOf(configuration), ...configuration.outgoing])];
}

/** Whether `id` is a voter, counting the old voters during a joint-consensus membership change. */
export function hasVote({ members, outgoing }: Configuration, id: MemberId): boolean {
  return members.some((member) => member.id === id) || outgoing.includes(id);
}

/**
 * Returns the largest value that a quorum has reached. During a membership change, a quorum needs a majority of the old
 * voters and a majority of the new ones.
 */
export function quorumOf(
  configuration: Configuration,
  reachedBy: (id: MemberId) => number,
  ofSet: (values: readonly number[]) => number = quorumValue,
): number {
  const value = ofSet(votersOf(configuration).map(reachedBy));
  if (configuration.outgoing.length === 0) return value;
  return Math.min(value, ofSet(configuration.outgoing.map(reachedBy)));
}

/**
 * Throws an `InvariantError` unless `next` may follow `current` (rule C1).
 *
 * Peers learn of a change at different times. If the voters changed in a single step, a majority of the old
 * voters and one of the new could each elect a leader. So the first entry of a change must name the present
 * voters as `outgoing`. Every other entry must leave the voters as they are.
 */
export function checkChange(current: Configuration, next: Configuration): void {
  const before = current.outgoing.length === 0 && next.outgoing.length > 0 ? next.outgoing : votersOf(next);
  invariant(equal(before, votersOf(current)), 'C1: voters change only in a joint configuration');
  invariant(votersOf(next).length > 0, 'C1: a configuration has voters');
}

function equal(left: readonly MemberId[], right: readonly MemberId[]): boolean {
  const other = new Set(right);
  return left.length === right.length && left.every((id) => other.has(id));
}

/** Encodes a configuration as the data of a log entry. */
export function encodeConfiguration(configuration: Configuration): Uint8Array {
  const { members, outgoing, version, revision, departures, copies, placement, recoveries } = configuration;
  const fields = { members, outgoing, version, revision, departures, copies, placement, recoveries };
  return new TextEncoder().encode(JSON.stringify(fields));
}

/** Decodes the data of a log entry. */
export function decodeConfiguration(data: Uint8Array): Configuration {
  return JSON.parse(new TextDecoder().decode(data));
}

/** A configuration, and the index from which it applies. */
interface Point {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

/** The configurations in a log, from the one at its start to the newest. */
export class ConfigurationHistory {
  /** Sorted by index. The first point is the configuration at the start of the log. */
  #points: Point[];

  constructor(index: LogIndex, configuration: Configuration) {
    this.#points = [{ index, configuration }];
  }

  /** The configuration in effect, and the index of its entry. */
  get newest(): Point {
    return this.#at(this.#points.length - 1);
  }

  get all(): Configuration[] {
    return this.#points.map(({ configuration }) => configuration);
  }

  /** The configuration that applies at `index`, which must not be before the start of the log. */
  at(index: LogIndex): Configuration {
    return this.#at(this.#points.findLastIndex((point) => point.index <= index)).configuration;
  }

  /**
   * Adds the configuration of the entry at `index`. If it has no version, it keeps that of its predecessor.
   */
  append(index: LogIndex, configuration: Configuration): void {
    const { version } = this.newest.configuration;
    this.#points.push({ index, configuration: { ...(version && { version }), ...configuration } });
  }

  /** Drops the configurations at or after `index` on a log truncation, so the previous one applies again (rule C1). */
  truncate(index: LogIndex): void {
    this.#points = this.#points.filter((point) => point.index < index);
  }

  /**
   * Forgets the configurations before `index`, except the one that still applies at the new start of the log.
   */
  compact(index: LogIndex): void {
    const first = this.#points.findLastIndex((point) => point.index <= index);
    this.#points = this.#points.slice(first);
  }

  #at(position: number): Point {
    const point = this.#points[position];
    invariant(point !== undefined, 'C1: a log has a configuration at each index');
    return point;
  }
}

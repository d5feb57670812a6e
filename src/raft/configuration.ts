/**
 * The configuration of a Raft group: its members and their votes (rules C1 and C2). It is part of the log. A
 * configuration takes effect when its entry is appended, committed or not.
 */

import { invariant } from './invariant.js';
import { quorumValue } from './quorum.js';
import type { LogIndex, MemberId } from './types.js';

/** A member: a name with the right to a vote. */
export interface Member {
  readonly name: string;
  /** Where the other processes reach it, as `host:port`. */
  readonly address: string;
  /** The process that votes under this name. 0 while no process has the vote. */
  readonly id: MemberId;
  /** Set if `id` is 0 because the previous process has left, and not because the member is new (rule C12). */
  readonly hasLeft?: true;
  /** H4: the failure domain of the process. The copies of a shard are kept in different zones. */
  readonly zone?: string;
  /** H5: set if the member is being removed, and its shards move to the others first. */
  readonly isLeaving?: true;
}

/** Returns a process as it appears in a configuration, without its other fields. */
export function memberOf(
  process: Pick<Member, 'name' | 'address' | 'id'> & { readonly zone?: string | undefined },
): Member {
  const { name, address, id, zone } = process;
  return { name, address, id, ...(zone !== undefined && { zone }) };
}

/** I2: returns the id of a process, the first 48 bits of its incarnation. 0 means no member, so 0 becomes 1. */
export function memberIdOf(incarnation: string): MemberId {
  return Number.parseInt(incarnation.slice(0, 12), 16) || 1;
}

/** Whether no process has voted for this member yet. */
export function isNew({ id, hasLeft }: Member): boolean {
  return id === 0 && !hasLeft;
}

/** Returns the member after its process has lost the vote. */
export function withoutVote(member: Member): Member {
  return member.id === 0 ? member : { ...member, id: 0, hasLeft: true };
}

/**
 * Returns the members after a recovery, in which only `survivor` votes. If it was a replica or a spare, it becomes a
 * member.
 */
export function withOnlyVoter(previous: readonly Member[], survivor: Member): Member[] {
  const members = previous.map((member) => (member.name === survivor.name ? survivor : withoutVote(member)));
  return members.includes(survivor) ? members : [...members, survivor];
}

/** The cluster version of a group (rules V1 and V4). */
export interface ClusterVersion {
  /** The version of the following entries. */
  readonly current: number;
  /** A higher version that all processes support, with the clocks at the start of its rollback window. */
  readonly next?: { readonly version: number; readonly groupMs: number; readonly wallMs: number };
}

/** A process that has begun to close. It receives no vote any more (rule C12). */
export interface Departure {
  readonly id: MemberId;
  /** The run that closes. A later run with the same directory has the same `id`, and may vote again. */
  readonly runId: string;
  /** Whether the process has a directory. Its vote then survives, so it passes the vote only to a successor. */
  readonly isDurable: boolean;
}

/** The members of a group. */
export interface Configuration {
  readonly members: readonly Member[];
  /**
   * C1: during a change of the voters, the voters before it. Decisions then need a majority of both sets.
   * Otherwise empty.
   */
  readonly outgoing: readonly MemberId[];
  /** An entry without it keeps the version of the previous configuration. */
  readonly version?: ClusterVersion;
  /** C7: counts the changes of `members` and `departures` that shard 0 has decided. Missing before the first one. A roll call raises it to its term. */
  readonly revision?: number;
  /** The processes that close, and some that have closed recently. */
  readonly departures?: readonly Departure[];
  /** H4: with spread data, the number of members that should hold each shard. Only shard 0 has this field. */
  readonly copies?: number;
  /** H4: with spread data, the names of the members that should hold each shard. Only shard 0 has this field. */
  readonly placement?: PlacementTable;
  /** H11: the newest recovery of each shard that has had one. Only shard 0 has this field. */
  readonly recoveries?: readonly ShardRecovery[];
}

/** H13: the decision that a process continues shard 0. It is part of the founding record, because no log could commit it. */
export interface FirstShardRecovery extends Pick<ShardRecovery, 'generation' | 'id'> {
  /** For each shard, the highest generation that the survivors had reached. A process with a higher one must not join. */
  readonly surveyed: readonly number[];
  /** How many of the newest ancestors of the cluster may join with their data. A recovery by section 2.17 excludes all earlier ones. */
  readonly joinable: number;
}

/** The decision of shard 0 that a process continues a shard as its only voter. */
export interface ShardRecovery {
  readonly shard: number;
  /** The generation that the survivor begins. No other process ever receives the same one. */
  readonly generation: number;
  /** The survivor. */
  readonly id: MemberId;
  readonly name: string;
  /** Whether the operator has given up the keys, so that the survivor needs no copy. */
  readonly isEmpty: boolean;
}

/** A row of member names for each shard. That of shard 0 is empty, because all members hold it. */
export type PlacementTable = readonly (readonly string[])[];

/** The parts of a configuration of shard 0 that determine the placement. */
export type Placed = Pick<Configuration, 'members' | 'placement' | 'copies'>;

/** Returns the names of the members that should hold a shard. Without spread data, and for shard 0, these are all. */
export function rowOf({ members, placement }: Placed, shard: number): readonly string[] {
  return (shard === 0 ? undefined : placement?.[shard]) ?? members.map(({ name }) => name);
}

/** Returns the members that should hold a shard. A row can also name a member that a spare has replaced. */
export function membersOfRow(placed: Placed, shard: number): Member[] {
  const row = rowOf(placed, shard);
  return placed.members.filter(({ name }) => row.includes(name));
}

/** Returns `voter` as the successor of `member`. A removal that has begun continues. */
export const inPlaceOf = ({ isLeaving }: Member, voter: Member): Member => ({
  ...voter,
  ...(isLeaving && { isLeaving }),
});

/** Returns the configuration with which the log of a shard begins, from the founding record of its cluster. */
export function firstConfiguration(
  founding: Placed & { readonly version: number },
  shard = 0,
): Configuration {
  const { version, copies, placement } = founding;
  const first = { members: membersOfRow(founding, shard), outgoing: [], version: { current: version } };
  return shard === 0 && copies !== undefined && placement !== undefined
    ? { ...first, copies, placement }
    : first;
}

/** Returns the number of the decision of shard 0 that a configuration contains. */
export function revisionOf({ revision = 0 }: Configuration): number {
  return revision;
}

/** Returns the cluster version of the entries that follow a configuration. */
export function versionOf({ version }: Configuration): number {
  return version?.current ?? 1;
}

/** Returns the ids of the members that vote, without those that are leaving. */
export function votersOf({ members }: Pick<Configuration, 'members'>): MemberId[] {
  return members.map(({ id }) => id).filter((id) => id !== 0);
}

/** Returns the ids of all processes that vote, also of those that are leaving. */
export function electorateOf(configuration: Configuration): MemberId[] {
  return [...new Set([...votersOf(configuration), ...configuration.outgoing])];
}

/** Whether {@link electorateOf} contains `id`. */
export function hasVote({ members, outgoing }: Configuration, id: MemberId): boolean {
  return members.some((member) => member.id === id) || outgoing.includes(id);
}

/**
 * Returns the largest value that a quorum has reached. During a change, a quorum contains a majority of the
 * voters before and after it.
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
  /** Ascending. The first one applies to the start of the log. */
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

  /** C1: the entries from `index` on are removed, so the previous configuration returns. */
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

/** Schedules with partial replication (rules H1 to H13): the reports of the leaders, faults that concern moves, and their checks. */

import { isDeepStrictEqual } from 'node:util';
import type { MemberRequest } from '../../src/engine/member-requests.ts';
import {
  type Configuration,
  decodeConfiguration,
  electorateOf,
  firstConfiguration,
  membersOfRow,
  type PlacementTable,
  rowOf,
  votersOf,
} from '../../src/raft/configuration.ts';
import { generationOf, startOf } from '../../src/raft/partial/generation.ts';
import { hostingOf } from '../../src/raft/partial/partial-hosting.ts';
import type { Entry, MemberId } from '../../src/raft/types.ts';
import { plannedMoves } from '../support/planned-moves.ts';
import { check } from './checkers/violation.ts';
import { checkMemory, type MemorySwarm } from './memory.ts';
import type { Peer } from './peer.ts';
import type { World } from './world.ts';

/** How a schedule spreads its data. */
export interface PartialModeSwarm {
  readonly copies: number;
  /** The number of zones, or 0. */
  readonly zones: number;
  /** The most members. */
  readonly membersMax: number;
  /** Whether nothing fails, so that no call may fail and only one shard may move at a time. */
  readonly isFaultless?: boolean;
  /** Whether a shard loses its majority, and is recovered. */
  readonly losesMajority?: boolean;
  /** Whether the processes publish and subscribe. See `events/`. */
  readonly hasEvents?: boolean;
  /** Whether the bootstrap members are in one zone, and all later ones in another. */
  readonly hasNewZone?: boolean;
  /** For how long the target of each move stands still, so that the source keeps its vote. */
  readonly stallMs?: number;
  readonly memory?: MemorySwarm;
  /** The first table and the only request of the operator, for a case that random requests rarely reach. */
  readonly scripted?: { readonly table: PlacementTable; readonly request: MemberRequest };
}

/** H7: a process keeps a shard for at least this time after the loss of its vote. */
const KEPT_MS = 1_000;

const namesOf = ({ members }: Configuration) => members.filter(({ id }) => id !== 0).map(({ name }) => name);

/** The operator of a cluster with partial replication, and what the checkers know of its placement. */
export class PartialMode {
  readonly #world: World;
  readonly #swarm: PartialModeSwarm;
  /** By shard: the newest committed configuration that is not joint. */
  readonly #committed: Configuration[];
  /** By shard: the members that have had a vote since they entered its configuration. */
  readonly #hosts: string[][];
  /** By shard and id: until when a previous voter still has the data. */
  readonly #keptUntil = new Map<string, number>();
  /** The shortest row that any table has had. Requests at the same time can leave fewer members than `copies`. */
  #fewestMembers: number;
  /** The number of copies that have been placed on another member. */
  moves = 0;

  constructor(world: World, swarm: PartialModeSwarm) {
    this.#world = world;
    this.#swarm = swarm;
    this.#committed = Array.from({ length: world.swarm.shards }, (_, shard) =>
      firstConfiguration(world.bootstrap, shard),
    );
    this.#hosts = this.#committed.map(namesOf);
    this.#fewestMembers = swarm.copies;
  }

  /** The committed members and table of shard 0. */
  get decided(): Configuration {
    return this.#committed[0] as Configuration;
  }

  /** Returns a request that changes the members, and starts a process for it if necessary. */
  nextRequest(): MemberRequest {
    const { random, peers, replica } = this.#world;
    const { copies, membersMax, scripted } = this.#swarm;
    if (scripted !== undefined) return scripted.request;
    const staying = this.decided.members.filter(({ isLeaving }) => !isLeaving);
    const { name } = random.pick(staying);
    if (staying.length >= membersMax || (staying.length > copies && random.chance(0.5)))
      return { action: 'remove', name };
    const leaving = this.decided.members.find(({ isLeaving }) => isLeaving);
    const mayStart = this.#world.ids.length <= membersMax;
    const other = (replica ?? (mayStart ? this.#world.join(`p${peers.length + 1}`) : leaving))?.name ?? name;
    // A replacement waits for its process, so the leader would know the new zone in time to refuse it.
    const replaces = random.chance(0.3) && !this.#swarm.hasNewZone;
    return replaces ? { action: 'replace', name, by: other } : { action: 'add', name: other };
  }

  /** Follows a shard for some time, so that the process gains and drops it without a move. */
  borrow({ process }: Peer, shard: number): void {
    const change = (change: 1 | -1) => process?.worker.onCallerMessage({ type: 'borrow', shard, change });
    process?.enter('io', () => change(1));
    process?.after(this.#world.random.around(300), 'io', () => change(-1));
  }

  /** H1: checks that a process which has dropped a shard has no vote by its own log. */
  dropped(peer: Peer, shard: number): void {
    // H11: a member that starts a shard without keys drops what it has, whatever its log contains.
    if (this.#swarm.losesMajority) return;
    this.#world.checked(() =>
      check(!peer.votes(shard), 'drop without a vote', () => `${peer.id} drops shard ${shard} as a voter`),
    );
  }

  /** The processes that still vote in a shard, although its row no longer names them. */
  get sources(): Peer[] {
    const loses = (peer: Peer, shard: number) =>
      this.holds(peer, shard) && !rowOf(this.decided, shard).includes(peer.name);
    return this.#world.peers.filter((peer) => this.#shards.some((shard) => loses(peer, shard)));
  }

  /**
   * C13: `old` has ended with its data, and its successor is open, so the platform stops the next process. A shard that
   * still counted the vote of `old` would then lack two of its copies.
   */
  deployed(old: Peer, isNewFirst: boolean): void {
    // A successor that has opened first has the shards of its rows already, and receives their votes a moment later (rule C4).
    // That takes a majority of the other voters, so at least three.
    const isCopied = (shard: number) =>
      isNewFirst && rowOf(this.decided, shard).includes(old.name) && this.#newestVoters(shard).length >= 3;
    const counts = (shard: number) => this.#newestVoters(shard).includes(old.id) && !isCopied(shard);
    const shard = this.#shards.find(counts);
    check(
      shard === undefined,
      'copies after open()',
      () => `shard ${shard} counts the lost vote of ${old.id}`,
    );
  }

  /** Checks a configuration when the first peer applies it. */
  committed(shard: number, entry: Entry, peer: Peer): void {
    const start = startOf(generationOf(entry.term)).index;
    // H11: a generation begins with the voters of a snapshot, not with those of an entry.
    if (start > 0 && entry.index === start + 1)
      this.#committed[shard] = peer.driver(shard)?.raft.configurationAt(start) as Configuration;
    const next = entry.kind === 'configuration' ? decodeConfiguration(entry.data) : undefined;
    if (next === undefined || next.outgoing.length > 0) return;
    this.#world.trace(() => `shard ${shard} commits ${JSON.stringify(next)}`);
    const before = this.#committed[shard] as Configuration;
    this.#committed[shard] = next;
    if (shard === 0) {
      this.#world.recoveries?.decided(next);
      this.#checkDecision(before, next);
      if (this.#swarm.isFaultless) checkMemory(this.#world, before, next);
      this.#stallTargets(before, next);
    } else {
      this.#countMoves(shard, next);
      for (const id of votersOf(before))
        this.#keptUntil.set(`${shard} ${id}`, this.#world.scheduler.now + KEPT_MS);
      const least = Math.min(votersOf(before).length, this.#fewestMembers);
      check(
        votersOf(next).length >= least,
        'copies during a move',
        () => `shard ${shard} has only ${namesOf(next)}`,
      );
    }
  }

  #stallTargets(before: Configuration, next: Configuration): void {
    const { peers, scheduler, isCalm } = this.#world;
    const { stallMs } = this.#swarm;
    if (stallMs === undefined || isCalm) return;
    const isTarget = ({ name }: Peer) =>
      this.#shards.some((shard) => rowOf(next, shard).includes(name) && !rowOf(before, shard).includes(name));
    // The target can be the process that applies this entry, and a pause cannot begin within a callback.
    for (const peer of peers.filter(isTarget)) scheduler.after(0, () => peer.pause(stallMs));
  }

  #countMoves(shard: number, next: Configuration): void {
    const kept = (this.#hosts[shard] ?? []).filter((name) =>
      next.members.some((member) => member.name === name),
    );
    const added = namesOf(next).filter((name) => !kept.includes(name));
    this.#hosts[shard] = [...kept, ...added];
    this.moves += added.length;
  }

  #checkDecision(before: Configuration, next: Configuration): void {
    this.#fewestMembers = Math.min(
      this.#fewestMembers,
      ...this.#shards.map((shard) => rowOf(next, shard).length),
    );
    const names = next.members.map(({ name }) => name);
    // A leader reports a configuration when it is committed, but this class sees it only when it is applied.
    const isPrompt = this.#world.swarm.apply.slowChance === 0;
    for (const { name } of before.members.filter((member) => isPrompt && !names.includes(member.name))) {
      const held = this.#shards.find((shard) =>
        namesOf(this.#committed[shard] as Configuration).includes(name),
      );
      check(
        held === undefined,
        'removal after the moves',
        () => `${name} is removed, but votes in shard ${held}`,
      );
    }
    if (this.#swarm.isFaultless && !isDeepStrictEqual(before.placement, next.placement))
      this.#checkOneMove(next);
  }

  /**
   * H5: checks the start of a move. Two moves can run later, if the removal of a target is cancelled. A target that has just
   * lost its vote does not count. The last report can still name it as a voter, and it still has the data (rule H7).
   */
  #checkOneMove(next: Configuration): void {
    const { now } = this.#world.scheduler;
    // A target has the data as soon as the leader appends its vote (rule H6).
    const hasVote = (shard: number, id: MemberId) => this.#newestVoters(shard).includes(id);
    const lacksData = (shard: number, id: MemberId) =>
      !hasVote(shard, id) &&
      !votersOf(this.#committed[shard] as Configuration).includes(id) &&
      now >= (this.#keptUntil.get(`${shard} ${id}`) ?? 0);
    const moving = this.#shards.filter((shard) =>
      membersOfRow(next, shard).some(({ id, isLeaving }) => !isLeaving && lacksData(shard, id)),
    );
    check(moving.length <= 1, 'one move at a time', () => `shards ${moving} move`);
  }

  /** Returns the voters of the configuration that the leader has appended last. Without a leader, the committed one applies. */
  #newestVoters(shard: number): MemberId[] {
    return electorateOf(
      this.#world.leader(shard)?.members(shard)?.configuration ?? (this.#committed[shard] as Configuration),
    );
  }

  get #shards(): number[] {
    return [...this.#committed.keys()].slice(1);
  }

  #followsRow(shard: number): boolean {
    const row = membersOfRow(this.decided, shard).map(({ id }) => id);
    return (
      row.toSorted().join() ===
      votersOf(this.#committed[shard] as Configuration)
        .toSorted()
        .join()
    );
  }

  /** Whether a peer has to follow the log of a shard. */
  holds({ id }: Peer, shard: number): boolean {
    return shard === 0 || votersOf(this.#committed[shard] as Configuration).includes(id);
  }

  /** Returns what is left to do for the placement, or undefined. All members must run. */
  get unfinished(): string | undefined {
    const [move] = plannedMoves(this.decided);
    if (move !== undefined) return `the move ${JSON.stringify(move)} does not begin`;
    const shard = this.#shards.find((one) => !this.#followsRow(one));
    if (shard !== undefined) return `shard ${shard} does not follow its row`;
    const leaving = this.decided.members.find(({ isLeaving }) => isLeaving);
    return leaving && `${leaving.name} is not removed`;
  }

  /** Returns a description of data that one of `peers` keeps without need, or undefined. */
  surplus(peers: readonly Peer[]): string | undefined {
    for (const peer of peers) {
      for (const shard of this.#shards) {
        const driver = peer.driver(shard);
        if (driver === undefined || this.holds(peer, shard) || rowOf(this.decided, shard).includes(peer.name))
          continue;
        if (driver.applied > 0 && !hostingOf(driver.raft).isDropped)
          return `${peer.id} keeps the data of shard ${shard}`;
      }
    }
    return undefined;
  }

  /** H4: checks the final table without the help of the planner. */
  checkTable(): void {
    const { copies, zones, hasNewZone } = this.#swarm;
    const members = this.decided.members.filter(({ id }) => id !== 0);
    const rows = this.#shards.map((shard) => membersOfRow(this.decided, shard));
    const text = () => JSON.stringify(this.decided);
    check(
      rows.every((row) => row.length === Math.min(copies, members.length)),
      'number of copies',
      text,
    );
    const zonesIn = (list: typeof members) => new Set(list.map(({ zone }) => zone)).size;
    check(
      rows.every((row) => zonesIn(row) === Math.min(row.length, zonesIn(members))),
      'different zones',
      text,
    );
    const loads = members.map((member) => rows.filter((row) => row.includes(member)).length);
    check(zones > 0 || hasNewZone || Math.max(...loads) - Math.min(...loads) <= 1, 'even placement', text);
  }
}

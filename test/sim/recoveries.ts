/** Schedules in which a shard loses its majority, and operators recover it (rule H11). */

import { HoldfastError } from '../../src/base/errors.ts';
import { gapOf, planRecoveries } from '../../src/cluster/partial/recovery-plan.ts';
import type { PlannedRecovery, Survey } from '../../src/engine/partial-requests.ts';
import type { Configuration, ShardRecovery } from '../../src/raft/configuration.ts';
import { rowOf } from '../../src/raft/configuration.ts';
import { generationOf } from '../../src/raft/partial/generation.ts';
import { majority } from '../../src/raft/quorum.ts';
import { check } from './checkers/violation.ts';
import type { Peer } from './peer.ts';
import type { Process } from './process.ts';
import type { World } from './world.ts';

const ASK_EVERY_MS = 100;
/** If a recovery has not ended after this time, its operator runs the command again. */
const PATIENCE_MS = 2_000;
const RECOVERY_MS_MAX = 30_000;
/** A process that knows a decision acts on it within this time. */
const FENCE_MS = 50;

/**
 * Loses the voters, plays the operators, and knows which writes may be lost. Callers use other keys in each generation. So
 * the lists of the last generation, and those of all other shards, are checked as strictly as in any schedule.
 */
export class Recoveries {
  readonly #world: World;
  /** By shard: the newest committed decision. */
  readonly #records = new Map<number, ShardRecovery>();
  /** The shards that have lost their majority. */
  #doomed: number[] = [];
  #lost: Peer[] = [];
  #haveReturned = false;
  #hasCrashed = false;
  /** By the id of a process and the name of a list: its length there at the time of the loss. */
  readonly #lengths = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  /** The number of generations that were decided. */
  get count(): number {
    return [...this.#records.values()].reduce((sum, { generation }) => sum + generation, 0);
  }

  /** Runs until the lost voters have returned or are replaced, and each shard has a leader in its last generation. */
  async run(): Promise<void> {
    const { random, scheduler, swarm } = this.#world;
    await this.#world.run(random.between(1_000, 2_000));
    const how = random.pick(['destroyed', 'stopped', 'cut off'] as const);
    this.#lose(how);
    const calledMs = random.around(300);
    for (let left = random.int(1, 2); left > 0; left--)
      scheduler.after(calledMs + random.around(30), () => this.#operate());
    await this.#until('no recovery is decided', () =>
      this.#doomed.every((shard) => this.#records.has(shard)),
    );
    if (random.chance(0.6)) this.#crashSurvivor();
    await this.#world.run(scheduler.now + random.around(500));
    this.#return(how);
    await this.#until('a recovery does not end', () => this.#isOver);
    await this.#world.run(scheduler.now + swarm.faultsMs);
  }

  async #until(failure: string, isReached: () => boolean): Promise<void> {
    await this.#world.run(this.#world.scheduler.now + RECOVERY_MS_MAX, isReached);
    check(isReached(), 'liveness', () => failure);
  }

  get #isOver(): boolean {
    const isLed = (shard: number) => {
      const process = this.#world.leader(shard)?.process;
      return process !== undefined && generationIn(process, shard) === this.#records.get(shard)?.generation;
    };
    return [...this.#doomed, ...this.#records.keys()].every(isLed);
  }

  #row(shard: number): Peer[] {
    const names = rowOf(this.#world.partialMode?.decided as Configuration, shard);
    return this.#world.peers.filter(({ name }) => names.includes(name));
  }

  /** Two of five members can be lost, because shard 0 needs its majority. */
  #lose(how: string): void {
    const { random, network, peers, truths, lists } = this.#world;
    const row = random.shuffle(this.#row(1));
    this.#lost = row.slice(0, row.length === 2 ? random.int(1, 2) : 2);
    this.#world.trace(() => `${this.#lost.map(({ id }) => id)} are ${how}`);
    const remaining = (shard: number) => this.#row(shard).filter((peer) => !this.wasLost(peer));
    this.#doomed = [...truths.keys()]
      .slice(1)
      .filter((shard) => remaining(shard).length < majority(this.#row(shard).length));
    for (const name of lists.keys()) {
      const [shard, key = ''] = name.split('/');
      for (const { id, process } of Number(shard) > 0 ? remaining(Number(shard)) : [])
        this.#lengths.set(`${id} ${name}`, process?.plain[Number(shard)]?.llen(key) ?? 0);
    }
    for (const peer of this.#lost) {
      if (how !== 'cut off') this.#end(peer);
      for (const other of how === 'cut off' ? peers.filter((one) => !this.wasLost(one)) : []) {
        network.cut(peer.id, other.id);
        network.cut(other.id, peer.id);
      }
    }
  }

  #return(how: string): void {
    this.#world.trace(() => 'the lost members return');
    this.#haveReturned = true;
    this.#world.network.heal();
    for (const peer of this.#lost) {
      if (how === 'destroyed') this.#world.join(peer.name);
      else this.#restart(peer);
    }
  }

  /** The crash comes before, during or after the start of the generation. */
  #crashSurvivor(): void {
    const { random, scheduler } = this.#world;
    const survivor = this.#world.peer(this.#records.get(1)?.id ?? 0);
    scheduler.after(random.around(random.pick([0, 30, 100])), () => {
      if (this.#world.isCalm) return;
      this.#world.trace(() => `the survivor ${survivor.id} crashes`);
      this.#hasCrashed = true;
      this.#end(survivor);
      scheduler.after(random.around(random.pick([20, 2_000])), () => this.#restart(survivor));
    });
  }

  #end(peer: Peer): void {
    peer.end(this.#world.random.pick(['kill', 'powerFailure'] as const));
    this.#world.network.ended(peer.id);
  }

  #restart(peer: Peer): void {
    if (peer.isAlive || peer.isGone) return;
    this.#world.start(peer);
    this.#world.network.started(peer.id);
  }

  #isReachable(peer: Peer): boolean {
    return peer.isAlive && (this.#haveReturned || !this.wasLost(peer));
  }

  /** One run of the command. Each process is surveyed at another time. */
  #operate(): void {
    const { random, scheduler, peers, isCalm } = this.#world;
    if (isCalm || (this.#haveReturned && this.#isOver)) return;
    const asked = random.pick(peers.filter((peer) => this.#isReachable(peer)));
    const decided = asked.process?.run?.network.members;
    const ids = [asked.id, ...(asked.process?.run?.network.connected.keys() ?? [])];
    const surveys: Survey[] = [];
    const tookMs = random.around(random.pick([2, 150]));
    for (const id of ids)
      scheduler.after(random.between(0, tookMs), () => surveys.push(...this.#survey(this.#world.peer(id))));
    scheduler.after(tookMs, () => {
      const plan = decided && surveys.length === ids.length ? this.#plan(decided, surveys) : undefined;
      if (plan === undefined) scheduler.after(ASK_EVERY_MS, () => this.#operate());
      else this.#request(plan, scheduler.now + PATIENCE_MS);
    });
  }

  #survey(peer: Peer): Survey[] {
    const { id, name, process } = peer;
    if (process === undefined || !this.#isReachable(peer)) return [];
    const shards = process.worker
      .status()
      .flatMap(({ shard, term, logEnd }) => (logEnd ? { ...logEnd, shard, term } : []));
    const connected = [...(process.run?.network.connected.keys() ?? [])];
    return shards.length < this.#world.swarm.shards ? [] : [{ id, name, mayVote: true, connected, shards }];
  }

  /** Abandons the keys of a shard only if all of its voters are lost. */
  #plan(decided: Configuration, surveys: readonly Survey[]): PlannedRecovery[] | undefined {
    const [asker] = surveys;
    if (asker === undefined || surveys.length < majority(decided.members.length)) return undefined;
    const hasCopy = (shard: number) =>
      surveys.some(({ shards }) => shards.some((copy) => copy.shard === shard && copy.hasCopy));
    const emptyShards = this.#doomed.filter(
      (shard) => !hasCopy(shard) && this.#row(shard).every((peer) => this.wasLost(peer)),
    );
    try {
      if (gapOf(decided, surveys, asker.name) !== undefined) return undefined;
      return planRecoveries(decided, surveys, emptyShards);
    } catch (error) {
      if (error instanceof HoldfastError) return undefined;
      throw error;
    }
  }

  #request(plan: readonly PlannedRecovery[], untilMs: number): void {
    const { scheduler, isCalm } = this.#world;
    if (isCalm || (this.#haveReturned && this.#isOver)) return;
    if (scheduler.now > untilMs) {
      this.#operate();
      return;
    }
    const leader = this.#world.leader(0);
    if (leader !== undefined && this.#isReachable(leader))
      leader.run(0, () => leader.process?.worker.change({ action: 'recoverShards', plan }));
    scheduler.after(ASK_EVERY_MS, () => this.#request(plan, untilMs));
  }

  /** Checks a committed configuration of shard 0. Without a further fault, each loss causes one recovery. */
  decided({ recoveries = [] }: Configuration): void {
    for (const record of recoveries) {
      const { shard, generation } = record;
      const before = this.#records.get(shard);
      if (before !== undefined && before.generation >= generation) continue;
      // A process that has only borrowed the shard can drop it before it learns that it is the survivor.
      const mayHaveDropped =
        before && !before.isEmpty && this.#row(shard).every(({ id }) => id !== before.id);
      const isNeeded = before === undefined ? this.#doomed.includes(shard) : mayHaveDropped === true;
      check(isNeeded || this.#hasCrashed, 'needless recovery', () => JSON.stringify(record));
      this.#records.set(shard, record);
    }
  }

  /** Checks regularly that a process has left each generation of which it knows the end. */
  watch(peer: Peer, process: Process): void {
    const { recoveries = [] } = process.run?.network.members ?? {};
    process.after(FENCE_MS, 'timers', () => {
      for (const { shard, generation } of recoveries) {
        const isFenced = generationIn(process, shard) >= generation;
        check(isFenced, 'fence', () => `${peer.id} stays in a generation of shard ${shard} that has ended`);
      }
      this.watch(peer, process);
    });
  }

  /** Whether a peer may have continued a previous generation. It then overestimates the freshness of its data. */
  wasLost(peer: Peer): boolean {
    return this.#lost.includes(peer);
  }

  /** Returns how many elements of a list must remain: all, unless a recovery has ended its generation. */
  keptOf(name: string): number {
    const record = this.#records.get(Number.parseInt(name, 10));
    if (record === undefined || generationOfKey(name) >= record.generation) return Number.POSITIVE_INFINITY;
    return record.generation === 1 ? (this.#lengths.get(`${record.id} ${name}`) ?? 0) : 0;
  }
}

/** Returns the generation of a shard that a process has reached. Its calls run in this one or in a later one. */
export function generationIn({ worker }: Process, shard: number): number {
  return generationOf(worker.driver(shard)?.raft.term ?? 0);
}

/** Returns the key that callers use in a generation. */
export function keyIn(generation: number, key: string): string {
  return generation === 0 ? key : `${key}@${generation}`;
}

/** The reverse of {@link keyIn}. */
export function generationOfKey(key: string): number {
  return Number(key.split('@')[1] ?? 0);
}

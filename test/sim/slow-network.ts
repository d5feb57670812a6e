/**
 * Schedules in which every round trip is longer than one of the default timers, and nothing else goes wrong.
 * They run each operation of a cluster once, and require that it ends (rule E13).
 */

import type { MemberChange } from '../../src/engine/member-requests.ts';
import { DELAY, TIMERS } from '../../src/raft/limits.ts';
import { decodeText } from '../../src/requests/reply-format.ts';
import { check } from './checkers/violation.ts';
import type { Peer } from './peer.ts';
import type { Random } from './random.ts';
import type { Swarm } from './swarm.ts';
import type { World } from './world.ts';

/**
 * Each one is above another timer: the heartbeat, the lease, the shortest and the longest election timeout, the
 * resignation of a leader, and the second after which requests are repeated.
 */
export const ROUND_TRIPS_MS = [60, 140, 350, 650, 800, 1_300] as const;
const SNAPSHOT_LOG_BYTES = 20_000;

export function slowNetwork(random: Random): Partial<Swarm> {
  const roundTripMs = random.pick(ROUND_TRIPS_MS);
  return {
    roundTripMs,
    timers: TIMERS,
    limits: {},
    snapshotLogBytes: SNAPSHOT_LOG_BYTES,
    peers: random.pick([3, 3, 5]),
    shards: random.pick([1, 1, 2]),
    clients: 1,
    pendingMax: 1,
    thinkMs: random.pick([200, 2_000]),
    valueBytes: 0,
    network: {
      loss: 0,
      duplication: 0,
      reorder: false,
      delayMs: random.pick([0.2, 5]),
      bytesPerMs: 100_000,
      queueBytesMax: 1e7,
      reconnectMs: 20,
      noticeMs: 400,
      resets: random.chance(0.5),
    },
    disk: { syncMs: random.pick([0.5, 5]), bytesPerMs: 100_000 },
    apply: { slowChance: 0, slowMs: 0 },
  };
}

/** Runs all operations, and returns the peers that run at the end. The network is then fast again. */
export async function requireProgress(world: World): Promise<Peer[]> {
  const operations = new Operations(world);
  await operations.start();
  await operations.balance();
  await operations.keepLeaders();
  await operations.transfer();
  await operations.restartWithSnapshot();
  await operations.changeMembers();
  await operations.replace();
  await operations.failOver();
  await operations.speedUp();
  return operations.running;
}

/** The operations of one schedule. Each one throws a violation if it does not end in time. */
class Operations {
  readonly #world: World;
  readonly #roundTripMs: number;
  readonly #shards: readonly number[];

  constructor(world: World) {
    this.#world = world;
    this.#roundTripMs = world.swarm.roundTripMs ?? 0;
    this.#shards = [...world.truths.keys()];
  }

  get running(): Peer[] {
    return this.#world.peers.filter(({ isAlive }) => isAlive);
  }

  /** The network is slow from the first message on, or becomes slow while the cluster runs. */
  async start(): Promise<void> {
    const world = this.#world;
    for (const peer of world.peers) world.start(peer);
    if (world.random.chance(0.5)) await world.run(2_000);
    world.network.latencyMs = this.#roundTripMs / 2;
    await world.run(world.scheduler.now + 5 * this.#roundTripMs);
    await this.#serve('the start');
  }

  /** A peer that has won both shards transfers one after 10 s (rule G5). That election is not a needless one. */
  async balance(): Promise<void> {
    const leaders = () => new Set(this.#shards.flatMap((shard) => this.#world.leader(shard) ?? []));
    const isBalanced = () => leaders().size === this.#shards.length;
    if (isBalanced()) return;
    await this.#until('the balancing of leaders', isBalanced, 15_000 + 40 * this.#roundTripMs);
    await this.#serve('the balancing of leaders');
  }

  /** A cluster that has adapted needs no further election, and its local reads have a known age. */
  async keepLeaders(): Promise<void> {
    const world = this.#world;
    const terms = () =>
      this.#shards.map((shard) => world.leader(shard)?.driver(shard)?.raft.status().term).join();
    const before = terms();
    await world.run(world.scheduler.now + DELAY.halfLifeMs);
    check(terms() === before, 'needless elections', () => `the terms rose from ${before} to ${terms()}`);
    for (const { id, process } of this.running) {
      const ageMs = (process?.now ?? 0) - Math.min(...(process?.freshness ?? []));
      check(ageMs < 500 + 5 * this.#roundTripMs, 'progress', () => `the data of ${id} is ${ageMs} ms old`);
    }
  }

  async transfer(): Promise<void> {
    const world = this.#world;
    const target = this.#follower();
    world.leader(0)?.run(0, (driver) => driver.transfer(target.id));
    await this.#until('a transfer', () => world.leader(0) === target);
    await this.#serve('a transfer');
  }

  /** A follower returns when the leader no longer has the entries that it lacks. */
  async restartWithSnapshot(): Promise<void> {
    const world = this.#world;
    const peer = this.#follower();
    const lastIndex = peer.driver(0)?.raft.status().lastIndex ?? 0;
    this.#kill(peer);
    const value = 'x'.repeat(SNAPSHOT_LOG_BYTES);
    await this.#until('a compaction', () => {
      const leader = world.leader(0);
      const { base, commit, last } = logOf(leader);
      if (commit === last)
        leader?.process?.clients[0]?.request(['SET', 'v', value], decodeText).catch(() => {});
      return base > lastIndex + 1;
    });
    this.#restart(peer);
    await this.#serve('a restart with a snapshot');
  }

  /** Adds a member, and removes any member, which may be a leader. */
  async changeMembers(): Promise<void> {
    const world = this.#world;
    const { name } = world.join(`p${world.peers.length + 1}`);
    await this.#change({ action: 'add', name });
    await this.#change({ action: 'remove', name: world.random.pick(this.running).name });
    await this.#serve('a change of the members');
  }

  /** A voter loses its data, and a new process takes its place. */
  async replace(): Promise<void> {
    const world = this.#world;
    const lost = this.#follower();
    this.#kill(lost);
    const successor = world.join(lost.name);
    await this.#until('a replacement', () => world.isSettled && successor.votes(0));
    await this.#serve('a replacement');
  }

  async failOver(): Promise<void> {
    const leader = this.#world.leader(0);
    if (leader !== undefined) this.#kill(leader);
    await this.#serve('a failover');
  }

  /** On a fast network, the timeouts return to their configured values. */
  async speedUp(): Promise<void> {
    const world = this.#world;
    world.network.latencyMs = 0;
    world.isCalm = true;
    const hosts = this.running.flatMap((peer) => this.#shards.flatMap((shard) => peer.driver(shard) ?? []));
    const haveShrunk = () => hosts.every(({ raft }) => raft.electionTimeoutMs === TIMERS.electionTimeoutMs);
    const halvings = Math.log2(DELAY.growthMax) + 1;
    await this.#until('the return to short timeouts', haveShrunk, halvings * DELAY.halfLifeMs);
  }

  /** Each running peer becomes ready, and then finishes a write and a linearizable read in each shard. */
  async #serve(after: string): Promise<void> {
    const world = this.#world;
    const isServed = (peer: Peer, shard: number) =>
      peer.driver(shard)?.isReady === true &&
      peer.driver(shard)?.raft.status().leader === world.leader(shard)?.id;
    const areReady = () => this.running.every((peer) => this.#shards.every((shard) => isServed(peer, shard)));
    await this.#until(`the wait for ready peers after ${after}`, areReady);
    const clients = this.running.flatMap(({ process }) => process?.clients ?? []);
    let left = clients.length;
    for (const client of clients) {
      const written = client.request(['INCR', 'served'], decodeText).then(() => client.barrier());
      written.then(() => left--).catch((error) => world.failed(new Error(`after ${after}: ${error}`)));
    }
    await this.#until(`a write or read after ${after}`, () => left === 0);
  }

  /** Repeats the request, as `store.members` does. */
  async #change(request: MemberChange): Promise<void> {
    const world = this.#world;
    await this.#until(`${request.action} of ${request.name}`, () => {
      const process = world.leader(0)?.process;
      let isDone = false;
      process?.enter('io', () => {
        isDone = process.worker.change(request).done;
      });
      return isDone && world.isSettled;
    });
  }

  /** A voter that does not lead shard 0. */
  #follower(): Peer {
    const world = this.#world;
    return world.random.pick(this.running.filter((peer) => peer.votes(0) && peer !== world.leader(0)));
  }

  #kill(peer: Peer): void {
    peer.end('kill');
    this.#world.network.ended(peer.id);
  }

  #restart(peer: Peer): void {
    this.#world.start(peer);
    this.#world.network.started(peer.id);
  }

  async #until(what: string, isDone: () => boolean, limitMs = 5_000 + 40 * this.#roundTripMs): Promise<void> {
    const world = this.#world;
    const endMs = world.scheduler.now + limitMs;
    world.trace(() => `waits for ${what}`);
    while (!isDone()) {
      const describe = () => `${what} does not end with round trips of ${this.#roundTripMs} ms`;
      check(world.scheduler.now < endMs, 'progress', describe);
      await world.run(world.scheduler.now + 100);
    }
  }
}

/** The start, the commit index and the end of a peer's log in shard 0. */
function logOf(peer: Peer | undefined): { base: number; commit: number; last: number } {
  const raft = peer?.driver(0)?.raft;
  const { commit = 0, lastIndex = 0 } = raft?.status() ?? {};
  return { base: raft?.base.index ?? 0, commit, last: lastIndex };
}

/** A cluster of processes that suffers random faults, while clients check what they see. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type PeerProcess, ProcessCluster } from '../support/processes.js';
import { SeededRandom } from '../support/random.js';
import { pickFault, type Target } from './faults.js';
import { type Failed, History, type Seen } from './history.js';
import { Machines } from './machines.js';
import { starve } from './starvation.js';

/** Options of a run. The same seed leads to the same faults at about the same times. */
export interface ChaosOptions {
  readonly seed: number;
  readonly seconds: number;
  /** Causes only faults that justify no election. */
  readonly harmless?: boolean;
  /** The only fault is a lack of processor time, in a cluster with four shards. */
  readonly starved?: boolean;
  /** Receives a line for each fault. */
  readonly log?: (line: string) => void;
}

/** Result of a run. */
export interface ChaosResult {
  readonly shards: number;
  readonly durable: boolean;
  /** Whether peers without directories were restarted one after the other, and nothing else happened. */
  readonly rolling: boolean;
  /** Whether networks, disks and clocks were disturbed, too. */
  readonly machines: boolean;
  readonly writes: number;
  readonly reads: number;
  readonly unknown: number;
  readonly refused: number;
  readonly faults: number;
  /** New terms in all shards. With `harmless`, each one is needless. */
  readonly elections: number;
  /** From the end of the last fault until every peer wrote and read every key again. */
  readonly healMs: number;
  /** Empty if all is well. */
  readonly violations: readonly string[];
}

/** Counters in different shards, if there are several. */
export const KEYS = ['{a}', '{b}', '{c}', '{d}'];
const NAMES = ['a', 'b', 'c'];
/** Small enough that snapshots are taken, sent and loaded all the time. */
const SNAPSHOT_LOG_BYTES = 30_000;
/** Lives longer than a run, also if a wall clock jumps. */
const LASTING = '{a}lasting';
const LASTING_MS = 600_000;
/** Must be gone at the end of a run, also if a wall clock went back. */
const BRIEF = '{a}brief';

/** One run. */
class Chaos {
  readonly history = new History();
  readonly #target: Target;
  readonly #random: SeededRandom;
  readonly #log: (line: string) => void;
  /** The faults of the moment, by peer. */
  readonly #busy = new Map<string, Promise<void>>();
  #starts = 0;
  faults = 0;

  constructor(
    target: Omit<Target, 'restart' | 'replaced'>,
    random: SeededRandom,
    log: (line: string) => void,
  ) {
    this.#target = { ...target, restart: (name) => this.#restart(name), replaced: Promise.resolve() };
    this.#random = random;
    this.#log = log;
  }

  get #cluster(): ProcessCluster {
    return this.#target.cluster;
  }

  /** Starts the clients of a peer. */
  async begin(name: string): Promise<void> {
    const peer = this.#cluster.peer(name);
    peer.onRecord = (record) => this.history.add(record as Seen | Failed);
    await peer.ask('startClients', { keys: KEYS, tag: `${name}${++this.#starts}`, width: 3 });
  }

  async #restart(name: string): Promise<void> {
    await this.#cluster.start(name);
    await this.begin(name);
  }

  /** Causes faults for a time, and waits until all are over. */
  async disturb(seconds: number): Promise<void> {
    const endMs = performance.now() + seconds * 1_000;
    while (performance.now() < endMs) {
      await sleep(100 + this.#random.below(700));
      // Mostly, a majority is left.
      if (this.#busy.size > 0 && !this.#random.once(3)) continue;
      const free = this.#cluster.names.filter((name) => !this.#busy.has(name));
      const count = this.#random.once(12) ? free.length : this.#random.once(4) ? 2 : 1;
      const first = this.#random.below(3);
      const [kind, fault] = pickFault(this.#target, this.#random);
      for (const at of free.slice(0, count).keys()) {
        const name = free[(first + at) % free.length] ?? '';
        const ms = this.#random.below(900);
        this.faults++;
        this.#log(`${kind} ${name} ${ms} ms`);
        this.#busy.set(
          name,
          fault(this.#target, name, ms).finally(() => this.#busy.delete(name)),
        );
      }
    }
    await Promise.all(this.#busy.values());
  }

  /** Writes and reads every key on every peer. Returns how long that took. */
  async heal(): Promise<number> {
    const beganMs = performance.now();
    const calls = this.#cluster.names.flatMap((name) =>
      KEYS.map(async (key) => {
        await this.#cluster.peer(name).ask('call', 'SET', `${key}healed`, name);
        await this.#cluster.peer(name).ask('call', 'GET', `${key}healed`);
      }),
    );
    await Promise.all(calls);
    return Math.round(performance.now() - beganMs);
  }

  /** Returns what is wrong with the expiry of keys. */
  async expiry(): Promise<string[]> {
    const { durable } = this.#target;
    const [a, b] = [this.#cluster.peer('a'), this.#cluster.peer('b')];
    await a.ask('call', 'SET', BRIEF, '', 'PX', '500');
    await sleep(1_000);
    const violations = (await b.ask('call', 'GET', BRIEF)) === null ? [] : [`${BRIEF} outlives its time`];
    // While all peers are down, only the wall clocks know the time.
    if (durable || (await b.ask('call', 'EXISTS', LASTING)) === 1) return violations;
    return [...violations, `${LASTING} expired early`];
  }

  /** Stops the clients and returns the lists of each peer. */
  async end(): Promise<Map<string, string[]>[]> {
    const peers = this.#cluster.names.map((name) => this.#cluster.peer(name));
    await Promise.all(peers.map((peer) => peer.ask('stopClients')));
    await this.#cluster.settled();
    return Promise.all(peers.map((peer) => listsOf(peer)));
  }
}

/** Returns the lists of all keys: from the memory of the peer, or by linearizable reads. */
export async function listsOf(
  peer: PeerProcess,
  how: 'local' | 'call' = 'local',
): Promise<Map<string, string[]>> {
  const lists = new Map<string, string[]>();
  for (const key of KEYS) {
    lists.set(key, await peer.ask<string[]>(how, 'LRANGE', `${key}list`, '0', '-1'));
  }
  return lists;
}

async function termsOf(peer: PeerProcess): Promise<number> {
  const { shards } = await peer.ask<{ shards: { term: number }[] }>('status');
  return shards.reduce((sum, { term }) => sum + term, 0);
}

/** Runs a cluster for `seconds` and checks everything that its clients saw. */
export async function runChaos({
  seed,
  seconds,
  harmless = false,
  starved = false,
  log = () => {},
}: ChaosOptions): Promise<ChaosResult> {
  const random = new SeededRandom(seed);
  // With several shards, transfers for balance would count as elections.
  const shards = harmless ? 1 : starved ? 4 : random.pick([1, 1, 3]);
  const durable = !random.once(3);
  const kind = { shards, durable, harmless, rolling: !harmless && !durable && random.once(2) };
  await using machines = Machines.areSupported() ? await Machines.open(NAMES) : undefined;
  const options = { shards, durable, snapshotLogBytes: SNAPSHOT_LOG_BYTES };
  await using cluster = await ProcessCluster.open(options, machines);
  const chaos = new Chaos({ ...kind, cluster, machines }, random, log);
  await cluster.peer('a').ask('call', 'SET', LASTING, '', 'PX', String(LASTING_MS));
  await Promise.all(cluster.names.map((name) => chaos.begin(name)));
  const firstTerms = await termsOf(cluster.peer('a'));
  const pids = NAMES.map((name) => cluster.peer(name).pid);
  await (starved ? starve(pids, seconds) : chaos.disturb(seconds));
  const healMs = await chaos.heal();
  const expiry = await chaos.expiry();
  const lists = await chaos.end();
  const digests = new Set(await cluster.settled());
  const { history, faults } = chaos;
  const violations = [...expiry, ...history.violations(lists[0] ?? new Map())];
  if (digests.size !== 1) violations.push(`the peers' digests differ: ${[...digests].join(', ')}`);
  if (new Set(lists.map((of) => JSON.stringify([...of]))).size !== 1) violations.push('the lists differ');
  const count = (kinds: readonly string[], of: readonly { kind: string }[]) =>
    of.filter(({ kind }) => kinds.includes(kind)).length;
  return {
    ...kind,
    machines: machines !== undefined,
    faults,
    healMs,
    violations,
    elections: (await termsOf(cluster.peer('a'))) - firstTerms,
    writes: count(['write'], history.seen),
    reads: count(['read', 'leased'], history.seen),
    unknown: count(['unknown'], history.failed),
    refused: count(['refused'], history.failed),
  };
}

/** The peers or workers of holdfast as the system under test. The callers run in their processes. */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ReadCounts } from '../../src/native/addon.ts';
import { freePort } from '../support/ports.ts';
import { type PeerProcess, ProcessCluster } from '../support/processes.ts';
import type { Machines } from './machines.ts';
import { COPIES, OWN_OPTIONS, Placement } from './placement.ts';
import { type ClientOptions, SECRET, type System } from './system.ts';

/** Keys in different shards, if there are several. */
const HEALED = ['{a}healed', '{b}healed', '{c}healed', '{d}healed'];
/** Small enough that snapshots are taken, sent and loaded all the time. */
const SNAPSHOT_LOG_BYTES = 30_000;
/** Lives longer than a run, also if a wall clock jumps. */
const LASTING = '{a}lasting';
const LASTING_MS = 600_000;
/** Must be gone at the end of a run, also if a wall clock went back. */
const BRIEF = '{a}brief';
const POLL_MS = 500;

/** Returns the values of `keys` by linearizable reads. They can be in several shards, so `MGET` is not possible. */
export function readKeys(peer: PeerProcess, keys: readonly string[]): Promise<(string | null)[]> {
  return Promise.all(keys.map((key) => peer.ask<string | null>('call', 'GET', key)));
}

/** The options of a cluster that differ between runs. */
interface Shape {
  readonly names: readonly string[];
  readonly shards: number;
  readonly durable: boolean;
  /** Whether each shard is only on some of the peers. */
  readonly isPartialMode: boolean;
  /** Whether the processes share one directory, and have no peers. */
  readonly workers: boolean;
}

/** A running cluster. */
export class Holdfast implements System {
  readonly setup: string;
  readonly durable: boolean;
  readonly placement: Placement | undefined;
  readonly #shards: number;
  readonly #hasCommitPages: boolean;
  readonly #cluster: ProcessCluster;
  readonly #machines: Machines | undefined;
  /** The last counts of each process, by shard. They are polled, because a killed process takes its counts with it. */
  readonly #reads = new Map<PeerProcess, ReadCounts[]>();
  /** A process that is starting or has ended cannot reply, and keeps its last count. */
  readonly #poll = setInterval(() => this.#countReads().catch(() => {}), POLL_MS);

  private constructor(shape: Shape, cluster: ProcessCluster, machines: Machines | undefined) {
    const { names, shards, durable, isPartialMode, workers } = shape;
    const copies = isPartialMode ? ` with ${COPIES} copies on ${names.length} peers` : '';
    const place = workers ? `${names.length} workers on one directory` : durable ? 'on disk' : 'in memory';
    this.setup = `${shards === 1 ? '1 shard' : `${shards} shards`}${copies}, ${place}`;
    this.durable = durable;
    this.placement = isPartialMode ? new Placement(cluster) : undefined;
    this.#shards = shards;
    this.#hasCommitPages = workers && process.platform === 'linux';
    this.#cluster = cluster;
    this.#machines = machines;
  }

  static async open(shape: Shape, machines: Machines | undefined): Promise<Holdfast> {
    const { isPartialMode, ...shared } = shape;
    const partialMode = isPartialMode && { copies: COPIES, own: OWN_OPTIONS };
    // The RESP server moves with the directory lock, and its clients must find it again.
    const resp = { port: shape.workers ? await freePort() : 0 };
    const options = { ...shared, ...partialMode, snapshotLogBytes: SNAPSHOT_LOG_BYTES, resp };
    const cluster = await ProcessCluster.open({ ...options, secret: SECRET }, machines);
    try {
      await cluster.peer('a').ask('call', 'SET', LASTING, '', 'PX', String(LASTING_MS));
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return new Holdfast(shape, cluster, machines);
  }

  get leaseReads(): number {
    return this.#sumOf('readLease');
  }

  get pageReads(): number | undefined {
    return this.#hasCommitPages ? this.#sumOf('commitPage') : undefined;
  }

  #sumOf(kind: keyof ReadCounts): number {
    return [...this.#reads.values()].flat().reduce((sum, counts) => sum + (counts[kind] ?? 0), 0);
  }

  async #countReads(): Promise<void> {
    const peers = this.#cluster.names.map((name) => this.application(name));
    await Promise.all(peers.map(async (peer) => this.#reads.set(peer, await peer.ask('readCounts'))));
  }

  application(name: string): PeerProcess {
    return this.#cluster.peer(name);
  }

  startClients(options: ClientOptions): Promise<void> {
    const localKeys = this.placement && (OWN_OPTIONS[options.peer]?.localKeys ?? []);
    return this.application(options.peer).ask('startClients', { ...options, localKeys });
  }

  start(name: string): Promise<void> {
    return this.#cluster.start(name);
  }

  async kill(name: string): Promise<void> {
    // Throws if the peer has crashed earlier, which the kill would hide.
    await this.application(name).ask('status');
    await this.application(name).kill();
  }

  async close(name: string): Promise<void> {
    await this.application(name).ask('close');
    await this.application(name).kill();
  }

  signal(name: string, signal: NodeJS.Signals): void {
    this.application(name).signal(signal);
  }

  async transfer(name: string): Promise<boolean> {
    const shards = Array.from({ length: this.#shards }, (_, shard) => shard);
    const moved = await Promise.all(shards.map((shard) => this.application(name).ask('transfer', shard)));
    return moved.includes(true);
  }

  async destroy(name: string): Promise<void> {
    while (!(await this.application(name).ask<boolean>('safeToStop'))) await sleep(20);
    await this.application(name).kill();
    if (this.#machines !== undefined) await this.#machines.loseDisk(name);
    else if (this.durable) rmSync(this.#cluster.dir(name), { recursive: true });
  }

  async terms(): Promise<number> {
    const { shards } = await this.application('a').ask<{ shards: { term: number }[] }>('status');
    return shards.reduce((sum, { term }) => sum + term, 0);
  }

  /** Writes and reads a key of each shard on each peer. */
  async heal(): Promise<void> {
    const calls = this.#cluster.names.flatMap((name) =>
      HEALED.map(async (key) => {
        await this.application(name).ask('call', 'SET', key, name);
        await this.application(name).ask('call', 'GET', key);
      }),
    );
    await Promise.all(calls);
  }

  read(keys: readonly string[]): Promise<(string | null)[]> {
    return readKeys(this.application('a'), keys);
  }

  /** Keys must expire on time, and all copies must have the same data. */
  async inspect(): Promise<string[]> {
    const [a, b] = [this.application('a'), this.application('b')];
    const problems: string[] = [];
    await this.#countReads();
    await a.ask('call', 'SET', BRIEF, '', 'PX', '500');
    await sleep(1_000);
    if ((await b.ask('call', 'GET', BRIEF)) !== null) problems.push(`${BRIEF} outlives its time`);
    // While all peers are down, only the wall clocks know the time.
    if (!this.durable && (await b.ask('call', 'EXISTS', LASTING)) !== 1)
      problems.push(`${LASTING} expired early`);
    if (this.placement !== undefined) return [...problems, ...(await this.placement.inspect())];
    const digests = new Set(await this.#cluster.settled());
    if (digests.size !== 1) problems.push(`the peers' digests differ: ${[...digests].join(', ')}`);
    return problems;
  }

  [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#poll);
    return this.#cluster[Symbol.asyncDispose]();
  }
}

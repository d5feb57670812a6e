/** A peer in its own process. It runs load on its store, or on a Redis, when the parent requests it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type OpenOptions, open, type Store } from 'holdfast';
import type { RedisOptions } from 'ioredis';
import { quantile } from '../statistics.js';
import { timeBlocks } from '../stopwatch.js';
import { keyOf, taken, ValueMaker } from '../workload.js';

/** Calls to run. `inFlight` is the number of concurrent calls. */
export interface Load {
  readonly calls: number;
  readonly inFlight: number;
}

/** The result of a {@link Load}. */
export interface LoadResult {
  readonly perSecond: number;
  readonly p50Us: number;
  readonly p99Us: number;
  /** Sum over all replies. */
  readonly sum: number;
}

/** The result of {@link BenchPeer.startCounting}. */
export interface Counted {
  readonly acknowledged: number;
  /** The longest time between two acknowledged writes since {@link BenchPeer.watchGaps}. */
  readonly longestGapMs: number;
}

/** The calls that holdfast and Redis have in common. */
interface Target {
  /** Resolves when two of the three copies have the value. */
  set(key: string, value: string): Promise<unknown>;
  incr(key: string): Promise<number>;
  /** Reads the copy on this machine. */
  readonly local: { get(key: string): string | null | Promise<string | null> };
}

/** Increments a counter until it is stopped. */
class Counting {
  readonly #store: Target;
  readonly #key: string;
  readonly #lanes: Promise<void>[];
  #acknowledged = 0;
  #lastMs = performance.now();
  #longestGapMs = 0;
  #stopped = false;
  #waiting: { readonly until: number; readonly done: () => void } | undefined;

  constructor(store: Target, key: string, inFlight: number) {
    this.#store = store;
    this.#key = key;
    this.#lanes = Array.from({ length: inFlight }, () => this.#lane());
  }

  watchGaps(): void {
    this.#lastMs = performance.now();
    this.#longestGapMs = 0;
  }

  /** Resolves when `count` more writes are acknowledged. */
  more(count: number): Promise<void> {
    return new Promise((done) => {
      this.#waiting = { until: this.#acknowledged + count, done };
    });
  }

  async stop(): Promise<Counted> {
    this.#stopped = true;
    await Promise.all(this.#lanes);
    return { acknowledged: this.#acknowledged, longestGapMs: this.#longestGapMs };
  }

  async #lane(): Promise<void> {
    while (!this.#stopped) {
      await this.#store.incr(this.#key);
      const now = performance.now();
      this.#longestGapMs = Math.max(this.#longestGapMs, now - this.#lastMs);
      this.#lastMs = now;
      this.#acknowledged++;
      if (this.#waiting !== undefined && this.#acknowledged >= this.#waiting.until) this.#waiting.done();
    }
  }
}

async function run({ calls, inFlight }: Load, call: (i: number) => Promise<number>): Promise<LoadResult> {
  const latenciesMs = new Float64Array(calls);
  let sum = 0;
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < calls) {
      const i = next++;
      const start = performance.now();
      const value = await call(i);
      sum = (sum + value) | 0;
      latenciesMs[i] = performance.now() - start;
    }
  };
  const start = performance.now();
  await Promise.all(Array.from({ length: inFlight }, lane));
  const seconds = (performance.now() - start) / 1_000;
  const us = (p: number): number => quantile(latenciesMs, p) * 1_000;
  return { perSecond: calls / seconds, p50Us: us(0.5), p99Us: us(0.99), sum };
}

/** The peer of this process. The parent can call its methods. */
class BenchPeer {
  readonly #values = new ValueMaker();
  #opened: Store | undefined;
  #redis: Target | undefined;
  #counting: Counting | undefined;

  async open(options: OpenOptions): Promise<void> {
    this.#opened = await open(options);
  }

  /** Writes to a Redis instead of a store. */
  async connectRedis(options: Pick<RedisOptions, 'sentinels' | 'name'>): Promise<void> {
    const { Redis } = await import('ioredis');
    const retries = { maxRetriesPerRequest: null, retryStrategy: () => 20, sentinelRetryStrategy: () => 20 };
    const primary = new Redis({ ...options, ...retries, failoverDetector: true, disconnectTimeout: 1 });
    const local = new Redis(retries);
    for (const client of [primary, local]) client.on('error', () => {}); // They connect again.
    await primary.ping();
    this.#redis = {
      set: async (key, value) => (await primary.pipeline().set(key, value).wait(1, 0).exec())?.length,
      incr: (key) => primary.incr(key),
      local,
    };
  }

  increment(key: string): Promise<number> {
    return this.#target.incr(key);
  }

  /** Resolves when the copy on this machine has the value. */
  async untilLocal(key: string, value: string): Promise<void> {
    while ((await this.#target.local.get(key)) !== value) await sleep(2);
  }

  /** Returns the name of the leader, or undefined if this peer knows none with a lease. */
  async leader(): Promise<string | undefined> {
    const { shards, name } = await this.#store.status();
    const leads = shards[0]?.role === 'leader';
    if (leads) return shards[0]?.leased ? name : undefined;
    return shards[0]?.leader;
  }

  /** Sets keys to 100-byte values. */
  write(load: Load): Promise<LoadResult> {
    const store = this.#target;
    return run(load, async (i) => Number(await store.set(keyOf(i), this.#values.make(i, load.inFlight))));
  }

  /** Runs linearizable reads of `keys` keys. */
  read(load: Load, keys: number): Promise<LoadResult> {
    const store = this.#store;
    return run(load, async (i) => taken(0, await store.get(keyOf(i % keys)), i));
  }

  /** Returns the nanoseconds of a synchronous read from one of `keys` keys. */
  readNow(mode: 'local' | 'leased', count: number, keys: number): number {
    const reads = this.#store[mode];
    let sum = 0;
    const block = (from: number, to: number): void => {
      for (let i = from; i < to; i++) sum = taken(sum, reads.get(keyOf(i % keys)), i);
    };
    timeBlocks(Math.floor(count / 5), block);
    return timeBlocks(count, block);
  }

  /** Starts to increment `key` continuously. */
  startCounting(key: string, inFlight: number): void {
    this.#counting = new Counting(this.#target, key, inFlight);
  }

  watchGaps(): void {
    this.#counted.watchGaps();
  }

  moreCounted(count: number): Promise<void> {
    return this.#counted.more(count);
  }

  stopCounting(): Promise<Counted> {
    return this.#counted.stop();
  }

  value(key: string): Promise<string | null> {
    return this.#store.get(key);
  }

  digest(): Promise<string> {
    return this.#store.digest();
  }

  /** Microseconds of CPU time of all threads of this process. */
  cpuUs(): number {
    const { user, system } = process.cpuUsage();
    return user + system;
  }

  /** Returns the index of the last applied entry, and of the last entry in the log. */
  async reached(): Promise<readonly [number, number]> {
    const { shards } = await this.#store.status();
    return [shards[0]?.applied ?? 0, shards[0]?.lastIndex ?? 0];
  }

  get #target(): Target {
    return this.#redis ?? this.#store;
  }

  get #store(): Store {
    if (this.#opened === undefined) throw new Error('the store is not open');
    return this.#opened;
  }

  get #counted(): Counting {
    if (this.#counting === undefined) throw new Error('nothing is being counted');
    return this.#counting;
  }
}

/** The methods that the parent can call. */
export type PeerCalls = Pick<BenchPeer, keyof BenchPeer>;

/** A request to the process. */
export interface PeerQuestion {
  readonly id: number;
  readonly method: keyof PeerCalls;
  readonly args: readonly unknown[];
}

/** The reply to a {@link PeerQuestion}. */
export interface PeerAnswer {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: string;
}

const peer = new BenchPeer();

async function answer({ id, method, args }: PeerQuestion): Promise<PeerAnswer> {
  const call: (...args: never[]) => unknown = peer[method];
  try {
    return { id, value: await call.apply(peer, args as never[]) };
  } catch (error) {
    return { id, error: error instanceof Error ? (error.stack ?? error.message) : String(error) };
  }
}

process.on('message', async (question: PeerQuestion) => {
  process.send?.(await answer(question));
});
process.on('disconnect', () => process.exit());

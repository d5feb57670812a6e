/** A cluster for a test: its peers in this process, each with its own workers, sockets and directory. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type OpenOptions, open, type Store } from 'holdfast';
import { freePort } from './ports.ts';

/** Returns a free loopback address. Each call returns another one. */
export async function freeAddress(): Promise<string> {
  return `127.0.0.1:${await freePort()}`;
}

/** Addresses for peers of these names. */
export async function freePeers(names: readonly string[]): Promise<Record<string, string>> {
  const peers: Record<string, string> = {};
  for (const name of names) peers[name] = await freeAddress();
  return peers;
}

/** Creates a directory for a test. `using` removes it at the end of the block. */
export function temporaryDirectory(): { path: string; remove(): void } & Disposable {
  const path = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
  const remove = () => removeTree(path);
  return { path, remove, [Symbol.dispose]: remove };
}

/** Child processes are killed in `onTestFinished`, which runs after `using`. Until then they can still create files. */
function removeTree(path: string, attempts = 10): void {
  try {
    rmSync(path, { recursive: true, force: true });
  } catch (error) {
    if (attempts === 1 || (error as NodeJS.ErrnoException).code !== 'ENOTEMPTY') throw error;
    removeTree(path, attempts - 1);
  }
}

/** How a {@link TestCluster} is opened. */
export interface ClusterOptions extends Omit<OpenOptions, 'name' | 'peers' | 'dir'> {
  names?: readonly string[];
  /** Whether peers have directories. Default: no. */
  durable?: boolean;
}

/** Peers of one cluster. */
export class TestCluster implements AsyncDisposable {
  readonly #options: ClusterOptions;
  readonly #peers: Record<string, string>;
  readonly #dir = temporaryDirectory();
  readonly #stores = new Map<string, Store>();

  private constructor(options: ClusterOptions, peers: Record<string, string>) {
    this.#options = options;
    this.#peers = peers;
  }

  /** Opens all peers. `releases`: other builds of the package, by the name of the peer. */
  static async open(
    options: ClusterOptions = {},
    releases: Readonly<Record<string, { open: typeof open }>> = {},
  ): Promise<TestCluster> {
    const names = options.names ?? ['a', 'b', 'c'];
    const cluster = new TestCluster(options, await freePeers(names));
    try {
      await Promise.all(names.map((name) => cluster.start(name, {}, releases[name])));
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  get names(): string[] {
    return Object.keys(this.#peers);
  }

  get stores(): Store[] {
    return [...this.#stores.values()];
  }

  /** Address of a peer. */
  address(name: string): string {
    return this.#peers[name] ?? '';
  }

  /** `host:port` of an open peer for Redis clients. The cluster needs the option `resp`. */
  respAddress(name: string): string {
    return `127.0.0.1:${this.store(name).respAddress?.port}`;
  }

  /** Directory of a peer. */
  dir(name: string): string {
    return join(this.#dir.path, name);
  }

  /** The options with which a peer is opened. */
  options(
    name: string,
  ): Omit<OpenOptions, 'peers' | 'dir'> & { peers: Record<string, string>; dir?: string } {
    const { names: _, durable, ...rest } = this.#options;
    const dir = durable ? { dir: this.dir(name) } : {};
    return { name, peers: this.#peers, ...dir, ...rest };
  }

  store(name: string): Store {
    const store = this.#stores.get(name);
    if (store === undefined) throw new Error(`peer ${name} is not open`);
    return store;
  }

  /** Opens a peer that is not open. `undefined` in `more` omits an option. `release`: another build of the package. */
  async start(name: string, more: OpenOptions = {}, release = { open }): Promise<Store> {
    const given = Object.entries({ ...this.options(name), ...more }).filter(
      ([, value]) => value !== undefined,
    );
    const store = await release.open(Object.fromEntries(given));
    this.#stores.set(name, store);
    return store;
  }

  /** Closes a peer in order. */
  async stop(name: string): Promise<void> {
    await this.store(name).close();
    this.#stores.delete(name);
  }

  /** The peer that leads a shard; waits until there is one. */
  async leader(shard = 0): Promise<Store> {
    for (;;) {
      for (const store of this.stores) {
        const { shards } = await store.status();
        if (shards[shard]?.hasLeaderLease) return store;
      }
      await sleep(5);
    }
  }

  /** The peers that do not lead a shard. */
  async followers(shard = 0): Promise<Store[]> {
    const leader = await this.leader(shard);
    return this.stores.filter((store) => store !== leader);
  }

  /** Waits until all peers have applied the same entries, and returns their digests, which must be equal. */
  async settled(): Promise<string[]> {
    for (; ; await sleep(5)) {
      const indexes = await this.#commonIndexes();
      if (indexes === undefined) continue;
      const digests = await Promise.all(this.stores.map((store) => store.digest()));
      // A leader can append an entry without any request, such as an eviction.
      if (new Set(digests).size === 1 || indexes === (await this.#commonIndexes())) return digests;
    }
  }

  /** Returns the last index of each shard, if all peers have applied it. */
  async #commonIndexes(): Promise<string | undefined> {
    const statuses = await Promise.all(this.stores.map((store) => store.status()));
    const applied = statuses.map(({ shards }) => shards.map((shard) => shard.applied).join());
    const last = statuses.map(({ shards }) => shards.map((shard) => shard.lastIndex).join());
    return new Set([...applied, ...last]).size === 1 ? applied[0] : undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.stores.map((store) => store.close()));
    this.#dir.remove();
  }
}

/** Rolling replacements under load that alternate between two releases. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { HoldfastError, StoreStatus } from 'holdfast';
import { blocking } from '../../differential/families/blocking.js';
import { FAMILIES } from '../../differential/families/index.js';
import { Generator } from '../../differential/generate.js';
import { type HammerResult, ProcessCluster } from '../../support/processes.js';
import { SeededRandom } from '../../support/random.js';
import type { Builds } from './builds.js';

/** How a process ends. `lose` also removes its directory. */
const ENDS = ['close', 'kill', 'lose'] as const;
/** Errors with which Redis also replies to invalid random requests. */
const REPLIES = /^(ERR|WRONGTYPE|NOGROUP|BUSYGROUP|BUSYKEY|INVALIDOBJ|CROSSSLOT)$/;
/** Between two transactions of a caller. The test release is not optimized, and must be able to catch up. */
const PAUSE_MS = 20;
/** Random requests after each replacement. */
const REQUESTS = 100;

/** Options of {@link roll}. */
export interface RollingOptions {
  /** Replacements that change the release. Those for the final upgrade are added. */
  readonly replacements: number;
  readonly seed: number;
  /** A write that only the next release has. Default: `NEXTSET`. */
  readonly newCommand?: string;
  readonly log?: (line: string) => void;
}

/**
 * Alternates the releases, then deploys the next one and raises the version. Returns the number of acknowledged
 * transactions. Rejects if a call fails, a write is lost or repeated, or peers differ.
 */
export async function roll(builds: Builds, options: RollingOptions): Promise<number> {
  const shared = { release: builds.present, shards: 2, snapshotLogBytes: 256 * 1024 };
  await using cluster = await ProcessCluster.open(shared);
  return await new Deployment(cluster, builds, options).run();
}

class Deployment {
  readonly #cluster: ProcessCluster;
  readonly #builds: Builds;
  readonly #options: RollingOptions;
  readonly #random: SeededRandom;
  readonly #requests: Generator;
  readonly #releases = new Map<string, keyof Builds>();
  #acknowledged = 0;
  #replaced = 0;

  constructor(cluster: ProcessCluster, builds: Builds, options: RollingOptions) {
    this.#cluster = cluster;
    this.#builds = builds;
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
    this.#requests = new Generator(
      this.#random,
      FAMILIES.filter((family) => family !== blocking),
    );
  }

  async run(): Promise<number> {
    const { names } = this.#cluster;
    const isNext = (name: string) => this.#releases.get(name) === 'next';
    for (const name of names) await this.#startLoad(name);
    while (this.#replaced < this.#options.replacements) {
      const name = this.#random.pick(names);
      await this.#replace(name, isNext(name) ? 'present' : 'next');
    }
    await this.#check(1);
    for (const name of names) await this.#startLoad(name);
    for (const name of names) if (!isNext(name)) await this.#replace(name, 'next');
    assert.equal(await this.#cluster.peer('a').ask('upgrade'), 2);
    await this.#replace('b', 'next');
    return this.#check(2);
  }

  async #replace(name: string, release: keyof Builds): Promise<void> {
    const end = ENDS[this.#replaced++ % ENDS.length];
    this.#options.log?.(
      `${this.#replaced}: ${end} ${name}, start the ${release} release (${this.#acknowledged} checked)`,
    );
    const peer = this.#cluster.peer(name);
    while (!(await peer.ask('safeToStop'))) await sleep(20);
    await this.#stopLoad(name);
    if (end === 'close') await peer.ask('close');
    await peer.kill();
    if (end === 'lose') rmSync(this.#cluster.dir(name), { recursive: true });
    await this.#cluster.start(name, this.#builds[release]);
    this.#releases.set(name, release);
    await this.#startLoad(name);
    await this.#sendRequests(name);
  }

  async #sendRequests(name: string): Promise<void> {
    const call = (request: readonly unknown[], allowed: RegExp) =>
      this.#cluster
        .peer(name)
        .ask('call', ...request)
        .catch(({ code, message }: HoldfastError) =>
          assert.match(code, allowed, `${request}: ${code} ${message}`),
        );
    const requests = Array.from({ length: REQUESTS }, () => this.#requests.next());
    const kept = requests.filter(([command]) => !/^(FLUSH|SWAPDB)/i.test(String(command)));
    await Promise.all(kept.map((request) => call(request, REPLIES)));
    if (this.#releases.get(name) === 'next')
      await call([this.#options.newCommand ?? 'NEXTSET', 'new', name], /^VERSION$/);
  }

  #startLoad(name: string): Promise<void> {
    const tag = `${name}${this.#acknowledged}`;
    return this.#cluster
      .peer(name)
      .ask('startHammer', { key: `{${name}}n`, list: `{${name}}ids`, width: 4, pauseMs: PAUSE_MS, tag });
  }

  async #stopLoad(name: string): Promise<void> {
    const { acknowledged, unknown, refused } = await this.#cluster.peer(name).ask<HammerResult>('stopHammer');
    const [failed] = [...unknown, ...refused];
    assert.equal(failed, undefined, `a call has failed: ${failed}`);
    const peer = this.#cluster.peer(name);
    const stored = await peer.ask<string[]>('call', 'LRANGE', `{${name}}ids`, 0, -1);
    assert.deepEqual(stored.sort(), acknowledged.sort(), 'a write is lost or repeated');
    // Only the counter remains, so that digests and snapshots take the same time in each round.
    await peer.ask('call', 'DEL', `{${name}}ids`);
    this.#acknowledged += acknowledged.length;
  }

  /** Ends the load. Returns the number of acknowledged transactions. */
  async #check(version: number): Promise<number> {
    const { names } = this.#cluster;
    for (const name of names) await this.#stopLoad(name);
    assert.equal(new Set(await this.#cluster.settled()).size, 1, 'the keys of the peers differ');
    const peer = this.#cluster.peer('c');
    assert.equal((await peer.ask<StoreStatus>('status')).version.current, version);
    assert.equal(await peer.ask('call', 'GET', 'new'), version === 1 ? null : 'b');
    let counted = 0;
    for (const name of names) counted += Number(await peer.ask('call', 'GET', `{${name}}n`));
    assert.equal(counted, this.#acknowledged, 'a write is lost or repeated');
    return counted;
  }
}

/** Real processes that open the same directory. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { OpenOptions, StoreStatus } from 'holdfast';
import { expect, vi } from 'vitest';
import { buildFaultLibrary } from '../../chaos/machines.ts';
import { freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { assertEachWriteOnce, type HammerResult, PeerProcess } from '../../support/processes.ts';

export const SOON = { timeout: 15_000, interval: 10 } as const;

/**
 * With `logBytes` as `snapshotLogBytes`, one write of `valueBytes` causes exactly one snapshot. A request over 120 KiB would be
 * split (rule X6). A first snapshot could then fall between its parts, and a second one would soon replace it.
 */
export const ONE_SNAPSHOT = { logBytes: 100_000, valueBytes: 110_000 } as const;

/** The processes of one directory. */
export class Workers implements AsyncDisposable {
  readonly dir: string;
  /** The processes that were started, and were neither killed nor closed. */
  readonly running = new Set<PeerProcess>();
  readonly #all: PeerProcess[] = [];
  readonly #options: OpenOptions;
  readonly #temporary = temporaryDirectory();

  /** @param folder - The name of the data directory inside a temporary one. */
  constructor(options: OpenOptions = {}, folder = 'data') {
    this.#options = options;
    this.dir = join(this.#temporary.path, folder);
  }

  /** Starts a process that has not called `open()` yet. `prefix` is a command that runs it. */
  spawn(prefix: readonly string[] = []): PeerProcess {
    const worker = new PeerProcess(this.#temporary.path, prefix);
    this.#all.push(worker);
    return worker;
  }

  async start(own: OpenOptions = {}, worker = this.spawn()): Promise<PeerProcess> {
    await worker.ask('open', { ...this.#options, ...own, dir: this.dir });
    this.running.add(worker);
    return worker;
  }

  /** Like {@link start}. After `delaySyncs`, each sync of the process takes `ms` longer. Needs Linux. */
  async startWithFaultyDisk(
    own: OpenOptions = {},
  ): Promise<{ worker: PeerProcess; delaySyncs(ms: number): void }> {
    const library = join(this.#temporary.path, 'faulty-system.so');
    const faults = join(this.#temporary.path, 'faults');
    buildFaultLibrary(library);
    writeFileSync(faults, Int32Array.of(0, 0));
    const worker = await this.start(own, this.spawn(['env', `LD_PRELOAD=${library}`, `FAULTS=${faults}`]));
    // Truncating the file would end the process, which has mapped it.
    return { worker, delaySyncs: (ms) => writeFileSync(faults, Int32Array.of(ms), { flag: 'r+' }) };
  }

  /** Starts processes that call `open()` at the same moment. */
  async startTogether(count: number): Promise<PeerProcess[]> {
    const workers = Array.from({ length: count }, () => this.spawn());
    await Promise.all(workers.map((worker) => worker.ask('hasLock')));
    return Promise.all(workers.map((worker) => this.start({}, worker)));
  }

  /** Waits until exactly one running process has the lock, and returns it. */
  withLock(): Promise<PeerProcess> {
    return vi.waitFor(async () => {
      const workers = [...this.running];
      const locks = await Promise.all(workers.map((worker) => worker.ask<boolean>('hasLock')));
      expect(locks.filter(Boolean)).toHaveLength(1);
      return workers[locks.indexOf(true)] as PeerProcess;
    }, SOON);
  }

  async end(worker: PeerProcess, how: 'close' | 'kill'): Promise<void> {
    this.running.delete(worker);
    await (how === 'kill' ? worker.kill() : worker.ask('close'));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map((worker) => worker.kill()));
    this.#temporary.remove();
  }
}

/** Returns the directories of the members a, b and c, without any process. */
export async function threeMembers() {
  const peers = await freePeers(['a', 'b', 'c']);
  const options: OpenOptions = { peers, secret: 'a secret of the test' };
  const member = (name: string) => new Workers({ ...options, name });
  const all = { a: member('a'), b: member('b'), c: member('c') };
  const end = async () =>
    void (await Promise.all(Object.values(all).map((one) => one[Symbol.asyncDispose]())));
  return { ...all, options, peers, [Symbol.asyncDispose]: end };
}

/** Returns the status of shard 0. */
export async function firstShard(worker: PeerProcess): Promise<StoreStatus['shards'][number]> {
  return (await worker.ask<StoreStatus>('status')).shards[0] as StoreStatus['shards'][number];
}

/** Writes until `worker` has a snapshot with all earlier writes. The store needs a small `snapshotLogBytes`. */
export async function writeUntilSnapshot(worker: PeerProcess): Promise<void> {
  const { applied } = await firstShard(worker);
  await vi.waitFor(async () => {
    await worker.ask('setLong', 'filler', 100_000);
    expect((await firstShard(worker)).snapshotIndex).toBeGreaterThan(applied);
  }, SOON);
}

/** Lets `worker` write without a pause, until {@link expectEachWriteOnce}. */
export function startWriting(worker: PeerProcess): Promise<void> {
  return worker.ask('startHammer', {
    key: '{w}count',
    list: '{w}ids',
    width: 4,
    tag: worker.pid,
    pauseMs: 1,
  });
}

/** Waits until each of `writers` has had a further write applied. */
export async function untilAllWrite(writers: readonly PeerProcess[]): Promise<void> {
  const [first] = writers as [PeerProcess];
  const length = await first.ask<number>('call', 'LLEN', '{w}ids');
  await vi.waitFor(async () => {
    const ids = await first.ask<string[]>('call', 'LRANGE', '{w}ids', length, -1);
    for (const { pid } of writers) expect(ids.some((id) => id.startsWith(`${pid}:`))).toBe(true);
  }, SOON);
}

/** Stops the writes. None may have failed, and each one must have taken effect exactly once. */
export async function expectEachWriteOnce(writers: readonly PeerProcess[]): Promise<void> {
  const results = await Promise.all(writers.map((worker) => worker.ask<HammerResult>('stopHammer')));
  for (const worker of writers) {
    const ids = await worker.ask<string[]>('call', 'LRANGE', '{w}ids', 0, -1);
    const isOfWriter = (id: string) => writers.some(({ pid }) => id.startsWith(`${pid}:`));
    assertEachWriteOnce(ids.filter(isOfWriter), results);
    expect(await worker.ask('call', 'GET', '{w}count')).toBe(String(ids.length));
  }
}

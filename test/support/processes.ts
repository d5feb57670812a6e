/** Peers in processes of their own, which a test can kill, stop and start again. */

import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { HoldfastError, type OpenOptions, type StoreStatus } from 'holdfast';
import { freePeers, temporaryDirectory } from './cluster.ts';
import { type Failure, Script } from './script.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** What a hammer did; see `peer-process.mjs`. */
export interface HammerResult {
  readonly acknowledged: string[];
  readonly unknown: string[];
  readonly refused: string[];
  /** Longest time between two acknowledged writes. */
  readonly longestMs: number;
}

/**
 * Throws unless each writer has had a write acknowledged, and `stored` has all of those writes, and no id twice. Other ids
 * are allowed, because a write that was in flight at a kill may have taken effect.
 */
export function assertNothingLost(
  stored: readonly string[],
  writers: readonly Pick<HammerResult, 'acknowledged'>[],
): void {
  const lists = writers.map(({ acknowledged }) => acknowledged);
  assert(lists.length > 0 && lists.every((ids) => ids.length > 0), 'a writer has no acknowledged write');
  const distinct = new Set(stored);
  const lost = lists.flat().filter((id) => !distinct.has(id));
  assert(lost.length === 0, `${lost.length} acknowledged writes are lost, such as ${lost[0]}`);
  assert(distinct.size === stored.length, 'a write is repeated');
}

/** Like {@link assertNothingLost}, for hammers that were stopped. No call may have failed, and `stored` has no other ids. */
export function assertEachWriteOnce(stored: readonly string[], hammers: readonly HammerResult[]): void {
  const [failed] = hammers.flatMap(({ unknown, refused }) => [...unknown, ...refused]);
  assert(failed === undefined, `a call has failed: ${failed}`);
  assertNothingLost(stored, hammers);
  const { length } = hammers.flatMap(({ acknowledged }) => acknowledged);
  assert(stored.length === length, 'a stored write was never acknowledged');
}

/** The wait for a stopped process blocks the thread, so the time limit of a test cannot end it. */
const STOP_MS_MAX = 30_000;

/** Returns whether a process with this id exists. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

/** A process of `peer-process.mjs`. */
export class PeerProcess extends Script<Record<string, (...args: unknown[]) => unknown>> {
  readonly #closed = new Promise((resolve) => this.process.once('close', resolve));
  /** The acknowledged writes of all hammers in this process. Each is reported immediately, so this outlasts a kill. */
  readonly acknowledged: string[] = [];
  /** Receives the events of the process. */
  onRecord: (record: unknown) => void = () => {};

  /**
   * @param temporary - For what the process would have removed, had it not been killed.
   * @param prefix - Command that runs the process, with its first arguments.
   * @param release - Directory of the package that the process runs.
   */
  constructor(temporary: string, prefix: readonly string[] = [], release = ROOT) {
    const script = pathToFileURL(join(release, 'test/support/peer-process.mjs'));
    super(script, { prefix, env: { TMPDIR: temporary }, stdout: 'inherit' });
    this.process.on(
      'message',
      ({ records = [], acknowledged }: { records?: unknown[]; acknowledged?: string }) => {
        if (acknowledged !== undefined) this.acknowledged.push(acknowledged);
        for (const record of records) this.onRecord(record);
      },
    );
  }

  /** Like `call`, for a result of the type `T`. */
  ask<T = unknown>(method: string, ...args: unknown[]): Promise<T> {
    return this.call(method, ...args) as Promise<T>;
  }

  get pid(): number {
    return this.process.pid ?? Number.NaN;
  }

  /** See {@link sendSignal}. */
  signal(signal: NodeJS.Signals): void {
    sendSignal(this.process, signal);
  }

  /** Kills the process and waits until it is gone and all of its records have arrived. */
  async kill(): Promise<void> {
    await this.stop();
    await this.#closed;
  }

  protected override errorOf(_method: string, { code, message }: Failure): Error {
    return new HoldfastError(code as string, message);
  }
}

/** Sends a signal to a process. After SIGSTOP, none of its threads runs any more. */
export function sendSignal(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.kill(signal) && signal === 'SIGSTOP' && child.pid !== undefined) waitUntilStopped(child.pid);
}

/**
 * Blocks until all threads of a process have stopped. Linux passes SIGSTOP to one thread, which stops the others when it
 * is next scheduled. On a busy machine, the workers of a peer thus still reply for some milliseconds.
 */
function waitUntilStopped(pid: number): void {
  const runs = (thread: string) => /\) [RS] /.test(readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8'));
  for (const endMs = performance.now() + STOP_MS_MAX; performance.now() < endMs;) {
    try {
      if (!readdirSync(`/proc/${pid}/task`).some(runs)) return;
    } catch {
      // A thread can end between the two reads. Otherwise the process has ended, or the system has no `/proc`.
      if (!existsSync(`/proc/${pid}/task`)) return;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
  }
  throw new Error(`process ${pid} still runs ${STOP_MS_MAX} ms after SIGSTOP`);
}

/** Where the processes of a cluster run. Default: on this machine, and on its loopback. */
export interface Hosts {
  /** Addresses of the peers. */
  readonly peers: Record<string, string>;
  /** Directory of a peer. */
  dir(name: string): string;
  /** The command that runs a program on a host, without the program. */
  prefix(name: string): string[];
}

/** Options that all peers of a cluster are opened with. */
export interface SharedOptions extends Omit<OpenOptions, 'name' | 'peers' | 'dir' | 'on' | 'signal'> {
  /** Whether peers have directories. Default: yes. */
  durable?: boolean;
  /** Directory of the package that the peers run. Default: this one. */
  release?: string;
  /** The names of the peers. Default: a, b and c. */
  names?: readonly string[];
  /** Whether the peers discover each other in a list of addresses, and generate their member names. */
  discovery?: boolean;
  /** Whether the processes are not peers, but workers that share the host and the directory of the first name. */
  workers?: boolean;
  /** Further options of single peers, by name. */
  own?: Readonly<Record<string, OpenOptions>>;
}

const NAMES = ['a', 'b', 'c'];

/** A cluster of processes, by default three. */
export class ProcessCluster implements AsyncDisposable {
  readonly names: readonly string[];
  readonly #options: SharedOptions;
  readonly #peers: Record<string, string>;
  readonly #hosts: Hosts | undefined;
  readonly #dir = temporaryDirectory();
  readonly #processes = new Map<string, PeerProcess>();

  private constructor(options: SharedOptions, peers: Record<string, string>, hosts: Hosts | undefined) {
    this.names = options.names ?? NAMES;
    this.#options = options;
    this.#peers = peers;
    this.#hosts = hosts;
  }

  static async open(options: SharedOptions = {}, hosts?: Hosts): Promise<ProcessCluster> {
    const peers = hosts?.peers ?? (await freePeers(options.names ?? NAMES));
    const cluster = new ProcessCluster(options, peers, hosts);
    try {
      await Promise.all(cluster.names.map((name) => cluster.start(name)));
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  /** Names in the directory that the processes use for temporary files, and for their own directories. */
  get temporaryFiles(): string[] {
    return readdirSync(this.#dir.path);
  }

  peer(name: string): PeerProcess {
    const peer = this.#processes.get(name);
    if (peer === undefined) throw new Error(`peer ${name} was not started`);
    return peer;
  }

  address(name: string): string {
    return this.#peers[name] ?? '';
  }

  /** `host:port` of a running peer for Redis clients. The cluster needs the option `resp`. */
  async respAddress(name: string): Promise<string> {
    const status = await this.peer(name).ask<StoreStatus>('status');
    return status.peers.find((peer) => peer.name === status.name)?.resp?.address ?? '';
  }

  /** Returns the status of the first shard, as the peer `name` sees it. */
  async shard(name: string): Promise<StoreStatus['shards'][number]> {
    const [first] = (await this.peer(name).ask<StoreStatus>('status')).shards;
    if (first === undefined) throw new Error(`peer ${name} reports no shard`);
    return first;
  }

  /** Directory of a peer. */
  dir(name: string): string {
    const host = this.#hostOf(name);
    return this.#hosts?.dir(host) ?? join(this.#dir.path, host);
  }

  #hostOf(name: string): string {
    return this.#options.workers ? (this.names[0] ?? name) : name;
  }

  /** Starts a peer, again if it was killed. */
  async start(name: string, release = this.#options.release): Promise<void> {
    const peer = new PeerProcess(this.#dir.path, this.#hosts?.prefix(this.#hostOf(name)), release);
    this.#processes.set(name, peer);
    const { durable = true, discovery, workers, own, release: _, names: __, ...rest } = this.#options;
    const dir = durable ? { dir: this.dir(name) } : {};
    const options = { insecure: this.#hosts !== undefined, ...rest, ...own?.[name], ...dir };
    if (workers) await peer.ask('open', options);
    else if (discovery)
      await peer.ask(
        'open',
        { ...options, listen: this.address(name) },
        { listed: Object.values(this.#peers) },
      );
    else await peer.ask('open', { ...options, name, peers: this.#peers });
  }

  /** The name of a shard's leader, asked from `by`, which must be running. */
  async leader(by: string, shard = 0): Promise<string> {
    for (;;) {
      const status = await this.peer(by).ask<{ shards: { leader?: string }[] }>('status');
      const leader = status.shards[shard]?.leader;
      if (leader !== undefined) return leader;
      await sleep(10);
    }
  }

  /** Waits until the hosts of each shard have applied the same entries, and returns the digests of all peers. */
  async settled(): Promise<string[]> {
    for (;;) {
      const all = [...this.#processes.values()];
      const statuses = await Promise.all(all.map((peer) => peer.ask<StoreStatus>('status')));
      const places = statuses.flatMap(({ shards }) =>
        shards.flatMap(({ isHosted, applied, lastIndex }, shard) =>
          isHosted === false ? [] : [`${shard}:${applied}`, `${shard}:${lastIndex}`],
        ),
      );
      if (new Set(places).size === statuses[0]?.shards.length)
        return Promise.all(all.map((peer) => peer.ask<string>('digest')));
      await sleep(10);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#processes.values()].map((peer) => peer.kill()));
    this.#dir.remove();
  }
}

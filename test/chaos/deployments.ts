/**
 * Deploys the members of a cluster again and again, as a platform does that only waits for `open()` and `close()`. Clients in
 * all processes go on meanwhile. No call may fail, and the history must be linearizable.
 */
import { join } from 'node:path';
import { freeAddress, freePeers, temporaryDirectory } from '../support/cluster.js';
import { PeerProcess } from '../support/processes.js';
import { AT_OPEN, type Call, History, isOk } from './history.js';
import { readKeys } from './holdfast.js';
import { judge } from './judge.js';
import { NAMES, PERIOD_MS } from './system.js';

/** How the processes are replaced. */
export interface DeploymentKind {
  /** Whether each process has a directory. It is always a new and empty one. */
  readonly durable: boolean;
  /** Whether the new process opens, at a new address, before the old one closes. */
  readonly newFirst: boolean;
}

export const DEPLOYMENT_KINDS: readonly DeploymentKind[] = [false, true].flatMap((durable) =>
  [false, true].map((newFirst) => ({ durable, newFirst })),
);

/** Result of a run. */
export interface DeploymentResult {
  readonly calls: number;
  /** The longest time that a call, an `open()` or a `close()` took. */
  readonly longestCallMs: number;
  readonly longestOpenMs: number;
  readonly longestCloseMs: number;
  /** Empty if all is well. */
  readonly violations: readonly string[];
}

const SHARDS = 2;
const TICK_MS = 8;

/** The processes of one run. */
class Platform implements AsyncDisposable {
  readonly history = new History();
  readonly violations: string[] = [];
  readonly #kind: DeploymentKind;
  readonly #peers: Record<string, string>;
  readonly #dir = temporaryDirectory();
  readonly #all: PeerProcess[] = [];
  longestCloseMs = 0;

  constructor(kind: DeploymentKind, peers: Record<string, string>) {
    this.#kind = kind;
    this.#peers = peers;
  }

  async open(name: string): Promise<PeerProcess> {
    const peer = new PeerProcess(this.#dir.path);
    const tag = `${name}${this.#all.push(peer)}`;
    const dir = this.#kind.durable ? { dir: join(this.#dir.path, tag) } : {};
    await peer.ask('open', { name, peers: this.#peers, shards: SHARDS, snapshotLogBytes: 300_000, ...dir });
    peer.onRecord = (record) => this.history.add(record as Call);
    const place = NAMES.indexOf(name);
    await peer.ask('startClients', { peer: name, place, tag, periodMs: PERIOD_MS, tickMs: TICK_MS });
    return peer;
  }

  /** Like an HTTP server, the application ends its own calls before it closes the store. */
  async close(peer: PeerProcess): Promise<void> {
    await peer.ask('stopClients');
    const beganMs = performance.now();
    await peer.ask('close');
    this.longestCloseMs = Math.max(this.longestCloseMs, Math.round(performance.now() - beganMs));
    this.violations.push(...(await peer.ask<string[]>('unsafeCloses')));
    await peer.kill();
  }

  async replace(name: string, old: PeerProcess): Promise<PeerProcess> {
    if (!this.#kind.newFirst) return this.close(old).then(() => this.open(name));
    this.#peers[name] = await freeAddress();
    const next = await this.open(name);
    await this.close(old);
    return next;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map((peer) => peer.kill()));
    this.#dir.remove();
  }
}

function longestMs(calls: readonly Call[]): number {
  return Math.round(calls.reduce((most, call) => Math.max(most, call.endedMs - call.beganMs), 0));
}

/** Replaces all three members `deployments` times, one after the other. Rejects if `signal` is aborted. */
export async function runDeployments(
  kind: DeploymentKind,
  deployments: number,
  signal?: AbortSignal,
): Promise<DeploymentResult> {
  await using platform = new Platform(kind, await freePeers(NAMES));
  const running = await Promise.all(NAMES.map((name) => platform.open(name)));
  for (let i = 0; i < deployments; i++) {
    for (const [at, name] of NAMES.entries()) {
      signal?.throwIfAborted();
      running[at] = await platform.replace(name, running[at] as PeerProcess);
    }
  }
  await Promise.all(running.map((peer) => peer.ask('stopClients')));
  const { history, longestCloseMs } = platform;
  await history.finish((keys) => readKeys(running[0] as PeerProcess, keys));
  const { calls } = history;
  const failed = calls
    .filter((call) => !isOk(call))
    .map(({ way, peer, error }) => `${way} on ${peer}: ${error}`);
  const { verdict, violations, illegal } = await judge(history);
  const rejected =
    verdict === 'passed' ? [] : [`the history is ${verdict}; porcupine-rs rejects [${illegal}]`];
  return {
    calls: calls.length,
    longestCallMs: longestMs(calls.filter(({ way }) => way !== AT_OPEN)),
    longestOpenMs: longestMs(calls.filter(({ way }) => way === AT_OPEN)),
    longestCloseMs,
    violations: [...platform.violations, ...failed, ...violations, ...rejected],
  };
}

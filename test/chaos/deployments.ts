/**
 * Deploys the members of a cluster again and again, as a platform does that only waits for `open()` and `close()`. Clients in
 * all processes go on meanwhile. No call may fail, and the history must be linearizable.
 */
import { join } from 'node:path';
import { freeAddress, freePeers, temporaryDirectory } from '../support/cluster.js';
import { PeerProcess } from '../support/processes.js';
import { type Failed, History, type Seen } from './history.js';
import { KEYS, listsOf } from './run.js';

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

const NAMES = ['a', 'b', 'c'];
const SHARDS = 2;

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
    peer.onRecord = (record) => this.history.add(record as Seen | Failed);
    await peer.ask('startClients', { keys: KEYS, tag, width: 1 });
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

function longestMs(calls: readonly Seen[]): number {
  return Math.round(calls.reduce((most, call) => Math.max(most, call.endedMs - call.beganMs), 0));
}

/** Replaces all three members `deployments` times, one after the other. */
export async function runDeployments(kind: DeploymentKind, deployments: number): Promise<DeploymentResult> {
  await using platform = new Platform(kind, await freePeers(NAMES));
  const running = await Promise.all(NAMES.map((name) => platform.open(name)));
  for (let i = 0; i < deployments; i++) {
    for (const [at, name] of NAMES.entries())
      running[at] = await platform.replace(name, running[at] as PeerProcess);
  }
  await Promise.all(running.map((peer) => peer.ask('stopClients')));
  const { history, longestCloseMs } = platform;
  const lists = await listsOf(running[0] as PeerProcess, 'call');
  const failed = history.failed.map(({ kind, id, code }) => `the call ${id} failed with ${code} (${kind})`);
  return {
    calls: history.seen.length,
    longestCallMs: longestMs(history.seen.filter((call) => !call.includesOpen)),
    longestOpenMs: longestMs(history.seen.filter((call) => call.includesOpen)),
    longestCloseMs,
    violations: [...platform.violations, ...failed, ...history.violations(lists)],
  };
}

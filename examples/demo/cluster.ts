import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { HoldfastError } from 'holdfast';
import { saveDemoData } from './data.ts';
import type { PeerEvent, PeerOptions, PeerSettings, ShardView } from './messages.ts';
import { type PeerListener, PeerProcess } from './peer-process.ts';

export const PEER_NAMES = ['a', 'b', 'c'] as const;
export type PeerName = (typeof PEER_NAMES)[number];

/** The file with the demo's own data. */
export const DEMO_RDB = 'demo.rdb';

/** The state of a peer. */
export interface PeerView {
  name: PeerName;
  pid: number | undefined;
  state: 'starting' | 'running' | 'killed' | 'catching up';
  /** The last status of the peer. Empty before the first one. */
  shards: ShardView[];
}

// Stay below the ephemeral range, or an outgoing connection could take a restarting peer's port.
const PORT_MIN = 20_000;
const PORT_MAX = 30_000;
const PORT_TRIES_MAX = 100;

async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  try {
    server.listen(port, '127.0.0.1');
    await once(server, 'listening');
  } catch {
    return false;
  }
  server.close();
  await once(server, 'close');
  return true;
}

async function freeAddresses(): Promise<Record<PeerName, string>> {
  const ports = new Set<number>();
  for (let tries = 0; ports.size < PEER_NAMES.length; tries++) {
    if (tries === PORT_TRIES_MAX)
      throw new HoldfastError('IO', `no free ports from ${PORT_MIN} to ${PORT_MAX}`);
    const port = randomInt(PORT_MIN, PORT_MAX);
    if (await isFree(port)) ports.add(port);
  }
  const [a, b, c] = [...ports].map((port) => `127.0.0.1:${port}`) as [string, string, string];
  return { a, b, c };
}

/** Three peer processes with a temporary directory. */
export class DemoCluster {
  readonly dir: string;
  readonly #keep: boolean;
  readonly #shards: number;
  readonly #settings: PeerSettings;
  readonly #secret = randomBytes(32).toString('hex');
  readonly #listener: PeerListener;
  readonly #processes = new Map<PeerName, PeerProcess>();
  readonly #views = new Map<PeerName, PeerView>();
  readonly #disposeAtExit = () => this.#disposeNow();
  #peers: Promise<Record<PeerName, string>> | undefined;
  #disposed = false;

  /** `keep`: do not remove the directory. */
  constructor(options: { shards: number; keep: boolean; settings?: PeerSettings }, listener: PeerListener) {
    this.#shards = options.shards;
    this.#keep = options.keep;
    this.#settings = options.settings ?? {};
    this.#listener = listener;
    this.dir = mkdtempSync(join(tmpdir(), 'holdfast-demo-'));
    process.on('exit', this.#disposeAtExit);
  }

  /** Returns the `open()` options for joining this cluster. */
  async clusterOptions(): Promise<Pick<PeerOptions, 'peers' | 'secret' | 'shards'>> {
    this.#peers ??= freeAddresses();
    return { peers: await this.#peers, secret: this.#secret, shards: this.#shards };
  }

  /** Starts or restarts a peer. Resolves when it has caught up. */
  async start(name: PeerName): Promise<void> {
    if (this.#disposed) throw new HoldfastError('CLOSED', 'the demo has stopped');
    const restarted = this.#processes.has(name);
    const peer = new PeerProcess(name, {
      news: (news) => this.#receive(name, news),
      failed: (error) => {
        this.view(name).state = 'killed';
        this.#listener.failed(error, name);
      },
    });
    this.#processes.set(name, peer);
    const view: PeerView = { name, pid: peer.pid, state: restarted ? 'catching up' : 'starting', shards: [] };
    this.#views.set(name, view);
    await peer.call('open', {
      ...(await this.clusterOptions()),
      name,
      settings: this.#settings,
      dir: join(this.dir, name),
      orphanedDir: this.#keep ? undefined : this.dir,
    });
    // The peer may have been killed while its reply was in flight.
    if (view.state !== 'killed') view.state = 'running';
  }

  async startAll(): Promise<void> {
    await Promise.all(PEER_NAMES.map((name) => this.start(name)));
  }

  /** Returns `given` if set. Otherwise, writes the sample data to an RDB file and returns its path. */
  async rdbFile(given: string | undefined): Promise<string> {
    return given ?? saveDemoData(join(this.dir, DEMO_RDB));
  }

  peer(name: PeerName): PeerProcess {
    const peer = this.#processes.get(name);
    if (peer === undefined) throw new HoldfastError('NOT_READY', `peer ${name} was not started`);
    return peer;
  }

  view(name: PeerName): PeerView {
    return this.#views.get(name) ?? { name, pid: undefined, state: 'starting', shards: [] };
  }

  views(): PeerView[] {
    return PEER_NAMES.map((name) => this.view(name));
  }

  running(): PeerName[] {
    return PEER_NAMES.filter((name) => this.view(name).state === 'running');
  }

  /** Returns the leader of a shard in the highest term that a running peer knows. */
  leader(shard: number): { name: PeerName; term: number } | undefined {
    const shards = this.running().flatMap((name) =>
      this.view(name).shards.filter((seen) => seen.shard === shard),
    );
    const newest = shards.reduce<ShardView | undefined>(
      (best, seen) => (best === undefined || seen.term > best.term ? seen : best),
      undefined,
    );
    const name = PEER_NAMES.find((peer) => peer === newest?.leader);
    return name === undefined || newest === undefined ? undefined : { name, term: newest.term };
  }

  /** Kills a peer with SIGKILL and waits for it to exit. */
  async kill(name: PeerName): Promise<void> {
    this.view(name).state = 'killed';
    const peer = this.peer(name);
    peer.kill();
    await peer.ended();
  }

  /** Kills all peers and removes the directory, unless `keep` is set. */
  async dispose(): Promise<void> {
    this.#disposed = true;
    for (const peer of this.#processes.values()) peer.kill();
    await Promise.all([...this.#processes.values()].map((peer) => peer.ended()));
    this.#removeDir();
    process.off('exit', this.#disposeAtExit);
  }

  /** For the `exit` event, which allows only synchronous work. */
  #disposeNow(): void {
    for (const peer of this.#processes.values()) peer.kill();
    this.#removeDir();
  }

  #removeDir(): void {
    if (!this.#keep) rmSync(this.dir, { recursive: true, force: true, maxRetries: 10 });
  }

  #receive(name: PeerName, news: PeerEvent): void {
    if (news.type === 'status') this.view(name).shards = news.shards;
    this.#listener.news(news);
  }
}

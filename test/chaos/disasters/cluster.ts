/** One cluster between its restore and its disaster: its processes, their writes, and what their statuses report. */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { OpenOptions, StoreStatus } from 'holdfast';
import { native } from '../../../dist/native/addon.js';
import { shardOfSlot } from '../../../dist/requests/route.js';
import { freePeers } from '../../support/cluster.ts';
import { nowMs } from '../history.ts';
import type { Application, Platform } from '../platform.ts';
import { DEFECT } from '../run.ts';
import type { Access } from './archive.ts';
import { HostWatch } from './host-watch.ts';
import { Ledger } from './ledger.ts';

/** Longer than a failover, as the default is. A restore waits for six intervals of silence, so a longer one costs time. */
export const INTERVAL_MS = 500;
/** Each shard gets a snapshot about once a second, and a round deletes the objects of the previous one. */
const RETENTION_MS = 2_000;
/** Each process makes one write at a time in each shard, with this pause. */
const WRITE_PAUSE_MS = 40;
const STATUS_PAUSE_MS = 100;
const POLL_MS = 20;
/** Nothing takes this long unless it is stuck, even on a busy host. */
const PATIENCE_MS = 90_000;

/** The program that all clusters of a series run. */
export interface Kind {
  /** A single name means a store without `peers`. */
  readonly names: readonly string[];
  readonly durable: boolean;
  readonly options: Pick<OpenOptions, 'shards' | 'copies' | 'fsync'>;
}

/** What the clusters of a series share. */
export interface Site {
  readonly kind: Kind;
  readonly platform: Platform;
  /** The process of the S3 server, if there is one. */
  readonly serverPids: readonly number[];
  /** Receives the broken promises. */
  readonly violations: string[];
  readonly signal: AbortSignal;
}

/** A process. `isOpen` is false before `open()` has resolved, and after a kill. */
interface Instance extends Application {
  readonly dir: string;
  isOpen: boolean;
}

/** Returns the key of the list in a shard. */
function keyOf(shard: number, shards: number): string {
  for (let n = 0; ; n++) if (shardOfSlot(native.slotOf(`list:${n}`), shards) === shard) return `list:${n}`;
}

/** The processes of one cluster. It has its own ports, so that it never meets its predecessor. */
export class DoomedCluster {
  readonly site: Site;
  readonly access: Access;
  readonly host = new HostWatch();
  /** One for each shard, from {@link startLoad} on. */
  ledgers: readonly Ledger[] = [];
  /** The last status of any process. */
  status: StoreStatus | undefined;
  readonly #peers: Record<string, string>;
  readonly #keys: readonly string[];
  readonly #instances = new Map<string, Instance>();
  /** The times in which the archive could not be reached, or no process could upload. */
  readonly #outages: { readonly fromMs: number; untilMs: number }[] = [];
  /** Aborted by {@link kill}, which ends all waits for this cluster. */
  #life = new AbortController();

  private constructor(site: Site, access: Access, peers: Record<string, string>) {
    const { shards = 1 } = site.kind.options;
    this.site = site;
    this.access = access;
    this.#peers = peers;
    this.#keys = Array.from({ length: shards }, (_, shard) => keyOf(shard, shards));
  }

  /** Returns a cluster without processes. */
  static async create(site: Site, access: Access): Promise<DoomedCluster> {
    return new DoomedCluster(site, access, await freePeers(site.kind.names));
  }

  get isKilled(): boolean {
    return this.#life.signal.aborted;
  }

  instance(name: string): Application {
    const instance = this.#instances.get(name);
    if (instance === undefined) throw new Error(`peer ${name} was not started`);
    return instance;
  }

  /** Starts all processes, with the directories that they have had. Rejects as soon as one `open()` does. */
  async open(): Promise<void> {
    this.#life = new AbortController();
    await Promise.all(this.site.kind.names.map((name) => this.#start(name)));
  }

  /** Kills one process, and starts it again after `pauseMs`. */
  async restart(name: string, pauseMs: number): Promise<void> {
    await this.#kill(name);
    await this.sleep(pauseMs);
    await this.#start(name);
  }

  /** Kills all processes at once. */
  async kill(): Promise<void> {
    this.#life.abort();
    this.#sampleHost();
    await Promise.all([...this.#instances.keys()].map((name) => this.#kill(name)));
  }

  /** Closes all stores, and ends their processes. */
  async close(): Promise<void> {
    const instances = [...this.#instances.values()];
    for (const instance of instances) instance.isOpen = false;
    await Promise.all(instances.map(({ process }) => process.ask('close')));
    await this.kill();
  }

  deleteDirectories(): void {
    for (const { dir } of this.#instances.values()) rmSync(dir, { recursive: true, force: true });
  }

  /** Returns the list of each shard, which all processes must agree on. */
  async read(): Promise<string[][]> {
    const listsOf = ({ process }: Application) =>
      Promise.all(this.#keys.map((key) => process.ask<string[]>('call', 'LRANGE', key, 0, -1)));
    const all = await Promise.all([...this.#instances.values()].map(listsOf));
    if (new Set(all.map((lists) => JSON.stringify(lists))).size > 1)
      this.site.violations.push('the processes have restored different lists');
    return all[0] ?? [];
  }

  /** Each open process writes and reports its status from now on. `lists` is the result of {@link read}. */
  startLoad(lists: readonly string[][]): void {
    this.ledgers = lists.map((list) => new Ledger(list));
    for (const instance of this.#instances.values()) this.#load(instance);
    void (async () => {
      for (; !this.isKilled && !this.site.signal.aborted; await sleep(INTERVAL_MS / 2)) this.#sampleHost();
    })();
  }

  /** Runs `work`, during which the cluster cannot upload. The outage never ends if `work` rejects. */
  async duringOutage(work: () => Promise<void>): Promise<void> {
    const outage = this.beginOutage();
    await work();
    outage.untilMs = nowMs();
  }

  beginOutage(): { untilMs: number } {
    const outage = { fromMs: nowMs(), untilMs: Number.POSITIVE_INFINITY };
    this.#outages.push(outage);
    return outage;
  }

  /** The start of the first outage from which the uploads have not caught up yet, as far as a status has reported. */
  get behindSinceMs(): number | undefined {
    const reportedMs = Math.min(...this.ledgers.map((ledger) => ledger.reportedMs));
    return this.#outages.find(({ untilMs }) => untilMs > reportedMs)?.fromMs;
  }

  /** Rejects if the cluster is killed meanwhile. */
  async sleep(ms: number): Promise<void> {
    await sleep(ms, undefined, { signal: AbortSignal.any([this.#life.signal, this.site.signal]) });
  }

  /** Waits for a condition, which `what` describes. Rejects if the cluster is killed meanwhile, or is stuck. */
  async until(what: string, isMet: () => boolean): Promise<void> {
    for (const endMs = nowMs() + PATIENCE_MS; !isMet(); await this.sleep(POLL_MS))
      if (nowMs() > endMs)
        throw new Error(`waited ${PATIENCE_MS} ms until ${what}: ${JSON.stringify(this.status)}`);
  }

  async #start(name: string): Promise<void> {
    const { kind, platform } = this.site;
    const application = platform.spawn(name);
    const dir = this.#instances.get(name)?.dir ?? platform.newDir(application);
    const instance = { ...application, dir, isOpen: false };
    this.#instances.set(name, instance);
    const options: OpenOptions = {
      ...kind.options,
      ...(kind.names.length > 1 && { name, peers: this.#peers }),
      ...(kind.durable && { dir }),
      backup: { ...this.access.location, intervalMs: INTERVAL_MS, retentionMs: RETENTION_MS },
      openTimeoutMs: PATIENCE_MS,
    };
    await instance.process.ask('open', options, { sendsLog: true });
    this.#life.signal.throwIfAborted();
    platform.note(`${instance.tag} is open`);
    instance.isOpen = true;
    if (this.ledgers.length > 0) this.#load(instance);
  }

  async #kill(name: string): Promise<void> {
    const instance = this.#instances.get(name);
    if (instance === undefined) return;
    instance.isOpen = false;
    await instance.process.kill();
  }

  #sampleHost(): void {
    const pids = [...this.#instances.values()].map(({ process }) => process.pid);
    this.host.sample([pids, [process.pid], this.site.serverPids]);
  }

  #load(instance: Instance): void {
    const { tag, process } = instance;
    for (const [shard, ledger] of this.ledgers.entries()) {
      let number = 0;
      void this.#repeat(instance, WRITE_PAUSE_MS, async () => {
        const write = ledger.begin(`${tag}:${++number}`);
        const length = await process.ask<number>('call', 'RPUSH', this.#keys[shard], write.id);
        write.acknowledged = { atMs: nowMs(), length };
      });
    }
    void this.#repeat(instance, STATUS_PAUSE_MS, async () => {
      const askedMs = nowMs();
      const status = await process.ask<StoreStatus>('status');
      this.status = status;
      for (const shard of status.shards)
        this.ledgers[shard.shard]?.noteStatus(askedMs, status.backup?.lagMs, shard);
    });
  }

  /** A call can fail because of a fault. But its process must not end by itself, and its store must not shut down. */
  async #repeat(instance: Instance, pauseMs: number, call: () => Promise<void>): Promise<void> {
    const { platform, violations, signal } = this.site;
    for (; instance.isOpen && !signal.aborted; await sleep(pauseMs)) {
      await call().catch(({ code, message }) => {
        if (!instance.isOpen || signal.aborted) return;
        const text = `a call of ${instance.tag} has failed: ${code}: ${message}`;
        platform.note(text);
        if (code !== undefined && code !== 'EXIT' && !DEFECT.test(code)) return;
        violations.push(text);
        instance.isOpen = false;
      });
    }
  }
}

/** Processes that find each other by DNS, with or without names, each on a machine that no recent process has used. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { OpenOptions, StoreStatus } from 'holdfast';
import type { SeededRandom } from '../../support/random.ts';
import { nowMs } from '../history.ts';
import type { Machines } from '../machines.ts';
import type { Application, Platform } from '../platform.ts';
import { SECRET } from '../system.ts';
import { DNS_NAME, type HostRecord, type LateNameServer } from './late-dns.ts';
import type { MajorityLoss } from './losses.ts';

/** The default of the option `voters`. */
export const VOTERS = 3;
/** The machines for processes. An address is used again only after all the others. */
export const POOL = Array.from({ length: 24 }, (_, at) => `m${at + 1}`);

/** Keys in different shards, if there are several. */
const PROBES = ['{a}probe', '{b}probe', '{c}probe', '{d}probe'];
const POLL_MS = 50;
/** The names of named peers. */
const PODS = ['pod-0', 'pod-1', 'pod-2'];

const hostNameOf = (name: string | undefined) => (name === undefined ? DNS_NAME : `${name}.${DNS_NAME}`);

/** A process that the platform has started. */
export interface Instance extends Application {
  readonly machine: string;
  /** Undefined unless the peers are named. */
  readonly name: string | undefined;
  readonly dir: string | undefined;
  state: 'opening' | 'open' | 'closing' | 'closed' | 'killed';
}

/** What a {@link DiscoveredCluster} runs on. */
export interface Site {
  readonly platform: Platform;
  readonly machines: Machines;
  readonly nameServers: readonly LateNameServer[];
  readonly random: SeededRandom;
  /** Whether each process has a directory. */
  readonly durable: boolean;
  /** Whether `peers` has a host name for each of three names, as in a StatefulSet. */
  readonly isNamed: boolean;
  /** The options besides `peers`, `secret` and `dir`. */
  readonly options: OpenOptions;
  /** The time in which the cluster must have returned, after the last fault. */
  readonly patienceMs: number;
}

/** Returns the options with which a process finds its peers. */
function peersOptionsOf(name: string | undefined): OpenOptions {
  if (name === undefined) return { peers: `${DNS_NAME}:7600`, autoHeal: true };
  const peers = Object.fromEntries(PODS.map((pod) => [pod, `${hostNameOf(pod)}:7600`]));
  return { name, peers, listen: '0.0.0.0:7600' };
}

/** The processes of one round, and what has happened to them. */
export class DiscoveredCluster {
  readonly site: Site;
  /** All processes in the order of their start, including those that have ended. */
  readonly instances: Instance[] = [];
  /** Broken promises that a history does not show. */
  readonly violations: string[] = [];
  readonly losses: MajorityLoss[] = [];
  /** The durations of the steps in milliseconds, by their kind. */
  readonly times = new Map<string, number[]>();
  /** The number of processes that the platform keeps running. */
  size = VOTERS;
  /** The times from each fault until {@link recover}. Only then may calls fail. */
  readonly outages: { readonly fromMs: number; untilMs: number }[] = [];
  /** Set from the loss of a majority until {@link recover}. Meanwhile a rollout makes no step, and a close may be unsafe. */
  hasLostMajority = false;
  readonly #free = [...POOL];
  /** The starts and closes in progress. */
  readonly #changes = new Set<Promise<unknown>>();

  constructor(site: Site) {
    this.site = site;
  }

  /** The processes that the platform lists: all that run, also those that are not open yet. */
  get running(): Instance[] {
    return this.instances.filter(({ state }) => state !== 'closed' && state !== 'killed');
  }

  get open(): Instance[] {
    return this.instances.filter(({ state }) => state === 'open');
  }

  /** The records that DNS would have without any lag. */
  get records(): HostRecord[] {
    return this.running.map(({ name, machine }) => ({
      name: hostNameOf(name),
      host: this.site.machines.host(machine),
    }));
  }

  /** Lets the name servers catch up now. The caches of the running processes stay as they are. */
  refreshNameServers(): void {
    for (const server of this.site.nameServers) server.serve(this.records);
  }

  /** Runs a step, and adds its duration to {@link times}. */
  async timed(kind: string, step: () => Promise<unknown>): Promise<void> {
    this.site.platform.note(`--- ${kind}`);
    const beganMs = nowMs();
    await step();
    this.times.set(kind, [...(this.times.get(kind) ?? []), Math.round(nowMs() - beganMs)]);
  }

  /** Starts a process, and resolves when it is open or killed. With `durable`, it gets `oldDir` or else a new directory. */
  async start(oldDir?: string): Promise<Instance> {
    const { platform, machines, nameServers, random, durable, options } = this.site;
    const machine = this.#free.shift();
    if (machine === undefined) throw new Error(`more than ${POOL.length} processes run at once`);
    const application = platform.spawn('p', [
      ...machines.plainPrefix(machine),
      ...random.pick(nameServers).prefix,
    ]);
    const name = this.site.isNamed
      ? PODS.find((pod) => this.running.every((other) => other.name !== pod))
      : undefined;
    const dir = durable ? (oldDir ?? platform.newDir(application)) : undefined;
    const instance: Instance = { ...application, machine, name, dir, state: 'opening' };
    const place = this.instances.push(instance);
    platform.note(`${instance.tag} starts at ${machines.host(machine)}${oldDir ? ` with ${oldDir}` : ''}`);
    const all = { ...peersOptionsOf(name), secret: SECRET, ...options, ...(dir && { dir }) };
    await this.#change(instance, 'open', () => platform.open(instance, all, place));
    return instance;
  }

  /** Starts `count` processes at once. */
  startMany(count: number): Promise<Instance[]> {
    return Promise.all(Array.from({ length: count }, () => this.start()));
  }

  /** Closes processes at once. Those that were killed meanwhile are skipped. */
  async close(...instances: readonly Instance[]): Promise<void> {
    const closes = instances
      .filter(({ state }) => state === 'open')
      .map((instance) => {
        instance.state = 'closing';
        return this.#change(instance, 'closed', async () => {
          const unsafeCloses = await this.site.platform.close(instance);
          if (!this.hasLostMajority) this.violations.push(...unsafeCloses);
          if (instance.state !== 'killed') this.#free.push(instance.machine);
        });
      });
    await Promise.all(closes);
  }

  /** Runs `work`, after which `instance` has the state `next`. Only a kill excuses an error. */
  async #change(instance: Instance, next: Instance['state'], work: () => Promise<void>): Promise<void> {
    const change = work().then(
      () => {
        if (instance.state !== 'killed') instance.state = next;
      },
      (error) => {
        if (instance.state !== 'killed')
          throw new Error(
            `${instance.tag} has failed while ${instance.state}: ${error.code}: ${error.message}`,
          );
      },
    );
    this.#changes.add(change);
    await change.finally(() => this.#changes.delete(change));
  }

  /** Must be called before each fault. */
  beginOutage(): void {
    this.outages.push({ fromMs: nowMs(), untilMs: Number.POSITIVE_INFINITY });
  }

  /** Kills processes at once. */
  async kill(instances: readonly Instance[]): Promise<void> {
    this.beginOutage();
    this.site.platform.note(`kill of ${instances.map(({ tag, state }) => `${tag} (${state})`).join(', ')}`);
    for (const instance of instances) instance.state = 'killed';
    await Promise.all(instances.map(({ process }) => process.kill()));
    this.#free.push(...instances.map(({ machine }) => machine));
  }

  /** Returns the running processes that have a vote, as `witness` sees it. */
  async voters(witness: Instance): Promise<Instance[]> {
    const { peers } = await witness.process.ask<StoreStatus>('status');
    const addresses = peers.filter(({ hasVote }) => hasVote).map(({ address }) => address);
    return this.running.filter(({ machine }) =>
      addresses.includes(`${this.site.machines.host(machine)}:7600`),
    );
  }

  /** Starts processes until {@link size} of them stay, and resolves when no start or close is in progress. */
  async replenish(): Promise<void> {
    const staying = this.running.filter(({ state }) => state !== 'closing');
    await Promise.all([this.startMany(Math.max(0, this.size - staying.length)), ...this.#changes]);
  }

  /** Resolves when {@link size} processes are open, all of them can write, and all votes are on running processes. */
  async recover(): Promise<void> {
    await this.replenish();
    await this.#until((one) => this.#whyUnsound(one));
    this.hasLostMajority = false;
    for (const outage of this.outages) outage.untilMs = Math.min(outage.untilMs, nowMs());
    if (this.open.length === this.size) return;
    await this.close(...this.open.slice(0, -this.size));
    await this.#until((one) => this.#whyUnsound(one));
  }

  /** Resolves when each open process has completed a write in each shard. */
  untilWritable(): Promise<void> {
    return this.#until((one) => this.#whyUnwritable(one));
  }

  /** Waits until `problemOf` finds nothing in any open process. */
  async #until(problemOf: (instance: Instance) => Promise<string | undefined>): Promise<void> {
    const { patienceMs } = this.site;
    for (const endMs = nowMs() + patienceMs; ; await sleep(POLL_MS)) {
      const problem = (await Promise.all(this.open.map(problemOf))).find(Boolean);
      if (problem === undefined) return;
      if (nowMs() > endMs)
        throw new Error(`the cluster has not returned within ${patienceMs} ms: ${problem}`);
    }
  }

  async #whyUnwritable({ tag, process }: Instance): Promise<string | undefined> {
    const writes = await Promise.allSettled(PROBES.map((key) => process.ask('call', 'SET', key, tag)));
    const failed = writes.find((write) => write.status === 'rejected');
    return failed && `${tag} cannot write: ${failed.reason.message}`;
  }

  async #whyUnsound(instance: Instance): Promise<string | undefined> {
    const { tag, process } = instance;
    const unwritable = await this.#whyUnwritable(instance);
    if (unwritable !== undefined) return unwritable;
    const { peers } = await process.ask<StoreStatus>('status');
    const voters = peers.filter(({ hasVote }) => hasVote);
    if (voters.length !== VOTERS || !voters.every(({ isConnected }) => isConnected))
      return `${tag} sees the voters ${JSON.stringify(voters)}`;
    // The status has the voters of shard 0, and the other shards follow later.
    return (await process.ask('safeToStop')) ? undefined : `${tag} is not safe to stop`;
  }
}

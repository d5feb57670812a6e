/** One round: a system suffers random faults while callers record what they see, and then both checkers judge it. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { SeededRandom } from '../support/random.ts';
import { type Fault, pickFault, type Target } from './faults.ts';
import { type Call, History, isServed, nowMs } from './history.ts';
import { Holdfast } from './holdfast.ts';
import { type Judgement, judge, worstOf } from './judge.ts';
import { Machines } from './machines.ts';
import { type Placement, pickChanges } from './placement.ts';
import { Sentinel } from './sentinel.ts';
import { starve } from './starvation.ts';
import { NAMES, PARTIAL_MODE_NAMES, PERIOD_MS, type System, WORKER_NAMES } from './system.ts';

export const TARGETS = ['holdfast', 'sentinel'] as const;

/** With more than three machines, ticks are longer, so that the calls of all machines together are as frequent. */
const TICK_MS = 4;
/** A round fails if the end of its faults, the recovery and the last reads take longer than this. */
const OVERTIME_MS = 180_000;
/** A time without faults, in which followers can obtain read leases again. */
const CALM_MS = 1_500;
/** The longest time between the end of a move and the next change of the members. */
const CHANGE_PAUSE_MS = 500;
/** The errors of calls that no fault explains. After `FAULTED`, a restart would hide that the store has shut itself down. */
export const DEFECT = /^(FAULTED|CORRUPT|WRONGTYPE|TypeError|RangeError|ReferenceError)\b/;

/** Options of a round. The same seed leads to the same kinds of faults, but their timing is real and differs. */
export interface RoundOptions {
  readonly seed: number;
  readonly seconds: number;
  readonly target?: (typeof TARGETS)[number];
  /** Causes only faults that justify no election. */
  readonly harmless?: boolean;
  /** The only fault is a lack of processor time, in a cluster with four shards. */
  readonly starved?: boolean;
  /** Spreads four shards over five peers, and changes the members during the faults, so that shards move. */
  readonly moves?: boolean;
  /** Runs four workers on one directory instead of three peers. */
  readonly workers?: boolean;
  /** Records reads of `store.local` as if they were linearizable, so the round should fail. */
  readonly localReads?: boolean;
  /** Causes these faults instead of random ones. */
  readonly script?: (cause: Cause) => Promise<void>;
  /** Ends the round early. The calls until then are judged. */
  readonly signal?: AbortSignal;
}

/** Causes a fault on the machine `peer`, and resolves when it is over. */
type Cause = (kind: string, fault: Fault, peer: string, ms: number) => Promise<void>;

/** A fault that has begun. */
export interface FaultRecord {
  readonly kind: string;
  readonly peer: string;
  readonly beganMs: number;
  /** Undefined while the fault lasts. */
  endedMs?: number;
}

/** A round. Its fields show its progress while {@link Round.run} is pending. */
export class Round {
  readonly options: RoundOptions;
  /** The names of the machines. */
  readonly names: readonly string[];
  readonly history = new History();
  readonly faults = new Set<FaultRecord>();
  /** Broken promises that a history does not show, such as a crash or a cluster that does not recover. */
  readonly problems: string[] = [];
  /** What the round should have tested, and has not. With any of these, it is undecided at best. */
  readonly gaps: string[] = [];
  phase: 'starting' | 'causing faults' | 'recovering' | 'checking' = 'starting';
  /** The settings of the system, in words. */
  setup = '';
  /** The number of calls with a reply. */
  readonly replies = { write: 0, read: 0 };
  /** The reads that followers have served from memory. Without any, the round has not tested read leases. */
  leaseReads: number | undefined;
  /** The reads that standbys have served through a commit page. Undefined unless workers run on Linux. */
  pageReads: number | undefined;
  /** The copies that have moved to another member. A lower bound, and undefined without the option `moves`. */
  moves: number | undefined;
  /** New terms in all shards. With `harmless`, each one is needless. */
  elections: number | undefined;
  /** From the end of the last fault until the system served calls again. */
  healMs: number | undefined;
  readonly #random: SeededRandom;
  /** Aborted at the end, so that pending faults start no more processes. The reason is the first error. */
  readonly #end = new AbortController();
  #starts = 0;

  constructor(options: RoundOptions) {
    this.options = options;
    this.names = options.moves ? PARTIAL_MODE_NAMES : options.workers ? WORKER_NAMES : NAMES;
    this.moves = options.moves ? 0 : undefined;
    this.#random = new SeededRandom(options.seed);
  }

  /** Runs the round, ends all of its processes, and judges what was recorded. */
  async run(): Promise<Judgement> {
    const { signal, seconds } = this.options;
    const interrupt = () => this.#end.abort();
    signal?.addEventListener('abort', interrupt);
    const late = () => this.#end.abort(new Error('it took too long'));
    const timer = setTimeout(late, seconds * 1_000 + OVERTIME_MS);
    try {
      await this.#onMachines();
    } catch (error) {
      // Ctrl-C also ends the child processes, which causes errors that are no defects.
      if (!signal?.aborted) this.problems.push(`the round failed while ${this.phase}: ${error}`);
    }
    clearTimeout(timer);
    signal?.removeEventListener('abort', interrupt);
    // This also applies to a round that Ctrl-C has ended early.
    if (this.faults.size === 0) this.gaps.unshift('no fault occurred');
    this.phase = 'checking';
    const judgement = await judge(this.history);
    const own = this.problems.length > 0 ? 'failed' : this.gaps.length > 0 ? 'undecided' : 'passed';
    return { ...judgement, verdict: worstOf([judgement.verdict, own]) };
  }

  async #onMachines(): Promise<void> {
    const { harmless = false, workers = false, target = 'holdfast' } = this.options;
    const ended = once(this.#end.signal, 'abort');
    await using machines = Machines.areSupported() ? await Machines.open(this.names) : undefined;
    await using system = await this.#open(machines);
    const rolling = !harmless && !system.durable && this.#random.once(2);
    this.setup = rolling ? `${system.setup}, only replacements` : system.setup;
    const restart = async (name: string) => {
      this.#end.signal.throwIfAborted();
      await system.start(name);
      await this.#startClients(system, name);
    };
    const isHoldfast = target === 'holdfast';
    const replaced = Promise.resolve();
    const { names } = this;
    try {
      await Promise.race([
        this.#play({ system, names, machines, isHoldfast, harmless, rolling, workers, restart, replaced }),
        ended,
      ]);
      this.#end.signal.throwIfAborted();
    } finally {
      this.leaseReads = system.leaseReads;
      this.pageReads = system.pageReads;
      this.#end.abort();
    }
  }

  #open(machines: Machines | undefined): Promise<System> {
    const { target, harmless, starved, moves = false, workers = false } = this.options;
    if (target === 'sentinel') {
      if (machines === undefined) throw new Error('Redis with Sentinel needs network namespaces');
      return Sentinel.open(machines, this.#end.signal);
    }
    // With several shards, transfers for balance would count as elections.
    const shards = harmless ? 1 : starved || moves ? 4 : this.#random.pick([1, 1, 3]);
    const durable = moves || workers || !this.#random.once(3);
    return Holdfast.open({ names: this.names, shards, durable, isPartialMode: moves, workers }, machines);
  }

  async #play(target: Target): Promise<void> {
    const { system } = target;
    const { script, starved, seconds } = this.options;
    await Promise.all(this.names.map((name) => this.#startClients(system, name)));
    const firstTerms = await system.terms();
    this.phase = 'causing faults';
    const cause: Cause = (kind, fault, peer, ms) => this.#record(kind, [peer], fault(target, peer, ms));
    const pids = this.names.map((name) => system.application(name).pid);
    const changing = system.placement && this.#changeMembers(system.placement);
    if (script !== undefined) await script(cause);
    else if (starved) await this.#record('starvation', this.names, starve(pids, seconds, this.#end.signal));
    else await this.#disturb(target, cause);
    this.#end.signal.throwIfAborted();
    this.phase = 'recovering';
    const calmFromMs = nowMs();
    await system.heal();
    this.healMs = Math.round(nowMs() - calmFromMs);
    await changing;
    if (this.moves === 0) this.problems.push('no shard has moved');
    const ways = await Promise.all(
      this.names.map((name) => system.application(name).ask<string[]>('stopClients')),
    );
    await this.history.finish((keys) => system.read(keys));
    this.problems.push(...((await system.inspect?.()) ?? []));
    if (system.pageReads === 0) this.problems.push('no standby has read through a commit page');
    this.elections = (await system.terms()) - firstTerms;
    this.gaps.push(...this.#findGaps(ways.flat(), system));
  }

  /** A system that refuses all calls is linearizable, so each kind of call needs a reply. */
  *#findGaps(ways: readonly string[], { leaseReads, pageReads }: System): Generator<string> {
    const served = this.history.calls.filter(isServed);
    for (const name of this.names) {
      if (!served.some(({ peer }) => peer === name)) yield `no call on machine ${name} had a reply`;
    }
    for (const name of new Set(ways)) {
      if (!served.some(({ way }) => way === name)) yield `no call of "${name}" had a reply`;
    }
    if (leaseReads === 0 && pageReads === undefined) yield 'no follower has read under a read lease';
    if (this.options.workers && this.elections === 0) yield 'no standby was promoted';
    if (this.history.readsBehindSlowWrites === 0) yield 'no read has overlapped a slow write';
  }

  #startClients(system: System, peer: string): Promise<void> {
    system.application(peer).onRecord = (record) => {
      const call = record as Call;
      this.history.add(call);
      if (isServed(call)) this.replies[call.kind]++;
      if (call.error !== undefined && DEFECT.test(call.error))
        this.#end.abort(new Error(`${call.way} on ${peer}: ${call.error}`));
    };
    return system.startClients({
      peer,
      place: this.names.indexOf(peer),
      tag: `${peer}${++this.#starts}`,
      periodMs: PERIOD_MS,
      tickMs: Math.round((TICK_MS * this.names.length) / NAMES.length),
      localReads: this.options.localReads ?? false,
    });
  }

  /** Notes the time of a fault. An error, such as a peer that cannot start again, ends the round. */
  async #record(kind: string, peers: readonly string[], over: Promise<unknown>): Promise<void> {
    const records = peers.map((peer): FaultRecord => ({ kind, peer, beganMs: nowMs() }));
    for (const record of records) this.faults.add(record);
    const result = await over.catch((error) =>
      this.#end.abort(new Error(`${kind} of ${peers}: ${error.message}`)),
    );
    for (const record of records) {
      record.endedMs = nowMs();
      if (result === false) this.faults.delete(record);
    }
  }

  /** Changes the members until the faults end. The last change must then finish. An error ends the round. */
  async #changeMembers(placement: Placement): Promise<void> {
    // With its own generator, the duration of a change does not affect the kinds of the faults.
    const random = new SeededRandom(this.options.seed + 1);
    const { signal } = this.#end;
    const patience = { signal, hasFaults: () => this.phase === 'causing faults' };
    try {
      await placement.settle(patience);
      do {
        const changes = pickChanges(this.names, placement.members, random);
        await Promise.all(
          changes.map((change) =>
            this.#record(`members.${change.method}`, change.names, placement.change(change, patience)),
          ),
        );
        await placement.settle(patience);
        this.moves = placement.moves;
        await sleep(random.below(CHANGE_PAUSE_MS), undefined, { signal });
      } while (patience.hasFaults());
    } catch (error) {
      this.#end.abort(error);
    }
  }

  /** Causes random faults for the time of the round, and waits until all are over. */
  async #disturb(target: Target, cause: Cause): Promise<void> {
    const random = this.#random;
    const busy = new Map<string, Promise<unknown>>();
    const endMs = nowMs() + this.options.seconds * 1_000;
    while (nowMs() < endMs) {
      if (random.once(20)) await Promise.all(busy.values()).then(() => sleep(CALM_MS));
      await sleep(100 + random.below(700), undefined, { signal: this.#end.signal });
      // Mostly, a majority is left.
      if (busy.size > 0 && !random.once(3)) continue;
      const free = this.names.filter((name) => !busy.has(name));
      const [kind, fault] = pickFault(target, random);
      const some = random.once(12) ? free.length : random.once(4) ? 2 : 1;
      // Only a leader can transfer, so all machines are asked.
      const count = kind === 'transfer' ? free.length : some;
      const first = random.below(this.names.length);
      for (const at of free.slice(0, count).keys()) {
        const name = free[(first + at) % free.length] ?? '';
        const over = cause(kind, fault, name, random.below(900)).then(() => busy.delete(name));
        busy.set(name, over);
      }
    }
    await Promise.all(busy.values());
  }
}

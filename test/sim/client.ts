import { HoldfastError } from '../../src/base/errors.ts';
import { limits } from '../../src/base/limits.ts';
import { partialModeClientOf } from '../../src/cluster/partial/app/forwarding.ts';
import { decodeText } from '../../src/requests/reply-format.ts';
import { check } from './checkers/violation.ts';
import type { Peer } from './peer.ts';
import type { Process } from './process.ts';
import { generationIn, keyIn } from './recoveries.ts';
import type { World } from './world.ts';

/** What the checks of liveness need of a {@link Client} or a Redis client. */
export type Caller = Pick<Client, 'waitsFor' | 'overdueCall' | 'waitedMs' | 'finished' | 'failure'>;

/** A caller in one process, with several calls at a time. It ends with the process. */
export class Client {
  readonly #world: World;
  readonly #process: Process;
  readonly #name: string;
  #count = 0;
  /** The calls without an outcome, oldest first, and when each one began. */
  readonly #calls = new Map<string, number>();
  /** The names of the patient writes (rule X8). */
  readonly #patient = new Set<string>();
  finished = 0;
  /** The first error of a call. */
  failure: HoldfastError | undefined;

  constructor(world: World, peer: Peer, process: Process, name: number) {
    this.#world = world;
    this.#process = process;
    this.#name = `${peer.id}.${process.pid}.${name}`;
  }

  /** A call that waits for its outcome, if any. A process that has ended takes its callers with it. */
  get waitsFor(): string | undefined {
    const [first] = this.#process.hasEnded ? [] : this.#calls.keys();
    return first;
  }

  /** Like {@link waitsFor}, but on a peer that stays partitioned, a patient write rightly waits forever. */
  overdueCall(healthy: readonly Peer[]): string | undefined {
    if (this.#process.hasEnded || healthy.includes(this.#process.peer)) return this.waitsFor;
    return [...this.#calls.keys()].find((call) => !this.#patient.has(call.split(' ')[0] ?? ''));
  }

  /** For how long the call {@link waitsFor} has waited, or 0. */
  get waitedMs(): number {
    const { now } = this.#world.scheduler;
    return now - (this.#calls.get(this.waitsFor ?? '') ?? now);
  }

  /** L6: the results of an unlisted process with lost entries are not checked. It must be faulted instead. */
  get #isOutdated(): boolean {
    return this.#world.deployment?.lineage.isOutdated(this.#process) ?? false;
  }

  /** Calls again and again until all is calm. */
  start(): void {
    const { random, swarm, scheduler } = this.#world;
    scheduler.after(random.around(swarm.thinkMs), () => {
      if (this.#world.isCalm || this.#process.hasEnded || this.#process.isClosing) return;
      this.start();
      if (this.#calls.size < swarm.pendingMax && !this.#process.isHeldBack)
        this.#process.enter('io', () => void this.#call().catch((error) => this.#world.failed(error)));
    });
  }

  async #call(): Promise<void> {
    // A pause can have delayed this call until after `close()`.
    if (this.#process.isClosing) return;
    const { random, swarm } = this.#world;
    const drawn = `k${random.int(1, swarm.keys)}`;
    const shard = random.int(0, swarm.shards - 1);
    const key = keyIn(generationIn(this.#process, shard), drawn);
    const what = random.next();
    const name = `${this.#name}.${++this.#count}`;
    if (what < 0.5) await this.#waiting(`${name} writes ${shard}/${key}`, this.#push(shard, key, name));
    else if (what < 0.7) await this.#waiting(`${name} reads ${shard}/${key}`, this.#barrierRead(shard, key));
    else if (what < 0.72 && swarm.valueBytes > 0)
      await this.#waiting(
        `${name} writes ${shard}/${key} and a value`,
        this.#push(shard, key, name, swarm.valueBytes),
      );
    else if (what < 0.9) this.#leasedRead(shard, key);
    else if (generationIn(this.#process, shard) === 0 || !this.#world.recoveries?.wasLost(this.#process.peer))
      this.#localRead(shard, key);
    this.finished++;
  }

  /**
   * `close()` may reject any call of a store that has not opened. A shared directory also has no leader while its processes keep
   * being killed. `close()` then gives up on reads immediately, and on writes after `closeDrainMs`. `isAwaited`: the call is a
   * write, and that time has not passed.
   */
  #failed(error: HoldfastError, isAwaited = false): void {
    const { isClosing, isOpen } = this.#process;
    const mayReject = (isClosing && !isOpen) || (this.#world.sharing !== undefined && !isAwaited);
    if (error.code !== 'CLOSED' || !mayReject) this.failure ??= error;
  }

  async #waiting(call: string, outcome: Promise<void>): Promise<void> {
    this.#calls.set(call, this.#world.scheduler.now);
    await outcome;
    this.#calls.delete(call);
  }

  /** @param valueBytes - Length of a value that is set in the same transaction. */
  async #push(shard: number, key: string, element: string, valueBytes?: number): Promise<void> {
    const { scheduler } = this.#world;
    const list = this.#world.list(`${shard}/${key}`);
    const beganAt = scheduler.now;
    const push = list.begin(element, beganAt);
    const client = this.#process.clients[shard];
    try {
      const request = ['RPUSH', key, push.element];
      // X8: patient requests share the session with requests that time out.
      const isPatient = this.#count % 4 === 0 && !this.#world.swarm.failFast;
      if (isPatient) this.#patient.add(element);
      const reply =
        valueBytes === undefined
          ? [await client?.request(request, decodeText, undefined, isPatient)]
          : await client?.transaction([request, ['SET', 'v', 'x'.repeat(valueBytes)]], decodeText, isPatient);
      const [length] = reply as [number, ...unknown[]];
      if (this.#isOutdated) return;
      list.executed(push, Number(length), scheduler.now);
      this.#world.writes++;
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      this.#failed(error, scheduler.now < beganAt + limits.closeDrainMs);
      if (!error.mayTakeEffect) push.outcome = 'refused';
    }
  }

  async #barrierRead(shard: number, key: string): Promise<void> {
    const { scheduler } = this.#world;
    const start = scheduler.now;
    try {
      if (this.#world.partialMode !== undefined) return await this.#readAtLeader(shard, key);
      // F12: the barrier also waits for the intent that this read finds.
      if (this.#process.hasCommitPage(shard)) this.#process.linearizable(shard).llen(key);
      await this.#process.clients[shard]?.barrier();
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      this.#failed(error);
      return;
    }
    this.#read('barrier', shard, key, start);
  }

  /** H2: two reads in different chunks, as the pipeline of a Redis client sends them. The second must not be older. */
  async #readAtLeader(shard: number, key: string): Promise<void> {
    const { scheduler, random } = this.#world;
    const read = async () => {
      const start = scheduler.now;
      const { reads } = partialModeClientOf(this.#process.clients, shard);
      const length = Number(await reads.request(['LLEN', key], decodeText));
      this.#world.checked(() =>
        this.#world.list(`${shard}/${key}`).read('leader', start, scheduler.now, length),
      );
      return length;
    };
    const later = new Promise<void>((resolve) => this.#process.after(random.around(1), 'io', resolve));
    const readAgain = () => (this.#process.isClosing ? undefined : read());
    const [first, second = first] = await Promise.all([read(), later.then(readAgain)]);
    // H11: a recovery between the two reads can end the generation of the key, and lose its newest elements.
    const kept = this.#world.recoveries?.keptOf(`${shard}/${key}`) ?? first;
    check(
      second >= Math.min(first, kept),
      'order of reads',
      () => `${this.#name} reads ${first} and then ${second} in ${shard}/${key}`,
    );
  }

  /** The lease is compared with the clock before the read, and the thread may stop in between (§2.6.4). */
  #leasedRead(shard: number, key: string): void {
    const { random, scheduler } = this.#world;
    if (this.#process.now >= (this.#process.machines[shard]?.leaseUntil ?? 0)) return;
    const start = scheduler.now;
    const read = () => this.#read('leased', shard, key, start);
    if (random.chance(0.1)) this.#process.after(random.around(50), 'io', read);
    else read();
  }

  /** `staleness()` is an upper limit of the age. Reads are refused until all earlier writes are applied (TL14). */
  #localRead(shard: number, key: string): void {
    const { startedAt, freshness } = this.#process;
    const freshAt = Math.min(this.#process.realTime(freshness[shard] ?? 0), this.#world.scheduler.now);
    this.#read('local', shard, key, Math.max(startedAt, freshAt));
  }

  #read(kind: 'barrier' | 'leased' | 'local', shard: number, key: string, since: number): void {
    const length = this.#process.reads[shard]?.llen(key);
    // Undefined: this peer is not ready.
    if (length === undefined || this.#isOutdated) return;
    this.#world.checked(() => {
      this.#world.list(`${shard}/${key}`).read(kind, since, this.#world.scheduler.now, length);
    });
  }
}

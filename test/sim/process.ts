import { EventEmitter } from 'node:events';
import { deferred } from '../../src/base/wait.ts';
import type { ShardClient } from '../../src/cluster/app/client.ts';
import { nextAttempt, type OpenAttempt } from '../../src/cluster/app/open-attempt.ts';
import { PeerEngine } from '../../src/cluster/app/peer-engine.ts';
import type { Clock } from '../../src/cluster/clock.ts';
import { LOST_CODES } from '../../src/cluster/damage/repair.ts';
import { PartialModeEngine } from '../../src/cluster/partial/app/partial-engine.ts';
import { type FromWorker, KEYS_DROPPED, type WorkerSetup } from '../../src/cluster/protocol.ts';
import type { Run } from '../../src/cluster/worker/run.ts';
import { type NativeHandle, native } from '../../src/native/addon.ts';
import { type CheckedOptions, checkOpenOptions } from '../../src/options/open.ts';
import { givenSettingsOf } from '../../src/options/settings.ts';
import type { Message } from '../../src/raft/types.ts';
import type { StoreEvents } from '../../src/status/events.ts';
import type { Borrowers } from './borrowers.ts';
import { check } from './checkers/violation.ts';
import { ProcessEvents } from './events/process-events.ts';
import type { VirtualLink } from './link.ts';
import { watchLineage } from './lists/watch.ts';
import { memoryOf } from './memory.ts';
import type { Peer } from './peer.ts';
import { VirtualPlatform } from './platform.ts';
import { generationIn, generationOfKey } from './recoveries.ts';
import { VirtualStateMachine } from './state-machine.ts';
import { MEDIUM_LOG_BYTES } from './swarm.ts';
import { BlockingCallers } from './turns/callers.ts';
import type { World } from './world.ts';

// Whether an inspection gives up depends on real time and on the real cron thread, so a seed would not replay.
native.setInspecting = () => {};

/** The phases of an event loop in which callbacks run, in their order after a pause. */
const PHASES = ['timers', 'io', 'check'] as const;
type Phase = (typeof PHASES)[number];

/** How long a call may take, as users choose it with `timeoutMs`. */
export const TIMEOUT_MS = 10_000;

/** A store with a logger prints no warnings. */
const NO_LIMIT = { maxMemory: undefined, maxMemoryPolicy: 'noeviction', notifyKeyspaceEvents: '' } as const;
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

/** `abandoned`: `open()` would start again with a new peer. `ended`: the store has faulted or begun to close. */
type OpenOutcome = 'open' | 'abandoned' | 'ended';

/** A process with its own event loop, which runs the production peer on a {@link VirtualPlatform}. */
export class Process {
  readonly world: World;
  /** Changes in a promotion or a handover. */
  peer: Peer;
  readonly pid: number;
  readonly clock: Clock;
  readonly engine: PeerEngine;
  /** Emits the public events of the store. */
  readonly store = new EventEmitter<StoreEvents>();
  /** Whether `open()` has resolved. */
  isOpen = false;
  /** Whether the application has called `close()`. Its callers make no further calls then. */
  isClosing = false;
  readonly clients: readonly ShardClient[];
  readonly machines: readonly VirtualStateMachine[];
  readonly reads: readonly NativeHandle<string>[];
  /** Handles that read without conditions. */
  readonly plain: readonly NativeHandle<string>[];
  /** By shard: everything acknowledged before this time of the lease clock is applied. */
  readonly freshness: Float64Array;
  /** Real time. */
  readonly startedAt: number;
  /** Its publisher and subscribers, in schedules with events. */
  readonly events: ProcessEvents | undefined;
  /** In schedules with turns. */
  readonly blocking: BlockingCallers | undefined;
  /** In schedules with loans. */
  readonly borrowers: Borrowers | undefined;
  /** Schedules the steps of native threads, which continue while only JavaScript is stalled. */
  readonly threads: Pick<Process, 'after'> = {
    after: (ms, phase, work) => this.#schedule(ms, work, (step) => this.#enterThread(phase, step)),
  };
  /** Runs when the process ends, before its state machines are closed. */
  readonly cleanups = new DisposableStack();
  /** Set if `open()` has abandoned this attempt. */
  nextAttempt: OpenAttempt | undefined;
  readonly #linearizable: readonly NativeHandle<string>[];
  readonly #afterFailure: (error: unknown) => OpenAttempt | undefined;
  readonly #platform: VirtualPlatform;
  readonly #opening = deferred<OpenOutcome>();
  /** While the process is held back: continues each shard that has begun an entry. */
  #heldBack: (() => void)[] | undefined;
  #isTicking = false;
  #hasEnded = false;
  #waiting: Record<Phase, (() => void)[]> | undefined;
  /** Whether the native threads continue during the current pause. */
  #isStalled = false;

  constructor(world: World, peer: Peer, attempt: OpenAttempt = { timeoutMs: world.openTimeoutMs }) {
    this.world = world;
    this.peer = peer;
    this.pid = ++world.lastPid;
    this.startedAt = world.scheduler.now;
    this.clock = this.#clock();
    this.borrowers = world.loans?.add(this);
    this.events = world.messages && new ProcessEvents(world, world.messages, peer, this);
    this.machines = world.truths.map((_, shard) => this.#newMachine(shard));
    this.reads = this.machines.map(({ id }) => native.attach([id], 'local', false));
    this.#linearizable = this.machines.map(({ id }) => native.attach([id], 'linearizable', false));
    this.plain = this.machines.map(({ id }) => native.attach([id], 'plain', false));
    this.blocking = world.swarm.hasTurns && new BlockingCallers(this);
    this.#platform = new VirtualPlatform(this);
    const options = this.#options();
    const Engine = options.copies === undefined ? PeerEngine : PartialModeEngine;
    this.#afterFailure = (error) => nextAttempt(options, attempt, error, this.engine.hasLock);
    this.engine = new Engine(options, this.store, attempt, this.#platform.ofApplication());
    this.clients = this.engine.peer.link.mailbox.clients;
    this.freshness = this.engine.peer.shards.freshness;
  }

  /** Undefined until the shard worker has started, which takes `open()` a few microtasks. */
  get run(): Run | undefined {
    return this.#platform.thread?.run;
  }

  get worker(): Run['shards'] {
    return (this.run as Run).shards;
  }

  get link(): VirtualLink | undefined {
    return this.#platform.link;
  }

  get hasOpenLogs(): boolean {
    return this.#platform.disk?.hasOpenLogs === true;
  }

  get isDiskThreadIdle(): boolean {
    return this.#platform.disk?.isIdle === true;
  }

  /** Whether the shards are running, so that their alarm must be set. */
  get isTicking(): boolean {
    return this.#isTicking;
  }

  /** Lease clock. */
  get now(): number {
    return this.peer.clocks.lease(this.world.scheduler.now);
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  get isPaused(): boolean {
    return this.#waiting !== undefined;
  }

  /** Whether {@link holdBack} keeps the process from applying entries. Its clients then make no calls, because none could end. */
  get isHeldBack(): boolean {
    return this.#heldBack !== undefined;
  }

  hasReadLease(shard: number): boolean {
    return this.now < (this.machines[shard]?.readLeaseUntil ?? 0);
  }

  /** Whether this process has opened a commit page, or is attached to one. */
  hasCommitPage(shard: number): boolean {
    const { page, isAttached = false } = this.machines[shard] ?? {};
    return isAttached || page !== undefined;
  }

  /** Returns a handle that reads under a read lease or through a commit page. It is only valid in the current step. */
  linearizable(shard: number): NativeHandle<string> {
    this.machines[shard]?.setClock(this.now);
    return this.#linearizable[shard] as NativeHandle<string>;
  }

  /** The real time at which the lease clock showed `leaseMs`. */
  realTime(leaseMs: number): number {
    return this.peer.clocks.real(leaseMs);
  }

  /** Calls `open()`. */
  start(): void {
    const { resolve, reject } = this.#opening;
    this.engine.start().then(
      () => {
        this.isOpen = !this.isClosing;
        resolve('open');
      },
      (error) => {
        this.nextAttempt = this.#afterFailure(error);
        if (this.nextAttempt === undefined) reject(error);
        else resolve('abandoned');
      },
    );
  }

  /** Settles with `open()`, unless the process is killed first. */
  get opened(): Promise<OpenOutcome> {
    return this.#opening.promise;
  }

  /** Calls `close()`. Resolves to its warning, if there is one. Never resolves if the process is killed meanwhile. */
  async close(): Promise<string | undefined> {
    const warnings: string[] = [];
    this.store.on('unsafeClose', ({ message }) => warnings.push(message));
    this.isClosing = true;
    this.#opening.resolve('ended');
    await this.engine.close(Promise.resolve());
    return warnings[0];
  }

  /** Asks as `store.safeToStop()` does. */
  async safeToStop(): Promise<boolean> {
    return (await this.engine.changeMembers({ action: 'stop', name: this.peer.name })).done;
  }

  /** Called just before the shard worker creates a run. */
  beginRun({ standbyOf }: WorkerSetup): void {
    if ((standbyOf === undefined) !== (this.peer === this.peer.host)) this.world.sharing?.switched(this);
    queueMicrotask(() => this.#watch(this.run as Run));
  }

  #watch(run: Run): void {
    const { deployment } = this.peer;
    if (deployment !== undefined) watchLineage(this.world, deployment, this.peer, run);
    const { alarm } = run.shards;
    // `Alarm.set` still calls `start` after a stop, for example when a connection closes. The alarm ignores that call.
    let hasStopped = false;
    for (const step of ['start', 'stop'] as const) {
      const original = alarm[step].bind(alarm);
      alarm[step] = () => {
        if (!hasStopped) this.#isTicking = step === 'start';
        hasStopped ||= step === 'stop';
        original();
      };
    }
  }

  /** Shows the checkers a message from the shard worker, just before the application's thread handles it. */
  overhear(message: FromWorker): void {
    const { world, peer } = this;
    // C10, S8: `open()` has to handle these faults by itself.
    if (message.type === 'fault' && peer.hasLostLog && LOST_CODES.has(message.failure.code)) return;
    if (message.type === 'fault' && message.failure.code === KEYS_DROPPED) return;
    // Stopping the worker aborts a restore, and the writes to a full disk. The application has closed the store by then, and
    // sees no fault.
    const isAborted =
      message.type === 'fault' && (message.failure.code === 'CLOSED' || peer.disk.trouble === 'full');
    if (isAborted && this.engine.peer.state.isIn('closed')) return;
    // B6: an outdated process is faulted a moment later.
    if (message.type === 'fault' || (message.type === 'event' && message.event.event === 'outdated'))
      this.#opening.resolve('ended');
    if (message.type === 'fault') world.faulted(peer, message.failure);
    else if (message.type === 'ready') this.events?.ready(message.shard);
    else if (message.type === 'event') world.peek(() => world.event(peer, message.event));
  }

  /** Runs `work` in this process after `ms`. After its end nothing runs; in a pause, callbacks wait. */
  after(ms: number, phase: Phase, work: () => void): () => void {
    return this.#schedule(ms, work, (step) => this.enter(phase, step));
  }

  #schedule(ms: number, work: () => void, enter: (step: () => void) => void): () => void {
    // A callback that has become due during a pause can still be cancelled.
    let isCancelled = false;
    const cancel = this.world.scheduler.after(ms, () => enter(() => isCancelled || work()));
    return () => {
      isCancelled = true;
      cancel();
    };
  }

  /** Runs `work` in this process now, or after its pause. */
  enter(phase: Phase, work: () => void): void {
    if (this.#hasEnded) return;
    if (this.#waiting !== undefined) this.#waiting[phase].push(work);
    else {
      work();
      if (this.run !== undefined) this.#stepped();
    }
  }

  #enterThread(phase: Phase, work: () => void): void {
    if (!this.#isStalled || this.#hasEnded) this.enter(phase, work);
    else {
      work();
      this.#platform.disk?.serve();
    }
  }

  /** In a step of a native thread: runs `work` on the worker now, or after its stall. */
  onWorker(work: () => void): void {
    if (this.#waiting === undefined) work();
    else this.#waiting.io.push(work);
  }

  /** Tells the worker to advance the logs. */
  wakeWorker(): void {
    this.after(0, 'io', () => this.worker.logDriver.wake());
  }

  #stepped(): void {
    this.#platform.disk?.serve();
    this.world.peek(() => {
      this.#checkAlarm();
      this.#checkEmptied();
    });
    if (this.engine.peer.ended.aborted) return;
    if (!this.#hasEnded) this.engine.peer.link.mailbox.takeReplies();
    if (!this.#hasEnded) this.events?.stepped();
    // Replies settle their promises after this step, and the clients that leave then wake others.
    if (this.blocking !== undefined) queueMicrotask(() => this.#hasEnded || this.blocking?.wakeUps.poll());
    if (!this.#hasEnded) this.world.peek(() => this.world.archive?.stepped(this.peer, this));
  }

  /** Handles a Raft message. Heartbeats have no `frame` of their own. */
  message(shard: number, message: Message, frame: Buffer | undefined): void {
    if (frame !== undefined) this.link?.receive(message.from, frame);
    else if (this.run?.membership.sharesCluster(message.from)) this.worker.message(shard, message);
  }

  /** S8: only a starting peer with a directory is ever without its keys, and it cannot use them meanwhile. */
  #checkEmptied(): void {
    if (this.#hasEnded || !this.#isTicking) return;
    for (const [shard, { isEmptied }] of this.machines.entries()) {
      const driver = isEmptied ? this.worker.driver(shard) : undefined;
      if (driver === undefined) continue;
      const isInUse = this.isOpen || driver.isReady || driver.leads || driver.raft.hosting.hasState;
      check(
        this.peer.hasDirectory && !isInUse,
        'dropped keys',
        () => `${this.peer.id}/${shard} needs its keys`,
      );
    }
  }

  /** No shard sleeps beyond one of its timers. */
  #checkAlarm(): void {
    if (this.#hasEnded || !this.#isTicking || this.world.violation !== undefined) return;
    const { atMs } = this.worker.alarm;
    for (const shard of this.clients.keys()) {
      const wakeAt = this.worker.driver(shard)?.wakeAt ?? atMs;
      check(atMs <= wakeAt, 'wake-up', () => `${this.peer.id}/${shard} sleeps ${atMs - wakeAt} ms too long`);
    }
  }

  /** @param isStall - Whether the native threads continue, as they do during a long garbage collection. */
  pause(isStall = false): void {
    this.#isStalled = isStall && (this.#isStalled || !this.isPaused);
    this.#waiting ??= { timers: [], io: [], check: [] };
    // Replies can arrive during a stall, and only a step takes them.
    if (isStall) this.#waiting.io.push(() => {});
  }

  /** What waits runs phase by phase, as in an event loop. */
  resume(): void {
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    this.#waiting = undefined;
    this.#isStalled = false;
    for (const phase of PHASES) for (const work of waiting[phase]) this.after(0, phase, work);
  }

  /** Applies no further entry until the returned function is called. The process still stores entries and votes. */
  holdBack(): () => void {
    const held: (() => void)[] = [];
    this.#heldBack = held;
    return () => {
      this.#heldBack = undefined;
      for (const finished of held) this.after(0, 'io', finished);
    };
  }

  end(): void {
    this.#hasEnded = true;
    this.borrowers?.end();
    this.#platform.end();
    this.events?.wakeUps.end();
    this.blocking?.wakeUps.end();
    this.cleanups.dispose();
    for (const handle of [...this.reads, ...this.#linearizable, ...this.plain]) handle.release();
    for (const { id } of this.machines) native.machineClose(id);
  }

  #newMachine(shard: number): VirtualStateMachine {
    const { state } = this.world.truths[shard] ?? {};
    const term = () => this.worker.driver(shard)?.raft.status().term ?? 0;
    return new VirtualStateMachine(this.events?.createMachine() ?? native.machineCreate(), {
      entryWorkMs: this.world.swarm.snapshotLogBytes === MEDIUM_LOG_BYTES ? 10 : 0,
      onApplied: (entry, machine) =>
        this.world.peek(() => this.world.applied(this.peer, shard, entry, machine)),
      onRestored: (entryId, machine) => {
        this.events?.restored(shard, entryId.index);
        this.world.checked(() => this.world.archive?.restored(this.peer, shard, entryId, machine));
        this.world.onRare(this.peer);
      },
      onDropped: (machine) => {
        if (!machine.isEmptied) this.world.partialMode?.dropped(this.peer, shard);
        this.world.archive?.dropped(this.peer, shard, machine);
      },
      memory: () => memoryOf(this.world, shard),
      onLease: (untilMs, begins) => {
        if (this.peer.isNeighbour) return;
        // No read lease may rely on the long lease of rules E14 and E16, which ends with its process.
        const { raft } = this.worker.driver(shard) ?? {};
        const isIdleStandby = ({ id }: { id: number }) =>
          raft?.freshAt === untilMs && this.world.peer(id).sharesWith === this.peer;
        if (!raft?.followers().every(isIdleStandby)) state?.leased(term(), this.realTime(untilMs));
        if (begins) this.#readAll(shard);
      },
      onReadLease: (untilMs) => this.#checkGrant(shard, term(), untilMs),
      onPage: (name) => this.world.pages?.opened(this, shard, name),
      onPageRenewed: (untilMs) =>
        this.world.checked(() => this.world.pages?.checkRenewal(this, shard, untilMs)),
      victim: () => {
        const { swarm, random } = this.world;
        return swarm.readers !== undefined && random.chance(0.05) ? random.pick(['a', 'c', 'h']) : undefined;
      },
      execute: (finished) => this.execute(finished, this),
      awaitEntry: (onEnd) => this.borrowers?.awaitEntry(shard, onEnd) ?? this.execute(onEnd, this),
    });
  }

  #checkGrant(shard: number, term: number, untilMs: number): void {
    const { world, peer } = this;
    if (peer.isNeighbour) return;
    const name = `${peer.id}/${shard}`;
    world.checked(() => {
      world.truths[shard]?.state.granted(name, term, this.realTime(untilMs));
      // F9: a grant can still answer a request that the standby sent before it attached.
      const { attachedAt = Number.POSITIVE_INFINITY } = this.machines[shard] ?? {};
      const isEarlier = untilMs <= attachedAt + world.swarm.timers.leaseMs;
      check(isEarlier, 'no read lease beside a commit page', () => `${name} keeps renewing its read lease`);
    });
    world.checkLocalReads(peer, shard);
  }

  /** A lease may serve any read from its first instant on. */
  #readAll(shard: number): void {
    const { scheduler } = this.world;
    for (const [name, list] of this.world.lists) {
      const [of, key = ''] = name.split('/');
      const isServed = of === String(shard) && generationOfKey(key) <= generationIn(this, shard);
      const length = isServed ? this.reads[shard]?.llen(key) : undefined;
      if (length === undefined) continue;
      this.world.checked(() => list.read('leased', scheduler.now, scheduler.now, length));
    }
  }

  /** Calls `finished` on `thread` when a long entry has been executed. Returns false if the entry takes no time. */
  execute(finished: () => void, thread: Pick<Process, 'after'>): boolean {
    const { random, swarm, isCalm } = this.world;
    if (this.#heldBack !== undefined) {
      this.#heldBack.push(finished);
      return true;
    }
    if (isCalm || !random.chance(swarm.apply.slowChance)) return false;
    thread.after(random.around(swarm.apply.slowMs), 'io', finished);
    return true;
  }

  #clock(): Clock {
    const { random, scheduler } = this.world;
    const { clocks } = this.peer;
    return {
      now: () => clocks.lease(scheduler.now),
      awake: () => clocks.awake(scheduler.now),
      wall: () => clocks.wall(scheduler.now),
      isWallAccepted: () => clocks.isWallAccepted,
      random32: () => Math.floor(random.next() * 2 ** 32),
      defer: (work) => void this.after(0, 'check', work),
      after: (ms, work) => this.after(ms, 'timers', work),
    };
  }

  #options(): CheckedOptions {
    const { swarm, archive, sharing } = this.world;
    const { host } = this.peer;
    const self = { name: host.name, address: `${host.name}:1` };
    const given = host.deployment?.optionsOf(host);
    return {
      ...checkOpenOptions({ insecure: true, closeTimeoutMs: TIMEOUT_MS, logger: SILENT, ...given }),
      // Without a deployment, the schedule connects the processes, and has bootstrapped their cluster.
      ...(!given && {
        self,
        listen: self.address,
        peers: [],
        autoHeal: false,
        ...this.world.zoneOf(self.name),
      }),
      // The name server of the deployment takes the place of a function in `peers`.
      listPeers: undefined,
      timers: swarm.timers,
      shards: swarm.shards,
      copies: (swarm.partialMode ?? swarm.lists)?.copies,
      timeoutMs: TIMEOUT_MS,
      openTimeoutMs: this.world.openTimeoutMs,
      dir: host.hasDirectory ? host.disk.dir : undefined,
      snapshotLogBytes: swarm.snapshotLogBytes,
      readLeases: swarm.readers !== undefined,
      failFast: swarm.failFast ?? false,
      rollbackWindowMs: swarm.rollbackWindowMs ?? 0,
      fsync: swarm.fsync ?? 'always',
      backup: archive?.options,
      givenSettings: givenSettingsOf({ backup: archive?.options }, { ...NO_LIMIT, backup: archive?.options }),
      storeOptions: sharing?.drawOptions() ?? {},
    };
  }
}

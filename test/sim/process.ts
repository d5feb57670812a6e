import type { ShardClient } from '../../src/cluster/app/client.js';
import type { Clock } from '../../src/cluster/clock.js';
import type { PartialModePlatform } from '../../src/cluster/partial/worker/partial-machine.js';
import type { Bootstrapped, FromWorker, ToShard, WorkerSetup } from '../../src/cluster/protocol.js';
import type { Platform } from '../../src/cluster/shard/platform.js';
import type { KeptShard } from '../../src/cluster/sharing/promotion.js';
import type { ConnectedPeer, Network } from '../../src/cluster/transport.js';
import { ShardWorker } from '../../src/cluster/worker/shard-worker.js';
import { type NativeHandle, native } from '../../src/native/addon.js';
import { type FrameKind, frameHeaderBytes, shardOfFrame, splitFrames } from '../../src/net/codec/frame.js';
import { checkOpenOptions, workerSettingsOf } from '../../src/options/open.js';
import type { Configuration } from '../../src/raft/configuration.js';
import type { MemberId, Message } from '../../src/raft/types.js';
import { check } from './checkers/violation.js';
import { VirtualDiskThread } from './disk-thread.js';
import { ProcessEvents } from './events/process-events.js';
import { ListedProcess } from './lists/listed-process.js';
import { VirtualMailbox } from './mailbox.js';
import { memoryOf } from './memory.js';
import type { Peer } from './peer.js';
import { generationIn, generationOfKey } from './recoveries.js';
import { VirtualSnapshotFiles } from './snapshot-files.js';
import { VirtualStateMachine } from './state-machine.js';
import type { World } from './world.js';

// Whether an inspection gives up depends on real time and on the real cron thread, so a seed would not replay.
native.setInspecting = () => {};

/** The phases of an event loop in which callbacks run, in their order after a pause. */
const PHASES = ['timers', 'io', 'check'] as const;
type Phase = (typeof PHASES)[number];

/** How long a call may take, as users choose it with `timeoutMs`. */
export const TIMEOUT_MS = 10_000;

/** One run of a peer: its real shards, with the time, disk and network of the simulation. */
export class Process {
  readonly #world: World;
  /** The peer, its worker and its connections are replaced in a promotion. */
  #peer: Peer;
  worker: ShardWorker;
  network: Network;
  /** The simulated connections. With a list of peers, the real `Sockets` of `listed` lie between them and the shards. */
  readonly wire: Network;
  readonly listed: ListedProcess | undefined;
  readonly clock: Clock;
  /** Resolves when the application calls `close()`. Its callers make no further calls then. */
  readonly closing: Promise<void>;
  close = (): void => {};
  isClosing = false;
  /** The shards for which `open()` no longer waits. With `copies`, these include the ones that the process does not hold. */
  readonly readyShards = new Set<number>();
  readonly clients: readonly ShardClient[];
  readonly machines: readonly VirtualStateMachine[];
  readonly reads: readonly NativeHandle<string>[];
  /** Handles that read under a read lease, and handles that read without conditions. */
  readonly linearizable: readonly NativeHandle<string>[];
  readonly plain: readonly NativeHandle<string>[];
  /** By shard: everything acknowledged before this time of the lease clock is applied. */
  readonly freshness: Float64Array;
  /** Real time. */
  readonly startedAt: number;
  /** Its publisher and subscribers, in schedules with events. */
  readonly events: ProcessEvents | undefined;
  readonly #mailbox: VirtualMailbox;
  #disk: VirtualDiskThread | undefined;
  #files: VirtualSnapshotFiles;
  /** While the process is held back: continues each shard that has begun an entry. */
  #heldBack: (() => void)[] | undefined;
  /** During a promotion: the messages of the application for the next worker. */
  #postponed: ToShard[] | undefined;
  #hasBegun = false;
  #isFaulted = false;
  #hasEnded = false;
  #waiting: Record<Phase, (() => void)[]> | undefined;

  constructor(world: World, peer: Peer) {
    this.#world = world;
    this.#peer = peer;
    this.startedAt = world.scheduler.now;
    const shards = Array.from({ length: world.swarm.shards }, (_, shard) => shard);
    this.freshness = new Float64Array(shards.length);
    this.#files = new VirtualSnapshotFiles(this, peer.disk);
    this.events = world.messages && new ProcessEvents(world, world.messages, peer, this);
    this.machines = shards.map((shard) => this.#newMachine(shard));
    this.reads = this.machines.map(({ id }) => native.attach([id], 'local', false));
    this.linearizable = this.machines.map(({ id }) => native.attach([id], 'linearizable', false));
    this.plain = this.machines.map(({ id }) => native.attach([id], 'plain', false));
    this.#mailbox = new VirtualMailbox(
      this,
      this.machines.map(({ id }) => id),
      this.#copies !== undefined,
    );
    this.clients = this.#mailbox.clients;
    this.closing = new Promise((resolve) => {
      this.close = () => {
        this.isClosing = true;
        resolve();
      };
    });
    this.wire = this.#network();
    this.clock = this.#clock();
    const setup = this.#setup();
    this.listed = peer.deployment && new ListedProcess(world, peer.deployment, peer, this, setup);
    this.network = this.listed?.sockets ?? this.wire;
    this.worker = new ShardWorker(
      setup,
      this.network,
      (message) => this.after(0, 'io', () => this.#receive(message)),
      () => {
        this.#isFaulted = true;
      },
      {
        clock: this.clock,
        io: this.#files,
        openArchive: () => {
          if (world.archive === undefined) throw new Error('this schedule has no archive');
          return world.archive.open(peer, this);
        },
        directoryIdOf: () => `${peer.id}/${peer.clocks.bootId}`,
        archiveKeptBytesMax: world.swarm.archive?.keptBytesMax,
        wakeUps: this.events?.wakeUps,
        readsWaitForSyncs: peer.id % 3 !== 0,
        versions: { oldest: 1, newest: peer.newest },
        raft: { rules: world.rules, limits: world.swarm.limits },
        logs: (machine) => native.logsOpen(machine, true),
        disk: this.#newDisk,
        machine: (id) => this.machines.find((machine) => machine.id === id) as VirtualStateMachine,
      } satisfies PartialModePlatform as Platform,
    );
  }

  /** Lease clock. */
  get now(): number {
    return this.#peer.clocks.lease(this.#world.scheduler.now);
  }

  get #copies(): number | undefined {
    const { partialMode, lists } = this.#world.swarm;
    return (partialMode ?? lists)?.copies;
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

  /** The real time at which the lease clock showed `leaseMs`. */
  realTime(leaseMs: number): number {
    return this.#peer.clocks.real(leaseMs);
  }

  start(bootstrapped: Bootstrapped, kept?: readonly KeptShard[]): void {
    void this.worker.begin(bootstrapped, kept).then(() => {
      // B5: a process that has lost the race for the archive never starts its shards, and is faulted a moment later.
      this.#hasBegun = this.worker.backups.report?.outdated === undefined;
    });
  }

  /** Passes a message of the application to the worker. */
  application(message: ToShard): void {
    if (this.#postponed === undefined) this.worker.application(message);
    else this.#postponed.push(message);
  }

  /** W4: continues as another peer after a promotion or a hand-over. `adopt` returns that peer when the shards have stopped. */
  async continueAs(adopt: () => Peer): Promise<void> {
    const [lockedAtMs, postponed] = [this.now, [] as ToShard[]];
    this.#postponed = postponed;
    this.#hasBegun = false;
    const previous = await this.worker.suspend();
    if (previous === undefined || this.#hasEnded) return;
    this.#files.end();
    this.#disk?.end();
    const peer = adopt();
    const bootstrapped = peer.adopt(this);
    this.#world.network.started(peer.id);
    this.#world.onRare(peer);
    this.#peer = peer;
    this.#files = new VirtualSnapshotFiles(this, peer.disk);
    this.network = this.#network();
    this.worker = new ShardWorker(
      { ...this.#setup(), lockedAtMs },
      this.network,
      (message) => this.after(0, 'io', () => this.#receive(message)),
      () => {},
      { ...previous.platform, io: this.#files, disk: this.#newDisk },
    );
    this.start(bootstrapped, previous.kept);
    this.#postponed = undefined;
    for (const message of postponed) this.application(message);
  }

  /** Runs `work` in this process after `ms`. After its end nothing runs; in a pause, callbacks wait. */
  after(ms: number, phase: Phase, work: () => void): () => void {
    return this.#world.scheduler.after(ms, () => this.enter(phase, work));
  }

  /** Runs `work` in this process now, or after its pause. */
  enter(phase: Phase, work: () => void): void {
    if (this.#hasEnded) return;
    if (this.#waiting === undefined) {
      work();
      this.#disk?.serve();
      this.#checkAlarm();
      if (!this.#hasEnded) this.#mailbox.takeReplies();
      if (!this.#hasEnded) this.events?.stepped();
      if (!this.#hasEnded) this.#world.archive?.stepped(this.#peer, this);
    } else this.#waiting[phase].push(work);
  }

  /** Offers a frame to the native log, as a connection does. Returns whether the log has handled it. */
  takes(from: MemberId, frame: Buffer): boolean {
    return this.worker.logDriver.receive(from, frame, 0, frame.length) > 0;
  }

  /** Handles a frame that is no Raft message. */
  frame(from: MemberId, frame: Buffer): void {
    const [kind, body] = [frame.readUInt8(5) as FrameKind, frame.subarray(frameHeaderBytes)];
    if (this.listed !== undefined) this.listed.link?.receive(from, frame);
    else if (!this.takes(from, frame)) this.worker.frame(from, kind, shardOfFrame(frame), Buffer.from(body));
  }

  /** The connections to a peer have closed. */
  down(peer: MemberId): void {
    (this.listed?.link ?? this.worker).down(peer);
  }

  /** Handles a Raft message. Heartbeats have no `frame` of their own. */
  message(shard: number, message: Message, frame: Buffer | undefined): void {
    if (this.listed?.accepts(message.from) === false) return;
    if (frame === undefined || !this.takes(message.from, frame)) this.worker.message(shard, message);
  }

  /** No shard sleeps beyond one of its timers. A fault stops them all. */
  #checkAlarm(): void {
    if (this.#hasEnded || this.#isFaulted || !this.#hasBegun || this.#world.violation !== undefined) return;
    const { atMs } = this.worker.alarm;
    for (const shard of this.clients.keys()) {
      const wakeAt = this.worker.driver(shard)?.wakeAt ?? atMs;
      check(atMs <= wakeAt, 'wake-up', () => `${this.#peer.id}/${shard} sleeps ${atMs - wakeAt} ms too long`);
    }
  }

  pause(): void {
    this.#waiting ??= { timers: [], io: [], check: [] };
  }

  /** What waits runs phase by phase, as in an event loop. */
  resume(): void {
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    this.#waiting = undefined;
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
    this.worker.logDriver.stop();
    this.worker.logDriver.logs.close();
    this.#files.end();
    this.#disk?.end();
    this.events?.wakeUps.end();
    for (const handle of [...this.reads, ...this.linearizable, ...this.plain]) handle.release();
    for (const { id } of this.machines) native.machineClose(id);
  }

  readonly #newDisk: Platform['disk'] = (options) => {
    this.#disk = new VirtualDiskThread(this, this.#peer, options);
    return this.#disk;
  };

  #newMachine(shard: number): VirtualStateMachine {
    const { state } = this.#world.truths[shard] ?? {};
    const term = () => this.worker.driver(shard)?.raft.status().term ?? 0;
    return new VirtualStateMachine(this.events?.createMachine() ?? native.machineCreate(), {
      onApplied: (entry, machine) => this.#world.applied(this.#peer, shard, entry, machine),
      onRestored: (entryId, machine) => {
        this.events?.restored(shard, entryId.index);
        this.#world.checked(() => this.#world.archive?.restored(this.#peer, shard, entryId, machine));
        this.#world.onRare(this.#peer);
      },
      onDropped: (machine) => {
        this.#world.partialMode?.dropped(this.#peer, shard);
        this.#world.archive?.dropped(this.#peer, shard, machine);
      },
      memory: () => memoryOf(this.#world, shard),
      onLease: (untilMs, begins) => {
        if (this.#peer.isNeighbour) return;
        // No read lease may rely on the long lease of rule E14.
        if (this.worker.driver(shard)?.raft.followers().length !== 0)
          state?.leased(term(), this.realTime(untilMs));
        if (begins) this.#readAll(shard);
      },
      onReadLease: (untilMs) => {
        if (this.#peer.isNeighbour) return;
        this.#world.checked(() =>
          state?.granted(`${this.#peer.id}/${shard}`, term(), this.realTime(untilMs)),
        );
        this.#world.checkReadLease(this.#peer, shard);
      },
      victim: () => {
        const { swarm, random } = this.#world;
        return swarm.readers !== undefined && random.chance(0.05) ? random.pick(['a', 'c', 'h']) : undefined;
      },
      execute: (finished) => this.#execute(finished),
    });
  }

  /** A lease may serve any read from its first instant on. */
  #readAll(shard: number): void {
    const { scheduler } = this.#world;
    for (const [name, list] of this.#world.lists) {
      const [of, key = ''] = name.split('/');
      const isServed = of === String(shard) && generationOfKey(key) <= generationIn(this, shard);
      const length = isServed ? this.reads[shard]?.llen(key) : undefined;
      if (length === undefined) continue;
      this.#world.checked(() => list.read('leased', scheduler.now, scheduler.now, length));
    }
  }

  #execute(finished: () => void): boolean {
    const { random, swarm, isCalm } = this.#world;
    if (this.#heldBack !== undefined) {
      this.#heldBack.push(finished);
      return true;
    }
    if (isCalm || !random.chance(swarm.apply.slowChance)) return false;
    this.after(random.around(swarm.apply.slowMs), 'io', finished);
    return true;
  }

  #clock(): Clock {
    const { random, scheduler } = this.#world;
    const { clocks } = this.#peer;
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

  #setup(): WorkerSetup {
    const { swarm } = this.#world;
    const self = { name: this.#peer.name, address: `${this.#peer.name}:1` };
    return {
      settings: {
        ...workerSettingsOf(checkOpenOptions({})),
        self,
        peerKind: this.#peer.peerKind,
        peers: [],
        timers: swarm.timers,
        shards: swarm.shards,
        copies: this.#copies,
        ...this.#world.zoneOf(self.name),
        timeoutMs: TIMEOUT_MS,
        dir: this.#peer.hasDirectory ? this.#peer.disk.dir : undefined,
        snapshotLogBytes: swarm.snapshotLogBytes,
        readLeases: swarm.readers !== undefined,
        failFast: swarm.failFast ?? false,
        rollbackWindowMs: swarm.rollbackWindowMs ?? 0,
        fsync: swarm.fsync ?? 'always',
        backup: this.#world.archive?.options,
        ...this.#peer.deployment?.settingsOf(this.#peer),
      },
      runId: this.#peer.runId,
      lockedAtMs: this.now,
      shards: this.machines.map(({ id }, shard) => ({ shard, keyspace: id })),
      freshness: this.freshness,
      lostData: false,
    };
  }

  #network(): Network {
    const { network, swarm } = this.#world;
    const { id } = this.#peer;
    const hasCapacity: Network['hasCapacity'] = (to, connection) =>
      network.isUp(id, to) && network.backlog(id, to, connection) < swarm.network.queueBytesMax;
    const zoneOf = (name: string) => this.#world.zoneOf(name);
    let members: Configuration | undefined;
    const others = () => this.#world.peers.filter((other) => other.id !== id && network.isUp(id, other.id));
    return {
      get connected() {
        return new Map(
          others().map((other) => [other.id, { ...connectedPeer(other), ...zoneOf(other.name) }]),
        );
      },
      get members() {
        return members;
      },
      setMembers: (changed) => {
        members = changed;
      },
      isUp: (peer: MemberId) => network.isUp(id, peer),
      hasCapacity,
      send: (to, connection, frame) => {
        if (!hasCapacity(to, connection)) return false;
        this.#world.sendFrame(id, to, connection, Buffer.from(frame));
        return true;
      },
      sendFrames: (to, bytes, length) => {
        if (!network.isUp(id, to)) return false;
        for (const frame of splitFrames(Buffer.from(bytes.subarray(0, length))))
          this.#world.sendFrame(id, to, 'bulk', frame);
        return hasCapacity(to, 'bulk');
      },
      sendHeartbeat: (shard, message) => {
        if (!network.isUp(id, message.to)) return false;
        this.#world.sendMessage('control', shard, message);
        return true;
      },
    };
  }

  #ready(shard: number): void {
    this.readyShards.add(shard);
    this.events?.ready(shard);
  }

  /** What `src/cluster/app/peer.ts` does with the messages of a worker. */
  #receive(message: FromWorker): void {
    const world = this.#world;
    // No reader of the simulator asks whether its process holds a shard.
    if ('shard' in message && message.type !== 'hosting' && this.clients[message.shard]?.receive(message))
      return;
    if (message.type === 'fault') world.faulted(this.#peer, message.failure);
    else if (message.type === 'ready') this.#ready(message.shard);
    else if (message.type === 'event') world.event(this.#peer, message.event);
  }
}

function connectedPeer({ id, runId, name, newest, peerKind }: Peer): ConnectedPeer {
  return { id, runId, name, address: `${name}:1`, peerKind, newest };
}

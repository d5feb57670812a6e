/**
 * One process as a peer of a cluster, as seen by the application's thread. Starts the shard worker, exchanges
 * requests and outcomes with it, and stops it.
 */

import { MessageChannel, type MessagePort, type Transferable, type Worker } from 'node:worker_threads';
import { newDurations } from '../../base/histogram.js';
import { messageOf } from '../../base/kinds.js';
import { clearTimeout, setTimeout } from '../../base/timers.js';
import { deferred } from '../../base/wait.js';
import { heldSlotsOf } from '../../engine/held-slots.js';
import type { MemberReply, MemberRequest } from '../../engine/member-requests.js';
import type { ShardId } from '../../engine/router.js';
import { shardOfSlot } from '../../engine/router.js';
import { HoldfastError } from '../../errors.js';
import type { RespPort } from '../../events.js';
import { limits } from '../../limits.js';
import type { DiskNotice } from '../../log/disk-protocol.js';
import { DiskThread } from '../../log/disk-thread.js';
import type { OpenFile } from '../../log/durable-file.js';
import type { StoredIdentity } from '../../log/identity.js';
import { type Argument, native } from '../../native/addon.js';
import { startThread } from '../../native/threads.js';
import { type CheckedOptions, workerSettingsOf } from '../../options/open.js';
import type { MemberId } from '../../raft/types.js';
import { processClock } from '../clock.js';
import { serveListPeers } from '../discovery/function-reader.js';
import { newId } from '../members/founding.js';
import type {
  Failure,
  Founded,
  FromWorker,
  HostEvent,
  HostStatus,
  PeerInfo,
  ToWorker,
  WorkerSetup,
} from '../protocol.js';
import { CallerId } from '../protocol.js';
import { DirectoryAccess } from '../sharing/directory-access.js';
import { replicaSettingsOf } from '../sharing/settings.js';
import { newTimings, type ShardTimings } from '../timings.js';
import type { ShardClient } from './client.js';
import { hasSuccessor, joined, type LifeCycleDeps, leave } from './life-cycle.js';
import { Mailbox } from './mailbox.js';
import { Queries, stopWorker, unlessHung } from './queries.js';
import { nameAmong } from './store-status.js';

/** The options of the store, and what a {@link Peer} needs beyond them. */
export interface PeerDeps {
  readonly options: CheckedOptions;
  /** Whether the files in `dir` lack data, so that it has to be copied from the others. */
  readonly lostData: boolean;
  /** Reports an event to the application. Must not throw. */
  readonly onEvent: (event: HostEvent) => void;
  /** `close()` could not pass the vote on, for this reason. Must not throw. */
  readonly onUnsafeClose: (reason: string) => void;
  /** `close()` could not send the last writes to the archive, for this reason. Must not throw. */
  readonly onNotUploaded: (reason: string) => void;
  /** Another process has had the lock of the directory, and what this attempt knows of it is outdated. `open()` starts again. */
  readonly onAbandoned: () => void;
  /** The store is faulted, and all pending calls are rejected. */
  readonly onFault: (error: HoldfastError) => void;
}

/** The threads of one peer. */
export class Peer {
  readonly clients: readonly ShardClient[];
  /** Native ids of the replicas, by shard. */
  readonly replicas: readonly number[];
  /** For the worker of the Redis clients: the port to the shard worker. */
  shardPort: MessagePort | undefined;
  /** The bytes that waited to be sent to other peers at the last {@link status}. */
  sendQueueBytes = 0;
  /** The shared memory in which the shard worker and the disk thread record durations. */
  readonly timings: readonly ShardTimings[];
  readonly syncDurations = newDurations();
  readonly #options: CheckedOptions;
  readonly #deps: PeerDeps;
  readonly #mailbox: Mailbox;
  #worker: Worker | undefined;
  readonly #freshness: Float64Array;
  /** The shards that this process holds for its whole life. */
  readonly #localShards: readonly ShardId[];
  readonly #leaders: MemberId[];
  readonly #notReady: Set<ShardId>;
  readonly #queries = new Queries();
  #peers: readonly PeerInfo[] = [];
  readonly #ready = deferred();
  #runId = newId();
  /** Set when this process belongs to a cluster. */
  #cluster: Founded | undefined;
  readonly #directory: DirectoryAccess | undefined;
  /** The name by which the cluster knows this process, while another one has the lock of its directory. */
  #replicaName: string | undefined;
  #stopping: Promise<void> | undefined;
  #isClosing = false;
  #disk: DiskThread | undefined;
  #onDrained: (() => void) | undefined;
  #failure: HoldfastError | undefined;
  /** Set when the threads are stopped: the error for further queries. */
  #ended: HoldfastError | undefined;

  constructor(deps: PeerDeps) {
    const { options } = deps;
    const shardCount = options.shards;
    const shards = Array.from({ length: shardCount }, (_, shard) => shard);
    this.#options = options;
    this.#deps = deps;
    this.#directory = options.dir === undefined ? undefined : new DirectoryAccess(options.dir, options);
    this.#freshness = new Float64Array(new SharedArrayBuffer(8 * shardCount));
    const held = heldSlotsOf(options)?.map((slot) => shardOfSlot(slot, shardCount));
    this.#localShards = held === undefined ? shards : [0, ...held];
    this.timings = shards.map(newTimings);
    this.#leaders = shards.map(() => 0);
    this.#notReady = new Set(shards);
    const { memoryLimit, limits } = options;
    const [first, ...others] = shards;
    const replica = first === undefined ? [] : [native.replicaCreate(memoryLimit, undefined, limits)];
    this.replicas = [...replica, ...others.map(() => native.replicaCreate(memoryLimit, replica[0], limits))];
    for (const [shard, id] of this.replicas.entries())
      native.replicaSetShard(id, shard, this.replicas.length);
    this.#mailbox = new Mailbox(this.replicas, CallerId.application, (message, transfer) =>
      this.#post(message, transfer),
    );
    this.clients = this.#mailbox.clients;
    if (options.tls !== undefined) options.tls.onChange = (tls) => this.#post({ type: 'tls', tls });
  }

  /** Starts the threads. Resolves when this peer has the data of all shards, and its vote if one is due to it. */
  async start(): Promise<void> {
    this.#mailbox.listen(({ code, message }) => this.#fault({ code, message }));
    const directory = this.#directory;
    // The process with the lock may repair the files. Afterwards this one must not discard them.
    if (this.#deps.lostData && directory?.tryEnter() === false) {
      this.#deps.onAbandoned();
      return this.#ready.promise;
    }
    const identity = await directory
      ?.enter((wait) => this.#event({ event: 'archiveWait', wait }))
      .catch((error: unknown) => this.#faultBy(error));
    if (this.#failure !== undefined || this.#isClosing) return this.#ready.promise;
    this.#startWorker(identity);
    await Promise.all([this.#ready.promise, directory?.reachSocket()]);
    this.#post({ type: 'caughtUp' });
    await joined(this.#lifeCycle);
    if (this.hasLock) await directory?.removeLeftBackups();
  }

  /** False while another process has the lock of the directory, so that this one is a replica (rule W1). */
  get hasLock(): boolean {
    return this.#replicaName === undefined;
  }

  /** Why this process can neither lock its directory nor reach the process with the lock, while that is so. */
  get reasonOfWaiting(): string | undefined {
    return this.#directory?.reasonOfWaiting;
  }

  /** W3: this process has got the lock, and continues as the member. Resolves to the reason if it remains a replica. */
  async #takeOver(): Promise<Failure | undefined> {
    const runId = newId();
    const failure = await this.#queries.ask<Failure | undefined>((id) => {
      const setup = this.#newSetup(runId);
      this.#worker?.postMessage({ type: 'takeOver', id, setup } satisfies ToWorker, portsOf(setup));
    });
    if (failure !== undefined) {
      await this.#disk?.close();
      return failure;
    }
    this.#runId = runId;
    this.#replicaName = undefined;
    this.#post({ type: 'caughtUp' });
    this.#event({ event: 'directory', hasLock: true });
    void this.#directory?.removeLeftBackups();
    return undefined;
  }

  /** W7: a faulted store may never be closed. It must not keep the other processes of its directory from continuing. */
  async #giveUpDirectory(): Promise<void> {
    this.#event({ event: 'directory', hasLock: false });
    await this.#stopThreads();
  }

  get #lifeCycle(): LifeCycleDeps {
    return {
      clock: processClock,
      isDiscovered: this.#options.isDiscovered,
      status: () => this.status(),
      peers: () => this.#peers,
      ask: (request) => this.changeMembers(request),
    };
  }

  /** The id of this process, or 0 while it belongs to no cluster. */
  get id(): MemberId {
    return this.#cluster?.self ?? 0;
  }

  /** Returns the client of a shard. */
  client(shard: ShardId): ShardClient {
    const client = this.clients[shard];
    if (client === undefined) throw new RangeError(`there is no shard ${shard}`);
    return client;
  }

  /** Whether this peer has caught up in all shards. */
  get isReady(): boolean {
    return this.#notReady.size === 0;
  }

  /** Whether this peer has caught up in at least one shard. */
  get hasData(): boolean {
    return this.#notReady.size < this.#options.shards;
  }

  /** Returns why local reads are refused now. */
  notReady(): HoldfastError {
    return this.#failure ?? new HoldfastError('NOT_READY', 'this peer has not caught up with the others yet');
  }

  /** Returns why leased reads of this key are refused now. */
  notLeased(key: Argument | undefined): HoldfastError {
    if (this.#failure !== undefined) return this.#failure;
    const slot = key === undefined ? 0 : native.slotOf(typeof key === 'object' ? key : String(key));
    const leader = this.nameOf(this.#leaders[shardOfSlot(slot, this.#options.shards)] ?? 0);
    const where = leader === undefined ? 'its shard has no leader' : `${leader} leads its shard`;
    return new HoldfastError('NOT_LEASED', `store.leased needs a lease for this key, but ${where}`);
  }

  /**
   * Returns the greatest possible age of this process's memory in milliseconds, or Infinity if it is unknown.
   * With spread data, only the shards count that `store.local` can read, and shard 0.
   */
  staleness(): number {
    const freshMs = Math.min(...this.#localShards.map((shard) => this.#freshness[shard] ?? 0));
    return freshMs === 0 ? Number.POSITIVE_INFINITY : Math.max(0, native.boottimeMs() - freshMs);
  }

  /** Like {@link staleness}, for one shard that this process holds. */
  stalenessOf(shard: ShardId): number {
    const freshMs = this.#freshness[shard] ?? 0;
    return freshMs === 0 ? Number.POSITIVE_INFINITY : Math.max(0, native.boottimeMs() - freshMs);
  }

  /** The members, and the connected replicas. */
  get peers(): readonly PeerInfo[] {
    return this.#peers;
  }

  /** Returns the name of a process, or undefined if it is neither a member nor connected. */
  nameOf(id: MemberId): string | undefined {
    return nameAmong(this.#peers, id);
  }

  /** Requests a change of the members from the leader of shard 0. */
  changeMembers(request: MemberRequest): Promise<MemberReply> {
    // The request would reach the new run, for which the name of the replica means nothing.
    const takingOver = this.#directory?.takingOver;
    if (takingOver !== undefined) return takingOver.then(() => this.changeMembers(request));
    const name = this.#replicaName;
    // A process without the lock has no vote, so the cluster can always do without it.
    const own = name !== undefined && request.action === 'stop' ? { ...request, name } : request;
    if (name !== undefined && request.action === 'recover') {
      const text = `${this.#options.dir} is locked by another process, and only that one can recover the cluster`;
      return Promise.reject(
        new HoldfastError('ERR', `${text}; call recover() there, or stop all and run \`holdfast recover\``),
      );
    }
    return this.#queries.ask((id) => this.#post({ type: 'members', id, request: own }));
  }

  /** Returns the status of all shards. */
  status(): Promise<readonly HostStatus[]> {
    return this.#queries.ask((id) => this.#post({ type: 'status', id }));
  }

  /**
   * Transfers the leadership of a shard. Returns false if this peer does not lead it, or if no peer can take
   * over.
   */
  transfer(shard: ShardId, to: MemberId | undefined): Promise<boolean> {
    return this.#queries.ask((id) => this.#post({ type: 'transfer', id, shard, to }));
  }

  /** Reports the port for Redis clients to the other peers. */
  announceResp(resp: RespPort | undefined): void {
    this.#post({ type: 'resp', resp });
  }

  /** Sends a message of `Spread` to the worker, unless the threads are stopped. */
  tell(message: Extract<ToWorker, { type: 'borrow' | 'save' }>, transfer?: Transferable[]): void {
    if (this.#ended === undefined) this.#post(message, transfer);
  }

  /** Starts a snapshot of each shard. */
  compactLogs(): void {
    for (const shard of this.clients.keys()) this.#post({ type: 'compact', shard });
  }

  /** Transfers leadership, waits for pending requests, passes the vote on, and stops all threads. Never rejects. */
  async close(error: HoldfastError): Promise<void> {
    if (this.#ended !== undefined) return;
    this.#isClosing = true;
    this.#directory?.beginClose();
    for (const client of this.clients) client.close(error);
    // While the pending calls drain, this process still takes over, because they may have no other leader.
    if (this.#failure === undefined && this.#worker !== undefined) await this.#drain();
    const notTakenOver = await this.#directory?.takeOverDueVote(this.#options.closeTimeoutMs);
    // A take-over would otherwise last as long as a shortage of the disk.
    if (this.#directory?.takingOver !== undefined) this.#disk?.stopWaiting();
    await this.#directory?.takingOver;
    const beganAtMs = native.boottimeMs();
    const unsafe = this.hasLock ? await this.#leave() : notTakenOver;
    if (unsafe !== undefined) this.#deps.onUnsafeClose(unsafe);
    const notUploaded = await this.#flush(this.#options.closeTimeoutMs - (native.boottimeMs() - beganAtMs));
    if (notUploaded !== undefined) this.#deps.onNotUploaded(notUploaded);
    this.#ended = error;
    this.#refuse(error);
    await this.#stopThreads();
    for (const replica of this.replicas) native.replicaClose(replica);
  }

  /** Stops the threads that use the directory, and then releases its lock. Idempotent. */
  #stopThreads(): Promise<void> {
    this.#stopping ??= (async () => {
      this.#disk?.stopWaiting();
      if (this.#worker !== undefined) await stopWorker(this.#worker);
      await this.#disk?.close();
      this.#directory?.release();
    })();
    return this.#stopping;
  }

  /** Returns the setup of a run. If this process has the lock of a directory, it starts the disk thread. */
  #newSetup(runId: string): WorkerSetup {
    const lockedAtMs = native.boottimeMs();
    const lock = this.#directory?.lockFile;
    if (lock !== undefined) this.#disk = this.#newDiskThread(lock);
    return {
      settings: workerSettingsOf(this.#options),
      runId,
      lockedAtMs,
      shards: this.replicas.map((replica, shard) => ({ shard, replica, disk: this.#disk?.connect() })),
      freshness: this.#freshness,
      timings: this.timings,
      secret: this.#options.secret,
      tls: this.#options.tls?.current,
      listPort: this.#options.listPeers && serveListPeers(this.#options.listPeers),
      lostData: this.#deps.lostData,
    };
  }

  #newDiskThread(lock: OpenFile): DiskThread {
    // In a take-over, the logs report a thread that cannot start, and this process then remains a replica.
    const onError = (error: HoldfastError) => this.hasLock && this.#fault(error);
    const onFull = (notice: DiskNotice) => {
      this.#event({ event: 'disk', ...notice });
      if (notice.full) this.#directory?.limitTakeOver();
    };
    const { fsync, snapshotLogBytes = limits.snapshotLogBytes, shards } = this.#options;
    // Compaction removes only whole files. If they were much larger than a shard's part of `snapshotLogBytes`,
    // most snapshots would free no space.
    const partBytes = Math.ceil(snapshotLogBytes / shards);
    const segmentBytes = Math.min(limits.logSegmentBytes, Math.max(limits.logBlockBytes, partBytes));
    return new DiskThread({ syncDurations: this.syncDurations, fsync, segmentBytes, lock, onFull, onError });
  }

  /** W1: begins to wait for the lock, and returns what the worker needs to join the process that has it as a replica. */
  #join(dir: string, identity: StoredIdentity): Pick<WorkerSetup, 'settings' | 'joined'> {
    const settings = replicaSettingsOf(workerSettingsOf(this.#options), identity);
    this.#replicaName = settings.self.name;
    this.#directory?.watch({
      hasData: () => this.isReady,
      peers: () => this.#peers,
      takeOver: () => this.#takeOver(),
      onDeclined: (failure) => this.#event({ event: 'takeOverFailed', ...failure }),
      onAbandoned: () => this.#deps.onAbandoned(),
      onError: (failure) => this.#fault(failure),
    });
    this.#event({ event: 'directory', hasLock: false });
    return { settings, joined: { dir, identity } };
  }

  /** `identity` is that of the directory, if another process has its lock. */
  #startWorker(identity: StoredIdentity | undefined): void {
    const { dir } = this.#options;
    const asReplica = dir !== undefined && identity !== undefined && this.#join(dir, identity);
    const setup: WorkerSetup = {
      ...this.#newSetup(this.#runId),
      ...asReplica,
      respPort: this.#openRespPort(),
    };
    const worker = startThread(new URL('../worker/worker.js', import.meta.url), {
      name: `holdfast-${this.#options.self.name}-shards`,
      workerData: setup,
      transferList: portsOf(setup),
    });
    worker.on('message', (message: FromWorker) => this.#receive(message));
    worker.on('error', (cause: Error) =>
      this.#fault({ code: 'FAULTED', message: `a worker failed: ${cause.message}` }),
    );
    worker.on('exit', () => {
      if (this.#ended === undefined) this.#fault({ code: 'FAULTED', message: 'a worker ended' });
    });
    this.#worker = worker;
  }

  /** Stores one end of a channel in {@link shardPort}, and returns the other. */
  #openRespPort(): MessagePort | undefined {
    if (this.#options.resp === undefined) return undefined;
    const { port1, port2 } = new MessageChannel();
    this.shardPort = port1;
    return port2;
  }

  #post(message: ToWorker, transfer: Transferable[] = []): void {
    this.#worker?.postMessage(message, transfer);
  }

  #receive(message: FromWorker): void {
    this.#mailbox.takeReplies();
    switch (message.type) {
      case 'outcomes':
      case 'abandoned':
      case 'barriers':
        this.clients[message.shard]?.receive(message);
        break;
      case 'status':
        this.sendQueueBytes = message.sendQueueBytes;
        this.#queries.resolve(message.id, message.shards);
        break;
      case 'transferred':
        this.#queries.resolve(message.id, message.begun);
        break;
      case 'tookOver':
        this.#queries.resolve(message.id, message.failure);
        break;
      case 'flushed':
        this.#queries.resolve(message.id, message.reason);
        break;
      case 'members':
        this.#membersChanged(message.id, message.reply);
        break;
      case 'peers':
        this.#peers = message.peers;
        break;
      case 'founded':
        this.#cluster = message;
        break;
      case 'ready':
        this.#notReady.delete(message.shard);
        if (this.isReady) this.#ready.resolve();
        break;
      case 'holds':
        this.client(message.shard).isHeld = message.isHeld;
        break;
      case 'event':
        this.#event(message.event);
        break;
      case 'fault':
        this.#fault(message.failure);
        break;
      case 'drained':
        this.#onDrained?.();
    }
  }

  #membersChanged(id: number, reply: MemberReply | Failure): void {
    if ('done' in reply) this.#queries.resolve(id, reply);
    else this.#queries.reject(id, errorOf(reply));
  }

  /** Events during `close()` are not reported. */
  #event(event: HostEvent): void {
    if (event.event === 'leader') this.#leaders[event.shard] = event.leader;
    if (event.event === 'archiveWait') this.#directory?.tellWait(event.wait);
    if (event.event === 'peer' && !event.up) this.#directory?.alert();
    if (this.#ended === undefined) this.#deps.onEvent(event);
  }

  #fault(failure: Failure): void {
    if (this.#failure !== undefined || this.#ended !== undefined) return;
    this.#failure = errorOf(failure);
    // The worker may have ended before it could revoke its leases. If another thread has failed, the worker must stop too.
    for (const replica of this.replicas) {
      native.replicaSetLease(replica, 0);
      native.replicaSetReady(replica, false);
    }
    this.#post({ type: 'fault', failure: { code: failure.code, message: failure.message } });
    this.#refuse(this.#failure);
    this.#deps.onFault(this.#failure);
    this.#directory?.stopWatching();
    // A faulted replica will never take over, so the process with the lock must not count on it.
    if (this.#directory?.lockFile === undefined) this.#directory?.beginClose();
    else this.#directory.awaitSharing(() => void this.#giveUpDirectory());
  }

  #faultBy(error: unknown): undefined {
    this.#fault(error instanceof HoldfastError ? error : { code: 'FAULTED', message: messageOf(error) });
  }

  #refuse(error: HoldfastError): void {
    this.#mailbox.refuse(error);
    this.#queries.refuse(error);
    this.#ready.reject(error);
    this.#onDrained?.();
  }

  #drain(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, limits.closeDrainMs);
      this.#onDrained = () => {
        clearTimeout(timer);
        resolve();
      };
      this.#post({ type: 'drain' });
    });
  }

  /** C12: returns why this process ends with a vote that it should have passed on, or undefined. */
  async #leave(): Promise<string | undefined> {
    const { role, dir, isDiscovered, closeTimeoutMs: timeoutMs } = this.#options;
    if (this.#cluster === undefined || role === 'replica') return undefined;
    const isShared = await this.#directory?.leaveVoteToOthers(() => hasSuccessor(this.#peers, isDiscovered));
    const self = {
      id: this.#cluster.self,
      runId: this.#runId,
      isDurable: dir !== undefined,
      isShared: isShared === true,
    };
    const isolatedMs = this.#cluster.founding.timers.electionTimeoutMs;
    return unlessHung(leave(this.#lifeCycle, self, { timeoutMs, isolatedMs }), timeoutMs);
  }

  /** B8: returns why the archive lacks the last writes, or undefined. A slow departure still leaves it some time. */
  async #flush(leftMs: number): Promise<string | undefined> {
    const { backup, closeTimeoutMs } = this.#options;
    if (backup === undefined || this.#cluster === undefined) return undefined;
    const timeoutMs = Math.round(Math.max(leftMs, Math.min(closeTimeoutMs, limits.closeDrainMs)));
    return unlessHung(
      this.#queries.ask((id) => this.#post({ type: 'flush', id, timeoutMs })),
      timeoutMs,
    );
  }
}

/** Returns the ports that have to be transferred with `setup`. */
function portsOf({ respPort, listPort, shards }: WorkerSetup): Transferable[] {
  return [respPort, listPort, ...shards.map(({ disk }) => disk)].filter((port) => port !== undefined);
}

function errorOf({ code, message }: Failure): HoldfastError {
  return new HoldfastError(code, message);
}

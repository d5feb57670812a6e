import type { EventEmitter } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import { attempt, logBug } from '../../base/bugs.ts';
import { HoldfastError, storeClosed } from '../../base/errors.ts';
import { within } from '../../base/wait.ts';
import type { Executor } from '../../commands/executor.ts';
import type { Bulk } from '../../commands/variants.ts';
import { hasRescue } from '../../disk/identity.ts';
import {
  type Cluster,
  type Engine,
  type LocalData,
  type ReadErrorFactory,
  type SiblingRequest,
  StoreReads,
} from '../../engine/engine.ts';
import { loadKeys } from '../../engine/load.ts';
import type { MemberReply, MemberRequest } from '../../engine/member-requests.ts';
import { type Argument, type HandleMode, type NativeHandle, native } from '../../native/addon.ts';
import type { PeerCredentials } from '../../net/tls.ts';
import type { CheckedOptions } from '../../options/open.ts';
import { emitWarning } from '../../platform/process-warning.ts';
import { BlockedClients } from '../../requests/blocking/blocked-clients.ts';
import { MethodExecutor } from '../../requests/method-executor.ts';
import { RequestPath } from '../../requests/path.ts';
import { decodeText } from '../../requests/reply-format.ts';
import { shardOfSlot } from '../../requests/route.ts';
import { isLeftBehind } from '../../status/disk-stall.ts';
import type { StoreEvents } from '../../status/events.ts';
import type { ClusterMetrics } from '../../status/metrics.ts';
import type { Work } from '../../status/progress.ts';
import { Reporter } from '../../status/reporter.ts';
import type { RespPort, StoreStatus } from '../../status/status.ts';
import { type Clock, guardedClock } from '../clock.ts';
import { failureOf } from '../failure.ts';
import type { UnsafeClose, WorkerEvent } from '../protocol.ts';
import { ShardClient } from './client.ts';
import { PeerMetrics } from './metrics.ts';
import { nextAttempt, type OpenAttempt } from './open-attempt.ts';
import { Opening } from './opening.ts';
import { OptionChanges } from './option-changes.ts';
import { Peer } from './peer.ts';
import { processPeerPlatform } from './platform.ts';
import { QuorumWatch } from './quorum-watch.ts';

/** With `copies`: how long `open()` waits until all shards have logged its options. */
const PARTIAL_SETTINGS_MS = 2_000;

/** The engine of a store with a Raft log. `PartialModeEngine` extends it for partial replication (the `copies` option). */
export class PeerEngine implements Engine, Cluster {
  readonly kind: Engine['kind'];
  readonly dir: string | undefined;
  readonly cluster: Cluster = this;
  readonly data: LocalData;
  readonly load: Engine['load'];
  protected readonly options: CheckedOptions;
  protected readonly reporter: Reporter;
  readonly peer: Peer;
  readonly #metrics: PeerMetrics;
  protected readonly quorum: QuorumWatch;
  readonly #blockedClients = new BlockedClients();
  readonly #executors: MethodExecutor[] = [];
  /**
   * Native handles by lifetime. `application` handles are released when `close()` starts. `pendingCalls` handles are
   * released at its end, because pending calls still need them.
   */
  readonly #handles: {
    readonly application: NativeHandle<Bulk>[];
    readonly pendingCalls: NativeHandle<Bulk>[];
  } = {
    application: [],
    pendingCalls: [],
  };
  readonly #attempt: OpenAttempt;
  /** Whether the store has faulted because its files were no longer at their path. */
  #isMoved = false;
  protected readonly opening: Opening;
  readonly #optionChanges: OptionChanges;

  constructor(
    options: CheckedOptions,
    events: EventEmitter<StoreEvents>,
    attempt: OpenAttempt,
    host = processPeerPlatform,
  ) {
    const platform = { ...host, clock: guardedClock(host.clock, (error) => this.peer.fail(error)) };
    this.options = options;
    this.dir = options.dir;
    this.reporter = new Reporter(events, options.logger !== undefined);
    this.#attempt = attempt;
    this.kind = options.peerKind;
    this.quorum = this.newQuorumWatch(
      (isLost) => this.reporter.deliver('quorum', { isLost, missing: this.opening.missing }),
      platform.clock,
    );
    this.peer = new Peer({
      options,
      platform,
      Client: this.Client,
      lostData: attempt.lost !== undefined,
      keepsStaleKeys: attempt.keepsStaleKeys,
      onEvent: (event) => this.emit(event),
      onUnsafeClose: (unsafe) => this.#warnOfUnsafeClose(unsafe),
      onNotUploaded: (reason) => {
        const text = `peer ${options.self.name} is closing without sending its last writes to ${options.backup?.archive}: ${reason}`;
        this.reporter.warn('unsafeClose', 'HOLDFAST_UNSAFE_CLOSE', {
          message: `${text}. A restore would miss them`,
        });
      },
      onOptionsCompared: () => this.#optionChanges.followActive(),
      onDamageLeft: (damage) => this.#warnOfDamage(damage),
      onAbandoned: (reason) => this.opening.abandon(reason),
      onFault: (error, isMoved) => {
        this.#isMoved = isMoved;
        this.quorum.stop();
        this.#blockedClients.refuse(error);
        const startsAgain =
          this.opening.isOutdated || nextAttempt(options, attempt, error, this.hasLock) !== undefined;
        if (this.opening.isOpen || !startsAgain) this.reporter.deliver('fault', error);
      },
    });
    this.opening = this.newOpening(options, attempt, this.peer, this.quorum, this.reporter);
    this.#metrics = new PeerMetrics(this.peer);
    const hostedShards = () => this.servedShards;
    this.#optionChanges = new OptionChanges({
      options,
      peer: this.peer,
      reporter: this.reporter,
      hostedShards,
    });
    for (const id of this.peer.shards.keyspaces) native.setKeyspaceEvents(id, options.notifyKeyspaceEvents);
    const send = (shard: number, resp: Buffer) => this.#client(shard).encoded(resp);
    this.load = (path, watched) => loadKeys(path, options.shards, send, watched);
    this.data = this.localData();
  }

  protected get Client(): typeof ShardClient {
    return ShardClient;
  }

  protected newQuorumWatch(onChange: (isLost: boolean) => void, clock: Clock): QuorumWatch {
    return new QuorumWatch(this.options.shards, this.options.timers, onChange, clock);
  }

  protected newOpening(...parts: ConstructorParameters<typeof Opening>): Opening {
    return new Opening(...parts);
  }

  /** The shards that count towards `store.local.staleness()`. */
  protected get localShards(): number[] {
    return [...this.peer.shards.keyspaces.keys()];
  }

  protected localData(): LocalData {
    const { peer, localShards } = this;
    return {
      keyspaces: peer.shards.keyspaces,
      local: this.#reads(
        'local',
        () =>
          peer.ended.reason ??
          new HoldfastError('NOT_READY', 'this peer has not caught up with the others yet'),
        () => this.#watchStaleness(localShards),
      ),
      leased: this.#reads(
        'leased',
        (key) => peer.ended.reason ?? this.#notLeased(key),
        () => 0,
      ),
      requestPath: () => this.#requestPath('pendingCalls', false),
      writeShard: (shard, argv) => this.#client(shard).request(argv, decodeText),
    };
  }

  /** Returns the staleness to the application, which from now on needs frequent heartbeats to keep it low (rule E16). */
  #watchStaleness(served: readonly number[]): number {
    const { shards, state } = this.peer;
    // A read barrier ends a rest immediately, whereas the flag has to wait for the next heartbeat.
    if (Atomics.exchange(shards.watchesStaleness, 0, 1) === 0 && state.isIn('standby'))
      for (const shard of served) this.#client(shard).barrier().catch(logBug);
    return shards.staleness(served);
  }

  #client(shard: number): ShardClient {
    const client = this.peer.link.mailbox.clients[shard];
    if (client === undefined) throw new RangeError(`there is no shard ${shard}`);
    return client;
  }

  /** Returns the error for a refused `store.leased` read of `key`. */
  #notLeased(key: Argument | undefined): HoldfastError {
    const slot = key === undefined ? 0 : native.slotOf(typeof key === 'object' ? key : String(key));
    const leader = this.peer.nameOf(this.peer.shards.leaders[shardOfSlot(slot, this.options.shards)] ?? 0);
    const where = leader === undefined ? 'its shard has no leader' : `${leader} leads its shard`;
    return new HoldfastError('NOT_LEASED', `this peer holds no lease for the key: ${where}`);
  }

  get shardPort(): MessagePort | undefined {
    return this.peer.threads.shardPort;
  }

  get timeoutMs(): number {
    return this.options.timeoutMs;
  }

  executor(bytes: boolean): Executor {
    const executor = new MethodExecutor(this.#requestPath('application', bytes), bytes);
    this.#executors.push(executor);
    return executor;
  }

  /** `lifetime` says when the handle for reads under a lease is released. See `#handles`. */
  #requestPath(lifetime: 'application' | 'pendingCalls', bytes: boolean): RequestPath {
    const { link } = this.peer;
    const logs = link.logs(bytes, this.options.failFast);
    this.#held('pendingCalls', logs.afterBarrier);
    const handle = this.#held(lifetime, link.deferredReads.attach('linearizable', bytes));
    return new RequestPath(handle, this.#blockedClients, logs);
  }

  async start(): Promise<void> {
    this.#postponeEviction(true);
    await this.opening.start();
    // With `copies`, a store opens although some shards have no leader.
    const { copies, timeoutMs, signal } = this.options;
    const waitMs = copies === undefined ? timeoutMs : Math.min(timeoutMs, PARTIAL_SETTINGS_MS);
    await within(this.#optionChanges.apply(), waitMs, { signal, clock: this.peer.clock });
    this.#postponeEviction(false);
  }

  /** No key is evicted under a remembered limit that this process's options are about to raise (rule D8). */
  #postponeEviction(isPostponed: boolean): void {
    for (const id of this.peer.shards.keyspaces) attempt(() => native.postponeEviction(id, isPostponed));
  }

  get work(): Work | undefined {
    return this.opening.work;
  }

  reasonOfWaiting(): string {
    return this.opening.reasonOfWaiting();
  }

  status(): Promise<StoreStatus> {
    return this.peer.status();
  }

  credentials(): PeerCredentials {
    return { secret: this.options.secretKeys, tls: this.options.tls?.current };
  }

  get hasLock(): boolean {
    return !this.peer.isStandby;
  }

  get directory(): Cluster['directory'] {
    return this.peer.directory;
  }

  get hasQuorum(): boolean {
    return this.quorum.hasQuorum;
  }

  fault(error: HoldfastError): void {
    this.peer.link.tell('fault', failureOf(error));
  }

  hasLostOnlyDirectory(): boolean {
    const { directory, hasSingleMember, state } = this.peer;
    return (
      hasSingleMember &&
      this.kind === 'member' &&
      !(this.dir !== undefined && hasRescue(this.dir)) &&
      (this.#isMoved || directory?.isLost(state.standby?.member) === true)
    );
  }

  get isStalled(): boolean {
    const { peers, id, shards } = this.peer;
    return isLeftBehind(peers.find((peer) => peer.id === id)?.diskStall, shards.staleness(this.servedShards));
  }

  /** The shards whose reads this process should be able to serve from its own copy. */
  protected get servedShards(): number[] {
    return [...this.peer.shards.keyspaces.keys()];
  }

  get unavailableShards(): readonly number[] {
    return this.quorum.lostShards;
  }

  async metrics(status?: StoreStatus): Promise<ClusterMetrics> {
    const metrics = await this.#metrics.read(status);
    const { hasQuorum, unavailableShards } = this;
    const ageMs = this.peer.shards.staleness(this.localShards);
    return {
      ...metrics,
      hasQuorum,
      unavailableShards,
      stalenessMs: Number.isFinite(ageMs) ? ageMs : undefined,
    };
  }

  answerSiblings(topic: string, answer: (value: unknown) => Promise<unknown>): void {
    this.peer.link.siblingHandlers.set(topic, answer);
  }

  async askSiblings(request: SiblingRequest): Promise<readonly unknown[]> {
    const { link, peers, id, isStandby, ended } = this.peer;
    const hasSiblings = isStandby || peers.some((peer) => peer.id === id && peer.processes);
    if (!(hasSiblings || request.countsAbsent) || ended.aborted) return [];
    return link.askSiblings(request);
  }

  confirmSubscribers(): Promise<void> | undefined {
    return this.peer.link.confirmSubscribers();
  }

  announceResp(resp: RespPort | undefined): void {
    this.peer.link.tell('setResp', resp);
  }

  compactLogs(): void {
    for (const shard of this.peer.shards.keyspaces.keys()) this.peer.link.post({ type: 'compact', shard });
  }

  transfer(shard: number, to: string | undefined): Promise<boolean> {
    const peer = this.peer.peers.find(({ name }) => name === to);
    if (to !== undefined && peer === undefined) throw new TypeError(`there is no peer ${JSON.stringify(to)}`);
    return this.peer.transfer(shard, peer?.id);
  }

  hasMember(name: string): boolean {
    return this.peer.peers.some((peer) => peer.isMember && peer.name === name);
  }

  changeMembers(request: MemberRequest): Promise<MemberReply> {
    return this.peer.changeMembers(request);
  }

  async close(others: Promise<unknown>): Promise<void> {
    const closed = storeClosed();
    this.#optionChanges.stop();
    this.quorum.stop();
    for (const executor of this.#executors) executor.close(closed);
    for (const handle of this.#handles.application) handle.release();
    // A blocked client whose pop is already in flight still receives the reply.
    this.#blockedClients.refuse(closed);
    await others;
    await this.peer.close(closed);
    for (const handle of this.#handles.pendingCalls) handle.release();
  }

  #reads(mode: HandleMode, readError: ReadErrorFactory, staleness: () => number): StoreReads {
    const slots = mode === 'local' ? this.options.localSlots : undefined;
    const strings = this.#held('application', native.attach(this.peer.shards.keyspaces, mode, false, slots));
    const buffers = this.#held('application', native.attach(this.peer.shards.keyspaces, mode, true, slots));
    return new StoreReads(strings, buffers, readError, staleness);
  }

  /** Registers a handle to be released by `close()`. */
  #held<H extends NativeHandle<Bulk>>(kind: 'application' | 'pendingCalls', handle: H): H {
    this.#handles[kind].push(handle);
    return handle;
  }

  #warnOfUnsafeClose(unsafe: UnsafeClose): void {
    const message = `peer ${this.options.self.name} closes ${this.#describeUnsafeClose(unsafe)}`;
    // Print no process warning when closing after a failed `open()`, because the caller already gets that error.
    if (this.opening.isOpen) this.reporter.warn('unsafeClose', 'HOLDFAST_UNSAFE_CLOSE', { message });
    else this.reporter.deliver('unsafeClose', { message });
  }

  #warnOfDamage(damage: string): void {
    const remedy =
      'Keep any standby or other peer running, because it has the data. Otherwise you may need a backup';
    const message = `peer ${this.options.self.name} has closed, but ${this.dir} may not open again: ${damage}. ${remedy}`;
    this.reporter.warn('unsafeClose', 'HOLDFAST_UNSAFE_CLOSE', { message });
  }

  #describeUnsafeClose({ reason, isLastCopy }: UnsafeClose): string {
    if (isLastCopy) {
      const { isDiscovered, closeTimeoutMs } = this.options;
      const remedy = isDiscovered
        ? `set backup, or stop one process at a time, or set closeTimeoutMs (now ${closeTimeoutMs}) to the time that a new process needs to start and to appear in peers`
        : 'keep one peer running, or set backup, or set dir';
      return `with the last known copy, and ${reason}. Unless another process still has that data, it is lost, because there is no dir. To keep it next time, ${remedy}`;
    }
    const effect =
      this.dir === undefined
        ? 'Its copy of the data is lost. Keep the other peers running, and check them with `holdfast status`'
        : 'Keep its directory until `holdfast status` shows a leader, and that its replacement (if any) votes, because the others may need it';
    return `without handing over its vote: ${reason}. ${effect}`;
  }

  /**
   * Explains why `close()` is waiting for a process to take over the last copy (rule C19). Reported when the wait
   * starts, because the orchestrator may kill this process before `closeTimeoutMs` expires.
   */
  #reportAwaitedSuccessor(): void {
    const { self, closeTimeoutMs } = this.options;
    const reason = `peer ${self.name} is the last voter and has no dir, so close() waits up to ${closeTimeoutMs} ms (closeTimeoutMs) for a new process to take over its data`;
    if (this.reporter.isUnheard('waiting')) emitWarning(reason, 'HOLDFAST_WAITING');
    this.reporter.deliver('waiting', { missing: [], reason });
  }

  protected emit(event: WorkerEvent): void {
    const { lost } = this.#attempt;
    this.#metrics.observe(event);
    this.opening.observe(event);
    if (event.event === 'directory' && event.hasLock) void this.#optionChanges.apply();
    switch (event.event) {
      case 'leader':
        this.reporter.deliver('leader', { ...withoutTag(event), leader: this.peer.nameOf(event.leader) });
        this.quorum.leaderChanged(event.shard, event.leader !== 0);
        break;
      case 'failover':
        this.reporter.deliver('failover', {
          ...withoutTag(event),
          leader: this.peer.nameOf(event.leader) ?? '',
        });
        break;
      case 'work':
      case 'retry':
      case 'socket':
      case 'listWait':
      case 'archiveWait':
      case 'outdated':
        break;
      case 'awaitsSuccessor':
        this.#reportAwaitedSuccessor();
        break;
      case 'listFailed':
        this.reporter.warn('listFailed', 'HOLDFAST_LIST_FAILED', withoutTag(event));
        break;
      case 'backupFailed':
        this.reporter.warn('backupFailed', 'HOLDFAST_BACKUP_FAILED', withoutTag(event));
        break;
      case 'emptyArchive':
        this.reporter.warn('emptyArchive', 'HOLDFAST_EMPTY_ARCHIVE', withoutTag(event));
        break;
      case 'optionsDiffer':
        this.reporter.warn('optionsDiffer', 'HOLDFAST_OPTIONS_DIFFER', withoutTag(event));
        break;
      case 'rollCall':
        this.#reportRollCall(event.shard, this.peer.nameOf(event.leader) ?? 'another process');
        break;
      case 'repair':
        if (lost !== undefined)
          this.reporter.deliver('repair', { path: event.path, code: lost.code, message: lost.message });
        break;
      default:
        // The compiler cannot see that the name and the details belong to the same member of the union.
        this.reporter.deliver(event.event as keyof StoreEvents, withoutTag(event) as never);
    }
  }

  #reportRollCall(shard: number, leader: string): void {
    const text = `shard ${shard} had lost the majority of its voters, and continues with the data of ${leader}`;
    const message = `${text}. Writes that had not reached ${leader} may be lost`;
    this.reporter.deliver('rollCall', { shard, leader, message });
  }
}

function withoutTag<T extends { event: string }>({ event: _, ...rest }: T): Omit<T, 'event'> {
  return rest;
}

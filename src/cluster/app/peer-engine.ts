/** A store with a log. */

import type { EventEmitter } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import { checkSdk } from '../../archive/storage/sdk.js';
import { clearInterval, queueMicrotask, setInterval } from '../../base/timers.js';
import { BlockedClients } from '../../commands/blocking/blocked-clients.js';
import type { Executor } from '../../commands/executor.js';
import type { Bulk } from '../../commands/variants.js';
import {
  type Cluster,
  type Engine,
  type LocalData,
  type Spread,
  StoreReads,
  type Why,
} from '../../engine/engine.js';
import { heldSlotsOf } from '../../engine/held-slots.js';
import { loadKeys } from '../../engine/load.js';
import type { MemberReply, MemberRequest } from '../../engine/member-requests.js';
import { HoldfastError } from '../../errors.js';
import type { StoreEvents } from '../../events.js';
import { type HandleMode, type NativeHandle, native } from '../../native/addon.js';
import type { PeerCredentials } from '../../net/tls.js';
import type { CheckedOptions } from '../../options/open.js';
import type { ClusterMetrics } from '../../status/metrics.js';
import { reasonOfWaiting } from '../../status/opening.js';
import { missingMembers } from '../../status/peers.js';
import type { AwaitedShard } from '../../status/spread.js';
import type { PeerStatus, RespPort, StoreStatus } from '../../status/status.js';
import { type Attempt, nextAttempt, OrphanedError } from '../members/repair.js';
import type { ArchiveWait, HostEvent, HostStatus, ListWait, PeerInfo } from '../protocol.js';
import { spreadOf } from '../spread/app/borrow.js';
import { peerStatusOf, storeStatusOf, withShards } from '../store-status.js';
import { decodeText } from './client.js';
import {
  type ExecutorDeps,
  ReplicatedEncodedExecutor,
  ReplicatedExecutor,
  readOnLeaderOf,
} from './executor.js';
import { PeerMetrics } from './metrics.js';
import { OpenTimer } from './open-timer.js';
import { Peer } from './peer.js';
import { QuorumWatch } from './quorum-watch.js';

/** How often to report the peers for which `open()` waits. */
const WAITING_EVERY_MS = 5_000;
/** How long a process that is opening must be without the voters of its cluster before it starts again. */
const ORPHANED_MS = 2_000;
/** With spread data: how often `open()` notes the shards for which it waits. */
const AWAITED_EVERY_MS = 500;

/** The events that become a warning of the process if nobody listens. */
type Warning = 'unsafeClose' | 'unlisted' | 'listFailed' | 'backupFailed' | 'emptyArchive';

/** A store with a log. This process is a peer of the cluster. */
export class PeerEngine implements Engine, Cluster {
  readonly kind: Engine['kind'];
  readonly dir: string | undefined;
  readonly cluster: Cluster = this;
  readonly data: LocalData;
  readonly spread: Spread | undefined;
  readonly load: Engine['load'];
  readonly #options: CheckedOptions;
  readonly #events: EventEmitter<StoreEvents>;
  readonly #peer: Peer;
  readonly #metrics: PeerMetrics;
  readonly #quorum: QuorumWatch;
  readonly #blockedClients: BlockedClients;
  readonly #executors: ReplicatedExecutor[] = [];
  /**
   * `application`: released when the store starts to close. `lasting`: released last, because pending calls
   * need them.
   */
  readonly #handles: { readonly application: NativeHandle<Bulk>[]; readonly lasting: NativeHandle<Bulk>[] } =
    {
      application: [],
      lasting: [],
    };
  readonly #attempt: Attempt;
  #refusal: StoreEvents['refused'][0] | undefined;
  #isOpen = false;
  /** Ends the present attempt of `open()`, so that the next one begins. */
  #abandon = (): void => {};
  /** Set while `open()` waits. */
  #timer: OpenTimer | undefined;
  #listWait: ListWait | undefined;
  #archiveWait: ArchiveWait | undefined;
  /** B6: whether the archive has more than the cluster that this process has joined. */
  #isOutdated = false;
  /** With spread data: the shards for which `open()` has waited at the last look. */
  #awaited: readonly AwaitedShard[] = [];

  constructor(options: CheckedOptions, events: EventEmitter<StoreEvents>, attempt: Attempt) {
    this.#blockedClients = new BlockedClients(undefined, options.copies !== undefined);
    this.#options = options;
    this.dir = options.dir;
    this.#events = events;
    this.#attempt = attempt;
    this.kind = options.role;
    this.#quorum = new QuorumWatch(options.shards, options.timers, {
      onChange: (lost) => this.#deliver('quorum', { lost, missing: this.#missing }),
      onShardChange:
        options.copies === undefined ? undefined : (shard, lost) => void this.#reportShard(shard, lost),
    });
    this.#peer = new Peer({
      options,
      lostData: attempt.lost !== undefined,
      onEvent: (event) => this.#emit(event),
      onUnsafeClose: (reason) => this.#warnOfUnsafeClose(reason),
      onNotUploaded: (reason) => {
        const text = `peer ${options.self.name} closes without sending its last writes to ${options.backup?.to}: ${reason}`;
        this.#warn('unsafeClose', 'HOLDFAST_UNSAFE_CLOSE', { message: `${text}. A restore would miss them` });
      },
      onAbandoned: () => this.#abandon(),
      onFault: (error) => {
        this.#quorum.stop();
        this.#blockedClients.refuse(error);
        const startsAgain =
          this.#isOutdated || nextAttempt(options, attempt, error, this.hasLock) !== undefined;
        if (this.#isOpen || !startsAgain) this.#deliver('fault', error);
      },
    });
    this.spread = options.copies === undefined ? undefined : spreadOf(this.#peer, options.copies);
    this.#metrics = new PeerMetrics(this.#peer, () => this.status());
    for (const id of this.#peer.shards.replicas) native.setKeyspaceEvents(id, options.notifyKeyspaceEvents);
    const send = (shard: number, resp: Buffer) => this.#peer.client(shard).encoded(resp);
    this.load = (path, watched) => loadKeys(path, options.shards, send, watched);
    this.data = this.#localData();
  }

  #localData(): LocalData {
    const peer = this.#peer;
    return {
      keyspaces: peer.shards.replicas,
      local: this.#reads(
        'local',
        () => peer.notReady(),
        () => peer.shards.staleness(),
      ),
      leased: this.#reads(
        'leased',
        (key) => peer.notLeased(key),
        () => 0,
      ),
      encodedExecutor: () => new ReplicatedEncodedExecutor(this.#executorDeps('lasting', false)),
      readOnLeader: this.spread && readOnLeaderOf(peer.shards.replicas.map((_, shard) => peer.client(shard))),
      writeShard: (shard, argv) => peer.client(shard).request(argv, decodeText),
    };
  }

  get shardPort(): MessagePort | undefined {
    return this.#peer.threads.shardPort;
  }

  executor(bytes: boolean): Executor {
    const executor = new ReplicatedExecutor(this.#executorDeps('application', bytes), bytes);
    this.#executors.push(executor);
    return executor;
  }

  /** `lifetime`: how long the handle for reads without a barrier is needed. */
  #executorDeps(lifetime: 'application' | 'lasting', bytes: boolean): ExecutorDeps {
    const attach = (mode: HandleMode): NativeHandle<Bulk> =>
      bytes
        ? native.attach(this.#peer.shards.replicas, mode, true)
        : native.attach(this.#peer.shards.replicas, mode, false);
    return {
      clients: this.#peer.worker.mailbox.clients,
      afterBarrier: this.#held('lasting', attach('afterBarrier')),
      linearizable: this.#held(lifetime, attach('linearizable')),
      blockedClients: this.#blockedClients,
      isSpread: this.spread !== undefined,
    };
  }

  /** Resolves when this peer has the data, and its vote if one is due to it. */
  async start(): Promise<void> {
    const { signal } = this.#options;
    // The signal may have been aborted while this module was loaded, and a listener would then never be
    // called.
    signal?.throwIfAborted();
    if (this.#options.backup !== undefined) checkSdk(this.#options.backup.to);
    let fail: (error: unknown) => void = () => {};
    const failed = new Promise<never>((_, reject) => {
      fail = reject;
    });
    const timer = new OpenTimer(this.#attempt.timeoutMs, () => fail(this.#notJoined()));
    timer.setRunning(true);
    this.#timer = timer;
    this.#abandon = () => fail(new OrphanedError(timer.leftMs));
    let reports = 0;
    const reporter = setInterval(() => this.#reportWaiting(++reports === 1), WAITING_EVERY_MS);
    // The state must be seen twice in a row, so that a connection which is just being opened again ends no
    // attempt.
    let wasOrphaned = false;
    const watcher = setInterval(() => {
      if (wasOrphaned && this.#isOrphaned) this.#abandon();
      wasOrphaned = this.#isOrphaned;
    }, ORPHANED_MS);
    const surveyor = this.spread && setInterval(() => void this.#noteAwaited(), AWAITED_EVERY_MS);
    const aborted = () => fail(signal?.reason);
    signal?.addEventListener('abort', aborted);
    try {
      await Promise.race([this.#peer.start().then(() => this.#warnIfUnlisted()), failed]);
    } finally {
      timer.setRunning(false);
      this.#timer = undefined;
      for (const interval of [reporter, watcher, surveyor]) clearInterval(interval);
      // The signal may live much longer than this call, and its listener would keep the store in memory.
      signal?.removeEventListener('abort', aborted);
    }
    this.#isOpen = true;
    this.#quorum.opened();
  }

  /** The reason of waiting must be known at once, even if the worker hangs. So the worker is asked in advance. */
  async #noteAwaited(): Promise<void> {
    const shards = await this.#peer.status().catch(() => []);
    this.#awaited = shards
      .filter(({ standing, ready, awaitsMove }) => standing === 'joining' || !ready || awaitsMove)
      .map(({ shard, leader, ready, copies, awaitsMove }) => ({
        shard,
        awaitsMove,
        move: shards[0]?.moves?.find((move) => move.shard === shard),
        hasLeader: leader !== 0,
        hasData: ready,
        voters: copies,
      }));
  }

  /** Only the worker knows the members of a shard. It replies in order, so the events keep theirs. */
  async #reportShard(shard: number, lost: boolean): Promise<void> {
    const shards = await this.#peer.status().catch(() => undefined);
    // The store is faulted or closed.
    if (shards === undefined) return;
    const members = shards.find((status) => status.shard === shard)?.copies ?? [];
    const missing = this.#missing.filter(({ name }) => members.includes(name));
    this.#deliver('shardQuorum', { shard, lost, members, missing });
  }

  async status(): Promise<StoreStatus> {
    return withShards(this.#statusOf(await this.#peer.status()));
  }

  #statusOf(shards: readonly HostStatus[]): StoreStatus {
    return storeStatusOf({ ...this.#options, name: this.#options.self.name }, shards, this.#peer.peers);
  }

  credentials(): PeerCredentials {
    return { secret: this.#options.secret, tls: this.#options.tls?.current };
  }

  get hasLock(): boolean {
    return this.#peer.hasLock;
  }

  get hasQuorum(): boolean {
    return this.#quorum.hasQuorum;
  }

  get unavailableShards(): readonly number[] {
    return this.#quorum.lostShards;
  }

  async metrics(): Promise<ClusterMetrics> {
    const metrics = await this.#metrics.read(() => this.#statusOf([]));
    const { hasQuorum, unavailableShards } = this;
    const ageMs = this.data.local.staleness();
    return {
      ...metrics,
      hasQuorum,
      unavailableShards,
      stalenessMs: Number.isFinite(ageMs) ? ageMs : undefined,
    };
  }

  announceResp(resp: RespPort | undefined): void {
    this.#peer.worker.tell('setResp', resp);
  }

  compactLogs(): void {
    for (const shard of this.#peer.shards.replicas.keys()) this.#peer.worker.post({ type: 'compact', shard });
  }

  transfer(shard: number, to: string | undefined): Promise<boolean> {
    const peer = this.#peer.peers.find(({ name }) => name === to);
    if (to !== undefined && peer === undefined) throw new TypeError(`there is no peer ${JSON.stringify(to)}`);
    return this.#peer.worker.call('transfer', shard, peer?.id);
  }

  hasMember(name: string): boolean {
    return this.#peer.peers.some((peer) => peer.isMember && peer.name === name);
  }

  changeMembers(request: MemberRequest): Promise<MemberReply> {
    return this.#peer.changeMembers(request);
  }

  async close(others: Promise<unknown>): Promise<void> {
    const closed = new HoldfastError('CLOSED', 'the store is closed');
    this.#quorum.stop();
    for (const executor of this.#executors) executor.refuse(closed);
    for (const handle of this.#handles.application) handle.release();
    // Blocked clients with a pending attempt still receive its reply.
    this.#blockedClients.refuse(closed);
    await others;
    await this.#peer.close(closed);
    for (const handle of this.#handles.lasting) handle.release();
  }

  #reads(mode: HandleMode, why: Why, staleness: () => number): StoreReads {
    const slots = mode === 'local' ? heldSlotsOf(this.#options) : undefined;
    const strings = this.#held('application', native.attach(this.#peer.shards.replicas, mode, false, slots));
    const buffers = this.#held('application', native.attach(this.#peer.shards.replicas, mode, true, slots));
    return new StoreReads(strings, buffers, why, staleness);
  }

  /** Registers a handle for its release. */
  #held<H extends NativeHandle<Bulk>>(kind: 'application' | 'lasting', handle: H): H {
    this.#handles[kind].push(handle);
    return handle;
  }

  /** The members that this process cannot reach. */
  get #missing(): PeerStatus[] {
    return missingMembers(this.#known).map(peerStatusOf);
  }

  /** The members and the running processes. Before a worker has reported them, those of the options. */
  get #known(): readonly PeerInfo[] {
    const { self, peers } = this.#options;
    if (this.#peer.peers.length > 0) return this.#peer.peers;
    const unknown = { id: 0, isMember: true, hasVote: false, isEmpty: true, error: undefined } as const;
    return peers.map((peer) => ({ ...peer, ...unknown, up: peer === self }));
  }

  /**
   * C15: whether this process has joined a cluster, has no data of it yet, and reaches none of its other voters. If they have
   * ended, its founding record would prevent their successors from founding a new cluster. Without a directory, it loses
   * nothing by starting again. A process that takes part in roll calls stays, because its log may be the newest one.
   */
  get #isOrphaned(): boolean {
    const { id, shards, peers } = this.#peer;
    const hasData = shards.ready.size > 0;
    if (this.#options.recovery === 'automatic' && this.#options.role === 'member') return false;
    const others = peers.filter((peer) => peer.hasVote && peer.id !== id);
    return (
      this.dir === undefined && id !== 0 && !hasData && others.length > 0 && others.every(({ up }) => !up)
    );
  }

  reasonOfWaiting(): string {
    if (this.#peer.reasonOfWaiting !== undefined) return this.#peer.reasonOfWaiting;
    if (this.#archiveWait !== undefined) return this.#archiveWait.reason;
    // Until a worker has reported, nothing is known about the directory or the other peers.
    if (this.#peer.peers.length === 0 && this.#attempt.lost === undefined)
      return 'this peer has not finished its own start. If its machine is slow, raise openTimeoutMs';
    const wait = this.#listWait;
    return reasonOfWaiting({
      listWait: wait && { ...wait, leftMs: wait.untilMs && Math.max(0, wait.untilMs - native.boottimeMs()) },
      name: this.#options.self.name,
      id: this.#peer.id,
      peers: this.#known,
      hasLeaders: this.hasQuorum,
      hasData: this.#peer.shards.isReady,
      awaited: this.#awaited,
      copies: this.#options.copies,
      hasDirectory: this.dir !== undefined,
      refusal: this.#refusal,
      lost: this.#attempt.lost,
    });
  }

  #notJoined(): HoldfastError {
    const text = `${this.reasonOfWaiting()} (open() has waited for ${this.#options.openTimeoutMs} ms)`;
    if ((this.#peer.reasonOfWaiting ?? this.#archiveWait) !== undefined) return new HoldfastError('IO', text);
    const hasLeaders = this.hasQuorum && this.#awaited.every(({ hasLeader }) => hasLeader);
    return new HoldfastError(hasLeaders ? 'TIMEOUT' : 'NO_QUORUM', text);
  }

  /** C8: a process that cannot get a vote opens like any other, but the deployment that follows would leave no voter. */
  async #warnIfUnlisted(): Promise<void> {
    const { self, role, isDiscovered, listen } = this.#options;
    if (role !== 'member' || listen === undefined) return;
    const [{ unlisted } = { unlisted: undefined }] = await this.#peer.status();
    if (unlisted === undefined) return;
    if (unlisted.lacksVoter) {
      const remedy =
        'To shrink a cluster without dir, first stop that process, and remove it with `holdfast members remove` if peers has names. Then shorten peers';
      throw new HoldfastError('FOREIGN', `${unlisted.reason}, which has a vote. ${remedy}`);
    }
    const remedy = isDiscovered
      ? 'Check that peers lists each process even before it is ready. If it should have no vote, set replica: true'
      : "Give all processes the same peers. If addresses change, set peers to a DNS name or a function, or set recovery: 'manual' on all processes";
    const message = `peer ${self.name} has the data, but cannot get a vote: ${unlisted.reason}. ${remedy}`;
    this.#warn('unlisted', 'HOLDFAST_UNLISTED', { message });
  }

  /** An application without a listener or a logger gets a warning of the process, because no call rejects for these events. */
  #warn<E extends Warning>(event: E, code: string, ...detail: StoreEvents[E]): void {
    if (this.#isUnheard(event)) process.emitWarning(detail[0].message, { code });
    this.#deliver(event, ...detail);
  }

  #isUnheard(event: keyof StoreEvents): boolean {
    return this.#options.logger === undefined && this.#events.listenerCount(event) === 0;
  }

  /** Discovered peers and a restore can wait for a minute even if all is well. Without a word, the application would seem to hang. */
  #reportWaiting(isFirst: boolean): void {
    const reason = this.reasonOfWaiting();
    const canBeLong = this.#options.isDiscovered || this.#archiveWait !== undefined;
    if (isFirst && canBeLong && this.#isUnheard('waiting'))
      process.emitWarning(`open() still waits: ${reason}`, { code: 'HOLDFAST_WAITING' });
    this.#deliver('waiting', { missing: this.#missing, reason });
  }

  #warnOfUnsafeClose(reason: string): void {
    const { self } = this.#options;
    const effect =
      this.dir === undefined
        ? 'Its copy of the data is lost. Keep the other peers running, and check them with `holdfast status`'
        : 'Keep its directory until `holdfast status` shows a leader and the vote of any successor, because the others may need its vote';
    const message = `peer ${self.name} closes without handing over its vote: ${reason}. ${effect}`;
    // A failed open() reports its own error.
    if (this.#isOpen) this.#warn('unsafeClose', 'HOLDFAST_UNSAFE_CLOSE', { message });
    else this.#deliver('unsafeClose', { message });
  }

  #emit(event: HostEvent): void {
    const { lost } = this.#attempt;
    this.#metrics.observe(event);
    switch (event.event) {
      case 'leader':
        this.#deliver('leader', { ...withoutTag(event), leader: this.#peer.nameOf(event.leader) });
        this.#quorum.leaderChanged(event.shard, event.leader !== 0);
        break;
      case 'cutOff':
        this.#quorum.cutOffChanged(event.isCutOff);
        break;
      case 'failover':
        this.#deliver('failover', { ...withoutTag(event), leader: this.#peer.nameOf(event.leader) ?? '' });
        break;
      case 'listWait':
        this.#listWait = event.wait;
        this.#updateTimer();
        break;
      case 'archiveWait':
        this.#archiveWait = event.wait;
        this.#updateTimer();
        break;
      case 'outdated':
        this.#isOutdated = true;
        this.#abandon();
        break;
      case 'listFailed':
        this.#warn('listFailed', 'HOLDFAST_LIST_FAILED', withoutTag(event));
        break;
      case 'backupFailed':
        this.#warn('backupFailed', 'HOLDFAST_BACKUP_FAILED', withoutTag(event));
        break;
      case 'emptyArchive':
        this.#warn('emptyArchive', 'HOLDFAST_EMPTY_ARCHIVE', withoutTag(event));
        break;
      case 'rollCall':
        this.#reportRollCall(event.shard, this.#peer.nameOf(event.leader) ?? 'another process');
        break;
      case 'repair':
        if (lost !== undefined)
          this.#deliver('repair', { path: event.path, code: lost.code, message: lost.message });
        break;
      case 'refused':
        this.#refusal = { ...event, message: `${event.code}: ${event.message}` };
        this.#deliver('refused', withoutTag(event));
        break;
      default:
        // The compiler cannot see that the name and the details belong to the same member of the union.
        this.#deliver(event.event, withoutTag(event) as never);
    }
  }

  /** Only the time without progress counts against `openTimeoutMs`. */
  #updateTimer(): void {
    this.#timer?.setRunning(!(this.#archiveWait?.endsByItself ?? this.#listWait?.untilMs !== undefined));
  }

  #reportRollCall(shard: number, leader: string): void {
    const text = `shard ${shard} had lost the majority of its voters, and continues with the data of ${leader}`;
    const message = `${text}. Writes that had not reached ${leader} may be lost`;
    this.#deliver('rollCall', { shard, leader, message });
  }

  /**
   * Emits an event. An exception in a listener becomes an uncaught exception, and does not affect the store.
   */
  #deliver<E extends keyof StoreEvents>(event: E, ...args: StoreEvents[E]): void {
    try {
      (this.#events as EventEmitter).emit(event, ...args);
    } catch (error) {
      queueMicrotask(() => {
        throw error;
      });
    }
  }
}

function withoutTag<T extends { event: string }>({ event: _, ...rest }: T): Omit<T, 'event'> {
  return rest;
}

/** A store with a log. */

import type { EventEmitter } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import { BlockedClients } from '../commands/blocked-clients.js';
import type { EncodedExecutor, Executor } from '../commands/executor.js';
import type { Bulk } from '../commands/variants.js';
import { HoldfastError } from '../errors.js';
import type { PeerStatus, RespPort, StoreEvents } from '../events.js';
import { localSources } from '../feeds/local-sources.js';
import type { Sources } from '../feeds/sources.js';
import {
  type Argument,
  type HandleMode,
  type NativeHandle,
  native,
  type ReplyValue,
} from '../native/addon.js';
import type { CheckedOptions } from '../options.js';
import { saveFile } from '../rdb/index.js';
import { clearInterval, clearTimeout, queueMicrotask, setInterval, setTimeout } from '../timers.js';
import { decodeText } from './client.js';
import { type Engine, StoreReads, type StoreStatus, type Why } from './engine.js';
import { type ExecutorDeps, ReplicatedEncodedExecutor, ReplicatedExecutor } from './executor.js';
import { loadKeys, type StoreLoadOptions, type StoreLoadResult } from './load.js';
import type { MemberReply, MemberRequest } from './member-changes.js';
import { type ClusterMetrics, PeerMetrics } from './metrics.js';
import { Peer } from './peer.js';
import type { HostEvent } from './protocol.js';
import { QuorumWatch } from './quorum-watch.js';
import { canRepair } from './repair.js';
import { peerStatusOf, storeStatusOf } from './store-status.js';

/** How often to report the peers for which `open()` waits. */
const WAITING_EVERY_MS = 5_000;

/** A store with a log. This process is a peer of the cluster. */
export class PeerEngine implements Engine {
  readonly kind: Engine['kind'];
  readonly dir: string | undefined;
  readonly local: StoreReads;
  readonly leased: StoreReads;
  readonly #options: CheckedOptions;
  readonly #events: EventEmitter<StoreEvents>;
  readonly #peer: Peer;
  readonly #metrics: PeerMetrics;
  readonly #quorum: QuorumWatch;
  readonly #blockedClients = new BlockedClients();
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
  /** Why the data in the directory cannot be used. It is copied from the other peers. */
  readonly #lost: HoldfastError | undefined;
  #refused = '';

  constructor(options: CheckedOptions, events: EventEmitter<StoreEvents>, lost?: HoldfastError) {
    this.#options = options;
    this.dir = options.dir;
    this.#events = events;
    this.#lost = lost;
    this.kind = options.role;
    this.#quorum = new QuorumWatch(options.shards, options.timers, (isLost) =>
      this.#deliver('quorum', { lost: isLost, missing: this.#missing }),
    );
    this.#peer = new Peer({
      ...options,
      shardCount: options.shards,
      hasRespWorker: options.resp !== undefined,
      lostData: lost !== undefined,
      snapshot: (path, form) => saveFile(this.keyspaces, path, form),
      onEvent: (event) => this.#emit(event),
      onFault: (error) => {
        this.#quorum.stop();
        this.#blockedClients.refuse(error);
        const isRepaired = lost === undefined && !this.#peer.isReady && canRepair(options, error);
        if (!isRepaired) this.#deliver('fault', error);
      },
    });
    this.#metrics = new PeerMetrics(this.#peer, () => this.status());
    const refusal = options.role === 'witness' ? () => noData(options.self.name) : undefined;
    if (refusal !== undefined) for (const client of this.#peer.clients) client.close(refusal());
    for (const id of this.#peer.replicas) native.setKeyspaceEvents(id, options.notifyKeyspaceEvents);
    this.local = this.#reads('local', refusal ?? (() => this.#peer.notReady()), () =>
      refusal === undefined ? this.#peer.staleness() : Number.POSITIVE_INFINITY,
    );
    this.leased = this.#reads('leased', refusal ?? ((key) => this.#peer.notLeased(key)), () => 0);
  }

  get keyspaces(): readonly number[] {
    if (this.#options.role === 'witness') throw noData(this.#options.self.name);
    return this.#peer.replicas;
  }

  get shardPorts(): readonly MessagePort[] {
    return this.#peer.shardPorts;
  }

  sources(): Sources {
    return localSources(this.keyspaces);
  }

  load(path: string, options: StoreLoadOptions): Promise<StoreLoadResult> {
    const send = (shard: number, resp: Buffer) => this.#peer.client(shard).encoded(resp);
    return loadKeys(path, this.#peer.clients.length, send, options);
  }

  writeShard(shard: number, argv: readonly Argument[]): Promise<ReplyValue> {
    return this.#peer.client(shard).request(argv, decodeText);
  }

  executor(bytes: boolean): Executor {
    const executor = new ReplicatedExecutor(this.#executorDeps('application', bytes), bytes);
    this.#executors.push(executor);
    return executor;
  }

  encodedExecutor(): EncodedExecutor {
    return new ReplicatedEncodedExecutor(this.#executorDeps('lasting', false));
  }

  /** `leased`: how long its handle is needed. */
  #executorDeps(leased: 'application' | 'lasting', bytes: boolean): ExecutorDeps {
    const attach = (mode: HandleMode): NativeHandle<Bulk> =>
      bytes
        ? native.attach(this.#peer.replicas, mode, true)
        : native.attach(this.#peer.replicas, mode, false);
    return {
      clients: this.#peer.clients,
      local: this.#held('lasting', attach('local')),
      leased: this.#held(leased, attach('leased')),
      blockedClients: this.#blockedClients,
    };
  }

  /** Resolves when this peer has caught up with the leaders. */
  async start(): Promise<void> {
    const { openTimeoutMs, signal } = this.#options;
    // It may have been aborted while this module was loaded.
    signal?.throwIfAborted();
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(() => reject(this.#notJoined()), openTimeoutMs);
      const reporter = setInterval(
        () => this.#deliver('waiting', { missing: this.#missing }),
        WAITING_EVERY_MS,
      );
      const aborted = () => reject(signal?.reason);
      signal?.addEventListener('abort', aborted);
      // Remove the listener, because the signal may live much longer than this call.
      const settled = () => {
        clearTimeout(timer);
        clearInterval(reporter);
        signal?.removeEventListener('abort', aborted);
      };
      this.#peer.start().then(resolve, reject).finally(settled);
    });
  }

  async status(): Promise<StoreStatus> {
    return storeStatusOf(this.#options.self.name, await this.#peer.status(), this.#peer);
  }

  get hasQuorum(): boolean {
    return this.#quorum.hasQuorum;
  }

  async metrics(): Promise<ClusterMetrics> {
    const metrics = await this.#metrics.read();
    const ageMs = this.local.staleness();
    return { hasQuorum: this.hasQuorum, stalenessMs: Number.isFinite(ageMs) ? ageMs : undefined, ...metrics };
  }

  announceResp(resp: RespPort | undefined): void {
    this.#peer.announceResp(resp);
  }

  compactLogs(): void {
    this.#peer.compactLogs();
  }

  transfer(shard: number, to: string | undefined): Promise<boolean> {
    const peer = this.#peer.peers.find(({ name }) => name === to);
    if (to !== undefined && peer === undefined) throw new TypeError(`there is no peer ${JSON.stringify(to)}`);
    return this.#peer.transfer(shard, peer?.id);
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
    const strings = this.#held('application', native.attach(this.#peer.replicas, mode, false));
    const buffers = this.#held('application', native.attach(this.#peer.replicas, mode, true));
    return new StoreReads(strings, buffers, why, staleness);
  }

  /** Registers a handle for its release. */
  #held<H extends NativeHandle<Bulk>>(kind: 'application' | 'lasting', handle: H): H {
    this.#handles[kind].push(handle);
    return handle;
  }

  /** The members that this process cannot reach. */
  get #missing(): PeerStatus[] {
    const { self, peers } = this.#options;
    const unknown = peers.map((peer) => ({ ...peer, isMember: true, up: peer === self, error: undefined }));
    const known = this.#peer.peers.length > 0 ? this.#statuses : unknown;
    return known.filter(({ isMember, up }) => isMember && !up);
  }

  get #statuses(): PeerStatus[] {
    return this.#peer.peers.map(peerStatusOf);
  }

  #notJoined(): HoldfastError {
    const missing = this.#missing.map(
      ({ name, address, error = 'no answer' }) => `${name} (${address}): ${error}`,
    );
    const text =
      `the cluster is not ready after ${this.#options.openTimeoutMs} ms. The first start needs all peers, ` +
      'so that empty peers never replace a peer with data. ' +
      `Later starts need a majority. Not connected: ${missing.join('; ') || 'none'}`;
    const reasons = [text, this.#refused, this.#lost === undefined ? '' : lostText(this.#lost)];
    return new HoldfastError('NO_QUORUM', reasons.filter((reason) => reason !== '').join('; '));
  }

  #emit(event: HostEvent): void {
    this.#metrics.observe(event);
    switch (event.event) {
      case 'leader':
        this.#deliver('leader', { ...withoutTag(event), leader: this.#peer.nameOf(event.leader) });
        this.#quorum.leaderChanged(event.shard, event.leader !== 0);
        break;
      case 'failover':
        this.#deliver('failover', { ...withoutTag(event), leader: this.#peer.nameOf(event.leader) ?? '' });
        break;
      case 'role':
        this.#deliver('role', withoutTag(event));
        break;
      case 'snapshotFailed':
        this.#deliver('snapshotFailed', withoutTag(event));
        break;
      case 'peer':
        this.#deliver('peer', withoutTag(event));
        break;
      case 'disk':
        this.#deliver('disk', withoutTag(event));
        break;
      case 'repair':
        if (this.#lost === undefined) break;
        this.#deliver('repair', { path: event.path, code: this.#lost.code, message: this.#lost.message });
        break;
      case 'refused':
        this.#refused = `${event.code}: ${event.message}`;
        this.#deliver('refused', withoutTag(event));
    }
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

const noData = (name: string): HoldfastError =>
  new HoldfastError('NOT_PEER', `${name} is a witness and has no copy of the data; use another peer`);

const lostText = ({ code, message }: HoldfastError): string =>
  `the data of this peer cannot be used (${code}: ${message}). It copies the data as soon as a majority of the ` +
  'members works without it. If they have lost their data, too, see "Start a new cluster" in docs/failures.md';

function withoutTag<T extends { event: string }>({ event: _, ...rest }: T): Omit<T, 'event'> {
  return rest;
}

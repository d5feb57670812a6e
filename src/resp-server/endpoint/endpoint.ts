/**
 * The Redis clients of a store, as seen by the application's thread. This thread serves the in-process clients. A
 * worker serves the sockets, so that they and the application do not delay each other.
 */

import { randomInt } from 'node:crypto';
import type { Duplex } from 'node:stream';
import type { Worker } from 'node:worker_threads';
import { isBug, logBug, rethrowBug } from '../../base/bugs.ts';
import { HoldfastError, internalError, storeClosed } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import { clearTimeout, setTimeout } from '../../base/timers.ts';
import type { Attachment, Cluster, LocalData } from '../../engine/engine.ts';
import { ThreadLink } from '../../native/thread-link.ts';
import { startThread } from '../../native/threads.ts';
import { formatAddress } from '../../net/address.ts';
import type { TlsMaterial } from '../../net/tls.ts';
import type { CheckedRespOptions, RespAddress } from '../../options/resp.ts';
import { disconnectDenied } from '../acl/gate.ts';
import type { StoreServices } from '../client.ts';
import { actInProcess, type ClientsRequest } from '../client-list.ts';
import { sharedClientSettings } from '../client-settings.ts';
import { changeProcess } from '../commands/pause.ts';
import type { SharedCounters } from '../shared/shared-counters.ts';
import type { PauseChange } from '../shared/shared-pause.ts';
import type { ValueMemory } from '../shared/shared-value.ts';
import { invalidateAllCaches } from '../tracking.ts';
import { type OpenLimits, SharedUsers } from '../users/shared-users.ts';
import type { Users } from '../users/users.ts';
import { MemorySocket, sharedImmediate } from './memory-socket.ts';
import { patientDispatcher, RespServer, type SharedSetup } from './server.ts';

/** The `workerData` of the worker. */
export interface RespWorkerSetup {
  readonly shared: SharedSetup;
  readonly attachment: Attachment;
  readonly counters: SharedArrayBuffer;
  readonly clientSettings: ValueMemory;
}

/** What the worker can call on the application's thread. */
export interface ApplicationFunctions {
  store(name: keyof StoreServices, args: readonly unknown[]): unknown;
  task(name: string, args: readonly unknown[]): unknown;
}

/** What the application's thread can call on the worker. */
export interface WorkerFunctions {
  /** Does nothing. The reply shows that the worker has loaded its code. */
  loaded(): void;
  listen(addresses: CheckedRespOptions<TlsMaterial>, isPromoted: boolean): Promise<RespAddress | undefined>;
  setTls(tls: TlsMaterial): void;
  endPortClients(): void;
  close(): Promise<void>;
  task(name: string, args: readonly unknown[]): unknown;
}

/** Retry interval for an address that a newly promoted standby could not bind. */
const LISTEN_RETRY_MS = 500;

/**
 * In a store with a log, each process numbers its clients from a random start below this limit. An id that a caller took
 * from another process, or from before a deploy, then selects no client here. Two processes with a million connections each
 * overlap with a probability below 1 in 100 million, and all ids remain safe integers.
 */
const CLIENT_ID_START_MAX = 2 ** 48 - 1;

/** The servers of both threads. */
export class Endpoint {
  /** The TCP address, if the server has one. */
  address: RespAddress | undefined;
  /** Undefined without `dir` or `resp`. */
  readonly sharedUsers: SharedUsers | undefined;
  readonly #cluster: Cluster | undefined;
  readonly #store: StoreServices;
  readonly #shared: SharedSetup;
  /** The numbers of connections of both threads. */
  readonly counters: SharedCounters;
  readonly #clientSettings = sharedClientSettings();
  readonly #server: RespServer;
  /** In a store with a log, lets the requests of all in-process connections share an entry. */
  readonly #atEndOfTurn = sharedImmediate();
  #worker: Worker | undefined;
  #link: ThreadLink<ApplicationFunctions, WorkerFunctions> | undefined;
  /** Makes the addresses of in-process clients as unique as the ids, for `CLIENT KILL ADDR`. */
  #lastAddressNumber: number;
  #isClosed = false;
  #mustLoadUsers = false;
  #retry: NodeJS.Timeout | undefined;
  #onFault: ((error: HoldfastError) => void) | undefined;

  constructor(
    data: LocalData,
    cluster: Cluster | undefined,
    store: StoreServices,
    shared: SharedSetup,
    counters: SharedCounters,
  ) {
    this.counters = counters;
    this.#cluster = cluster;
    this.#store = store;
    this.#shared = shared;
    const idStart = cluster === undefined ? 0 : randomInt(CLIENT_ID_START_MAX);
    this.counters.set('lastClientId', idStart);
    this.#lastAddressNumber = idStart;
    this.#server = new RespServer({
      ...shared,
      store,
      counters: this.counters,
      clientSettings: this.#clientSettings,
      requestPath: data.requestPath(),
      status: () => store.status(),
      otherThread: async (name, args) => this.#link?.call('task', name, args),
      shareUsers: async (change) => this.sharedUsers?.changed(change),
      askSiblings: cluster?.askSiblings.bind(cluster),
      confirmSubscribers: cluster?.confirmSubscribers.bind(cluster),
    });
    cluster?.answerSiblings('clients', (value) =>
      actInProcess(this.#server.context(), value as ClientsRequest),
    );
    cluster?.answerSiblings('pause', (value) => changeProcess(this.#server.context(), value as PauseChange));
    if (cluster?.directory !== undefined && shared.acl !== undefined)
      this.sharedUsers = new SharedUsers(this.users, cluster, () =>
        disconnectDenied(this.#server.context(), 0),
      );
  }

  /**
   * Starts the worker, which has no address until {@link listen}.
   * `onFault` is called if the worker fails, or a retry of `listen` hits a bug.
   */
  async start(
    addresses: CheckedRespOptions,
    limits: OpenLimits,
    onFault: (error: HoldfastError) => void,
  ): Promise<void> {
    const { maxClients, maxInputBytes } = addresses;
    this.#clientSettings.update((settings) => ({ ...settings, maxClients, maxInputBytes }));
    const { keyspaces } = this.#shared;
    const { shardPort, timeoutMs = 0 } = this.#cluster ?? {};
    const attachment = { keyspaces, shardPort, timeoutMs, status: await this.#store.status() };
    // The store can have been closed meanwhile. A later worker would never be stopped.
    if (this.#isClosed) throw storeClosed();
    const setup: RespWorkerSetup = {
      attachment,
      shared: this.#shared,
      counters: this.counters.memory,
      clientSettings: this.#clientSettings.memory,
    };
    const worker = startThread(new URL('./worker.js', import.meta.url), {
      name: 'holdfast-resp',
      workerData: setup,
      transferList: shardPort === undefined ? [] : [shardPort],
    });
    const link = ThreadLink.over<ApplicationFunctions, WorkerFunctions>(worker, {
      store: (name, args) => Reflect.apply(this.#store[name], this.#store, args),
      task: (name, args) => this.#server.runTask(name, args),
    });
    worker.on('error', (cause: Error) => {
      const text = `the RESP server's worker failed: ${cause.message}`;
      const error = new HoldfastError('FAULTED', text, { cause });
      link.refuse(error);
      onFault(error);
    });
    worker.on('exit', () => link.refuse(storeClosed()));
    this.#worker = worker;
    this.#link = link;
    this.#onFault = onFault;
    const { tls } = addresses;
    // The call fails if the worker has ended, which `onFault` reports.
    if (tls !== undefined) tls.onChange = (material) => void link.call('setTls', material).catch(logBug);
    await Promise.all([link.call('loaded'), this.sharedUsers?.join(limits)]);
  }

  /**
   * Opens the addresses. Port 0 selects a free port.
   *
   * A promoted standby passes `onUnusable`. Its application is already using the store, so an address that
   * cannot be bound, or an unusable ACL file, is only reported, and retried until the store closes.
   *
   * @throws HoldfastError `IO` if an address cannot be used, for example because the port is in use.
   */
  async listen(addresses: CheckedRespOptions, onUnusable?: (error: HoldfastError) => void): Promise<void> {
    this.#mustLoadUsers = this.sharedUsers !== undefined;
    try {
      await this.#openAddresses(addresses, onUnusable !== undefined);
    } catch (error) {
      if (onUnusable === undefined || !(error instanceof HoldfastError) || error.code !== 'IO') throw error;
      this.#openLater(addresses);
      onUnusable(error);
    }
  }

  #openLater(addresses: CheckedRespOptions): void {
    if (this.#isClosed) return;
    const retry = () =>
      this.#openAddresses(addresses, false).catch((cause) => {
        if (!isBug(cause)) this.#openLater(addresses);
        else if (this.#isClosed) logBug(cause);
        else this.#onFault?.(new HoldfastError('FAULTED', internalError(cause).message, { cause }));
      });
    this.#retry = setTimeout(retry, LISTEN_RETRY_MS);
  }

  /**
   * An operator may edit the ACL file and restart the active process instead of sending `ACL LOAD`. A promoted standby
   * must therefore read the file again before it listens, or it would accept the revoked passwords. That
   * includes a standby that is promoted before its `open()` resolves.
   */
  async #loadUsers(): Promise<void> {
    await this.sharedUsers?.loadEdits().catch((cause) => {
      rethrowBug(cause);
      const text = `the RESP server cannot start until resp.aclFile is fixed: ${messageOf(cause)}`;
      throw new HoldfastError('IO', text, { cause });
    });
    this.#mustLoadUsers = false;
    if (this.#isClosed) throw storeClosed();
  }

  async #openAddresses(addresses: CheckedRespOptions, isPromoted: boolean): Promise<void> {
    if (this.#mustLoadUsers) await this.#loadUsers();
    this.address = await this.#link?.call(
      'listen',
      { ...addresses, tls: addresses.tls?.current },
      isPromoted,
    );
    if (this.address !== undefined) this.#cluster?.directory?.publishRespAddress(this.address);
    const { host, port = this.address?.port, isTls, isShared } = addresses.discovery;
    if (port !== undefined && host !== '' && isShared)
      this.#cluster?.announceResp({ address: formatAddress({ host, port }), isTls });
  }

  /** The ACL users, as this thread sees them. */
  get users(): Users {
    return this.#server.context().users;
  }

  /** Makes the RESP server's clients fail over to another peer, because this peer has lost the majority. */
  endPortClients(): void {
    this.#link?.call('endPortClients').catch(logBug);
  }

  /** Empties the client-side caches, because this peer no longer learns of all writes, and cannot invalidate their keys. */
  invalidateCaches(): void {
    invalidateAllCaches(this.#server.context()).catch(logBug);
  }

  /** Opens an in-process connection, and returns the end of the client. */
  connect(isPatient: boolean): Duplex {
    const [client, server] = MemorySocket.pair(this.#cluster && this.#atEndOfTurn);
    const remote = `in-process:${++this.#lastAddressNumber}`;
    const dispatcherOf = isPatient ? patientDispatcher(server) : undefined;
    client.server = this.#server.accept(server, remote, 'in-process:0', 'in-process', dispatcherOf);
    return client;
  }

  /** Closes the connections of this thread for good, after their last reply. */
  endInProcessClients(): void {
    void this.#server.close();
  }

  /**
   * Closes all connections after their last reply, and stops the worker. In-process connections accept requests until
   * `drained` resolves. Never rejects.
   */
  async close(drained?: Promise<void>): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#retry);
    // This peer can lead for a while longer, and no client may be sent to its closed port.
    if (this.address !== undefined) this.#cluster?.announceResp(undefined);
    const closeServer = () => this.#server.close();
    const closing = [drained?.then(closeServer) ?? closeServer(), this.#link?.call('close')];
    await Promise.all(closing.map((step) => step?.catch(logBug)));
    await this.#worker?.terminate();
  }
}

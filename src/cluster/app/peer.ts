/**
 * One process as a peer of a cluster, as seen by the application's thread. Enters the directory, starts the
 * threads, takes the lock over from another process, and runs the steps of `close()`.
 */

import { messageOf } from '../../base/kinds.js';
import { deferred, within } from '../../base/wait.js';
import type { MemberReply, MemberRequest } from '../../engine/member-requests.js';
import { type ShardId, shardOfSlot } from '../../engine/router.js';
import { HoldfastError } from '../../errors.js';
import { limits } from '../../limits.js';
import type { StoredIdentity } from '../../log/identity.js';
import { type Argument, native } from '../../native/addon.js';
import { type CheckedOptions, workerSettingsOf } from '../../options/open.js';
import type { MemberId } from '../../raft/types.js';
import type { StoreStatus } from '../../status/status.js';
import { serveListPeers } from '../discovery/function-reader.js';
import { newId } from '../members/founding.js';
import { hasSuccessor, LAST_COPY } from '../members/life-cycle.js';
import type {
  Failure,
  Founded,
  FromWorker,
  HostEvent,
  OpenedStatus,
  PeerInfo,
  ShardStanding,
  WorkerSetup,
} from '../protocol.js';
import { CallerId } from '../protocol.js';
import { DirectoryAccess, type DirectoryUser } from '../sharing/directory-access.js';
import { replicaSettingsOf } from '../sharing/settings.js';
import { nameAmong, storeStatusOf } from '../store-status.js';
import type { ShardClient } from './client.js';
import { LocalShards } from './local-shards.js';
import { portsOf, Threads, unlessHung } from './threads.js';
import { WorkerLink } from './worker-link.js';

/** The options of the store, and what a {@link Peer} needs beyond them. */
export interface PeerDeps {
  readonly options: CheckedOptions;
  readonly Client?: typeof ShardClient | undefined;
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

/** The life of one peer, from `open()` to `close()` or a fault. */
export class Peer {
  readonly shards: LocalShards;
  /** For requests and calls to the shard worker. */
  readonly worker: WorkerLink;
  readonly threads: Threads;
  /** The bytes that waited to be sent to other peers at the last {@link status}. */
  sendQueueBytes = 0;
  readonly #options: CheckedOptions;
  readonly #deps: PeerDeps;
  readonly #ready = deferred();
  readonly #ending = new AbortController();
  /** Aborted with the error for further calls, at a fault or when `close()` stops the threads. */
  readonly ended: AbortSignal = this.#ending.signal;
  /** Set when this process belongs to a cluster. */
  #cluster: Founded | undefined;
  readonly #directory: DirectoryAccess | undefined;
  /** The name by which the cluster knows this process, while another one has the lock of its directory. */
  #replicaName: string | undefined;
  #isDiskFull = false;
  #stopping: Promise<void> | undefined;
  #isClosing = false;
  #failure: HoldfastError | undefined;
  /** Set when `close()` stops the threads. */
  #hasEnded = false;

  constructor(deps: PeerDeps) {
    const { options } = deps;
    this.#options = options;
    this.#deps = deps;
    this.#directory =
      options.dir === undefined
        ? undefined
        : new DirectoryAccess(options.dir, options, this.#directoryUser());
    this.shards = new LocalShards(options);
    this.worker = new WorkerLink(this.shards.keyspaces, CallerId.application, deps.Client);
    this.threads = new Threads(options, this.worker);
    if (options.tls !== undefined) options.tls.onChange = (tls) => this.worker.tell('setTls', tls);
  }

  /** Starts the threads. Resolves when this peer has the data of all shards, and its vote if one is due to it. */
  async start(): Promise<void> {
    this.worker.mailbox.listen((error) => this.#fault(error));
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
    this.worker.tell('caughtUp');
    await this.worker.call('joined');
    if (this.hasLock) await directory?.removeLeftRdbFiles();
    directory?.opened();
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
    const setup = this.#newSetup();
    const failure = await this.worker.callWith(portsOf(setup), 'takeOver', setup);
    if (failure !== undefined) {
      this.worker.tell('declined', failure.message);
      return failure;
    }
    this.#replicaName = undefined;
    this.worker.tell('caughtUp');
    this.#event({ event: 'directory', hasLock: true });
    void this.#directory?.removeLeftRdbFiles();
    return undefined;
  }

  /** W7: continues as a replica, and closes the files, so that another process can take over. */
  async #handOver(member: StoredIdentity): Promise<void> {
    const setup = { ...this.#newSetup(), ...this.#asReplicaOf(member) };
    await this.worker.callWith(portsOf(setup), 'handOver', setup);
  }

  /** W7: a faulted store may never be closed. It must not keep the other processes of its directory from continuing. */
  async #giveUpDirectory(): Promise<void> {
    this.#event({ event: 'directory', hasLock: false });
    await this.#stopThreads();
  }

  /** The id of this process, or 0 while it belongs to no cluster. */
  get id(): MemberId {
    return this.#cluster?.self ?? 0;
  }

  /** Returns the client of a shard. */
  client(shard: ShardId): ShardClient {
    const client = this.worker.mailbox.clients[shard];
    if (client === undefined) throw new RangeError(`there is no shard ${shard}`);
    return client;
  }

  /** Returns why local reads are refused now. */
  notReady(): HoldfastError {
    return this.#failure ?? new HoldfastError('NOT_READY', 'this peer has not caught up with the others yet');
  }

  /** Returns why leased reads of this key are refused now. */
  notLeased(key: Argument | undefined): HoldfastError {
    if (this.#failure !== undefined) return this.#failure;
    const slot = key === undefined ? 0 : native.slotOf(typeof key === 'object' ? key : String(key));
    const leader = this.nameOf(this.shards.leaders[shardOfSlot(slot, this.#options.shards)] ?? 0);
    const where = leader === undefined ? 'its shard has no leader' : `${leader} leads its shard`;
    return new HoldfastError('NOT_LEASED', `this peer holds no lease for the key: ${where}`);
  }

  /** The members, and the connected replicas. */
  get peers(): readonly PeerInfo[] {
    return this.worker.peers;
  }

  /** Returns the name of a process, or undefined if it is neither a member nor connected. */
  nameOf(id: MemberId): string | undefined {
    return nameAmong(this.worker.peers, id);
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
        new HoldfastError(
          'NOT_ALLOWED',
          `${text}; call recover() there, or stop all and run \`holdfast recover\``,
        ),
      );
    }
    return this.worker.call('changeMembers', own);
  }

  /** Returns the status of this peer. Rejects with `NOT_READY` before its shards are open. */
  async status(): Promise<StoreStatus> {
    const opened = await this.worker.call('status');
    this.sendQueueBytes = opened.sendQueueBytes;
    return this.statusWith(opened);
  }

  /** Returns the status without asking the worker. It has no shards unless `opened` is given. */
  statusWith(opened?: OpenedStatus): StoreStatus {
    return storeStatusOf({ ...this.#options, name: this.#options.self.name }, this.peers, opened);
  }

  /** Returns the place of this process in each open shard. */
  standings(): Promise<readonly ShardStanding[]> {
    return this.worker.call('standings');
  }

  /** Transfers leadership, waits for pending requests, passes the vote on, and stops all threads. Never rejects. */
  async close(error: HoldfastError): Promise<void> {
    if (this.#hasEnded) return;
    this.#isClosing = true;
    this.#directory?.beginClose();
    for (const client of this.worker.mailbox.clients) client.close(error);
    // While the pending calls drain, this process still takes over, because they may have no other leader.
    if (this.#failure === undefined && this.threads.hasWorker)
      await within(this.worker.call('drain'), limits.closeDrainMs).catch(() => {});
    const notTakenOver = await this.#directory?.takeOverDueVote(this.#options.closeTimeoutMs);
    // A take-over would otherwise last as long as a shortage of the disk.
    if (this.#directory?.takingOver !== undefined) this.worker.tell('stopWaiting');
    await this.#directory?.takingOver;
    const beganAtMs = native.boottimeMs();
    const unsafe = this.hasLock ? await this.#leave() : notTakenOver;
    // With an archive, the last process does not have the last copy. If its final upload fails, that is reported below.
    const isLastCopy = unsafe?.startsWith(LAST_COPY) === true;
    const isArchived = isLastCopy && this.#options.backup?.readOnly === false;
    if (unsafe !== undefined && !isArchived) this.#deps.onUnsafeClose(unsafe);
    const leftMs = this.#options.closeTimeoutMs - (native.boottimeMs() - beganAtMs);
    const notUploaded = await this.#flush(leftMs, isLastCopy);
    if (notUploaded !== undefined) this.#deps.onNotUploaded(notUploaded);
    this.#hasEnded = true;
    this.#refuse(error);
    await this.#stopThreads();
    this.shards.close();
  }

  /** Stops the threads that use the directory, and then releases its lock. Idempotent. */
  #stopThreads(): Promise<void> {
    this.#stopping ??= this.threads.stop().then(() => {
      // A worker that was terminated can leave a long lease behind (rule E14).
      this.shards.revokeLeases();
      this.#directory?.release();
    });
    return this.#stopping;
  }

  /** Returns the setup of a run. */
  #newSetup(): WorkerSetup {
    const lockedAtMs = native.boottimeMs();
    return {
      settings: workerSettingsOf(this.#options),
      runId: newId(),
      lockedAtMs,
      shards: this.shards.keyspaces.map((keyspace, shard) => ({ shard, keyspace })),
      syncDurations: this.threads.syncDurations,
      freshness: this.shards.freshness,
      timings: this.shards.timings,
      secret: this.#options.secret,
      tls: this.#options.tls?.current,
      listPort: this.#options.listPeers && serveListPeers(this.#options.listPeers),
      lostData: false,
    };
  }

  /** Returns what the worker needs to follow `member`, which another process of the directory runs, as a replica. */
  #asReplicaOf(member: StoredIdentity): Pick<WorkerSetup, 'settings' | 'joined'> {
    const own = workerSettingsOf(this.#options);
    const settings = replicaSettingsOf(own, member);
    this.#replicaName = settings.self.name;
    this.#event({ event: 'directory', hasLock: false });
    return { settings, joined: { dir: this.#options.dir ?? '', identity: member, backup: own.backup } };
  }

  #directoryUser(): DirectoryUser {
    return {
      hasData: () => this.shards.isReady,
      peers: () => this.worker.peers,
      takeOver: () => this.#takeOver(),
      // The clients of a port would lose their connections, and a full disk would delay the closing of the logs.
      canHandOver: () => this.#failure === undefined && this.#options.resp === undefined && !this.#isDiskFull,
      handOver: (member) => this.#handOver(member),
      restoreIdentity: () => this.worker.tell('restoreIdentity'),
      onDifferences: (differences) => this.worker.tell('setOptionDifferences', differences),
      onWarning: (warning) => this.#event({ event: 'optionsDiffer', ...warning }),
      onDeclined: (failure) => this.#event({ event: 'directoryFailed', ...failure }),
      onAbandoned: () => this.#deps.onAbandoned(),
      onError: (failure) => this.#fault(failure),
    };
  }

  /** `identity` is that of the directory, if another process has its lock (rule W1). */
  #startWorker(identity: StoredIdentity | undefined): void {
    if (identity !== undefined) this.#directory?.watch();
    const setup = {
      ...this.#newSetup(),
      ...(identity && this.#asReplicaOf(identity)),
      lostData: this.#deps.lostData,
    };
    this.threads.startWorker(setup, (notice) => this.#receive(notice));
    this.worker.tell('setOptionDifferences', this.#directory?.optionDifferences ?? []);
  }

  #receive(notice: FromWorker): void {
    if (notice.type === 'founded') this.#cluster = notice;
    else if (notice.type === 'event') this.#event(notice.event);
    else if (notice.type === 'fault') this.#fault(notice.failure);
    else if (notice.type === 'ready') {
      this.shards.ready.add(notice.shard);
      if (this.shards.isReady) this.#ready.resolve();
    }
  }

  /** Events during `close()` are not reported. */
  #event(event: HostEvent): void {
    if (event.event === 'leader') this.shards.leaders[event.shard] = event.leader;
    if (event.event === 'disk') this.#isDiskFull = event.full;
    if (event.event === 'disk' && event.full) this.#directory?.limitTakeOver();
    if (event.event === 'archiveWait') this.#directory?.tellWait(event.wait);
    if (event.event === 'peer' && !event.up) this.#directory?.alert();
    if (!this.#hasEnded) this.#deps.onEvent(event);
  }

  #fault({ code, message }: Failure): void {
    if (this.#failure !== undefined || this.#hasEnded) return;
    this.#failure = new HoldfastError(code, message);
    this.shards.revokeLeases();
    // If another thread has failed, the worker must stop too.
    this.worker.tell('fault', { code, message });
    this.#refuse(this.#failure);
    this.#deps.onFault(this.#failure);
    this.#directory?.stopWatching();
    // A faulted replica will never take over, so the process with the lock must not count on it.
    if (!this.#directory?.isLocked) this.#directory?.withdraw();
    else this.#directory.awaitSharing(() => void this.#giveUpDirectory());
  }

  #faultBy(error: unknown): undefined {
    this.#fault(error instanceof HoldfastError ? error : { code: 'FAULTED', message: messageOf(error) });
  }

  #refuse(error: HoldfastError): void {
    this.worker.refuse(error);
    this.#ready.reject(error);
    this.#ending.abort(error);
  }

  /** C12: returns why this process exits although the cluster needs it, or undefined. */
  async #leave(): Promise<string | undefined> {
    const { role, isDiscovered, closeTimeoutMs: timeoutMs } = this.#options;
    if (this.#cluster === undefined || role === 'replica') return undefined;
    const isShared = await this.#directory?.leaveVoteToOthers(() =>
      hasSuccessor(this.worker.peers, isDiscovered),
    );
    return unlessHung(this.worker.call('leave', isShared === true, timeoutMs), timeoutMs);
  }

  /** B8: returns why the archive lacks the last writes, or undefined. A slow departure still leaves it some time. */
  async #flush(leftMs: number, isLastCopy: boolean): Promise<string | undefined> {
    const { backup, closeTimeoutMs } = this.#options;
    if (backup === undefined || this.#cluster === undefined) return undefined;
    const timeoutMs = Math.round(Math.max(leftMs, Math.min(closeTimeoutMs, limits.closeDrainMs)));
    return unlessHung(this.worker.call('flush', timeoutMs, isLastCopy), timeoutMs);
  }
}

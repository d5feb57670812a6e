/**
 * The application thread's side of a cluster peer. Opens the data directory, starts the threads, acquires the directory
 * lock when another process releases it, and runs the steps of `close()`.
 */

import { HoldfastError } from '../../base/errors.js';
import { messageOf } from '../../base/kinds.js';
import { limits } from '../../base/limits.js';
import { deferred, within } from '../../base/wait.js';
import type { StoredIdentity } from '../../disk/identity.js';
import type { SharedRespAddress } from '../../engine/engine.js';
import type { MemberReply, MemberRequest } from '../../engine/member-requests.js';
import { type ShardId, shardOfSlot } from '../../engine/router.js';
import { type Argument, native } from '../../native/addon.js';
import { type CheckedOptions, workerSettingsOf } from '../../options/open.js';
import type { MemberId } from '../../raft/types.js';
import type { StoreStatus } from '../../status/status.js';
import { serveListPeers } from '../discovery/function-reader.js';
import { newId } from '../members/bootstrap.js';
import { hasSuccessor, LAST_COPY } from '../members/life-cycle.js';
import {
  type Bootstrapped,
  CallerId,
  type Failure,
  type FromWorker,
  type OpenedStatus,
  type PeerInfo,
  type ShardVoteState,
  type WorkerEvent,
  type WorkerSetup,
} from '../protocol.js';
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
  /** Whether the files in `dir` have lost data, which must then be copied from other peers. */
  readonly lostData: boolean;
  /** Reports an event to the application. Must not throw. */
  readonly onEvent: (event: WorkerEvent) => void;
  /** Called if `close()` could not leave the cluster safely. Must not throw. */
  readonly onUnsafeClose: (reason: string) => void;
  /** Called if `close()` could not upload the last writes to the archive. Must not throw. */
  readonly onNotUploaded: (reason: string) => void;
  /** Restarts `open()`: another process has held the directory lock, so this attempt's view of the files is stale. */
  readonly onAbandoned: () => void;
  /** The store is faulted, and all pending calls are rejected. */
  readonly onFault: (error: HoldfastError) => void;
}

/** The lifecycle of one peer, from `open()` to `close()` or a fault. */
export class Peer {
  readonly shards: LocalShards;
  /** For requests and calls to the shard worker. */
  readonly worker: WorkerLink;
  readonly threads: Threads;
  /** The size of the send queues to other peers, as of the last {@link status} call. */
  sendQueueBytes = 0;
  readonly #options: CheckedOptions;
  readonly #deps: PeerDeps;
  readonly #ready = deferred();
  readonly #ending = new AbortController();
  /** Aborted on a fault, or when `close()` stops the threads. The reason is the error that later calls get. */
  readonly ended: AbortSignal = this.#ending.signal;
  /** Set when this process belongs to a cluster. */
  #cluster: Bootstrapped | undefined;
  readonly #directory: DirectoryAccess | undefined;
  /** The replica name that this process uses while another process holds the directory lock. */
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
    this.worker = new WorkerLink(
      this.shards.keyspaces,
      CallerId.application,
      deps.options.timeoutMs,
      deps.Client,
    );
    this.threads = new Threads(options, this.worker);
    if (options.tls !== undefined) options.tls.onChange = (tls) => this.worker.tell('setTls', tls);
  }

  /** Starts the threads. Resolves once this peer has caught up and, if it is in line for a vote, has become a voter. */
  async start(): Promise<void> {
    this.worker.mailbox.listen((error) => this.#fault(error));
    const directory = this.#directory;
    // This process found data missing from the directory (`lostData`), but another process has the directory lock and
    // may repair the files. Restart `open()` to check again, or this process could later discard the repaired files.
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

  /** False while another process holds the directory lock, and this process runs as a standby replica (rule W1). */
  get hasLock(): boolean {
    return this.#replicaName === undefined;
  }

  get directory(): SharedRespAddress | undefined {
    return this.#directory;
  }

  /** Set while this process can neither lock the directory nor reach the process that has locked it. Explains why. */
  get reasonOfWaiting(): string | undefined {
    return this.#directory?.reasonOfWaiting;
  }

  /**
   * Makes this in-memory replica take over the identity and log files in its data directory, after it acquired the
   * directory lock (rule W3). Resolves to the reason if that fails.
   */
  async #promote(): Promise<Failure | undefined> {
    const setup = this.#newSetup();
    const failure = await this.worker.callWith(portsOf(setup), 'promote', setup);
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

  /** Demotes this member to a replica and closes its files, so that another process can lock the directory (rule W7). */
  async #handOver(member: StoredIdentity): Promise<void> {
    const setup = { ...this.#newSetup(), ...this.#asReplicaOf(member) };
    await this.worker.callWith(portsOf(setup), 'handOver', setup);
  }

  /**
   * Releases the directory after a fault (rule W7). The application may never close a faulted store, which would
   * otherwise keep the lock from the processes that are waiting for it.
   */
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

  /** Returns the error for a refused `store.local` read. */
  notReady(): HoldfastError {
    return this.#failure ?? new HoldfastError('NOT_READY', 'this peer has not caught up with the others yet');
  }

  /** Returns the error for a refused `store.leased` read of `key`. */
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

  /** Asks the leader of shard 0 for a membership change. */
  changeMembers(request: MemberRequest): Promise<MemberReply> {
    // This process is acquiring or releasing the directory lock, so wait. The worker would handle the request only
    // afterwards, when the `#replicaName` read below would be stale.
    const transition = this.#directory?.transition;
    if (transition !== undefined) return transition.then(() => this.changeMembers(request));
    const name = this.#replicaName;
    // `stop` asks whether a process is safe to stop. Without the directory lock, this process is a non-voting replica,
    // so ask about its replica name. Its configured name would refer to the process that has the lock.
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

  /** Returns the role and voting status of this process in each open shard. */
  voteStates(): Promise<readonly ShardVoteState[]> {
    return this.worker.call('voteStates');
  }

  /** Transfers leadership, drains pending requests, hands off the vote, and stops all threads. Never rejects. */
  async close(error: HoldfastError): Promise<void> {
    if (this.#hasEnded) return;
    this.#isClosing = true;
    this.#directory?.beginClose();
    for (const client of this.worker.mailbox.clients) client.close(error);
    // Keep polling the directory lock during the drain: pending calls may get no leader unless this process acquires
    // it.
    if (this.#failure === undefined && this.threads.hasWorker) {
      const drained = this.worker.call('drain').then(() => this.worker.deferredReads.drain());
      await within(drained, limits.closeDrainMs).catch(() => {});
    }
    const notPromoted = await this.#directory?.promoteForDueVote(this.#options.closeTimeoutMs);
    // If this process is acquiring or releasing the directory lock, stop retrying disk writes. Otherwise `close()`
    // would wait for that switch for as long as the disk stays full.
    if (this.#directory?.transition !== undefined) this.worker.tell('stopWaiting');
    await this.#directory?.transition;
    const beganAtMs = native.boottimeMs();
    const unsafe = this.hasLock ? await this.#leave() : notPromoted;
    // If backups are being uploaded, exiting with the cluster's last copy of the data loses nothing, so do not warn. A
    // failed final upload is reported below.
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
      // A sole voter holds an extra-long leader lease (rule E14), which a terminated worker may not have revoked.
      // Revoke it before another process can lock the directory and accept writes.
      this.shards.revokeLeases();
      this.#directory?.release();
    });
    return this.#stopping;
  }

  /** Builds the worker's setup. Each call generates a new `runId`, so that peers see a restarted process. */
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

  /** Makes this process a replica of `member`, which has the directory lock, and returns the worker settings for that. */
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
      promote: () => this.#promote(),
      // Giving the directory lock to another process would disconnect the RESP server's clients. It also requires
      // closing the logs, which a full disk would delay.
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

  /** `identity` is the directory's stored identity. It is set if another process holds the lock (rule W1). */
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
    if (notice.type === 'bootstrapped') this.#cluster = notice;
    else if (notice.type === 'event') this.#event(notice.event);
    else if (notice.type === 'fault') this.#fault(notice.failure);
    else if (notice.type === 'ready') {
      this.shards.ready.add(notice.shard);
      if (this.shards.isReady) this.#ready.resolve();
    }
  }

  /** Tracks an event, and forwards it to the application unless `close()` is already stopping the threads. */
  #event(event: WorkerEvent): void {
    if (event.event === 'leader') this.shards.leaders[event.shard] = event.leader;
    if (event.event === 'disk') this.#isDiskFull = event.isFull;
    if (event.event === 'disk' && event.isFull) this.#directory?.limitPromotion();
    if (event.event === 'archiveWait') this.#directory?.tellWait(event.wait);
    if (event.event === 'peer' && !event.isConnected) this.#directory?.alert();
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
    // A faulted process can never run the store, so it stops waiting for the directory lock. If it has the lock, it
    // releases it as soon as another process wants it.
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

  /** Leaves the cluster (rule C12). Returns undefined if exiting is safe, and otherwise the reason why it is not. */
  async #leave(): Promise<string | undefined> {
    const { peerKind, isDiscovered, closeTimeoutMs: timeoutMs } = this.#options;
    if (this.#cluster === undefined || peerKind === 'replica') return undefined;
    const isShared = await this.#directory?.leaveVoteToOthers(() =>
      hasSuccessor(this.worker.peers, isDiscovered),
    );
    return unlessHung(this.worker.call('leave', isShared === true, timeoutMs), timeoutMs);
  }

  /**
   * Uploads the last writes to the archive (rule B8), and returns the reason if that fails. The upload gets a minimum
   * of time even if leaving the cluster has used up `closeTimeoutMs`.
   */
  async #flush(leftMs: number, isLastCopy: boolean): Promise<string | undefined> {
    const { backup, closeTimeoutMs } = this.#options;
    if (backup === undefined || this.#cluster === undefined) return undefined;
    const timeoutMs = Math.round(Math.max(leftMs, Math.min(closeTimeoutMs, limits.closeDrainMs)));
    return unlessHung(this.worker.call('flush', timeoutMs, isLastCopy), timeoutMs);
  }
}

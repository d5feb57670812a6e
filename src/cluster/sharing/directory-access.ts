/**
 * Manages the data directory's lock from the application thread (rules W1 to W7). This thread holds or waits for the
 * lock because it outlives every thread that uses the files.
 */
import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { attempt } from '../../base/attempt.js';
import { backoffMs } from '../../base/backoff.js';
import { HoldfastError } from '../../base/errors.js';
import { messageOf } from '../../base/kinds.js';
import { clearTimeout, setTimeout, sleep } from '../../base/timers.js';
import { DirectoryLock } from '../../disk/directory-lock.js';
import { unlessCorrupt } from '../../disk/durable-file.js';
import {
  hasIdentity,
  readBootstrap,
  readIdentity,
  type StoredIdentity,
  shardDirectory,
} from '../../disk/identity.js';
import { native } from '../../native/addon.js';
import { type Address, formatAddress, parseAddress } from '../../net/address.js';
import type { CheckedOptions } from '../../options/open.js';
import { warnIfRootCreatesStore } from '../../platform/ownership.js';
import { removeLeftRdbFiles } from '../../platform/temporary-files.js';
import type { ArchiveWait, Failure, PeerInfo } from '../protocol.js';
import { ActiveWait, messageOfWait } from './active-wait.js';
import { checkSocketPath } from './directory-socket.js';
import { type OptionListener, OptionWatch } from './option-watch.js';
import {
  hasOtherProcesses,
  isVoteDue,
  isWaiting,
  Presence,
  processesFolder,
  setVoteDue,
} from './presence.js';

/**
 * Polling intervals for the lock. A blocking `flock` would need a thread that cannot be interrupted. A closed
 * connection is the first sign that a process has exited, so polling speeds up for `ALERT_MS` after one.
 */
const TRY_EVERY_MS = { alert: 4, idle: 100, opening: 20 } as const;
const ALERT_MS = 2_000;
/**
 * For this long after a connection closes, a process that is still syncing or whose options could lose data lets other
 * processes try the lock first.
 */
const YIELD_MS = 200;
/**
 * After releasing the lock for a process with more complete options, how long this process avoids retaking it while
 * that process is running.
 */
const HANDED_OVER_MS = 1_000;
/** How often options are compared and deleted files are recreated. */
const UPKEEP_EVERY_MS = 500;
/**
 * Backoff after this process got the lock but failed to take over the directory's files. Each attempt reads all logs,
 * and blocks other processes from the lock meanwhile.
 */
const RETRY_PAUSES = { minMs: 200, maxMs: 5_000 } as const;
/** After this process gets the lock, how long a process waiting to replace this member may need to reconnect. */
const RECONNECT_MS = 3_000;
/** Errors that persist until the files are repaired from other members. */
const DAMAGE_CODES: ReadonlySet<unknown> = new Set(['CORRUPT', 'LOST_STATE']);
/** Errors that mean that this process can never take over the data directory. */
const FINAL_CODES: ReadonlySet<unknown> = new Set(['FOREIGN', 'VERSION']);

/** The callbacks through which {@link DirectoryAccess} queries and controls its process. */
export interface DirectoryUser extends OptionListener {
  /** Whether this process, which has the directory lock, could step down to a replica now. */
  canHandOver(): boolean;
  /** Makes this process a replica of `member`. Resolves once the files are unused. Rejects if the store is faulted. */
  handOver(member: StoredIdentity): Promise<void>;
  /** Recreates the identity file, which was deleted while this process held the lock. */
  restoreIdentity(): void;
  /** Whether this process has all data in its memory. */
  hasData(): boolean;
  /** Returns the members and the connected processes. */
  peers(): readonly PeerInfo[];
  /**
   * Switches this process from in-memory replica to running on the directory's files, after it has acquired the lock.
   * If that fails and the process remains a replica, resolves to the reason once no thread uses the files. Rejects if
   * the store is faulted.
   */
  promote(): Promise<Failure | undefined>;
  /**
   * Called when this process got the directory lock but `promote` failed, unless the previous attempt had the same
   * error code. The process remains a replica and will retry.
   */
  onDeclined(failure: Failure): void;
  /** The lock became free before this process finished opening. It must restart and load the directory itself. */
  onAbandoned(): void;
  /**
   * This process can never take over the data directory, for example because the directory it joined was replaced (rule
   * W6).
   */
  onError(failure: Failure): void;
}

/**
 * One store's access to its data directory, as the active process (which has the lock) or as a standby waiting for the
 * lock.
 */
export class DirectoryAccess {
  readonly #dir: string;
  readonly #options: CheckedOptions;
  readonly #user: DirectoryUser;
  readonly #optionWatch: OptionWatch;
  #lock: DirectoryLock | undefined;
  #presence: Presence | undefined;
  /** The directory's identity at the time this process found it locked and joined as a replica. */
  #joined: StoredIdentity | undefined;
  #isWatching = false;
  #timer: NodeJS.Timeout | undefined;
  #upkeepTimer: NodeJS.Timeout | undefined;
  #handedOverAtMs = Number.NEGATIVE_INFINITY;
  /** Set from the start of a voluntary hand-over of the directory lock until any process has the lock again. */
  #isHandingOver = false;
  #alertedAtMs = Number.NEGATIVE_INFINITY;
  #promotedAtMs = Number.NEGATIVE_INFINITY;
  /**
   * Backoff state of consecutive failed attempts to take over the directory's files. Reset when another process is seen
   * holding the lock.
   */
  #declined: { readonly count: number; readonly code: string; readonly retryAtMs: number } | undefined;
  #hasReachedSocket = false;
  #isClosing = false;
  /**
   * Set while this process switches from in-memory replica to running on the directory's files, or back. Never rejects.
   */
  transition: Promise<void> | undefined;
  /**
   * Why this process can currently neither lock the directory nor reach the process that has locked it, if that is the
   * case.
   */
  reasonOfWaiting: string | undefined;

  constructor(dir: string, options: CheckedOptions, user: DirectoryUser) {
    this.#dir = dir;
    this.#options = options;
    this.#user = user;
    this.#optionWatch = new OptionWatch(dir, options.storeOptions, options.storeSecrets, user);
  }

  get isLocked(): boolean {
    return this.#lock?.isHeld === true;
  }

  /** How this process's store-wide options differ from those of the directory's other processes (rule I7). */
  get optionDifferences(): readonly string[] {
    return this.#optionWatch.differences;
  }

  /** Tries to lock the directory without blocking, and returns whether it succeeded. See {@link enter} for errors. */
  tryEnter(): boolean {
    this.#lock ??= DirectoryLock.open(this.#dir);
    if (!this.#lock.tryAcquire()) return false;
    warnIfRootCreatesStore(this.#dir);
    this.#optionWatch.lockAcquired(this.#lock.previousOptions);
    this.#publishOptions();
    // Called for its side effect: it removes the presence files of killed processes, which would make the shard worker
    // open the socket needlessly.
    hasOtherProcesses(this.#dir);
    setVoteDue(this.#dir, false);
    return true;
  }

  #publishOptions(): void {
    if (!this.isLocked) return;
    this.#optionWatch.record();
    this.#lock?.setMessage('options', this.#optionWatch.lockFileText());
  }

  /**
   * Either locks the directory and resolves to undefined, or resolves to the identity of the member that has locked it
   * (W1). Waits while that member has no cluster yet, as during the first start. Also resolves after
   * {@link beginClose}.
   *
   * @throws HoldfastError `IO` if this process already has the directory open, or if the directory is unusable.
   * `FOREIGN` if the options contradict the directory.
   */
  async enter(onArchiveWait: (wait: ArchiveWait | undefined) => void): Promise<StoredIdentity | undefined> {
    const activeWait = new ActiveWait(onArchiveWait);
    for (; !this.#isClosing && !this.tryEnter(); await sleep(TRY_EVERY_MS.opening)) {
      const active = this.#lock?.otherProcess();
      const identity = this.#readIdentity();
      // Announce this process with a marker file even if it will not join as a replica. A lock holder that has hit a
      // fatal error releases the lock only once it sees such a file (W7).
      if (identity !== undefined) {
        this.#presence ??= new Presence(this.#dir);
        this.#optionWatch.checkAsWaiter(this.#lock?.message('options'));
      }
      if (identity !== undefined && this.#options.copies === undefined) {
        checkSocketPath(this.#dir);
        this.#joined = identity;
        break;
      }
      const wait = activeWait.read(identity === undefined ? this.#lock?.message('wait') : undefined);
      const notOpened = `which has not opened a store there yet${wait ? `, because ${wait.reason}` : ''}`;
      const reason = identity === undefined ? notOpened : NO_SHARING_WITH_COPIES;
      this.reasonOfWaiting = `${this.#dir} is in use by ${active}, ${reason}`;
    }
    activeWait.read(undefined);
    this.reasonOfWaiting = undefined;
    return this.#joined;
  }

  /** If this process holds the lock, tells the processes blocked in {@link enter} why it waits for the archive. */
  tellWait(wait: ArchiveWait | undefined): void {
    this.#lock?.setMessage('wait', wait && messageOfWait(wait));
  }

  /** The address on which the active process's RESP server listens. Undefined until that process has published it. */
  get respAddress(): Address | undefined {
    return attempt(() => parseAddress(this.#lock?.message('resp') ?? ''));
  }

  /** Tells the standbys where this process's RESP server listens. */
  publishRespAddress(address: Address): void {
    this.#lock?.setMessage('resp', formatAddress(address));
  }

  #readIdentity(): StoredIdentity | undefined {
    const { self, isUnnamed, shards, copies, limits } = this.#options;
    const expected = { shards, copies, limits: { ...limits } };
    // The process with the lock will either repair a damaged identity, or fail and release the lock.
    return unlessCorrupt(() => readIdentity(this.#dir, { name: self.name, isUnnamed, expected }));
  }

  /**
   * Resolves once this process has connected to the process with the directory lock, or has stopped watching the lock
   * (W2). Other members can supply the data, but without the socket this process could not reach the leader whenever
   * the lock holder is that leader.
   *
   * @throws HoldfastError The errors of {@link enter}.
   */
  async reachSocket(): Promise<void> {
    for (; this.#isWatching; await sleep(TRY_EVERY_MS.opening)) {
      // The process with the lock only listens on the socket once it finds a waiting process's presence file.
      this.#upkeep(() => this.#restoreFiles());
      const peers = this.#user.peers();
      // Reread the identity, because the lock holder gets a new Raft id when it replaces damaged files with data from
      // its peers (rule C10).
      const member = this.#readIdentity() ?? this.#joined;
      this.#hasReachedSocket = peers.some(({ id, isConnected }) => isConnected && id === member?.id);
      if (this.#hasReachedSocket) break;
      const { error = 'no answer' } =
        peers.find(({ name, isConnected }) => !isConnected && name === member?.name) ?? {};
      const text = `${this.#dir} is in use by ${this.#lock?.otherProcess()}, which does not reply on its socket (${error})`;
      this.reasonOfWaiting = `${text}. ${SOCKET_ADVICE}`;
    }
    this.reasonOfWaiting = undefined;
  }

  /**
   * Polls the directory lock until this process has acquired it and taken over the files, or until
   * {@link stopWatching}.
   */
  watch(): void {
    this.#isWatching = true;
    this.#schedule();
  }

  stopWatching(): void {
    this.#isWatching = false;
    clearTimeout(this.#timer);
  }

  /** Speeds up polling after a connection has closed, because the lock may become free at any moment. */
  alert(): void {
    this.#alertedAtMs = native.boottimeMs();
    this.#schedule();
  }

  #schedule(): void {
    if (!this.#isWatching || this.transition !== undefined) return;
    clearTimeout(this.#timer);
    const nowMs = native.boottimeMs();
    const everyMs = nowMs - this.#alertedAtMs < ALERT_MS ? TRY_EVERY_MS.alert : TRY_EVERY_MS.idle;
    const delayMs = Math.max(everyMs, (this.#declined?.retryAtMs ?? 0) - nowMs);
    this.#timer = setTimeout(() => this.#tryLock(), delayMs);
  }

  #tryLock(): void {
    const isOpen = this.#hasReachedSocket && this.#user.hasData();
    try {
      if (this.#yields(isOpen) || !this.#tryAcquire()) this.#schedule();
      else if (isOpen && this.#optionWatch.beginHandOver({ isServing: false })) this.#passOn();
      else if (isOpen) this.transition = this.#promote();
      else {
        this.#giveUp();
        this.#user.onAbandoned();
      }
    } catch (error) {
      this.#giveUp();
      this.#user.onError(failureOf(error));
    }
  }

  /** Whether another process should get the first chance to take a free lock. */
  #yields(isOpen: boolean): boolean {
    const nowMs = native.boottimeMs();
    if (nowMs - this.#handedOverAtMs < HANDED_OVER_MS)
      return this.#optionWatch.betterCandidate() !== undefined;
    if (nowMs - this.#alertedAtMs >= YIELD_MS) return false;
    return !isOpen || (this.#optionWatch.isRisky && hasOtherProcesses(this.#dir));
  }

  /** Checks the directory first: if it was removed and recreated, another store may have locked the new one (W6). */
  #tryAcquire(): boolean {
    const lock = this.#lock;
    if (lock === undefined) return false;
    lock.checkDirectory();
    if (!lock.tryAcquire()) {
      this.#declined = undefined;
      this.#isHandingOver = false;
    }
    return lock.isHeld;
  }

  /** Releases the lock just won, because another waiting process sets more store-wide options (W7). */
  #passOn(): void {
    this.#lock = this.#lock?.unlock();
    this.#handedOverAtMs = native.boottimeMs();
    this.#schedule();
  }

  #giveUp(): void {
    this.stopWatching();
    this.#lock?.release();
  }

  async #promote(): Promise<void> {
    try {
      const failure = await (this.#checkCluster() ?? this.#user.promote());
      if (failure !== undefined) this.#decline(failure);
      else {
        this.#promotedAtMs = native.boottimeMs();
        this.stopWatching();
        this.#isHandingOver = false;
        this.#optionWatch.lockAcquired(this.#lock?.previousOptions);
        this.#publishOptions();
      }
    } catch (error) {
      this.#user.onError(failureOf(error));
    }
    this.transition = undefined;
    this.#schedule();
  }

  /** Returns a failure if the directory now belongs to another cluster, as after `holdfast recover` (W6). */
  #checkCluster(): Failure | undefined {
    try {
      if (readBootstrap(this.#dir)?.clusterId === this.#joined?.bootstrap.clusterId) return undefined;
    } catch (error) {
      return failureOf(error);
    }
    const text = `${this.#dir} no longer belongs to the cluster that this process has joined`;
    return { code: 'FOREIGN', message: `${text}; open the store again` };
  }

  /**
   * Releases the directory lock after this replica has failed to take over the files (W3). Another process may have the
   * resources to succeed, and a process that opens the directory afresh repairs it (rule C10). Damage is fatal if there
   * are no other members: nothing can repair the files, and a replica has no leader to follow.
   */
  #decline(failure: Failure): void {
    const { code } = failure;
    const isAlone = this.#user.peers().filter(({ isMember }) => isMember).length <= 1;
    if (FINAL_CODES.has(code) || (DAMAGE_CODES.has(code) && isAlone)) {
      this.#giveUp();
      this.#user.onError(failure);
      return;
    }
    const { count = 0, code: before } = this.#declined ?? {};
    const retryAtMs = native.boottimeMs() + backoffMs(count, RETRY_PAUSES);
    this.#declined = { count: count + 1, code, retryAtMs };
    this.#lock = this.#lock?.unlock();
    if (code !== before) this.#user.onDeclined(failure);
  }

  /** Called just before `open()` resolves. Starts periodically restoring deleted files and comparing options. */
  opened(): void {
    this.#optionWatch.opened();
    this.#publishOptions();
    this.#upkeep(() => this.#compareOptions());
    this.#scheduleUpkeep({ folders: [this.#dir], times: '', quietRounds: 0 });
  }

  /**
   * Schedules the next round of restoring deleted files and comparing options. A process that has the directory to
   * itself only has work after a file is added or deleted, which changes the folder's mtime. It runs one extra round
   * after each change, because a second change within the same tick of the file system's clock leaves the mtime
   * unchanged.
   */
  #scheduleUpkeep(last: UpkeepState): void {
    const run = async () => {
      // On a hung mount, these async calls stall first, so the synchronous calls below never block the application.
      const times = (await Promise.all(last.folders.map(changeTimeOf))).join();
      const next = { folders: last.folders, times, quietRounds: 0 };
      const quietRounds = times === last.times ? last.quietRounds : 0;
      if (quietRounds >= 2) return this.#scheduleUpkeep(last);
      this.#upkeep(() => {
        this.#restoreFiles();
        this.#compareOptions();
        this.#handOverIfDue();
        next.folders = [this.#dir, processesFolder(this.#dir)].filter(existsSync);
        if (this.isLocked && hasIdentity(this.#dir) && !hasOtherProcesses(this.#dir))
          next.quietRounds = quietRounds + 1;
      });
      this.#scheduleUpkeep(next);
    };
    if (!this.#isClosing) this.#upkeepTimer = setTimeout(run, UPKEEP_EVERY_MS).unref();
  }

  /**
   * Runs `step`, unless the directory is being deleted or was replaced. The disk thread faults the store in that case.
   */
  #upkeep(step: () => void): void {
    if (this.#isClosing || this.transition !== undefined) return;
    try {
      this.#lock?.checkDirectory();
      if (existsSync(shardDirectory(this.#dir, 0))) step();
    } catch {
      // The next round retries, for example after running out of file descriptors.
    }
  }

  /** Recreates this process's files if they were deleted: operators remove files that look stale (I8). */
  #restoreFiles(): void {
    this.#lock?.restoreFile();
    if (this.isLocked && !hasIdentity(this.#dir)) this.#user.restoreIdentity();
    const old = this.#presence;
    if (!old?.isDeleted) return;
    this.#presence = new Presence(this.#dir);
    old.abandon();
  }

  #compareOptions(): void {
    if (this.isLocked) {
      this.#optionWatch.checkAsActive();
      this.#lock?.setMessage('options', this.#optionWatch.lockFileText());
    } else if (this.#isWatching) this.#optionWatch.checkAsWaiter(this.#lock?.message('options'));
  }

  /** Hands the lock over if a waiting process sets more store-wide options (rules W7 and I7). */
  #handOverIfDue(): void {
    if (!this.isLocked || !this.#user.canHandOver() || !this.#optionWatch.beginHandOver({ isServing: true }))
      return;
    const member = this.#readIdentity();
    if (member === undefined) return;
    this.#presence ??= new Presence(this.#dir);
    this.#joined = member;
    this.#hasReachedSocket = true;
    this.#isWatching = true;
    this.#isHandingOver = true;
    this.transition = this.#handOver(member);
  }

  async #handOver(member: StoredIdentity): Promise<void> {
    try {
      await this.#user.handOver(member);
      this.#lock = this.#lock?.unlock();
      this.#handedOverAtMs = native.boottimeMs();
    } catch (error) {
      this.#user.onError(failureOf(error));
    }
    this.transition = undefined;
    this.#schedule();
  }

  /**
   * Called when a log write starts waiting for a resource. During a promotion (the switch from in-memory replica to
   * running on the directory's files), nothing is running that could time out pending calls. So if the promotion has
   * not finished after `timeoutMs`, this faults the store to reject them.
   */
  limitPromotion(): void {
    const { transition } = this;
    if (transition === undefined) return;
    const text = `cannot ${this.#isHandingOver ? 'hand over' : 'become the active process of'} ${this.#dir}: its log could not be written for ${this.#options.timeoutMs} ms`;
    const failure = { code: 'IO', message: `${text}; check the disk, and open the store again` };
    const timer = setTimeout(() => this.#user.onError(failure), this.#options.timeoutMs);
    void transition.then(() => clearTimeout(timer));
  }

  /** Removes temporary RDB files left behind by killed processes. Errors are ignored, since the next start retries. */
  async removeLeftRdbFiles(): Promise<void> {
    // Called for its side effect: it removes the presence files of killed processes, so they do not count as waiting.
    hasOtherProcesses(this.#dir);
    await removeLeftRdbFiles(this.#dir, (pid) => isWaiting(this.#dir, pid)).catch(() => {});
  }

  /**
   * Calls `onShared` once, as soon as another process has the directory open. {@link stopWatching} cancels that. A
   * process that waits in an emptied directory has no presence file, so a missing identity also calls `onShared`.
   */
  awaitSharing(onShared: () => void): void {
    if (hasOtherProcesses(this.#dir) || !hasIdentity(this.#dir)) onShared();
    else this.#timer = setTimeout(() => this.awaitSharing(onShared), TRY_EVERY_MS.idle).unref();
  }

  /** Makes {@link enter} return, and tells the process with the directory lock that this process is closing. */
  beginClose(): void {
    this.#upkeep(() => this.#restoreFiles());
    this.#isClosing = true;
    clearTimeout(this.#upkeepTimer);
    this.#presence?.beginClose();
  }

  /** Called when a process without the lock is faulted. It may hold part of the lock, blocking all other processes. */
  withdraw(): void {
    this.beginClose();
    this.#giveUp();
  }

  /**
   * Stops polling the directory lock. Called after {@link beginClose}. In two cases, this process first waits to get
   * the lock and take over the Raft vote stored in the directory: it is the last process there and must still transfer
   * that vote to a replacement peer (W7), or it has released the lock and no other process has taken it. Resolves to an
   * error message if that does not succeed within `timeoutMs`.
   */
  async promoteForDueVote(timeoutMs: number): Promise<string | undefined> {
    const deadlineMs = native.boottimeMs() + timeoutMs;
    const isDue = () =>
      this.#isWatching &&
      this.#hasReachedSocket &&
      (this.#isHandingOver || (isVoteDue(this.#dir) && !hasOtherProcesses(this.#dir)));
    while (isDue() && this.#declined === undefined && native.boottimeMs() < deadlineMs)
      await sleep(TRY_EVERY_MS.opening);
    const hasFailed = isDue();
    this.stopWatching();
    return hasFailed
      ? `it is the last process in ${this.#dir}, but could not become the active process`
      : undefined;
  }

  /**
   * Called when this process closes while it has the lock. Resolves to whether another process stays in the directory
   * and inherits the member's vote (W7).
   *
   * That process may itself start closing before the lock is free. So if a replacement process is waiting for the vote,
   * this process writes the `vote-due` file ("the last to close must transfer the vote") before it reads the presence
   * files. The other processes mark their presence file as closing before they read `vote-due`, so at least one side
   * always sees the other's write.
   */
  async leaveVoteToOthers(hasSuccessor: () => boolean): Promise<boolean> {
    const dir = this.#dir;
    // A `vote-due` file means that the last process with the lock saw a replacement waiting for this member's vote.
    // Give that replacement a moment to reconnect to this process.
    const reconnectedAtMs = isVoteDue(dir) ? this.#promotedAtMs + RECONNECT_MS : 0;
    const expectsSuccessor = () => native.boottimeMs() < reconnectedAtMs;
    setVoteDue(dir, hasSuccessor() || expectsSuccessor());
    if (hasOtherProcesses(dir)) return true;
    setVoteDue(dir, false);
    while (!hasSuccessor() && expectsSuccessor()) await sleep(TRY_EVERY_MS.opening);
    return false;
  }

  /** Releases the lock. No thread of this process may use the files any more. Idempotent. */
  release(): void {
    this.#isClosing = true;
    clearTimeout(this.#upkeepTimer);
    this.stopWatching();
    this.#optionWatch.withdraw();
    this.#presence?.remove();
    this.#presence = undefined;
    this.#lock?.release();
  }
}

/** State carried between runs of the periodic check that restores deleted files and compares options. */
interface UpkeepState {
  readonly folders: readonly string[];
  /** The mtimes of `folders`, joined into one string. */
  readonly times: string;
  /** How many consecutive periodic checks found the folders' mtimes unchanged and had nothing left to do. */
  readonly quietRounds: number;
}

function changeTimeOf(folder: string): Promise<number | undefined> {
  return stat(folder).then(
    ({ mtimeMs }) => mtimeMs,
    () => undefined,
  );
}

function failureOf(error: unknown): Failure {
  return { code: error instanceof HoldfastError ? error.code : 'IO', message: messageOf(error) };
}

const NO_SHARING_WITH_COPIES =
  'and with the copies option, only one process at a time can have a directory open. Stop that process, or use the connect option';
const SOCKET_ADVICE =
  'That process must run on this host and not be paused, and the file system must support Unix domain sockets. Otherwise give each process its own directory, or use the connect option';

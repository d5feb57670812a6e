/**
 * Manages the data directory's lock from the application thread (rules W1 to W7). This thread holds or waits for the
 * lock because it outlives every thread that uses the files.
 */
import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { backoffMs } from '../../base/backoff.js';
import { HoldfastError } from '../../base/errors.js';
import { codeOf, messageOf } from '../../base/kinds.js';
import { clearTimeout, setTimeout, sleep } from '../../base/timers.js';
import { DirectoryLock } from '../../disk/directory-lock.js';
import {
  hasIdentity,
  readFounding,
  readIdentity,
  type StoredIdentity,
  shardDirectory,
} from '../../disk/identity.js';
import { native } from '../../native/addon.js';
import type { CheckedOptions } from '../../options/open.js';
import { warnIfRootCreatesStore } from '../../platform/ownership.js';
import { removeLeftRdbFiles } from '../../platform/temporary-files.js';
import type { ArchiveWait, Failure, PeerInfo } from '../protocol.js';
import { checkSocketPath } from './directory-socket.js';
import { HolderWait, messageOfWait } from './holder-wait.js';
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
 * For this long after a connection closes, a process that is still syncing or has risky options lets other processes
 * try the lock first.
 */
const YIELD_MS = 200;
/** After a hand-over, how long the former holder leaves the lock to a better holder that is still running. */
const HANDED_OVER_MS = 1_000;
/** How often options are compared and deleted files are recreated. */
const UPKEEP_EVERY_MS = 500;
/** Backoff after failed take-overs. Each attempt reads all logs, and blocks other processes from the lock meanwhile. */
const RETRY_PAUSES = { minMs: 200, maxMs: 5_000 } as const;
/** How long the member's successor may need to reconnect after a take-over. */
const RECONNECT_MS = 3_000;
/** Errors that persist until the files are repaired from other members. */
const DAMAGE_CODES: ReadonlySet<unknown> = new Set(['CORRUPT', 'LOST_STATE']);
/** Errors that mean that this process can never become the member of the directory. */
const FINAL_CODES: ReadonlySet<unknown> = new Set(['FOREIGN', 'VERSION']);

/** The callbacks through which {@link DirectoryAccess} queries and controls its process. */
export interface DirectoryUser extends OptionListener {
  /** Whether this process, the lock holder, could step down to a replica now. */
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
   * Promotes this process to the directory's member after it has acquired the lock. If that fails and the process
   * remains a replica, resolves to the reason once no thread uses the files. Rejects if the store is faulted.
   */
  takeOver(): Promise<Failure | undefined>;
  /** A take-over failed with a new error code. This process remains a replica and will retry. */
  onDeclined(failure: Failure): void;
  /** The lock became free before this process finished opening. It must restart and load the directory itself. */
  onAbandoned(): void;
  /** This process can never take over, for example because the directory it joined was replaced (rule W6). */
  onError(failure: Failure): void;
}

/** One store's access to its data directory, either as the lock holder or as a process waiting for the lock. */
export class DirectoryAccess {
  readonly #dir: string;
  readonly #options: CheckedOptions;
  readonly #user: DirectoryUser;
  readonly #optionWatch: OptionWatch;
  #lock: DirectoryLock | undefined;
  #presence: Presence | undefined;
  /** The directory's identity at the time this process joined the lock holder as a replica. */
  #joined: StoredIdentity | undefined;
  #isWatching = false;
  #timer: NodeJS.Timeout | undefined;
  #upkeepTimer: NodeJS.Timeout | undefined;
  #handedOverAtMs = Number.NEGATIVE_INFINITY;
  /** Set from the start of a hand-over until any process has the lock again. */
  #isHandingOver = false;
  #alertedAtMs = Number.NEGATIVE_INFINITY;
  #tookOverAtMs = Number.NEGATIVE_INFINITY;
  /** Backoff state of consecutive failed take-overs. Reset when another process is seen holding the lock. */
  #declined: { readonly count: number; readonly code: string; readonly retryAtMs: number } | undefined;
  #hasReachedSocket = false;
  #isClosing = false;
  /** Set during a take-over or a hand-over. Never rejects. */
  takingOver: Promise<void> | undefined;
  /** Why this process can currently neither lock the directory nor reach the lock holder, if that is the case. */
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
    this.#optionWatch.tookOver(this.#lock.previousOptions);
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
    this.#lock?.setMessage('options', this.#optionWatch.holderText());
  }

  /**
   * Either locks the directory and resolves to undefined, or resolves to the lock holder's identity (W1). Waits while
   * the holder has no cluster yet, as during the first start. Also resolves after {@link beginClose}.
   *
   * @throws HoldfastError `IO` if this process already has the directory open, or if the directory is unusable.
   *   `FOREIGN` if the options contradict the directory.
   */
  async enter(onArchiveWait: (wait: ArchiveWait | undefined) => void): Promise<StoredIdentity | undefined> {
    const holderWait = new HolderWait(onArchiveWait);
    for (; !this.#isClosing && !this.tryEnter(); await sleep(TRY_EVERY_MS.opening)) {
      const holder = this.#lock?.otherProcess();
      const identity = this.#readIdentity();
      // Even a process that only waits needs a presence file: a faulted store keeps the lock until it sees one (W7).
      if (identity !== undefined) {
        this.#presence ??= new Presence(this.#dir);
        this.#optionWatch.checkAsWaiter(this.#lock?.message('options'));
      }
      if (identity !== undefined && this.#options.copies === undefined) {
        checkSocketPath(this.#dir);
        this.#joined = identity;
        break;
      }
      const wait = holderWait.read(identity === undefined ? this.#lock?.message('wait') : undefined);
      const notOpened = `which has not opened a store there yet${wait ? `, because ${wait.reason}` : ''}`;
      const reason = identity === undefined ? notOpened : NO_SHARING_WITH_COPIES;
      this.reasonOfWaiting = `${this.#dir} is in use by ${holder}, ${reason}`;
    }
    holderWait.read(undefined);
    this.reasonOfWaiting = undefined;
    return this.#joined;
  }

  /** If this process holds the lock, tells the processes blocked in {@link enter} why it waits for the archive. */
  tellWait(wait: ArchiveWait | undefined): void {
    this.#lock?.setMessage('wait', wait && messageOfWait(wait));
  }

  #readIdentity(): StoredIdentity | undefined {
    const { self, isUnnamed, shards, copies, limits } = this.#options;
    const expected = { shards, copies, limits: { ...limits } };
    try {
      return readIdentity(this.#dir, { name: self.name, isUnnamed, expected });
    } catch (error) {
      // The lock holder will either repair a damaged identity, or fail and release the lock.
      if (codeOf(error) === 'CORRUPT') return undefined;
      throw error;
    }
  }

  /**
   * Resolves once this process has connected to the lock holder, or has stopped watching the lock (W2). Other members
   * can supply the data, but without the socket this process could not reach the leader whenever its own directory's
   * member leads.
   *
   * @throws HoldfastError The errors of {@link enter}.
   */
  async reachSocket(): Promise<void> {
    for (; this.#isWatching; await sleep(TRY_EVERY_MS.opening)) {
      // The lock holder opens the socket only if it finds a presence file.
      this.#upkeep(() => this.#restoreFiles());
      const peers = this.#user.peers();
      // The member gets a new id when it repairs itself (rule C10).
      const member = this.#readIdentity() ?? this.#joined;
      this.#hasReachedSocket = peers.some(({ id, up }) => up && id === member?.id);
      if (this.#hasReachedSocket) break;
      const { error = 'no answer' } = peers.find(({ name, up }) => !up && name === member?.name) ?? {};
      const text = `${this.#dir} is in use by ${this.#lock?.otherProcess()}, which does not reply on its socket (${error})`;
      this.reasonOfWaiting = `${text}. ${SOCKET_ADVICE}`;
    }
    this.reasonOfWaiting = undefined;
  }

  /** Polls the lock until this process has taken over, or until {@link stopWatching}. */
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
    if (!this.#isWatching || this.takingOver !== undefined) return;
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
      else if (isOpen) this.takingOver = this.#takeOver();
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
    if (nowMs - this.#handedOverAtMs < HANDED_OVER_MS) return this.#optionWatch.betterHolder() !== undefined;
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

  async #takeOver(): Promise<void> {
    try {
      const failure = await (this.#checkCluster() ?? this.#user.takeOver());
      if (failure !== undefined) this.#decline(failure);
      else {
        this.#tookOverAtMs = native.boottimeMs();
        this.stopWatching();
        this.#isHandingOver = false;
        this.#optionWatch.tookOver(this.#lock?.previousOptions);
        this.#publishOptions();
      }
    } catch (error) {
      this.#user.onError(failureOf(error));
    }
    this.takingOver = undefined;
    this.#schedule();
  }

  /** Returns a failure if the directory now belongs to another cluster, as after `holdfast recover` (W6). */
  #checkCluster(): Failure | undefined {
    try {
      if (readFounding(this.#dir)?.clusterId === this.#joined?.founding.clusterId) return undefined;
    } catch (error) {
      return failureOf(error);
    }
    const text = `${this.#dir} no longer belongs to the cluster that this process has joined`;
    return { code: 'FOREIGN', message: `${text}; open the store again` };
  }

  /**
   * Releases the lock after a failed take-over (W3). Another process may have the resources to succeed, and a process
   * that opens the directory afresh repairs it (rule C10). Damage is fatal if there are no other members: nothing can
   * repair the files, and a replica has no leader to follow.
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
   * Schedules the next upkeep round. A lock holder that is alone only has work after a file is added or deleted, which
   * changes the folder's mtime. It runs one extra round after each change, because a second change within the same tick
   * of the file system's clock leaves the mtime unchanged.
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

  /** Runs `step`, unless the directory is being deleted or was replaced. The disk thread faults the store in that case. */
  #upkeep(step: () => void): void {
    if (this.#isClosing || this.takingOver !== undefined) return;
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
      this.#optionWatch.checkAsHolder();
      this.#lock?.setMessage('options', this.#optionWatch.holderText());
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
    this.takingOver = this.#handOver(member);
  }

  async #handOver(member: StoredIdentity): Promise<void> {
    try {
      await this.#user.handOver(member);
      this.#lock = this.#lock?.unlock();
      this.#handedOverAtMs = native.boottimeMs();
    } catch (error) {
      this.#user.onError(failureOf(error));
    }
    this.takingOver = undefined;
    this.#schedule();
  }

  /**
   * Called when a log write starts waiting for a resource. During a take-over, nothing is running that could time out
   * pending calls. So if the take-over has not finished after `timeoutMs`, this faults the store to reject them.
   */
  limitTakeOver(): void {
    const { takingOver } = this;
    if (takingOver === undefined) return;
    const text = `cannot ${this.#isHandingOver ? 'hand' : 'take'} over ${this.#dir}: its log could not be written for ${this.#options.timeoutMs} ms`;
    const failure = { code: 'IO', message: `${text}; check the disk, and open the store again` };
    const timer = setTimeout(() => this.#user.onError(failure), this.#options.timeoutMs);
    void takingOver.then(() => clearTimeout(timer));
  }

  /** Removes temporary RDB files left behind by killed processes. Errors are ignored, since the next start retries. */
  async removeLeftRdbFiles(): Promise<void> {
    // Called for its side effect: it removes the presence files of killed processes, so they do not count as waiting.
    hasOtherProcesses(this.#dir);
    await removeLeftRdbFiles(this.#dir, (pid) => isWaiting(this.#dir, pid)).catch(() => {});
  }

  /**
   * Calls `onShared` once, as soon as another process has the directory open. {@link stopWatching} cancels that. A process that waits
   * in an emptied directory has no presence file, so a missing identity also calls `onShared`.
   */
  awaitSharing(onShared: () => void): void {
    if (hasOtherProcesses(this.#dir) || !hasIdentity(this.#dir)) onShared();
    else this.#timer = setTimeout(() => this.awaitSharing(onShared), TRY_EVERY_MS.idle).unref();
  }

  /** Makes {@link enter} return, and tells the lock holder that this process is closing. */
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
   * Stops watching the lock. Called after {@link beginClose}. First waits to take over if this is the last process and
   * the previous holder left the member's vote to be passed on (W7), or if no process has completed this process's
   * hand-over. Resolves to an error message if that take-over does not succeed within `timeoutMs`.
   */
  async takeOverDueVote(timeoutMs: number): Promise<string | undefined> {
    const deadlineMs = native.boottimeMs() + timeoutMs;
    const isDue = () =>
      this.#isWatching &&
      this.#hasReachedSocket &&
      (this.#isHandingOver || (isVoteDue(this.#dir) && !hasOtherProcesses(this.#dir)));
    while (isDue() && this.#declined === undefined && native.boottimeMs() < deadlineMs)
      await sleep(TRY_EVERY_MS.opening);
    const hasFailed = isDue();
    this.stopWatching();
    return hasFailed ? `it is the last process in ${this.#dir}, but could not take it over` : undefined;
  }

  /**
   * Called by the lock holder when it closes. Resolves to whether another process stays and inherits the vote (W7).
   *
   * That process may itself start closing before the lock is free. So if a successor is waiting for the vote, the
   * holder writes the vote-due marker before it reads the presence files. The other processes update their presence
   * file before they read the marker, so at least one side always sees the other's write.
   */
  async leaveVoteToOthers(hasSuccessor: () => boolean): Promise<boolean> {
    const dir = this.#dir;
    // The previous holder saw a successor, which needs a moment to reconnect to this process.
    const reconnectedAtMs = isVoteDue(dir) ? this.#tookOverAtMs + RECONNECT_MS : 0;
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

/** What one round of the upkeep passes to the next. */
interface UpkeepState {
  readonly folders: readonly string[];
  /** The mtimes of `folders`, joined into one string. */
  readonly times: string;
  /** How many consecutive rounds saw these mtimes and had nothing left to do. */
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
  'and with the option copies, only one process at a time can have a directory open. Stop that process, or use the option connect';
const SOCKET_ADVICE =
  'That process must run on this host and not be paused, and the file system must support Unix domain sockets. Otherwise give each process its own directory, or use the option connect';

/**
 * The data directory as the application's thread uses it (rules W1 to W7). This thread holds the lock or waits for it, because
 * it outlives all threads that use the files.
 */
import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { backoffMs } from '../../base/backoff.js';
import { codeOf, messageOf } from '../../base/kinds.js';
import { clearTimeout, setTimeout, sleep } from '../../base/timers.js';
import { HoldfastError } from '../../errors.js';
import { warnIfRootCreatesStore } from '../../files/ownership.js';
import { removeLeftRdbFiles } from '../../files/temporary-files.js';
import { DirectoryLock } from '../../log/directory-lock.js';
import {
  hasIdentity,
  readFounding,
  readIdentity,
  type StoredIdentity,
  shardDirectory,
} from '../../log/identity.js';
import { native } from '../../native/addon.js';
import type { CheckedOptions } from '../../options/open.js';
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
 * How often a process tries the lock. A blocking `flock` would need a thread that nothing can interrupt. The attempts are
 * frequent only for `ALERT_MS` after a connection has closed, because that is how the end of a process shows first.
 */
const TRY_EVERY_MS = { alert: 4, idle: 100, opening: 20 } as const;
const ALERT_MS = 2_000;
/** For this time after a closed connection, a process that still copies the data or has risky options lets the others go first. */
const YIELD_MS = 200;
/** How long a process that has handed the lock over leaves it to an heir that is still there. */
const HANDED_OVER_MS = 1_000;
/** How often the options are compared, and deleted files are replaced. */
const UPKEEP_EVERY_MS = 500;
/** The pauses after failed take-overs. Each attempt reads all logs, and keeps other processes from the lock meanwhile. */
const RETRY_PAUSES = { minMs: 200, maxMs: 5_000 } as const;
/** How long after a take-over a successor of the member may need to connect to the new run. */
const RECONNECT_MS = 3_000;
/** Errors that last until the files are repaired, for which other members are needed. */
const DAMAGE_CODES: ReadonlySet<unknown> = new Set(['CORRUPT', 'LOST_STATE']);
/** Errors that mean that this process can never become the member of the directory. */
const FINAL_CODES: ReadonlySet<unknown> = new Set(['FOREIGN', 'VERSION']);

/** The process, as its {@link DirectoryAccess} uses it. */
export interface DirectoryUser extends OptionListener {
  /** Whether this process, which has the lock, could continue as a replica now. */
  canHandOver(): boolean;
  /** Makes this process a replica of `member`. Resolves when no thread uses the files any more. Rejects if the store is faulted. */
  handOver(member: StoredIdentity): Promise<void>;
  /** The identity was deleted while this process has the lock. */
  restoreIdentity(): void;
  /** Whether this process has all data in its memory. */
  hasData(): boolean;
  /** Returns the members and the connected processes. */
  peers(): readonly PeerInfo[];
  /**
   * This process has the lock now, and has to continue as the member. Resolves to the reason if it has remained a replica,
   * and no thread uses the files any more. Rejects if the store is faulted.
   */
  takeOver(): Promise<Failure | undefined>;
  /** A take-over has failed for a new reason. This process stays a replica, and tries again. */
  onDeclined(failure: Failure): void;
  /** The lock is free, but this process has not opened yet. It has to start again, and read the directory. */
  onAbandoned(): void;
  /** This process can never take over, for example because the directory is not the one that it has joined (rule W6). */
  onError(failure: Failure): void;
}

/** The lock of one store, whether it has the lock or waits for it. */
export class DirectoryAccess {
  readonly #dir: string;
  readonly #options: CheckedOptions;
  readonly #user: DirectoryUser;
  readonly #optionWatch: OptionWatch;
  #lock: DirectoryLock | undefined;
  #presence: Presence | undefined;
  /** The identity that was in the directory when this process joined the one with the lock. */
  #joined: StoredIdentity | undefined;
  #isWatching = false;
  #timer: NodeJS.Timeout | undefined;
  #upkeepTimer: NodeJS.Timeout | undefined;
  #handedOverAtMs = Number.NEGATIVE_INFINITY;
  /** Set from the start of a hand-over until any process has the lock again. */
  #isHandingOver = false;
  #alertedAtMs = Number.NEGATIVE_INFINITY;
  #tookOverAtMs = Number.NEGATIVE_INFINITY;
  /** The series of failed take-overs. It ends when another process is seen with the lock. */
  #declined: { readonly count: number; readonly code: string; readonly retryAtMs: number } | undefined;
  #hasReachedSocket = false;
  #isClosing = false;
  /** Set during a take-over or a hand-over. Never rejects. */
  takingOver: Promise<void> | undefined;
  /** Why this process can neither lock the directory nor reach the process with the lock, while that is so. */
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

  /** The differences to the options of the other processes (rule I7). */
  get optionDifferences(): readonly string[] {
    return this.#optionWatch.differences;
  }

  /** Locks the directory if no other process has the lock. Returns whether that has worked. See {@link enter} for errors. */
  tryEnter(): boolean {
    this.#lock ??= DirectoryLock.open(this.#dir);
    if (!this.#lock.tryAcquire()) return false;
    warnIfRootCreatesStore(this.#dir);
    this.#optionWatch.tookOver(this.#lock.previousOptions);
    this.#publishOptions();
    // Files of killed processes would make the shard worker open the socket for nobody.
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
   * W1: locks the directory and resolves to undefined, or resolves to the identity of the process that has the lock. Waits
   * while that process belongs to no cluster, as during the first start. Also resolves after {@link beginClose}.
   *
   * @throws HoldfastError `IO` if this process has the directory open already, or if it cannot be used. `FOREIGN` if the
   * options contradict the directory.
   */
  async enter(onArchiveWait: (wait: ArchiveWait | undefined) => void): Promise<StoredIdentity | undefined> {
    const holderWait = new HolderWait(onArchiveWait);
    for (; !this.#isClosing && !this.tryEnter(); await sleep(TRY_EVERY_MS.opening)) {
      const holder = this.#lock?.otherProcess();
      const identity = this.#readIdentity();
      // A process that only waits needs its file as well, because a faulted store keeps the lock until it finds one (W7).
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

  /** Tells the processes in {@link enter} why this one, if it has the lock, waits for the archive. */
  tellWait(wait: ArchiveWait | undefined): void {
    this.#lock?.setMessage('wait', wait && messageOfWait(wait));
  }

  #readIdentity(): StoredIdentity | undefined {
    const { self, isUnnamed, shards, copies, limits } = this.#options;
    const expected = { shards, copies, limits: { ...limits } };
    try {
      return readIdentity(this.#dir, { name: self.name, isUnnamed, expected });
    } catch (error) {
      // The process with the lock either repairs a damaged identity, or fails and releases the lock.
      if (codeOf(error) === 'CORRUPT') return undefined;
      throw error;
    }
  }

  /**
   * W2: resolves when this process has been connected to the one with the lock, or no longer watches. The other members can
   * send the data, but without the socket this process would have no leader whenever the member of its directory leads.
   *
   * @throws HoldfastError The errors of {@link enter}.
   */
  async reachSocket(): Promise<void> {
    for (; this.#isWatching; await sleep(TRY_EVERY_MS.opening)) {
      // The process with the lock listens only while it finds a presence file.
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

  /** Tries the lock until this process has taken over, or until {@link stopWatching}. */
  watch(): void {
    this.#isWatching = true;
    this.#schedule();
  }

  stopWatching(): void {
    this.#isWatching = false;
    clearTimeout(this.#timer);
  }

  /** A connection has closed, so the lock may become free at any moment. */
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

  /** W6: if the directory was removed and created again, another store may have locked the new one. */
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

  /** W7: this process has won the race for the lock, but a process that sets more options waits as well. */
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

  /** W6: `holdfast recover` can have given the directory to a new cluster. */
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
   * W3: releases the lock after a failed take-over. Another process may have what this one lacks, and one that opens the
   * directory repairs it (rule C10). Without other members, nothing can repair it, and a replica has nobody to follow.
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

  /** `open()` is about to resolve. From now on, this process looks after its files and compares options, until it closes. */
  opened(): void {
    this.#optionWatch.opened();
    this.#publishOptions();
    this.#upkeep(() => this.#compareOptions());
    this.#scheduleUpkeep({ folders: [this.#dir], times: '', quietRounds: 0 });
  }

  /**
   * A holder that is alone has work only after a file was added or deleted, which changes the time of its folder. It checks once
   * more after each change, because a second change in the same tick of the file system's clock leaves the time as it is.
   */
  #scheduleUpkeep(last: UpkeepState): void {
    const run = async () => {
      // On a hanging mount, these calls wait in another thread, and keep the synchronous ones from blocking the application.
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
      // The next round tries again, for example after a lack of descriptors.
    }
  }

  /** I8: people delete what looks stale. Each process knows the content of its own files, and creates them again. */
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

  /** W7: leaves the lock to a waiting process that sets more options of the store (rule I7). */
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
   * A write to the log has begun to wait for a resource. In a take-over, no run exists meanwhile that could let calls time
   * out. So if the take-over has not ended after `timeoutMs`, the store is faulted, which rejects them.
   */
  limitTakeOver(): void {
    const { takingOver } = this;
    if (takingOver === undefined) return;
    const text = `cannot ${this.#isHandingOver ? 'hand' : 'take'} over ${this.#dir}: its log could not be written for ${this.#options.timeoutMs} ms`;
    const failure = { code: 'IO', message: `${text}; check the disk, and open the store again` };
    const timer = setTimeout(() => this.#user.onError(failure), this.#options.timeoutMs);
    void takingOver.then(() => clearTimeout(timer));
  }

  /** Removes the temporary RDB files that killed processes have left. After an error, the next start tries again. */
  async removeLeftRdbFiles(): Promise<void> {
    // This call removes the files of the killed processes from the folder, so that they no longer count as waiting.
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

  /** Ends {@link enter}, and tells the process with the lock that this one will not stay. */
  beginClose(): void {
    this.#upkeep(() => this.#restoreFiles());
    this.#isClosing = true;
    clearTimeout(this.#upkeepTimer);
    this.#presence?.beginClose();
  }

  /** Called when a process without the lock is faulted. It can hold a part of the lock, which would block all others. */
  withdraw(): void {
    this.beginClose();
    this.#giveUp();
  }

  /**
   * W7: called after {@link beginClose}, and ends the watching. If the process with the lock has left a vote to pass on, and
   * no other process stays, this one first waits for the lock. So it does after a hand-over that no heir has completed.
   * Resolves to the reason if it has not got the lock within `timeoutMs`.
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
   * W7: called by the process with the lock when it closes. Resolves to whether another process stays, and so gets the vote.
   *
   * That process may begin to close a moment later, before the lock is free. So if a successor waits, the vote is marked as due
   * before the files of the others are read. They write their file before they read the mark, so one side always sees the other.
   */
  async leaveVoteToOthers(hasSuccessor: () => boolean): Promise<boolean> {
    const dir = this.#dir;
    // The previous process has seen a successor, which needs a moment to connect to this one.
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
  /** When each of `folders` was last changed. */
  readonly times: string;
  /** How many rounds in a row have found these times, and nothing left to do. */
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

/**
 * The data directory as the application's thread uses it (section 2.24). This thread holds the lock or waits for it, because
 * it outlives all threads that use the files.
 */
import { HoldfastError } from '../../errors.js';
import { codeOf } from '../../kinds.js';
import { DirectoryLock } from '../../log/directory-lock.js';
import { checkStillThere, type OpenFile } from '../../log/durable-file.js';
import { readFounding, readIdentity, type StoredIdentity } from '../../log/identity.js';
import { native } from '../../native/addon.js';
import type { CheckedOptions } from '../../options/open.js';
import { clearTimeout, setTimeout, sleep } from '../../timers.js';
import { checkSocketPath } from './directory-socket.js';
import { hasOtherProcesses, Presence } from './presence.js';

/**
 * How often a process tries the lock. A blocking `flock` would need a thread that nothing can interrupt. The attempts are
 * frequent only for `ALERT_MS` after a connection has closed, because that is how the end of a process shows first.
 */
const TRY_EVERY_MS = { alert: 4, idle: 100, opening: 20 } as const;
const ALERT_MS = 2_000;
/** For this time after a closed connection, a process that still copies the data leaves the lock to those that have it. */
const YIELD_MS = 200;

/** Receives the result of {@link DirectoryAccess.watch}. At most one of the callbacks is called, and only once. */
export interface LockWatcher {
  /** Whether this process has all data in its memory. */
  hasData(): boolean;
  /** This process has the lock now, and has to continue as the member. */
  onLock(): void;
  /** The lock is free, but this process lacks the data. It has to start again, and read the directory. */
  onAbandoned(): void;
  /** The directory is no longer the one that this process has joined (rule W6). */
  onError(error: HoldfastError): void;
}

/** The lock of one store, whether it has the lock or waits for it. */
export class DirectoryAccess {
  readonly #dir: string;
  readonly #options: CheckedOptions;
  #lock: DirectoryLock | undefined;
  #presence: Presence | undefined;
  /** The identity that was in the directory when this process joined the one with the lock. */
  #joined: StoredIdentity | undefined;
  #watcher: LockWatcher | undefined;
  #timer: NodeJS.Timeout | undefined;
  #alertedAtMs = Number.NEGATIVE_INFINITY;
  #isClosing = false;
  /** Why this process can neither lock the directory nor join the process with the lock, while that is so. */
  reasonOfWaiting: string | undefined;

  constructor(dir: string, options: CheckedOptions) {
    this.#dir = dir;
    this.#options = options;
  }

  /** The lock file, while this process has the lock. */
  get lockFile(): OpenFile | undefined {
    return this.#lock?.isHeld ? this.#lock.file : undefined;
  }

  /** Whether another process has the directory open, and would continue as the member. */
  get isShared(): boolean {
    return hasOtherProcesses(this.#dir);
  }

  /**
   * W1: locks the directory and resolves to undefined, or resolves to the identity of the process that has the lock. Waits
   * while that process belongs to no cluster, as during the first start. Also resolves after {@link beginClose}.
   *
   * @throws HoldfastError `IO` if this process has the directory open already, or if it cannot be used. `FOREIGN` if the
   * options contradict the directory.
   */
  async enter(): Promise<StoredIdentity | undefined> {
    const lock = DirectoryLock.open(this.#dir);
    this.#lock = lock;
    for (; !this.#isClosing; await sleep(TRY_EVERY_MS.opening)) {
      if (lock.tryAcquire()) {
        // Files of killed processes would make the shard worker open the socket for nobody.
        hasOtherProcesses(this.#dir);
        break;
      }
      const holder = lock.otherProcess();
      const identity = this.#readIdentity();
      if (identity !== undefined && this.#options.copies === undefined) {
        checkSocketPath(this.#dir);
        this.#presence = new Presence(this.#dir);
        this.#joined = identity;
        break;
      }
      const reason =
        identity === undefined ? 'which has not opened a store there yet' : NO_SHARING_WITH_COPIES;
      this.reasonOfWaiting = `${this.#dir} is in use by ${holder}, ${reason}`;
    }
    this.reasonOfWaiting = undefined;
    return this.#joined;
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

  /** Tries the lock until this process gets it, or until {@link stopWatching}. */
  watch(watcher: LockWatcher): void {
    this.#watcher = watcher;
    this.#schedule();
  }

  stopWatching(): void {
    this.#watcher = undefined;
    clearTimeout(this.#timer);
  }

  /** A connection has closed, so the lock may become free at any moment. */
  alert(): void {
    this.#alertedAtMs = native.boottimeMs();
    this.#schedule();
  }

  #schedule(): void {
    if (this.#watcher === undefined) return;
    clearTimeout(this.#timer);
    const isAlert = native.boottimeMs() - this.#alertedAtMs < ALERT_MS;
    this.#timer = setTimeout(() => this.#tryLock(), isAlert ? TRY_EVERY_MS.alert : TRY_EVERY_MS.idle);
  }

  #tryLock(): void {
    const watcher = this.#watcher;
    if (watcher === undefined) return;
    const yields = !watcher.hasData() && native.boottimeMs() - this.#alertedAtMs < YIELD_MS;
    try {
      if (yields || !this.#acquireJoined()) {
        this.#schedule();
        return;
      }
    } catch (error) {
      this.stopWatching();
      this.#lock?.release();
      watcher.onError(error instanceof HoldfastError ? error : new HoldfastError('IO', String(error)));
      return;
    }
    this.stopWatching();
    if (watcher.hasData()) watcher.onLock();
    else {
      this.#lock?.release();
      watcher.onAbandoned();
    }
  }

  /**
   * W6: returns whether this process has got the lock. If the directory was removed and created again, another store may have
   * locked a new file of the same name. And `holdfast recover` can have given the directory to a new cluster.
   */
  #acquireJoined(): boolean {
    const lock = this.#lock;
    if (lock === undefined) return false;
    checkStillThere(lock.file);
    if (!lock.tryAcquire()) return false;
    if (readFounding(this.#dir)?.clusterId === this.#joined?.founding.clusterId) return true;
    const text = `${this.#dir} no longer has the identity of the cluster that this process has joined`;
    throw new HoldfastError('FOREIGN', `${text}; open the store again`);
  }

  /** Calls `onShared` once, as soon as another process has the directory open. {@link stopWatching} cancels that. */
  awaitSharing(onShared: () => void): void {
    if (this.isShared) onShared();
    else this.#timer = setTimeout(() => this.awaitSharing(onShared), TRY_EVERY_MS.idle).unref();
  }

  /** Ends {@link enter}, and tells the process with the lock that this one will not stay. */
  beginClose(): void {
    this.#isClosing = true;
    this.#presence?.beginClose();
  }

  /** Releases the lock. No thread of this process may use the files any more. Idempotent. */
  release(): void {
    this.stopWatching();
    this.#presence?.remove();
    this.#presence = undefined;
    this.#lock?.release();
  }
}

const NO_SHARING_WITH_COPIES =
  'and with the option copies, only one process at a time can have a directory open. Stop that process, or use the option connect';

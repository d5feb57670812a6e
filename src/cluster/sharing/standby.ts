import { backoffMs } from '../../base/backoff.ts';
import type { StoredIdentity } from '../../disk/identity.ts';
import type { Clock } from '../clock.ts';
import type { Failure, PeerInfo } from '../protocol.ts';
import type { DirectoryAccess } from './directory-access.ts';

/**
 * Polling intervals for the lock. A blocking `flock` would need a thread that cannot be interrupted. A closed
 * connection is the first sign that a process has exited, so polling speeds up for `ALERT_MS` after one. The active
 * process closes its connections before it releases the lock, so polling is only a fallback while it is `connected`.
 */
export const TRY_EVERY_MS = { alert: 4, unconnected: 100, connected: 1_000 } as const;
const ALERT_MS = 2_000;
/**
 * For this long after a connection closes, a process that is still syncing or whose options could lose data lets other
 * processes try the lock first.
 */
const YIELD_MS = 200;
/** After releasing the lock for a process with the data or with more complete options, how long it is left to that process. */
const PASSED_ON_MS = 1_000;
/** How often a loading process leaves the lock to an open one, which may be frozen or need it to repair the files. */
const PASSES_MAX = 3;
/** Backoff after a failed promotion. Each attempt reads the logs, and keeps other processes from the lock meanwhile. */
const RETRY_PAUSES = { minMs: 200, maxMs: 5_000 } as const;

/** One period for which a process waits for its directory's lock. Decides when to try the lock (rules W3 and W7). */
export class Standby {
  readonly directory: DirectoryAccess;
  /** The directory's identity at the start of this period. */
  readonly member: StoredIdentity;
  /** The name under which this process runs as a replica. */
  readonly name: string;
  readonly #clock: Clock;
  #alertedAtMs = Number.NEGATIVE_INFINITY;
  #passedOnAtMs = Number.NEGATIVE_INFINITY;
  #passes = 0;
  /** What this process has done with the lock since it last saw another process hold it. */
  #vacancy: { isHandedOver?: true; declined?: { count: number; failure: Failure; retryAtMs: number } } = {};

  constructor(directory: DirectoryAccess, member: StoredIdentity, name: string, clock: Clock) {
    this.directory = directory;
    this.member = member;
    this.name = name;
    this.#clock = clock;
  }

  /** How long to wait before the next {@link tryLock}. */
  delayMs(peers: readonly PeerInfo[]): number {
    const nowMs = this.#clock.now();
    // Only a failed attempt clears `#vacancy`, and `close()` may be waiting for that.
    const isTaken = this.reachesActive(peers) && !this.#vacancy.isHandedOver && !this.hasDeclined;
    const calmMs = isTaken ? TRY_EVERY_MS.connected : TRY_EVERY_MS.unconnected;
    const everyMs = nowMs - this.#alertedAtMs < ALERT_MS ? TRY_EVERY_MS.alert : calmMs;
    return Math.max(everyMs, (this.#vacancy.declined?.retryAtMs ?? 0) - nowMs);
  }

  reachesActive(peers: readonly PeerInfo[]): boolean {
    return peers.some((peer) => peer.isConnected && peer.id === this.member.id);
  }

  /** Why the last promotion has failed. */
  get declinedWith(): Failure | undefined {
    return this.#vacancy.declined?.failure;
  }

  get hasDeclined(): boolean {
    return this.#vacancy.declined !== undefined;
  }

  /**
   * Whether this process must be promoted before it exits, because nobody else would look after the directory's vote: it has
   * handed over a lock that no process has taken, or it is the last one and a replacement peer is waiting for the vote (W7).
   */
  get isPromotionDue(): boolean {
    return this.#vacancy.isHandedOver ?? this.directory.hasInheritedVote;
  }

  /** Called when a connection has closed, because the lock may become free at any moment. */
  alert(): void {
    this.#alertedAtMs = this.#clock.now();
  }

  /** Returns whether this process has acquired the lock and should keep it. `isReady`: it could be promoted right now. */
  tryLock(isReady: boolean): boolean {
    if (this.#yields(isReady)) return false;
    if (!this.directory.tryLock(isReady)) this.#vacancy = {};
    else if (this.#offersLock(isReady)) this.#passOn();
    else return true;
    return false;
  }

  /** Decides whether to pass on a lock that was just acquired. A loading process that kept it would have to start over. */
  #offersLock(isReady: boolean): boolean {
    const { options, presence } = this.directory;
    if (isReady) return options.beginHandOver({ isServing: false });
    return presence.hasOpenOthers() && ++this.#passes <= PASSES_MAX;
  }

  /** Whether another process should get the first chance to take a free lock. */
  #yields(isReady: boolean): boolean {
    const { options, presence } = this.directory;
    const nowMs = this.#clock.now();
    if (nowMs - this.#passedOnAtMs < PASSED_ON_MS)
      return isReady ? options.betterCandidate() !== undefined : presence.hasOpenOthers();
    if (nowMs - this.#alertedAtMs >= YIELD_MS) return false;
    return !isReady || (options.isRisky && presence.hasOthers());
  }

  #passOn(): void {
    this.directory.unlock();
    this.#passedOnAtMs = this.#clock.now();
  }

  /** Releases the lock at the end of a handover. */
  handOver(): void {
    this.#vacancy.isHandedOver = true;
    this.#passOn();
  }

  /** Releases the lock after a failed promotion. Returns false if the previous attempt failed with the same `code`. */
  decline(failure: Failure): boolean {
    const { count = 0, failure: before } = this.#vacancy.declined ?? {};
    const retryAtMs = this.#clock.now() + backoffMs(count, RETRY_PAUSES);
    this.#vacancy.declined = { count: count + 1, failure, retryAtMs };
    this.directory.unlock();
    return failure.code !== before?.code;
  }
}

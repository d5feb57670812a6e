import type { Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';

/** The time until the next maintenance after a change, and without one. */
const MAINTENANCE_MS = { changed: 25, idle: 400 } as const;

/**
 * The only timer of the shards of a process. It sleeps until the earliest time that a shard has asked for, or until
 * the next maintenance. Maintenance covers snapshots, members, versions, and timeouts of a second or more.
 */
export class Alarm {
  readonly #clock: Clock;
  readonly #tick: (maintains: boolean) => void;
  #atMs = Number.POSITIVE_INFINITY;
  #maintainAtMs = 0;
  #hasChanged = false;
  /** False before the start, after the end, and during a tick. */
  #isSleeping = false;
  #stopped = false;
  #cancel = (): void => {};

  /** @param tick - Must call {@link set} again for all times that are still needed. */
  constructor(clock: Clock, tick: (maintains: boolean) => void) {
    this.#clock = clock;
    this.#tick = tick;
  }

  /** The time of the next tick on the lease clock. */
  get atMs(): Milliseconds {
    return this.#atMs;
  }

  /**
   * Requests a tick at `atMs` or earlier. A later time than the present one does not touch the timer. An
   * election timeout moves on with each heartbeat, and an early tick costs less than a new timer each time.
   */
  set(atMs: Milliseconds): void {
    if (atMs >= this.#atMs) return;
    this.#atMs = atMs;
    if (this.#isSleeping) this.start();
  }

  /** Something other than a heartbeat has happened, so maintenance may have work. */
  changed(): void {
    if (this.#hasChanged) return;
    this.#hasChanged = true;
    this.#maintainAtMs = Math.min(this.#maintainAtMs, this.#clock.now() + MAINTENANCE_MS.changed);
    this.set(this.#maintainAtMs);
  }

  /**
   * Sets the timer for the next tick. After a pause of the thread, Node runs due timers before it reads the
   * sockets. A tick in the timer itself would campaign while heartbeats wait unread, so it is deferred until
   * after the I/O (rule G4).
   */
  start(): void {
    if (this.#stopped) return;
    this.#cancel();
    this.#isSleeping = true;
    this.#atMs = Math.min(this.#atMs, this.#maintainAtMs);
    this.#cancel = this.#clock.after(Math.max(1, Math.ceil(this.#atMs - this.#clock.now())), () => {
      this.#isSleeping = false;
      this.#clock.defer(() => this.#run());
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  #run(): void {
    if (this.#stopped) return;
    const now = this.#clock.now();
    const maintains = now >= this.#maintainAtMs;
    if (maintains) {
      this.#hasChanged = false;
      this.#maintainAtMs = now + MAINTENANCE_MS.idle;
    }
    this.#atMs = Number.POSITIVE_INFINITY;
    this.#tick(maintains);
    this.start();
  }
}

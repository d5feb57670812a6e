import type { Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';

/** The delay until the next maintenance pass: after a change, and when idle. */
const MAINTENANCE_MS = { changed: 25, idle: 400 } as const;

/**
 * The single timer shared by all shards of a process. It fires at the earliest time that any shard has requested, or
 * for the next maintenance pass. Maintenance covers snapshots, membership, versions, and timeouts of a second or more.
 */
export class Alarm {
  readonly #clock: Clock;
  readonly #tick: (maintains: boolean) => void;
  #atMs = Number.POSITIVE_INFINITY;
  #maintainAtMs = 0;
  #hasChanged = false;
  /** Whether the timer is armed. False before the first start and during a tick. */
  #isSleeping = false;
  #stopped = false;
  #cancel = (): void => {};

  /** @param tick - Each tick clears all requested times, so it must call {@link set} again for those still needed. */
  constructor(clock: Clock, tick: (maintains: boolean) => void) {
    this.#clock = clock;
    this.#tick = tick;
  }

  /** The time of the next tick, as measured by `Clock.now`. */
  get atMs(): Milliseconds {
    return this.#atMs;
  }

  /**
   * Requests a tick at or before `atMs`. A time later than the scheduled tick leaves the timer alone: every heartbeat
   * pushes the election timeout back, and an early tick is cheaper than re-arming the timer each time.
   */
  set(atMs: Milliseconds): void {
    if (atMs >= this.#atMs) return;
    this.#atMs = atMs;
    if (this.#isSleeping) this.start();
  }

  /** Schedules maintenance soon, because something other than a heartbeat has happened. */
  changed(): void {
    if (this.#hasChanged) return;
    this.#hasChanged = true;
    this.#maintainAtMs = Math.min(this.#maintainAtMs, this.#clock.now() + MAINTENANCE_MS.changed);
    this.set(this.#maintainAtMs);
  }

  /**
   * Arms the timer for the next tick. After the thread has stalled, Node runs due timers before it reads the sockets.
   * Ticking directly in the timer callback would start an election while heartbeats sit unread, so the tick is deferred
   * until after I/O (rule G4).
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

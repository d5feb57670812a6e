import { REST_HEARTBEAT_MS_MAX } from '../../raft/limits.ts';
import type { Milliseconds } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';

/** The delay until the next maintenance pass: after a change, under steady traffic, and when idle. */
const MAINTENANCE_MS = { changed: 25, steady: 100, idle: 400 } as const;

/**
 * The single timer shared by all shards of a process. It fires at the earliest time that any shard has requested, or
 * for the next maintenance pass. Maintenance covers snapshots, membership, versions, and timeouts of a second or more.
 */
export class Alarm {
  readonly #clock: Clock;
  readonly #tick: (maintains: boolean) => void;
  readonly #isResting: () => boolean;
  #atMs = Number.POSITIVE_INFINITY;
  #maintainAtMs = 0;
  /** The shortest maintenance delay that was requested since the last pass. */
  #requestedMs = Number.POSITIVE_INFINITY;
  /** The delay that {@link maintainAfterTraffic} requests. */
  #servedMs: Milliseconds = MAINTENANCE_MS.changed;
  /** Whether the timer is armed. False before the first start and during a tick. */
  #isSleeping = false;
  #stopped = false;
  #cancel = (): void => {};

  /**
   * @param tick - Each tick clears all requested times, so it must call {@link set} again for those still needed.
   * @param isResting - Whether all shards rest (rule E16). The thread's other periodic work then runs with these ticks.
   */
  constructor(clock: Clock, tick: (maintains: boolean) => void, isResting: () => boolean) {
    this.#clock = clock;
    this.#tick = tick;
    this.#isResting = isResting;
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

  /** Schedules maintenance soon, because something other than a heartbeat or an ordinary call has happened. */
  maintainSoon(): void {
    this.#maintainWithin(MAINTENANCE_MS.changed);
  }

  /**
   * Schedules maintenance after the log has had work. Shortly after a {@link maintainSoon} call, that may be the acknowledgement
   * that a membership change is waiting for. Steady traffic rarely gives maintenance anything to do, so the delay doubles
   * with each pass. Otherwise, at a light load, nearly every write would cost a pass in every process.
   */
  maintainAfterTraffic(): void {
    this.#maintainWithin(this.#servedMs);
  }

  /** Undoes the backoff of {@link maintainAfterTraffic}. Called by a pass that expects the traffic to give the next pass work. */
  resetBackoff(): void {
    this.#servedMs = MAINTENANCE_MS.changed;
  }

  #maintainWithin(ms: Milliseconds): void {
    if (ms >= this.#requestedMs) return;
    this.#requestedMs = ms;
    this.#maintainAtMs = Math.min(this.#maintainAtMs, this.#clock.now() + ms);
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
      if (this.#isResting()) this.#clock.runTicksEarly?.(REST_HEARTBEAT_MS_MAX);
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
      const wasIdle = this.#requestedMs === Number.POSITIVE_INFINITY;
      this.#servedMs = wasIdle
        ? MAINTENANCE_MS.changed
        : Math.min(2 * this.#requestedMs, MAINTENANCE_MS.steady);
      this.#requestedMs = Number.POSITIVE_INFINITY;
      this.#maintainAtMs = now + MAINTENANCE_MS.idle;
    }
    this.#atMs = Number.POSITIVE_INFINITY;
    this.#tick(maintains);
    this.start();
  }
}

import type { Random } from './random.ts';

/** The wall clock at the start of a schedule, Unix milliseconds. */
const WALL_MS = 1_700_000_000_000;

/** The clocks of one host. They run on whatever happens to its processes. */
export class Clocks {
  readonly #random: Random;
  readonly #rate: number;
  /** The lease clock at real time 0, if the host had been running then. */
  #startMs = 0;
  #suspendedMs = 0;
  /** Times at which the lease clock advanced although no event ran: its value before, and by how much. */
  readonly #jumps: { readonly lease: number; readonly ms: number }[] = [];
  /** By how much the wall clock is ahead of real time. */
  wallErrorMs = 0;
  /** Whether the host knows that its wall clock is right. */
  isWallAccepted = true;
  /** Id of this start of the host. */
  bootId = '';

  /** @param rate - Of the lease clock; 1 is real time. */
  constructor(random: Random, rate: number) {
    this.#random = random;
    this.#rate = rate;
    this.boot(0);
  }

  /** The host starts at the real time `real`. */
  boot(real: number): void {
    this.#startMs = this.#random.between(1_000, 1_000_000) - real * this.#rate;
    this.bootId = this.#random.hex32();
    this.#jumps.length = 0;
  }

  /** The lease clock at a real time. */
  lease(real: number): number {
    return this.#startMs + real * this.#rate;
  }

  /** The real time at which the lease clock showed `lease`. */
  real(lease: number): number {
    let later = 0;
    for (const jump of this.#jumps) if (lease <= jump.lease) later += jump.ms;
    return (lease + later - this.#startMs) / this.#rate;
  }

  /** The clock that stops while the host is suspended. */
  awake(real: number): number {
    return this.lease(real) - this.#suspendedMs;
  }

  wall(real: number): number {
    return WALL_MS + real + this.wallErrorMs;
  }

  /** The host was suspended for `ms`, at the same real time as all others: no event ran. */
  jump(real: number, ms: number): void {
    this.#jumps.push({ lease: this.lease(real), ms });
    this.#startMs += ms;
    this.#suspendedMs += ms;
    this.wallErrorMs += ms;
  }

  /** The host is suspended for `ms` from now on, while others run. */
  suspend(ms: number): void {
    this.#suspendedMs += ms * this.#rate;
  }
}

/**
 * Finds the moment at which a network passes packets again (rule G8). TCP doubles the time between its
 * retransmissions, so a connection or an attempt can stay silent for seconds after that. A new one does not.
 */
import { lookup } from 'node:dns';
import { connect, type Socket } from 'node:net';
import { codeOf } from '../kinds.js';
import { clearInterval, setInterval } from '../timers.js';
import type { Address } from './address.js';

/** Time between two connection attempts. */
const PROBE_EVERY_MS = 100;
/** Attempts that wait for a reply. Each one ends before TCP would repeat its first packet, after a second. */
const SOCKETS_MAX = 8;

/** Opens TCP connections without data, until a host replies. The kernel also replies for a paused process. */
export class PathProbe {
  #timer: NodeJS.Timeout | undefined;
  readonly #sockets: Socket[] = [];
  /** A lookup without a network blocks a thread of the application's pool, so only one runs at a time. */
  #isLookingUp = false;

  get isRunning(): boolean {
    return this.#timer !== undefined;
  }

  /**
   * Makes an attempt after each `PROBE_EVERY_MS`, while `isNeeded` returns true. `onReached` is called when one of
   * them connects. Its argument is true if an earlier one got no reply.
   */
  start({ host, port }: Address, isNeeded: () => boolean, onReached: (wasCut: boolean) => void): void {
    this.stop();
    let ip: string | undefined;
    const timer = setInterval(() => {
      if (!isNeeded()) this.stop();
      else if (ip !== undefined) this.#attempt({ host: ip, port }, onReached);
      else if (!this.#isLookingUp) {
        this.#isLookingUp = true;
        lookup(host, (error, found) => {
          this.#isLookingUp = false;
          if (error !== null || this.#timer !== timer) return;
          ip = found;
          this.#attempt({ host: ip, port }, onReached);
        });
      }
    }, PROBE_EVERY_MS);
    this.#timer = timer;
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    for (const socket of this.#sockets.splice(0)) socket.destroy();
  }

  #attempt(address: Address, onReached: (wasCut: boolean) => void): void {
    const wasCut = this.#sockets.length > 0;
    const socket = connect(address, () => {
      this.stop();
      onReached(wasCut);
    });
    socket.on('error', (error) => {
      if (codeOf(error) === 'ECONNREFUSED') this.stop();
    });
    if (this.#sockets.push(socket) > SOCKETS_MAX) this.#sockets.shift()?.destroy();
  }
}

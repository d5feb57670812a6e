/**
 * Finds the moment at which a network passes packets again (rule G8). TCP doubles the time between its
 * retransmissions, so a connection or an attempt can stay silent for seconds after that. A new one does not.
 */
import { lookup } from 'node:dns';
import { connect, type Socket } from 'node:net';
import { codeOf } from '../base/kinds.ts';
import { clearInterval, performance, setInterval, setTimeout } from '../base/timers.ts';
import { isSocketPath } from '../platform/local-sockets.ts';
import type { Address } from './address.ts';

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
   * them connects. Its argument is true if an earlier one still has no reply.
   */
  start({ host, port }: Address, isNeeded: () => boolean, onReached: (wasCut: boolean) => void): void {
    this.stop();
    // No network lies between the two ends of a Unix domain socket.
    if (isSocketPath(host)) return;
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
    const beganMs = performance.now();
    const socket = connect(address, () => this.#connected(socket, performance.now() - beganMs, onReached));
    socket.on('error', (error) => {
      if (codeOf(error) === 'ECONNREFUSED') this.stop();
    });
    if (this.#sockets.push(socket) > SOCKETS_MAX) this.#sockets.shift()?.destroy();
  }

  /**
   * An attempt has connected after `tookMs`. On a slow network it may only have overtaken an earlier one. Taking
   * that for a cut would close working connections and cause an election. So the oldest attempt gets the same time
   * again, which on a fast network is almost none.
   */
  #connected(socket: Socket, tookMs: number, onReached: (wasCut: boolean) => void): void {
    const [oldest = socket] = this.#sockets;
    const finish = (): void => {
      const wasCut = oldest.pending;
      this.stop();
      onReached(wasCut);
    };
    clearInterval(this.#timer);
    if (oldest.pending) this.#timer = setTimeout(finish, tookMs);
    else finish();
  }
}

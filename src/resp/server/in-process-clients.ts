/**
 * Lets `close()` finish the commands that the application has already passed to its Redis clients.
 *
 * Such a command may not have reached the store yet. node-redis and the automatic pipelines of ioredis write in a later
 * turn of the event loop, and a client that is still connecting keeps its commands until its handshake is complete.
 * Libraries such as socket.io do not await these commands, so a rejection would be unhandled and would kill the process.
 *
 * Waiting until the clients are idle is not enough, because a loop that awaits one command after another is never idle.
 * So the connections are drained in rounds. Each round delivers what the clients have written, holds back everything that
 * they write next, and waits for the replies.
 */
import { nextTurn, sleep } from '../../base/timers.js';
import { within } from '../../base/wait.js';
import { limits } from '../../limits.js';
import { native } from '../../native/addon.js';
import type { MemorySocket } from './memory-socket.js';

/** Enough for a handshake of three round trips, the offline queue, and a script that is sent again after `NOSCRIPT`. */
const ROUNDS_MAX = 8;
/** node-redis writes a long queue in pieces of at least this size, one in each turn of the event loop. */
const BACKLOG_PIECE_BYTES = 16 * 1024;

/** The client ends of the in-memory connections to one store. */
export class InProcessClients {
  readonly #sockets = new Set<MemorySocket>();
  #connecting = 0;
  #isDraining = false;

  /** Whether {@link drain} is running. New connections are still accepted meanwhile. */
  get isDraining(): boolean {
    return this.#isDraining;
  }

  /** Registers a connection until it closes. */
  add(socket: MemorySocket): MemorySocket {
    this.#sockets.add(socket.once('close', () => this.#sockets.delete(socket)));
    if (this.#isDraining) socket.holdWrites();
    return socket;
  }

  /** Like {@link add}, for a connection that is being opened. */
  async addPending(connection: Promise<MemorySocket>): Promise<MemorySocket> {
    this.#connecting++;
    try {
      return this.add(await connection);
    } finally {
      this.#connecting--;
    }
  }

  /**
   * Resolves when the clients have the replies to their commands, except to those that block. Connections that still
   * wait for a reply after `respCloseMs` are destroyed. Never rejects.
   */
  async drain(): Promise<void> {
    const deadlineMs = native.boottimeMs() + limits.respCloseMs;
    this.#isDraining = true;
    for (const socket of this.#sockets) socket.holdWrites();
    for (let round = 0; round < ROUNDS_MAX && native.boottimeMs() < deadlineMs; round++) {
      for (const socket of this.#sockets) socket.flush();
      await this.#untilQuiet(deadlineMs);
      if (this.#unsentBytes === 0) break;
    }
    this.#isDraining = false;
    const sockets = [...this.#sockets];
    const finishing = Promise.all(sockets.map(({ server }) => server?.finish?.()));
    await within(finishing, Math.max(0, deadlineMs - native.boottimeMs()));
    for (const socket of sockets) {
      if (socket.server?.isWorking) socket.destroy();
      else socket.releaseWrites();
    }
    this.#sockets.clear();
  }

  get #unsentBytes(): number {
    return [...this.#sockets].reduce((sum, { unsentBytes }) => sum + unsentBytes, 0);
  }

  get #isWorking(): boolean {
    return this.#connecting > 0 || [...this.#sockets].some(({ server }) => server?.isWorking);
  }

  /** Waits until all replies have arrived, and the clients have had time to write their next commands. */
  async #untilQuiet(deadlineMs: number): Promise<void> {
    while (native.boottimeMs() < deadlineMs) {
      const [wasWorking, bytesBefore] = [this.#isWorking, this.#unsentBytes];
      if (wasWorking) await sleep(1);
      // The client reads its reply in the first turn, and schedules its write for the second one.
      await nextTurn();
      await nextTurn();
      const hasBacklog = this.#unsentBytes - bytesBefore >= BACKLOG_PIECE_BYTES;
      if (!wasWorking && !this.#isWorking && !hasBacklog) return;
    }
  }
}

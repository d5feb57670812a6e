/**
 * Lets `close()` finish the commands that the application has already passed to its Redis clients.
 *
 * Such a command may not have reached the store yet. node-redis and the automatic pipelines of ioredis write in a later
 * turn of the event loop, and a client that is still connecting keeps its commands until its handshake is complete.
 * Libraries such as socket.io do not await these commands, so a rejection would be unhandled and would kill the process.
 *
 * Waiting until the clients are idle is not enough, because a loop that awaits one command after another is never idle.
 * So each connection is drained in rounds. A round delivers what the client has written, holds back everything that it
 * writes next, and waits for the replies. Each connection has its own rounds, so a slow one does not delay the others.
 */

import { limits } from '../../base/limits.ts';
import { nextTurn, setTimeout, sleep } from '../../base/timers.ts';
import { within } from '../../base/wait.ts';
import { native } from '../../native/addon.ts';
import { watchHandshake } from './handshake.ts';
import type { MemorySocket } from './memory-socket.ts';

/** Enough for a handshake of three round trips, the offline queue, and a script that is sent again after `NOSCRIPT`. */
const ROUNDS_MAX = 8;
/** node-redis writes a long queue in pieces of at least this size, one in each turn of the event loop. */
const BACKLOG_PIECE_BYTES = 16 * 1024;

/** The client ends of the in-memory connections to one store. */
export class InProcessClients {
  readonly #sockets = new Set<MemorySocket>();
  readonly #isHandshakePaused = new WeakMap<MemorySocket, () => boolean>();
  #connecting = 0;
  #isDraining = false;

  /** Whether {@link drain} is running. New connections are still accepted meanwhile. */
  get isDraining(): boolean {
    return this.#isDraining;
  }

  /** Registers a connection until it closes. */
  add(socket: MemorySocket): MemorySocket {
    this.#sockets.add(socket.once('close', () => this.#sockets.delete(socket)));
    this.#isHandshakePaused.set(socket, watchHandshake(socket));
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

  /** Lets {@link drain} wait for a client that reconnects in `delayMs`, because it may have an offline queue. */
  expectReconnect(delayMs: number): void {
    this.#connecting++;
    // The client starts its own timer just after this one.
    setTimeout(() => this.#connecting--, delayMs + 1).unref();
  }

  /**
   * Resolves when the clients have the replies to their commands, except to those that block. Connections that still
   * wait for a reply after `respCloseMs` are destroyed. Never rejects.
   */
  async drain(): Promise<void> {
    const deadlineMs = native.boottimeMs() + limits.respCloseMs;
    this.#isDraining = true;
    for (const socket of this.#sockets) socket.holdWrites();
    for (const socket of this.#sockets) socket.flush();
    const rounds = new Map<MemorySocket, number>();
    while (native.boottimeMs() < deadlineMs && (await this.#advance(rounds)));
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

  /** Waits briefly, and starts the next round of each connection that has finished one. Returns false if all are drained. */
  async #advance(rounds: Map<MemorySocket, number>): Promise<boolean> {
    const idle = [...this.#sockets].filter(
      (socket) => !socket.server?.isWorking && !this.#isHandshakePaused.get(socket)?.(),
    );
    const idleBytes = new Map(idle.map((socket) => [socket, socket.unsentBytes]));
    let isActive = this.#connecting > 0 || idle.length < this.#sockets.size;
    if (isActive) await sleep(1);
    // The client reads its reply in the first turn, and schedules its write for the second one.
    await nextTurn();
    await nextTurn();
    for (const socket of this.#sockets) {
      const round = rounds.get(socket) ?? 1;
      if (!isQuiet(socket, idleBytes.get(socket))) isActive = true;
      else if (socket.unsentBytes > 0 && round < ROUNDS_MAX) {
        rounds.set(socket, round + 1);
        socket.flush();
        isActive = true;
      }
    }
    return isActive || this.#connecting > 0;
  }
}

/** Whether a connection has stayed idle, and its client is not writing a backlog. `bytesBefore` is missing if it was busy. */
function isQuiet({ server, unsentBytes }: MemorySocket, bytesBefore: number | undefined): boolean {
  return bytesBefore !== undefined && !server?.isWorking && unsentBytes - bytesBefore < BACKLOG_PIECE_BYTES;
}

/**
 * Connects a Redis client of the application to the peer of a light client, or to the server of a store on Redis. The
 * relay knows which requests have no reply yet, so `close()` can wait for them.
 *
 * A peer that closes sends {@link GOODBYE_PUSH} after its last reply, if the connection has asked for that. The message proves
 * that the remaining requests had no effect, so the relay sends them to the next peer, and the client notices nothing.
 * Without the message, a write may have run. The relay then closes the client's connection and resends nothing.
 */
import type { Duplex } from 'node:stream';
import { backOff } from '../../base/backoff.ts';
import { logBug } from '../../base/bugs.ts';
import { setImmediate } from '../../base/timers.ts';
import { firstEvent } from '../../base/wait.ts';
import { type BlockingRequest, inspectBlocking, mayBlock } from '../../commands/blocking/blocking-request.ts';
import { native } from '../../native/addon.ts';
import { GOODBYE_PUSH } from '../../resp/codec/goodbye.ts';
import { ReplySplitter } from '../../resp/codec/reply-splitter.ts';
import { MemorySocket, type SocketServer } from '../../resp-server/endpoint/memory-socket.ts';
import { storeCommandOf } from '../../resp-server/reference/requests.ts';
import { SentRequest, Session } from './session.ts';

const GOODBYE_BYTES = Buffer.from(GOODBYE_PUSH);
const ERROR_REPLY = 0x2d;
const PUSH = 0x3e;

/** How a relay reaches the next peer. */
export interface Redial {
  /** Makes one attempt. */
  dial(): Promise<Duplex>;
  /** How long attempts are repeated. */
  readonly timeoutMs: number;
}

/** Takes over `socket`, and returns the stream for the Redis client. */
export function relay(socket: Duplex, redial: Redial): MemorySocket {
  const [clientEnd, ownEnd] = MemorySocket.pair();
  clientEnd.server = new Relay(clientEnd, ownEnd, socket, redial);
  return clientEnd;
}

class Relay implements SocketServer {
  readonly #clientEnd: Duplex;
  readonly #ownEnd: MemorySocket;
  readonly #redial: Redial;
  readonly #session = new Session();
  /** A request has the form of an array reply. */
  readonly #requests = new ReplySplitter();
  /** The requests without a reply, oldest first. A push counts as a reply, so it removes an entry too early. */
  readonly #unanswered: SentRequest[] = [];
  /** `undefined` between two peers, and after the end. */
  #socket: Duplex | undefined;
  /** The number of replies to the requests that restore the session. The client must not receive them. */
  #restoringReplies = 0;
  #hasMoved = false;
  #isEnding = false;

  constructor(clientEnd: Duplex, ownEnd: MemorySocket, socket: Duplex, redial: Redial) {
    this.#clientEnd = clientEnd.on('error', () => {});
    this.#ownEnd = ownEnd;
    this.#redial = redial;
    ownEnd.on('data', (piece: Buffer) => this.#guard(() => this.#forwardRequests(piece)));
    ownEnd.on('drain', () => this.#socket?.resume());
    ownEnd.on('end', () => this.#endRequests());
    ownEnd.on('close', () => this.#socket?.destroy());
    this.#attach(socket);
  }

  get isWorking(): boolean {
    if (!this.#ownEnd.writable) return false;
    if (this.#ownEnd.unsentBytes + this.#ownEnd.writableLength > 0) return true;
    const [next] = this.#unanswered;
    if (next === undefined) return this.#ownEnd.readableLength > 0 || this.#clientEnd.readableLength > 0;
    return this.#session.isInTransaction || blockingOf(next) === undefined;
  }

  /**
   * A peer that sees the end of its input sends the remaining replies before it closes. That covers the further replies
   * to an `UNSUBSCRIBE` of several channels, and an element that a blocked command has just removed. Redis usually does
   * the same, but does not promise it.
   */
  async finish(): Promise<void> {
    if (this.#unanswered.length === 0 && !this.#session.isUnrestorable) this.#socket?.destroy();
    this.#endRequests();
    if (!this.#ownEnd.closed) await firstEvent(this.#ownEnd, 'close');
  }

  #attach(socket: Duplex): void {
    const replies = new ReplySplitter();
    let failure: Error | undefined;
    this.#socket = socket;
    socket.on('data', (piece: Buffer) => this.#guard(() => this.#forwardReplies(replies.split(piece))));
    socket.on('drain', () => this.#ownEnd.resume());
    socket.on('error', (error) => {
      failure = error;
    });
    socket.on('close', () => socket === this.#socket && this.#end(failure));
    if (socket.closed) this.#end();
    socket.resume();
  }

  #forwardRequests(piece: Buffer): void {
    if (this.#isEnding) return;
    const requests = this.#requests.split(piece).map((resp) => new SentRequest(resp));
    const waitAt = this.#hasMoved ? requests.findIndex(isWait) : -1;
    if (waitAt >= 0) requests.length = waitAt;
    for (const request of requests) {
      this.#session.recordSent(request);
      this.#unanswered.push(request);
    }
    const pieces = requests.map(({ resp }) => resp);
    if (pieces.length > 0 && !this.#socket?.write(joined(pieces))) this.#ownEnd.pause();
    if (waitAt >= 0) this.#endRequests();
  }

  #forwardReplies(received: Buffer[]): void {
    const isGoodbye = received.at(-1)?.equals(GOODBYE_BYTES) === true;
    const replies = isGoodbye ? received.slice(0, -1) : received;
    const restoring = replies.splice(0, this.#restoringReplies);
    this.#restoringReplies -= restoring.length;
    if (restoring.some(isError)) {
      this.#end();
      return;
    }
    if (replies.some((reply) => reply[0] === PUSH)) this.#session.recordPush();
    for (const [at, request] of this.#unanswered.splice(0, replies.length).entries())
      this.#session.recordReply(request, isError(replies[at]));
    if (replies.length > 0 && !this.#ownEnd.write(joined(replies))) this.#socket?.pause();
    if (isGoodbye) void this.#moveToNextPeer();
  }

  async #moveToNextPeer(): Promise<void> {
    this.#detach();
    // A resent `XREAD BLOCK` with the id `$` would silently skip the entries that are added during the move.
    const wouldSkipEntries = this.#unanswered.some((request) => blockingOf(request)?.resolveIds);
    const isWaiting = this.#unanswered.some(isWait);
    const restoring = wouldSkipEntries || isWaiting ? undefined : this.#session.restoringRequests();
    const socket = restoring && (await this.#nextSocket());
    if (restoring === undefined || socket === undefined || !this.#isWanted) {
      socket?.destroy();
      this.#end();
      return;
    }
    this.#restoringReplies = restoring.length;
    this.#hasMoved = true;
    this.#attach(socket);
    socket.write(Buffer.concat([...restoring, ...this.#unanswered.map(({ resp }) => resp)]));
    this.#ownEnd.resume();
  }

  get #isWanted(): boolean {
    return !this.#isEnding && !this.#ownEnd.destroyed;
  }

  /** Returns `undefined` if no peer accepts a connection in time. The client then reconnects by its own rules. */
  async #nextSocket(): Promise<Duplex | undefined> {
    const deadlineMs = native.boottimeMs() + this.#redial.timeoutMs;
    for (let failures = 0; this.#isWanted && native.boottimeMs() < deadlineMs; failures++) {
      try {
        return await this.#redial.dial();
      } catch (error) {
        logBug(error);
        await backOff(failures);
      }
    }
    return undefined;
  }

  #detach(): void {
    this.#socket?.removeAllListeners('data').destroy();
    this.#socket = undefined;
  }

  /** Sends no further requests. The replies to the earlier ones still reach the client. */
  #endRequests(): void {
    this.#isEnding = true;
    if (this.#socket === undefined) this.#end();
    else if (this.#socket.writable) this.#socket.end();
  }

  /** Closes the client's connection after the replies that have arrived. */
  #end(failure?: Error): void {
    this.#isEnding = true;
    this.#detach();
    if (failure !== undefined) setImmediate(() => this.#ownEnd.failAfterWrites(failure));
    else this.#ownEnd.resume().end();
  }

  /** Bytes that are not RESP must end only this connection, not the process. */
  #guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      logBug(error);
      this.#end(error as Error);
    }
  }
}

/**
 * A peer answers `WAIT` and `WAITAOF` for its own position in the log. That can be before the writes that the client has sent to
 * the previous peer. So these commands close a connection that has moved, instead of confirming writes that they have not checked.
 */
function isWait({ name }: SentRequest): boolean {
  return name === 'WAIT' || name === 'WAITAOF';
}

function blockingOf(request: SentRequest): BlockingRequest | undefined {
  const command = storeCommandOf(request.name);
  return command && mayBlock(command) ? inspectBlocking({ argv: request.decode(), command }) : undefined;
}

/** Like `Buffer.concat`, but does not copy a single piece. */
function joined(pieces: Buffer[]): Buffer {
  return pieces.length === 1 && pieces[0] ? pieces[0] : Buffer.concat(pieces);
}

function isError(reply: Buffer | undefined): boolean {
  return reply?.[0] === ERROR_REPLY;
}

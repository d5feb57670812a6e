/**
 * The connection of a Redis client. Requests run as they arrive, and replies are sent in the order of the requests. If a
 * client has too many pending requests or does not read its replies, its further requests wait.
 */

import type { Duplex } from 'node:stream';
import type { HoldfastError } from '../../base/errors.ts';
import { stopwatchMs } from '../../base/histogram.ts';
import { keptArguments } from '../../base/kept-bytes.ts';
import { limits } from '../../base/limits.ts';
import { clearTimeout, setImmediate, setTimeout } from '../../base/timers.ts';
import { firstEvent } from '../../base/wait.ts';
import { type Encoded, native } from '../../native/addon.ts';
import { descriptorOf, unwrittenBytesOf, writeText } from '../../net/socket-io.ts';
import * as encode from '../../resp/codec/encode.ts';
import { ProtocolError } from '../../resp/codec/protocol-error.ts';
import { RequestParser } from '../../resp/codec/request-parser.ts';
import type { ClientConnection, Overtakes } from '../client.ts';
import type { Dispatcher } from './dispatcher.ts';

/** The replies to a request or a pipeline that cannot be sent yet. `undefined` until they have run. */
interface PendingReply {
  replies: readonly Encoded[] | undefined;
  readonly count: number;
  /** The request. Empty for a pipeline or a message. */
  argv: readonly Buffer[];
}

/** Input that is read behind a deferred request. With one more piece, it is still within the limit for every client. */
const READ_AHEAD_BYTES = limits.respSmallInputBytes / 2;

const sizeOf = (argv: readonly Buffer[]): number => argv.reduce((sum, { length }) => sum + length, 0);

/** No limit counts the bytes of a request that has run, so a large one is not kept until its reply is sent. */
const unlessLarge = (argv: readonly Buffer[]) => (sizeOf(argv) > limits.respLineBytesMax ? [] : argv);

/** The events of a {@link Connection}. */
export interface ConnectionEvents {
  /** The client has sent something. */
  onInput(bytes: number): void;
  /** The connection has written to the socket. */
  onOutput(bytes: number): void;
  /** Called when received requests cannot run yet. May destroy the connection. */
  checkInput(): void;
  /** Called before a message is added to the output. May destroy the connection. */
  checkPush(): void;
  /** The socket is closed. */
  onClosed(): void;
}

/** Reads the requests of a client, and sends the replies. */
export class Connection implements ClientConnection {
  readonly #socket: Duplex;
  readonly #dispatcher: Dispatcher;
  readonly #events: ConnectionEvents;
  readonly #parser = new RequestParser();
  /** The replies that are not sent yet, from index `#first` on. */
  #replies: PendingReply[] = [];
  #first = 0;
  /** Number of the requests of these replies. */
  #pendingCount = 0;
  /** Bytes of the requests without a reply. */
  #requestBytes = 0;
  /** Bytes of the replies that wait for an earlier one. */
  #waitingBytes = 0;
  /** Bytes that an in-process client has written, and that have not arrived yet. */
  #inTransitBytes = 0;
  /** A request that can only run after the pending ones. */
  #deferred: Buffer[] | undefined;
  /** Whether the input continues with a pipeline that can only run after the pending requests. */
  #hasDeferredPipeline = false;
  #output = '';
  /** Whether the client has closed its side of the connection. */
  #inputEnd = false;
  /** No further requests are accepted. The socket is closed after the last reply. */
  #ended = false;
  /** Whether the client is told to resend its requests without a reply. Wrong after `SHUTDOWN`, which runs but has no reply. */
  #invitesResend = false;
  #advancing = false;
  /** Bytes of the requests that have run without a break for other connections. */
  #turnBytes = 0;
  /** Whether further requests wait for the next turn of the event loop. */
  #isYielding = false;
  /** Bytes that were ever passed to the socket. */
  #writtenBytes = 0;
  readonly #closeListeners: (() => void)[] = [];
  #linger: NodeJS.Timeout | undefined;

  constructor(socket: Duplex, dispatcher: Dispatcher, events: ConnectionEvents) {
    this.#socket = socket;
    this.#dispatcher = dispatcher;
    this.#events = events;
    dispatcher.waits.onReply = (head, reply) => this.#sendApart(head, reply);
    socket.on('data', (piece: Buffer) => this.#receive(piece));
    socket.on('drain', () => this.#advance());
    socket.on('end', () => this.#inputEnded());
    socket.on('finish', () => this.#finished());
    // 'close' follows later. Until then, a blocked client could still be served.
    socket.on('error', () => this.destroy());
    socket.on('close', () => this.#closed());
  }

  /** Accepts no further requests. Resolves when the replies are sent and the socket is closed. */
  close(error: HoldfastError): Promise<void> {
    return new Promise((resolve) => {
      this.onClose(resolve);
      this.#deferred = undefined;
      this.#invitesResend ||= !this.#ended;
      this.#ended = true;
      this.#dispatcher.stopWaiting(error);
      this.#advance();
    });
  }

  /** Replies with `error` to the requests that are still running. Call it only after {@link close}. */
  failPending(error: HoldfastError): void {
    for (const pending of this.#replies) {
      if (pending.replies !== undefined) continue;
      const failures = encode.failure(error).repeat(pending.count);
      pending.replies = [failures];
      this.#waitingBytes += failures.length;
    }
    this.#advance();
  }

  /** Ends the subscriptions and waits of the client without a message to it. The socket stays open. */
  abandon(): void {
    this.#dispatcher.leave();
  }

  /** Runs the requests that have arrived at once, instead of in a later turn of the event loop. */
  runReceived(): void {
    this.#advance();
    // Each read emits `data`, even while the socket is paused.
    while (this.#socket.read() !== null);
  }

  /** Called with each piece as an in-process client writes it. */
  willReceive(piece: Buffer): void {
    if (this.#ended) return;
    this.#inTransitBytes += piece.length;
    this.#dispatcher.announceInTransit(piece);
  }

  get outputBytes(): number {
    return this.#socket.writableLength + this.#output.length + this.#waitingBytes;
  }

  get outputProgress(): number {
    return this.#writtenBytes - this.#socket.writableLength - unwrittenBytesOf(this.#socket);
  }

  get isBusy(): boolean {
    return this.#pendingCount > 0 || this.#deferred !== undefined || this.#hasWaits;
  }

  get awaitsLog(): boolean {
    return this.#dispatcher.awaitsLog;
  }

  /** Whether a request has no reply yet, excluding blocked commands. */
  get isWorking(): boolean {
    if (this.#socket.destroyed || this.#dispatcher.awaitsClients) return false;
    return this.isBusy || this.#isYielding || this.#socket.readableLength > 0 || this.outputBytes > 0;
  }

  get inputBytes(): number {
    return this.#parser.bufferedBytes;
  }

  get isEnded(): boolean {
    return this.#ended;
  }

  get descriptor(): number {
    return descriptorOf(this.#socket);
  }

  push(message: Encoded, overtakes?: Overtakes): void {
    if (!this.#ended) this.#events.checkPush();
    if (this.#ended) return;
    if (!this.#dispatcher.blocked) this.#addReply(message, [], overtakes && this.#placeBefore(overtakes));
    else if (this.#pendingCount === 1) this.#send(message);
    // The blocked command is the last one. A message passes it, but not the confirmation of an earlier `SUBSCRIBE`.
    else this.#addReply(message, [], this.#replies.length - 1);
    this.#advanceSoon();
  }

  pushAround(message: Encoded): void {
    const waitingBytes = this.#waitingBytes;
    this.push(message);
    if (this.#waitingBytes > waitingBytes) this.#sendApart('', message);
  }

  /** Returns the position in `#replies` after the last one that a message has to follow. */
  #placeBefore(overtakes: Overtakes): number {
    return this.#replies.findLastIndex(({ argv }) => argv.length === 0 || !overtakes(argv)) + 1;
  }

  async drained(): Promise<void> {
    if (this.#socket.writableNeedDrain) await firstEvent(this.#socket, 'drain', 'close');
  }

  resume(): void {
    this.#advanceSoon();
  }

  end({ invitesResend = false } = {}): void {
    this.#invitesResend = invitesResend && (this.#invitesResend || !this.#ended);
    this.#deferred = undefined;
    this.#ended = true;
    this.#dispatcher.leave();
    this.#advanceSoon();
  }

  onClose(listener: () => void): void {
    if (this.#socket.closed) listener();
    else this.#closeListeners.push(listener);
  }

  hasGone(): boolean {
    const { descriptor } = this;
    if (descriptor < 0 ? this.#socket.readable : !native.isDisconnected(descriptor)) return false;
    this.#inputEnd = true;
    this.#leaveIfGone();
    return true;
  }

  destroy(): void {
    this.end();
    this.#socket.destroy();
  }

  get #hasDeferred(): boolean {
    return this.#deferred !== undefined || this.#hasDeferredPipeline;
  }

  get #hasWaits(): boolean {
    return this.#dispatcher.waits.size > 0;
  }

  get #mayAccept(): boolean {
    return (
      !this.#ended &&
      !this.#isYielding &&
      this.#pendingCount < limits.respPendingMax &&
      this.#requestBytes < limits.respPendingBytesMax &&
      !this.#isOutputFull
    );
  }

  /** The limit also ends a turn of the event loop, so a client without a password cannot delay the others for long. */
  get #isOutputFull(): boolean {
    const { outputBytes } = this;
    if (outputBytes < limits.respAnonymousOutputBytesMax) return false;
    return outputBytes >= limits.respOutputBytesMax || this.#dispatcher.isAnonymous;
  }

  #receive(piece: Buffer): void {
    if (this.#ended) return;
    this.#inTransitBytes = Math.max(0, this.#inTransitBytes - piece.length);
    this.#events.onInput(piece.length);
    this.#parser.push(piece);
    this.#dispatcher.stall.received(piece.length);
    this.#advance();
    this.#announceWrites(piece);
    if (this.inputBytes > 0) this.#events.checkInput();
  }

  /** Passes on the requests of `piece` that have to wait. Those that have started already have their intents. */
  #announceWrites(piece: Buffer): void {
    if (!this.#hasDeferred) return;
    const waiting = piece.subarray(Math.max(0, piece.length - this.inputBytes));
    this.#dispatcher.announceWrites((waiting.length < piece.length && this.#deferred) || [], waiting);
  }

  /** Runs the requests that can run now, and sends the replies that are ready. */
  #advance(): void {
    this.#advancing = false;
    if (this.#socket.destroyed) return;
    try {
      this.#exchange();
    } catch (thrown) {
      // For example, the replies do not fit into memory. The client could not match later ones to its requests.
      if (this.#ended) this.destroy();
      else this.#addReply(encode.failure(thrown), []);
      this.end();
    }
  }

  #exchange(): void {
    // Sending replies can allow more requests, and some of them have replies at once.
    this.#sendAll();
    this.#acceptAll();
    const wasFull = this.#isOutputFull;
    this.#sendAll();
    if (this.#socket.writableCorked > 0) this.#socket.uncork();
    // If the socket has taken all output at once, there is no 'drain'.
    if (wasFull && this.#mayAccept) this.#yield();
    if (this.#mayRead) this.#socket.resume();
    else this.#socket.pause();
  }

  /** Lets the other connections run before the next request. */
  #yield(): void {
    this.#isYielding = true;
    setImmediate(() => {
      this.#isYielding = false;
      this.#turnBytes = 0;
      this.#advance();
    });
  }

  /**
   * The socket only pauses for waits that the store ends by itself, such as that for the log. This slows down a bulk
   * load to the speed of the store.
   *
   * It must not pause if the wait depends on a client. A synchronous client writes its whole pipeline before it reads a
   * reply, or before it pushes the element that its `BLPOP` waits for. If its write blocked, each side would wait for
   * the other one forever. So the input is kept as bytes, up to the limit of `checkInput`.
   */
  get #mayRead(): boolean {
    if (this.#ended || this.#dispatcher.awaitsClients) return true;
    if (this.#isOutputFull && this.#socket.writableLength > 0) return true;
    // Requests that arrive behind a deferred one must start in the same turn as it. If they stayed in the socket, each
    // piece with a read and a write would wait for the commit of the previous piece.
    if (this.#mayAccept && (!this.#hasDeferred || this.inputBytes < READ_AHEAD_BYTES)) return true;
    return this.#dispatcher.readsBacklog;
  }

  /** As in Redis, this ends the wait of a blocked client. Its later requests do not run. */
  #inputEnded(): void {
    this.#inputEnd = true;
    this.#leaveIfGone();
    this.#advance();
  }

  #leaveIfGone(): void {
    if (this.#inputEnd && (this.#dispatcher.blocked || this.#hasWaits)) this.end();
  }

  /** Runs one request or pipeline. Returns false if the input has no complete one, or if it has to wait. */
  #acceptNext(): boolean {
    if (this.#deferred === undefined && this.#acceptPipeline()) return !this.#hasDeferredPipeline;
    const argv = this.#deferred ?? this.#nextRequest();
    if (argv === undefined) return false;
    if (argv.length === 0) return true;
    const reply = this.#dispatcher.dispatch(argv);
    this.#deferred = reply === undefined ? argv : undefined;
    if (reply === undefined) return false;
    if (this.#dispatcher.blocked) detachFromInput(argv);
    this.#addReply(reply, argv);
    if (this.#dispatcher.ended) this.#ended = true;
    // If the client had already closed its side, a blocking command makes a single attempt and does not wait.
    this.#leaveIfGone();
    return true;
  }

  #acceptAll(): void {
    // A socket can deliver many pieces in one turn. For a client without a password, they count together.
    if (!this.#dispatcher.isAnonymous) this.#turnBytes = 0;
    for (let hasRun = true; hasRun && this.#mayAccept;) {
      const unreadBytes = this.inputBytes;
      hasRun = this.#acceptNext();
      this.#turnBytes += unreadBytes - this.inputBytes;
      const turnBytesMax = this.#dispatcher.isAnonymous
        ? limits.respAnonymousTurnBytes
        : limits.respTurnBytes;
      if (this.#turnBytes >= turnBytesMax) this.#yield();
    }
    if (this.#deferred === undefined && this.inputBytes + this.#inTransitBytes === 0)
      this.#dispatcher.inputStarted();
    // If more requests could run, the remaining bytes are an incomplete request.
    if (this.#inputEnd && !this.#hasDeferred && this.#mayAccept) this.#ended = true;
  }

  /** Returns false if the next request is not part of a pipeline. */
  #acceptPipeline(): boolean {
    const pipeline = this.#parser.offer(this.#dispatcher.startPipeline);
    this.#hasDeferredPipeline = pipeline !== undefined && pipeline.replies === undefined;
    if (pipeline === undefined) return false;
    const { replies, count, bytes } = pipeline;
    if (replies instanceof Promise) this.#addPromise(replies, count, bytes, []);
    else if (replies !== undefined) this.#addReply(replies, []);
    return true;
  }

  #nextRequest(): Buffer[] | undefined {
    try {
      return this.#parser.next(this.#dispatcher.isAnonymous);
    } catch (thrown) {
      if (!(thrown instanceof ProtocolError)) throw thrown;
      this.#ended = true;
      this.#dispatcher.waits.cancel();
      this.#addReply(encode.error(`ERR ${thrown.message}`), []);
      return undefined;
    }
  }

  /** Sends a reply, or adds it to `#replies` if earlier ones are missing. */
  #addReply(reply: Encoded | Promise<Encoded>, argv: readonly Buffer[], at = this.#replies.length): void {
    if (reply instanceof Promise) {
      this.#addPromise(reply, 1, sizeOf(argv), argv);
    } else if (this.#pendingCount === 0) this.#send(reply);
    else {
      this.#replies.splice(at, 0, { replies: [reply], count: 1, argv: unlessLarge(argv) });
      this.#pendingCount++;
      this.#waitingBytes += reply.length;
    }
  }

  #addPromise(
    promise: Promise<Encoded | Encoded[]>,
    count: number,
    requestBytes: number,
    argv: readonly Buffer[],
  ): void {
    const pending: PendingReply = { replies: undefined, count, argv };
    this.#replies.push(pending);
    this.#pendingCount += count;
    this.#requestBytes += requestBytes;
    const startedAtMs = stopwatchMs();
    void promise.then((value) => {
      pending.replies = Array.isArray(value) ? value : [value];
      this.#dispatcher.stall.settled(pending.replies.at(-1) ?? '', startedAtMs);
      for (const reply of pending.replies) this.#waitingBytes += reply.length;
      this.#requestBytes -= requestBytes;
      pending.argv = unlessLarge(argv);
      this.#advanceSoon();
    });
  }

  /** Combines the replies of a turn of the event loop. */
  #advanceSoon(): void {
    if (this.#advancing) return;
    this.#advancing = true;
    // `queueMicrotask` would create an AsyncResource for each reply.
    void Promise.resolve().then(() => this.#advance());
  }

  #sendAll(): void {
    for (;;) {
      const pending = this.#replies[this.#first];
      if (pending?.replies === undefined) break;
      for (const reply of pending.replies) {
        this.#waitingBytes -= reply.length;
        this.#send(reply);
      }
      // The entry stays in `#replies` for a while, and must not keep the memory.
      pending.replies = [];
      pending.argv = [];
      this.#pendingCount -= pending.count;
      this.#first++;
    }
    if (this.#first > (this.#pendingCount === 0 ? 0 : limits.respPendingMax)) {
      this.#replies.splice(0, this.#first);
      this.#first = 0;
    }
    this.#sendText();
    if (this.#ended && this.#pendingCount === 0 && !this.#hasWaits && !this.#socket.writableEnded) {
      this.#socket.end(this.#invitesResend ? this.#dispatcher.farewell : '', 'latin1');
    }
  }

  /**
   * Called after the last reply. Closing the socket at once could discard replies that the client has not read yet. The
   * timer is for clients that do not close their side. A light client gets longer, because a busy application would
   * otherwise miss the goodbye, and could not resend its requests.
   */
  #finished(): void {
    const hasSaidGoodbye = this.#invitesResend && this.#dispatcher.farewell !== '';
    const lingerMs = hasSaidGoodbye ? limits.respCloseMs : limits.respLingerMs;
    this.#linger = setTimeout(() => this.#socket.destroy(), lingerMs);
  }

  /** Sends a reply that does not belong to the order of the requests. */
  #sendApart(head: string, reply: Encoded): void {
    if (this.#socket.writable) {
      this.#send(head);
      this.#send(reply);
    }
    this.#advanceSoon();
  }

  #send(reply: Encoded): void {
    if (typeof reply === 'string') {
      // Many replies can become ready together, and the length of a string is limited.
      if (this.#output.length + reply.length > limits.respOutputBytesMax) this.#sendText();
      this.#output += reply;
      return;
    }
    // `#exchange` writes all Buffers with one system call.
    if (this.#socket.writableCorked === 0) this.#socket.cork();
    this.#sendText();
    this.#countOutput(reply.length);
    this.#socket.write(reply);
  }

  #sendText(): void {
    if (this.#output === '') return;
    this.#countOutput(this.#output.length);
    writeText(this.#socket, this.#output);
    this.#output = '';
  }

  #countOutput(bytes: number): void {
    this.#writtenBytes += bytes;
    this.#events.onOutput(bytes);
  }

  #closed(): void {
    clearTimeout(this.#linger);
    this.#ended = true;
    this.#parser.discard();
    this.#replies = [];
    this.#first = 0;
    this.#deferred = undefined;
    this.#dispatcher.leave();
    for (const listener of this.#closeListeners.splice(0)) listener();
    this.#events.onClosed();
  }
}

/** Replaces the arguments of a blocked request by copies. It changes the array, to which several waiting steps refer. */
function detachFromInput(argv: Buffer[]): void {
  for (const [at, copy] of keptArguments<never>(argv).entries()) argv[at] = copy;
}

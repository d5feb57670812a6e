import { AsyncResource } from 'node:async_hooks';
import { Duplex } from 'node:stream';
import { detached } from '../../base/async-context.ts';
import { stopwatchMs } from '../../base/histogram.ts';
import { nextTick, setImmediate } from '../../base/timers.ts';

/** Unread bytes above which the other end waits. */
const BUFFERED_BYTES_MAX = 64 * 1024;
/**
 * A client parses what it receives synchronously. So after this many bytes and this much time, the server's end lets the
 * event loop turn, as a real socket would.
 */
const TURN = { bytes: 2 * BUFFERED_BYTES_MAX, ms: 5 } as const;

type Defer = (work: () => void) => void;

/**
 * Returns a function like `setImmediate` whose callbacks run without microtasks between them.
 *
 * Writes leave for the log in a microtask. With an immediate for each connection, the first connection's write would
 * start a sync by itself, and the other connections would have to wait for a second one.
 */
export function sharedImmediate(): Defer {
  const due: (() => void)[] = [];
  const runAll = (): void => {
    // Each callback has its own tick, so that an exception does not skip the others.
    for (const work of due.splice(0)) nextTick(work);
  };
  return (work) => {
    if (due.push(work) === 1) setImmediate(runAll);
  };
}

/** The code that serves a connection, as the client's end of the connection sees it. */
export interface SocketServer {
  /** Whether a request has no reply yet, excluding blocked commands. */
  readonly isWorking: boolean;
  /** Closes the connection after its last reply. Missing if the server of the store does that itself. */
  finish?(): Promise<void>;
  /** Called with each piece as the client writes it. The piece itself arrives at the end of the turn. */
  willReceive?(piece: Buffer): void;
}

/**
 * One end of a connection within one thread. Like a real socket, it has backpressure, can be half closed, and emits its events
 * in the async context in which it was created.
 */
export class MemorySocket extends Duplex {
  /** Set on the end of a client. */
  server: SocketServer | undefined;
  /** Called with each piece that is written to this end. */
  onWrite: ((piece: Buffer) => void) | undefined;
  readonly #defer: Defer;
  readonly #context = new AsyncResource('holdfast.MemorySocket');
  #other: MemorySocket = this;
  /** Written pieces that the other end has not received. */
  #unsent: Buffer[] = [];
  #unsentBytes = 0;
  /** Whether the other end has to read before it can receive more. */
  #isOtherFull = false;
  /** The callback of a write that waits for capacity. */
  #onCapacity: (() => void) | undefined;
  #isHolding = false;
  /** The bytes that the server's end has delivered since it last yielded, and when it resumed. */
  #turnBytes = 0;
  #resumedAtMs = 0;
  #isYielding = false;

  /** Returns the ends of a client and a server. The server works for all clients, so only the client's end belongs to the caller. */
  static pair(atEndOfTurn: Defer = setImmediate): readonly [client: MemorySocket, server: MemorySocket] {
    // Requests wait for the end of the turn. Otherwise a loop of commands would starve timers and I/O.
    const client = new MemorySocket(atEndOfTurn, false);
    const server = detached(() => new MemorySocket(nextTick, true));
    client.#other = server;
    server.#other = client;
    return [client, server];
  }

  private constructor(defer: Defer, allowHalfOpen: boolean) {
    super({ allowHalfOpen, highWaterMark: BUFFERED_BYTES_MAX });
    this.#defer = defer;
  }

  override emit(event: string | symbol, ...args: unknown[]): boolean {
    return this.#context.runInAsyncScope(super.emit, this, event, ...args);
  }

  override _write(piece: Buffer, _: BufferEncoding, done: () => void): void {
    this.onWrite?.(piece);
    this.server?.willReceive?.(piece);
    if (this.#unsent.push(piece) === 1) this.#defer(this.#deliver);
    this.#unsentBytes += piece.length;
    this.#onCapacity = done;
    this.#continueWriting();
    // The write has to wait, and the other end will complete it.
    if (this.#onCapacity === done) this.#onCapacity = () => this.#context.runInAsyncScope(done);
  }

  override _read(): void {
    this.#other.#isOtherFull = false;
    this.#other.#continueWriting();
  }

  override _final(done: () => void): void {
    this.#defer(() => {
      this.flush();
      this.#other.push(null);
      done();
    });
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // After a regular end, the other side may still have bytes to read.
    if (!this.writableFinished || !this.readableEnded) this.#other.destroy();
    // A write that waits for capacity must end, because a stream that wraps this one would queue all later writes after it.
    const waiting = this.#onCapacity;
    this.#onCapacity = undefined;
    waiting?.();
    done(error);
  }

  /** The number of written bytes that the other end has not received. */
  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  /** From now on, accepts writes without backpressure, and keeps them until {@link flush} is called. */
  holdWrites(): void {
    this.#isHolding = true;
    this.#continueWriting();
  }

  /** Undoes {@link holdWrites}. */
  releaseWrites(): void {
    this.#isHolding = false;
    this.#defer(() => this.flush());
  }

  readonly #deliver = (): void => {
    if (this.destroyed || this.#isHolding || this.#isYielding || this.#unsent.length === 0) return;
    // The server limits its own work per turn, so requests are not split. Nor are replies while the store closes, which
    // has a deadline. During that time, `InProcessClients` holds the client's writes.
    if (this.#defer !== nextTick || this.#other.#isHolding) this.flush();
    else if (this.#turnBytes >= TURN.bytes && stopwatchMs() - this.#resumedAtMs >= TURN.ms) this.#yield();
    else this.#deliverPiece();
  };

  #yield(): void {
    this.#isYielding = true;
    setImmediate(() => {
      this.#isYielding = false;
      this.#turnBytes = 0;
      this.#resumedAtMs = stopwatchMs();
      this.#deliver();
    });
  }

  #deliverPiece(): void {
    // The client gets a copy, because it may keep or change the bytes.
    const piece = Buffer.concat(this.#unsent, Math.min(this.#unsentBytes, TURN.bytes));
    const restBytes = this.#unsentBytes - piece.length;
    // Backpressure keeps all writes but the last one below `BUFFERED_BYTES_MAX` in total, so the rest is part of that one.
    this.#unsent = restBytes === 0 ? [] : [(this.#unsent.at(-1) as Buffer).subarray(-restBytes)];
    if (restBytes > 0) this.#defer(this.#deliver);
    this.#turnBytes += piece.length;
    this.#push(piece);
  }

  /** Delivers the written bytes to the other end immediately. */
  flush(): void {
    if (this.#unsent.length > 0) this.#push(Buffer.concat(this.#unsent.splice(0)));
  }

  /** Delivers everything that was written, and then destroys the other end with `error`. A paused reader loses it. */
  failAfterWrites(error: Error): void {
    try {
      // Without backpressure, the stream passes on the writes that it has queued.
      this.holdWrites();
      this.flush();
    } finally {
      this.#other.destroy(error);
    }
  }

  #push(bytes: Buffer): void {
    this.#unsentBytes -= bytes.length;
    try {
      if (!this.#other.destroyed) this.#isOtherFull = !this.#other.#receive(bytes);
    } finally {
      // A listener of the application may have thrown.
      this.#continueWriting();
    }
  }

  /** Like `push`, which would schedule a tick for each piece, and would keep some pieces until then. */
  #receive(bytes: Buffer): boolean {
    const isTaken = this.readableFlowing && this.readableLength === 0 && this.readableEncoding === null;
    return (isTaken && this.emit('data', bytes)) || this.push(bytes);
  }

  #continueWriting(): void {
    if (!this.#isHolding && (this.#isOtherFull || this.#unsentBytes >= BUFFERED_BYTES_MAX)) return;
    const done = this.#onCapacity;
    this.#onCapacity = undefined;
    done?.();
  }

  // Redis clients call these methods of `net.Socket`. Without a network, they have no effect.
  readonly setNoDelay = (): this => this;
  readonly setKeepAlive = (): this => this;
  readonly setTimeout = (): this => this;
  readonly ref = (): this => this;
  readonly unref = (): this => this;
}

import { Duplex } from 'node:stream';
import { nextTick, setImmediate } from '../../base/timers.js';

/** Unread bytes above which the other end waits. */
const BUFFERED_BYTES_MAX = 64 * 1024;

/** One end of a connection within one thread. It has backpressure, and can be half closed, as a socket. */
export class MemorySocket extends Duplex {
  readonly #defer: (work: () => void) => void;
  #other: MemorySocket = this;
  /** Written pieces that the other end has not received. */
  #unsent: Buffer[] = [];
  #unsentBytes = 0;
  /** Whether the other end has to read before it can receive more. */
  #isOtherFull = false;
  /** The callback of a write that waits for capacity. */
  #onCapacity: (() => void) | undefined;

  /** Returns the ends of a client and a server. */
  static pair(): readonly [client: MemorySocket, server: MemorySocket] {
    // Requests wait for the end of the turn. Otherwise a loop of commands would starve timers and I/O.
    const client = new MemorySocket(setImmediate, false);
    const server = new MemorySocket(nextTick, true);
    client.#other = server;
    server.#other = client;
    return [client, server];
  }

  private constructor(defer: (work: () => void) => void, allowHalfOpen: boolean) {
    super({ allowHalfOpen, highWaterMark: BUFFERED_BYTES_MAX });
    this.#defer = defer;
  }

  override _write(piece: Buffer, _: BufferEncoding, done: () => void): void {
    if (this.#unsent.push(piece) === 1) this.#defer(() => this.#send());
    this.#unsentBytes += piece.length;
    this.#onCapacity = done;
    this.#continueWriting();
  }

  override _read(): void {
    this.#other.#isOtherFull = false;
    this.#other.#continueWriting();
  }

  override _final(done: () => void): void {
    this.#defer(() => {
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

  #send(): void {
    const bytes = Buffer.concat(this.#unsent);
    this.#unsent = [];
    this.#unsentBytes = 0;
    try {
      if (!this.#other.destroyed) this.#isOtherFull = !this.#other.push(bytes);
    } finally {
      // A listener of the application may have thrown.
      this.#continueWriting();
    }
  }

  #continueWriting(): void {
    if (this.#isOtherFull || this.#unsentBytes >= BUFFERED_BYTES_MAX) return;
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

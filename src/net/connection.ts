import type { Socket } from 'node:net';
import { type HoldfastError, isProtocolError, protocolError } from '../base/errors.ts';
import { clearTimeout, nextTick, performance, setTimeout } from '../base/timers.ts';
import { firstEvent } from '../base/wait.ts';
import { encodeFrame, type Frame, FrameDecoder, FrameKind, type FrameTaker, noShard } from './codec/frame.ts';
import { copyOf, withSharedReadBuffer, writeAtOnce, writeStart } from './socket-io.ts';
import { socketError } from './tls.ts';

/** Receives the frames and events of a connection. */
export interface ConnectionOwner {
  /** Handles a frame. A thrown `PROTOCOL` error ends the connection. */
  frame(frame: Frame): void;
  /** Is offered the received bytes first, so that the frames of the log need no objects. */
  readonly take?: FrameTaker | undefined;
  /** Called once. `error` is the reason, or undefined if the other side closed the connection normally. */
  closed(error: HoldfastError | undefined): void;
}

const pingFrame = encodeFrame(FrameKind.ping, noShard, Buffer.alloc(0));

/** A TCP connection that carries frames. It ends when the other side closes it or sends malformed data. */
export class Connection {
  /** Describes the other side in errors. */
  label: string;
  bytesReceived = 0;
  readonly #socket: Socket;
  readonly #decoder: FrameDecoder;
  #owner: ConnectionOwner;
  #closed = false;
  /** The frames that wait for `#flush`, their callbacks, and their size. */
  #unsent: Uint8Array[] = [];
  #callbacks: ((() => void) | undefined)[] = [];
  #unsentBytes = 0;
  #queuedBytes = 0;
  #receivedAt = performance.now();
  #sentAt = 0;

  constructor(socket: Socket, label: string, frameBytesMax: number, owner: ConnectionOwner) {
    this.label = label;
    this.#socket = socket;
    this.#owner = owner;
    this.#decoder = new FrameDecoder(frameBytesMax);
    withSharedReadBuffer(socket, (bytes, length) => this.#receiveInPlace(bytes, length));
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    // 'end' arrives as soon as the other process has died. 'close' would also wait for queued data.
    socket.on('end', () => this.#end(undefined));
    socket.on('close', () => this.#end(undefined));
    socket.on('error', (error) => this.#end(socketError(socket, error, this.label)));
  }

  /** The size of the frames that the system has not taken completely. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** The IP address of the other side. Undefined for a Unix domain socket. */
  get remoteHost(): string | undefined {
    // A listener on `::` reports IPv4 addresses in their IPv6 form.
    return this.#socket.remoteAddress?.replace(/^::ffff:(?=[\d.]+$)/, '');
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Passes the connection to another owner and changes the size limit of frames. */
  setOwner(owner: ConnectionOwner, label: string, frameBytesMax: number): void {
    this.#owner = owner;
    this.label = label;
    this.#decoder.allow(frameBytesMax);
  }

  /**
   * Queues a frame. The caller must not change its bytes afterwards. Frames queued in the same turn of the
   * event loop are written together. `done` is called when the frame is written or lost.
   */
  send(frame: Uint8Array, done?: () => void): void {
    if (this.#closed) {
      done?.();
      return;
    }
    if (this.#unsent.push(frame) === 1) nextTick(this.#flush);
    this.#callbacks.push(done);
    this.#unsentBytes += frame.length;
    this.#queuedBytes += frame.length;
  }

  /**
   * Writes the frames in the first `length` of `bytes` now, if nothing is queued before them. Returns whether the system is
   * known to have taken all. Otherwise a copy of the rest counts as queued until `done` is called.
   */
  sendNow(bytes: Buffer, length: number, done: () => void): boolean {
    if (this.#queuedBytes > 0 || this.#closed) {
      this.send(copyOf(bytes, 0, length), done);
      return false;
    }
    const written = writeStart(this.#socket, bytes, length);
    if (written === length) return true;
    // With TLS, the stream gets all bytes. It encrypts and sends them during this call, so that the other side can work
    // in parallel with the caller (rule R4).
    const rest = copyOf(bytes, written, length);
    this.#queuedBytes += rest.length;
    this.#socket.write(rest, () => this.#written(rest.length, [done]));
    return false;
  }

  /** Writes the queued frames with one system call. Only what the system does not accept at once goes to the stream. */
  readonly #flush = (): void => {
    const frames = this.#unsent;
    const callbacks = this.#callbacks;
    const bytes = this.#unsentBytes;
    if (frames.length === 0) return;
    this.#unsent = [];
    this.#callbacks = [];
    this.#unsentBytes = 0;
    this.#sentAt = performance.now();
    const written = this.#socket.destroyed ? bytes : writeAtOnce(this.#socket, frames);
    if (written === bytes) this.#written(bytes, callbacks);
    else this.#writeRest(frames, written, () => this.#written(bytes, callbacks));
  };

  #writeRest(frames: readonly Uint8Array[], written: number, done: () => void): void {
    let skipped = written;
    this.#socket.cork();
    for (const [at, frame] of frames.entries()) {
      if (skipped < frame.length)
        this.#socket.write(frame.subarray(skipped), at === frames.length - 1 ? done : undefined);
      skipped = Math.max(0, skipped - frame.length);
    }
    this.#socket.uncork();
  }

  #written(bytes: number, callbacks: readonly ((() => void) | undefined)[]): void {
    this.#queuedBytes -= bytes;
    for (const done of callbacks) done?.();
  }

  /** Sends a ping if nothing was sent for `idleMs`. */
  pingIfIdle(idleMs: number): void {
    if (performance.now() - this.#sentAt >= idleMs) this.send(pingFrame);
  }

  /** Milliseconds since data was last received. */
  get silentMs(): number {
    return performance.now() - this.#receivedAt;
  }

  /** Closes the connection now and informs the owner. */
  destroy(error?: HoldfastError): void {
    this.#end(error);
  }

  /**
   * Sends a last frame and closes the connection without informing the owner. Resolves when the socket is
   * closed, after `waitMs` at the latest.
   */
  async closeWith(last: Uint8Array, waitMs: number): Promise<void> {
    if (this.#closed) return;
    this.send(last);
    this.#closed = true;
    this.#flush();
    const socket = this.#socket;
    const timer = setTimeout(() => socket.destroy(), waitMs);
    socket.destroySoon();
    await firstEvent(socket, 'close');
    clearTimeout(timer);
  }

  #receiveInPlace(bytes: Buffer, length: number): number {
    if (this.#closed) return length;
    const start = this.#decoder.isBetweenFrames ? 0 : this.#continueFrame(bytes.subarray(0, length));
    const end = start < length ? this.#take(bytes, start, length) : start;
    if (end > 0) this.#receivedAt = performance.now();
    this.bytesReceived += end;
    return end;
  }

  #continueFrame(chunk: Buffer): number {
    return this.#decode(() => this.#decoder.continueFrame(chunk, this.#deliver, this.#take)) ?? chunk.length;
  }

  #receive(chunk: Buffer): void {
    if (this.#closed) return;
    this.#receivedAt = performance.now();
    this.bytesReceived += chunk.length;
    this.#decode(() => this.#decoder.push(chunk, this.#deliver, this.#take));
  }

  /** Ends the connection if `work` finds malformed data. */
  #decode<T>(work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      if (!isProtocolError(error)) throw error;
      this.#end(protocolError(error.message, this.label));
      return undefined;
    }
  }

  readonly #take: FrameTaker = (bytes, start, end) =>
    this.#closed ? start : (this.#owner.take?.(bytes, start, end) ?? start);

  readonly #deliver = (frame: Frame): void => {
    if (this.#closed) return;
    if (frame.kind !== FrameKind.ping) this.#owner.frame(frame);
  };

  #end(error: HoldfastError | undefined): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#socket.destroy();
    this.#owner.closed(error);
  }
}

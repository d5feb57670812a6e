/** A connection to a Redis server that is read on demand: as replies, line by line, or in chunks. */

import { connect as connectPlain } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { isError, messageOf } from '../base/kinds.js';
import { clearTimeout, setTimeout } from '../base/timers.js';
import { HoldfastError, protocolError } from '../errors.js';
import type { Argument, ReplyValue } from '../native/addon.js';
import { serverNameOf } from '../net/tls.js';
import { decodeReply } from '../resp-codec/reply.js';
import { type ReplyLimits, ReplySplitter } from '../resp-codec/reply-splitter.js';
import { encodeCommands } from '../resp-codec/request-encoder.js';
import { type RedisAddress, redisLabel } from './redis-address.js';

/** Maximum length of a protocol line. */
const LINE_BYTES_MAX = 64 * 1024;
/** The longest expected reply is the list of the nodes of a large Redis Cluster. */
const REPLY_LIMITS: ReplyLimits = { lineBytesMax: LINE_BYTES_MAX, replyBytesMax: 16 * 1024 * 1024 };

/** How to connect to a server. */
export interface ReachOptions {
  /** Maximum time for connecting. */
  readonly timeoutMs: number;
  /** Maximum time without received data, or 0 for no limit. */
  readonly silenceMs: number;
  readonly signal: AbortSignal | undefined;
}

/** Reads the bytes of a connection in order. Backpressure stops the sender while nothing is read. */
export class ByteSource {
  readonly label: string;
  /** Whether a read has failed, because the connection has ended. */
  hasFailed = false;
  readonly #socket: Duplex;
  readonly #chunks: AsyncIterator<Buffer>;
  #held: Buffer = Buffer.alloc(0);
  #trouble: Error | undefined;

  /** Takes over a connection that is open. `label` names it in errors. */
  constructor(socket: Duplex, label: string) {
    this.#socket = socket;
    this.label = label;
    this.#chunks = socket[Symbol.asyncIterator]();
    socket.on('error', (error) => {
      this.#trouble ??= error;
    });
  }

  /** @throws HoldfastError `IO`, or the signal's reason. */
  static async connect(address: RedisAddress, options: ReachOptions): Promise<ByteSource> {
    const { timeoutMs, silenceMs, signal } = options;
    signal?.throwIfAborted();
    const { host, port, tls } = address;
    const label = redisLabel(address);
    const socket = tls
      ? connectTls({ ...serverNameOf(host), ...tls, host, port })
      : connectPlain({ host, port });
    const aborted = () => socket.destroy(isError(signal?.reason) ? signal.reason : new Error('aborted'));
    signal?.addEventListener('abort', aborted, { once: true });
    socket.once('close', () => signal?.removeEventListener('abort', aborted));
    const late = new Error(`no connection within ${timeoutMs} ms`);
    const timer = setTimeout(() => socket.destroy(late), timeoutMs);
    try {
      await new Promise<void>((resolve, reject) => {
        socket.once(tls ? 'secureConnect' : 'connect', () => resolve());
        socket.once('error', reject);
        socket.once('close', () => reject(new Error('the connection was closed')));
      });
    } catch (cause) {
      signal?.throwIfAborted();
      throw ioError(label, cause);
    } finally {
      clearTimeout(timer);
    }
    socket.removeAllListeners('error');
    const silent = new Error(`no data for ${silenceMs} ms`);
    socket.setTimeout(silenceMs, () => socket.destroy(silent));
    return new ByteSource(socket, label);
  }

  /** Whether the connection has ended. Unlike {@link hasFailed}, it also shows an end that no read has noticed. */
  get isClosed(): boolean {
    return !this.#socket.writable;
  }

  /** Sends one or several requests together. */
  send(...commands: readonly (readonly Argument[])[]): void {
    this.#socket.write(encodeCommands(commands));
  }

  /**
   * Appends the next `count` replies to `replies`, with an error reply as a HoldfastError. The caller provides the array,
   * so that it keeps the earlier replies if the connection fails. With `bytes`, bulk strings are Buffers.
   *
   * @throws HoldfastError `IO`; `PROTOCOL`.
   */
  async readReplies(
    count: number,
    replies: ReplyValue[],
    { limits = REPLY_LIMITS, bytes = false } = {},
  ): Promise<void> {
    const splitter = new ReplySplitter(limits);
    splitter.push(this.#held);
    for (let missing = count; missing > 0; ) {
      const reply = this.#decodeNext(splitter, bytes);
      if (reply === undefined) splitter.push(await this.#more());
      else {
        replies.push(reply);
        missing--;
      }
    }
    this.#held = splitter.rest;
  }

  /** A reply that is nested too deeply overflows the stack of the decoder, which also counts as invalid. */
  #decodeNext(splitter: ReplySplitter, bytes: boolean): ReplyValue | undefined {
    try {
      const reply = splitter.next();
      return reply && decodeReply(reply, bytes);
    } catch (error) {
      throw protocolError(messageOf(error), this.label);
    }
  }

  /** Returns the next line, without its line ending. */
  async line(): Promise<string> {
    for (let from = 0; ; ) {
      const end = this.#held.indexOf('\n', from);
      if (end >= 0) {
        const line = this.#held.toString('utf8', 0, end).replace(/\r$/, '');
        this.#held = this.#held.subarray(end + 1);
        return line;
      }
      if (this.#held.length > LINE_BYTES_MAX)
        throw new HoldfastError('PROTOCOL', `${this.label}: a line is too long`);
      from = this.#held.length;
      this.#held = Buffer.concat([this.#held, await this.#more()]);
    }
  }

  /** Returns the next bytes: at least one, at most `bytesMax`. */
  async some(bytesMax: number): Promise<Buffer> {
    if (this.#held.length === 0) this.#held = await this.#more();
    const part = this.#held.subarray(0, bytesMax);
    this.#held = this.#held.subarray(part.length);
    return part;
  }

  /** Closes the connection at once. A pending read rejects with `reason` if it is given. */
  close(reason?: HoldfastError): void {
    this.#socket.destroy(reason);
  }

  async #more(): Promise<Buffer> {
    try {
      const { value, done } = await this.#chunks.next();
      if (!done && value !== undefined) return value;
      throw this.#trouble ?? new Error('the connection was closed');
    } catch (cause) {
      this.hasFailed = true;
      throw ioError(this.label, cause);
    }
  }
}

function ioError(label: string, cause: unknown): HoldfastError {
  if (cause instanceof HoldfastError) return cause;
  return new HoldfastError('IO', `${label}: ${messageOf(cause)}`, {
    cause,
  });
}

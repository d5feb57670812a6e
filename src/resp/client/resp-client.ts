/** The client for all code that sends requests in RESP and awaits their replies in order. */

import type { Duplex } from 'node:stream';
import { HoldfastError, ioError } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import type { Argument, ReplyValue } from '../../native/addon.ts';
import { weakKeyProblem } from '../../net/key-strength.ts';
import { decodeReply, replyError } from '../codec/reply.ts';
import { type ReplyLimits, ReplySplitter } from '../codec/reply-splitter.ts';
import { encodeCommands } from '../codec/request-encoder.ts';

/** Maximum length of a protocol line. */
const LINE_BYTES_MAX = 64 * 1024;

/** Requests, each with the name of a command and its arguments. */
export type Requests = readonly (readonly Argument[])[];

/** The result of requests that were sent together. */
export interface PipelineResult {
  /** The replies in the order of the requests. An error reply is a HoldfastError. */
  readonly replies: ReplyValue[];
  /** `IO` or `PROTOCOL` if the connection has failed. The requests after the last of `replies` may have taken effect. */
  readonly failure?: HoldfastError;
}

/**
 * A connection over a socket or any other stream. It never reconnects, and never repeats a request. Several pipelines can
 * be pending. It reads only on demand, so backpressure stops the server while nobody awaits a reply.
 */
export class RespClient {
  /** Names the connection in errors. */
  readonly label: string;
  /** The default allows the list of the nodes of a large Redis Cluster. */
  limits: ReplyLimits = { lineBytesMax: LINE_BYTES_MAX, replyBytesMax: 16 * 1024 * 1024 };
  /** Whether a read has failed, because the connection has ended. */
  hasFailed = false;
  readonly #socket: Duplex;
  readonly #bytes: boolean;
  readonly #chunks: AsyncIterator<Buffer>;
  #held: Buffer = Buffer.alloc(0);
  #trouble: Error | undefined;
  /** Resolves when the newest read has ended, to its failure if it had one. The next read begins after it. */
  #lastRead: Promise<HoldfastError | undefined> = Promise.resolve(undefined);

  /** Takes over `socket`. With `bytes`, bulk strings are Buffers, and only status replies are strings. */
  constructor(socket: Duplex, label: string, { bytes = false } = {}) {
    this.#socket = socket;
    this.label = label;
    this.#bytes = bytes;
    this.#chunks = socket.iterator({ destroyOnReturn: false });
    socket.on('error', (error) => {
      this.#trouble ??= error;
    });
  }

  /** Whether the connection has ended. Unlike {@link hasFailed}, it also shows an end that no read has noticed. */
  get isClosed(): boolean {
    return !this.#socket.writable;
  }

  /** Sends requests together, and does not read their replies. */
  send(...requests: Requests): void {
    if (requests.length > 0) this.#socket.write(encodeCommands(requests));
  }

  /** Sends requests together, and reads their replies. Never rejects. A failure closes the connection. */
  tryPipeline(requests: Requests): Promise<PipelineResult> {
    this.send(...requests);
    return this.#readInTurn(requests.length);
  }

  /** Sends requests together, and returns their replies as {@link read} does. */
  async pipeline(requests: Requests): Promise<ReplyValue[]> {
    this.send(...requests);
    return this.read(requests.length);
  }

  /** Returns the reply to a request. Rejects with an error reply, and if the connection fails. */
  async call(...argv: readonly Argument[]): Promise<ReplyValue> {
    const [reply = null] = await this.pipeline([argv]);
    if (reply instanceof HoldfastError) throw reply;
    return reply;
  }

  /**
   * Returns the next replies or messages, with an error reply as a HoldfastError.
   *
   * @throws HoldfastError `IO` or `PROTOCOL`, after it has closed the connection.
   */
  async read(count = 1): Promise<ReplyValue[]> {
    const { replies, failure } = await this.#readInTurn(count);
    if (failure !== undefined) throw failure;
    return replies;
  }

  /** Returns the next line, without its line ending. This and {@link some} are for replication, which is not all RESP. */
  async line(): Promise<string> {
    for (let from = 0; ;) {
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

  /** Closes the connection at once, which also ends a blocking command. A pending read fails, with `reason` if it is given. */
  close(reason?: HoldfastError): void {
    this.#socket.destroy(reason);
  }

  /**
   * Stops reading, and leaves the socket open for another client. No reply may be pending. Returns whether that client
   * will receive all further bytes, which is not the case if some arrived together with the last reply.
   */
  async detach(): Promise<boolean> {
    await this.#chunks.return?.();
    return this.#held.length === 0;
  }

  #readInTurn(count: number): Promise<PipelineResult> {
    const result = this.#lastRead.then((failure) => (failure ? { replies: [], failure } : this.#read(count)));
    this.#lastRead = result.then(({ failure }) => failure);
    return result;
  }

  async #read(count: number): Promise<PipelineResult> {
    const replies: ReplyValue[] = [];
    const splitter = new ReplySplitter(this.limits);
    try {
      splitter.push(this.#held);
      while (replies.length < count) {
        const reply = splitter.next();
        if (reply === undefined) splitter.push(await this.#more());
        else replies.push(decodeReply(reply, this.#bytes));
      }
      this.#held = splitter.rest;
      return { replies };
    } catch (error) {
      this.close();
      return {
        replies,
        failure: this.hasFailed ? ioError(error, this.label) : replyError(error, this.label),
      };
    }
  }

  async #more(): Promise<Buffer> {
    try {
      const { value, done } = await this.#chunks.next();
      if (!done && value !== undefined) return value;
      throw this.#trouble ?? new HoldfastError('IO', `${this.label}: the connection was closed`);
    } catch (cause) {
      // Catch-all: only the stream runs here.
      this.hasFailed = true;
      throw streamError(cause, this.label);
    }
  }
}

/** Converts the error of a stream to `IO`. It is never a bug, although TLS or the reason of a signal may give it no code. */
export function streamError(cause: unknown, label: string): HoldfastError {
  if (cause instanceof HoldfastError) return cause;
  return new HoldfastError('IO', `${label}: ${weakKeyProblem(cause) ?? messageOf(cause)}`, { cause });
}

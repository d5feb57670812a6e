/** A connection of the console as a Redis client, so that its commands pass the same checks as those of any client. */
import type { Duplex } from 'node:stream';
import { HoldfastError, isProtocolError } from '../errors.js';
import type { Argument, ReplyValue } from '../native/addon.js';
import { ByteSource } from '../redis-client/byte-source.js';

/** A reply is decoded in one step on the application's thread, so its size must be limited. */
export const REPLY_BYTES_MAX = 2 * 1024 * 1024;

/** A connection in RESP2. Bulk strings are Buffers, and status replies are strings. */
export class Connection {
  /** The selected database, or `undefined` if it is unknown, as with a database in the address of Redis. */
  db: number | undefined;
  replyBytesMax = REPLY_BYTES_MAX;
  /** Whether the store runs on a Redis server instead of on peers. */
  readonly isRedis: boolean;
  readonly #source: ByteSource;

  constructor(socket: Duplex, isRedis: boolean) {
    this.#source = new ByteSource(socket, 'the connection to the store');
    this.isRedis = isRedis;
    this.db = isRedis ? undefined : 0;
  }

  get isClosed(): boolean {
    return this.#source.isClosed;
  }

  /** Returns the next replies, with an error reply as a `HoldfastError`. A failure closes the connection. */
  async read(count = 1): Promise<ReplyValue[]> {
    const replies: ReplyValue[] = [];
    const limits = { lineBytesMax: this.replyBytesMax, replyBytesMax: this.replyBytesMax };
    try {
      await this.#source.readReplies(count, replies, { limits, bytes: true });
      return replies;
    } catch (error) {
      this.close();
      if (!isProtocolError(error) || !error.message.endsWith('too long')) throw error;
      throw new HoldfastError('TOO_LARGE', `the reply has more than ${this.replyBytesMax / 2 ** 20} MiB`);
    }
  }

  /** Sends requests together, and returns their replies as {@link read} does. */
  async pipeline(requests: readonly (readonly Argument[])[]): Promise<ReplyValue[]> {
    if (requests.length === 0) return [];
    this.#source.send(...requests);
    return this.read(requests.length);
  }

  /** Returns the reply to a request, or rejects with its error. */
  async call(...argv: readonly Argument[]): Promise<ReplyValue> {
    const [reply = null] = await this.pipeline([argv]);
    if (reply instanceof HoldfastError) throw reply;
    return reply;
  }

  async select(db: number): Promise<void> {
    if (db === this.db) return;
    const [reply] = await this.pipeline([['SELECT', db]]);
    // A user without the command `SELECT` can only be in database 0.
    const staysInFirst = reply instanceof HoldfastError && reply.code === 'NOPERM' && db === 0;
    if (reply instanceof HoldfastError && !staysInFirst) throw reply;
    this.db = db;
  }

  /** Also ends a blocking command or a subscription. */
  close(): void {
    this.#source.close();
  }
}

/** Returns the items of an array reply, and no items for any other reply. */
export function itemsOf(reply: ReplyValue | undefined): ReplyValue[] {
  return Array.isArray(reply) ? reply : [];
}

/** Returns one value of a reply that has names and values in turn. */
export function fieldOf(reply: ReplyValue, name: string): ReplyValue | undefined {
  return itemsOf(reply).find((_, at, items) => at % 2 === 1 && String(items[at - 1]) === name);
}

/** Returns the bytes of a bulk string, or the text of another reply. */
export function bufferOf(reply: ReplyValue | undefined): Buffer {
  return Buffer.isBuffer(reply) ? reply : Buffer.from(String(reply));
}

/** Whether the ACL has refused a request. */
export function isDenial(reply: unknown): boolean {
  return reply instanceof HoldfastError && reply.code === 'NOPERM';
}

/** Whether the server lacks the command of a request, as an older Redis does. */
export function isUnknownCommand(reply: unknown): boolean {
  return reply instanceof HoldfastError && reply.message.includes('unknown command');
}

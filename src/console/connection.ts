/** A connection of the console as a Redis client, so that its commands pass the same checks as those of any client. */
import type { Duplex } from 'node:stream';
import { tagOf } from '../base/error-tags.ts';
import { HoldfastError } from '../base/errors.ts';
import type { ReplyValue } from '../native/addon.ts';
import { RespClient } from '../resp/client/resp-client.ts';

/** A reply is decoded in one step on the application's thread, so its size must be limited. */
export const REPLY_BYTES_MAX = 2 * 1024 * 1024;

/** A connection in RESP2. Bulk strings are Buffers, and status replies are strings. */
export class Connection extends RespClient {
  /** The selected database, or `undefined` if it is unknown, as with a database in the address of Redis. */
  db: number | undefined;
  /** Whether the store runs on a Redis server instead of on peers. */
  readonly isRedis: boolean;

  constructor(socket: Duplex, isRedis: boolean) {
    super(socket, 'the connection to the store', { bytes: true });
    this.limitReplies(REPLY_BYTES_MAX);
    this.isRedis = isRedis;
    this.db = isRedis ? undefined : 0;
  }

  /** A longer reply fails with `TOO_LARGE`, and closes the connection. */
  limitReplies(bytesMax: number): void {
    this.limits = { lineBytesMax: bytesMax, replyBytesMax: bytesMax };
  }

  override read(count?: number): Promise<ReplyValue[]> {
    return super.read(count).catch((error) => {
      if (tagOf(error) !== 'replyTooLong') throw error;
      throw new HoldfastError(
        'TOO_LARGE',
        `the reply has more than ${this.limits.replyBytesMax / 2 ** 20} MiB`,
      );
    });
  }

  async select(db: number): Promise<void> {
    if (db === this.db) return;
    const [reply] = await this.pipeline([['SELECT', db]]);
    // A user without the command `SELECT` can only be in database 0.
    const staysInFirst = reply instanceof HoldfastError && reply.code === 'NOPERM' && db === 0;
    if (reply instanceof HoldfastError && !staysInFirst) throw reply;
    this.db = db;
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

/**
 * Returns an integer reply as a number. Above 2^53 the reply is a bigint, which is rounded. Other replies give `fallback`:
 * some hosts of Redis remove commands such as `MEMORY`.
 */
export function numberOf(reply: ReplyValue | undefined, fallback = 0): number {
  return typeof reply === 'number' || typeof reply === 'bigint' ? Number(reply) : fallback;
}

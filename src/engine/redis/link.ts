/**
 * A connection to a Redis server. It never reconnects and never repeats a request. It uses ioredis and not `RespClient`,
 * because it carries each call of the application, and has to notice messages and a closed socket while no call is pending.
 */
import type { Redis } from 'ioredis';
import { HoldfastError } from '../../base/errors.ts';
import { codeOf, isError, messageOf } from '../../base/kinds.ts';
import { checkPackageVersion } from '../../base/optional-packages.ts';
import { nextTick } from '../../base/timers.ts';
import type { Argument, ReplyValue } from '../../native/addon.ts';
import { replyTimers } from '../../net/reply-timers.ts';
import { serverNameOf } from '../../net/tls.ts';
import { type RedisAddress, redisLabel } from '../../resp/client/redis-address.ts';
import { type ConnectLimits, failureOf, inTime } from '../../resp/client/redis-client.ts';
import { errorOfLine, integer, textOf } from '../../resp/codec/reply.ts';

/** Idle time before TCP probes, by which blocked calls and subscriptions notice a dead server. */
const KEEP_ALIVE_MS = 10_000;

/** A command's name and its arguments. */
export type Argv = readonly Argument[];

/** Commands that are sent together. The reply to the last one is the result. */
export interface Exchange {
  readonly commands: readonly Argv[];
  /** Whether the commands can change data. */
  readonly writes?: boolean;
  /** Whether bulk strings in the result are Buffers. */
  readonly bytes?: boolean;
  /** Whether the reply can take any time. */
  readonly blocks?: boolean;
}

export class RedisLink {
  readonly client: Redis;
  readonly #label: string;
  readonly #timeoutMs: number;
  #isClosed = false;

  private constructor(client: Redis, label: string, timeoutMs: number) {
    this.client = client;
    this.#label = label;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Connects, authenticates and selects the database.
   *
   * @throws HoldfastError `NEEDS_PACKAGE` with the command that installs it; `IO`; the code of a server error.
   */
  static async open(address: RedisAddress, limits: ConnectLimits): Promise<RedisLink> {
    const Redis = await loadClient();
    const { host, port, user, password, db = 0, tls } = address;
    let trouble: Error | undefined;
    const redis = new Redis({
      // Versions 5 and 6 of ioredis have only RESP2 in common. Integers as text keep all 64 bits.
      protocol: 2,
      stringNumbers: true,
      keepAlive: KEEP_ALIVE_MS,
      host,
      port,
      lazyConnect: true,
      connectTimeout: limits.timeoutMs,
      enableReadyCheck: false,
      ...(user !== undefined && { username: user }),
      ...(password !== undefined && { password }),
      ...(tls && { tls: { ...serverNameOf(host), ...tls } }),
      // The caller decides whether to repeat a request, because it may have taken effect.
      autoResendUnfulfilledCommands: false,
      maxRetriesPerRequest: 0,
      enableOfflineQueue: false,
      retryStrategy: () => null,
      // A stopped server never closes its side of the connection.
      disconnectTimeout: 0,
    });
    redis.on('error', (error: Error) => {
      trouble ??= error;
    });
    try {
      await inTime(limits, greet(redis, db));
    } catch (error) {
      redis.disconnect();
      // Catch-all: the errors of ioredis have no code.
      throw failureOf(trouble ?? error, address);
    }
    return new RedisLink(redis, redisLabel(address), limits.timeoutMs);
  }

  get isOpen(): boolean {
    return !this.#isClosed && this.client.status === 'ready' && this.client.stream.writable;
  }

  /** Sends the commands. Rejects with the first error reply, or with `IO` or `TIMEOUT`. */
  async send({ commands, writes = false, bytes = false, blocks = false }: Exchange): Promise<ReplyValue> {
    if (!this.isOpen) throw new HoldfastError('IO', `${this.#label}: the connection is closed`);
    let isLate = false;
    const expire = (): void => {
      isLate = true;
      this.close();
    };
    const cancelTimer = blocks ? undefined : replyTimers.after(this.#timeoutMs, expire);
    // Catch-all: the errors of ioredis have no code. The first one is thrown below.
    const replies = await Promise.all(commands.map((argv) => this.#call(argv).catch((error) => error)));
    cancelTimer?.();
    const cause = replies.find(isError);
    if (cause === undefined) return decode(replies.at(-1), bytes);
    if (cause.name === 'ReplyError') throw errorOfLine(cause.message);
    const reason = isLate ? `no reply within ${this.#timeoutMs} ms` : messageOf(cause);
    throw new HoldfastError(isLate ? 'TIMEOUT' : 'IO', `${this.#label}: ${reason}`, {
      mayTakeEffect: writes,
      cause,
    });
  }

  /** Sends a command that changes no data. */
  ask(...argv: Argv): Promise<ReplyValue> {
    return this.send({ commands: [argv] });
  }

  /** Closes the connection at once. Pending requests fail. */
  close(): void {
    this.#isClosed = true;
    this.client.disconnect();
  }

  #call([name, ...args]: Argv): Promise<unknown> {
    const { stream } = this.client;
    if (stream.writableCorked === 0) {
      stream.cork();
      nextTick(() => stream.uncork());
    }
    const encoded = args.map((argument) => (Buffer.isBuffer(argument) ? argument : String(argument)));
    return this.client.callBuffer(String(name), encoded);
  }
}

/** `ioredis` is an optional package, which only a store with the option `redis` needs. */
async function loadClient(): Promise<typeof Redis> {
  checkPackageVersion('ioredis', 'connecting to Redis');
  const loaded = await import('ioredis').catch((cause: unknown) => {
    // Catch-all: loading a package can throw anything.
    const isMissing = codeOf(cause) === 'ERR_MODULE_NOT_FOUND';
    const reason = isMissing ? 'is not installed' : `cannot be loaded (${messageOf(cause)})`;
    const text = `connecting to Redis needs the package ioredis, which ${reason}: npm install ioredis`;
    throw new HoldfastError('NEEDS_PACKAGE', text, { cause });
  });
  // Before ioredis 5.2.5, the class is only the default export.
  return loaded.default as unknown as typeof Redis;
}

async function greet(redis: Redis, db: number): Promise<void> {
  await redis.connect();
  // ioredis reports a failed `AUTH` only as an event. `PING` fails if authentication is required.
  await redis.ping();
  // Not with the option `db`: ioredis would continue with database 0 if the server has no such database.
  if (db !== 0) await redis.select(db);
}

/** Converts a reply of ioredis. Its strings are Buffers, and its integers are strings. */
export function decode(reply: unknown, bytes: boolean): ReplyValue {
  if (Array.isArray(reply)) return reply.map((item) => decode(item, bytes));
  if (isError(reply)) return errorOfLine(reply.message);
  if (reply === null) return null;
  if (!Buffer.isBuffer(reply)) return integer(String(reply));
  return bytes ? reply : textOf(reply);
}

/**
 * `MIGRATE`. Redis stops all other clients while it waits for the target. A log entry cannot do that, because every
 * peer would send the keys, and would send them again after a restart. So the command runs outside of the log: it
 * reserves and watches each key, dumps it, sends it, and deletes it only if it has not changed since.
 */
import { keyId } from '../../commands/api/watch.js';
import { requestOf } from '../../commands/client-api.js';
import { addressedArgv, type EncodedExecutor, type Request } from '../../commands/executor.js';
import { storedStatus } from '../../engine/upstream-status.js';
import { HoldfastError } from '../../errors.js';
import { codeOf, messageOf } from '../../kinds.js';
import { limits } from '../../limits.js';
import type { Argument, ReplyValue } from '../../native/addon.js';
import { RedisConnection } from '../../redis-client/redis-connection.js';
import * as encode from '../../resp-codec/encode.js';
import { decodeOrThrow } from '../../resp-codec/reply.js';
import type { Client, ServerContext } from '../client.js';
import { excerpt } from '../command.js';
import { WatchedKeys } from '../connection/watched-keys.js';
import { type Migration, parseMigration } from './request.js';
import { Reservation } from './reservation.js';
import type { RunningMigrations } from './running.js';

/** The most keys that are dumped and sent together. */
const BATCH_KEYS = 128;

/** A key on its way to the target. Each has its own watch, so that a change of one key does not keep the others. */
class MovingKey {
  readonly key: Buffer;
  readonly #database: number;
  readonly #executor: EncodedExecutor;
  readonly #watched: WatchedKeys;
  /** A digest of the consumer groups at the time of the dump, because their changes end no watch. */
  #groupState = '';

  constructor(key: Buffer, database: number, executor: EncodedExecutor) {
    this.key = key;
    this.#database = database;
    this.#executor = executor;
    this.#watched = new WatchedKeys(executor);
  }

  /** Returns the present size of the value. With spread data, only other peers may have it. */
  async bytes(): Promise<number> {
    const executor = this.#executor;
    if (executor.leaderReads === undefined)
      return executor.handle.expectedBytes(addressedArgv(this.#request('DUMP')));
    const request = { ...requestOf(['MEMORY', 'USAGE', this.key]), database: this.#database };
    return Number(decodeOrThrow(await executor.execute(request, 2, 'quickest')));
  }

  /** Returns the request that creates the key in the target, or `undefined` if the key does not exist. */
  async dump({ copies, replaces }: Migration): Promise<Argument[] | undefined> {
    if (!copies) decodeOrThrow(await this.#watched.add([this.key], this.#database));
    const reads = ['DUMP', 'PTTL', 'HOLDFAST.GROUPSTATE'].map((name) => this.#request(name));
    const reply = decodeOrThrow(await this.#executor.transaction(reads, 2, 'quickest'));
    const [payload, ttlMs, groupState] = reply as ReplyValue[];
    if (payload instanceof HoldfastError) throw payload;
    if (!Buffer.isBuffer(payload)) return undefined;
    this.#groupState = String(groupState);
    // `RESTORE` takes 0 for no expiry, so a key in its last millisecond needs 1.
    const life = ttlMs === -1 ? 0 : (ttlMs as number | bigint) || 1;
    return ['RESTORE', this.key, life, payload, ...(replaces ? ['REPLACE'] : [])];
  }

  /** Deletes the key. Rejects with `CONFLICT` if it has changed since {@link dump}. */
  async remove(): Promise<void> {
    const request = this.#request('HOLDFAST.DELMOVED', this.#groupState);
    const [deleted] = (decodeOrThrow(await this.#watched.exec([request], 2, 'log')) ?? []) as ReplyValue[];
    if (deleted instanceof HoldfastError) throw deleted;
    if (deleted === 1) return;
    const text = `the key ${JSON.stringify(excerpt(this.key))} has changed, expired or was deleted during MIGRATE`;
    throw new HoldfastError('CONFLICT', `CONFLICT ${text}; the target has received its earlier value`);
  }

  /** Ends the watch, unless {@link remove} has done so. */
  release(): void {
    this.#watched.clear();
  }

  #request(name: string, ...args: Argument[]): Request {
    return { ...requestOf([name, this.key, ...args]), database: this.#database };
  }
}

/**
 * Converts a failure of the target or of the connection to the error of Redis, on which tools rely. The text of
 * `IOERR` is fixed, because a client could otherwise read the replies of any service that this process can reach.
 */
function targetError(error: unknown): HoldfastError {
  if (['IO', 'PROTOCOL'].includes(codeOf(error) ?? 'IO'))
    return new HoldfastError('IOERR', 'IOERR error or timeout connecting to or reading from target instance');
  return new HoldfastError('ERR', `ERR Target instance replied with error: ${messageOf(error)}`);
}

/** The move or copy of one batch of keys. */
class Transfer {
  readonly #keys: readonly MovingKey[];
  readonly #migration: Migration;
  readonly #running: RunningMigrations;
  /** Missing for a copy without `REPLACE`, which can neither overwrite nor delete a value. */
  readonly #reservation: Reservation | undefined;
  /** Whether the target may still execute a request that was sent. */
  #isUnanswered = false;

  constructor(keys: readonly MovingKey[], migration: Migration, { executor, migrations }: ServerContext) {
    this.#keys = keys;
    this.#migration = migration;
    this.#running = migrations;
    const names = keys.map(({ key }) => key);
    if (migration.replaces || !migration.copies) this.#reservation = new Reservation(names, executor);
  }

  /** Returns how many keys existed. The keys that the target has accepted move even if others fail. */
  async run(): Promise<number> {
    this.#running.closing.throwIfAborted();
    await this.#reservation?.take(this.#migration.timeoutMs, this.#running.closing);
    try {
      return await this.#move();
    } finally {
      for (const key of this.#keys) key.release();
      // A slow target can execute the request after this command has failed. The next transfer must not overtake it.
      if (this.#isUnanswered && this.#migration.replaces) this.#reservation?.abandon();
      else await this.#reservation?.release();
    }
  }

  async #move(): Promise<number> {
    const dumps = await allOf(this.#keys.map((key) => key.dump(this.#migration)));
    const existing = this.#keys.filter((_, at) => dumps[at] !== undefined);
    if (existing.length === 0) return 0;
    const replies = await this.#send(dumps.filter((request) => request !== undefined));
    await allOf(
      existing.map(async (key, at) => {
        const reply = replies[at];
        // A server that is not Redis can reply with anything. Only `OK` proves that the key may be deleted here.
        if (reply instanceof HoldfastError) throw targetError(reply);
        if (String(reply) !== 'OK') throw targetError(new Error('unexpected reply to RESTORE'));
        if (!this.#migration.copies) await key.remove();
      }),
    );
    return existing.length;
  }

  /** Sends requests to the target, and returns for each its reply or its error. */
  async #send(requests: readonly Argument[][]): Promise<ReplyValue[]> {
    const { target, timeoutMs } = this.#migration;
    const { closed } = this.#running;
    const opening = RedisConnection.open(target, { timeoutMs, signal: closed }, timeoutMs);
    const connection = await opening.catch((error) => {
      throw targetError(error);
    });
    const close = () => connection.close();
    const signals = [closed, this.#reservation?.lost];
    for (const signal of signals) signal?.addEventListener('abort', close);
    try {
      this.#reservation?.check();
      if (signals.some((signal) => signal?.aborted))
        throw new HoldfastError('IOERR', 'IOERR MIGRATE was interrupted before it had sent all keys');
      const { replies, failure } = await connection.pipeline(requests);
      this.#isUnanswered = failure !== undefined;
      return requests.map((_, at) => (at < replies.length ? replies[at] : failure) ?? null);
    } finally {
      for (const signal of signals) signal?.removeEventListener('abort', close);
      close();
    }
  }
}

/** Waits for all promises, so that no work of the command outlives its reply. Rejects with the first error. */
async function allOf<T>(promises: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}

/** Divides keys into batches. The payloads of a batch are in memory at the same time, so their size has a limit. */
async function* batchesOf(
  names: readonly Buffer[],
  database: number,
  executor: EncodedExecutor,
): AsyncGenerator<MovingKey[]> {
  for (let first = 0; first < names.length; first += BATCH_KEYS) {
    const keys = names
      .slice(first, first + BATCH_KEYS)
      .map((name) => new MovingKey(name, database, executor));
    const sizes = await allOf(keys.map((key) => key.bytes()));
    let [batch, bytes]: [MovingKey[], number] = [[], 0];
    for (const [at, key] of keys.entries()) {
      batch.push(key);
      bytes += sizes[at] ?? 0;
      if (bytes < limits.respPendingBytesMax && at < keys.length - 1) continue;
      yield batch;
      [batch, bytes] = [[], 0];
    }
  }
}

/** Runs `MIGRATE`. It ends with the first batch in which a key fails. As in Redis, it continues if its client leaves. */
export async function migrate(
  argv: readonly Buffer[],
  { database }: Client,
  server: ServerContext,
): Promise<string> {
  const migration = parseMigration(argv);
  if (typeof migration === 'string') return migration;
  // The deletion would fail, but only after the target has received the keys.
  if (!migration.copies && storedStatus(server.keyspaces) !== undefined)
    return encode.error("READONLY You can't write against a read only replica.");
  const keys = new Map(migration.keys.map((key) => [keyId(key), key]));
  return server.migrations.run(async () => {
    let found = 0;
    for await (const batch of batchesOf([...keys.values()], database, server.executor))
      found += await new Transfer(batch, migration, server).run();
    return found === 0 ? encode.status('NOKEY') : encode.OK;
  });
}

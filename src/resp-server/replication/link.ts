/** The link to a Redis replica: a snapshot, and then the command stream of `native/src/keyspace/changes/backlog.rs`. */

import { randomBytes } from 'node:crypto';
import { logBug } from '../../base/bugs.ts';
import { ioError } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import { limits } from '../../base/limits.ts';
import { clearInterval, nextTurn, setInterval } from '../../base/timers.ts';
import { Waiters } from '../../base/wait.ts';
import { requestOf } from '../../commands/client-api.ts';
import { checkCopyIsComplete } from '../../engine/upstream-status.ts';
import { type NativeBacklogReader, native } from '../../native/addon.ts';
import { wakeUpSocket } from '../../native/wake-up-socket.ts';
import { formatAddress, splitAddress } from '../../net/address.ts';
import { RESP } from '../../requests/reply-format.ts';
import * as encode from '../../resp/codec/encode.ts';
import { errorOfLine } from '../../resp/codec/reply.ts';
import type { Client, ServerContext } from '../client.ts';
import type { SnapshotFile, SnapshotOptions, WantedPosition } from '../distribution.ts';
import { activityId } from '../statistics.ts';

const TICK_MS = 1_000;
/** An idle stream gets a `PING` after this number of ticks. */
const PING_TICKS = 3;
/** Maximum size of the stream that is written in one turn of the event loop. */
const TURN_BYTES = 4 * 1024 * 1024;
const SHORT_BYTES = 4 * 1024;

/** What a client has declared with `REPLCONF`. */
export interface RedisReplicaOptions extends SnapshotOptions {
  host?: string;
  port?: number;
  /** The client wants no keys in the snapshot. */
  only?: 'functions' | 'nothing';
}

/** Resolves when this process has applied all acknowledged writes of all shards, and has all data. */
export async function catchUp(server: ServerContext): Promise<void> {
  const reply = String(
    await server.requestPath.execute({ ...requestOf(['DBSIZE']), barrier: 'any' }, RESP[2]),
  );
  if (reply.startsWith('-')) throw errorOfLine(`ERR ${reply.slice(1).trim()}`);
  checkCopyIsComplete(server.keyspaces);
}

/** A peer that lags must not replace the newer data of a replica, so only a stale save skips {@link catchUp}. */
export async function prepareSnapshot(
  server: ServerContext,
  { isRdbOnly, freshness }: SnapshotOptions,
): Promise<void> {
  if (!isRdbOnly || freshness !== 'stale') await catchUp(server);
}

/** Returns the error for `holdfast rdb save`. It has the real code, so that the user need not wait for retries. */
function saveRefusal(error: unknown): string {
  const { code } = ioError(error, 'the snapshot');
  const reason = messageOf(error).replace(`${code} `, '');
  return `${code} ${reason}${NEXT_STEPS[code] ?? ''}`;
}

const NEXT_STEPS: Readonly<Record<string, string>> = {
  NO_QUORUM:
    '. To save the data that this peer has, which may be missing the latest writes, set stale (--stale)',
  DISK_FULL:
    '. This is a temporary copy in dir, which store.save() and `holdfast rdb save --dir` do not need',
};

/** Serves a connection after `PSYNC` or `SYNC`, until it is closed. */
export class RedisReplicaLink {
  readonly #client: Client;
  readonly #server: ServerContext;
  readonly #options: RedisReplicaOptions;
  /** `undefined` after `SYNC`, which has no acknowledgements. */
  readonly #wanted: WantedPosition | undefined;
  readonly #closed = new AbortController();
  #reader: NativeBacklogReader | undefined;
  #phase: 'preparing' | 'snapshot' | 'stream' = 'preparing';
  /** The offset of the next byte to send. */
  #offset = 0;
  #progressAtMs: number;
  #idleTicks = 0;
  readonly #change = new Waiters();

  constructor(client: Client, server: ServerContext, options: RedisReplicaOptions, wanted?: WantedPosition) {
    this.#client = client;
    this.#server = server;
    this.#options = options;
    this.#wanted = wanted;
    this.#progressAtMs = server.nowMs();
    const timer = setInterval(() => this.#tick(), TICK_MS);
    client.connection.onClose(() => {
      clearInterval(timer);
      this.#closed.abort();
      if (this.#reader !== undefined) wakeUpSocket.close(this.#reader);
      this.#change.wake();
    });
    this.#serve().catch((error) => this.#fail(error));
  }

  /** Handles `REPLCONF ACK`. */
  acknowledge(offset: number): void {
    if (this.#phase !== 'preparing' && offset <= this.#offset) this.#reader?.acknowledge(offset);
  }

  async #serve(): Promise<void> {
    const { isRdbOnly } = this.#options;
    await this.#server.distribution.prepareSnapshot(this.#server, this.#options);
    this.#closed.signal.throwIfAborted();
    const newId = randomBytes(20).toString('hex');
    if (isRdbOnly) {
      await this.#sendSnapshot(newId);
      return this.#client.connection.end();
    }
    const reader = this.#attach(newId);
    this.#reader = reader;
    if (!this.#resume(reader)) await this.#sendSnapshot(reader.replicationId);
    this.#phase = 'stream';
    await this.#sendStream(reader);
    this.#client.connection.destroy();
  }

  #attach(newId: string): NativeBacklogReader {
    const { connection } = this.#client;
    const { address } = this.#client.info;
    const { host = splitAddress(address).host, port = 0, fieldExpiryVersion } = this.#options;
    return wakeUpSocket.register(
      (socket) =>
        native.backlogAttach(
          activityId(this.#server),
          socket,
          formatAddress({ host, port }),
          newId,
          fieldExpiryVersion !== undefined,
        ),
      { ready: () => this.#change.wake(), failed: () => connection.destroy() },
    );
  }

  /** Accepts a partial resynchronization. Returns false if the replica needs a snapshot. */
  #resume(reader: NativeBacklogReader): boolean {
    const { id = '?', offset = 0 } = this.#wanted ?? {};
    const canResume = id === reader.replicationId && reader.read(offset) !== null;
    if (id !== '?') this.#server.counters.add(canResume ? 'partialSyncs' : 'refusedPartialSyncs', 1);
    if (!canResume) return false;
    this.#offset = offset;
    this.#client.connection.push(encode.status(`CONTINUE ${id}`));
    return true;
  }

  async #sendSnapshot(id: string): Promise<void> {
    const { only } = this.#options;
    const { connection } = this.#client;
    const { signal } = this.#closed;
    const server = this.#server;
    const { offset, bytes, content, stalenessMs } =
      only === undefined
        ? await server.distribution.saveSnapshot(server, this.#options, signal)
        : this.#withoutKeys();
    server.counters.add('fullSyncs', 1);
    this.#phase = 'snapshot';
    this.#offset = offset;
    const age = stalenessMs === undefined ? '' : ` ${stalenessMs}`;
    if (this.#wanted !== undefined) connection.push(encode.status(`FULLRESYNC ${id} ${offset}${age}`));
    connection.push(`$${bytes}\r\n`);
    for await (const piece of content) {
      signal.throwIfAborted();
      this.#send(piece);
      await this.#drain();
    }
  }

  #withoutKeys(): Omit<SnapshotFile, 'content'> & { content: Buffer[] } {
    const id = activityId(this.#server);
    const offset = native.backlogMark(id);
    const file = native.rdbWithoutKeys(id, this.#options.only === 'functions');
    return { offset, bytes: file.length, content: [file] };
  }

  /** Returns when the connection is closed, or the backlog no longer has the next byte. */
  async #sendStream(reader: NativeBacklogReader): Promise<void> {
    for (let piece = reader.read(this.#offset); piece !== null; piece = reader.read(this.#offset)) {
      if (piece.length === 0) {
        await this.#change.wait();
        continue;
      }
      this.#offset += piece.length;
      this.#send(piece);
      // After a short piece, further writes can collect for the next turn.
      if (this.#client.connection.outputBytes >= TURN_BYTES) await this.#drain();
      else if (piece.length < SHORT_BYTES) await nextTurn();
    }
  }

  #send(piece: Buffer): void {
    this.#idleTicks = 0;
    this.#server.counters.add('replicationBytes', piece.length);
    this.#client.connection.push(piece);
  }

  async #drain(): Promise<void> {
    await this.#client.connection.drained();
    this.#progressAtMs = this.#server.nowMs();
    await nextTurn();
  }

  #tick(): void {
    const { connection, lastCommandAtMs } = this.#client;
    const nowMs = this.#server.nowMs();
    const awaitsReplica =
      connection.outputBytes > 0 || (this.#phase === 'stream' && this.#wanted !== undefined);
    if (!awaitsReplica) this.#progressAtMs = nowMs;
    const isSilent = nowMs - Math.max(this.#progressAtMs, lastCommandAtMs) > limits.respReplicaTimeoutMs;
    // Replicas skip empty lines before the snapshot.
    if (this.#phase === 'preparing') connection.push('\n');
    else if (isSilent || this.#reader?.read(this.#offset) === null) connection.destroy();
    else if (this.#phase === 'stream' && ++this.#idleTicks === PING_TICKS) {
      native.backlogSend(activityId(this.#server), ['PING']);
    }
  }

  /** A replica tries again after `NOMASTERLINK`. After other errors, it would fall back to `SYNC`. */
  #fail(error: unknown): void {
    logBug(error);
    const { connection } = this.#client;
    if (this.#phase === 'preparing') {
      const forReplicas = `NOMASTERLINK this peer cannot send its data: ${messageOf(error)}`;
      connection.push(encode.error(this.#options.freshness === undefined ? forReplicas : saveRefusal(error)));
    }
    connection.end();
  }
}

import { HoldfastError, protocolError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { factOf } from '../../commands/facts.ts';
import type { StreamPosition } from '../../engine/upstream-status.ts';
import { routeOf } from '../../requests/route.ts';
import { excerpt, nameOf } from '../../resp/codec/arguments.ts';
import { ProtocolError } from '../../resp/codec/protocol-error.ts';
import { encodeCommand } from '../../resp/codec/request-encoder.ts';
import { RequestParser } from '../../resp/codec/request-parser.ts';
import { REQUEST_BYTES_MAX, type RoutedRequest } from './shards.ts';
import { type Argv, refusal, translate } from './translate.ts';

/** Estimated memory of a request in addition to its arguments. */
const REQUEST_OVERHEAD_BYTES = 128;
/** A server that refuses writes still sends messages, and removes expired keys and fields. */
const WITHOUT_WRITERS = new Set(['PUBLISH', 'SPUBLISH', 'DEL', 'UNLINK', 'HDEL']);

/** Converts the replication stream of one connection to a server to requests for shards. */
export class StreamDecoder {
  /** The end of the last complete command or transaction. */
  position: StreamPosition;
  /** The end of the last command that needs a writer, or else the start of the stream. */
  writeOffset: number;
  /** The offset after the received bytes. */
  #received: number;
  readonly #shards: number;
  readonly #parser = new RequestParser();
  #database: number;
  #isInTransaction = false;
  #pending: RoutedRequest[] = [];

  constructor(position: StreamPosition, shards: number) {
    this.position = position;
    this.writeOffset = position.offset;
    this.#received = position.offset;
    this.#database = position.database;
    this.#shards = shards;
  }

  /**
   * Adds input, and appends the requests up to {@link position} to `requests`, also before it throws.
   *
   * @throws HoldfastError `NOT_SUPPORTED`, `CROSSSLOT`, `TOO_LARGE`, `PROTOCOL`. The decoder cannot continue.
   */
  push(piece: Buffer, requests: RoutedRequest[]): void {
    this.#received += piece.length;
    this.#parser.push(piece);
    for (let argv = this.#next(); argv !== undefined; argv = this.#next()) {
      const offset = this.#received - this.#parser.bufferedBytes;
      if (offset - this.position.offset + this.#pending.length * REQUEST_OVERHEAD_BYTES > REQUEST_BYTES_MAX)
        throw refusal('TOO_LARGE', argv, `(or its transaction) exceeds ${REQUEST_BYTES_MAX} bytes`);
      this.#read(argv, offset);
      if (this.#isInTransaction) continue;
      for (const request of this.#pending) requests.push(request);
      this.#pending = [];
      this.position = { replicationId: this.position.replicationId, offset, database: this.#database };
    }
  }

  #next(): Argv | undefined {
    try {
      return this.#parser.next();
    } catch (error) {
      throw error instanceof ProtocolError ? protocolError(error.message) : error;
    }
  }

  #read(argv: Argv, offset: number): void {
    const name = nameOf(argv[0]);
    if (name === 'MULTI' || name === 'EXEC') this.#isInTransaction = name === 'MULTI';
    else if (name === 'SELECT') this.#database = databaseOf(argv);
    else if (name !== 'PING' && name !== 'REPLCONF') {
      if (!WITHOUT_WRITERS.has(name)) this.writeOffset = offset;
      const prefix = this.#database === 0 ? [] : ['HOLDFAST.DB', String(this.#database)];
      for (const command of translate(name, argv, this.#shards)) {
        const resp = encodeCommand([...prefix, ...command]);
        this.#pending.push({ shard: shardOf(command, this.#shards), resp, offset });
      }
    }
  }
}

function databaseOf(argv: Argv): number {
  const text = excerpt(argv[1]);
  if (/^\d+$/.test(text) && Number(text) < limits.databases) return Number(text);
  throw refusal('NOT_SUPPORTED', argv, `names no database from 0 to ${limits.databases - 1}`);
}

function shardOf(argv: Argv, shards: number): number | 'all' {
  const command = factOf(nameOf(argv[0]));
  if (command === undefined) throw refusal('NOT_SUPPORTED', argv, 'is not supported by holdfast');
  if (command.keys === 'all') return 'all';
  try {
    return routeOf({ argv }, shards);
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    throw refusal(error.code, argv, `is refused: ${error.message}`);
  }
}

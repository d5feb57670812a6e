/** Converts the replication stream of a server to requests for shards. */
import { routeOf } from '../cluster/router.js';
import type { StreamPosition } from '../cluster/upstream-status.js';
import { factOf } from '../commands/table.js';
import { HoldfastError, protocolError } from '../errors.js';
import { codeOf, messageOf } from '../kinds.js';
import { limits } from '../limits.js';
import { excerpt, nameOf } from '../resp/command.js';
import { array, bulk } from '../resp/encode.js';
import { RequestParser } from '../resp/request-parser.js';
import { REQUEST_BYTES_MAX, type RoutedRequest } from './shards.js';

/** Estimated memory of a request in addition to its arguments. */
const REQUEST_OVERHEAD_BYTES = 128;
const SET = Buffer.from('SET');
/** A server that refuses writes still sends messages, and removes expired keys and fields. */
const WITHOUT_WRITERS = new Set(['PUBLISH', 'SPUBLISH', 'DEL', 'UNLINK', 'HDEL']);

type Argv = readonly Buffer[];

/** Decodes the stream of one connection. */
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
        throw refusal('TOO_LARGE', argv, `or its transaction exceeds ${REQUEST_BYTES_MAX} bytes`);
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
      throw protocolError(messageOf(error));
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
        const resp = Buffer.from(array([...prefix, ...command].map(bulk)), 'latin1');
        this.#pending.push({ shard: shardOf(command, this.#shards), resp, offset });
      }
    }
  }
}

function refusal(code: string, argv: Argv, reason: string): HoldfastError {
  const start = argv.slice(0, 2).map((each) => excerpt(each));
  return new HoldfastError(code, `${JSON.stringify(start.join(' '))} ${reason}`);
}

function databaseOf(argv: Argv): number {
  const text = excerpt(argv[1]);
  if (/^\d+$/.test(text) && Number(text) < limits.databases) return Number(text);
  throw refusal('NOT_SUPPORTED', argv, `names no database from 0 to ${limits.databases - 1}`);
}

/** Returns commands of the store with the same effect. A server propagates a command only if its condition was met. */
function translate(name: string, argv: Argv, shards: number): Argv[] {
  switch (name) {
    case 'DEL':
    case 'UNLINK':
      return shards === 1 ? [argv] : argv.slice(1).map((key) => [...argv.slice(0, 1), key]);
    case 'MSET':
    case 'MSETNX':
      return sets(argv.slice(1), []);
    case 'MSETEX': {
      const end = 2 + 2 * Number(argv[1]);
      return sets(
        argv.slice(2, end),
        argv.slice(end).filter((option) => !/^[NX]X$/.test(nameOf(option))),
      );
    }
    case 'HGETDEL':
      return [[Buffer.from('HDEL'), ...argv.slice(1, 2), ...argv.slice(4)]];
    case 'HSETEX':
      return [withFieldsLast(argv, 2)];
    case 'HPEXPIREAT':
      return [withFieldsLast(argv, 1)];
    case 'XADD':
    case 'XTRIM':
      return [withoutLimit(argv)];
    default:
      return [argv];
  }
}

function sets(pairs: Argv, options: Argv): Argv[] {
  return pairs.flatMap((_, at) => (at % 2 === 0 ? [[SET, ...pairs.slice(at, at + 2), ...options]] : []));
}

/** Redis 8 also accepts options after the fields, and keeps this order. A field has `width` arguments. */
function withFieldsLast(argv: Argv, width: number): Argv {
  const start = argv.findIndex((argument, at) => at > 1 && nameOf(argument) === 'FIELDS');
  const end = start + 2 + width * Number(argv[start + 1]);
  return end > start ? [...argv.slice(0, start), ...argv.slice(end), ...argv.slice(start, end)] : argv;
}

/** A server replaces an approximate threshold by the exact one, but keeps the `LIMIT`, which is then invalid. */
function withoutLimit(argv: Argv): Argv {
  for (let at = 2; ; ) {
    const option = nameOf(argv[at]);
    if (option === 'LIMIT') return withoutLimit(argv.toSpliced(at, 2));
    if (option === 'NOMKSTREAM') at++;
    else if (option === 'MAXLEN' || option === 'MINID') at += nameOf(argv[at + 1]) === '=' ? 3 : 2;
    else return argv;
  }
}

function shardOf(argv: Argv, shards: number): number | 'all' {
  const name = nameOf(argv[0]);
  // Only `HOLDFAST.FOLLOW` has HSETEX.
  const command = factOf(name === 'HSETEX' ? 'HSET' : name);
  if (command === undefined) throw refusal('NOT_SUPPORTED', argv, 'is not a command of holdfast');
  if (command.keys === 'all') return 'all';
  try {
    const route = routeOf(argv, command, shards);
    return route === 'any' ? 0 : route;
  } catch (error) {
    throw refusal(codeOf(error) ?? 'ERR', argv, `is refused: ${messageOf(error)}`);
  }
}

/** Reads keys with commands, for a light client and a store on Redis. The server applies its ACL. */
import { HoldfastError } from '../../base/errors.ts';
import type { ReplyValue, ValueRow } from '../../native/addon.ts';
import { readsAllKeys } from '../access.ts';
import { bufferOf, type Connection, isDenial, itemsOf, numberOf } from '../connection.ts';
import { type Database, KEY_TYPES, type KeyType, PAGE_ROWS } from '../protocol.ts';
import {
  type Key,
  type KeyFacts,
  type KeySource,
  missingKey,
  NAME_BYTES_MAX,
  READS,
  type Rows,
  type RowWindow,
  type Selection,
  type Visit,
} from './source.ts';

const SCAN_COUNT = 250;
/** Commands return whole elements, so a page can be much larger than what is shown of it. */
export const PAGE_BYTES_MAX = 16 * 1024 * 1024;
/** The id of a stream entry and 32 fields, as in the memory of a peer. */
const CELLS_MAX = 65;
/** The codes of an unavailable shard, as Redis sends them and as a peer adds its own. */
const OUTAGES: ReadonlySet<string> = new Set(['CLUSTERDOWN', 'TRYAGAIN', 'LOADING', 'NO_QUORUM', 'TIMEOUT']);

/** Returns the names of the keys that the user may read. */
export type NameFilter = (names: readonly Buffer[]) => Promise<readonly Buffer[]>;

/** The cells of each element, and the cursor of the next page. */
type Page = readonly [rows: readonly ReplyValue[][], next: string | undefined];

function rowsOf(items: readonly ReplyValue[], cells: number): ReplyValue[][] {
  return Array.from({ length: items.length / cells }, (_, row) =>
    items.slice(row * cells, (row + 1) * cells),
  );
}

function startingWith(prefix: Buffer): Buffer {
  return Buffer.from(`${prefix.toString('latin1').replace(/[*?[\]\\]/g, '\\$&')}*`, 'latin1');
}

/** The keys of another process, read through a connection that belongs to one request. */
export class RemoteSource implements KeySource {
  /** What to do about elements that are too large for a page. */
  protected readonly sizeAdvice: string = 'use the console of a peer, which can show long elements in parts';
  /** Whether the user may learn the number of all keys, which the progress of a scan reveals. */
  protected mayCountKeys = true;
  protected readonly connection: Connection;

  constructor(connection: Connection) {
    this.connection = connection;
    connection.limitReplies(PAGE_BYTES_MAX);
  }

  async databases(): Promise<Database[]> {
    const isCounted = await readsAllKeys(this.connection);
    const [info] = await this.connection.pipeline([['INFO', 'keyspace']]);
    if (!Buffer.isBuffer(info)) return [{ db: 0 }];
    const sizes = new Map([[0, 0]]);
    for (const [, db, keys] of info.toString().matchAll(/^db(\d+):keys=(\d+)/gm))
      sizes.set(Number(db), Number(keys));
    return [...sizes].map(([db, keys]) => (isCounted ? { db, keys } : { db }));
  }

  /** While Redis resizes its table, `SCAN` can return a key twice, which then counts twice. */
  async *scan({ db, prefix, pattern, type }: Selection, visit: Visit): AsyncIterable<number> {
    const connection = this.connection;
    await connection.select(db);
    const readable = await this.readableFilter();
    const [size] = this.mayCountKeys ? await this.#facts([['DBSIZE']]) : [];
    const options = [
      'MATCH',
      pattern ?? startingWith(prefix),
      'COUNT',
      SCAN_COUNT,
      ...(type ? ['TYPE', type] : []),
    ];
    let cursor = '0';
    let passed = 0;
    do {
      const [next, found] = itemsOf(await connection.call('SCAN', cursor, ...options));
      const inFolder = itemsOf(found)
        .map(bufferOf)
        .filter((name) => prefix.equals(name.subarray(0, prefix.length)));
      const names = await readable(inFolder);
      const sizes = await this.#facts(names.map((name) => ['MEMORY', 'USAGE', name]));
      for (const [at, name] of names.entries())
        visit(name.toString('latin1', 0, NAME_BYTES_MAX), name.length, numberOf(sizes[at]), undefined, -1);
      cursor = String(next);
      passed += SCAN_COUNT;
      yield size === undefined ? 0 : passed / Math.max(numberOf(size), passed + SCAN_COUNT);
    } while (cursor !== '0');
  }

  /** `SCAN` also returns the names of keys that the user may not read. */
  protected async readableFilter(): Promise<NameFilter> {
    if (await readsAllKeys(this.connection)) return async (names) => names;
    return async (names) => {
      const replies = await this.connection.pipeline(names.map((name) => ['GETRANGE', name, 0, 0]));
      return names.filter((_, at) => !isDenial(replies[at]));
    };
  }

  async describe(names: readonly Buffer[]): Promise<Omit<KeyFacts, 'bytes'>[]> {
    const requests = names.flatMap((name) => ['TYPE', 'PTTL'].map((command) => [command, name]));
    return rowsOf(await this.#facts(requests), 2).map(([type, ttlMs]) => ({
      type: typeof type === 'string' ? type : 'none',
      ttlMs: numberOf(ttlMs, -1),
    }));
  }

  async details({ db, name }: Key): ReturnType<KeySource['details']> {
    await this.connection.select(db);
    const type = String(await this.connection.call('TYPE', name));
    if (type === 'none') throw missingKey();
    const known = KEY_TYPES.find((one) => one === type);
    const [ttlMs, bytes, encoding, length] = await this.#facts([
      ['PTTL', name],
      ['MEMORY', 'USAGE', name],
      ['OBJECT', 'ENCODING', name],
      ...(known ? [[READS[known].length, name]] : []),
    ]);
    return {
      type,
      ttlMs: numberOf(ttlMs, -1),
      bytes: numberOf(bytes),
      encoding: Buffer.isBuffer(encoding) ? encoding.toString() : 'unknown',
      length: numberOf(length),
    };
  }

  async rows({ db, name }: Key, type: KeyType, window: RowWindow): Promise<Rows> {
    const { row, offset, bytes } = window;
    const connection = this.connection;
    await connection.select(db);
    if (type === 'string') {
      const length = numberOf(await connection.call('STRLEN', name));
      const part = bufferOf(await connection.call('GETRANGE', name, offset, offset + bytes - 1));
      return { rows: [{ cells: [[part, length]], omitted: 0 }], next: undefined };
    }
    const [page, next] = await this.#page(name, type, window).catch((error) => {
      if (error.code !== 'TOO_LARGE') throw error;
      throw new HoldfastError('TOO_LARGE', `${error.message}; ${this.sizeAdvice}`);
    });
    const cut = (cells: readonly ReplyValue[]): ValueRow => ({
      cells: cells.slice(0, CELLS_MAX).map((cell) => {
        return [bufferOf(cell).subarray(offset, offset + bytes), bufferOf(cell).length];
      }),
      omitted: Math.max(0, cells.length - CELLS_MAX),
    });
    return { rows: (row === undefined ? page : page.slice(row, row + 1)).map(cut), next };
  }

  /**
   * Returns the replies, where a refused command is only a missing fact. Rejects if a shard is unavailable, because
   * its keys would otherwise appear to be empty or deleted.
   */
  async #facts(requests: Parameters<Connection['pipeline']>[0]): Promise<ReplyValue[]> {
    const replies = await this.connection.pipeline(requests);
    const outage = replies.find((reply) => reply instanceof HoldfastError && OUTAGES.has(reply.code));
    if (outage !== undefined) throw outage;
    return replies;
  }

  /** The ranges ask for one more element, which shows whether another page follows. */
  async #page(
    name: Buffer,
    type: Exclude<KeyType, 'string'>,
    { cursor, isReversed }: RowWindow,
  ): Promise<Page> {
    const connection = this.connection;
    const [command] = READS[type].content;
    if (type === 'hash' || type === 'set') {
      const [next, items] = itemsOf(await connection.call(command, name, cursor ?? 0, 'COUNT', PAGE_ROWS));
      return [
        rowsOf(itemsOf(items), type === 'hash' ? 2 : 1),
        String(next) === '0' ? undefined : String(next),
      ];
    }
    if (type === 'stream') {
      const range = isReversed
        ? ['XREVRANGE', name, cursor ?? '+', '-']
        : [command, name, cursor ?? '-', '+'];
      const entries = itemsOf(await connection.call(...range, 'COUNT', PAGE_ROWS + 1));
      const rows = entries.map(itemsOf).map(([id = null, fields]) => [id, ...itemsOf(fields)]);
      return [rows.slice(0, PAGE_ROWS), rows[PAGE_ROWS]?.[0]?.toString()];
    }
    const first = Number(cursor ?? 0);
    const scores = type === 'zset' ? ['WITHSCORES'] : [];
    const order = isReversed ? ['REV'] : [];
    const items = itemsOf(
      await connection.call(command, name, first, first + PAGE_ROWS, ...order, ...scores),
    );
    const rows = rowsOf(items, 1 + scores.length);
    return [rows.slice(0, PAGE_ROWS), rows.length > PAGE_ROWS ? String(first + PAGE_ROWS) : undefined];
  }
}

/** The requests `key`, `value` and `element`. */
import { HoldfastError } from '../../errors.js';
import { excerptOf, toBytes, wholeCharacters } from '../bytes.js';
import type { Input } from '../input.js';
import {
  type Chunk,
  KEY_TYPES,
  type KeyDetails,
  type KeyType,
  type Row,
  type ValuePage,
} from '../protocol.js';
import { type Key, type KeySource, NAME_BYTES_MAX } from './source.js';

const CHUNK_BYTES = 64 * 1024;
const CELL_BYTES = 1_024;
/** A cursor of `HSCAN` can return more rows than a page usually has. */
const ROW_MAX = 100_000;

const keyOf = (input: Input): Key => ({ db: input.db, name: input.bytes('key', NAME_BYTES_MAX) });

function cursorOf(input: Input, type: KeyType): string | undefined {
  if (!input.has('cursor')) return undefined;
  const isScanned = type === 'hash' || type === 'set';
  return input.text(
    'cursor',
    type === 'stream' ? /^\d{1,20}-\d{1,20}$/ : isScanned ? /^\d{1,20}$/ : /^\d{1,15}$/,
  );
}

async function typeOf(key: Key, source: KeySource): Promise<KeyType> {
  const { type } = await source.details(key);
  const known = KEY_TYPES.find((one) => one === type);
  if (known !== undefined) return known;
  throw new HoldfastError('NOT_SUPPORTED', `the console cannot show the type ${type}; use the command line`);
}

function chunkOf(cell: readonly [Buffer, number] | undefined, wanted: number): Chunk {
  if (cell === undefined) throw new HoldfastError('NOT_FOUND', 'the element does not exist');
  const [selected, length] = cell;
  const offset = Math.min(wanted, length);
  const bytes = offset + selected.length < length ? wholeCharacters(selected) : selected;
  return { data: toBytes(bytes), offset, end: offset + bytes.length, length };
}

export async function keyDetails(input: Input, source: KeySource): Promise<KeyDetails> {
  const key = keyOf(input);
  const { ttlMs, ...facts } = await source.details(key);
  return { key: toBytes(key.name), ...facts, ...(ttlMs >= 0 && { ttlMs }) };
}

export async function valuePage(input: Input, source: KeySource): Promise<ValuePage> {
  const key = keyOf(input);
  const type = await typeOf(key, source);
  const cursor = cursorOf(input, type);
  if (type === 'string') {
    const offset = Number(cursor ?? 0);
    const { rows } = await source.rows(key, type, { cursor: undefined, offset, bytes: CHUNK_BYTES });
    const chunk = chunkOf(rows[0]?.cells[0], offset);
    return { type, chunk, ...(chunk.end < chunk.length && { next: String(chunk.end) }) };
  }
  const page = await source.rows(key, type, { cursor, offset: 0, bytes: CELL_BYTES });
  const rows = page.rows.map(({ cells, omitted }, at): Row => {
    const index = type === 'list' ? [{ data: String(Number(cursor ?? 0) + at) }] : [];
    const excerpts = cells.map(([start, length]) => excerptOf(start, CELL_BYTES, length));
    return { cells: [...index, ...excerpts], ...(omitted > 0 && { omitted }) };
  });
  return { type, rows, ...(page.next !== undefined && { next: page.next }) };
}

export async function element(input: Input, source: KeySource): Promise<Chunk> {
  const key = keyOf(input);
  const [row, cell, offset] = [input.whole('row', 0, ROW_MAX), input.whole('cell'), input.whole('offset')];
  const type = await typeOf(key, source);
  const { rows } = await source.rows(key, type, {
    cursor: cursorOf(input, type),
    row,
    offset,
    bytes: CHUNK_BYTES,
  });
  // The first cell of a list is its index, which the source does not have.
  return chunkOf(rows[0]?.cells[type === 'list' ? cell - 1 : cell], offset);
}

/** The requests `key`, `value` and `element`. */
import { HoldfastError } from '../../base/errors.ts';
import type { ValueRow } from '../../native/addon.ts';
import { excerptOf, toBytes, wholeCharacters } from '../bytes.ts';
import type { Input } from '../input.ts';
import {
  CHUNK_BYTES,
  type Chunk,
  KEY_TYPES,
  type KeyDetails,
  type KeyType,
  PAGE_ROWS,
  type Row,
  type ValuePage,
} from '../protocol.ts';
import { ownTurn } from './local-source.ts';
import { type Key, type KeySource, NAME_BYTES_MAX, type RowWindow } from './source.ts';

const CELL_BYTES = 1_024;
/** A cursor of `HSCAN` can return more rows than a page usually has. */
const ROW_MAX = 100_000;
/** A request with a search ends after this number of pages or bytes, so that its cost does not grow with the value. */
const SEARCH = { pagesMax: 100, bytesMax: 8 * 1024 * 1024, textBytesMax: 256 } as const;

export const keyOf = (input: Input): Key => ({ db: input.db, name: input.bytes('key', NAME_BYTES_MAX) });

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

/** Converts the row with the index `at` on the page that `window` selects. */
function rowOf(type: KeyType, { cells, omitted }: ValueRow, window: RowWindow, at: number): Row {
  const { cursor = '0', isReversed = false } = window;
  const excerpts = cells.map(([start, length]) => excerptOf(start, CELL_BYTES, length));
  // Each new entry of a stream moves the others on the newest page, so an entry is found by its id.
  const place =
    type === 'stream' ? { cursor: String(cells[0]?.[0]), row: 0 } : { cursor, isReversed, row: at };
  return {
    cells: type === 'list' ? [{ data: String(Number(cursor) + at) }, ...excerpts] : excerpts,
    ...(omitted > 0 && { omitted }),
    ...(type === 'zset' && { rank: Number(cursor) + at + 1 }),
    ...(excerpts.some(({ length }) => length !== undefined) && { place }),
  };
}

/** A search reads the same pages as a user who clicks through the value, so the same permissions and limits apply. */
export async function valuePage(input: Input, source: KeySource, signal: AbortSignal): Promise<ValuePage> {
  const key = keyOf(input);
  const type = await typeOf(key, source);
  let cursor = cursorOf(input, type);
  if (type === 'string') {
    const offset = Number(cursor ?? 0);
    const { rows } = await source.rows(key, type, { cursor: undefined, offset, bytes: CHUNK_BYTES });
    const chunk = chunkOf(rows[0]?.cells[0], offset);
    return { type, chunk, ...(chunk.end < chunk.length && { next: String(chunk.end) }) };
  }
  const isReversed = (type === 'zset' || type === 'stream') && input.isSet('isReversed');
  const search = input.has('search') ? input.bytes('search', SEARCH.textBytesMax) : undefined;
  const rows: Row[] = [];
  for (let pages = 1, searched = 0, bytes = 0; ; pages++) {
    const window = { cursor, isReversed, offset: 0, bytes: search ? CHUNK_BYTES : CELL_BYTES };
    const page = await source.rows(key, type, window);
    for (const [at, row] of page.rows.entries()) {
      bytes += row.cells.reduce((sum, [, length]) => sum + length, 0);
      if (!search || row.cells.some(([start]) => start.includes(search)))
        rows.push(rowOf(type, row, window, at));
    }
    searched += page.rows.length;
    cursor = page.next;
    if (cursor === undefined) return { type, rows, searched };
    if (!search || rows.length >= PAGE_ROWS || pages >= SEARCH.pagesMax || bytes >= SEARCH.bytesMax)
      return { type, rows, searched, next: cursor };
    await ownTurn();
    signal.throwIfAborted();
  }
}

export async function element(input: Input, source: KeySource): Promise<Chunk> {
  const key = keyOf(input);
  const row = input.whole('row', 0, ROW_MAX);
  const cell = input.whole('cell');
  const offset = input.whole('offset');
  const type = await typeOf(key, source);
  const { rows } = await source.rows(key, type, {
    cursor: cursorOf(input, type),
    isReversed: type === 'zset' && input.isSet('isReversed'),
    row,
    offset,
    bytes: CHUNK_BYTES,
  });
  // The first cell of a list is its index, which the source does not have.
  return chunkOf(rows[0]?.cells[type === 'list' ? cell - 1 : cell], offset);
}

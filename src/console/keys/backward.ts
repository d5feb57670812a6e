/** Reads a sorted set or a stream in the memory of this process from its end. `browseValue` itself only reads forward. */
import type { ValuePart, ValueRow, ValueWindow } from '../../native/addon.ts';
import { PAGE_ROWS } from '../protocol.ts';
import type { Rows } from './source.ts';

/** Reads a part of one value. It returns fewer rows than requested if their cells are long. */
export type PartReader = (window: Partial<ValueWindow>) => ValuePart;

const ATTEMPTS_MAX = 10;
/** The id of a stream entry has two numbers of 64 bits. Here they are joined to one number. */
const SEQUENCES = 2n ** 64n;
const ID_MAX = SEQUENCES ** 2n - 1n;
const ID_BYTES_MAX = 41;

const textOf = (id: bigint): string => `${id / SEQUENCES}-${id % SEQUENCES}`;
const parseId = (text: string): bigint =>
  text.split('-').reduce((id, part) => id * SEQUENCES + BigInt(part), 0n);
const idOf = ({ cells }: ValueRow): bigint => parseId(String(cells[0]?.[0]));

/** Returns up to `count` members of a sorted set in descending order, after the `skip` highest ones. */
export function membersBackward(read: PartReader, skip: number, count: number): Rows {
  let { length } = read({});
  for (let attempt = 1, rowsMax = count; ; attempt++) {
    const end = Math.max(0, length - skip);
    const start = Math.max(0, end - rowsMax);
    const part = read({ skip: start, rows: end - start });
    // Another thread can add a member between two reads. All higher members then move up, and the page would lack the winner.
    if (part.length !== length && attempt < ATTEMPTS_MAX) length = part.length;
    else if (part.hasMore && part.rows.length < end - start) rowsMax = part.rows.length;
    else return { rows: part.rows.toReversed(), next: start > 0 ? String(skip + end - start) : undefined };
  }
}

/**
 * Returns an id from which the stream has exactly `count` entries up to `newest`, or 0 if it has no more than those.
 * Skipping to the end of a stream would visit each entry. But a stream finds an id at once, so this is a binary search of the ids.
 */
function startOf(read: PartReader, newest: bigint, count: number): bigint {
  let low = 0n;
  let high = newest;
  let start = 0n;
  while (low <= high) {
    const { rows } = read({ fromId: textOf(start), skip: count - 1, rows: 2, cellBytes: ID_BYTES_MAX });
    const found = rows.filter((row) => idOf(row) <= newest).length;
    if (found === 1 || (found === 0 && start === 0n)) break;
    if (found === 0) high = start - 1n;
    else low = start + 1n;
    start = (low + high) / 2n;
  }
  return start;
}

/** Returns a page of a stream in descending order, from the id `cursor` or from the newest entry. */
export function entriesBackward(read: PartReader, cursor: string | undefined): Rows {
  const newest = cursor === undefined ? ID_MAX : parseId(cursor);
  for (let count = PAGE_ROWS; ;) {
    const start = startOf(read, newest, count);
    const part = read({ fromId: textOf(start), rows: count });
    const rows = part.rows.filter((row) => idOf(row) <= newest);
    // Long cells have ended the part before the newest entries, so the page must start later.
    if (part.hasMore && rows.length === part.rows.length && rows.length < count)
      count = Math.min(rows.length, Math.ceil(count / 2));
    else return { rows: rows.reverse(), next: start > 0n ? textOf(start - 1n) : undefined };
  }
}

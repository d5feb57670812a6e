/** Bitmap commands: strings as arrays of bits. The most significant bit of a byte is the first. */
import type { Argument, Bytes } from '../../native/addon.ts';
import { bytes, count, integer, type OneOrMore, pushAll } from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import { checkNames, checkObject, choice } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Reply, Sync, Variant } from '../variants.ts';

/** The value of a bit. */
export type Bit = 0 | 1;

/** The unit of positions in a range. */
export type BitUnit = 'byte' | 'bit';

/** A range of a string for `bitcount`. Negative positions count from the end, -1 is the last. */
export interface BitcountRange {
  /** The first position. */
  start: number;
  /** The last position, inclusive. */
  end: number;
  /** The unit of `start` and `end`. Default: `byte`. */
  unit?: BitUnit | undefined;
}

/** A range of a string for `bitpos`. Negative positions count from the end, -1 is the last. */
export interface BitposRange {
  /** The first position. Default: 0. */
  start?: number | undefined;
  /** The last position, inclusive. If omitted, the string is treated as zero-padded on the right. */
  end?: number | undefined;
  /** The unit of `start` and `end`. Default: `byte`. Requires `end`. */
  unit?: BitUnit | undefined;
}

/**
 * A bitwise operation. Shorter strings are padded with zeros. `not` takes a single string. Added in Redis 8.2:
 * - `diff`: bits set in the first string and in no other
 * - `diff1`: bits set in any other string but not in the first
 * - `andor`: bits set in the first string and in at least one other
 * - `one`: bits set in exactly one string
 */
export type BitOperation = 'and' | 'or' | 'xor' | 'not' | 'diff' | 'diff1' | 'andor' | 'one';

/**
 * An integer type: `i1` to `i64` signed, `u1` to `u63` unsigned. TypeScript does not check the range, the
 * command does.
 */
export type BitfieldType = `i${number}` | `u${number}`;

/** The position of an integer: an offset in bits, or `'#n'` for `n` times the width of its type. */
export type BitfieldOffset = number | `#${number}`;

/** Reads an integer. The result is its value. */
export interface BitfieldGet {
  /** Type of the integer. */
  get: BitfieldType;
  /** Position of the integer. */
  at: BitfieldOffset;
}

/**
 * What happens if a number does not fit: `wrap` keeps the low bits, `sat` uses the nearest number that fits,
 * `fail` changes nothing and returns `null`.
 */
export type BitfieldOverflow = 'wrap' | 'sat' | 'fail';

/** Writes an integer. The result is the previous value. */
export interface BitfieldSet {
  /** Type of the integer. */
  set: BitfieldType;
  /** Position of the integer. */
  at: BitfieldOffset;
  /** The new value. */
  value: number | bigint;
  /** What happens if the value does not fit. Default: `wrap`. */
  overflow?: BitfieldOverflow | undefined;
}

/** Adds to an integer. The result is the sum. */
export interface BitfieldIncrement {
  /** Type of the integer. */
  incrby: BitfieldType;
  /** Position of the integer. */
  at: BitfieldOffset;
  /** The number to add. */
  by: number | bigint;
  /** What happens if the sum does not fit. Default: `wrap`. */
  overflow?: BitfieldOverflow | undefined;
}

/** An operation of `bitfield`. */
export type BitfieldStep = BitfieldGet | BitfieldSet | BitfieldIncrement;

/** Bitmap commands that read. */
export interface BitmapReads<F extends Variant> {
  /**
   * Returns the bit at `offset`, or 0 if the string is shorter.
   *
   * Redis: `GETBIT`. O(1).
   * @throws HoldfastError `WRONGTYPE` if the key holds a non-string value (this applies to all bitmap commands); `ERR`
   * for an offset above 2^32 - 1.
   */
  getbit(key: Bytes, offset: number): Reply<F, Bit>;
  /** Returns the number of set bits in the string or a range of it. Redis: `BITCOUNT`. O(n). */
  bitcount(key: Bytes, range?: BitcountRange): Reply<F, number>;
  /**
   * Returns the offset of the first bit with this value, or -1 if there is none. Without `end`, the string is treated
   * as zero-padded on the right.
   *
   * Redis: `BITPOS`. O(n).
   */
  bitpos(key: Bytes, bit: Bit, range?: BitposRange): Reply<F, number>;
  /**
   * Read-only variant of `bitfield`, also available on `store.local` and `store.leased`.
   *
   * Redis: `BITFIELD_RO`. O(1) per operation.
   */
  bitfield_ro(key: Bytes, steps: OneOrMore<BitfieldGet>): Reply<F, number[]>;
}

/** Bitmap commands that write. */
export interface BitmapWrites<F extends Variant> {
  /**
   * Sets or clears a bit, and returns its previous value. The string is padded with zeros if it is too short.
   *
   * Redis: `SETBIT`. Amortized O(1).
   * @throws HoldfastError `ERR` for an offset above 2^32 - 1.
   */
  setbit(key: Bytes, offset: number, bit: Bit): Reply<F, Bit>;
  /**
   * Combines strings, stores the result at `destination`, and returns its length in bytes (the length of the longest
   * input). Replaces a value of any type. An empty result deletes `destination`.
   *
   * Redis: `BITOP`. O(n).
   */
  bitop(operation: BitOperation, destination: Bytes, keys: OneOrMore<Bytes>): Reply<F, number>;
  /**
   * Reads and writes integers of any width inside a string, in order. Returns the result of each operation. Integers
   * above 2^53 are rounded to the nearest number; `call` returns them exactly.
   *
   * Redis: `BITFIELD`. O(1) per operation.
   * @throws HoldfastError `ERR` for an invalid type, or an offset above 2^32 - 1.
   */
  bitfield(key: Bytes, steps: OneOrMore<BitfieldStep>): Reply<F, (number | null)[]>;
}

const pushUnit = choice<BitUnit>({ byte: 'BYTE', bit: 'BIT' });
const pushOperation = choice<BitOperation>({
  and: 'AND',
  or: 'OR',
  xor: 'XOR',
  not: 'NOT',
  diff: 'DIFF',
  diff1: 'DIFF1',
  andor: 'ANDOR',
  one: 'ONE',
});
const pushOverflow = choice<BitfieldOverflow>({ wrap: 'WRAP', sat: 'SAT', fail: 'FAIL' });

function bit(value: Bit, name: string): Bit {
  if (value === 0 || value === 1) return value;
  throw typeof value === 'number'
    ? new RangeError(`${name} must be 0 or 1, not ${value}`)
    : new TypeError(`${name} must be 0 or 1`);
}

function shapeBit(reply: Parameters<typeof shape.integer>[0]): Bit {
  return shape.integer(reply) === 0 ? 0 : 1;
}

function pushBitcountRange(argv: Argument[], range: BitcountRange | undefined): Argument[] {
  if (range === undefined) return argv;
  checkNames('bitcount', range, ['start', 'end', 'unit']);
  argv.push(integer(range.start, "option 'start'"), integer(range.end, "option 'end'"));
  if (range.unit !== undefined) pushUnit(argv, range.unit, 'UNIT', 'unit');
  return argv;
}

function pushBitposRange(argv: Argument[], range: BitposRange | undefined): Argument[] {
  if (range === undefined) return argv;
  checkNames('bitpos', range, ['start', 'end', 'unit']);
  const { start = 0, end, unit } = range;
  argv.push(integer(start, "option 'start'"));
  if (end !== undefined) argv.push(integer(end, "option 'end'"));
  if (unit === undefined) return argv;
  if (end === undefined) throw new TypeError("option 'unit' of bitpos needs 'end'");
  pushUnit(argv, unit, 'UNIT', 'unit');
  return argv;
}

function fieldOffset(value: BitfieldOffset, name: string): Argument {
  return typeof value === 'number' ? count(value, name) : bytes(value, name);
}

/** The properties of each kind of operation. The first one identifies the kind. */
const STEP_KINDS: readonly (readonly string[])[] = [
  ['get', 'at'],
  ['set', 'at', 'value', 'overflow'],
  ['incrby', 'at', 'by', 'overflow'],
];

function namesOf(step: BitfieldStep): readonly string[] {
  return STEP_KINDS.find(([kind = '']) => kind in step) ?? [...new Set(STEP_KINDS.flat())];
}

/** In Redis, `OVERFLOW` applies to all operations that follow. Here each operation has its own setting. */
function pushSteps(argv: Argument[], steps: OneOrMore<BitfieldStep>): Argument[] {
  const all = Array.isArray(steps) ? steps : [steps];
  if (all.length === 0) throw new RangeError('steps must not be empty');
  let mode: BitfieldOverflow = 'wrap';
  for (const [i, step] of all.entries()) {
    const name = `steps[${i}]`;
    checkObject(name, step);
    checkNames(name, step, namesOf(step));
    const overflow: BitfieldOverflow = 'get' in step ? mode : (step.overflow ?? 'wrap');
    if (overflow !== mode) {
      argv.push('OVERFLOW');
      pushOverflow(argv, overflow, 'OVERFLOW', 'overflow');
      mode = overflow;
    }
    pushStep(argv, step, name);
  }
  return argv;
}

function pushStep(argv: Argument[], step: BitfieldStep, name: string): void {
  const at = fieldOffset(step.at, `at of ${name}`);
  if ('get' in step) {
    argv.push('GET', bytes(step.get, `get of ${name}`), at);
  } else if ('set' in step) {
    argv.push('SET', bytes(step.set, `set of ${name}`), at, integer(step.value, `value of ${name}`));
  } else {
    argv.push('INCRBY', bytes(step.incrby, `incrby of ${name}`), at, integer(step.by, `by of ${name}`));
  }
}

/** The definitions of {@link BitmapReads}. */
export const bitmapReads = {
  getbit: {
    encode: (key, offset) => ['GETBIT', bytes(key, 'key'), count(offset, 'offset')],
    shape: shapeBit,
  },
  bitcount: {
    encode: (key, range) => pushBitcountRange(['BITCOUNT', bytes(key, 'key')], range),
    shape: shape.integer,
  },
  bitpos: {
    encode: (key, value, range) => pushBitposRange(['BITPOS', bytes(key, 'key'), bit(value, 'bit')], range),
    shape: shape.integer,
  },
  bitfield_ro: {
    encode: (key, steps) => pushSteps(['BITFIELD_RO', bytes(key, 'key')], steps),
    shape: shape.integers,
  },
} satisfies Definitions<BitmapReads<Sync<Bulk>>>;

/** The definitions of {@link BitmapWrites}. */
export const bitmapWrites = {
  setbit: {
    encode: (key, offset, value) => ['SETBIT', bytes(key, 'key'), count(offset, 'offset'), bit(value, 'bit')],
    shape: shapeBit,
  },
  bitop: {
    encode: (operation, destination, keys) => {
      const argv: Argument[] = ['BITOP'];
      pushOperation(argv, operation, 'OPERATION', 'operation');
      argv.push(bytes(destination, 'destination'));
      return pushAll(argv, keys, 'keys', bytes);
    },
    shape: shape.integer,
  },
  bitfield: {
    encode: (key, steps) => pushSteps(['BITFIELD', bytes(key, 'key')], steps),
    shape: shape.arrayOf(shape.integerOrNull),
  },
} satisfies Definitions<BitmapWrites<Sync<Bulk>>>;

/**
 * Replaces the commands of a server by requests with the same effect on the shards of a store. A server propagates a
 * command only if its condition was met, so conditions can be dropped. The input is not trusted: each function makes
 * one pass over the arguments, and its output is linear in their size.
 */
import { HoldfastError } from '../../base/errors.ts';
import { excerpt, nameOf } from '../../resp/codec/arguments.ts';

/** A command of the stream: its name, and its arguments. */
export type Argv = readonly Buffer[];

const SET = Buffer.from('SET');
/** The conditions of `SET` that have a value. */
const COMPARISONS = new Set(['IFEQ', 'IFNE', 'IFDEQ', 'IFDNE']);
/** The options of `XADD` and `XTRIM` that have no value. */
const TRIMMING_FLAGS = new Set(['NOMKSTREAM', 'KEEPREF', 'DELREF', 'ACKED']);
/** Enough for `PXAT` and its time. */
const EXPIRY_BYTES_MAX = 32;

/** Returns the error for a command that stops the following. */
export function refusal(code: string, argv: Argv, reason: string): HoldfastError {
  const start = argv.slice(0, 2).map((each) => excerpt(each));
  return new HoldfastError(code, `${JSON.stringify(start.join(' '))} ${reason}`);
}

function unknownOption(argv: Argv, option: Buffer | undefined): HoldfastError {
  return refusal(
    'NOT_SUPPORTED',
    argv,
    `has the option ${JSON.stringify(excerpt(option))}, which holdfast does not support`,
  );
}

/**
 * Returns the commands of the store for the command `name`.
 *
 * @throws HoldfastError `NOT_SUPPORTED` for an option without an equivalent.
 */
export function translate(name: string, argv: Argv, shards: number): Argv[] {
  switch (name) {
    case 'DEL':
    case 'UNLINK':
      return shards === 1 ? [argv] : argv.slice(1).map((key) => [...argv.slice(0, 1), key]);
    case 'SET':
      return [withoutComparison(argv)];
    case 'MSET':
    case 'MSETNX':
      return sets(argv.slice(1), []);
    case 'MSETEX':
      return setsWithExpiry(argv);
    case 'HSETEX':
      return [withoutFieldConditions(withFieldsLast(argv, 2))];
    case 'HPEXPIREAT':
      return [withFieldsLast(argv, 1)];
    case 'XADD':
    case 'XTRIM':
      return [withKnownTrimming(name, argv)];
    default:
      return [argv];
  }
}

function withoutComparison(argv: Argv): Argv {
  if (argv.length <= 3) return argv;
  const kept = argv.slice(0, 3);
  for (let at = 3; at < argv.length; at++) {
    if (COMPARISONS.has(nameOf(argv[at]))) at++;
    else kept.push(...argv.slice(at, at + 1));
  }
  return kept;
}

function sets(pairs: Argv, options: Argv): Argv[] {
  return pairs.flatMap((_, at) => (at % 2 === 0 ? [[SET, ...pairs.slice(at, at + 2), ...options]] : []));
}

function setsWithExpiry(argv: Argv): Argv[] {
  const end = 2 + 2 * Number(argv[1]);
  const options = argv.slice(end).filter((option) => !/^[NX]X$/.test(nameOf(option)));
  // Each key gets a copy of the options, which would need quadratic memory if they could be long.
  if (options.length > 2 || options.some(({ length }) => length > EXPIRY_BYTES_MAX))
    throw unknownOption(argv, options.at(-1));
  return sets(argv.slice(2, end), options);
}

/** Redis 8 also accepts options after the fields, and keeps this order. A field has `width` arguments. */
function withFieldsLast(argv: Argv, width: number): Argv {
  const start = argv.findIndex((argument, at) => at > 1 && nameOf(argument) === 'FIELDS');
  const end = start + 2 + width * Number(argv[start + 1]);
  return end > start ? [...argv.slice(0, start), ...argv.slice(end), ...argv.slice(start, end)] : argv;
}

/**
 * The server has ignored its expired fields when it checked these conditions. The store still has such a field until
 * its removal arrives, so it could come to another result. The options must stand before `FIELDS`.
 */
function withoutFieldConditions(argv: Argv): Argv {
  const start = argv.findIndex((argument, at) => at > 1 && nameOf(argument) === 'FIELDS');
  return argv.filter((argument, at) => at < 2 || at >= start || !/^F?[NX]X$/.test(nameOf(argument)));
}

/**
 * Removes the `LIMIT` of `XADD` and `XTRIM`. A server replaces an approximate threshold by the exact one, but keeps
 * the `LIMIT`, which is then invalid. An unknown option of `XADD` is refused here, because the store would take it for the id.
 */
function withKnownTrimming(name: string, argv: Argv): Argv {
  const kept = argv.slice(0, 2);
  let at = 2;
  // The id of `XADD` ends its options. A server passes it on as the client has written it, for example as `+1`.
  while (at < argv.length && (name !== 'XADD' || /^[A-Z]/.test(nameOf(argv[at])))) {
    const option = nameOf(argv[at]);
    let width = 1;
    if (option === 'MAXLEN' || option === 'MINID') {
      width = /^[=~]$/.test(nameOf(argv[at + 1])) ? 3 : 2;
      kept.push(...argv.slice(at, at + width));
    } else if (TRIMMING_FLAGS.has(option)) kept.push(...argv.slice(at, at + width));
    else if (option === 'LIMIT') width = 2;
    else throw unknownOption(argv, argv[at]);
    at += width;
  }
  return kept.concat(argv.slice(at));
}

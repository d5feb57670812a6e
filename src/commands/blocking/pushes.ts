/** Finds the writes that can add elements for blocked clients. */
import type { Argument } from '../../native/addon.js';
import type { Request } from '../executor.js';

/** The elements that a write can add to an empty list or sorted set. */
export interface Push {
  readonly database: number | undefined;
  /** The key. If an option names it, all arguments, one of which is the key. */
  readonly keys: readonly Argument[];
  /** Maximum number of added elements. */
  readonly count: number;
}

/**
 * Index of the destination key in `argv`, or 0 if an option names it. Returns the number of elements for a request with
 * `length` arguments.
 */
type Rule = readonly [at: number, count: (length: number) => number];

const one = (): number => 1;
const any = (): number => Number.POSITIVE_INFINITY;
const elements: Rule = [1, (length) => length - 2];

const RULES: ReadonlyMap<string, Rule> = new Map([
  ['lpush', elements],
  ['rpush', elements],
  ['lmove', [2, one]],
  ['rpoplpush', [2, one]],
  ['blmove', [2, one]],
  ['brpoplpush', [2, one]],
  ['zadd', [1, (length) => Math.floor((length - 2) / 2)]],
  ['zincrby', [1, one]],
  ['geoadd', [1, (length) => Math.floor((length - 2) / 3)]],
  ['zunionstore', [1, any]],
  ['zinterstore', [1, any]],
  ['zdiffstore', [1, any]],
  ['zrangestore', [1, any]],
  ['geosearchstore', [1, any]],
  ['georadius', [0, any]],
  ['georadiusbymember', [0, any]],
  ['sort', [0, any]],
  ['restore', [1, any]],
  ['rename', [2, any]],
  ['renamenx', [2, any]],
  ['move', [1, any]],
  ['copy', [2, any]],
]);

/** Whether the command can add elements. */
export function mayPush({ name }: Request['command']): boolean {
  return RULES.has(name);
}

/** Returns what the request can add, or `undefined` for other commands. */
export function pushOf({ argv, command, database }: Request): Push | undefined {
  const rule = RULES.get(command.name);
  if (rule === undefined) return undefined;
  const [at, count] = rule;
  // For `COPY` with `DB` and for `SWAPDB`, native code wakes the clients.
  const target = command.name === 'move' ? Number(argv[2]) : database;
  return {
    database: target,
    keys: at === 0 ? argv.slice(1) : argv.slice(at, at + 1),
    count: count(argv.length),
  };
}

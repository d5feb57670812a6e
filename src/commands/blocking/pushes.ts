/** Finds the writes that can add elements for blocked clients. */
import type { Argument } from '../../native/addon.ts';
import type { PushFact } from '../../native/addon-commands.ts';
import type { Request } from '../executor.ts';

/** The elements that a write can add to an empty list or sorted set. */
export interface Push {
  readonly database: number | undefined;
  /** The key. If an option names it, all arguments, one of which is the key. */
  readonly keys: readonly Argument[];
  /** Maximum number of added elements. */
  readonly count: number;
}

function countOf({ count }: PushFact, length: number): number {
  if (count === 'one') return 1;
  return count === 'many' ? Number.POSITIVE_INFINITY : Math.floor((length - 2) / count.step);
}

/** Returns what the request can add, or `undefined` for other commands. */
export function pushOf({ argv, command, database }: Request): Push | undefined {
  const { push } = command;
  if (push === null) return undefined;
  // For `COPY` with `DB` and for `SWAPDB`, native code wakes the clients.
  const target = command.name === 'move' ? Number(argv[2]) : database;
  return {
    database: target,
    keys: push.key === 'option' ? argv.slice(1) : argv.slice(push.key, push.key + 1),
    count: countOf(push, argv.length),
  };
}

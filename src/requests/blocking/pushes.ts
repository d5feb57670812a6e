/** Finds the writes that can add elements for blocked clients. */

import type { Request } from '../../commands/executor.ts';
import { runsScript, withoutCaller } from '../../commands/script-caller.ts';
import type { Argument, AttemptReason } from '../../native/addon.ts';
import type { PushFact } from '../../native/addon-commands.ts';

/** The elements that a write can add to an empty list or sorted set. */
export interface Push {
  readonly database: number | undefined;
  readonly reason: Extract<AttemptReason, 'push' | 'script'>;
  /** The key. If an option names it, all arguments, one of which is the key. For a script, the keys that it declares. */
  readonly keys: readonly Argument[];
  /** Maximum number of added elements. */
  readonly count: number;
}

function countOf({ count }: PushFact, length: number): number {
  if (count === 'one') return 1;
  return count === 'many' ? Number.POSITIVE_INFINITY : Math.floor((length - 2) / count.step);
}

/** Nobody knows what a script will add, so native code limits the attempts that follow it (rule D5). */
function pushOfScript(request: Request): Push {
  const [, , keyCount, ...rest] = withoutCaller(request);
  return {
    database: request.database,
    reason: 'script',
    keys: rest.slice(0, Math.max(0, Number(keyCount))),
    count: Number.POSITIVE_INFINITY,
  };
}

/** Returns what the request can add, or `undefined` for other commands. */
export function pushOf(request: Request): Push | undefined {
  const { argv, command, database } = request;
  if (command.write && runsScript(request)) return pushOfScript(request);
  const { push } = command;
  if (push === null) return undefined;
  // For `COPY` with `DB` and for `SWAPDB`, native code wakes the clients.
  const target = command.name === 'move' ? Number(argv[2]) : database;
  return {
    database: target,
    reason: 'push',
    keys: push.key === 'option' ? argv.slice(1) : argv.slice(push.key, push.key + 1),
    count: countOf(push, argv.length),
  };
}

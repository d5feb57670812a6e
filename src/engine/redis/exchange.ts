/** Converts requests to commands that Redis 7.0 has. */

import { HoldfastError } from '../../base/errors.ts';
import { copyArgv, type Request } from '../../commands/executor.ts';
import { checkArgumentBytes } from '../../commands/request-size.ts';
import { native } from '../../native/addon.ts';
import type { Argv, Exchange } from './link.ts';

const IF_EQUAL = "if redis.call('GET', KEYS[1]) == ARGV[1] then";
const SET_IF_EQUAL = `${IF_EQUAL} return redis.call('SET', KEYS[1], unpack(ARGV, 2)) end`;
const DELETE_IF_EQUAL = `${IF_EQUAL} return redis.call('DEL', KEYS[1]) end return 0`;

function commandOf({ argv, command }: Request): Argv {
  checkArgumentBytes(argv);
  const args = copyArgv(argv.slice(1));
  if (command.name === 'delifeq' && args.length === 2) return ['EVAL', DELETE_IF_EQUAL, 1, ...args];
  if (command.name === 'set' && args[2] === 'IFEQ') {
    const [key = '', value = '', , expected, ...options] = args;
    const isComparison =
      expected !== undefined &&
      !options.some((option) => /^(GET|NX|XX|IF(NE|DEQ|DNE))$/i.test(String(option)));
    if (isComparison) return ['EVAL', SET_IF_EQUAL, 1, key, expected, value, ...options];
  }
  // ioredis converts the arguments and replies of some commands, but only if their names are in lower case.
  return [command.name.toUpperCase(), ...args];
}

/** Returns the exchange for a single command. */
export function single(request: Request, bytes: boolean): Exchange {
  return { commands: [commandOf(request)], writes: request.command.write, bytes };
}

/** Returns the exchange for a transaction. */
export function atomic(requests: readonly Request[], bytes: boolean): Exchange {
  const writes = requests.some(({ command }) => command.write);
  return { commands: [['MULTI'], ...requests.map(commandOf), ['EXEC']], writes, bytes };
}

/** Returns the keys of requests to a Redis Cluster. Throws `CROSSSLOT` if a request can use any key. */
export function keysOf(requests: readonly Request[]): Buffer[] {
  return requests.flatMap(({ argv, command }) => {
    const keys = native.keysOf(argv);
    if (keys !== null) return keys;
    throw new HoldfastError(
      'CROSSSLOT',
      `CROSSSLOT ${command.name} may use keys of any slot of the Redis Cluster`,
    );
  });
}

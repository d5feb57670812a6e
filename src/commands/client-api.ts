/** Installs the typed methods on the classes of the client API, and builds requests. */

import { HoldfastError, REDACTED, takesPassword } from '../base/errors.ts';
import type { Argument, Bytes, CommandFact } from '../native/addon.ts';
import { errorOfLine } from '../resp/codec/reply.ts';
import { argument, bytes } from './arguments.ts';
import type { AnyDefinition, Definition } from './definition.ts';
import type { Request } from './executor.ts';
import { factOf } from './facts.ts';
import { tooManyArguments } from './redis-style.ts';

/** The method that runs a definition. A symbol, so that it is not part of the public API. */
export const RUN = Symbol('run');

/** Members without a check of the number of arguments. */
const UNLIMITED = ['constructor', 'call'];

// biome-ignore lint/suspicious/noExplicitAny: what it takes and where it belongs was checked where it was written
type Method = (this: any, ...args: any[]) => unknown;

/** A class that typed methods can be installed on. */
interface Api {
  [RUN](definition: AnyDefinition, args: never): unknown;
}

/**
 * Adds a method for each definition to `api`. A method in `fastPaths` takes precedence. The class's own
 * methods then also refuse surplus arguments.
 */
export function install(
  api: Api,
  definitions: Readonly<Record<string, AnyDefinition>>,
  fastPaths: Readonly<Record<string, Method>> = {},
): void {
  for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(api))) {
    if (typeof value !== 'function' || UNLIMITED.includes(name)) continue;
    installMethod(api, name, value.length, value);
  }
  for (const [name, definition] of Object.entries(definitions)) {
    const generic: Method = function (this: Api, ...args: unknown[]): unknown {
      return this[RUN](definition, args as never);
    };
    installMethod(api, name, definition.encode.length, fastPaths[name] ?? generic, definition.encode);
  }
}

/**
 * Adds a method that throws if it receives more than `most` arguments. JavaScript would ignore them:
 * `del('a', 'b')` would delete only `a`. `check` checks the arguments without an effect, for a better message.
 */
export function installMethod(
  api: object,
  name: string,
  most: number,
  method: Method,
  check?: (...args: never) => unknown,
): void {
  const exact = {
    [name](this: unknown, ...args: unknown[]): unknown {
      if (args.length > most) throw tooManyArguments(name, most, args, check);
      return method.apply(this, args);
    },
  };
  Object.defineProperty(api, name, { value: exact[name], writable: true, configurable: true });
}

/** Checks the arguments of `call`. */
export function argvOf(name: Bytes, args: readonly Argument[]): Argument[] {
  const argv: Argument[] = [bytes(name, 'name')];
  for (const arg of args) argv.push(argument(arg, `argument ${argv.length}`));
  return argv;
}

/** `call('CONFIG', ...)` is a natural first attempt, and the error of Redis alone suggests that there is no `CONFIG`. */
const PORT_ADVICE =
  'connection and server commands, such as CONFIG, INFO and CLIENT, exist only on the RESP server';

/** Looks up the command and returns the request. The error for an unknown command starts like that of Redis. */
export function requestOf(argv: readonly Argument[]): Request {
  const [name = '', ...args] = argv;
  const command = factOf(name);
  if (command !== undefined) return { argv, command };
  // Redis prints strings up to the first zero byte.
  const quoted = (text: Argument): string => String(text).slice(0, 128).split('\0', 1)[0] ?? '';
  const seen = takesPassword(quoted(name)) ? `${REDACTED} ` : args.map((arg) => `'${quoted(arg)}' `).join('');
  throw errorOfLine(
    `ERR unknown command '${quoted(name)}', with args beginning with: ${seen.slice(0, 128)}(${PORT_ADVICE})`,
  );
}

/** Encodes the arguments of a typed method. */
export function encodeRequest<A extends readonly unknown[], R>(
  definition: Definition<A, R>,
  args: A,
): Request {
  const argv = definition.encode(...args);
  return { argv, command: knownFact(argv) };
}

function knownFact(argv: readonly Argument[]): CommandFact {
  const command = factOf(argv[0] ?? '');
  if (command === undefined)
    throw new HoldfastError('INTERNAL', `the command table has no ${String(argv[0])}`);
  return command;
}

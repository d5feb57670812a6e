/** The faults that a test has prepared for the next commands of Redis clients. */

import { text, whole } from '../../base/option-checks.ts';
import { checkNames } from '../../commands/options.ts';
import { descriptionOf, keysOf } from '../../resp-server/reference/requests.ts';

/** Selects the commands that a fault applies to. */
export interface FaultOptions {
  /** How many commands to affect, or `Infinity`. Default: 1. */
  times?: number | undefined;
  /** Only affect commands that use this key. Include any client-side key prefix. Default: all keys. */
  key?: string | undefined;
}

/** What happens to a command. */
export type Effect =
  | { readonly kind: 'error'; readonly reply: string }
  | { readonly kind: 'delay'; readonly ms: number }
  | { readonly kind: 'lostReply'; readonly disconnects: boolean };

/** Clients send these commands by themselves, and ignore some of their errors. So they must not use up a fault for `*`. */
const OF_CONNECTION = [
  'HELLO',
  'AUTH',
  'CLIENT',
  'SELECT',
  'INFO',
  'CLUSTER',
  'READONLY',
  'SENTINEL',
  'QUIT',
];

interface Fault {
  /** The name of a command in upper case, or `*`. */
  readonly name: string;
  readonly key: Buffer | undefined;
  readonly effect: Effect;
  left: number;
}

/** Returns the name of a command in upper case. A misspelled name throws, because it would silently match nothing. */
export function commandNameOf(command: string): string {
  const name = text(command, 'the command').toUpperCase();
  if (descriptionOf([Buffer.from(name)]) !== undefined) return name;
  const advice = "pass only the first word that the client sends, such as 'SET', 'EVALSHA' or 'XGROUP'";
  throw new TypeError(`there is no command '${command}'; ${advice}`);
}

/** The faults of one store. A command has at most one fault: the oldest that matches. */
export class Faults {
  readonly #faults = new Set<Fault>();

  /** Returns a function that removes the fault. `method` names the caller in errors. */
  add(method: string, command: string, effect: Effect, options: FaultOptions): () => void {
    checkNames(method, options, ['times', 'key', ...(effect.kind === 'lostReply' ? ['disconnect'] : [])]);
    const { times = 1, key } = options;
    const fault = {
      name: command === '*' ? command : commandNameOf(command),
      key: key === undefined ? undefined : Buffer.from(text(key, 'key')),
      effect,
      left: times === Number.POSITIVE_INFINITY ? times : whole(times, 'times', 1),
    };
    this.#faults.add(fault);
    return () => void this.#faults.delete(fault);
  }

  /** Returns the effect for a request, and counts it. `name` is its first argument in upper case. */
  take(name: string, argv: readonly Buffer[]): Effect | undefined {
    for (const fault of this.#faults) {
      const { key } = fault;
      if (fault.name === '*' ? OF_CONNECTION.includes(name) : fault.name !== name) continue;
      if (key !== undefined && !keysOf(argv).some((one) => one.equals(key))) continue;
      if (--fault.left === 0) this.#faults.delete(fault);
      return fault.effect;
    }
    return undefined;
  }

  clear(): void {
    this.#faults.clear();
  }
}

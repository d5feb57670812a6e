/** What the commands of the connection and the server have in common. */

import { sleep } from '../base/timers.ts';
import type { Request } from '../commands/executor.ts';
import type { Encoded } from '../native/addon.ts';
import { excerpt, nameOf } from '../resp/codec/arguments.ts';
import * as encode from '../resp/codec/encode.ts';
import type { Client, ServerContext } from './client.ts';
import type { Goal } from './distribution.ts';
import { CATALOG } from './reference/catalog.ts';

export { excerpt, nameOf };

/** Runs a command. A command may only wait for an event if it has a `signal`, which ends the wait. */
export type Run = (
  argv: readonly Buffer[],
  client: Client,
  server: ServerContext,
  signal?: AbortSignal,
) => string | Promise<string>;

/** A reply or a promise of it. `undefined`: the request must be dispatched again later. */
export type Dispatched = Encoded | Promise<Encoded> | undefined;

/** A request as a Redis client has sent it. */
export type ClientRequest = Omit<Request, 'argv'> & { readonly argv: readonly Buffer[] };

/** A command with subcommands. */
export interface Family {
  /** Runs a request without a subcommand, if the arity of the command allows one. */
  readonly run: Run;
  readonly subcommands: ReadonlyMap<string, Run>;
  /** For subcommands of Redis that do not exist here: the reason, and what to use instead. */
  readonly unsupported?: Readonly<Record<string, string>>;
}

/** A command that the store does not run. Its entry in `reference/groups/` has its arity and its flags. */
export type ConnectionCommand = Run | Family;

/** Returns the error reply for a wrong number of arguments. */
export function wrongArity(name: string): string {
  return encode.error(`ERR wrong number of arguments for '${name.toLowerCase()}' command`);
}

/** Whether a request with `length` arguments, including the name, matches the arity. */
export function fitsArity(arity: number, length: number): boolean {
  return arity >= 0 ? length === arity : length >= -arity;
}

/** Commands or subcommands by their names in upper case. */
export type CommandTable = Readonly<Record<string, Run>>;

export const SYNTAX_ERROR = encode.error('ERR syntax error');
export const NOT_INTEGER = 'ERR value is not an integer or out of range';

/** Parses a 64-bit integer as Redis does: no spaces, no leading zeros. Returns `undefined` if it is invalid. */
export function integerOf(argument: Buffer | undefined): bigint | undefined {
  const text = argument?.toString('latin1') ?? '';
  if (!/^(0|-?[1-9]\d{0,18})$/.test(text)) return undefined;
  const value = BigInt(text);
  return BigInt.asIntN(64, value) === value ? value : undefined;
}

/** Parses a timeout in milliseconds. Returns an error reply if it is invalid. */
export function timeoutOf(argument: Buffer | undefined): number | string {
  const ms = integerOf(argument);
  if (ms === undefined) return encode.error('ERR timeout is not an integer or out of range');
  if (ms > Number.MAX_SAFE_INTEGER) return encode.error('ERR timeout is out of range');
  return ms < 0 ? encode.error('ERR timeout is negative') : Number(ms);
}

/** Parses the arguments `numreplicas timeout`. Returns an error reply if they are invalid. */
export function countGoalOf(argv: readonly Buffer[]): Omit<Goal<number>, 'progressOf'> | string {
  const wanted = integerOf(argv[1]);
  const timeoutMs = timeoutOf(argv[2]);
  if (wanted === undefined) return encode.error(NOT_INTEGER);
  return typeof timeoutMs === 'string' ? timeoutMs : { timeoutMs, isEnough: (count) => count >= wanted };
}

const POLL_MS_MAX = 100;

/** Resolves to the progress as soon as the wait has ended. Without `signal`, as in a transaction, it does not wait. */
export async function poll<T>(
  measure: (isFirst: boolean) => T | Promise<T>,
  { timeoutMs, isEnough }: Omit<Goal<T>, 'progressOf'>,
  startMs: number,
  { nowMs }: ServerContext,
  signal?: AbortSignal,
): Promise<T> {
  for (let pollMs = 1; ; pollMs = Math.min(2 * pollMs, POLL_MS_MAX)) {
    const progress = await measure(pollMs === 1);
    const remainingMs = startMs + (timeoutMs || Number.POSITIVE_INFINITY) - nowMs();
    if (isEnough(progress) || remainingMs <= 0 || signal?.aborted !== false) return progress;
    // Catch-all: only the signal rejects.
    await sleep(Math.min(pollMs, remainingMs), { signal }).catch(() => {});
  }
}

/** Returns the error reply for a subcommand with too many arguments. */
export function wrongSubcommand([parent, name]: readonly Buffer[]): string {
  const problem = `unknown subcommand or wrong number of arguments for '${excerpt(name)}'`;
  return encode.error(`ERR ${problem}. Try ${nameOf(parent)} HELP.`);
}

function help([argument]: readonly Buffer[]): string {
  const parent = nameOf(argument);
  const lines = (CATALOG.get(parent)?.subcommands ?? []).flatMap(({ name, syntax, summary }) => [
    `${name.slice(parent.length + 1).toUpperCase()} ${syntax}`.trim(),
    `    ${summary}`,
  ]);
  return encode.array(
    [`${parent} <subcommand> [<argument> ...]. Subcommands are:`, ...lines].map(encode.status),
  );
}

/** Returns a command that needs a subcommand. It also has `HELP`. */
export function family(subcommands: CommandTable): Family {
  return { run: help, subcommands: new Map(Object.entries({ ...subcommands, HELP: help })) };
}

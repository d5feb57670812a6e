/** Finds rows of the native command table. */
import { isUint8Array } from 'node:util/types';
import { type Argument, type CommandFact, native } from '../native/addon.ts';

let facts: ReadonlyMap<string, CommandFact> | undefined;

const textOf = (name: Argument): string =>
  isUint8Array(name) ? Buffer.from(name).toString('latin1') : String(name);

/**
 * Returns the command's row in the native command table, or `undefined` if there is no such command. Ignores
 * case.
 */
export function factOf(name: Argument): CommandFact | undefined {
  facts ??= new Map(native.commandTable().map((fact) => [fact.name.toUpperCase(), fact]));
  const text = textOf(name);
  return facts.get(text) ?? facts.get(text.toUpperCase());
}

/** Returns the row of a subcommand of `command`, or `undefined` if it has none with this name. Ignores case. */
export function subcommandOf(command: CommandFact, name: Argument = ''): CommandFact | undefined {
  if (command.subcommands.length === 0) return undefined;
  const lower = textOf(name).toLowerCase();
  return command.subcommands.find((subcommand) => subcommand.name === lower);
}

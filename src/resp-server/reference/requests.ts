/** Finds the description, the keys and the command of a request. */
import { mayBlock } from '../../commands/blocking/blocking-request.ts';
import { factOf } from '../../commands/facts.ts';
import type { CommandFact } from '../../native/addon.ts';
import { nameOf } from '../../resp/codec/arguments.ts';
import { CATALOG, type Description } from './catalog.ts';
import { findKeys } from './key-specs.ts';

/** Returns the command or subcommand of a request, or `undefined` if it is unknown or internal. */
export function descriptionOf(argv: readonly Buffer[], name = nameOf(argv[0])): Description | undefined {
  const command = name.includes('|') ? undefined : CATALOG.get(name);
  return command?.subcommands.length && argv.length > 1 ? CATALOG.get(`${name}|${nameOf(argv[1])}`) : command;
}

/** Returns the keys of a request, as `COMMAND GETKEYS` finds them. An invalid request may have none. */
export function keysOf(argv: readonly Buffer[], command = descriptionOf(argv)): Buffer[] {
  return command?.keySpecs.flatMap((spec) => findKeys(spec, argv) ?? []) ?? [];
}

/** The internal commands of the store that light clients send. */
const FOR_LIGHT_CLIENTS = ['holdfast.watch', 'holdfast.unwatch'];

/**
 * Returns the command of the store with this name, or `undefined` if clients cannot send it. The other internal
 * commands trust their arguments, because only the store itself creates them. A client could damage replicated state.
 */
export function storeCommandOf(name: string): CommandFact | undefined {
  const command = factOf(name);
  const isInternal = command?.name.startsWith('holdfast.') && !FOR_LIGHT_CLIENTS.includes(command.name);
  return isInternal ? undefined : command;
}

/** Returns the request of Redis that a light client has wrapped in an internal command, or else `argv` itself. */
export function carriedRequest(argv: readonly Buffer[], name = nameOf(argv[0])): readonly Buffer[] {
  if (name === 'HOLDFAST.WATCH') return [Buffer.from('WATCH'), ...argv.slice(2)];
  if (name !== 'HOLDFAST.BLOCK' && name !== 'HOLDFAST.DB') return argv;
  const inner = factOf(nameOf(argv[2]));
  return inner !== undefined && (mayBlock(inner) || inner.name === 'restore') ? argv.slice(2) : argv;
}

/**
 * Only a write runs by the rules of its entry's cluster version. Any other request runs by the newest rules (rule V2), so
 * a recording of its reply would forbid a later version to correct that reply.
 */
import assert from 'node:assert/strict';
import { native } from '../../../../dist/native/addon.js';
import { type Argv, type Request, requestsOf, type Section } from './replay.ts';

export const ROWS = new Map(native.commandTable().map((row) => [row.name, row]));

export const hasArity = ({ arity }: { readonly arity: number }, argv: Argv): boolean =>
  arity < 0 ? argv.length >= -arity : argv.length === arity;

/** Removes the prefixes that name a command's client and database. */
const unwrapped = (argv: Argv): Argv =>
  /^HOLDFAST\.(FROM|DB)$/.test(argv[0] ?? '') ? unwrapped(argv.slice(2)) : argv;

/** Mirrors `Request::writes` in `native/src/state_machine/request.rs`. */
function isWrite(request: Request): boolean {
  const rows = request.map(unwrapped).map((argv) => {
    const row = ROWS.get(argv[0]?.toLowerCase() ?? '');
    return row && hasArity(row, argv) ? row : undefined;
  });
  return !rows.includes(undefined) && rows.some((row) => row?.write);
}

export function assertOnlyWrites(section: Section): void {
  const others = section.cases.flatMap((words) => requestsOf(section, words)).filter((one) => !isWrite(one));
  assert.deepEqual(
    others,
    [],
    `"${section.name}" must run these requests in a script or a writing transaction`,
  );
}

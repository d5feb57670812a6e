/** The numbers of entry kinds, in log files and in messages. */
import type { EntryKind } from './types.js';

const codes: { readonly [K in EntryKind]: number } = { noop: 1, normal: 2, configuration: 3 };
const kinds = new Map((Object.entries(codes) as [EntryKind, number][]).map(([kind, code]) => [code, kind]));

/** Returns the number of a kind. */
export function entryKindCode(kind: EntryKind): number {
  return codes[kind];
}

/** Returns the kind with this number, or `undefined` if there is none. */
export function entryKindOf(code: number): EntryKind | undefined {
  return kinds.get(code);
}

/**
 * Compares logs that may have diverged (rule P6). Within one Raft history, the log with the higher last term or index is
 * the newer one. That says nothing about a copied directory, in which every start raises the term and appends entries.
 */
import { crc32 } from 'node:zlib';
import type { EntryId } from '../raft/types.ts';
import type { StoredEntries } from './stored-entries.ts';

/** The first entry of a term. Its CRC-32 tells apart two copies that have used the same term, and is 0 or missing if unknown. */
export type TermStart = EntryId & { readonly crc?: number | undefined };

/** An entry, with the {@link TermStart.crc} of its term. */
export type HistoryPoint = EntryId & { readonly termCrc?: number | undefined };

/** The entries that have led to the state of a shard, including the compacted ones. */
export interface LogHistory {
  /** The newest terms, in ascending order (rule P5). */
  readonly terms: readonly TermStart[];
  readonly last: EntryId;
}

/** Returns the `terms` of a snapshot, followed by those that begin in the `entries` after it. Reads no file. */
export function withLogTerms(terms: readonly TermStart[], entries: StoredEntries | undefined): TermStart[] {
  const all = [...terms];
  // A term begins with a no-op or a configuration, and the sample of either is the whole entry.
  for (const { index, term, data } of entries?.samples() ?? [])
    if (term > (all.at(-1)?.term ?? 0)) all.push({ index, term, crc: crc32(data) });
  return all;
}

/** Returns the last entry of a history, for a comparison with another one. */
export function endOf({ terms, last }: LogHistory): HistoryPoint {
  return { ...last, termCrc: terms.findLast(({ term }) => term === last.term)?.crc };
}

/** Whether the term of `point` begins with another entry in this history, which proves that two copies have run. */
export function hasRivalTerm({ terms }: LogHistory, { term, termCrc }: HistoryPoint): boolean {
  const { crc } = terms.find((start) => start.term === term) ?? {};
  return Boolean(crc && termCrc && crc !== termCrc);
}

/**
 * Whether a history includes the entry `point`. Also true if `terms` no longer goes back that far, as after a thousand
 * elections during an archive outage, because there is nothing to compare.
 */
export function includes(history: LogHistory, point: HistoryPoint): boolean {
  const { terms, last } = history;
  if (point.term < (terms[0]?.term ?? 1)) return true;
  const at = terms.findIndex(({ term }) => term === point.term);
  if (at < 0 || hasRivalTerm(history, point)) return false;
  return point.index < (terms[at + 1]?.index ?? last.index + 1);
}

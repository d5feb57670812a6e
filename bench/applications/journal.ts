/** The record of the calls of one process during a fault. It is a file, so that it survives a kill of the process. */
import { readFileSync } from 'node:fs';

/** The start of all keys during faults. In a Redis Cluster, it puts them on the one master that the fault hits. */
export const FAULT_TAG = '{fault}';

/** One line of a journal. All times are from `clockMs`. */
export type JournalEntry =
  /** The first and the last moment at which the process sent calls. */
  | { readonly kind: 'begin' | 'end'; readonly atMs: number }
  /** A write was sent, or was acknowledged. Each key is written by one call. */
  | { readonly kind: 'sent' | 'acknowledged'; readonly atMs: number; readonly key: string }
  /** A read that started at `atMs` has found the key, or has not. */
  | { readonly kind: 'found' | 'absent'; readonly atMs: number; readonly key: string };

/** Returns the entries of a journal. A last line that a kill has cut off is left out. */
export function readJournal(path: string): JournalEntry[] {
  const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line));
}

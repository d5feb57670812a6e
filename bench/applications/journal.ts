/** Records one process's calls during a fault. The journal is a file, so it survives a kill. */
import { readFileSync } from 'node:fs';

/**
 * The prefix of all keys in fault runs. In Redis Cluster, it puts them on the master that the fault targets.
 */
export const FAULT_TAG = '{fault}';

/** One line of a journal. All times are from `clockMs`. */
export type JournalEntry =
  /** The first and the last moment at which the process sent calls. */
  | { readonly kind: 'begin' | 'end'; readonly atMs: number }
  /** A write was sent, or was acknowledged. Each key is written by one call. */
  | { readonly kind: 'sent' | 'acknowledged'; readonly atMs: number; readonly key: string }
  /** Whether a read that started at `atMs` found the key. */
  | { readonly kind: 'found' | 'absent'; readonly atMs: number; readonly key: string };

/** Returns a journal's entries, dropping the last line if a kill truncated it. */
export function readJournal(path: string): JournalEntry[] {
  const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line));
}

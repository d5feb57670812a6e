import Table from 'cli-table3';
import { printable, printableLines } from '../../base/printable.ts';
import type { ListedEntry } from '../../cluster/members/log-listing.ts';

type Alignment = 'left' | 'right';
const NO_RULES = { mid: '', 'left-mid': '', 'mid-mid': '', 'right-mid': '' };

/** Formats a table without lines between rows. Only the last column may have line breaks, so that no name can add a row. */
export function tableOf(
  rows: readonly (readonly (string | number)[])[],
  { head, align = [] }: { head?: string[]; align?: Alignment[] } = {},
): string {
  const table = new Table({
    chars: NO_RULES,
    style: { head: [], border: [] },
    colAligns: align,
    ...(head && { head }),
  });
  for (const row of rows)
    table.push(row.map((cell, at) => (at === row.length - 1 ? printableLines : printable)(String(cell))));
  return table.toString();
}

/** Formats log entries, with the names that `--before` takes. */
export function entryTable(entries: readonly ListedEntry[]): string {
  const rows = entries.map(({ shard, index, writtenAt, requests, examples }) => {
    return [`${shard}:${index}`, writtenAt.toISOString(), requests, examples.join('\n')];
  });
  return tableOf(rows, { head: ['shard:index', 'written', 'requests', 'for example'] });
}

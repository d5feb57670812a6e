/** Lines and tables for the terminal. */
import Table, { type TableConstructorOptions } from 'cli-table3';

/** Prints a line to stdout. */
export function printLine(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** Formats a table without colours, and without lines between rows. */
export function tableOf(rows: (string | number)[][], options: TableConstructorOptions): string {
  const chars = { mid: '', 'left-mid': '', 'mid-mid': '', 'right-mid': '' };
  const table = new Table({ chars, style: { head: [], border: [] }, ...options });
  table.push(...rows);
  return table.toString();
}

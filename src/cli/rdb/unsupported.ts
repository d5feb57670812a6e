/** The flag `--skip-unsupported` and its report, which several commands share. */
import { Option } from 'commander';
import { printableJson } from '../../base/printable.ts';
import type { UnsupportedKeys } from '../../rdb/unsupported.ts';

/** Returns the flag. `condition` is put before its description. */
export function skipUnsupportedFlag(condition = ''): Option {
  return new Option(
    '--skip-unsupported',
    `${condition}omit and list the keys that holdfast cannot store, such as arrays and module values`,
  );
}

/** Returns a line for each listed key, which begins with `label`, and a line with the number of the others. */
export function unsupportedLines({ count, keys }: UnsupportedKeys, label = 'skipped'): string[] {
  const lines = keys.map(
    ({ db, key, reason }) => `${label}: ${printableJson(key)} in database ${db}: ${reason}`,
  );
  return count > keys.length ? [...lines, `and ${count - keys.length} more`] : lines;
}

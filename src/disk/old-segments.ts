import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../base/attempt.js';
import { HoldfastError } from '../base/errors.js';

const OLD_NAME = /^[0-9]{16}\.log$/;

/**
 * Throws `VERSION` if one of the `folders` in `dir` has a segment named `*.log`, as in builds before the first release. Its
 * log would otherwise look missing, and a repair or a recovery would continue without it.
 */
export function refuseOldSegments(dir: string, folders: readonly string[]): void {
  for (const folder of folders) {
    const old = attempt(() => readdirSync(join(dir, folder)))?.find((name) => OLD_NAME.test(name));
    if (old === undefined) continue;
    const text = `${join(dir, folder, old)} is from an earlier build of holdfast; no file was changed`;
    const rename = `for f in shard-*/*.log; do mv -n "$f" "\${f%.log}.wal"; done`;
    const remedy = `Stop all processes, and rename the *.log files to *.wal, for example with \`${rename}\` in ${dir}`;
    const mixed =
      'If you have unpacked a backup over *.wal files, first unpack it into an empty directory instead';
    throw new HoldfastError('VERSION', `${text}. ${remedy}. ${mixed}`);
  }
}

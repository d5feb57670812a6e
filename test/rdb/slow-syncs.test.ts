/** The log's syncs queue behind a save's unsynced bytes on the same disk, so a save must not run far ahead. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { buildFaultLibrary } from '../chaos/machines.ts';
import { temporaryDirectory } from '../support/cluster.ts';

const SYNC_MS = 1_000;
/** Saves 40 MiB, and prints the time until the last write to the file. */
const SAVE = `
  import { statSync } from 'node:fs';
  import { Keyspace } from 'holdfast';
  const [keyspace, path] = [new Keyspace(), process.argv[1]];
  for (let key = 0; key < 2_560; key++) keyspace.call('SET', key, 'x'.repeat(16_384));
  const startMs = Date.now();
  await keyspace.save(path, { compress: false });
  process.stdout.write(String(statSync(path).mtimeMs - startMs));`;

test.runIf(process.platform === 'linux')(
  'a save slows down while its sync is late',
  { timeout: 60_000 },
  () => {
    using dir = temporaryDirectory();
    const env = { ...process.env, LD_PRELOAD: join(dir.path, 'faults.so'), FAULTS: join(dir.path, 'faults') };
    buildFaultLibrary(env.LD_PRELOAD);
    writeFileSync(env.FAULTS, Int32Array.of(SYNC_MS, 0));
    const args = ['--input-type=module', '--eval', SAVE, join(dir.path, 'dump.rdb')];
    const writingMs = Number(execFileSync(process.execPath, args, { env, encoding: 'utf8' }));
    // After the first 5 MiB, each MiB waits for 20 ms. A busy machine can only add to that.
    expect(writingMs).toBeGreaterThan(600);
  },
);

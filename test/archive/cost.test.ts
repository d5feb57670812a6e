/** The documentation says how large an archive gets, and what it contains. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../support/tiers.js';
import { TestArchive } from './support.js';

const WRITES = 500;
const WEEK_SECONDS = 7 * 86_400;

const read = (path: string) => readFileSync(join(ROOT, path), 'utf8');

test('the log has the documented size, and contains the payloads of PUBLISH', {
  timeout: 30_000,
}, async () => {
  using archive = new TestArchive();
  await using store = await archive.open();
  // At 1,000 writes per second, each write usually has its own entry.
  for (let n = 0; n < WRITES; n++) await store.set(`key:${n}`.padEnd(20, '.'), 'v'.repeat(130));
  await store.publish('channel', 'a private message');
  await store.close();
  const log = Buffer.concat(archive.names(/log/).map((name) => readFileSync(join(archive.path, name))));

  const weeklyGigabytes = ((log.length / WRITES) * 1_000 * WEEK_SECONDS) / 1e9;
  const row = /1,000 writes per second of 150 bytes add \| \| (\d+) GB of log/;
  const documented = Number(row.exec(read('docs/operations/recovery.md'))?.[1]);
  expect(Math.abs(weeklyGigabytes / documented - 1), `${weeklyGigabytes} GB`).toBeLessThan(0.1);
  expect(read('deploy/docker/compose.yaml')).toContain(`up to ${2 * documented} GB`);
  expect(log.includes('a private message')).toBe(true);
  expect(read('docs/operations/security.md')).toContain('the payloads of `PUBLISH`');
});

/** Checks the documented size and contents of an archive. */
import { randomBytes, randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isLogLong } from '../../../dist/cluster/backup/snapshot-due.js';
import { ROOT } from '../../support/markdown.ts';
import { TestArchive } from '../archive/support.ts';

const WRITES = 2_000;
const WEEK_SECONDS = 7 * 86_400;

const read = (path: string) => readFileSync(join(ROOT, path), 'utf8');

/** Returns a session of about 130 bytes. Its random token and ids do not compress. */
function sessionOf(n: number): string {
  return JSON.stringify({
    userId: randomInt(1e7),
    token: randomBytes(16).toString('hex'),
    role: n % 10 === 0 ? 'admin' : 'member',
    visits: randomInt(1_000),
    seenAt: new Date(Date.now() - randomInt(1e9)).toISOString(),
  });
}

test.each([
  [1e6, 30],
  [780e6, 10],
  [3.9e9, 2],
])('a week of trickling writes to %i bytes uploads %i snapshots', (snapshotBytes, expected) => {
  let logCount = 1;
  while (!isLogLong({ snapshotBytes, logBytes: 1_000 * logCount, logCount }, 0, 0)) logCount++;
  expect(Math.floor(WEEK_SECONDS / 10 / logCount)).toBe(expected);
});

test('the log has the documented size, and contains PUBLISH payloads', {
  timeout: 30_000,
}, async () => {
  using archive = new TestArchive();
  // A short interval would give small objects, which compress less than those of the default interval.
  await using store = await archive.open({}, { intervalMs: 10_000 });
  // At 1,000 writes per second, each write usually has its own entry.
  for (let n = 0; n < WRITES; n++) await store.set(`session:${randomBytes(6).toString('hex')}`, sessionOf(n));
  await store.publish('channel', 'a private message');
  await store.close();
  const logs = archive.names(/\/log\//);
  const stored = Buffer.concat(logs.map((name) => readFileSync(join(archive.path, name))));
  const entries = Buffer.concat(logs.map((name) => archive.entries(name) ?? expect.fail()));

  const row = /1,000 writes per second of 150 bytes add \| \| (\d+) GB of log, and up to (\d+) GB/;
  const [, log = 0, snapshots = 0] = row.exec(read('docs/operations/recovery.md'))?.map(Number) ?? [];
  // A snapshot is due when the uncompressed log is larger than the previous snapshot.
  for (const [{ length }, documented] of [
    [stored, log],
    [entries, snapshots],
  ] as const) {
    const weeklyGigabytes = ((length / WRITES) * 1_000 * WEEK_SECONDS) / 1e9;
    expect(Math.abs(weeklyGigabytes / documented - 1), `${weeklyGigabytes} GB`).toBeLessThan(0.1);
  }
  for (const path of ['deploy/docker/compose.yaml', 'docs/reference/deployment.md'])
    expect(read(path)).toContain(`up to ${log + snapshots} GB`);
  expect(entries.includes('a private message')).toBe(true);
  expect(read('docs/operations/security.md')).toContain('the payloads of `PUBLISH`');
});

/** Other users on the machine cannot read a store's data, regardless of the umask. */
import { chmodSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.ts';

const modeOf = (path: string): number => statSync(path).mode & 0o777;

test('files and new directories are private, and an existing directory keeps its mode', {
  timeout: 60_000,
}, async () => {
  const umask = process.umask(0);
  onTestFinished(() => void process.umask(umask));
  using root = temporaryDirectory();
  const shared = join(root.path, 'shared');
  mkdirSync(shared);
  chmodSync(shared, 0o755);
  const names = () => readdirSync(shared, { recursive: true, encoding: 'utf8' });
  const store = await open({
    dir: join(shared, 'new/data'),
    snapshotLogBytes: 1024,
    backup: { archive: shared },
    on: { emptyArchive: () => {} },
  });
  await store.set('k', 'x'.repeat(4096));
  const isComplete = () => names().some((name) => /snapshot.*state$/.test(name));
  await expect.poll(isComplete, { timeout: 30_000 }).toBe(true);
  await store.close();
  expect(names().filter((name) => (modeOf(join(shared, name)) & 0o077) !== 0)).toEqual([]);
  expect(modeOf(shared)).toBe(0o755);
});

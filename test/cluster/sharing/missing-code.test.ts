/** A deploy that runs `npm ci` briefly removes the package while its processes keep running. */
import { cpSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freeAddress, temporaryDirectory } from '../../support/cluster.ts';
import { ROOT } from '../../support/markdown.ts';
import { PeerProcess } from '../../support/processes.ts';
import { SOON } from './workers.ts';

vi.setConfig({ testTimeout: 60_000 });

/** Returns a copy of the package that the test may damage, and a function that opens one store in a new process of it. */
function installation(options: object = {}) {
  const temporary = temporaryDirectory();
  const root = join(temporary.path, 'holdfast');
  const filter = (path: string) =>
    !/\.(map|ts)$|[\\/]build[\\/](?!.*\.node$)/.test(path.slice(ROOT.length - 1));
  for (const name of ['package.json', 'dist', 'build', 'test/support/peer-process.mjs', 'test/chaos'])
    cpSync(join(ROOT, name), join(root, name), { recursive: true, filter });
  symlinkSync(join(ROOT, 'node_modules'), join(root, 'node_modules'), 'junction');
  const all: PeerProcess[] = [];
  onTestFinished(async () => {
    await Promise.all(all.map((worker) => worker.kill()));
    temporary.remove();
  });
  const start = async (own: object = {}): Promise<PeerProcess> => {
    const worker = new PeerProcess(temporary.path, [], root);
    all.push(worker);
    await worker.ask('open', { dir: join(temporary.path, 'data'), ...options, ...own });
    return worker;
  };
  return { root, start };
}

test('without its package, a standby is promoted, serves RESP, writes a snapshot and closes', async () => {
  const port = Number((await freeAddress()).split(':')[1]);
  const { root, start } = installation({ resp: { port }, snapshotLogBytes: 100_000 });
  const [first, second] = [await start(), await start()];
  await first.ask('call', 'SET', 'k', 'v');
  renameSync(root, `${root}-removed`);
  await first.kill();

  await second.ask('setLong', 'long', 200_000);
  await vi.waitFor(async () => {
    expect(await second.ask('respPort')).toBe(port);
    expect(await second.ask('status')).not.toHaveProperty('shards.0.snapshotIndex', 0);
  }, SOON);
  await second.ask('close');
  expect([await second.ask('fault'), await second.ask('failedPromotions')]).toEqual([undefined, []]);
  renameSync(`${root}-removed`, root);
  expect(await (await start()).ask('call', 'GET', 'k')).toBe('v');
});

test('without its package, a standby is promoted and uploads to the archive', async () => {
  using archive = temporaryDirectory();
  const { root, start } = installation({ backup: { archive: archive.path } });
  const [first, second] = [await start(), await start()];
  await first.ask('call', 'SET', 'k', 'old');
  await vi.waitFor(async () => expect(await first.ask('status')).toHaveProperty('backup.lagMs'), SOON);
  renameSync(root, `${root}-removed`);
  await first.ask('close');
  await second.ask('call', 'SET', 'k', 'new');
  await second.ask('close');

  renameSync(`${root}-removed`, root);
  const restored = await start({
    dir: join(root, 'restored'),
    backup: { archive: archive.path, readOnly: true },
  });
  expect(await restored.ask('call', 'GET', 'k')).toBe('new');
  await restored.kill();
});

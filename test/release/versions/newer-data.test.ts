/** Rule V5 without a second build. `releases.test.ts` uses one, but only in the long run. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { Archive } from '../../../dist/cluster/archive/archive.js';
import { names } from '../../../dist/cluster/archive/layout.js';
import { Objects } from '../../../dist/cluster/archive/objects.js';
import { openStorage } from '../../../dist/cluster/archive/storage/index.js';
import { Identity } from '../../../dist/disk/identity.js';
import { native } from '../../../dist/native/addon.js';
import { run } from '../../cli/run-cli.ts';
import { forge, START_MS, TIMELINE } from '../../cluster/archive/forged.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { filesOf } from '../../support/files.ts';

const NEWER = native.clusterVersions.newest + 1;

test('a newer directory is refused with VERSION, and stays unchanged', async () => {
  using dir = temporaryDirectory();
  await (await open({ dir: dir.path })).close();
  Identity.open(dir.path, { name: 'main' }).setVersion(NEWER);
  const before = [readdirSync(dir.path), filesOf(dir.path)];
  const opening = open({ dir: dir.path, maxMemory: '1gb' });
  await expect(opening).rejects.toMatchObject({ code: 'VERSION' });
  expect([readdirSync(dir.path), filesOf(dir.path)]).toEqual(before);
});

test.each(['cluster version', 'format'])(
  'an archive with a newer %s is refused with VERSION, and stays unchanged',
  { timeout: 60_000 },
  async (what) => {
    using home = temporaryDirectory();
    using dir = temporaryDirectory();
    const archive = home.path;
    const storage = await openStorage({ archive });
    const objects = await new Archive(storage, { archive, mustExist: false, readOnly: false }).open();
    await objects.putTimeline({ ...TIMELINE, version: NEWER });
    if (what === 'format') {
      rmSync(join(archive, names.archive));
      await new Objects(storage, archive, '').putJson(names.archive, { format: NEWER, id: objects.id });
    }
    storage.close();
    const files = filesOf(archive);
    const message = expect.stringContaining(`has ${what} ${NEWER}`);
    const opening = open({ dir: dir.path, backup: { archive }, on: { backupFailed() {} } });
    await expect(opening).rejects.toMatchObject({ code: 'VERSION', message });
    expect(await run(['backups', 'rewind', archive, '--latest'])).toMatchObject({
      exitCode: 1,
      stderr: message,
    });
    expect(filesOf(archive)).toEqual(files);
  },
);

test('no command mistakes entries in a later layout for damage', { timeout: 60_000 }, async () => {
  const { to, objects, log } = await forge();
  const { end: from } = await log([['SET a 1', 0]]);
  const content = Buffer.from('an entry in a later layout');
  const facts = {
    from,
    end: { ...from, index: from.index + 1 },
    wallMs: START_MS,
    endCrc: 0,
    sizeBytes: content.length,
  };
  await objects.put(names.log({ timeline: 1, shard: 0 }, { ...facts, version: NEWER }), content);
  const expectRefusal = async (...words: string[]) => {
    const files = filesOf(to);
    expect((await run(['backups', ...words, to])).stderr).toContain(`has cluster version ${NEWER}`);
    expect(filesOf(to)).toEqual(files);
  };
  await expectRefusal('rewind', '--latest');
  await expectRefusal('take-over', '--cluster', TIMELINE.logId);
  await objects.putTimeline({ ...TIMELINE, number: 2 });
  await expectRefusal('rewind', '--timeline', '1', '--latest');
});

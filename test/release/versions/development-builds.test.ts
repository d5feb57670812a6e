/**
 * The directories and archives of the builds before format 1 are never taken for empty or damaged (rule V8). Each file in
 * `development-builds/` was recorded by the commit of its name.
 */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { open } from 'holdfast';
import { describe, expect, it } from 'vitest';
import { migrateIdentity } from '../../../dist/disk/migration.js';
import { run } from '../../cli/run-cli.ts';
import { archived, PATIENT, TestArchive } from '../../cluster/archive/support.ts';
import { freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { filesOf } from '../../support/files.ts';

interface Recorded {
  /** In base64, by path. */
  readonly files: Readonly<Record<string, string>>;
  readonly digest: string;
}

function unpack(commit: string, dir: string): Recorded {
  const packed = readFileSync(join(import.meta.dirname, `development-builds/${commit}.json.gz`));
  const recorded: Recorded = JSON.parse(gunzipSync(packed).toString());
  for (const [path, base64] of Object.entries(recorded.files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true, mode: 0o700 });
    writeFileSync(join(dir, path), base64, { encoding: 'base64', mode: 0o600 });
  }
  return recorded;
}

describe.each(['f48f656d', 'b977a57c'])('the directory of %s', (commit) => {
  it('opens with the same keys, and again afterwards', async () => {
    using dir = temporaryDirectory();
    const { digest } = unpack(commit, dir.path);
    for (let starts = 0; starts < 2; starts++) {
      await using store = await open({ dir: dir.path, on: { optionsDiffer() {} } });
      expect([await store.digest(), await store.get('counter')]).toEqual([digest, '2']);
    }
  });

  it('is saved by holdfast rdb', async () => {
    using dir = temporaryDirectory();
    unpack(commit, dir.path);
    const file = join(dir.path, 'saved.rdb');
    expect(await run(['rdb', 'save', file, '--dir', dir.path])).toMatchObject({ exitCode: 0 });
    await using store = await open();
    await store.load(file);
    expect(await store.get('counter')).toBe('2');
  });
});

it.each(['7ecd27a4', 'cd0efa18', 'c031293e'])(
  'the directory of %s is refused and unchanged',
  async (commit) => {
    using dir = temporaryDirectory();
    const { files } = unpack(commit, dir.path);
    const refusal = { code: 'VERSION', message: expect.stringContaining('store.save(') };
    await expect(open({ dir: dir.path })).rejects.toMatchObject(refusal);
    // A peer that took its files for damaged would move them aside.
    const peers = await freePeers(['main', 'b', 'c']);
    await expect(open({ dir: dir.path, name: 'main', peers })).rejects.toMatchObject(refusal);
    const saved = join(dir.path, 'saved.rdb');
    for (const args of [
      ['recover'],
      ['recover', '--list', '1'],
      ['status', '--dir'],
      ['rdb', 'save', saved, '--dir'],
    ])
      expect((await run([...args, dir.path])).stderr).toEqual(refusal.message);
    expect(filesOf(dir.path)).toEqual(files);
  },
);

it("an application's own identity.json is ignored", async () => {
  using dir = temporaryDirectory();
  writeFileSync(join(dir.path, 'identity.json'), '{ "identity": "me" }');
  await using store = await open({ dir: dir.path });
  expect(await store.set('k', 'v')).toBe(true);
});

it("a claim on an archive keeps its number, which a new peer's admission needs", () => {
  const claimed = (claim: object) => ({ origin: { claim }, members: [{ name: 'founding' }] });
  expect(migrateIdentity({ founding: claimed({ afterStatus: 3 }) })).toEqual({
    bootstrap: claimed({ afterManifest: 3 }),
  });
});

describe.each([
  { commit: 'f48f656d', hasCurrentTimeline: true },
  { commit: 'b977a57c', hasCurrentTimeline: false },
])('an archive with the names of $commit', { timeout: 120_000 }, ({ hasCurrentTimeline }) => {
  /** Backs up a key of `dir`, and then drops the cluster version from the names of the objects. */
  async function backUp(archive: TestArchive, dir: string): Promise<void> {
    await using store = await archive.open({ dir });
    await store.set('k', 'v');
    await archived(store);
    await store.close();
    archive.expireLease();
    const pathOf = (name: string) => join(archive.path, name);
    for (const name of archive.names(/\/(log|snapshots)\//))
      renameSync(pathOf(name), pathOf(name.replace(/-\d+$/, '')));
    if (!hasCurrentTimeline)
      for (const name of archive.names(/^timelines/)) writeFileSync(pathOf(name), '{}');
  }

  it('is neither restored as empty nor rewound', async () => {
    using archive = new TestArchive();
    using dir = temporaryDirectory();
    await backUp(archive, dir.path);
    const before = archive.content();
    await expect(archive.open()).rejects.toMatchObject({ code: 'VERSION' });
    for (const args of [
      ['rewind', archive.path, '--latest'],
      ['list', archive.path],
      ['verify', archive.path],
    ]) {
      const { stdout, stderr } = await run(['backups', ...args]);
      expect(stdout + stderr, args[0]).toContain('development build');
    }
    expect(archive.content()).toEqual(before);
  });

  it('keeps its backups beside a running store, which can move to an empty archive', async () => {
    using archive = new TestArchive();
    using dir = temporaryDirectory();
    await backUp(archive, dir.path);
    const before = archive.names(/shard-/);
    await using store = await archive.open({ dir: dir.path });
    await store.set('later', 'v');
    await expect.poll(() => archive.events.backupFailed[0]?.code, PATIENT).toBe('VERSION');
    await store.close();
    expect(archive.names(/shard-/)).toEqual(before);

    using next = new TestArchive();
    await using moved = await open({ ...next.options(), dir: dir.path });
    await archived(moved);
    await using restored = await next.open({}, { readOnly: true });
    expect(await restored.mget(['k', 'later'])).toEqual(['v', 'v']);
  });
});

it.each(['a snapshot', 'the whole log'])(
  'an archive to which a release has added %s still restores',
  async (base) => {
    using archive = new TestArchive();
    using dir = temporaryDirectory();
    // An archive begins with a snapshot only if the store already has data.
    await using first = await (base === 'a snapshot'
      ? open({ dir: dir.path })
      : archive.open({ dir: dir.path }));
    await first.set('k', 'v');
    await first.close();
    await using store = await archive.open({ dir: dir.path });
    await archived(store);
    await store.set('later', 'v');
    await archived(store);
    expect(archive.names(/\/snapshots\//).length > 0).toBe(base === 'a snapshot');
    for (const name of archive.names(/\/(log|snapshots)\//))
      writeFileSync(join(archive.path, name.replace(/-\d+$/, '')), 'of a development build');
    await using restored = await archive.open({}, { readOnly: true });
    expect(await restored.mget(['k', 'later'])).toEqual(['v', 'v']);
  },
);

it.each([0, 1, -1])('an archive whose log object %i has only an earlier name is refused', async (at) => {
  using archive = new TestArchive();
  await using store = await archive.open();
  for (const key of ['k', 'later', 'last']) {
    await store.set(key, 'v');
    await archived(store);
  }
  await store.close();
  const path = join(archive.path, archive.names(/\/log\//).at(at) ?? '');
  renameSync(path, path.replace(/-\d+$/, ''));
  await expect(archive.open({}, { readOnly: true })).rejects.toMatchObject({ code: 'VERSION' });
});

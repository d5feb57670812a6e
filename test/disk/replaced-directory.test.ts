/** A store harms no data in a directory that has taken the place of its own, even before its periodic check (rule I8). */
import { cpSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { systemIo } from '../../src/cluster/shard/platform.ts';
import { SnapshotStore } from '../../src/cluster/snapshot/snapshot-store.ts';
import { Identity } from '../../src/disk/identity.ts';
import { snapshotPath } from '../../src/disk/snapshot-files.ts';
import { filesOf } from '../support/files.ts';
import { emptyDirectory } from './directories.ts';
import { replaceByCopy } from './harms.ts';
import { bootstrap, entry } from './records.ts';
import { clusterId, SteppedDisk } from './stepped-disk.ts';

const MOVED = { code: 'IO', message: expect.stringContaining('was removed, moved or replaced') };

function newDirectory(): string {
  const dir = join(emptyDirectory(), 'data');
  mkdirSync(dir);
  return dir;
}

/** Replaces `dir` by a copy, which has all the same names. Returns a function that expects the copy to be unchanged. */
function replace(dir: string): () => void {
  renameSync(dir, `${dir}-moved`);
  cpSync(`${dir}-moved`, dir, { recursive: true });
  const before = filesOf(dir);
  return () => expect(filesOf(dir)).toEqual(before);
}

describe.each(['always', 'everysec'] as const)('a log with fsync: %s', (fsync) => {
  /** Opens a log in which each entry fills a segment, and a snapshot covers all three entries. */
  async function filledLog() {
    const disk = new SteppedDisk({ fsync, segmentBytes: 120 });
    const log = await disk.openLog(0, newDirectory());
    log.writer.append([entry(1, 1)]);
    disk.run();
    log.writer.append([entry(2, 1)]);
    disk.run();
    log.writer.append([entry(3, 1)]);
    log.writer.setBase({ index: 3, term: 1 });
    disk.run();
    return { ...log, disk };
  }

  test('starts no segment', async () => {
    const { disk, dir, writer, errors } = await filledLog();
    const expectUnchanged = replace(dir);
    writer.append([entry(4, 1)]);
    disk.run();
    expectUnchanged();
    expect(errors).toMatchObject([MOVED]);
  });

  test('records no snapshot after its files were replaced one by one', async () => {
    const disk = new SteppedDisk({ fsync });
    const { dir, writer, errors } = await disk.openLog();
    writer.append([entry(1, 1)]);
    disk.run();
    for (const name of readdirSync(dir)) replaceByCopy(join(dir, name));
    writer.setBase({ index: 1, term: 1 });
    disk.run();
    expect(errors).toMatchObject([MOVED]);
  });

  test.each([3, Number.POSITIVE_INFINITY])('removes no segment in a compaction to %d', async (index) => {
    const { disk, dir, writer, errors } = await filledLog();
    const expectUnchanged = replace(dir);
    writer.compact(index);
    disk.run();
    expectUnchanged();
    expect(errors).toMatchObject([MOVED]);
  });

  test('removes no segment in a compaction that has already begun', async () => {
    const { disk, dir, writer, errors } = await filledLog();
    disk.isSlow = true;
    writer.compact(3);
    disk.run();
    expect(disk.tasks).toHaveLength(1);
    const expectUnchanged = replace(dir);
    disk.finishTask();
    expectUnchanged();
    expect(errors).toMatchObject([MOVED]);
  });
});

test('a log restores no watermark if the directory is replaced during its last sync', async () => {
  const disk = new SteppedDisk({ fsync: 'everysec' });
  const { dir, writer } = await disk.openLog(0, newDirectory());
  writer.append([entry(1, 1)]);
  disk.run();
  let expectUnchanged: (() => void) | undefined;
  disk.fails = (call) => {
    if (call === 'sync') expectUnchanged ??= replace(dir);
    return undefined;
  };
  await Promise.all([writer.close(), disk.run()]);
  (expectUnchanged ?? expect.fail)();
});

describe('a snapshot', () => {
  const [older, newer] = [
    { index: 1, term: 1 },
    { index: 2, term: 1 },
  ];
  const steps: Record<string, (store: SnapshotStore, draft: string) => Promise<unknown>> = {
    'is not begun': async (store) => store.draftPath(newer),
    'is not published': (store, draft) => store.publish(draft, newer),
    'removes no older one': (store) => store.keepOnly(newer),
  };

  test.each(Object.entries(steps))('%s', async (_, step) => {
    const dir = newDirectory();
    const store = new SnapshotStore({ clusterId, shard: 0 }, dir, systemIo);
    const draft = store.draftPath(newer);
    for (const path of [snapshotPath(dir, older), draft]) writeFileSync(path, 'keys');
    const expectUnchanged = replace(dir);
    await expect(step(store, draft)).rejects.toMatchObject(MOVED);
    expectUnchanged();
  });
});

describe('an identity', () => {
  const { members } = bootstrap;
  const changes: Record<string, (identity: Identity) => void> = {
    'stores no change': (identity) => identity.setMembers(members),
    'creates no logs': (identity) => identity.bootstrapCluster(bootstrap),
    'stores no recovery': (identity) => identity.rebootstrap(bootstrap, members),
  };

  test('is closed without a write or an error', () => {
    const dir = newDirectory();
    const identity = Identity.open(dir, { name: 'a' });
    identity.bootstrapCluster(bootstrap);
    const expectUnchanged = replace(dir);
    identity.close(true);
    expectUnchanged();
  });

  test.each(Object.entries(changes))('%s', (_, change) => {
    const dir = newDirectory();
    const identity = Identity.open(dir, { name: 'a' });
    const expectUnchanged = replace(dir);
    expect(() => change(identity)).toThrow(expect.objectContaining(MOVED));
    expectUnchanged();
  });

  test.each(Object.entries(changes))(
    '%s in its own directory if that now holds another store',
    (_, change) => {
      const dir = newDirectory();
      const identity = Identity.open(dir, { name: 'a' });
      rmSync(join(dir, 'identity'));
      Identity.open(dir, { name: 'a' }).close(true);
      const before = filesOf(dir);
      expect(() => change(identity)).toThrow(expect.objectContaining(MOVED));
      expect(filesOf(dir)).toEqual(before);
    },
  );
});

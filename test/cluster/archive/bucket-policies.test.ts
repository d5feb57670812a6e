/** Denied requests and expiry rules do not ruin a backup (rules B10 and B11). */
import { describe, expect, it, vi } from 'vitest';
import { names } from '../../../src/cluster/archive/layout.ts';
import { archiveError } from '../../../src/cluster/archive/objects.ts';
import { Timelines } from '../../../src/cluster/archive/timelines.ts';
import { DAY_MS, HOUR_MS, MemoryArchive, OPTIONS } from './in-memory.ts';

const DENIAL = archiveError('access is denied');

/** Returns the archive of a running store that was restored once. */
async function restoredOnce(): Promise<MemoryArchive> {
  const memory = new MemoryArchive(1);
  await memory.start();
  await memory.start();
  return memory;
}

/** Plans a restore, and claims the next timeline. */
async function restore({ archive, timeline }: MemoryArchive): Promise<boolean> {
  const { archiveId, claim, restored } =
    (await archive.plan(await archive.readState()))?.origin ?? expect.fail();
  const owner = { name: 'b', runId: 'next', clusterId: 'next', intervalMs: 1 };
  return archive.begin(
    archiveId,
    { ...timeline, number: 3, owner, start: restored ?? expect.fail() },
    claim?.afterManifest,
  );
}

describe('a denied read', () => {
  const manifest = {
    name: 'copy',
    runId: 'copy',
    intervalMs: 1,
    atMs: 1,
    leaderlessMs: 0,
    isClosed: false,
    shards: [],
  };
  const sample = { seed: 0, objects: 64, bytes: 1e9 };

  it.each<[string, RegExp, (memory: MemoryArchive) => Promise<unknown>]>([
    ['opening', /archive-id/, ({ archive }) => archive.open()],
    ['reading the lease', /manifest/, ({ archive }) => archive.readState()],
    [
      'renewing the lease',
      /manifest/,
      ({ archive, target }) => archive.putManifest(target, manifest, { runs: [] }),
    ],
    [
      'revoking the lease',
      /manifest/,
      ({ archive, objects, timeline }) => archive.begin(objects.id, { ...timeline, number: 3 }, 1),
    ],
    [
      'scrubbing',
      /\/log\//,
      ({ archive, objects }) => archive.chain(objects.id, { timeline: 2, shard: 0 }, sample),
    ],
    [
      'following a chain',
      /timelines\/0+1/,
      ({ archive, objects }) => archive.chain(objects.id, { timeline: 2, shard: 0 }),
    ],
    ['renewing a timeline', /timelines.*-/, ({ objects }) => objects.renewTimeline(2, 0)],
    [
      'retention',
      /timelines\/0+1/,
      ({ archive, target, storage }) => archive.prune(target, 1, storage.nowMs + DAY_MS),
    ],
    ['a command', /timelines\/0+1/, ({ objects }) => Timelines.read(objects)],
  ])('is reported as it is, and changes nothing: %s', async (_, denied, work) => {
    const memory = await restoredOnce();
    const { storage } = memory;
    const [before, get] = [storage.names(/./), storage.get.bind(storage)];
    storage.get = (name) => (denied.test(name) ? Promise.reject(DENIAL) : get(name));
    await expect(work(memory)).rejects.toBe(DENIAL);
    expect(storage.names(/./)).toEqual(before);
  });
});

it.each(['busy', 'idle'])(
  'an expiry rule at three times the retention does no harm: %s store',
  async (kind) => {
    const memory = await restoredOnce();
    const { archive, storage, objects } = memory;
    const beganAtMs = storage.nowMs;
    for (let step = 0; step < 140; step++) {
      if (kind === 'busy') memory.write();
      await memory.run(DAY_MS / 2);
      storage.expire(3 * OPTIONS.retentionMs);
      expect((await archive.plan())?.origin).toMatchObject({
        archiveId: objects.id,
        restored: { points: [{ timeline: 2 }] },
      });
      expect(memory.uploads.status().error).toBeUndefined();
    }
    expect(await objects.timelines()).toMatchObject([{ number: 2, beganAtMs, records: [{}, {}] }]);
    expect(storage.names(/\/snapshots\//).length).toBeLessThanOrEqual(4);
    expect(await restore(memory)).toBe(true);
  },
);

it('a timeline of which only a copy remains cannot be claimed again', async () => {
  const memory = new MemoryArchive(1);
  const { archive, storage } = memory;
  await memory.start();
  const [stale, { points }] = [await Timelines.read(memory.objects), await memory.newestState()];
  await memory.start();
  await storage.delete([names.archive, names.timeline(2)]);
  const before = storage.names(/./);
  expect(await archive.begin(memory.objects.id, memory.timeline)).toBe(false);
  await expect(stale.rewind(points)).rejects.toThrow('has just created timeline 2');
  expect(storage.names(/./)).toEqual(before);
});

it("a new leader dates an idle shard's snapshot by its upload, and not by its last write", async () => {
  const memory = new MemoryArchive(1);
  memory.wallAheadMs = -30 * DAY_MS;
  await memory.start({ term: 1, index: 5 });
  const chain = await memory.archive.chain(memory.objects.id, { timeline: 1, shard: 0 });
  expect(chain.sinceMs).toBe(memory.storage.nowMs);
});

it('the writer replaces a damaged copy of its timeline', async () => {
  const memory = await restoredOnce();
  const { storage, archive } = memory;
  for (const name of [names.archive, ...storage.names(/^timelines\/0+2/)]) {
    await storage.delete([name]);
    await storage.put(name, Buffer.from('damaged'));
    expect((await archive.plan())?.timeline?.number).toBe(2);
    await memory.run(HOUR_MS);
  }
});

it('a bucket that denies deletions is reported, and can be restored', async () => {
  const memory = await restoredOnce();
  vi.spyOn(memory.storage, 'delete').mockRejectedValue(DENIAL);
  await memory.work(10 * HOUR_MS, HOUR_MS);
  expect(memory.uploads.status().error?.message).toBe(DENIAL.message);
  expect(memory.storage.names(/^probes/).length).toBeLessThanOrEqual(2);
  expect(await restore(memory)).toBe(true);
});

it('a running store reports a server on which a restore would be refused', async () => {
  const memory = await restoredOnce();
  const put = memory.storage.put.bind(memory.storage);
  memory.storage.put = (name, bytes) => put(name, bytes).then(() => true);
  await memory.run(HOUR_MS);
  expect(memory.uploads.status().error?.message).toContain('ignores If-None-Match');
  await expect(restore(memory)).rejects.toThrow('ignores If-None-Match');
});

/** A timeline started by `recover` or `take-over` counts only once every shard has a snapshot (rule B6). */
import { describe, expect, it } from 'vitest';
import { DAY_MS, MemoryArchive, OPTIONS } from '../archive/in-memory.ts';

/** Two generations after the terms of timeline 1. */
const OWN_DATA = { index: 100, term: 2_000_000_005 };
const NO_SNAPSHOT = /in timeline 2 .* has no complete snapshot.*rewind --timeline N --latest/;

/** Returns an archive with two shards whose timeline 2 begins with snapshots, and the last state of timeline 1. */
async function recovered(refused: RegExp | undefined, options = {}) {
  const memory = new MemoryArchive(2);
  await memory.start();
  await memory.work(DAY_MS);
  const { points } = await memory.newestState();
  memory.storage.refuses = (name) => refused?.test(name) === true;
  await memory.start(OWN_DATA, options);
  return { memory, points };
}

const lose = ({ storage }: MemoryArchive, pattern: RegExp) => storage.delete(storage.names(pattern));

describe('a restore skips a timeline without its first snapshots', () => {
  it.each([
    ['it has no manifest', /2\/(shard|manifest\/0*[1-9])/],
    ['one shard has a snapshot', /shard-1\/parts/],
  ])('in all shards, and in a later term, if %s', async (_, refused) => {
    const { memory, points } = await recovered(refused);
    await memory.work(2 * OPTIONS.retentionMs);
    expect(await memory.newestState()).toEqual({ points, term: 3_000_000_000, skippedTimeline: 2 });
  });

  it('after another such timeline, and retention keeps what the restored store needs', async () => {
    const { memory, points } = await recovered(/parts/);
    await memory.start({ index: 7, term: 3 });
    expect(await memory.newestState()).toEqual({ points, term: 3_000_000_000, skippedTimeline: 3 });
    await memory.start();
    await memory.work(2 * OPTIONS.retentionMs);
    expect((await memory.newestState()).points).toMatchObject([{ timeline: 4 }, { timeline: 4 }]);
  });
});

describe('a restore does not skip a timeline', () => {
  it('that lost a snapshot before its next regular manifest', async () => {
    const { memory } = await recovered(undefined);
    await lose(memory, /2\/shard-1\//);
    await expect(memory.newestState()).rejects.toThrow(NO_SNAPSHOT);
  });

  it('whose log reveals a lost snapshot that no manifest lists', async () => {
    const { memory } = await recovered(/2\/manifest\/0*[1-9]/);
    await memory.work(DAY_MS);
    await lose(memory, /2\/shard-1\/snapshots/);
    await expect(memory.newestState()).rejects.toThrow(NO_SNAPSHOT);
  });

  it('that also lost its manifest, even if a successor has replaced that manifest', async () => {
    const { memory } = await recovered(undefined);
    await lose(memory, /2\/(shard-1|manifest)\//);
    await expect(memory.newestState()).rejects.toThrow('manifest/ is missing');
    const owner = { clusterId: 'next', runId: 'next', name: 'b', intervalMs: OPTIONS.intervalMs };
    const next = { ...memory.timeline, number: 3, owner };
    expect(await memory.archive.begin(memory.objects.id, next, 0)).toBe(true);
    await expect(memory.newestState()).rejects.toThrow(NO_SNAPSHOT);
    await expect(memory.archive.plan()).rejects.toThrow('has no complete snapshot');
  });

  it("in favour of an unrelated cluster's data", async () => {
    const { memory } = await recovered(/parts/, { isStranger: true });
    await expect(memory.newestState()).rejects.toThrow(NO_SNAPSHOT);
  });

  it('in favour of a timeline that is missing writes', async () => {
    const { memory } = await recovered(/parts/);
    await lose(memory, /1\/shard-0\/log/);
    await expect(memory.newestState()).rejects.toThrow(/in timeline 1 .* is missing writes/);
  });
});

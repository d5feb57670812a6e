/** How a process that does not upload a shard interprets the leader's backup reports. */
import { expect, it } from 'vitest';
import { NO_ENTRY } from '../../../src/cluster/archive/layout.ts';
import { type UploadedShard, Uploader } from '../../../src/cluster/backup/uploader.ts';
import type { UploaderDeps } from '../../../src/cluster/backup/uploader-deps.ts';
import type { ShardBackup } from '../../../src/cluster/protocol.ts';

const INTERVAL_MS = 1_000;
const NOW_MS = 50_000;
const WALL_MS = 1_700_000_000_000;

function followerOf(backup: () => Partial<ShardBackup>): Uploader {
  const shard = {
    clock: { now: () => NOW_MS, wall: () => WALL_MS },
    driver: { leads: false, raft: { base: NO_ENTRY } },
    reports: { get: () => ({ backup: backup(), atMs: NOW_MS }) },
  } as unknown as UploadedShard;
  const deps = { options: { intervalMs: INTERVAL_MS }, audit: { everyMs: 3_600_000 } } as UploaderDeps;
  return new Uploader(shard, deps);
}

it.each([
  ['adds the time that the report has travelled', 200, 300],
  ['takes nothing off if the wall clock of the leader is ahead', -60_000, 100],
  ['adds at most half an interval if that clock is behind', 60_000, 100 + INTERVAL_MS / 2],
])('the backup lag %s', (_, travelMs, lagMs) => {
  const entryId = { index: 7, term: 1 };
  const backup = { applied: entryId, archived: entryId, lagMs: 100, wallMs: WALL_MS - travelMs };
  expect(followerOf(() => backup).status().lagMs).toBe(lagMs);
});

it('forgets the previous timeline when the leader reports a new one without any upload', () => {
  const entryId = { index: 7, term: 1 };
  const reportOf = (timeline: number) => ({
    target: { archiveId: 'a', timeline },
    applied: entryId,
    wallMs: WALL_MS,
  });
  let backup: Partial<ShardBackup> = { ...reportOf(1), archived: entryId, lagMs: 100 };
  const uploader = followerOf(() => backup);
  expect(uploader.status()).toMatchObject({ archived: entryId, lagMs: 100 });
  backup = { ...reportOf(2), archived: NO_ENTRY, lagMs: undefined };
  expect(uploader.status()).toMatchObject({ target: { timeline: 2 }, archived: NO_ENTRY, lagMs: undefined });
});

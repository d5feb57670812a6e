/** Builds archives object by object, without a store, so that a test chooses every name, time and field. */
import { onTestFinished } from 'vitest';
import { Archive } from '../../../dist/cluster/archive/archive.js';
import { type Manifest, NO_ENTRY, names, type Timeline } from '../../../dist/cluster/archive/layout.js';
import type { Objects } from '../../../dist/cluster/archive/objects.js';
import { openStorage } from '../../../dist/cluster/archive/storage/index.js';
import type { EntryId } from '../../../dist/raft/types.js';
import { temporaryDirectory } from '../../support/cluster.ts';

/** The time from which tests count. */
export const START_MS = Date.parse('2025-03-01T09:00:00Z');
const ID = 'a'.repeat(32);

export const TIMELINE: Timeline = {
  number: 1,
  owner: { clusterId: ID, runId: 'run', name: 'a', intervalMs: 10_000 },
  start: 'empty',
  shards: 1,
  limits: {},
  version: 1,
  hashSecret: ID,
  logId: ID,
};

/** Returns the manifest of an owner that has archived all its entries. */
export function manifestAt(seconds: number, entryId: EntryId): Manifest {
  const shards = [{ applied: entryId, archived: entryId, due: entryId }];
  return {
    name: 'a',
    atMs: START_MS + seconds * 1_000,
    intervalMs: 10_000,
    runId: 'run',
    leaderlessMs: 0,
    isClosed: false,
    shards,
  };
}

/** A write, its time in seconds after {@link START_MS}, and by how many seconds the leader's wall clock is ahead. */
export type Write = readonly [command: string, seconds: number, aheadSeconds?: number];

const wallMsOf = ([, seconds, ahead = 0]: Write) => START_MS + (seconds + ahead) * 1_000;

/** `native/src/log/excerpt.rs` and `native/src/state_machine/entry_payload.rs` have the layouts. */
function entryOf(write: Write, { index, term }: EntryId): Buffer {
  const words = write[0].split(' ');
  const request = `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
  const [groupMs, wallMs] = [START_MS + write[1] * 1_000, wallMsOf(write)];
  const [version, kind, seed, session] = [1, 1, 0, 1];
  const fields = [
    [8, term],
    [4, 80 + request.length],
    [2, version],
    [2, kind],
    [8, groupMs],
    [8, wallMs],
    [8, wallMs],
    [8, 0],
    [8, seed],
    [4, 1],
    [8, session],
    [8, index],
    [8, index],
    [4, 1],
    [4, request.length],
  ] as const;
  const encoded = fields.map(([bytes, value]) =>
    Buffer.from(BigUint64Array.of(BigInt(value)).buffer, 0, bytes),
  );
  return Buffer.concat([...encoded, Buffer.from(request)]);
}

/** An archive in a directory that is removed at the end of the test. */
export interface Forged {
  readonly to: string;
  readonly archive: Archive;
  readonly objects: Objects;
  /** Stores a log object of shard 0 after the previous one, or after `from`. Returns its name and its last entry. */
  log(writes: readonly Write[], timeline?: number, from?: EntryId): Promise<{ name: string; end: EntryId }>;
}

/** Returns an archive with {@link TIMELINE} as its only object besides the id. */
export async function forge(): Promise<Forged> {
  const { path: to, remove } = temporaryDirectory();
  onTestFinished(remove);
  const archive = new Archive(await openStorage({ archive: to }), {
    archive: to,
    mustExist: false,
    readOnly: false,
  });
  const objects = await archive.open();
  await objects.putTimeline(TIMELINE);
  let last = NO_ENTRY;
  const log: Forged['log'] = async (writes, timeline = 1, from = last) => {
    const term = from.term || 1;
    last = { term, index: from.index + writes.length };
    const entries = writes.map((write, at) => entryOf(write, { term, index: from.index + 1 + at }));
    const content = Buffer.concat(entries);
    const wallMs = Math.max(...writes.map(wallMsOf));
    const facts = { from, end: last, wallMs, endCrc: 0, version: 1, sizeBytes: content.length };
    const name = names.log({ timeline, shard: 0 }, facts);
    await objects.put(name, content);
    return { name, end: last };
  };
  return { to, archive, objects, log };
}

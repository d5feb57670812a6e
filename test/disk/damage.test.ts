/**
 * After any single corruption, a data directory is either refused or opens with all its data (TC13). Crash tests cannot
 * show this: a recovery that takes a damaged log tail for a torn write passes them, and drops acknowledged writes.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Keyspace } from 'holdfast';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { storedConfiguration } from '../../dist/cluster/partial/offline.js';
import { systemIo } from '../../dist/cluster/shard/platform.js';
import { SnapshotStore } from '../../dist/cluster/snapshot/snapshot-store.js';
import { Identity, shardDirectory } from '../../dist/disk/identity.js';
import type { LogRecord } from '../../src/disk/log-content.ts';
import { testRoot } from '../disk/directories.ts';
import { repetitions } from '../support/effort.ts';
import { loadLog } from './directories.ts';

const clusterId = 'c1'.repeat(16);
const bootstrap = {
  clusterId,
  logId: clusterId,
  version: 1,
  hashSecret: 'a5'.repeat(16),
  limits: {},
  members: [{ id: 1, name: 'a', address: '' }],
  shards: 1,
  timers: { heartbeatMs: 50, leaseMs: 500, electionTimeoutMs: 600, stepDownMs: 600, drift: 0.1 },
};
const log = { shard: 0, clusterId, segmentBytes: 300 };

const entries = (first: number, last: number): LogRecord[] =>
  Array.from({ length: last - first + 1 }, (_, i) => ({
    type: 'entry',
    entry: { index: first + i, term: 1, kind: 'normal', data: Buffer.from(`entry ${first + i}`) },
  }));

/** Files by their paths in a directory. */
type Files = ReadonlyMap<string, Buffer>;

function readFiles(dir: string): Files {
  const names = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((file) => file.isFile());
  return new Map(
    names.map(({ parentPath, name }) => join(parentPath, name)).map((p) => [p, readFileSync(p)]),
  );
}

function restore(dir: string, files: Files): void {
  rmSync(dir, { recursive: true });
  for (const [path, content] of files) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
  }
}

/** Writes a directory with several log files, a snapshot and entries after it. Returns it after a crash and a clean stop. */
async function write(dir: string): Promise<{ crashed: Files; closed: Files }> {
  const identity = Identity.open(dir, { name: 'a' });
  identity.bootstrapCluster(bootstrap);
  const shard = shardDirectory(dir, 0);
  const opened = loadLog(shard, log);
  opened.log.append([{ type: 'hardState', hardState: { term: 1, vote: 1 } }]);
  for (let first = 1; first < 12; first += 3) opened.log.append(entries(first, first + 2));
  const entryId = { index: 8, term: 1 };
  using keyspace = new Keyspace();
  keyspace.set('text', 'x'.repeat(30));
  keyspace.zadd('board', { ann: 1, bob: 2 });
  const nowMs = 1_700_000_000_000;
  const time = { groupMs: nowMs, wallMs: nowMs, trustedMs: nowMs, addedMs: 0, outagePending: false };
  const configuration = { members: bootstrap.members, outgoing: [] };
  const describe = () => ({
    entryId,
    state: { version: 1, time, terms: [], configuration, sessions: Buffer.from('sessions') },
  });
  await new SnapshotStore({ clusterId, shard: 0 }, shard, systemIo).save(
    keyspace.id,
    describe,
    new AbortController().signal,
  );
  opened.log.setBase(entryId);
  opened.log.append(entries(13, 14));
  opened.log.sync();
  const crashed = readFiles(dir);
  opened.log.close();
  identity.close(true);
  return { crashed, closed: readFiles(dir) };
}

/** Opens the directory as a store does. Returns everything in it. */
async function read(dir: string): Promise<string> {
  const identity = Identity.open(dir, { name: 'a' });
  const shard = shardDirectory(dir, 0);
  const { log: file, hardState, base, entries } = loadLog(shard, log);
  try {
    using keyspace = new Keyspace();
    const state = await new SnapshotStore({ clusterId, shard: 0 }, shard, systemIo).loadAt(base, keyspace.id);
    const logged = entries.map(({ index, data }) => [index, String(data)]);
    return JSON.stringify([identity.bootstrap, hardState, base, logged, state, keyspace.digest()]);
  } finally {
    file.close();
    identity.close(false);
  }
}

/** The distance between damaged bytes. Three hits every field of four or more bytes, and each of the eight bit positions. */
const STRIDE = repetitions(3, 1);

describe.each(['crashed', 'closed'] as const)('the directory of a store that %s', (end) => {
  const dir = mkdtempSync(join(testRoot, 'holdfast-test-'));
  let files: Files;
  let whole: string;
  beforeAll(async () => {
    files = (await write(dir))[end];
    restore(dir, files);
    whole = await read(dir);
    restore(dir, files);
  });
  afterAll(() => rmSync(dir, { recursive: true }));

  async function expectNothingLost(damage: string, diagnosis = 'offset'): Promise<void> {
    const outcome = await read(dir).catch((error) => error);
    if (outcome !== whole)
      expect(outcome, damage).toMatchObject({ code: 'CORRUPT', message: expect.stringContaining(diagnosis) });
    restore(dir, files);
  }

  test('has several log files and a snapshot', () => {
    expect([...files.keys()].filter((path) => path.endsWith('.wal')).length).toBeGreaterThan(2);
    expect([...files.keys()].filter((path) => path.endsWith('.state'))).toHaveLength(1);
    expect(whole).toContain('entry 14');
  });

  test('with a flipped bit in any byte', async () => {
    for (const [path, content] of files) {
      for (let at = 0; at < content.length; at += STRIDE) {
        const damaged = Buffer.from(content);
        damaged[at] = (damaged[at] ?? 0) ^ (1 << (at % 8));
        writeFileSync(path, damaged);
        await expectNothingLost(`${path}, byte ${at}`);
      }
    }
  }, 120_000);

  test('with an altered RDB version counts as damaged in a recovery too', async () => {
    const [path = '', content = Buffer.alloc(0)] = [...files].find(([name]) => name.endsWith('.state')) ?? [];
    writeFileSync(path, Buffer.concat([Buffer.from('REDIS0034'), content.subarray(9)]));
    const outcome = await storedConfiguration(dir, 0, bootstrap).catch((error) => error);
    restore(dir, files);
    expect(outcome).toMatchObject({ code: 'CORRUPT', message: expect.stringContaining('34') });
  });

  test('with any file missing or truncated to any length', async () => {
    for (const [path, content] of files) {
      for (let length = 0; length < content.length; length += STRIDE) {
        writeFileSync(path, content.subarray(0, length));
        await expectNothingLost(`${path}, cut at ${length}`);
      }
      rmSync(path);
      await expectNothingLost(`${path}, missing`, 'is missing');
    }
  }, 120_000);
});

/** Snapshot files: loading returns exactly what was saved. */
import { randomFillSync } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Keyspace } from 'holdfast';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { systemIo } from '../../../dist/cluster/shard/platform.js';
import { SnapshotStore } from '../../../dist/cluster/snapshot/snapshot-store.js';
import { native } from '../../../dist/native/addon.js';
import { takeSnapshot } from '../../../dist/rdb/index.js';

const entryId = { index: 7, term: 2 };
const time = { groupMs: 5, wallMs: 6, trustedMs: 7, addedMs: 0, outagePending: false };

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

test('a snapshot contains keys, clocks, terms and long sessions', async () => {
  const store = new SnapshotStore({ clusterId: 'c', shard: 0 }, dir, systemIo);
  const sessions = randomFillSync(Buffer.alloc(20_000_001));
  using saved = new Keyspace();
  using loaded = new Keyspace();
  saved.set('k', 'v');
  const configuration = { members: [{ id: 3, name: 'c', address: 'c:1' }], outgoing: [1, 2] };
  const terms = [
    { index: 1, term: 1 },
    { index: 5, term: 2 ** 40 },
  ];
  const describe = () => ({ entryId, state: { version: 1, time, terms, configuration, sessions } });
  await store.save(saved.id, describe, new AbortController().signal);
  const state = await store.loadAt(entryId, loaded.id);
  expect(loaded.get('k')).toBe('v');
  expect([state.time, state.configuration]).toEqual([time, configuration]);
  expect(state.terms).toEqual(terms);
  expect(state.sessions.equals(sessions)).toBe(true);
});

test('locked keys postpone a snapshot a limited number of times, and another snapshot does not count', async () => {
  const store = new SnapshotStore({ clusterId: 'c', shard: 0 }, undefined, systemIo);
  using keyspace = new Keyspace();
  const configuration = { members: [], outgoing: [] };
  const state = { version: 1, time, terms: [], configuration, sessions: Buffer.alloc(0) };
  using setInspecting = vi.spyOn(native, 'setInspecting');
  // Like a step behind a slow read, this gives up in an inspection, and otherwise succeeds.
  const step = () => (setInspecting.mock.lastCall?.[0] ? undefined : 'waited');
  const countRefusals = () => {
    let refusals = 0;
    while (refusals < 10_000 && store.unlessLocked(step) === undefined) refusals++;
    return refusals;
  };
  expect(countRefusals()).toBe(5_000);
  await store.stream(keyspace.id, entryId, state)?.stream.close();
  expect(countRefusals()).toBe(5_000);
  const other = takeSnapshot([keyspace.id], {});
  expect(store.stream(keyspace.id, entryId, state)).toBeUndefined();
  expect(countRefusals()).toBe(5_000);
  other?.drop();
});

test('a snapshot replaces one with the same entry id, and older ones stay until removed', async () => {
  const store = new SnapshotStore({ clusterId: 'c', shard: 0 }, dir, systemIo);
  const draft = join(dir, 'draft');
  const publish = (index: number, content: string) => {
    writeFileSync(draft, content);
    return store.publish(draft, { term: 2, index });
  };
  await publish(5, 'old');
  await publish(7, 'first');
  expect(readFileSync(await publish(7, 'second'), 'utf8')).toBe('second');
  expect(readdirSync(dir).sort()).toEqual(['snapshot-2-5.state', 'snapshot-2-7.state']);
  await store.keepOnly(entryId);
  await expect(store.publish(draft, entryId)).rejects.toThrow(draft);
  expect(readdirSync(dir)).toEqual(['snapshot-2-7.state']);
});

test.each([
  ['a later cluster version', { 'holdfast-version': '3/3' }],
  ['an unknown field', { 'holdfast-version': '1/1', 'holdfast-later': 'a' }],
])('a snapshot with %s is refused (V3)', async (_, fields) => {
  const store = new SnapshotStore({ clusterId: 'c', shard: 0 }, dir, systemIo);
  using saved = new Keyspace();
  using loaded = new Keyspace();
  saved.set('k', 'v');
  const path = join(dir, 'later.rdb');
  const take = () => {
    const snapshot = takeSnapshot([saved.id], { aux: Object.entries(fields), exact: true });
    return snapshot && { snapshot, path };
  };
  await systemIo.save([saved.id], take, {});
  const before = readFileSync(path);
  await expect(store.load(path, loaded.id, entryId)).rejects.toMatchObject({
    code: 'VERSION',
    message: expect.stringContaining(path),
  });
  expect(readFileSync(path)).toEqual(before);
});

test.each([
  ['holdfast-clock', JSON.stringify({ ...time, groupMs: '5' }), 'invalid groupMs'],
  ['holdfast-terms', '{}', 'wrong type'],
  ['holdfast-members', '{"members":[null],"outgoing":[]}', 'invalid members[0]'],
  ['holdfast-members', '{', 'it is not valid JSON'],
])('a snapshot with a wrong JSON type in %s is refused: %s', (name, text, reason) => {
  const store = new SnapshotStore({ clusterId: 'c', shard: 0 }, undefined, systemIo);
  const fields = {
    'holdfast-version': '1/1',
    'holdfast-cluster': 'c',
    'holdfast-shard': '0',
    'holdfast-index': `${entryId.index}`,
    'holdfast-clock': JSON.stringify(time),
    'holdfast-members': '{"members":[],"outgoing":[]}',
    [name]: text,
  };
  expect(() => store.stateOf('the snapshot', Object.entries(fields), entryId)).toThrow(
    expect.objectContaining({ code: 'CORRUPT', message: expect.stringContaining(`${name}: ${reason}`) }),
  );
});

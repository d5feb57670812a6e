/** A panic in the native code becomes an error with the code `FAULTED`. */
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { Keyspace, open } from 'holdfast';
import { expect, test, vi } from 'vitest';
import { localSources } from '../../dist/commands/feeds/local-sources.js';
import { native } from '../../dist/native/addon.js';
import { asFailure } from '../../dist/rdb/corrupt.js';
import { RawClient } from '../resp-server/raw-client.ts';

// Read by the addon when it creates a handle.
vi.hoisted(() => {
  process.env.HOLDFAST_TEST_PANICS = '1';
});

interface Addon {
  /** `panic` panics with a lock held. */
  attach(ids: readonly number[], mode: 'plain', bytes: boolean): { panic(): void };
  /** Panics if there is no such policy. */
  keyspaceCreate(limit: { bytes: number; policy: string; samples: number }): number;
}

const NATIVE = new URL('../../dist/native/addon.js', import.meta.url).href;
const addon = native as unknown as Addon;
const faulted = expect.objectContaining({ code: 'FAULTED' });

function panic(keyspace: Keyspace): void {
  expect(() => addon.attach([keyspace.id], 'plain', false).panic()).toThrow(faulted);
}

test('a panic faults the keyspace, and neither the process nor another keyspace', async () => {
  using keyspace = new Keyspace();
  using other = new Keyspace();
  const writer = new Worker(new URL('../support/workers/faulted.mjs', import.meta.url), {
    workerData: keyspace.id,
  });
  await once(writer, 'message');
  const refused = once(writer, 'message');
  panic(keyspace);
  expect(() => keyspace.get('k')).toThrow(faulted);
  expect(() => keyspace.set('k', '1')).toThrow(faulted);
  expect(() => keyspace.multi().get('k').exec()).toThrow(faulted);
  expect(() => keyspace.call('DBSIZE')).toThrow(faulted);
  // The other thread does not wait for the lock.
  expect(await refused).toEqual(['FAULTED']);
  other.set('k', 'v');
  expect(other.get('k')).toBe('v');
});

test('a panic rejects the calls that wait for a key of the keyspace', async () => {
  using keyspace = new Keyspace();
  const waiting = [
    keyspace.blpop('list'),
    keyspace.bzpopmin('zset', { timeoutMs: 60_000 }),
    keyspace.xreadBlocking({ stream: '$' }),
  ];
  const settled = Promise.allSettled(waiting);
  panic(keyspace);
  expect(await settled).toEqual(waiting.map(() => ({ status: 'rejected', reason: faulted })));
});

test('a panic ends the feeds of its store', async () => {
  const keyspace = new Keyspace();
  const sources = localSources([keyspace.id]);
  const messages = sources.messages({ topic: 'channel', names: [Buffer.from('news')], bytes: false });
  const changes = sources.changes(Buffer.from('*'), false);
  await messages.start();
  const position = await changes.now();
  await changes.read(position);
  const settled = Promise.allSettled([messages.read(), changes.read(position)]);
  panic(keyspace);
  expect(await settled).toEqual(Array(2).fill({ status: 'rejected', reason: faulted }));
  for (const source of [messages, changes, keyspace]) await source.close();
});

test('a panic disconnects the subscribers of the port', async () => {
  const created = vi.spyOn(native, 'keyspaceCreate');
  await using store = await open({ resp: { port: 0 }, on: { fault() {} } });
  const client = await RawClient.connect(store.respAddress);
  client.command('SUBSCRIBE', 'news');
  await client.bytes(4);
  expect(() => addon.attach([created.mock.results[0]?.value], 'plain', false).panic()).toThrow(faulted);
  expect(await client.rest()).toContain('news');
});

test('a panic while a keyspace is created has a stable code', () => {
  expect(() => addon.keyspaceCreate({ bytes: 1, policy: 'none', samples: 1 })).toThrow(faulted);
});

test('a panic in a finalizer does not end the process', () => {
  const program = `
    import { native } from ${JSON.stringify(NATIVE)};
    native.attach([native.keyspaceCreate()], 'plain', false).fragile();
    setImmediate(() => {
      gc();
      setImmediate(() => process.stdout.write('alive'));
    });`;
  const options = ['--expose-gc', '--input-type=module', '-e', program];
  const run = spawnSync(process.execPath, options, { encoding: 'utf8' });
  expect(run.stderr).toContain('on purpose');
  expect(run.stdout).toBe('alive');
});

test('users cannot cause a panic on purpose', () => {
  const program = `
    import { native } from ${JSON.stringify(NATIVE)};
    process.stdout.write(String(native.attach([native.keyspaceCreate()], 'plain', false).panic));`;
  const { HOLDFAST_TEST_PANICS: _, ...env } = process.env;
  expect(
    execFileSync(process.execPath, ['--input-type=module', '-e', program], { env, encoding: 'utf8' }),
  ).toBe('undefined');
});

test('a panic in an RDB tool has a stable code', () => {
  const caught = Object.assign(new Error('index out of bounds'), { code: 'GenericFailure' });
  expect(asFailure(caught, 'dump.rdb')).toMatchObject({
    code: 'FAULTED',
    message: 'dump.rdb: index out of bounds',
  });
  const full = Object.assign(new Error('OOM the system has no memory'), { code: 'GenericFailure' });
  expect(asFailure(full, 'dump.rdb')).toMatchObject({ code: 'OOM' });
});

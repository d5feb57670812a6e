import { join } from 'node:path';
import { HoldfastError, open, type Store } from 'holdfast';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestCluster, temporaryDirectory } from '../support/cluster.ts';

type Call = (store: Store) => Promise<unknown>;
const CALLS: [name: string, command: string, call: Call][] = [
  ['a write', 'lpush', (store) => store.lpush('text', 'x')],
  ['a read', 'llen', (store) => store.llen('text')],
  ['a Buffer as the key', 'sadd', (store) => store.bytes.sadd(Buffer.from('text'), 'x')],
  ['call', 'zunion', (store) => store.call('ZUNION', 1, 'text')],
  ['a blocking command', 'blpop', (store) => store.blpop('text')],
  ['multi', 'lpop', (store) => store.multi().get('other').lpop('text').exec()],
  ['a read of a transaction', 'llen', (store) => store.transaction((tx) => tx.llen('text'))],
  ['a write of a transaction', 'lpop', (store) => store.transaction((tx) => tx.lpop('text'))],
];
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.open({ durable: true, timeoutMs: 1_500 });
  await cluster.stores[0]?.set('text', 'x');
});
afterAll(() => cluster[Symbol.asyncDispose]());

async function applicationCode(store: Store, call: Call): Promise<HoldfastError> {
  try {
    await call(store);
  } catch (error) {
    return error as HoldfastError;
  }
  throw new Error('the call has not failed');
}

test.each(CALLS)('the error of %s names the command, the key and the caller', async (_, command, call) => {
  for (const store of cluster.stores) {
    const error = await applicationCode(store, call);
    expect(error).toMatchObject({ code: 'WRONGTYPE', command, key: 'text' });
    expect(error.message).toMatch(/wrong kind of value$/);
    expect(error.stack).toContain('applicationCode');
  }
});

test.each<[string, string, Call]>([
  [
    'a getOrCompute timeout',
    'TIMEOUT',
    (store) => store.json().getOrCompute('slow', () => new Promise(() => {}), { timeoutMs: 20 }),
  ],
  [
    'open() on a busy RESP port',
    'IO',
    () => open({ resp: { port: Number(cluster.address('a').split(':')[1]) } }),
  ],
  ['open() on a busy peer port', 'IO', () => open({ name: 'z', peers: { z: cluster.address('a') } })],
])('the error of %s names the caller', async (_, code, call) => {
  const error = await applicationCode(cluster.store('a'), call);
  expect([error.code, error.stack]).toEqual([code, expect.stringContaining('applicationCode')]);
});

test('the error of an administrative method names the caller', async () => {
  const peer = await open({ resp: { port: 0 } });
  await using store = await open({ connect: `127.0.0.1:${peer.respAddress?.port}`, timeoutMs: 100 });
  await peer.close();
  expect((await applicationCode(store, () => store.status())).stack).toContain('applicationCode');
});

test("an aborted call rejects with the signal's own reason, even if that is a HoldfastError", async () => {
  using dir = temporaryDirectory();
  await using store = await open();
  const file = join(dir.path, 'dump.rdb');
  await store.save(file);
  const signal = AbortSignal.abort(new HoldfastError('TIMEOUT', 'from another call'));
  await expect(open({ signal })).rejects.toBe(signal.reason);
  await expect(store.save(file, { signal })).rejects.toBe(signal.reason);
  await expect(store.load(file, { signal })).rejects.toBe(signal.reason);
});

test('the errors of synchronous reads name the command, the key and the caller', async () => {
  const leader = await cluster.leader();
  const follower = cluster.stores.find((store) => store !== leader) as Store;
  const errors = [
    await applicationCode(leader, async () => leader.local.llen('text')),
    await applicationCode(leader, async () => leader.local.bytes.call('ZUNION', 1, 'text')),
    await applicationCode(follower, async () => follower.leased.get('text')),
  ];
  expect(errors).toMatchObject([
    { code: 'WRONGTYPE', command: 'llen', key: 'text' },
    { code: 'WRONGTYPE', command: 'zunion', key: 'text' },
    { code: 'NOT_LEASED', command: 'get', key: 'text' },
  ]);
  for (const { stack } of errors) expect(stack).toContain('applicationCode');
});

test('calls that fail together have their own errors', async () => {
  const [store, ...others] = cluster.stores as [Store, ...Store[]];
  await Promise.all(others.map((other) => other.close()));
  const calls: Call[] = [
    () => store.set('a', 'private'),
    () => store.incr('b'.repeat(300)),
    () => store.multi().del('c').exec(),
    () => store.flushall(),
  ];
  const errors = await Promise.all(calls.map((call) => applicationCode(store, call)));
  expect(errors.map(({ message }) => message.slice(message.lastIndexOf('(')))).toEqual([
    '(set "a")',
    `(incr "${'b'.repeat(200)}")`,
    '(exec "c")',
    '(flushall)',
  ]);
  for (const { stack } of errors) expect(stack).toContain('applicationCode');
});

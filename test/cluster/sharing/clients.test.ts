/** To Redis clients, the processes of a directory are one server (rule W8). */
import { open } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { IS_LONG } from '../../support/effort.ts';
import type { PeerProcess } from '../../support/processes.ts';
import { firstShard, SOON, threeMembers, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 60_000 });

/** Sends a command on a new in-process connection, which stays open. */
const send = <T>(worker: PeerProcess, ...argv: (string | number)[]) =>
  worker.ask<T>('callPatiently', ...argv);

/** Returns a field of the lines of `CLIENT LIST` that contain `text`. */
async function listed(redis: Redis, field: string, text = ''): Promise<string[]> {
  const lines = String(await redis.call('CLIENT', 'LIST')).split('\n');
  const pattern = new RegExp(`\\b${field}=(\\S+)`);
  return lines.filter((line) => line.includes(text)).flatMap((line) => pattern.exec(line)?.[1] ?? []);
}

async function connectToPort(worker: PeerProcess): Promise<Redis> {
  const redis = new Redis({ port: await worker.ask<number>('respPort'), retryStrategy: () => null });
  onTestFinished(() => redis.disconnect());
  await redis.ping();
  return redis;
}

test('every process of a store without peers is the same master, also without an active process', async () => {
  await using workers = new Workers();
  const [active, standby] = [await workers.start(), await workers.start()];
  const replication = async (worker: PeerProcess) =>
    (await send<string>(worker, 'INFO', 'replication')).replace(/offset:\d+/g, '');
  expect(await replication(standby)).toContain('role:master');
  expect(await replication(standby)).toBe(await replication(active));
  expect(await send(standby, 'ROLE')).toEqual(['master', expect.any(Number), []]);
  expect(String(await send(standby, 'HELLO'))).toContain('role,master');

  active.signal('SIGSTOP');
  await vi.waitUntil(async () => (await firstShard(standby)).leader === undefined, SOON);
  expect(await replication(standby)).toContain('role:master');
});

test.runIf(IS_LONG)('a standby of a peer has the role of that peer', async () => {
  await using members = await threeMembers();
  const [a] = await Promise.all([members.a.start(), members.b.start(), members.c.start()]);
  const standby = await members.a.start();
  for (const [leader, role] of Object.entries({ a: 'master', b: 'slave' })) {
    await vi.waitFor(async () => {
      await a.ask('transfer', 0, leader);
      expect((await send<string[]>(standby, 'ROLE'))[0]).toBe(role);
    }, SOON);
  }
});

test('CLIENT LIST, UNBLOCK and KILL reach exactly the named client of any process and thread', async () => {
  await using workers = new Workers({ resp: { port: 0 } });
  const [active, standby] = [await workers.start(), await workers.start()];
  await using store = await open({ dir: workers.dir, resp: { port: 0 } });
  const [own, onPort] = [createRedis(store), await connectToPort(active)];
  const ids = [
    await own.client('ID'),
    await onPort.client('ID'),
    await send<number>(active, 'CLIENT', 'ID'),
    await send<number>(standby, 'CLIENT', 'ID'),
  ];
  expect(new Set(ids.filter(Number.isSafeInteger)).size).toBe(4);
  for (const redis of [own, onPort]) {
    expect(await listed(redis, 'id')).toEqual(ids.toSorted((a, b) => a - b).map(String));
    expect(new Set(await listed(redis, 'addr')).size).toBe(4);
  }
  const redirect = own.call('CLIENT', 'TRACKING', 'ON', 'REDIRECT', String(ids[3]));
  await expect(redirect).rejects.toThrow('does not exist');

  const popped = send(standby, 'BLPOP', 'list', 0);
  const blocked = await vi.waitUntil(async () => (await listed(own, 'id', 'flags=b'))[0], SOON);
  expect([await onPort.call('CLIENT', 'UNBLOCK', blocked), await popped]).toEqual([1, null]);
  expect(await own.call('CLIENT', 'UNBLOCK', blocked)).toBe(0);

  const [address = ''] = await listed(own, 'addr', `id=${blocked} `);
  expect(await own.call('CLIENT', 'KILL', 'ADDR', address)).toBe(1);
  expect(await own.call('CLIENT', 'KILL', 'ID', String(ids[1]))).toBe(1);
  const left = (await listed(own, 'id')).map(Number);
  expect([...ids, Number(blocked)].map((id) => left.includes(id))).toEqual([true, false, true, true, false]);

  await workers.end(standby, 'close');
  await send(await workers.start(), 'PING');
  expect(await own.call('CLIENT', 'KILL', 'ID', String(ids[3]))).toBe(0);
});

test('a paused process is left out of CLIENT LIST, and its clients are not reported as missing', async () => {
  await using workers = new Workers({ resp: { port: 0 } });
  const [active, standby] = [await workers.start(), await workers.start()];
  const connect = () => connectToPort(active);
  const [first, second, third] = await Promise.all([connect(), connect(), connect()]);
  const id = await send<number>(standby, 'CLIENT', 'ID');
  standby.signal('SIGSTOP');
  const expectTimeout = async (redis: Redis, ...args: (string | number)[]) => {
    const sentAtMs = Date.now();
    const [reply, [seconds, micros]] = await Promise.all([
      redis.call('CLIENT', ...args).catch(String),
      redis.time(),
    ]);
    expect(reply).toContain('TIMEOUT another process');
    // The next command waits. Otherwise a push could overtake `UNBLOCK`, and the blocked client would take the element.
    expect(Number(seconds) * 1_000 + Number(micros) / 1_000 - sentAtMs).toBeGreaterThan(900);
  };
  const [ids] = await Promise.all([
    listed(first, 'id'),
    expectTimeout(second, 'KILL', 'ID', id),
    expectTimeout(third, 'UNBLOCK', id),
  ]);
  expect(ids).toHaveLength(3);
  expect(await first.call('CLIENT', 'KILL', 'ID', String(await second.client('ID')))).toBe(1);
});

test('a process that has not reconnected after a promotion is awaited, and is not taken for gone', async () => {
  await using workers = new Workers();
  const active = await workers.start();
  const [heir, late] = (await workers.startTogether(2)) as [PeerProcess, PeerProcess];
  const id = await send<number>(late, 'CLIENT', 'ID');
  late.signal('SIGSTOP');
  await workers.end(active, 'kill');
  await vi.waitUntil(() => heir.ask('hasLock'), SOON);
  await expect(send(heir, 'CLIENT', 'KILL', 'ID', id)).rejects.toThrow('TIMEOUT another process');

  // The reply needs either the process, or a whole second without it.
  const sentAtMs = performance.now();
  const list = send<string>(heir, 'CLIENT', 'LIST');
  late.signal('SIGCONT');
  expect((await list).includes(`id=${id} `) || performance.now() - sentAtMs >= 1_000).toBe(true);
});

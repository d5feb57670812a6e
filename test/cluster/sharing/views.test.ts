/**
 * Processes that share a directory appear as one peer in every view (rule W8). `libraries/pm2.test.ts` covers
 * the console under PM2.
 */
import { createServer } from 'node:net';
import { formatPrometheus, open, type StoreStatus } from 'holdfast';
import { serveConsole } from 'holdfast/console';
import { expect, onTestFinished, test, vi } from 'vitest';
import { SharedPort } from '../../../dist/console/shared-port.js';
import { run } from '../../cli/run-cli.ts';
import { Client, consoleOf } from '../../console/support.ts';
import { freeAddress } from '../../support/cluster.ts';
import { SOON, threeMembers, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 60_000 });

test('every process in a cluster sees the same peers and their processes', async () => {
  await using members = await threeMembers();
  const actives = await Promise.all([members.a.start(), members.b.start(), members.c.start()]);
  const [a, b] = actives;
  const ofB = await members.b.start();
  await using store = await open({ ...members.options, name: 'a', dir: members.a.dir });
  const shared = (active = 0, other = 0) => [
    { pid: active, hasLock: true },
    { pid: other, hasLock: false },
  ];
  const expected = [
    ['a', shared(a.pid, process.pid)],
    ['b', shared(b.pid, ofB.pid)],
    ['c', undefined],
  ];
  await vi.waitFor(async () => {
    const statuses = await Promise.all([...actives, ofB].map((one) => one.ask<StoreStatus>('status')));
    for (const { peers, shards } of [...statuses, await store.status()]) {
      expect(peers.map(({ name, processes }) => [name, processes])).toEqual(expected);
      expect(Object.keys(shards[0]?.followers ?? {})).toHaveLength(2);
    }
  }, SOON);

  const view = await (await consoleOf(store)).cluster(({ shards }) => shards[0]?.peers.length === 3);
  expect(view.shards[0]?.peers.filter(({ role }) => role === 'leader')).toHaveLength(1);
  const env = { HOLDFAST_SECRET: String(members.options.secret) };
  const { stdout } = await run(['status', '--dir', members.a.dir, '--json'], env);
  expect(JSON.parse(stdout)).toMatchObject({
    peers: expected.map(([name]) => ({ name, isConnected: true })),
    problems: [],
  });
});

test("each process's metrics include all other processes except a paused one", async () => {
  await using workers = new Workers();
  const [first, second] = [await workers.start(), await workers.start()];
  await using store = await open({ dir: workers.dir });
  for (const worker of [first, second, second]) await worker.ask('call', 'INCR', 'n');
  const increments = async () =>
    [
      ...formatPrometheus(await store.metrics()).matchAll(
        /^holdfast_commands_total.*process="(\d+)-.* (\d+)$/gm,
      ),
    ].map(([, pid, calls]) => [Number(pid), Number(calls)]);
  expect(await increments()).toEqual([
    [first.pid, 1],
    [second.pid, 2],
  ]);
  second.signal('SIGSTOP');
  expect(await increments()).toEqual([[first.pid, 1]]);
  first.signal('SIGSTOP');
  expect(formatPrometheus(await store.metrics())).toContain(`process="${process.pid}-`);
});

test('status --dir reaches a store that was never shared, and reports when none is running', async () => {
  await using workers = new Workers();
  const status = () => run(['status', '--dir', workers.dir, '--timeout-ms', '3000']);
  expect(await status()).toMatchObject({ stderr: expect.stringContaining('contains no store') });
  const first = await workers.start();
  expect(await status()).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('leader') });
  await workers.end(first, 'kill');
  expect(await status()).toMatchObject({ stderr: expect.stringContaining('no process replies') });
});

test("serveConsole waits only for the same directory's console, and fails if anything else has the port", async () => {
  await using workers = new Workers();
  await using store = await open({ dir: workers.dir });
  const stranger = createServer();
  await new Promise<void>((resolve) => stranger.listen(0, '127.0.0.1', resolve));
  const { port } = stranger.address() as { port: number };
  await expect(serveConsole(store, { port })).rejects.toMatchObject({ cause: { code: 'EADDRINUSE' } });
  await new Promise((resolve) => stranger.close(resolve));
  const first = await serveConsole(store, { port });
  const second = await consoleOf(store, { port });
  await first.close();
  await vi.waitFor(() => second.call('session'), SOON);
});

const freePort = async () => Number((await freeAddress()).split(':')[1]);

test('the link to a read-only console opens no other console of the directory', async () => {
  await using workers = new Workers();
  await using store = await open({ dir: workers.dir });
  const port = await freePort();
  const viewer = await serveConsole(store, { port });
  await viewer.close();
  const { token } = new Client(viewer.url);
  for (const options of [{ port, writable: true }, { port: await freePort() }]) {
    const { url } = await consoleOf(store, options);
    await expect(new Client(`${url}#token=${token}`).call('session')).rejects.toMatchObject({ status: 401 });
  }
});

test('a process whose store is closed releases the console port to another process', async () => {
  await using workers = new Workers();
  await using store = await open({ dir: workers.dir });
  const port = await freePort();
  await consoleOf(store, { port });
  const standby = new SharedPort(workers.dir, { host: '127.0.0.1', port });
  onTestFinished(() => standby.release());
  expect(standby.tryAcquire()).toBe(false);
  await store.close();
  await vi.waitFor(() => expect(standby.tryAcquire()).toBe(true), SOON);
});

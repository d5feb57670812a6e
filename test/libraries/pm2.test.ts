/** The real PM2, with a daemon of its own: the commands of `docs/deploy/one-machine.md`, and the example service. */
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { buffer, json, text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { open, type StoreStatus } from 'holdfast';
import { createClient } from 'redis';
import { expect, onTestFailed, onTestFinished, test, vi } from 'vitest';
import { Client } from '../console/support.ts';
import { has } from '../support/capabilities.ts';
import { IS_LONG, repetitions } from '../support/effort.ts';
import { ROOT } from '../support/markdown.ts';
import { isAlive } from '../support/processes.ts';
import { commandsOf, filesOf, Guide, visit, WAIT, whileCounting } from '../system/deploy/guide.ts';
import { closing } from './library.ts';

const WORKERS = 4;
const ROUNDS = repetitions(1, 20);
/** PM2 never closes a connection that it has passed to a worker in the moment of its death. */
const REQUEST_MS = 15_000;

/** Returns a project in which `pm2` uses its own daemon, and the port of its application. */
async function withPm2(): Promise<{ guide: Guide; port: number }> {
  const guide = new Guide();
  onTestFinished(() => guide[Symbol.asyncDispose](), 60_000);
  return { guide, port: await guide.usePm2() };
}

test.runIf(has('curl'))(
  'PM2 starts workers that share a store, which survives kills, and the service stays up in a reload',
  {
    timeout: 180_000,
  },
  async () => {
    const { guide, port } = await withPm2();
    const pids = async () => (await guide.run('pm2 pid app')).trim().split('\n');
    const page = 'deploy/one-machine.md';
    // The project already contains `deploy/node`, and the page must show exactly those files.
    for (const name of ['app.mjs', 'ecosystem.config.cjs'])
      expect(filesOf(page).get(name)).toBe(readFileSync(join(guide.cwd, name), 'utf8'));
    const steps = ['Start it', 'Deploy new code', 'Kill it', 'Stop it'];
    for (const line of steps.flatMap((heading) => commandsOf(heading, page))) {
      if (!/^pm2 (reload|sendSignal) /.test(line)) {
        await guide.run(line);
        continue;
      }
      const before = await pids();
      await guide.run(line);
      if (line.includes('reload')) expect(guide.pm2Output('error')).not.toMatch(/holdfast: (failover|peer)/);
      if (line.includes('SIGKILL'))
        await expect
          .poll(() => before.map(Number).filter((pid) => pid > 0 && isAlive(pid)), WAIT)
          .toEqual([]);
      else expect((await pids()).filter((pid) => before.includes(pid))).toEqual([]);
    }
    await expect(visit(port)).rejects.toMatchObject({ code: 'ECONNREFUSED' });

    await guide.run('pm2 start ecosystem.config.cjs');
    await expect.poll(() => visit(port), WAIT).toBe('5\n');
    await whileCounting(
      () => visit(port),
      () => guide.run('pm2 reload app'),
    );
  },
);

test.each([
  ['deploy/node/app.mjs', '/', ''],
  ['examples/service/main.js', '/healthz', 'is ready'],
])(
  '%s answers a request that arrives just after it has stopped accepting',
  async (program, path, whenReady) => {
    const { guide, port } = await withPm2();
    const worker = guide.start(`node '${join(ROOT, program)}'`);
    const isAccepting = () => visit(port, path).then(Boolean, () => false);
    await expect
      .poll(async () => (await isAccepting()) && worker.output.includes(whenReady), WAIT)
      .toBe(true);
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    // Connections are accepted in order, so the worker now has the silent one.
    await visit(port, path);
    const ended = worker.signal('SIGTERM');
    await expect.poll(isAccepting, WAIT).toBe(false);
    socket.write(`GET ${path} HTTP/1.1\r\nHost: app\r\nConnection: close\r\n\r\n`);
    expect(await text(socket)).toMatch(/^HTTP\/1\.1 200 /);
    expect(await ended).toBe(0);
  },
);

test('the shutdown of app.mjs waits for a slow reader of a long response', async () => {
  const { guide, port } = await withPm2();
  const bytes = 64 * 1024 * 1024;
  const path = join(guide.cwd, 'app.mjs');
  writeFileSync(path, readFileSync(path, 'utf8').replace(/\.end\(`.*`\)/, `.end(Buffer.alloc(${bytes}))`));
  const worker = guide.start('node app.mjs');
  const get = () => once(request({ host: '127.0.0.1', port, agent: false }).end(), 'response');
  const [response] = await vi.waitFor(get, WAIT);
  const ended = worker.signal('SIGTERM');
  // The worker closes idle connections after one second.
  await sleep(2_000);
  expect((await buffer(response)).length).toBe(bytes);
  expect(await ended).toBe(0);
});

test.each([
  ['app.mjs', 'deploy/one-machine.md'],
  ['redis.cjs', 'guides/migration.md'],
])('PM2 restarts %s until open() succeeds', { timeout: 120_000 }, async (name, page) => {
  const { guide } = await withPm2();
  const dir = join(guide.cwd, 'data');
  writeFileSync(join(guide.cwd, name), filesOf(page).get(name) ?? '');
  writeFileSync(dir, 'not a directory');
  await guide.run(`pm2 start ${name} --instances 1 --restart-delay 200`);
  await expect.poll(() => guide.pm2Output('error'), WAIT).toContain(dir);
  rmSync(dir);
  await expect.poll(() => existsSync(join(dir, 'identity')), WAIT).toBe(true);
});

test('a client with only a URL stays connected to holdfast serve while the workers reload', {
  timeout: 120_000,
}, async () => {
  const { guide, port } = await withPm2();
  const url = `redis://127.0.0.1:${await guide.movePort(6379)}`;
  const page = 'deploy/one-machine.md';
  const files = filesOf(page);
  const save = (name: string, text = '') => writeFileSync(join(guide.cwd, name), text, { mode: 0o755 });
  const [lightOpen = ''] =
    /open\(\{ connect: [^`]*/.exec(readFileSync(join(ROOT, 'docs', page), 'utf8')) ?? [];
  save('app.mjs', files.get('app.mjs')?.replace(/open\(optionsFromEnv.*?\)\)/, guide.localize(lightOpen)));
  save('store.config.cjs', guide.localize(files.get('store.config.cjs') ?? ''));
  mkdirSync(join(guide.cwd, 'node_modules/.bin'));
  save('node_modules/.bin/holdfast', '#!/bin/sh\nexec npx holdfast "$@"\n');
  for (const line of commandsOf('Programs that accept only a URL', page)) await guide.run(line);
  await expect.poll(() => guide.pm2Output('out'), WAIT).toContain(' ready ');

  // Without a reconnect, any disconnect fails the test.
  const client = closing(await createClient({ url, socket: { reconnectStrategy: false } }).connect());
  await client.set('visits', 41);
  await guide.run('pm2 start ecosystem.config.cjs');
  await expect.poll(() => visit(port), WAIT).toBe('42\n');
  await whileCounting(
    () => visit(port).then(() => client.get('visits')),
    () => guide.run('pm2 reload app'),
  );
  expect(guide.pm2Output('error')).toBe('');
});

/** A worker that serves the console, and replies to each request with its own views. */
const WORKER_WITH_CONSOLE = `
import { createServer } from 'node:http';
import { formatPrometheus, open } from 'holdfast';
import { serveConsole } from 'holdfast/console';
const store = await open({ dir: 'data' });
const { url } = await serveConsole(store, { port: Number(process.env.CONSOLE_PORT), writable: true });
createServer(async (request, response) => {
  if (request.url === '/write') await Promise.all(Array.from({ length: 100 }, () => store.incr('n')));
  const metrics = formatPrometheus(await store.metrics());
  response.end(JSON.stringify({ pid: process.pid, url, status: await store.status(), metrics }));
}).listen(Number(process.env.PORT), '127.0.0.1');
`.trimStart();

type Views = { pid: number; url: string; status: StoreStatus; metrics: string };

test('four workers show one store in their status, metrics and console', { timeout: 180_000 }, async () => {
  const { guide, port } = await withPm2();
  guide.env.CONSOLE_PORT = String(await guide.movePort(7379));
  writeFileSync(join(guide.cwd, 'views.mjs'), WORKER_WITH_CONSOLE);
  await guide.run(`pm2 start views.mjs -i ${WORKERS}`);
  const ask = async (path: string) => {
    const signal = AbortSignal.timeout(REQUEST_MS);
    const [response] = await once(
      request({ host: '127.0.0.1', port, path, agent: false, signal }).end(),
      'response',
    );
    return (await json(response)) as Views;
  };
  /** Returns the views of each worker, as soon as all of them list exactly these workers. */
  const askAll = () =>
    vi.waitFor(async () => {
      const replies = await Promise.all(Array.from({ length: 2 * WORKERS }, () => ask('/')));
      const all = [...new Map(replies.map((views) => [views.pid, views])).values()];
      const pids = new Set(all.map(({ pid }) => pid));
      expect(pids.size).toBe(WORKERS);
      for (const { status } of all) {
        expect(status.peers).toEqual(all[0]?.status.peers);
        expect(status.peers.map(({ processes }) => new Set(processes?.map(({ pid }) => pid)))).toEqual([
          pids,
        ]);
      }
      return all as [Views, ...Views[]];
    }, WAIT);
  const [{ url, status }] = await askAll();
  const page = new Client(url);
  const lines = await page.stream('state');
  await lines.next();
  await lines.next();

  for (let i = 0; i < WORKERS; i++) await ask('/write');
  for (const views of await askAll()) {
    const counts = views.metrics.match(/(?<=^holdfast_commands_total.*command="incr".* )\d+$/gm) ?? [];
    expect([views.url, counts.reduce((sum, count) => sum + Number(count), 0)]).toEqual([url, 100 * WORKERS]);
  }
  let [writes, sampledAtMs] = [0, 0];
  for await (const { cluster, samples } of await page.stream('state')) {
    expect(cluster).toMatchObject({
      peers: status.peers,
      shards: [{ peers: [{ role: 'leader' }] }],
      problems: [],
    });
    for (const { atMs, writesPerSecond } of samples) {
      writes += (writesPerSecond * (atMs - (sampledAtMs || atMs))) / 1_000;
      sampledAtMs = atMs;
    }
    if (writes > 80 * WORKERS) break;
  }
  await lines.return();
  // Each request has its own turn at the port, but the transaction needs one process.
  const replies = [];
  for (const line of ['MULTI', 'GET n', 'EXEC']) replies.push(await page.run(line));
  expect(replies).toEqual(['OK', 'QUEUED', [String(100 * WORKERS)]]);
  const [holder] = status.peers[0]?.processes ?? [];
  await guide.run(
    `npx holdfast status --dir data # prints main has ${WORKERS} processes: ${holder?.pid} has the lock`,
  );

  const { pid } = await page.cluster();
  process.kill(pid, 'SIGKILL');
  await expect.poll(() => isAlive(pid), WAIT).toBe(false);
  expect((await askAll()).map((views) => views.url)).toEqual(Array(WORKERS).fill(url));
  await vi.waitFor(() => page.cluster(({ peers }) => peers[0]?.processes?.length === WORKERS), WAIT);
});

/** A user of the example service. Each request has its own connection, so it usually reaches another worker. */
class Customer {
  orders = 0;
  readonly #port: number;
  readonly #kills: () => number;
  #cookie = '';

  /** @param kills - Returns a number that is odd while a worker is being killed and replaced, and changes before and after. */
  constructor(port: number, kills: () => number) {
    this.#port = port;
    this.#kills = kills;
  }

  async order(): Promise<void> {
    await this.place(this.orders);
    expect(await this.send('GET', `/orders/${this.orders}`)).toHaveProperty(
      'items.tea',
      (this.orders % 9) + 1,
    );
    this.orders++;
  }

  place(id: number): Promise<unknown> {
    return this.send('PUT', `/orders/${id}`, { items: { tea: (id % 9) + 1 } });
  }

  /** Repeats a request only if its connection fails around a kill. An error from a worker that lives fails the test. */
  async send(method: string, path: string, body?: object): Promise<Record<string, unknown>> {
    const before = this.#kills();
    const headers = { cookie: this.#cookie, 'content-type': 'application/json' };
    const signal = AbortSignal.timeout(REQUEST_MS);
    const sent = request({
      host: '127.0.0.1',
      port: this.#port,
      method,
      path,
      headers,
      agent: false,
      signal,
    });
    const received = once(sent.end(JSON.stringify(body)), 'response').then(async ([response]) => {
      return { response, reply: (await json(response)) as Record<string, unknown> };
    });
    const result = await received.catch((error) => {
      if (before % 2 === 0 && before === this.#kills()) throw error;
    });
    if (result === undefined) return this.send(method, path, body);
    const { response, reply } = result;
    expect(response.statusCode, `${method} ${path}: ${reply.error}`).toBeLessThan(300);
    this.#cookie = response.headers['set-cookie']?.[0]?.split(';')[0] ?? this.#cookie;
    return reply;
  }
}

/**
 * Returns the invoice numbers of all orders. BullMQ needs a minute to run the job of a killed worker again, so the customer
 * repeats such an order. Each worker runs one job at a time. More orders without an invoice than `kills` would be lost jobs.
 */
async function invoicesOf(customers: readonly Customer[], kills: number): Promise<unknown[]> {
  const orders = customers.flatMap((customer) =>
    Array.from({ length: customer.orders }, (_, id) => ({ customer, id })),
  );
  const invoices = new Map<(typeof orders)[number], unknown>();
  const missing = async () => {
    for (const order of orders.filter((one) => !invoices.has(one))) {
      const { invoice } = await order.customer.send('GET', `/orders/${order.id}`);
      if (invoice !== null) invoices.set(order, invoice);
    }
    return orders.length - invoices.size;
  };
  await missing();
  await expect.poll(missing, WAIT).toBeLessThanOrEqual(kills);
  for (const order of orders) if (!invoices.has(order)) await order.customer.place(order.id);
  await expect.poll(missing, WAIT).toBe(0);
  return [...invoices.values()];
}

test.runIf(IS_LONG)(
  `four workers of the example service survive ${ROUNDS} reloads and ${ROUNDS} kills`,
  {
    timeout: 120_000 + ROUNDS * 90_000,
  },
  async () => {
    const { guide, port } = await withPm2();
    const dir = join(guide.cwd, 'service-data');
    // With a short log, snapshots meet the promotions, and a new worker has few scripts to replay.
    Object.assign(guide.env, { HOLDFAST_SNAPSHOT_LOG_BYTES: '256kb' });
    let errors = '';
    onTestFailed(() => console.log(errors));
    let started = 0;
    const untilStarted = async (count: number) => {
      started += count;
      await expect
        .poll(() => guide.pm2Output('out').match(/^process \d+ is ready/gm)?.length, WAIT)
        .toBe(started);
    };
    const lockedBy = () => Number(/^process (\d+)/.exec(readFileSync(join(dir, 'lock'), 'utf8'))?.[1]);
    await guide.run(`cd '${join(ROOT, 'examples/service')}' && pm2 start ecosystem.config.cjs`);
    await untilStarted(WORKERS);

    let kills = 0;
    let isDone = false;
    const customers = Array.from({ length: 4 }, () => new Customer(port, () => kills));
    const loads = customers.map(async (customer) => {
      for (await customer.send('POST', '/session'); !isDone; await sleep(50)) await customer.order();
    });
    const disturb = async () => {
      for (let round = 0; round < ROUNDS && !isDone; round++) {
        await guide.run('pm2 reload orders');
        await untilStarted(WORKERS);
        await expect.poll(() => isAlive(lockedBy()), WAIT).toBe(true);
        kills++;
        process.kill(lockedBy(), 'SIGKILL');
        await untilStarted(1);
        kills++;
      }
    };
    await Promise.all(
      [...loads, disturb()].map((work) =>
        work.finally(() => {
          isDone = true;
          errors = guide.pm2Output('error');
        }),
      ),
    );

    const invoices = await invoicesOf(customers, ROUNDS);
    expect(invoices.length).toBeGreaterThan(ROUNDS);
    expect(new Set(invoices)).toEqual(new Set(invoices.map((_, index) => index + 1)));
    // The service logs each failed call of its sessions, its queue and its routes as an error with a stack.
    expect(guide.pm2Output('error')).not.toMatch(/Error|holdfast: (fault|unsafeClose)/);
    await guide.run('pm2 delete orders');
    await using store = await open({ dir });
    expect(await store.get('last-invoice')).toBe(String(invoices.length));
  },
);

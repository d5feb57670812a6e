/** A store must not disturb its process. Covers resource cleanup and behaviour after internal errors. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { pathToFileURL } from 'node:url';
import { Keyspace, open, openShared, type Store } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { freePeers, TestCluster, temporaryDirectory } from '../../support/cluster.ts';

/** Runs a program that uses the package, and returns its output. It has to end by itself. */
const run = (program: string, env = process.env): string => {
  const { stdout, stderr, status, signal } = spawnSync(
    process.execPath,
    ['--input-type=module', '--eval', program],
    { encoding: 'utf8', timeout: 90_000, env },
  );
  expect({ status, signal, stderr }).toEqual({ status: 0, signal: null, stderr: '' });
  return stdout.trim();
};

test('a module that NODE_OPTIONS preloads runs once', () => {
  using dir = temporaryDirectory();
  const agent = `${dir.path}/an agent.cjs`;
  writeFileSync(agent, "require('node:fs').writeSync(1, 'agent ');");
  const program = `
    import { open } from 'holdfast';
    process.chdir(${JSON.stringify(dir.path)});
    const store = await open({ dir: 'data', resp: { port: 0 } });
    await store.save('dump.rdb');
    await store.load('dump.rdb');
    await store.close();`;
  // A thread would refuse to start with the first flag, which applies to a whole process.
  expect(run(program, { NODE_OPTIONS: `--title=shop -r "${agent}" --import="${agent}"` })).toBe('agent');
});

test('functions accept a URL as a path, like Node.js functions', async () => {
  using dir = temporaryDirectory();
  const url = (name: string) => pathToFileURL(`${dir.path}/${name}`);
  await using store = await openShared('urls', { dir: url('data') });
  await expect(openShared('urls', { dir: url('other') })).rejects.toThrow('other values of dir');
  using keyspace = new Keyspace();
  for (const one of [store, keyspace]) {
    await one.save(url('dump.rdb'));
    expect(await one.load(url('dump.rdb'))).toMatchObject({ keys: 0 });
  }
});

describe('after close', () => {
  test('no thread, timer, socket or listener leaks', { timeout: 100_000 }, async () => {
    const { path, remove } = temporaryDirectory();
    const peers = await freePeers(['a', 'b']);
    const program = `
      import { readdirSync, readFileSync } from 'node:fs';
      import { open } from 'holdfast';
      const tasks = () => readdirSync('/proc/self/task');
      const threads = () => tasks().length;
      const nameOf = (task) => {
        try {
          return readFileSync('/proc/self/task/' + task + '/comm', 'utf8');
        } catch {
          return 'gone';
        }
      };
      const isBusy = () => tasks().some((task) => nameOf(task).startsWith('holdfast-'));
      const settled = async (isOver) => {
        for (let i = 0; i < 250 && !isOver(); i++) await new Promise((done) => setTimeout(done, 20));
      };
      const listeners = () => process.eventNames().map((name) => String(name) + process.listenerCount(name)).join();
      const files = () => readdirSync('/proc/self/fd').length;
      // Node.js starts the threads of libuv's pool with their first job, and keeps them.
      await process.getBuiltinModule('node:fs/promises').stat('.');
      const warm = await open({ dir: ${JSON.stringify(path)} + '/warm' });
      await warm.close();
      await settled(() => !isBusy());
      const before = [threads(), listeners(), files()];
      const peers = ${JSON.stringify(peers)};
      const stores = await Promise.all(Object.keys(peers).map((name) =>
        open({ name, peers, dir: ${JSON.stringify(path)} + '/' + name, shards: 3, snapshotLogBytes: 5000 })));
      for (let i = 0; i < 300; i++) await stores[i % 2].set('k' + i, 'x'.repeat(100));
      await stores[0].digest();
      await Promise.all(stores.map((store) => store.close()));
      const alone = await open();
      await alone.set('k', 'v');
      await alone.close();
      await settled(() => !isBusy() && threads() <= before[0] && files() <= before[2]);
      console.log(JSON.stringify([before, [threads(), listeners(), files()]]));
    `;
    try {
      const [before, after] = JSON.parse(run(program));
      expect(after).toEqual(before);
    } finally {
      remove();
    }
  });

  test('blocking calls leak nothing, whether local or from a Redis client', { timeout: 60_000 }, async () => {
    const { path, remove } = temporaryDirectory();
    const peers = await freePeers(['a', 'b', 'c']);
    const program = `
      import { getEventListeners, once } from 'node:events';
      import { readdirSync } from 'node:fs';
      import { connect } from 'node:net';
      import { Keyspace, open } from 'holdfast';
      const pause = (ms) => new Promise((done) => setTimeout(done, ms));
      const resp = { port: 0 };
      const threads = () => readdirSync('/proc/self/task').length;
      const look = () => [
        readdirSync('/proc/self/fd').length,
        process.getActiveResourcesInfo().sort().join(),
        process.eventNames().map((name) => String(name) + process.listenerCount(name)).join(),
      ];
      // A thread keeps what it hears with.
      const warm = await open({ dir: ${JSON.stringify(path)} + '/warm', resp });
      await warm.blpop('q', { timeoutMs: 1 });
      await warm.close();
      const settled = async (isOver) => {
        for (let i = 0; i < 250 && !isOver(); i++) await pause(20);
      };
      let last = '';
      await settled(() => last === (last = String(look())));
      const before = look();
      const threadsBefore = threads();
      const { signal } = new AbortController();
      const peers = ${JSON.stringify(peers)};
      const stores = await Promise.all(Object.keys(peers).map((name) =>
        open({ name, peers, resp, dir: ${JSON.stringify(path)} + '/' + name })));
      const keyspace = new Keyspace();
      await stores[0].xgroupCreate('s', 'g', '$', { mkstream: true });
      const end = { timeoutMs: 600_000, signal };
      const waits = [...stores, keyspace].flatMap((store) => [
        store.blpop(['q', 'r'], end),
        store.bzmpop('z', 'min', { timeoutMs: 600_000 }),
        store.blmove('q', 'to', 'left', 'left', { signal }),
        store.xreadBlocking({ s: '0' }, end),
      ]);
      waits.push(stores[1].xreadgroupBlocking('g', 'c', { s: '>' }, end), stores[2].call('BLPOP', 'q', 600));
      const clients = stores.map(({ respAddress }) => connect(respAddress));
      for (const client of clients) client.write('BLPOP q 600\\r\\n');
      const gone = Promise.all(clients.map((client) => once(client.resume(), 'close')));
      const codes = Promise.all(waits.map((wait) => wait.catch((error) => error.code)));
      await pause(100);
      keyspace.close();
      await Promise.all(stores.map((store) => store.close()));
      await gone;
      await settled(() => String(look()) === String(before) && threads() <= threadsBefore);
      const listeners = getEventListeners(signal, 'abort').length;
      const newThreads = Math.max(0, threads() - threadsBefore);
      console.log(JSON.stringify({ before, after: look(), left: [listeners, newThreads], codes: await codes }));
    `;
    try {
      const { before, after, left, codes } = JSON.parse(run(program));
      expect(after).toEqual(before);
      expect([left, [...new Set(codes)]]).toEqual([[0, 0], ['CLOSED']]);
    } finally {
      remove();
    }
  });

  test.each(['memory', 'log'])(
    'no call is accepted while Redis clients disconnect, with %s',
    async (kind) => {
      const peers = kind === 'log' ? { name: 'a', peers: await freePeers(['a']) } : {};
      const store = await open({ ...peers, resp: { port: 0 } });
      const before = store.set('k', 'v');
      // It is told the end, and does not close its side.
      const client = connect({ ...(store.respAddress as { port: number }), allowHalfOpen: true });
      await once(client, 'connect');
      client.write('PING\r\n');
      await once(client, 'data');
      const asks = store.xreadBlocking({ s: '$' });
      const closing = store.close();
      const closed = expect.objectContaining({ code: 'CLOSED' });
      const calls = [
        ...[
          () => store.set('k', 'w'),
          () => store.get('k'),
          () => store.mget(['k']),
          () => store.bytes.get('k'),
        ],
        ...[
          () => store.multi().get('k').exec(),
          () => store.multi().incr('n').exec(),
          () => store.blpop('q'),
        ],
        () => store.xreadBlocking({ s: '5' }),
        ...[
          () => store.save('/nowhere/dump.rdb'),
          () => store.load('/nowhere/dump.rdb'),
          () => store.digest(),
        ],
        ...[() => store.status(), () => store.transfer()],
      ];
      await expect(asks).rejects.toEqual(closed);
      for (const call of calls) await expect(call()).rejects.toEqual(closed);
      expect(() => store.local.get('k')).toThrow(closed);
      expect(() => store.leased.bytes.get('k')).toThrow(closed);
      expect(client.closed).toBe(false);
      client.destroy();
      await closing;
      expect(await before).toBe(true);
    },
  );

  test('a program that forgot to close can still be terminated, and its directory reused', () => {
    const { path, remove } = temporaryDirectory();
    const program = `
      import { open } from 'holdfast';
      const store = await open({ dir: ${JSON.stringify(path)} });
      console.log(await store.incr('runs'));
      process.exit(0);
    `;
    try {
      expect([run(program), run(program)]).toEqual(['1', '2']);
    } finally {
      remove();
    }
  });
});

describe('a memory-only cluster', () => {
  test('compacts its log with snapshots that leave no temporary files', async () => {
    const { tmpdir } = await import('node:os');
    const left = () =>
      readdirSync(tmpdir())
        .filter((name) => /^holdfast-[^-]+$/.test(name))
        .sort();
    const before = left();
    {
      await using cluster = await TestCluster.open({ snapshotLogBytes: 10_000 });
      const [a] = cluster.stores as [Store];
      for (let round = 0; round < 20; round++) {
        await Promise.all(Array.from({ length: 20 }, (_, i) => a.set(`k${i}`, `${round}${'x'.repeat(100)}`)));
      }
      // It is written while entries go on being applied.
      const snapshotIndex = async () => (await (await cluster.leader()).status()).shards[0]?.snapshotIndex;
      await expect.poll(snapshotIndex, { timeout: 10_000 }).toBeGreaterThan(0);
      expect(new Set(await cluster.settled()).size).toBe(1);
    }
    expect(left()).toEqual(before);
  });
});

describe('a write that does not fit on the disk', () => {
  test('rejects, and so do all later calls', () => {
    const { path, remove } = temporaryDirectory();
    const program = `
      import { open } from 'holdfast';
      const store = await open({ dir: ${JSON.stringify(path)}, on: { fault() {} } });
      const calls = Array.from({ length: 100 }, (_, i) => store.set('k' + i, 'x'.repeat(10_000)));
      const errors = await Promise.all(calls.map((call) => call.catch((error) => error)));
      errors.push(await store.set('k', 'v').catch((error) => error));
      const refused = errors.filter((error) => error !== true);
      const texts = refused.map(({ code, message, key }) => code + ' ' + message.replace(JSON.stringify(key), 'KEY'));
      console.log([...new Set(texts)].join());
      await store.close();
    `;
    try {
      const limited = `trap '' XFSZ; ulimit -f 300; exec "$0" --input-type=module --eval "$1"`;
      const { stdout } = spawnSync('bash', ['-c', limited, process.execPath, program], { encoding: 'utf8' });
      expect(stdout).toMatch(/^IO cannot write \S+shard-0\S+: EFBIG: [^,]+, write \(set KEY\)\n$/);
    } finally {
      remove();
    }
  });
});

describe('a listener that throws', () => {
  test('surfaces as an application error, and does not disrupt the store', async () => {
    const peers = await freePeers(['a']);
    const program = `
      import { open } from 'holdfast';
      process.on('uncaughtException', (error) => console.log(error.message));
      const on = { role: () => { throw new Error('of the listener'); } };
      const store = await open({ name: 'a', peers: ${JSON.stringify(peers)}, on });
      await store.set('k', 'v');
      console.log(await store.get('k'));
      await store.close();
    `;
    expect(new Set(run(program).split('\n'))).toEqual(new Set(['of the listener', 'v']));
  });
});

describe('a caller that overloads the store', () => {
  test('is told that the store is busy, and the refused calls leave nothing behind', {
    timeout: 60_000,
  }, async () => {
    await using store = await open({ name: 'a', peers: await freePeers(['a']) });
    const calls = Array.from({ length: 250_000 }, () =>
      store.incr('n').catch((error: { code: string }) => error.code),
    );
    const settled = await Promise.all(calls);
    const busy = settled.filter((answer) => answer === 'BUSY').length;
    expect(busy).toBeGreaterThan(0);
    expect(await store.get('n')).toBe(String(250_000 - busy));
  });
});

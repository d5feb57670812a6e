/** `getOrCompute` with callers in several stores that have the same data. */

import { type OpenOptions, open, type Store } from 'holdfast';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { ROOT } from '../../support/markdown.ts';
import { sendSignal } from '../../support/processes.ts';
import { kill, startProgram } from '../../support/program.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';

const PATIENT = { timeout: 20_000, interval: 5 };

/** Two stores with the same data, and the options with which further ones reach it. */
interface Deployment extends AsyncDisposable {
  readonly a: Store;
  readonly b: Store;
  readonly remote: OpenOptions;
}

async function lightClient(): Promise<Deployment> {
  const a = await open({ resp: { port: 0 } });
  const remote = { connect: `127.0.0.1:${a.respAddress?.port}` };
  const b = await open(remote);
  return { a, b, remote, [Symbol.asyncDispose]: () => b.close().then(() => a.close()) };
}

async function cluster(): Promise<Deployment> {
  const peers = await TestCluster.open({ shards: 2, resp: { port: 0 } });
  return {
    a: peers.store('a'),
    b: peers.store('b'),
    remote: { connect: peers.respAddress('c') },
    [Symbol.asyncDispose]: () => peers[Symbol.asyncDispose](),
  };
}

async function onRedis(): Promise<Deployment> {
  const redis = await startRedis();
  const remote = { redis: `redis://127.0.0.1:${redis.port}` };
  const [a, b] = [await open(remote), await open(remote)];
  const close = () => Promise.all([a.close(), b.close()]).then(() => redis[Symbol.asyncDispose]());
  return { a, b, remote, [Symbol.asyncDispose]: close };
}

/** A computation that the test ends. `started` resolves to the signal that it has received. */
function pending() {
  const { promise: started, resolve: start } = Promise.withResolvers<AbortSignal>();
  const { promise: result, ...ends } = Promise.withResolvers<unknown>();
  const compute = vi.fn((signal: AbortSignal) => {
    start(signal);
    return result;
  });
  return { compute, started, ...ends };
}

/** Calls `getOrCompute`, and resolves when the call has found a claim and has asked for its age. */
async function waiting(
  store: Store,
  key: string,
  compute: (signal: AbortSignal) => unknown,
  signal?: AbortSignal,
) {
  const pttl = vi.spyOn(store, 'pttl');
  const result = store.json().getOrCompute(key, compute, { signal });
  result.catch(() => {});
  await expect.poll(() => pttl.mock.calls.length, PATIENT).toBeGreaterThan(0);
  pttl.mockRestore();
  return { result };
}

const DEPLOYMENTS = [
  { name: 'a store in memory and its light client', start: lightClient, isMissing: false },
  { name: 'two peers of a cluster with two shards', start: cluster, isMissing: false },
  { name: 'two stores on Redis', start: onRedis, isMissing: redisVersion() === undefined },
];

for (const { name, start, isMissing } of DEPLOYMENTS) {
  describe.skipIf(isMissing)(name, () => {
    let deployment: Deployment;
    let a: Store;
    let b: Store;
    beforeAll(async () => {
      deployment = await start();
      ({ a, b } = deployment);
    }, 60_000);
    afterAll(() => deployment[Symbol.asyncDispose]());

    test('a key that is being computed has no value for other reads', async () => {
      const { compute, started, resolve } = pending();
      const result = a.json().getOrCompute('hidden', compute);
      await started;
      const reads = [b.get('hidden'), b.bytes.get('hidden'), b.mget(['hidden']), b.getex('hidden')];
      expect(await Promise.all(reads)).toEqual([null, null, [null], null]);
      expect(await b.multi().get('hidden').exec()).toEqual([null]);
      expect(await b.transaction((tx) => tx.get('hidden'))).toBeNull();
      resolve('done');
      expect([await result, await b.get('hidden')]).toEqual(['done', '"done"']);
    });

    test('conditional writes to a key that is being computed report what they have done', async () => {
      const { compute, started, resolve } = pending();
      const result = a.json().getOrCompute('swapped', compute);
      await started;
      expect(await b.set('swapped', '1', { nx: true, get: true })).not.toBeNull();
      expect(await b.compareAndSet('swapped', await b.get('swapped'), '2')).toBe(true);
      expect(await b.compareAndSet('swapped', null, '3')).toBe(false);
      resolve('done');
      expect([await result, await b.get('swapped')]).toEqual(['done', '2']);
      await b.sadd('members', 'm');
      expect(await b.compareAndSet('members', null, '4')).toBe(false);
    });

    test('200 concurrent callers of each key share one computation, and each receives its own object', async () => {
      for (const key of ['x', 'y', 'z']) {
        const compute = vi.fn(async () => ({ key, at: await a.incr('computations') }));
        const results = await Promise.all(
          Array.from({ length: 200 }, (_, n) =>
            (n % 2 ? a : b).json().getOrCompute(key, compute, { ex: 100 }),
          ),
        );
        expect(compute).toHaveBeenCalledOnce();
        expect(results).toEqual(Array(200).fill(await b.json().get(key)));
        expect(new Set(results).size).toBe(200);
        expect(await a.ttl(key)).toSatisfy((ttl: number) => ttl > 0 && ttl <= 100);
      }
    });

    test('null is a value that is not computed again, and has no expiry by default', async () => {
      expect(await a.json().getOrCompute('null', () => null)).toBeNull();
      expect(await b.json().getOrCompute('null', () => 1)).toBeNull();
      expect(await b.ttl('null')).toBe(-1);
    });

    test('an exception rejects the callers of its process, and another process computes', async () => {
      const first = pending();
      const calls = Promise.allSettled([1, 2].map(() => a.json().getOrCompute('throws', first.compute)));
      await first.started;
      expect(await b.json().get('throws')).toBeUndefined();
      const { result } = await waiting(b, 'throws', () => 'of b');
      const reason = new Error('the database is down');
      first.reject(reason);
      expect(await calls).toEqual(Array(2).fill({ status: 'rejected', reason }));
      expect(await result).toBe('of b');
      expect(first.compute).toHaveBeenCalledOnce();
    });

    test('a result from before a deletion is not stored, and later callers do not receive it', async () => {
      const [old, fresh] = [pending(), pending()];
      const early = a.json().getOrCompute('deleted', old.compute);
      await old.started;
      await b.del('deleted');
      const late = a.json().getOrCompute('deleted', fresh.compute);
      await fresh.started;
      old.resolve('old');
      expect(await early).toBe('old');
      expect(await b.json().get('deleted')).toBeUndefined();
      fresh.resolve('new');
      expect([await late, await b.json().get('deleted')]).toEqual(['new', 'new']);
    });

    test('a value that is written meanwhile stays, and ends the wait of other processes', async () => {
      const old = pending();
      const early = a.json().getOrCompute('written', old.compute);
      await old.started;
      const { result } = await waiting(b, 'written', () => 'of b');
      await b.json().set('written', 'new');
      expect(await result).toBe('new');
      old.resolve('old');
      expect([await early, await a.json().get('written')]).toEqual(['old', 'new']);
    });

    test('a slow computation renews its claim', async () => {
      const slow = pending();
      const call = a.json().getOrCompute('slow', slow.compute);
      await slow.started;
      await b.pexpire('slow', 100_000);
      await expect.poll(() => b.pttl('slow'), PATIENT).toBeGreaterThan(100_000);
      slow.resolve('done');
      expect([await call, await b.json().get('slow')]).toEqual(['done', 'done']);
    });

    test('a computation that hangs ends with TIMEOUT, and leaves no claim', async () => {
      const hung = pending();
      const call = b.json().getOrCompute('hung', hung.compute, { timeoutMs: 20 });
      await expect(call).rejects.toMatchObject({ code: 'TIMEOUT', key: 'hung' });
      const signal = await hung.started;
      await expect.poll(() => a.exists('hung'), PATIENT).toBe(0);
      expect(signal.reason).toMatchObject({ code: 'TIMEOUT' });
    });

    test('timeoutMs also limits the wait for the computation of another caller', async () => {
      const slow = pending();
      const call = a.json().getOrCompute('awaited', slow.compute);
      await slow.started;
      for (const store of [a, b]) {
        const impatient = store.json().getOrCompute('awaited', slow.compute, { timeoutMs: 20 });
        await expect(impatient).rejects.toMatchObject({ code: 'TIMEOUT' });
      }
      slow.resolve('done');
      expect(await call).toBe('done');
    });

    test('a signal ends only the wait of its caller', async () => {
      const [slow, controller, reason] = [pending(), new AbortController(), new Error('enough')];
      const { signal } = controller;
      const first = a.json().getOrCompute('aborted', slow.compute, { signal });
      const second = a.json().getOrCompute('aborted', slow.compute);
      await slow.started;
      const { result } = await waiting(b, 'aborted', slow.compute, signal);
      controller.abort(reason);
      await expect(first).rejects.toBe(reason);
      await expect(result).rejects.toBe(reason);
      expect((await slow.started).aborted).toBe(false);
      slow.resolve('done');
      expect([await second, await b.json().get('aborted')]).toEqual(['done', 'done']);
      await expect(a.json().getOrCompute('aborted', slow.compute, { signal })).rejects.toBe(reason);
    });

    test('close() rejects the callers that wait and those that compute', async () => {
      await using store = await open(deployment.remote);
      const [own, other] = [pending(), pending()];
      const computing = store.json().getOrCompute('own', own.compute);
      const elsewhere = a.json().getOrCompute('other', other.compute);
      await Promise.all([own.started, other.started]);
      const { result } = await waiting(store, 'other', () => 1);
      const [, ...calls] = await Promise.allSettled([store.close(), computing, result]);
      expect(calls).toMatchObject(Array(2).fill({ reason: { code: 'CLOSED' } }));
      expect((await own.started).aborted).toBe(true);
      other.resolve('done');
      expect(await elsewhere).toBe('done');
    });
  });
}

/** Starts a process that computes `key` until it receives SIGCONT, and then prints the result. Resolves when it has the claim. */
async function computingProcess(options: OpenOptions, key: string) {
  const program = `
    import { once } from 'node:events';
    import { open } from 'holdfast';
    const store = await open(${JSON.stringify(options)});
    const continued = once(process, 'SIGCONT');
    const result = await store.json().getOrCompute('${key}', async () => {
      console.log('computing');
      await continued;
      return 'of the process';
    });
    console.log(result);`;
  const running = startProgram(process.execPath, ['--input-type=module', '-e', program], { cwd: ROOT });
  onTestFinished(() => kill(running.child));
  // Unlike a wait for an event, this shows the output of a process that has crashed or hangs.
  await expect.poll(running.output, PATIENT).toContain('computing\n');
  return running;
}

test('callers take over from a killed and from a paused process, and the first result is stored', {
  timeout: 60_000,
}, async () => {
  await using deployment = await lightClient();
  const { a, b, remote } = deployment;
  const [killed, paused] = await Promise.all([
    computingProcess(remote, 'killed'),
    computingProcess(remote, 'paused'),
  ]);
  killed.child.kill('SIGKILL');
  sendSignal(paused.child, 'SIGSTOP');
  const [compute, second] = [vi.fn(() => 'taken over'), pending()];
  const limit = { timeoutMs: PATIENT.timeout };
  const calls = [a, b, a, b].map((store) => store.json().getOrCompute('killed', compute, limit));
  const late = a.json().getOrCompute('paused', second.compute);
  expect(await Promise.all(calls)).toEqual(Array(4).fill('taken over'));
  expect(compute).toHaveBeenCalledOnce();

  await expect.poll(() => second.compute, PATIENT).toHaveBeenCalled();
  paused.child.kill('SIGCONT');
  await expect.poll(paused.output, PATIENT).toContain('of the process\n');
  second.resolve('second');
  expect([await late, await a.json().get('paused')]).toEqual(['second', 'of the process']);
});

test('a leader that closes releases its claims, and those of other peers stay', {
  timeout: 60_000,
}, async () => {
  await using peers = await TestCluster.open();
  const closing = await peers.leader();
  const [staying] = peers.stores.filter((store) => store !== closing) as [Store];
  const [own, other] = [pending(), pending()];
  const call = closing.json().getOrCompute('own', own.compute);
  const continued = staying.json().getOrCompute('other', other.compute);
  await Promise.all([own.started, other.started]);
  await Promise.all([expect(call).rejects.toMatchObject({ code: 'CLOSED' }), closing.close()]);
  expect(await staying.exists('own')).toBe(0);
  other.resolve('done');
  expect([await continued, await staying.json().get('other')]).toEqual(['done', 'done']);
});

test('a claim without its expiry is taken over', async () => {
  await using store = await open();
  const first = pending();
  const call = store.json().getOrCompute('k', first.compute);
  await first.started;
  await store.multi().copy('k', 'copy').persist('copy').exec();
  expect(await store.json().getOrCompute('copy', () => 'of the copy')).toBe('of the copy');
  first.resolve('of k');
  expect(await call).toBe('of k');
});

test('fake timers delay no caller', async () => {
  await using deployment = await lightClient();
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const hung = pending();
  const first = deployment.a.json().getOrCompute('k', hung.compute, { timeoutMs: 50 });
  first.catch(() => {});
  await hung.started;
  expect(await deployment.b.json().getOrCompute('k', () => 'of b')).toBe('of b');
  await expect(first).rejects.toMatchObject({ code: 'TIMEOUT' });
});

test.for([false, true])(
  'synchronous reads see no claim, but a Redis client can wait for it (log: %s)',
  async (hasLog) => {
    using dir = temporaryDirectory();
    await using store = await open({ resp: { port: 0 }, ...(hasLog && { dir: dir.path }) });
    const { compute, started, resolve } = pending();
    const result = store.json().getOrCompute('k', compute);
    await started;
    const { local } = store;
    expect([local.get('k'), local.strlen('k'), local.getrange('k', 0, 9), local.digestOf('k')]).toEqual([
      null,
      0,
      '',
      null,
    ]);
    await using client = await open({ redis: `redis://127.0.0.1:${store.respAddress?.port}` });
    const waiter = await waiting(client, 'k', () => 'of the client');
    // A replay of the log, by any release, has to see what the script has seen.
    expect(await store.call('EVAL', "return redis.call('STRLEN', KEYS[1])", 1, 'k')).toBe(92);
    resolve('done');
    expect([await result, await waiter.result]).toEqual(['done', 'done']);
  },
);

test('the check for a claim does not count as another access', async () => {
  await using store = await open({ maxMemory: 1 << 30, maxMemoryPolicy: 'allkeys-lfu' });
  // A key starts at 5. The first access adds 1, and a second one would add another 1 to some of the keys.
  for (let key = 0; key < 1_000; key++) {
    await store.set(`k${key}`, 'v');
    await store.getrange(`k${key}`, 0, 0);
    expect(await store.call('OBJECT', 'FREQ', `k${key}`)).toBeLessThanOrEqual(6);
  }
});

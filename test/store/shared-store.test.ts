/** `openShared`, with modules that are evaluated again. */
import { cpSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Health, type OpenOptions, open, openShared, Store } from 'holdfast';
import { createServer } from 'vite';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freePeers, temporaryDirectory } from '../support/cluster.ts';
import { makeProject, ROOT } from '../support/markdown.ts';

vi.setConfig({ testTimeout: 60_000 });

function directory(): string {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  return path;
}

async function shared(id: string, options?: OpenOptions): Promise<Store> {
  const store = await openShared(id, options);
  onTestFinished(() => store.close());
  return store;
}

test('a module that Vite evaluates again keeps its store, and one with open() learns the remedy', async () => {
  const root = makeProject();
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const vite = await createServer({
    root,
    configFile: false,
    logLevel: 'silent',
    server: { middlewareMode: true, watch: null, ws: false },
    optimizeDeps: { noDiscovery: true },
    ssr: { external: ['holdfast'] },
  });
  onTestFinished(() => vite.close());
  const options = JSON.stringify({ dir: join(root, 'data'), resp: { port: 0 } });
  const edit = (call: string) => {
    const code = `import { open, openShared } from 'holdfast';
      export const store = await ${call};
      export const loads = await store.incr('loads');`;
    writeFileSync(join(root, 'store.js'), code);
    vite.moduleGraph.invalidateAll();
    return vite.ssrLoadModule('/store.js');
  };
  const first = await edit(`openShared('vite', ${options})`);
  onTestFinished(() => first.store.close());
  await expect(edit(`open(${options})`)).rejects.toThrow(/is in use by this process;.* openShared\(/);
  const second = await edit(`openShared('vite', ${options})`);
  expect([first.loads, second.loads]).toEqual([1, 2]);
  expect(second.store).toBe(first.store);
});

test('a second copy of holdfast finds the store of the first', async () => {
  const root = directory();
  cpSync(join(ROOT, 'dist'), join(root, 'dist'), {
    recursive: true,
    filter: (path) => !/\.(map|ts)$/.test(path),
  });
  cpSync(join(ROOT, 'package.json'), join(root, 'package.json'));
  for (const name of ['build', 'node_modules']) symlinkSync(join(ROOT, name), join(root, name));
  const copy: typeof import('holdfast') = await import(join(root, 'dist/index.js'));
  expect(copy.Store).not.toBe(Store);
  const dir = join(root, 'data');
  const store = await shared('copy', { dir });
  expect(await copy.openShared('copy', { dir })).toBe(store);
  await expect(copy.open({ dir })).rejects.toThrow('is in use by this process');
});

test('concurrent calls open one store for each id', async () => {
  const [first, second, other] = await Promise.all([shared('one'), shared('one'), shared('two')]);
  expect(second).toBe(first);
  expect(other).not.toBe(first);
});

test('other options reject and leave the store open, but another order does not count', async () => {
  const store = await shared('options', { timeoutMs: 5_000, resp: { port: 0, password: 'first' } });
  const changed = openShared('options', { maxMemory: 2 ** 30, resp: { port: 0, password: 'second' } });
  await expect(changed).rejects.toThrow(
    new TypeError(
      "the shared store 'options' is open with other values of timeoutMs, resp, maxMemory; " +
        'restart the process to apply them, or use another id for a second store',
    ),
  );
  const same = { resp: { password: 'first', port: 0 }, dir: undefined, timeoutMs: 5_000, logger: console };
  expect(await openShared('options', same)).toBe(store);
  expect(await store.dbsize()).toBe(0);
});

test('a failed open rejects its callers, and a call with corrected options opens the store', async () => {
  const dir = directory();
  const blocker = await open({ dir });
  const wrong = Promise.allSettled([1, 2].map(() => openShared('failed', { dir })));
  const corrected = await shared('failed', { dir: directory() });
  expect(await wrong).toMatchObject(Array(2).fill({ reason: { code: 'IO' } }));
  await corrected.close();
  await expect(openShared('failed', { dir })).rejects.toMatchObject({ code: 'IO' });
  await blocker.close();
  expect(await (await shared('failed', { dir })).incr('n')).toBe(1);
});

test('a store that is still closing is replaced once, with its data', async () => {
  const options = { dir: directory(), name: 'a', peers: await freePeers(['a']) };
  const old = await shared('closed', options);
  await old.set('k', 'v');
  void old.close();
  const [first, second] = await Promise.all([shared('closed', options), shared('closed', options)]);
  expect(first).not.toBe(old);
  expect(second).toBe(first);
  expect(await first.get('k')).toBe('v');
});

test('only the listeners of the last call run, and a faulted store is replaced', async () => {
  const dir = directory();
  const [before, after] = [vi.fn(), vi.fn()];
  const old = await shared('faulted', { dir, on: { fault: before } });
  await openShared('faulted', { dir, on: { fault: after } });
  await openShared('faulted', { dir });
  await expect(openShared('faulted', { dir, on: { typo: before } as never })).rejects.toThrow(TypeError);
  const away = join(directory(), 'away');
  renameSync(dir, away);
  await expect.poll(() => after.mock.calls.length, { timeout: 30_000 }).toBe(1);
  expect(before).not.toHaveBeenCalled();
  // A new store would be empty.
  expect(await openShared('faulted', { dir })).toBe(old);
  renameSync(away, dir);
  const store = await shared('faulted', { dir });
  expect(store).not.toBe(old);
  expect(await store.incr('n')).toBe(1);
});

test('a new Health is refused, because the store would not report to it', async () => {
  const health = new Health();
  expect(await shared('health', { health })).toBe(await openShared('health', { health }));
  await expect(openShared('health', { health: new Health() })).rejects.toThrow('use store.health');
});

test('options in the place of the id are refused', async () => {
  await expect(openShared({ dir: 'data' } as never)).rejects.toThrow("openShared('app', options)");
});

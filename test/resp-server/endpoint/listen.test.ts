/** The addresses of the endpoint: a Unix domain socket, a port, or both. */
import { spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { open } from 'holdfast';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { failure } from '../../commands/suite/subject.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { RawClient } from '../raw-client.ts';

let directory: ReturnType<typeof temporaryDirectory>;
let path: string;
beforeEach(() => {
  directory = temporaryDirectory();
  path = join(directory.path, 'app.sock');
});
afterEach(() => directory.remove());

test('a socket and a port lead to the same store, and the socket is removed at close', async () => {
  const store = await open({ resp: { path, port: 0 } });
  using near = await RawClient.connect({ path });
  using far = await RawClient.connect(store.respAddress);
  expect(await near.ask(['SET', 'k', 'v'])).toBe('+OK\r\n');
  expect(await far.ask(['GET', 'k'], 'v\r\n')).toBe('$1\r\nv\r\n');
  await store.close();
  expect(existsSync(path)).toBe(false);
});

test('the socket of a live process is refused, and continues', async () => {
  await using store = await open({ resp: { path } });
  expect(store.respAddress).toBeUndefined();
  const error = await failure(() => open({ resp: { path, port: 0 } }));
  expect(error).toMatchObject({
    code: 'IO',
    message: expect.stringContaining(`${path}: another process uses it`),
  });
  using client = await RawClient.connect({ path });
  expect(await client.ask(['PING'])).toBe('+PONG\r\n');
});

test('the socket of a dead process is replaced, by one of several stores', async () => {
  const program = `
    import { open } from 'holdfast';
    await open({ resp: { path: ${JSON.stringify(path)} } });
    process.kill(process.pid, 'SIGKILL');
  `;
  const { signal } = spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
    stdio: 'inherit',
  });
  expect(signal).toBe('SIGKILL');
  expect(existsSync(path)).toBe(true);
  const opened = await Promise.allSettled(Array.from({ length: 5 }, () => open({ resp: { path } })));
  const stores = opened.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  expect(stores).toHaveLength(1);
  using client = await RawClient.connect({ path });
  expect(await client.ask(['PING'])).toBe('+PONG\r\n');
  await stores[0]?.close();
});

test('a file that is not a socket is refused and remains', async () => {
  writeFileSync(path, 'text');
  const error = await failure(() => open({ resp: { path } }));
  expect(error).toMatchObject({ code: 'IO', message: expect.stringContaining('is not a socket') });
  expect(existsSync(path)).toBe(true);
  const missing = join(directory.path, 'none', 'app.sock');
  expect(await failure(() => open({ resp: { path: missing } }))).toMatchObject({ code: 'IO' });
});

test('workers of node:cluster do not share an address', async () => {
  const program = fileURLToPath(new URL('../cluster-workers.mjs', import.meta.url));
  const addresses = JSON.stringify([{ path }, { port: await freePort() }]);
  const { stdout } = spawnSync(process.execPath, [program, addresses], { encoding: 'utf8' });
  expect(stdout.trim().split(',').sort()).toEqual(['IO', 'IO', 'open', 'open']);
});

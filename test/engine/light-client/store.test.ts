/** The methods of a light client that are no commands, and its process. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { open, type Store } from 'holdfast';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { failure } from '../../commands/suite/subject.ts';
import { RawClient } from '../../resp-server/raw-client.ts';
import { temporaryDirectory } from '../../support/cluster.ts';

const directory = temporaryDirectory();
const path = join(directory.path, 'app.sock');
let peer: Store;
let store: Store;

beforeAll(async () => {
  peer = await open({ name: 'a', resp: { path } });
  store = await open({ connect: path, name: 'worker-1' });
});
afterAll(async () => {
  await store.close();
  await peer.close();
  directory.remove();
});

test('status is that of the peer', async () => {
  expect(store.name).toBe('worker-1');
  expect(await store.status()).toEqual(await peer.status());
});

test('load sends the keys of a file to the peer', async () => {
  const file = join(directory.path, 'keys.rdb');
  await peer.mset({ a: '1', b: 'x'.repeat(100_000) });
  await peer.save(file);
  await peer.flushall();
  expect(await store.load(file)).toMatchObject({ keys: 2 });
  expect(await peer.mget(['a', 'b'])).toEqual(['1', 'x'.repeat(100_000)]);
});

test('what needs a copy of the data is refused', async () => {
  const calls = [
    () => store.local.get('k'),
    () => store.leased.bytes.hgetall('k'),
    () => store.local.call('GET', 'k'),
    () => store.save(join(directory.path, 'new.rdb')),
    () => store.digest(),
    () => store.transfer(),
  ];
  for (const call of calls) expect(await failure(call), String(call)).toMatchObject({ code: 'NOT_PEER' });
  expect(store.local.staleness()).toBe(Number.POSITIVE_INFINITY);
});

test('the peer lists the client with its name', async () => {
  using client = await RawClient.connect({ path });
  expect(await client.ask(['CLIENT', 'LIST'])).toMatch(/addr=\/\S+app\.sock:0 .*name=worker-1 .*resp=0/);
});

test('an idle store keeps its process alive until close', async () => {
  const program = `
    import { open } from 'holdfast';
    process.once('beforeExit', () => console.log('nothing left'));
    const store = await open({ connect: ${JSON.stringify(path)} });
    process.once('SIGUSR2', async () => {
      await store.close();
      console.log('closed');
    });
    console.log('open');
  `;
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  for await (const text of child.stdout.setEncoding('utf8')) {
    output += text;
    if (output === 'open\n') child.kill('SIGUSR2');
  }
  expect(output).toBe('open\nclosed\nnothing left\n');
});

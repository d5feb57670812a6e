/** Requests that must not have their obvious effect, and what tools see of the clients of the port. */
import { open } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { expect, test } from 'vitest';
import { native } from '../../dist/native/addon.js';
import { readTree } from '../repo/tidy/tree.ts';
import { has } from '../support/capabilities.ts';
import { clientOf, portOf, storeWith } from './acl/support.ts';
import { ask, infoOf } from './ask.ts';
import { RawClient, repliesOf } from './raw-client.ts';

const PATIENT = { timeout: 20_000 };

test.each(['RESET', 'AUTH root', 'CLIENT REPLY ON'])(
  'a replica that sends %s is disconnected',
  async (line) => {
    const store = await storeWith({ password: 'root', users: { copy: 'on >pw +psync +client' } });
    const admin = createRedis(store);
    using replica = await RawClient.connect(store.respAddress);
    replica.send('AUTH copy pw\r\nPSYNC ? -1\r\n');
    await expect.poll(() => ask(admin, 'CLIENT LIST'), PATIENT).toContain('flags=S');
    replica.send(`${line}\r\n`);
    expect(await replica.rest()).not.toContain('+RESET');
  },
);

test('a monitor that has lost its user is disconnected', async () => {
  const store = await storeWith({ password: 'root' });
  const redis = createRedis(store).on('error', () => {});
  await redis.ping();
  // ioredis sends no commands for a monitor, and must not see these replies.
  const socket = redis.stream.removeAllListeners('data');
  socket.resume().write('MONITOR\r\nAUTH wrong\r\n');
  await expect.poll(() => socket.destroyed, PATIENT).toBe(true);
});

test('the script after SCRIPT DEBUG does not run', async () => {
  const store = await storeWith({});
  const script = `EVAL "return redis.call('INCR', 'n')" 0`;
  const lines = `SCRIPT DEBUG YES; PING; ${script}; ${script}; SCRIPT DEBUG SYNC; SCRIPT DEBUG NO; ${script}`;
  const replies = await repliesOf(portOf(store), lines);
  expect(replies.slice(1, 4)).toEqual(['+PONG', expect.stringMatching(/^-ERR the script has not run/), ':1']);
  expect(await store.get('n')).toBe('2');
});

test('the port refuses all internal commands that light clients do not need', async () => {
  const store = await storeWith({});
  const redis = await clientOf(portOf(store));
  const internal = native.commandTable().filter(({ name }) => /^holdfast\.(?!(un)?watch$)/.test(name));
  expect(internal.map(({ name }) => name)).toContain('holdfast.follow');
  for (const { name } of internal) {
    for (const wrapper of ['', 'HOLDFAST.BLOCK 1 ', 'HOLDFAST.DB 1 '])
      expect(await ask(redis, `${wrapper}${name}  x y z`), wrapper + name).toMatch(/^ERR unknown command/);
  }
  expect(await ask(redis, 'ROLE')).toContain('master');
});

test('MONITOR shows the blocking commands and watches of a light client', async () => {
  const store = await storeWith({});
  await using light = await open({ connect: `127.0.0.1:${portOf(store)}` });
  const shown: string[] = [];
  const monitor = await createRedis(store).monitor();
  monitor.on('monitor', (_, argv: string[]) => shown.push(argv.slice(0, 2).join(' ').toUpperCase()));
  await store.rpush('list', 'x');
  await light.blpop('list');
  await light.transaction(async (transaction) => void (await transaction.get('k')));
  await expect.poll(() => shown, PATIENT).toEqual(expect.arrayContaining(['BLPOP LIST', 'WATCH K']));
});

test.runIf(has('IPv6'))('IPv6 addresses of clients have brackets', async () => {
  const store = await storeWith({ host: '::' }, { insecure: true });
  const port = portOf(store);
  for (const [host, shown] of [
    ['::1', '[::1]'],
    ['127.0.0.1', '127.0.0.1'],
  ] as const) {
    using client = await RawClient.connect({ host, port });
    const addresses = `addr=${shown}:${client.socket.localPort} laddr=${shown}:${port} `;
    expect(await client.ask(['CLIENT', 'INFO'])).toContain(addresses);
    expect(await client.ask(['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster'])).toContain(`\n${host}\r`);
  }
  using replica = await RawClient.connect({ host: '::1', port });
  replica.send('REPLCONF listening-port 7\r\nPSYNC ? -1\r\n');
  const admin = createRedis(store);
  await expect.poll(async () => (await infoOf(admin)).slave0, PATIENT).toContain('ip=::1,port=7,');
});

test('only net/address.ts joins a host and a port', () => {
  const joining = readTree().filter(
    ({ path, text }) => /^src\//.test(path) && /\}:\$\{[\w.]*port\}/i.test(text),
  );
  expect(joining.map(({ path }) => path)).toEqual(['src/net/address.ts']);
});

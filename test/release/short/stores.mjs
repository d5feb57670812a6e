/** Checks of stores in this process. Each uses a part of the runtime or of the system that holdfast depends on. */
import { deepStrictEqual as assertEqual, throws } from 'node:assert';
import { existsSync, mkdirSync, mkdtempSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { connect } from 'node:net';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Keyspace, open } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { socketOptions } from 'holdfast/node-redis';
import { testRedis } from 'holdfast/testing';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { freeAddresses } from './failover.mjs';

const directory = mkdtempSync('suite-');

/** Sends requests and `QUIT` to a port for Redis clients, and returns all that it has replied. */
async function exchange({ host, port }, requests) {
  const socket = connect(port, host).setEncoding('latin1');
  socket.write(`${requests}QUIT\r\n`);
  let replies = '';
  for await (const piece of socket) replies += piece;
  return replies;
}

/** Sends a value that is longer than the buffers of a stream, and receives a message on a second connection. */
async function useNodeRedis(options) {
  const client = await createClient(options).connect();
  const subscriber = await client.duplicate().connect();
  const long = 'x'.repeat(1_000_000);
  const [, read] = await Promise.all([client.set('long', long), client.get('long')]);
  assertEqual(read === long, true);
  let receive;
  const received = new Promise((resolve) => {
    receive = resolve;
  });
  await subscriber.subscribe('news', receive);
  await client.publish('news', 'hello');
  assertEqual(await received, 'hello');
  await Promise.all([client.close(), subscriber.close()]);
}

export const CHECKS = {
  async 'native calls'() {
    const keyspace = new Keyspace();
    keyspace.hset('cart', { sku: 'é' });
    assertEqual({ ...keyspace.hgetall('cart') }, { sku: 'é' });
    assertEqual(keyspace.call('EVAL', 'return cjson.encode({1})', 0), '[1]');
    keyspace.close();
  },

  // An error of Lua jumps out of C functions. How that works, and how much stack they need, depends on the compiler.
  async 'scripts that fail'() {
    const keyspace = new Keyspace();
    const overflow = 'local t = setmetatable({}, { __index = function(t) return t[1] end }) return t[1]';
    throws(() => keyspace.eval(overflow), /stack overflow/);
    const endless = "local mb = ('x'):rep(1e6) while true do (''):format(mb) end";
    throws(() => keyspace.eval(`string.gsub('a', 'a', function() ${endless} end)`), /SCRIPT_LIMIT/);
    assertEqual(keyspace.eval("return tostring(pcall(cjson.decode, '{'))"), 'false');
    keyspace.close();
  },

  // An application can depend on two versions of holdfast. Each addon has its own allocator, and both use this thread.
  async 'two copies of the addon'() {
    const modules = resolve(directory, 'node_modules');
    // The addon is in the package itself, or in the package of its platform.
    for (const name of ['holdfast', '@holdfast'].filter((name) => existsSync(join('node_modules', name))))
      await cp(join('node_modules', name), join(modules, name), { recursive: true, dereference: true });
    const copy = await import(pathToFileURL(join(modules, 'holdfast/dist/index.js')).href);
    const keyspaces = [new Keyspace(), new copy.Keyspace()];
    const textOf = (at, key) => String(at).repeat(key + 1);
    for (let key = 0; key < 2000; key++)
      for (const [at, keyspace] of keyspaces.entries()) keyspace.set(`${key}`, textOf(at, key));
    for (const [at, keyspace] of keyspaces.entries()) {
      for (let key = 0; key < 2000; key++) assertEqual(keyspace.get(`${key}`), textOf(at, key));
      keyspace.close();
    }
  },

  async 'wake-ups'() {
    const store = await open();
    const feed = await store.subscribe('news');
    const popped = store.call('BLPOP', 'jobs', 0);
    await store.publish('news', 'hello');
    await store.rpush('jobs', 'first');
    assertEqual(await popped, ['jobs', 'first']);
    assertEqual((await feed[Symbol.asyncIterator]().next()).value.message, 'hello');
    await store.close();
  },

  async 'a restart with a directory'() {
    for (const expected of [1, 2]) {
      const store = await open({ dir: join(directory, 'log') });
      assertEqual(await store.incr('n'), expected);
      await store.close();
    }
  },

  async 'a restore from an archive'() {
    const to = join(directory, 'archive');
    mkdirSync(to);
    for (const expected of [1, 2]) {
      const store = await open({ backup: { archive: to }, on: { emptyArchive() {}, restore() {} } });
      assertEqual(await store.incr('n'), expected);
      await store.close();
    }
  },

  async 'RDB files'() {
    const [path, store] = [join(directory, 'dump.rdb'), await open()];
    await store.set('saved', 'yes');
    await store.save(path);
    await store.del('saved');
    await store.load(path);
    assertEqual(await store.get('saved'), 'yes');
    await store.close();
  },

  async 'the port'() {
    const store = await open({ resp: { port: 0 } });
    // The reply is longer than a socket accepts at once, so the short replies around it show a wrong order of writes.
    const long = 'x'.repeat(8_000_000);
    await store.set('long', long);
    const replies = await exchange(store.respAddress, 'PING\r\nGET long\r\nINCR n\r\n');
    assertEqual(replies.replace(long, '...'), '+PONG\r\n$8000000\r\n...\r\n:1\r\n+OK\r\n');
    await store.close();
  },

  async 'ioredis in the process'() {
    const store = await open();
    assertEqual(await createRedis(store).incr('n'), 1);
    assertEqual(await store.get('n'), '1');
    await store.close();
  },

  // This check and the next one depend on how the runtime implements `net.Socket`.
  async 'node-redis in the process'() {
    const store = await open();
    await useNodeRedis({ socket: socketOptions(store) });
    assertEqual(await store.strlen('long'), 1_000_000);
    await store.close();
  },

  async 'a test store'() {
    const redis = await testRedis();
    await useNodeRedis({ url: redis.url });
    const client = new Redis(redis.url);
    await client.expire('long', 60);
    await redis.advance('1m');
    assertEqual(await client.exists('long'), 0);
    await client.quit();
    await redis.close();
  },

  async 'a cluster'() {
    const peers = await freeAddresses(['a', 'b', 'c']);
    const start = (name) => open({ name, peers, dir: join(directory, name), closeTimeoutMs: 500 });
    const stores = await Promise.all(Object.keys(peers).map(start));
    const long = 'x'.repeat(8_000_000);
    await stores[0].set('long', long);
    // Each peer is replaced once, so one of these rounds changes the leader.
    for (const [at, name] of Object.keys(peers).entries()) {
      await stores[at].close();
      await stores[(at + 1) % 3].incr('n');
      stores[at] = await start(name);
    }
    for (const store of stores) assertEqual((await store.mget(['n', 'long'])).join() === `3,${long}`, true);
    await Promise.all(stores.map((store) => store.close()));
  },
};

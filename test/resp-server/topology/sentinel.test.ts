/** `SENTINEL`, its messages, and the addresses that the peers announce. */
import { join } from 'node:path';
import { open, type RespOptions } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { Redis } from 'ioredis';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { checkOpenOptions } from '../../../dist/options/open.js';
import { start } from '../../cli/run-cli.ts';
import { openProxy } from '../../net/proxies.ts';
import { has } from '../../support/capabilities.ts';
import { Authority, LOCAL_NAMES, pemOf } from '../../support/certificates.ts';
import { freePeers, TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { nodesOf, PATIENT, shapeOf } from '../../support/discovery.ts';
import { freePort } from '../../support/ports.ts';
import { ProcessCluster } from '../../support/processes.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';
import { ServerHosts } from '../../support/rivals/hosts.ts';
import { RedisServer } from '../../support/rivals/redis-server.ts';
import { ask, infoOf } from '../ask.ts';
import { addressOf, allKnow, connect, ending, lead, openPeers, portOf } from '../topology.ts';

vi.setConfig({ testTimeout: 120_000 });

const name = 'mymaster';
const masterOf = (redis: Redis) => ask(redis, `SENTINEL GET-MASTER-ADDR-BY-NAME ${name}`);
const servingPeer = async (redis: Redis) => (await infoOf(redis)).holdfast_peer;

/** Returns the `port` and the `flags` of each instance in the reply. */
async function flagsOf(redis: Redis, line: string): Promise<Record<string, string | undefined>> {
  const rows = (await ask(redis, `SENTINEL ${line}`)) as string[][];
  return Object.fromEntries(rows.map((row) => ['port', 'flags'].map((field) => row[row.indexOf(field) + 1])));
}

/** Collects the messages for a pattern. */
async function messagesOf(subscriber: Redis, pattern: string): Promise<string[]> {
  const messages: string[] = [];
  subscriber.on('pmessage', (_, channel, text) => messages.push(`${channel} ${text}`));
  await subscriber.psubscribe(pattern);
  return messages;
}

test('ioredis follows the master after SIGKILL, and finds the new port of the old one', async () => {
  const users = {
    watch: 'on >w &* +sentinel -sentinel|failover +subscribe +psubscribe +ping +client|setinfo',
    app: 'on >a ~* &* +@all -@admin',
  };
  await using cluster = await ProcessCluster.open({ shards: 2, resp: { port: 0, users } });
  const [old, other] = await nodesOf(cluster);
  const credentials = { username: 'app', password: 'a', sentinelUsername: 'watch', sentinelPassword: 'w' };
  // The client knows only the peer that will die.
  const redis = ending(new Redis({ sentinels: [old], name, ...credentials }));
  await redis.set('before', 1);
  expect(await servingPeer(redis)).toBe(old.name);

  await cluster.peer(old.name).kill();
  await redis.set('after', 2);
  expect([await redis.get('before'), await redis.get('after')]).toEqual(['1', '2']);
  expect(await servingPeer(redis)).toBe(await cluster.leader(other?.name ?? ''));
  const watcher = ending(
    new Redis({ port: other?.port ?? 0, username: 'watch', password: 'w', enableReadyCheck: false }),
  );
  expect(await flagsOf(watcher, `REPLICAS ${name}`)).toMatchObject({
    [old.port]: 's_down,slave,disconnected',
  });
  expect(await ask(watcher, `SENTINEL FAILOVER ${name}`)).toMatch(/^NOPERM/);

  await cluster.start(old.name);
  const port = await cluster.peer(old.name).ask<number>('respPort');
  await expect
    .poll(() => flagsOf(watcher, `SENTINELS ${name}`), PATIENT)
    .toMatchObject({ [port]: 'sentinel' });
});

test('SENTINEL FAILOVER on a follower moves the leader, and a failover detector follows it', async () => {
  await using cluster = await openPeers();
  await lead(cluster, 'a');
  const [a, b] = [cluster.store('a'), cluster.store('b')];
  const redis = ending(new Redis({ sentinels: [addressOf(b)], name, failoverDetector: true }));
  await new Promise((resolve) => redis.once('failoverSubscribed', resolve));
  const [events, everything] = [await messagesOf(connect(b), '[-+]*'), await messagesOf(connect(b), '*')];
  expect(await servingPeer(redis)).toBe('a');

  await expect.poll(() => ask(connect(b), `SENTINEL FAILOVER ${name}`), PATIENT).toBe('OK');
  await expect.poll(() => servingPeer(redis), PATIENT).not.toBe('a');
  const [from, to] = [portOf(a), portOf(await cluster.leader())];
  await expect
    .poll(() => events, PATIENT)
    .toContain(`+slave slave 127.0.0.1:${from} 127.0.0.1 ${from} @ ${name} 127.0.0.1 ${to}`);
  expect(events[0]).toBe(`+switch-master ${name} 127.0.0.1 ${from} 127.0.0.1 ${to}`);
  await a.publish('own', 'message');
  await expect.poll(() => everything).toEqual(['own message']);

  const reader = ending(new Redis({ sentinels: [addressOf(b)], name, role: 'slave' }));
  expect(await infoOf(reader)).toMatchObject({ role: 'slave', master_port: String(to) });
  expect(await reader.role()).toEqual(['slave', '127.0.0.1', to, 'connected', expect.any(Number)]);
  expect(await redis.info('replication')).toContain(`ip=127.0.0.1,port=${from},state=online`);
});

test('a leader without a majority names no master', async () => {
  await using cluster = await ProcessCluster.open({ durable: false, resp: { port: 0 } });
  const [leader, ...others] = await nodesOf(cluster);
  const redis = ending(new Redis(leader.port));
  const events = await messagesOf(ending(new Redis(leader.port)), '?[so]down');
  expect(await ask(redis, `SENTINEL CKQUORUM ${name}`)).toMatch(/^OK 3 usable/);
  for (const other of others) await cluster.peer(other.name).kill();
  await expect.poll(() => ask(redis, `SENTINEL CKQUORUM ${name}`), PATIENT).toMatch(/^NOQUORUM 1 usable/);
  await expect.poll(() => events, PATIENT).toContain(`+sdown master ${name} 127.0.0.1 ${leader.port}`);
  expect(await masterOf(redis)).toBeNull();
  expect(await ask(redis, `SENTINEL MASTER ${name}`)).toMatch(
    /^MASTERDOWN this peer reaches 1 of the 2 members/,
  );
  expect(await ask(redis, `SENTINEL FAILOVER ${name}`)).toMatch(/^MASTERDOWN/);
  expect(await flagsOf(redis, 'MASTERS')).toEqual({ 0: 's_down,o_down,master,disconnected' });
  expect(Object.values(await flagsOf(redis, `SLAVES ${name}`))).not.toContain('slave');
});

test('ioredis leaves a leader that is cut off from the other peers, but not from its clients', async () => {
  using dir = temporaryDirectory();
  const listen = await freePeers(['a', 'b', 'c']);
  const proxyOf = (name: string) => openProxy(listen[name] ?? '');
  const [toA, toB, toC] = await Promise.all([proxyOf('a'), proxyOf('b'), proxyOf('c')]);
  const peers = { a: toA.address, b: toB.address, c: toC.address };
  const start = (name: string) => {
    const resp = { port: 0, path: join(dir.path, name) };
    return open({ name, peers, listen: listen[name] ?? '', timeoutMs: 4_000, resp });
  };
  const stores = await Promise.all([start('a'), start('b'), start('c')]);
  onTestFinished(async () => void (await Promise.all(stores.map((store) => store.close()))));
  await allKnow({ stores }, 3);
  await lead({ stores }, 'c');
  const [a, , c] = stores;
  const client = () => ending(new Redis({ sentinels: [addressOf(c)], name }));
  const [writer, blocked, local] = [client(), client(), ending(new Redis(join(dir.path, 'c')))];
  const messages = await messagesOf(client(), 'news');
  const popped = blocked.blpop('jobs', 0);
  const localId = await local.client('ID');
  await expect.poll(async () => (await infoOf(writer)).blocked_clients, PATIENT).toBe('1');
  expect(await servingPeer(writer)).toBe('c');
  // A client counts as blocked before its first attempt to pop has committed. If the partition interrupted that attempt,
  // BLPOP would rightly fail. This write commits after it.
  await writer.set('n', 0);

  for (const proxy of [toA, toB]) proxy.block('"name":"c"');
  await toC.close();
  // Without this reply, ioredis would repeat the write.
  expect(await ask(writer, 'INCR n')).toMatch(/^(NO_QUORUM|TIMEOUT)/);
  expect(await servingPeer(writer)).not.toBe('c');
  await writer.rpush('jobs', 'first');
  expect(await popped).toEqual(['jobs', 'first']);
  await expect.poll(() => a.publish('news', 'hello').then(() => messages), PATIENT).toContain('news hello');
  expect(await local.client('ID')).toBe(localId);
});

test('a follower does not name a leader that has just stopped replying', async () => {
  await using cluster = await ProcessCluster.open({ durable: false, resp: { port: 0 } });
  const [leader, other] = await nodesOf(cluster);
  const redis = ending(new Redis(other?.port ?? 0));
  expect(await masterOf(redis)).toEqual(['127.0.0.1', String(leader.port)]);
  cluster.peer(leader.name).signal('SIGSTOP');
  expect(await masterOf(redis)).not.toEqual(['127.0.0.1', String(leader.port)]);
});

test('a replica is no sentinel, and a member forwards for a leader without a port', async () => {
  await using cluster = await TestCluster.open();
  await cluster.stop('b');
  const b = await cluster.start('b', { resp: { port: 0 } });
  await using replica = await open({ ...cluster.options('r'), replica: true, resp: { port: 0 } });
  await allKnow(cluster, 2);
  await lead(cluster, 'a');
  const redis = ending(new Redis({ sentinels: [addressOf(replica)], name }));
  expect([await redis.set('k', 1), await servingPeer(redis)]).toEqual(['OK', 'b']);
  expect(await flagsOf(redis, `REPLICAS ${name}`)).toEqual({ [portOf(replica)]: 'slave' });
  expect(await flagsOf(redis, `SENTINELS ${name}`)).toEqual({});
  expect(await ask(redis, `SENTINEL FAILOVER ${name}`)).toMatch(/^NOGOODSLAVE/);
  expect(await masterOf(createRedis(cluster.store('a')))).toEqual(['127.0.0.1', String(portOf(b))]);
});

test.runIf(has('openssl'))('clients with TLS are only sent to ports with TLS', async () => {
  using dir = temporaryDirectory();
  const files = new Authority(dir.path).issue({ names: LOCAL_NAMES });
  const { caFile, ...own } = files;
  await using cluster = await openPeers({ resp: { tls: own } });
  await cluster.stop('a');
  const plain = await cluster.start('a', { resp: { port: 0 } });
  await allKnow(cluster, 3);
  await lead(cluster, 'a');
  const tls = { ca: pemOf(files).ca };
  const sentinels = [addressOf(cluster.store('c'))];
  const redis = ending(new Redis({ sentinels, name, tls, sentinelTLS: tls, enableTLSForSentinelMode: true }));
  expect(await servingPeer(redis)).toBe('b');
  expect(JSON.stringify(await ask(redis, 'CLUSTER SHARDS'))).toContain('tls-port');
  expect(await masterOf(connect(plain))).toEqual(['127.0.0.1', String(portOf(plain))]);
});

describe('the announced address', () => {
  test('of a single store on all addresses is the one that the client has used', async () => {
    await using store = await open({ resp: { port: 0, host: '0.0.0.0', password: 'p', masterName: 'shop' } });
    const sentinels = [addressOf(store)];
    const redis = ending(new Redis({ sentinels, name: 'shop', password: 'p', sentinelPassword: 'p' }));
    expect(await ask(redis, 'SENTINEL GET-MASTER-ADDR-BY-NAME shop')).toEqual([
      '127.0.0.1',
      String(portOf(store)),
    ]);
    expect(await masterOf(redis)).toBeNull();
    expect(await ask(redis, 'SENTINEL MONITOR a b 1 1')).toMatch(/^ERR SENTINEL MONITOR is not supported: /);
  });

  test('comes from the flags and variables of serve, and reaches the other peers', async () => {
    const [peers, port] = [await freePeers(['a', 'b']), await freePort()];
    const { child, ended } = start(
      ['serve', '--name', 'a', '--peers', `a=${peers.a},b=${peers.b}`, '--resp-port', String(port)],
      {
        HOLDFAST_RESP_ANNOUNCE_HOST: 'a.example',
        HOLDFAST_RESP_ANNOUNCE_PORT: '7000',
        HOLDFAST_RESP_MASTER_NAME: 'shop',
        HOLDFAST_RESP_CLUSTER: 'yes',
      },
    );
    onTestFinished(async () => void (child.kill('SIGKILL') && (await ended)));
    await using b = await open({ name: 'b', peers });
    const announced = async () => (await b.status()).peers.find((peer) => peer.name === 'a')?.resp;
    await expect.poll(announced, PATIENT).toEqual({ address: 'a.example:7000', isTls: false });
    const redis = ending(new Redis(port));
    expect(await ask(redis, 'SENTINEL GET-MASTER-ADDR-BY-NAME shop')).toEqual(['a.example', '7000']);
    expect(await infoOf(redis)).toMatchObject({ cluster_enabled: '1' });
  });

  const discoveryOf = (resp: RespOptions) => {
    const peers = { a: '10.0.0.1:7600', b: '10.0.0.2:7600' };
    return checkOpenOptions({ name: 'a', peers, insecure: true, resp }).resp?.discovery;
  };

  test('is never a wildcard, or the loopback address of another machine', () => {
    expect(discoveryOf({ port: 1, host: '::' })).toMatchObject({ host: '10.0.0.1', isShared: true });
    expect(discoveryOf({ port: 1 })).toMatchObject({ host: '127.0.0.1', isShared: false });
    expect(discoveryOf({ port: 1, announceHost: '::1' })).toMatchObject({ host: '::1', isShared: true });
  });

  test.each([
    ...['a:1', 'a b', '0.0.0.0'].map((announceHost) => ({ announceHost })),
    { announcePort: 0 },
    { masterName: 'a b' },
    { cluster: true, port: undefined, path: 'socket' },
  ])('is refused for %j', (resp) => {
    expect(() => discoveryOf({ port: 1, ...resp })).toThrow(`resp.${Object.keys(resp)[0]}`);
  });
});

test.runIf(redisVersion()?.startsWith('7.0.'))('the replies have the shapes of Sentinel', async () => {
  await using hosts = new ServerHosts(['a']);
  await using master = await startRedis();
  await using replica = await startRedis();
  const known = [
    `known-replica ${name} 127.0.0.1 ${replica.port}`,
    `known-sentinel ${name} 127.0.0.1 ${replica.port} ${'a'.repeat(40)}`,
  ];
  const settings = [`monitor ${name} 127.0.0.1 ${master.port} 1`, ...known].map((line) => `sentinel ${line}`);
  const sentinel = new RedisServer(hosts, 'a', await hosts.newAddress('a'), { settings, isSentinel: true });
  await sentinel.untilReply(/PONG/, 'ping');
  await using cluster = await openPeers();
  const named = ['MASTER', 'REPLICAS', 'SENTINELS', 'GET-MASTER-ADDR-BY-NAME', 'CKQUORUM'];
  for (const line of ['MASTERS', 'MYID', ...named.flatMap((one) => [`${one} ${name}`, `${one} other`])]) {
    const ours = await shapeOf(portOf(cluster.store('a')), `SENTINEL ${line}`);
    await expect
      .poll(() => shapeOf(sentinel.address.port, `SENTINEL ${line}`), { message: line })
      .toEqual(ours);
  }
});

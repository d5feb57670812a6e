/** The commands that observe and manage a server. `remote` uses the port, `local` the application's thread. */
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { ask, infoOf } from '../ask.ts';
import { RawClient } from '../raw-client.ts';

const OPTIONS = { resp: { port: 0 }, maxMemory: 2 ** 30, maxMemoryPolicy: 'allkeys-lfu' } as const;
const ONCE = { retryStrategy: () => null };
const POLL = { timeout: 10_000, interval: 10 };

let cluster: TestCluster;
let memory: Store;
let store: Store;
let remote: Redis;
let local: Redis;

beforeAll(async () => {
  [cluster, memory] = await Promise.all([
    TestCluster.open({ ...OPTIONS, shards: 2, durable: true }),
    open(OPTIONS),
  ]);
}, 60_000);
afterAll(() => Promise.all([cluster[Symbol.asyncDispose](), memory.close()]));

/** The third peer of a new cluster leads neither of its two shards. */
function connectTo(deployment: string): void {
  beforeEach(async () => {
    store = deployment === 'in memory' ? memory : cluster.store('c');
    [remote, local] = [new Redis({ ...store.respAddress, ...ONCE }), createRedis(store, ONCE)];
    await Promise.all([remote.ping(), local.flushall()]);
    await ask(remote, 'CONFIG RESETSTAT');
  });
  afterEach(() => {
    for (const redis of [remote, local]) redis.disconnect();
  });
}

const untilInfo = (fields: Record<string, string>) =>
  expect.poll(() => infoOf(remote), POLL).toMatchObject(fields);
const calls = (count: number, rejected: number, failed: number) =>
  expect.stringMatching(`^calls=${count},usec=.*,rejected_calls=${rejected},failed_calls=${failed}$`);

describe.each(['in memory', 'on a follower'])('statistics %s', (deployment) => {
  connectTo(deployment);

  test('DEBUG POPULATE and PFDEBUG write to all shards', async () => {
    expect(await ask(remote, 'DEBUG POPULATE 300')).toBe('OK');
    expect(await local.dbsize()).toBe(300);
    for (const key of ['a', 'b']) {
      await remote.pfadd(key, 'x');
      await local.watch(key);
      expect(await ask(remote, `PFDEBUG TODENSE ${key}`)).toBe(1);
      expect(await local.multi().del(key).exec()).toBeNull();
      expect(await local.strlen(key)).toBe(12_304);
    }
    expect(await ask(remote, 'PFSELFTEST')).toBe('OK');
  });

  test('INFO counts calls, errors and hits of both threads until CONFIG RESETSTAT', async () => {
    for (const line of [
      'SET k v EX 100',
      'GET k',
      'GET no',
      'GET',
      'INCR k',
      'NOPE',
      'LLEN k',
      'CLIENT ID',
    ]) {
      await Promise.all([ask(remote, line), ask(local, line)]);
    }
    await local.multi().incr('k').exists('k').exec();
    await store.get('no');
    const info = await infoOf(remote);
    expect(info).toMatchObject({
      cmdstat_set: calls(2, 0, 0),
      cmdstat_get: calls(4, 2, 0),
      cmdstat_incr: calls(3, 0, 3),
      'cmdstat_client|id': calls(2, 0, 0),
      cmdstat_exec: calls(1, 0, 0),
      total_commands_processed: '17',
      errorstat_ERR: 'count=7',
      errorstat_WRONGTYPE: 'count=2',
      total_error_replies: '9',
      keyspace_hits: '5',
      keyspace_misses: '3',
      maxmemory_human: '1.00G',
      db0: expect.stringMatching(/^keys=1,expires=1,avg_ttl=(10|9|8)\d{4}$/),
      latency_percentiles_usec_get: expect.stringMatching(/^p50=[\d.]+,p99=[\d.]+,p99.9=[\d.]+$/),
    });
    expect(await remote.info()).not.toContain('cmdstat');
    await ask(local, 'CONFIG RESETSTAT');
    const reset = await infoOf(local);
    expect(reset).toMatchObject({ keyspace_hits: '0', total_error_replies: '0', run_id: info.run_id });
    expect(reset.cmdstat_get).toBeUndefined();
  });

  test('INFO and MEMORY measure traffic and memory', async () => {
    await remote.set('large', 'x'.repeat(1e6));
    await Promise.all([remote.get('large'), local.get('large')]);
    const full = await infoOf(remote);
    expect(Number(full.total_net_input_bytes)).toBeCloseTo(1e6, -3);
    expect(Number(full.total_net_output_bytes)).toBeCloseTo(2e6, -3);
    expect(await ask(remote, 'MEMORY USAGE large')).toBeGreaterThan(1e6);
    expect(await ask(remote, 'MEMORY STATS')).toContain(Number(full.used_memory));
    await remote.del('large');
    const { used_memory, used_memory_peak } = await infoOf(remote);
    expect(Number(used_memory_peak) - Number(used_memory)).toBeGreaterThan(1e6);
    await expect
      .poll(async () => Number((await infoOf(remote)).instantaneous_ops_per_sec), POLL)
      .toBeGreaterThan(0);
  });

  test('the slow log has the newest requests, shortened and without passwords', async () => {
    await ask(local, 'CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2');
    await ask(remote, 'CLIENT SETNAME ann');
    await remote.rpush('list', 'x'.repeat(130), ...Array(40).fill('y'));
    await ask(remote, 'AUTH default secret');
    const push = ['rpush', 'list', `${'x'.repeat(128)}... (2 more bytes)`, ...Array(28).fill('y')];
    const address = `127.0.0.1:${remote.stream.localPort}`;
    const entries = (await ask(local, 'SLOWLOG GET -1')) as unknown[][];
    expect(entries.map((entry) => entry.slice(3))).toEqual([
      [['AUTH', '(redacted)', '(redacted)'], address, 'ann'],
      [[...push, '... (12 more arguments)'], address, 'ann'],
    ]);
    await ask(local, 'CONFIG SET slowlog-log-slower-than -1');
    await ask(local, 'SLOWLOG RESET');
    expect(await ask(remote, 'SLOWLOG LEN')).toBe(0);
  });

  test('the latency monitor records slow commands', async () => {
    await ask(remote, 'CONFIG SET latency-monitor-threshold 10');
    await ask(remote, 'DEBUG SLEEP 0.03');
    await ask(remote, 'CONFIG SET latency-monitor-threshold 0');
    const long = expect.toSatisfy((ms) => ms >= 10);
    expect(await ask(local, 'LATENCY LATEST')).toEqual([['command', expect.any(Number), long, long]]);
    expect(await ask(local, 'LATENCY GRAPH command')).toMatch(/#{50} \d+ ms/);
    const bucket = [expect.toSatisfy((micros) => micros >= 16_384), expect.anything()];
    expect(await ask(local, 'LATENCY HISTOGRAM debug')).toEqual([
      'debug|sleep',
      ['calls', 1, 'histogram_usec', bucket],
    ]);
    expect(await ask(local, 'LATENCY RESET')).toBe(1);
    expect(await ask(local, 'LATENCY HISTORY command')).toEqual([]);
  });
});

describe.each(['in memory', 'on a follower'])('clients %s', (deployment) => {
  connectTo(deployment);

  test('monitors of both threads see the requests of both', async () => {
    using raw = await RawClient.connect(store.respAddress);
    const monitor = await local.monitor();
    onTestFinished(() => monitor.disconnect());
    const seen: string[] = [];
    monitor.on('monitor', (_, argv: string[], __, database) => seen.push(`${database} ${argv[0]}`));
    await raw.ask(['MONITOR']);
    await local.set('k', 'é"\n');
    await ask(remote, 'SLOWLOG LEN');
    await remote.multi().incr('n').select(2).get('n').exec();
    await expect
      .poll(() => seen, POLL)
      .toEqual(['0 set', '0 multi', '0 incr', '2 select', '2 get', '0 exec']);
    const lines = await raw.ask(['RESET'], '+RESET\r\n');
    expect(lines).toMatch(/^\+\d+\.\d{6} \[0 in-process:\d+\] "set" "k" "\\xc3\\xa9\\"\\n"\r$/m);
    expect(lines).toContain('"incr" "n"');
    await remote.get('k');
    expect(await raw.ask(['PING'])).toBe('+PONG\r\n');
  });

  test('CLIENT KILL selects clients of the other thread, and the caller only on request', async () => {
    await local.subscribe('news');
    expect(await ask(remote, 'CLIENT LIST TYPE pubsub')).toMatch(/^id=.* fd=-1 .* flags=P db=0 sub=1 .*\n$/);
    const ended = Promise.all([once(local, 'end'), once(remote, 'end')]);
    expect(await ask(remote, 'CLIENT KILL MAXAGE 1000')).toBe(0);
    expect(await ask(remote, 'CLIENT KILL TYPE pubsub')).toBe(1);
    const id = await remote.client('ID');
    expect(await ask(remote, `CLIENT KILL ID ${id}`)).toBe(0);
    expect(await ask(remote, `CLIENT KILL ID ${id} SKIPME no`)).toBe(1);
    await ended;
  });

  test('CLIENT PAUSE delays writes or all commands, but not the application', async () => {
    await ask(remote, 'CLIENT PAUSE 60000 WRITE');
    const write = local.incr('n');
    await untilInfo({ blocked_clients: '1' });
    await store.set('n', 5);
    expect(await remote.get('n')).toBe('5');
    await ask(remote, 'CLIENT UNPAUSE');
    expect(await write).toBe(6);
    const startMs = performance.now();
    await ask(local, 'CLIENT PAUSE 50');
    await remote.get('n');
    expect(performance.now() - startMs).toBeGreaterThan(49);
    await untilInfo({ blocked_clients: '0' });
  });

  test('CLIENT REPLY omits replies', async () => {
    using raw = await RawClient.connect(store.respAddress);
    raw.send('CLIENT REPLY SKIP\r\nINCR n\r\nINCR n\r\nCLIENT REPLY OFF\r\nNOPE\r\n');
    raw.command('INCR', 'n');
    raw.send('CLIENT REPLY ON\r\nINCR n\r\nQUIT\r\n');
    expect(await raw.rest()).toBe(':2\r\n+OK\r\n:4\r\n+OK\r\n');
  });

  test('reads after CLIENT NO-TOUCH do not count as uses', async () => {
    await remote.set('k', 'v');
    await ask(remote, 'CLIENT NO-TOUCH ON');
    await remote.get('k');
    const frequency = Number(await ask(remote, 'OBJECT FREQ k'));
    expect(frequency).toBeLessThanOrEqual(5);
    await remote.touch('k', 'k');
    expect(await ask(remote, 'OBJECT FREQ k')).toBeGreaterThan(frequency);
  });

  test('WAIT ends with CLIENT UNBLOCK and with its connection', async () => {
    const id = await local.client('ID');
    const waiting = ask(local, 'WAIT 9 0');
    using raw = await RawClient.connect(store.respAddress);
    raw.command('WAIT', '9', '0');
    await untilInfo({ blocked_clients: '2' });
    raw.socket.destroy();
    await ask(remote, `CLIENT UNBLOCK ${id} ERROR`);
    expect(await waiting).toMatch(/^UNBLOCKED/);
    await untilInfo({ blocked_clients: '0' });
  });

  test('DEBUG describes a value of the selected database, and the whole data', async () => {
    const empty = await ask(remote, 'DEBUG DIGEST');
    await remote.pipeline().select(3).set('k', 'abc').exec();
    expect(await ask(remote, 'DEBUG OBJECT k')).toContain(' encoding:embstr serializedlength:4');
    expect(await ask(local, 'DEBUG OBJECT k')).toBe('ERR no such key');
    expect(await ask(remote, 'DEBUG DIGEST')).not.toBe(empty);
  });
});

describe('a store in memory', () => {
  connectTo('in memory');

  test('has no files to write', async () => {
    for (const line of ['SAVE', 'BGSAVE', 'SHUTDOWN SAVE'])
      expect(await ask(remote, line)).toMatch(/^ERR .* dir option/);
    expect(await ask(remote, 'BGREWRITEAOF')).toMatch(/^ERR there is no log/);
  });

  test('passes SHUTDOWN to the application, and stays open', async () => {
    expect(await ask(remote, 'SHUTDOWN')).toMatch(/^ERR the store is part of an application/);
    const client = `127.0.0.1:${remote.stream.localPort}`;
    const event = new Promise((resolve) => store.on('shutdown', resolve));
    expect(await ask(remote, 'SHUTDOWN NOSAVE')).toBe('Connection is closed.');
    expect(await event).toEqual({ client });
    expect(await local.incr('n')).toBe(1);
  });
});

describe('a peer with a directory', () => {
  connectTo('on a follower');

  test('SAVE includes the writes of other peers, and INFO reports a failed BGSAVE', async () => {
    const path = join(cluster.options('c').dir ?? '', 'dump.rdb');
    await remote.hset('saved', 'field', 'v');
    await ask(remote, 'HEXPIRE saved 1000 FIELDS 1 field');
    await cluster.store('a').set('last', 'v');
    expect(await remote.save()).toBe('OK');
    await memory.load(path);
    expect(await memory.call('EXISTS', 'saved', 'last')).toBe(2);
    await remote.save();
    await remote.set('later', 'v');
    rmSync(path);
    mkdirSync(path);
    expect(await remote.bgsave()).toBe('Background saving started');
    await untilInfo({
      rdb_last_bgsave_status: 'err',
      rdb_bgsave_in_progress: '0',
      rdb_changes_since_last_save: '1',
    });
    expect(await remote.lastsave()).toBeCloseTo(Date.now() / 1000, -2);
  });

  test('BGREWRITEAOF takes a snapshot of each shard', async () => {
    const snapshots = async () => (await store.status()).shards.map(({ snapshotIndex }) => snapshotIndex);
    expect(await snapshots()).toEqual([0, 0]);
    await remote.bgrewriteaof();
    await expect.poll(snapshots, POLL).not.toContain(0);
    await untilInfo({ aof_rewrite_in_progress: '0' });
  });

  test('WAITAOF counts the followers that have synced the writes', async () => {
    await remote.set('k', 'v');
    expect(await ask(remote, 'WAITAOF 1 2 0')).toEqual([1, 2]);
  });

  test('WAIT counts the followers that have the writes', async () => {
    await remote.set('k', 'v');
    expect(await remote.wait(2, 0)).toBe(2);
    await cluster.stop('b');
    await remote.flushall();
    expect(await remote.wait(1, 0)).toBe(1);
    expect(await remote.wait(2, 20)).toBeLessThan(2);
    const waiting = remote.wait(2, 0);
    await cluster.start('b');
    expect(await waiting).toBe(2);
  }, 60_000);
});

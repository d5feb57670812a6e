/** The link to Redis replicas: takeover, resynchronization, limits, and the tools that use it. */
import { execFile, spawn } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as fc from 'fast-check';
import { Keyspace, open } from 'holdfast';
import { test as anyTest, describe, expect, onTestFinished } from 'vitest';
import { loadFile } from '../../../dist/rdb/index.js';
import { saveDemoData } from '../../../examples/demo/data.ts';
import { start } from '../../cli/run-cli.ts';
import { has } from '../../support/capabilities.ts';
import { Authority, LOCAL_NAMES } from '../../support/certificates.ts';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { repetitions } from '../../support/effort.ts';
import { redisVersion, SERVERS, startRedis } from '../../support/redis.ts';
import { ask, infoOf } from '../ask.ts';
import { RawClient, request } from '../raw-client.ts';
import { clientOf, library, PATIENT, RESP, replicaOf } from './support.ts';

/** Attaches to the keyspace of the store that was opened last. Ids are consecutive. */
function newestKeyspace(): Keyspace {
  using next = new Keyspace();
  return Keyspace.attach(next.id - 1);
}

describe.for(repetitions(['redis-server'], SERVERS))('%s', { timeout: 60_000 }, (program) => {
  const test = anyTest.skipIf(redisVersion(program) === undefined);

  test('follows a follower under load and through a failover, and takes over', async () => {
    await using cluster = await TestCluster.open({ ...RESP, shards: 2 });
    const { name: leader } = await (await cluster.leader()).status();
    const [followed = '', other = ''] = cluster.names.filter((name) => name !== leader);
    let [writes, lastWrite] = [0, Number.POSITIVE_INFINITY];
    const writers = Array.from({ length: 20 }, async () => {
      while (writes < lastWrite) await cluster.store(other).rpush(`list:${++writes % 500}`, writes);
    });
    await expect.poll(() => writes, PATIENT).toBeGreaterThan(500);
    await using replica = await replicaOf(cluster.store(followed), program);
    expect(await replica.caughtUp()).toBe(1);
    await cluster.stop(leader);
    lastWrite = writes + 1000;
    await Promise.all(writers);
    expect(await replica.caughtUp()).toBe(1);
    await replica.target.replicaof('NO', 'ONE');
    expect(await replica.differences()).toEqual([]);
    expect(await infoOf(replica.source)).toMatchObject({ sync_full: '1', sync_partial_ok: '0' });
    expect(await replica.target.set('own', 'write')).toBe('OK');
  });

  test('is visible, continues after a lost connection, and starts again after a load', async () => {
    using dir = temporaryDirectory();
    await using store = await open(RESP);
    using keyspace = newestKeyspace();
    await store.set('saved', 1);
    await store.save(join(dir.path, 'old.rdb'));
    await using replica = await replicaOf(store, program);
    const { source, server } = replica;
    await replica.caughtUp();
    expect((await infoOf(source)).slave0).toContain(`ip=127.0.0.1,port=${server.port},state=online`);
    expect((await source.role())[2]).toEqual([['127.0.0.1', String(server.port), expect.any(String)]]);
    expect(await ask(source, 'CLIENT LIST TYPE replica')).toContain('flags=S');
    process.kill(server.pid, 'SIGSTOP');
    await store.incr('counter');
    expect(await ask(source, 'HOLDFAST.WAITREPLICAS 1 50')).toBe(0);
    expect(await ask(source, 'CLIENT KILL TYPE slave')).toBe(1);
    await store.incr('counter');
    process.kill(server.pid, 'SIGCONT');
    await replica.expectEqual();
    expect(await infoOf(source)).toMatchObject({ sync_full: '1', sync_partial_ok: '1' });
    // A peer installs the snapshot of its leader in the same way. A load ends the stream after the keys, and again after the
    // libraries. A replica that connected between the two would need two snapshots.
    process.kill(server.pid, 'SIGSTOP');
    await loadFile(join(dir.path, 'old.rdb'), keyspace.id);
    process.kill(server.pid, 'SIGCONT');
    await replica.expectEqual();
    expect((await infoOf(source)).sync_full).toBe('2');
  });

  test('is disconnected while it is too slow, and recovers', async () => {
    await using store = await open(RESP);
    await using replica = await replicaOf(store, program);
    await replica.source.config('SET', 'repl-backlog-size', 1_000_000);
    await replica.caughtUp();
    process.kill(replica.server.pid, 'SIGSTOP');
    for (let i = 0; i < 400; i++) await replica.source.set('key', Buffer.alloc(100_000, i));
    await expect.poll(() => infoOf(replica.source), PATIENT).toMatchObject({ connected_slaves: '0' });
    expect(Number((await infoOf(replica.source)).repl_backlog_histlen)).toBeLessThan(1_200_000);
    process.kill(replica.server.pid, 'SIGCONT');
    await replica.expectEqual();
  });

  test('receives evictions, messages and the writes of the fast path', async () => {
    await using store = await open({ ...RESP, maxMemory: 2_000_000, maxMemoryPolicy: 'allkeys-random' });
    await using replica = await replicaOf(store, program);
    using subscriber = clientOf(replica.server.port);
    await Promise.all([replica.caughtUp(), subscriber.subscribe('news')]);
    const message = new Promise((resolve) => subscriber.on('message', (_, text) => resolve(text)));
    await store.publish('news', 'hello');
    expect(await message).toBe('hello');
    for (let i = 0; i < 400; i++) await store.set(`key:${i}`, 'x'.repeat(10_000));
    expect(await store.dbsize()).toBeLessThan(400);
    await replica.expectEqual();
    await store.flushall();
    using keyspace = newestKeyspace();
    keyspace.set('n', 1);
    keyspace.incrby('n', 5);
    keyspace.pexpire('n', 9_000_000);
    keyspace.zadd('z', Number.NEGATIVE_INFINITY, 'a');
    keyspace.zincrby('z', 0.1, 'b');
    expect(await store.dbsize()).toBe(2);
    await replica.expectEqual();
  });

  test('receives the keys of store.load, without starting again', async () => {
    await using store = await open(RESP);
    await using replica = await replicaOf(store, program);
    await replica.caughtUp();
    using dir = temporaryDirectory();
    await store.load(await saveDemoData(join(dir.path, 'demo.rdb')));
    await replica.expectEqual();
    expect(await infoOf(replica.source)).toMatchObject({ sync_full: '1' });
  });

  test('follows a port with TLS', async (context) => {
    context.skip(!has('openssl'));
    using dir = temporaryDirectory();
    const tls = new Authority(dir.path).issue({ names: LOCAL_NAMES });
    await using store = await open({ resp: { port: 0, tls } });
    const flags = `--dir ${dir.path} --replicaof 127.0.0.1 ${store.respAddress?.port} --tls-replication yes
      --tls-cert-file ${tls.certFile} --tls-key-file ${tls.keyFile} --tls-ca-cert-file ${tls.caFile}`;
    await using server = await startRedis(flags.split(/\s+/), undefined, program);
    using target = clientOf(server.port);
    for (const length of [1, 10_000_000]) {
      await store.set('key', Buffer.alloc(length));
      await expect.poll(() => target.strlen('key'), PATIENT).toBe(length);
    }
  });
});

describe.skipIf(redisVersion() === undefined)('tools', { timeout: 60_000 }, () => {
  anyTest('redis-cli and holdfast rdb save receive files, writes and pings', async () => {
    using dir = temporaryDirectory();
    await using store = await open(RESP);
    const [port, file] = [String(store.respAddress?.port), join(dir.path, 'file.rdb')];
    const content = async () => {
      await using copy = await open();
      await copy.load(file);
      return [
        await copy.dbsize(),
        await copy.call('FCALL', 'f', 1, 'n'),
        await copy.call('HPERSIST', 'h', 'FIELDS', 1, 'a'),
      ];
    };
    await store.call('FUNCTION', 'LOAD', library('f'));
    await store.hset('h', { a: 1 });
    await promisify(execFile)('redis-cli', ['-p', port, '--rdb', file]);
    expect(await content()).toEqual([1, 1, [-1]]);
    // redis-cli does not truncate an existing file, so the end of the longer one would remain.
    await rm(file);
    await promisify(execFile)('redis-cli', ['-p', port, '--functions-rdb', file]);
    expect(await content()).toEqual([0, 1, [-2]]);
    await store.call('HEXPIRE', 'h', 9000, 'FIELDS', 1, 'a');
    expect(await start(['rdb', 'save', file, '--from', `redis://127.0.0.1:${port}`]).ended).toMatchObject({
      exitCode: 0,
    });
    expect(await content()).toEqual([1, 1, [1]]);
    using client = clientOf(Number(port));
    expect((await infoOf(client)).repl_backlog_active).toBe('0');

    const cli = spawn('redis-cli', ['-p', port, '--replica']);
    onTestFinished(() => void cli.kill());
    let output = '';
    cli.stdout.on('data', (piece) => {
      output += piece;
    });
    await expect.poll(() => output, PATIENT).toContain('"PING"');
    await store.call('EVAL', "redis.call('INCR', 'a') redis.call('INCRBYFLOAT', 'a', 0.5)", 0);
    await expect
      .poll(() => output, PATIENT)
      .toContain('"SELECT","0"\n"MULTI"\n"INCR","a"\n"SET","a","1.5"\n"EXEC"');
  });
});

anyTest('random handshakes leave no attached replica', { timeout: 60_000 }, async () => {
  await using store = await open(RESP);
  const option = fc.constantFrom(
    'ack',
    'listening-port',
    'ip-address',
    'version',
    'rdb-only',
    'rdb-filter-only',
    '?',
  );
  const value = fc.oneof(fc.string(), fc.constantFrom('1', '-1', '9223372036854775807', 'functions'));
  const command = fc.oneof(
    fc.tuple(fc.constantFrom('REPLCONF', 'PSYNC'), option, value),
    fc.constantFrom(['SYNC'], ['MULTI']),
  );
  await fc.assert(
    fc.property(fc.array(command), async (commands) => {
      using client = await RawClient.connect(store.respAddress);
      client.socket.end(commands.map((argv) => request(...argv)).join(''));
      await client.rest();
    }),
  );
  using client = clientOf(store.respAddress?.port);
  await expect
    .poll(() => infoOf(client), PATIENT)
    .toMatchObject({ connected_slaves: '0', connected_clients: '1' });
});

/** A Redis data directory neither opens as an empty store, nor loses its dump (rule I8). */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Keyspace, type OpenOptions, open } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { writeRdb } from 'holdfast/rdb';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { followAdvice, startAdvice } from '../../cli/advice.ts';
import { killedAfterTest } from '../../cli/run-cli.ts';
import { freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { printed } from '../../support/program.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';

vi.setConfig({ testTimeout: 60_000 });

const TIMERS = { electionTimeoutMs: 7_000 };

function newVolume(): string {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  const dir = join(path, "ann's redis");
  mkdirSync(dir);
  return dir;
}

async function writeRedisDump(dir: string): Promise<void> {
  const keys = [{ key: 'k', type: 'string', value: 'v' }] as const;
  await writeRdb(join(dir, 'dump.rdb'), keys, { aux: [['redis-ver', '7.0.15']] });
}

async function refusalOf(options: OpenOptions): Promise<string> {
  const error = await open(options).then(
    (store) => store.close(),
    (error) => error,
  );
  expect(error).toMatchObject({ code: 'NOT_EMPTY' });
  return error.message;
}

test.skipIf(redisVersion() === undefined)(
  'is refused with the commands that import all keys of its append-only file',
  async () => {
    const dir = newVolume();
    {
      await using server = await startRedis(['--dir', dir, '--appendonly', 'yes', '--appendfsync', 'always']);
      const client = new Redis(server.port);
      await client.pipeline().set('saved', 1).save().set('appended', 2).exec();
      client.disconnect();
    }
    const dump = readFileSync(join(dir, 'dump.rdb'));
    const options = { dir, shards: 2, limits: { hashMaxListpackEntries: 7 } };
    const message = await refusalOf(options);
    const redis = killedAfterTest(startAdvice(message, 'redis-server'));
    await printed(redis, /ready to accept connections/i);
    redis.child.kill('SIGINT');
    await redis.ended;
    await followAdvice(message, 'holdfast rdb restore');
    await using store = await open(options);
    expect([await store.get('saved'), await store.get('appended')]).toEqual(['1', '2']);
    expect(readFileSync(join(dir, 'dump.rdb'))).toEqual(dump);
  },
);

test('is refused by a peer with the command that seeds its cluster', async () => {
  const dir = newVolume();
  await writeRedisDump(dir);
  const options = { dir, name: 'a', peers: await freePeers(['a', 'b', 'c']), openTimeoutMs: 10_000 };
  const message = await refusalOf(options);
  expect(message).toMatch(/If the cluster already has its data, move these files out.*holdfast recover/);
  expect(await refusalOf({ ...options, timers: TIMERS })).not.toContain('holdfast recover');
  await followAdvice(message, 'holdfast recover');
  await using store = await open(options);
  expect(await store.get('k')).toBe('v');
});

test('is refused with an import that keeps the timers of the store', async () => {
  const dir = newVolume();
  await writeRedisDump(dir);
  const options = { dir, timers: TIMERS };
  const message = await refusalOf(options);
  await followAdvice(message, 'mkdir');
  await (await open(options)).close();
  await followAdvice(message, 'holdfast rdb restore');
  await using store = await open(options);
  expect(await store.get('k')).toBe('v');
});

test('a save replaces only a dump that holdfast has written', async () => {
  const dir = newVolume();
  const path = join(dir, 'dump.rdb');
  // Release 0.1.0 created its store beside Redis's files.
  await (await open({ dir })).close();
  await writeRedisDump(dir);
  const dump = readFileSync(path);
  await using store = await open({ dir });
  const client = createRedis(store);
  onTestFinished(() => client.disconnect());
  await expect(client.bgsave()).rejects.toThrow('was not written by holdfast');
  const { message } = await client.save().then(expect.fail, (error) => error);
  expect(await client.info('persistence')).toContain('rdb_last_bgsave_status:err');
  await followAdvice(message, 'mv');
  expect([existsSync(path), readFileSync(`${path}.redis`)]).toEqual([false, dump]);

  await store.save(path, { version: 12 });
  for (const value of ['first', 'second']) {
    await store.set('own', value);
    await client.save();
  }
  using saved = new Keyspace();
  await saved.load(path);
  expect(saved.get('own')).toBe('second');

  // Redis 3.0 added no fields of its own.
  for (const content of ['REDIS0006\xff\0\0\0\0\0\0\0\0', 'REDIS0010', 'something else']) {
    writeFileSync(path, content, 'latin1');
    await expect(client.save()).rejects.toThrow('was not written by holdfast');
  }
});

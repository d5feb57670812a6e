/** `INFO` has all fields of redis-server, and their values follow the store. */
import { open } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { expect, test } from 'vitest';
import { redisVersion, startRedis } from '../../support/redis.ts';
import { ask, infoOf } from '../ask.ts';
import { repliesOf } from '../raw-client.ts';

const LIBRARY = "#!lua name=a\nredis.register_function('f', function() end)";

async function namesWithSections(port: number | undefined): Promise<string[]> {
  let section = '';
  return (await repliesOf(port, 'INFO')).flatMap((line) => {
    if (line.startsWith('#')) section = line;
    return line.includes(':') ? `${section} ${line.split(':')[0]}` : [];
  });
}

test.runIf(redisVersion()?.startsWith('7.0.'))('each field of Redis is in its section once', async () => {
  await using redis = await startRedis();
  await using store = await open({ resp: { port: 0 } });
  const [own, expected] = [
    await namesWithSections(store.respAddress?.port),
    await namesWithSections(redis.port),
  ];
  expect(expected.length).toBeGreaterThan(180);
  expect(own.filter((name) => expected.includes(name)).sort()).toEqual(expected.sort());
});

test('INFO has the fields that Redis 7.2 has added', async () => {
  await using store = await open({ resp: { port: 0 } });
  await store.call('XGROUP', 'CREATE', 'stream', 'group', '$', 'MKSTREAM');
  for (const line of ['BLPOP a b 0', 'BLPOP b 0', 'XREADGROUP GROUP group c BLOCK 0 STREAMS stream >'])
    void ask(createRedis(store), line);
  const redis = createRedis(store);
  const positive = expect.stringMatching(/^[1-9]\d*$/);
  await expect
    .poll(() => infoOf(redis), { timeout: 10_000 })
    .toMatchObject({
      listener0: `name=tcp,bind=127.0.0.1,port=${store.respAddress?.port}`,
      total_blocking_keys: '3',
      total_blocking_keys_on_nokey: '1',
      eventloop_cycles: positive,
      eventloop_duration_sum: positive,
      eventloop_duration_cmd_sum: positive,
      instantaneous_eventloop_cycles_per_sec: '0',
      instantaneous_eventloop_duration_usec: '0',
    });
});

test.runIf(redisVersion()?.startsWith('7.0.'))(
  'MEMORY STATS has a number for each field of Redis',
  async () => {
    await using redis = await startRedis();
    await using store = await open({ resp: { port: 0 } });
    const [own = [], expected = []] = await Promise.all(
      [store.respAddress?.port, redis.port].map((port) => repliesOf(port, 'SET k v; MEMORY STATS')),
    );
    // Only Redis 7.0 has the field for slots outside of a cluster.
    const names = (lines: string[]) =>
      lines.filter((line) => /^[a-z]/i.test(line) && !line.includes('slot')).sort();
    expect(names(own)).toEqual(names(expected));
    expect(own.join()).not.toMatch(/NaN|Infinity|undefined/);
  },
);

test('scripts, caches, timeouts and the memory limit change their fields', async () => {
  await using store = await open();
  const redis = createRedis(store);
  const fields = `used_memory_lua used_memory_scripts_eval used_memory_functions number_of_functions
    tracking_total_items clients_in_timeout_table current_eviction_exceeded_time dump_payload_sanitizations`.split(
    /\s+/,
  );
  const positive = () => infoOf(redis).then((info) => fields.filter((name) => Number(info[name]) > 0));
  expect(await positive()).toEqual([]);
  await store.functionLoad(LIBRARY);
  void ask(createRedis(store), 'BLPOP list 100');
  for (const line of [
    'EVAL return 0',
    'RESTORE a 0 x',
    'CLIENT TRACKING ON',
    'GET k',
    'CONFIG SET maxmemory 1',
  ])
    await ask(redis, line);
  await expect.poll(positive, { timeout: 10_000 }).toEqual(fields);
  await expect(store.functionLoad(LIBRARY, { replace: true })).rejects.toMatchObject({ code: 'OOM' });
  await ask(redis, 'CLIENT TRACKING OFF');
  expect(await positive()).not.toContain('tracking_total_items');
});

/** The followed server has only a part of the data, fails over, or shuts down. */
import { open } from 'holdfast';
import { test as anyTest, describe, expect } from 'vitest';
import { repetitions } from '../../support/effort.ts';
import { freePort } from '../../support/ports.ts';
import { redisVersion, SERVERS } from '../../support/redis.ts';
import { type Primary, startPrimary, until } from './support.ts';

const shows = ({ client }: Primary, text: string) => until(async () => (await client.info()).includes(text));

describe.for(repetitions(['redis-server-8'], SERVERS))('%s', { timeout: 60_000 }, (program) => {
  const test = anyTest.skipIf(redisVersion(program) === undefined);
  const start = (...flags: string[]) => startPrimary(flags, program);

  test('is not cut over from after it has become a replica and lost its primary', async () => {
    await using server = await start();
    await using store = await open();
    await store.upstream.follow(server.url);
    await using gone = await start('--requirepass', 'unknown to the replica');
    gone.client.disconnect();
    await server.client.replicaof('127.0.0.1', gone.port);
    await expect(store.upstream.cutOver()).rejects.toMatchObject({
      code: 'NOT_ALLOWED',
      message: expect.stringContaining(`a replica of 127.0.0.1:${gone.port}`),
    });
    await until(() => store.upstream.status()?.lagBytes === undefined);
    expect(store.upstream.status()).toMatchObject({ isReadOnly: true });
  });

  test('is followed as a node of a Redis Cluster only while no other node has slots', async () => {
    const bus = [await freePort(), await freePort()];
    await using first = await start('--cluster-enabled', 'yes', '--cluster-port', String(bus[0]));
    await using second = await start('--cluster-enabled', 'yes', '--cluster-port', String(bus[1]));
    const untilMasters = (count: number) =>
      until(async () => String(await first.client.call('CLUSTER', 'INFO')).includes(`cluster_size:${count}`));
    await first.client.call('CLUSTER', 'ADDSLOTSRANGE', 0, 8191);
    await second.client.call('CLUSTER', 'ADDSLOTSRANGE', 8192, 16_383);
    await untilMasters(1);
    await using store = await open();
    await store.upstream.follow(first.url);
    await first.client.call('CLUSTER', 'MEET', '127.0.0.1', second.port, String(bus[1]));
    await untilMasters(2);
    const refusal = { code: 'NOT_ALLOWED', message: expect.stringContaining('holdfast rdb save') };
    await expect(store.upstream.cutOver()).rejects.toMatchObject(refusal);
    await using other = await open();
    await expect(other.upstream.follow(first.url)).rejects.toMatchObject(refusal);
    expect(await other.incr('still writable')).toBe(1);
  });

  test('fails over to its real replica, and not to the store', async () => {
    await using primary = await start();
    await using store = await open();
    await store.upstream.follow(primary.url);
    await using replica = await start('--replicaof', '127.0.0.1', String(primary.port));
    await shows(replica, 'master_link_status:up');
    await primary.client.pipeline().set('k', 1).wait(2, 0).exec();
    await primary.client.call('FAILOVER');
    await shows(primary, 'role:slave');
    expect(await primary.stat('master_port')).toBe(replica.port);
  });

  test('does not wait for the store when it shuts down', async () => {
    await using primary = await start('--shutdown-timeout', '600');
    await using store = await open();
    await store.upstream.follow(primary.url);
    await primary.client.set('k', 1);
    primary.client.on('error', () => {});
    process.kill(primary.pid, 'SIGTERM');
    await until(() => store.upstream.status()?.state === 'connecting');
    expect(await store.get('k')).toBe('1');
  });
});

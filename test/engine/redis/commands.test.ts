/** The command suites on redis-server, on a Redis Cluster, and on valkey-server if it is installed. */
import { open } from 'holdfast';
import { beforeEach, describe } from 'vitest';
import { describeBlocking } from '../../commands/suite/blocking.ts';
import { describeCommands } from '../../commands/suite/index.ts';
import { describeRedis8 } from '../../commands/suite/redis-8.ts';
import { type Open, sharedSubject } from '../../commands/suite/subject.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';
import { startRedisCluster } from '../../support/rivals/redis-cluster.ts';
import { IN_A_CLUSTER, ON_EVERY_SERVER, ON_REDIS_7_0, ON_VALKEY } from './skipped.ts';

const SERVERS = [
  { name: 'Redis', program: 'redis-server', start: () => startRedis(), skipped: ON_REDIS_7_0 },
  {
    name: 'Redis Cluster',
    program: 'redis-server',
    start: () => startRedisCluster(),
    skipped: { ...ON_REDIS_7_0, ...IN_A_CLUSTER },
  },
  {
    name: 'Valkey',
    program: 'valkey-server',
    start: () => startRedis([], undefined, 'valkey-server'),
    skipped: ON_VALKEY,
  },
];

/** Returns a store on a new server. */
const subjectOn = (start: (typeof SERVERS)[number]['start']): Open =>
  sharedSubject(async () => {
    const server = await start();
    const store = await open({
      redis: `redis://127.0.0.1:${'ports' in server ? server.ports[1] : server.port}`,
    });
    const close = () => store.close().then(() => server[Symbol.asyncDispose]());
    return { strings: store, buffers: store.bytes, close };
  });

describe.skipIf(redisVersion('redis-server-8') === undefined)('Redis 8', () => {
  describeRedis8(subjectOn(() => startRedis([], undefined, 'redis-server-8')));
});

for (const { name, program, start, skipped } of SERVERS) {
  describe.skipIf(redisVersion(program) === undefined)(name, () => {
    beforeEach(({ task, skip }) => {
      for (const [reason, names] of Object.entries({ ...ON_EVERY_SERVER, ...skipped })) {
        const suite = task.suite?.name ?? '';
        skip(names.includes(suite) || names.includes(`${suite}: ${task.name}`), reason);
      }
    });
    const subject = subjectOn(start);
    describeCommands(subject);
    describeBlocking(subject);
  });
}

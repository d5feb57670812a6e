/** The port has its own thread, and shares the sessions of the application. */
import { execFileSync } from 'node:child_process';
import { open } from 'holdfast';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';

/** Prints the replies of each port. */
const CLIENT = `
  for (const port of process.argv.slice(1)) {
    const socket = require('node:net').connect(Number(port), '127.0.0.1');
    socket.write('HELLO 2\\nINFO\\nRPUSH q x\\nBLPOP q 0\\nSET k served\\nGET k\\nQUIT\\n');
    socket.pipe(process.stdout);
  }`;
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.open({ shards: 2, resp: { port: 0 } });
});

afterAll(() => cluster[Symbol.asyncDispose]());

test("the port replies while the application's thread is blocked", async () => {
  await using memory = await open({ resp: { port: 0 } });
  const ports = [memory, ...cluster.stores].map((store) => String(store.respAddress?.port));
  const replies = execFileSync(process.execPath, ['-e', CLIENT, ...ports], {
    encoding: 'utf8',
    timeout: 10_000,
  });
  expect(replies.match(/served/g)).toHaveLength(4);
  expect(replies).not.toMatch(/^-/m);
});

test('the application and the port each receive their own replies, also across a change of the leader', async () => {
  const leader = await cluster.leader();
  const [store = leader] = await cluster.followers();
  const redis = new Redis({ ...store.respAddress });
  onTestFinished(() => redis.disconnect());
  let isStopped = false;
  const count = async (client: Pick<typeof store, 'incrby' | 'get'> | Redis, step: number): Promise<void> => {
    for (let sum = 0, round = 0; round < 20 || !isStopped; round++, sum += 3 * step) {
      const replies = await Promise.all([1, 2, 3].map(() => client.incrby(`n${step}`, step)));
      expect(replies).toEqual([1, 2, 3].map((times) => sum + times * step));
      expect(await client.get(`n${step}`)).toBe(String(sum + 3 * step));
    }
  };
  await redis.ping();
  const counters = [1, 2, 3, 4].flatMap((step) => [count(store, step), count(redis, -step)]);
  const stopped = cluster.stop(leader.name).then(() => {
    isStopped = true;
  });
  await Promise.all([...counters, stopped]);
});

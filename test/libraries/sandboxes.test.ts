/** The recipe for BullMQ's sandboxed processors in `docs/guides/light-clients.md`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { expect, onTestFinished, test } from 'vitest';
import { activePidOf } from '../../dist/disk/directory-lock.js';
import { isAlive } from '../support/processes.ts';
import { filesOf, Guide, WAIT } from '../system/deploy/guide.ts';

const WORKERS = 4;
const KINDS = ['thread', 'child'];

/** Runs one job in each kind of sandbox, prints the results, and closes. */
const APP = `
const { once } = require('node:events');
const { Queue, Worker } = require('bullmq');
const { redisOptions } = require('holdfast/ioredis');
const { opening } = require('./redis.cjs');
const connection = redisOptions(opening);
async function runJob(kind) {
  const name = kind + process.pid;
  const queue = new Queue(name, { connection });
  const worker = new Worker(name, __dirname + '/processor.cjs', { connection, useWorkerThreads: kind === 'thread' });
  worker.on('failed', (_, error) => console.log(name, 'failed:', error.message));
  const [[, repeats]] = await Promise.all([once(worker, 'completed'), queue.add(name, { pid: process.pid })]);
  await Promise.all([worker.close(), queue.close()]);
  console.log(name, 'repeated', repeats);
}
Promise.all(${JSON.stringify(KINDS)}.map(runJob)).then(async () => {
  await (await opening).close();
  process.exit();
});
`.trimStart();

/** Counts until the test stops it, and returns how many writes ran twice. */
const PROCESSOR = `
const { setTimeout } = require('node:timers/promises');
const { redis } = require('./redis.cjs');
// BullMQ leaves the children of a killed worker running.
process.on('disconnect', () => process.exit());
module.exports = async ({ name, data }) => {
  for (let sent = 1; ; sent++) {
    const count = await redis.incr(name);
    if (await redis.sismember('stop', data.pid)) return count - sent;
    await setTimeout(50);
  }
};
`.trimStart();

test('sandboxed jobs keep no copy of the data, and continue through a handover and a failover', {
  timeout: 180_000,
}, async () => {
  const guide = new Guide();
  onTestFinished(() => guide[Symbol.asyncDispose](), 60_000);
  await guide.usePm2();
  const files = filesOf('guides/light-clients.md').set('app.cjs', APP).set('processor.cjs', PROCESSOR);
  for (const [name, text] of files) writeFileSync(join(guide.cwd, name), text);
  await guide.run(`pm2 start app.cjs --instances ${WORKERS} --no-autorestart`);
  const pids = new Set((await guide.run('pm2 pid app')).trim().split('\n').map(Number));
  const dir = join(guide.cwd, 'data');
  await using store = await open({ connect: join(dir, 'redis.sock'), timeoutMs: WAIT.timeout });

  const jobsOf = (pid: number) => KINDS.map((kind) => kind + pid);
  const allJobsAdvance = async () => {
    for (const name of [...pids].flatMap(jobsOf)) {
      const before = await store.get(name);
      await expect.poll(() => store.get(name), { ...WAIT, message: name }).not.toBe(before);
    }
  };
  const exited = async (pid: number) => {
    await expect.poll(() => isAlive(pid), WAIT).toBe(false);
    pids.delete(pid);
  };
  const finish = async (pid: number, repeats: string) => {
    await store.sadd('stop', String(pid));
    await exited(pid);
    for (const name of jobsOf(pid))
      await expect.poll(() => guide.pm2Output('out')).toMatch(new RegExp(`${name} repeated ${repeats}\n`));
  };

  await allJobsAdvance();
  const withData = async () => new Set((await store.status()).peers[0]?.processes?.map(({ pid }) => pid));
  await expect.poll(withData, WAIT).toEqual(pids);
  // The jobs of the second active process have run through the first handover.
  for (let handovers = 0; handovers < 2; handovers++) {
    await finish(activePidOf(dir), '0');
    await allJobsAdvance();
  }
  const killed = activePidOf(dir);
  process.kill(killed, 'SIGKILL');
  await exited(killed);
  await allJobsAdvance();
  await finish(activePidOf(dir), '[01]');
});

test('an ordinary worker thread, as in a test runner, is not taken for a sandbox', async () => {
  await using guide = new Guide();
  const thread = `require('./redis.cjs').redis.ping().then(console.log).then(() => process.exit());`;
  const files = filesOf('guides/light-clients.md').set('thread.cjs', thread);
  for (const [name, text] of files) writeFileSync(join(guide.cwd, name), text);
  await guide.run(`node --eval "new worker_threads.Worker('./thread.cjs')" # prints PONG`);
});

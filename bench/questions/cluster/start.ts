/** The question about the time until a new process can use its data. */
import { execFile, spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { freePort } from '../../../test/support/ports.js';
import { kill } from '../../../test/support/program.js';
import { until } from '../../../test/support/until.js';
import { expectEqual } from '../../applications/application.js';
import { fill, valueFor } from '../../applications/data.js';
import { holdfastVersion } from '../../harness/machine.js';
import type { Question } from '../../harness/question.js';
import type { Size, System } from '../../harness/result.js';
import type { Entry } from '../../systems/clients/client.js';
import { serverOf } from '../../systems/redis-server.js';
import { bars, cost } from './figures.js';

const CHECKOUT = fileURLToPath(new URL('../../..', import.meta.url));
const KEYS = 1_000;
const SAMPLES: Readonly<Record<Size, number>> = { tiny: 1, quick: 2, default: 5, full: 10 };
const ACKNOWLEDGED = 'synced to the disk of one machine';

/** The times of one start. */
interface Start {
  readonly importMs: number;
  readonly openMs: number;
  /** The number of keys that it has found. */
  readonly keys: number;
}

/** Both programs run in a new process without a loader of TypeScript, and print their part of a {@link Start}. */
const START_HOLDFAST = `
  const startMs = performance.now();
  const { open } = await import('holdfast');
  const importedMs = performance.now();
  const store = await open({ dir: process.argv[1] });
  const keys = await store.dbsize();
  console.log(JSON.stringify({ importMs: importedMs - startMs, openMs: performance.now() - importedMs, keys }));
  await store.close();`;
const IMPORT_IOREDIS = `
  const startMs = performance.now();
  await import('ioredis');
  console.log(JSON.stringify({ importMs: performance.now() - startMs }));`;

async function runProgram<Printed>(program: string, ...args: string[]): Promise<Printed> {
  const flags = ['--input-type=module', '--eval', program, ...args];
  return JSON.parse((await promisify(execFile)(process.execPath, flags, { cwd: CHECKOUT })).stdout);
}

const entryOf = (at: number): Entry => [`item:${at}`, valueFor(`item:${at}`, 100)];

/** Writes the keys to a log in `dir`. Returns a function that measures a start with this log. */
async function prepareHoldfast(dir: string): Promise<() => Promise<Start>> {
  // The process of each question loads this file, and only this question needs the package itself.
  const { open } = await import('holdfast');
  await using store = await open({ dir });
  await fill(KEYS, entryOf, (entries) => Promise.all(entries.map((entry) => store.set(...entry))));
  return () => runProgram(START_HOLDFAST, dir);
}

/** Starts a server on the append-only file in `dir`, and calls `use` as soon as it serves the data. */
async function withServer<T>(
  program: string,
  dir: string,
  use: (redis: Redis, openMs: number) => Promise<T>,
) {
  const port = await freePort();
  const settings = ['--dir', dir, '--save', '', '--appendonly', 'yes', '--appendfsync', 'always'];
  const redis = new Redis({
    port,
    retryStrategy: () => 1,
    enableReadyCheck: false,
    enableOfflineQueue: false,
  });
  redis.on('error', () => {}); // The server does not listen yet.
  const startMs = performance.now();
  const server = spawn(program, ['--bind', '127.0.0.1', '--port', String(port), ...settings], {
    stdio: 'ignore',
  });
  try {
    const serves = () => redis.exists('any').then(Number.isInteger, () => false);
    await until('redis-server has loaded its data', serves, 1);
    return await use(redis, performance.now() - startMs);
  } finally {
    redis.disconnect();
    await kill(server);
  }
}

/** Like {@link prepareHoldfast}, for a server and its client. */
async function prepareRedis(program: string, dir: string): Promise<() => Promise<Start>> {
  await withServer(program, dir, (redis) =>
    fill(KEYS, entryOf, (entries) => Promise.all(entries.map((entry) => redis.set(...entry)))),
  );
  return async () => ({
    ...(await runProgram<Pick<Start, 'importMs'>>(IMPORT_IOREDIS)),
    ...(await withServer(program, dir, async (redis, openMs) => ({ openMs, keys: await redis.dbsize() }))),
  });
}

/** The time to import the package and to open a store with a log. */
export const start: Question = {
  id: 'start',
  title: 'How much time does the store add to the start of my process?',
  method:
    'A new process imports the package, opens a store without peers on a log of 1,000 writes, and reads from it. For ' +
    'Redis, a new process imports ioredis, and redis-server starts on an append-only file with the same writes.',
  seconds: { quick: 3, default: 7, full: 10 },
  async run(context) {
    const add = bars(context, { id: 'time', title: 'Time to start', quantity: cost('time', 'ms') });
    const measure = (system: System, prepare: (dir: string) => Promise<() => Promise<Start>>) =>
      context.attempt(system.name, async () => {
        context.progress(system.name);
        const startOnce = await prepare(mkdtempSync(join(context.scratch, 'data-')));
        for (let sample = 0; sample < SAMPLES[context.size]; sample++) {
          const { importMs, openMs, keys } = await startOnce();
          expectEqual('the number of keys after the start', keys, KEYS);
          add(system, 'import', importMs);
          add(system, 'open with a log, until the first read', openMs);
        }
      });
    const setup = 'a store with dir and without peers';
    await measure(
      {
        name: 'holdfast, one process with a log',
        version: holdfastVersion(),
        setup,
        acknowledged: ACKNOWLEDGED,
      },
      prepareHoldfast,
    );
    const server = serverOf('Redis');
    if (server === undefined) return context.missing('Redis', 'install redis-server on the PATH');
    const redis = { name: 'Redis, one server with a log', setup: 'appendfsync always; ioredis' };
    await measure({ ...redis, version: server.version, acknowledged: ACKNOWLEDGED }, (dir) =>
      prepareRedis(server.path, dir),
    );
  },
};

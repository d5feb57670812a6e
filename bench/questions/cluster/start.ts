/** Benchmarks startup: how long it takes before a new process can use its data. */
import { execFile, spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { freePort } from '../../../test/support/ports.ts';
import { kill } from '../../../test/support/program.ts';
import { until } from '../../../test/support/until.ts';
import { expectEqual } from '../../applications/application.ts';
import { fill, valueFor } from '../../applications/data.ts';
import type { Question } from '../../harness/question.ts';
import type { Size } from '../../harness/result.ts';
import type { Entry } from '../../systems/clients/client.ts';
import type { Contender } from '../../systems/contender.ts';
import { CONTENDERS } from '../../systems/index.ts';
import { serverOf } from '../../systems/redis-server.ts';
import { nameOf } from './contenders.ts';
import { bars, cost } from './figures.ts';

const CHECKOUT = fileURLToPath(new URL('../../..', import.meta.url));
const KEYS = 1_000;
const SAMPLES: Readonly<Record<Size, number>> = { tiny: 1, quick: 2, default: 5, full: 10 };

/** The timings of one startup. */
interface Start {
  readonly importMs?: number;
  readonly openMs: number;
  /** The number of keys found after startup. */
  readonly keys: number;
}

/** A store whose start is measured. */
interface Starter {
  readonly contender: Contender;
  /** Writes the keys to a log in `dir`. */
  fill(dir: string): Promise<void>;
  start(dir: string): Promise<Start>;
  /** Measures the import of the client, if `start` does not. */
  importMs?(): Promise<number>;
}

/** Both scripts run in a fresh process, and print their fields of a {@link Start}. */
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

const HOLDFAST: Starter = {
  contender: CONTENDERS.singleHoldfastOnDisk,
  async fill(dir) {
    // Import lazily: every question's process loads this file, but only this question needs the package.
    const { open } = await import('holdfast');
    await using store = await open({ dir });
    await fill(KEYS, entryOf, (entries) => Promise.all(entries.map((entry) => store.set(...entry))));
  },
  start: (dir) => runProgram(START_HOLDFAST, dir),
};

/** Starts a server on the append-only file in `dir`, and calls `use` as soon as it serves the data. */
async function withServer<T>(dir: string, use: (redis: Redis, openMs: number) => Promise<T>) {
  const port = await freePort();
  const program = serverOf('Redis')?.path ?? '';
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

const REDIS: Starter = {
  contender: CONTENDERS.singleRedisOnDisk,
  fill: (dir) =>
    withServer(dir, (redis) =>
      fill(KEYS, entryOf, (entries) => Promise.all(entries.map((entry) => redis.set(...entry)))),
    ),
  start: (dir) => withServer(dir, async (redis, openMs) => ({ openMs, keys: await redis.dbsize() })),
  importMs: async () => (await runProgram<{ importMs: number }>(IMPORT_IOREDIS)).importMs,
};

/** The time to import the package and to open a store. */
export const start: Question = {
  id: 'start',
  title: 'How much does the store add to my startup time?',
  method:
    'A fresh process imports the package, opens a store with no peers, and makes one read. The store is either empty or was ' +
    'closed with 1,000 writes in its log. For Redis, a fresh process imports ioredis, and redis-server starts with the same ' +
    'data.',
  seconds: { quick: 4, default: 10, full: 16 },
  async run(context) {
    const add = bars(context, {
      id: 'time',
      title: 'Startup time',
      quantity: cost('time', 'ms'),
      summarize: true,
    });
    const newDirectory = () => mkdtempSync(join(context.scratch, 'data-'));
    const measure = async (starter: Starter): Promise<void> => {
      const system = starter.contender.describe(1);
      const filled = newDirectory();
      await starter.fill(filled);
      for (let sample = 0; sample < SAMPLES[context.size]; sample++) {
        const { importMs, openMs, keys } = await starter.start(filled);
        expectEqual('the key count after startup', keys, KEYS);
        add(system, 'import', importMs ?? (await starter.importMs?.()) ?? Number.NaN);
        add(system, 'open to first read, existing log', openMs);
        add(system, 'open to first read, empty directory', (await starter.start(newDirectory())).openMs);
      }
    };
    for (const starter of [HOLDFAST, REDIS]) {
      const [name, reason] = [nameOf(starter.contender), starter.contender.unavailable()];
      context.progress(name);
      if (reason === undefined) await context.attempt(name, () => measure(starter));
      else context.missing(name, reason);
    }
  },
};

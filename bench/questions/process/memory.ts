/** Benchmarks memory usage per key. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import type { Script } from '../../../test/support/script.ts';
import type { Question } from '../../harness/question.ts';
import {
  availableServers,
  availableStores,
  counted,
  Samples,
  type Server,
  withServer,
  withStore,
} from './measuring.ts';
import type { StoreFunctions } from './store-process.ts';
import { SYSTEMS } from './systems.ts';

const PLANS = {
  tiny: { keys: 1_000, shapes: ['records'], rounds: 1 },
  quick: { keys: 500_000, shapes: ['strings'], rounds: 1 },
  default: { keys: 1_000_000, shapes: ['strings', 'records'], rounds: 1 },
  full: { keys: 1_000_000, shapes: ['strings', 'records'], rounds: 1 },
} as const;

/** A growing `Map` makes V8 expand its young generation by about 30 MB. Keep that out of the per-key cost. */
const SMALL_YOUNG_GENERATION = '--max-semi-space-size=2';

const GROUPS = { strings: '100-byte string', records: 'record with five 20-byte fields' };

async function residentBytes(client: Redis): Promise<number> {
  return Number(/^used_memory_rss:(\d+)/m.exec(await client.info('memory'))?.[1]);
}

/** Returns how much more memory a server has with the file than without it. */
async function serverBytes(server: Server, path: string, keys: number): Promise<number> {
  const settled = async (client: Redis, expected: number) => {
    const found = await client.dbsize();
    if (found !== expected) throw new Error(`the server has ${found} keys instead of ${expected}`);
    // The server samples its resident memory ten times a second.
    await new Promise((resolve) => setTimeout(resolve, 250));
    return residentBytes(client);
  };
  const empty = await withServer(server, `${path}.absent`, (client) => settled(client, 0));
  return (await withServer(server, path, (client) => settled(client, keys))) - empty;
}

/** Compares the resident memory with `Map`, lru-cache, lmdb, Redis and Valkey. */
export const memory: Question = {
  id: 'memory',
  title: 'How much memory does my data need?',
  method:
    'The result is the increase in resident memory from an empty store to a full one, divided by the key count. Node.js ' +
    'runs the garbage collector before both readings. Redis and Valkey load the same data from an RDB file.',
  seconds: { quick: 10, default: 35, full: 45 },
  async run(context) {
    const { keys, shapes, rounds } = PLANS[context.size];
    const names = await availableStores(context, ['keyspace', 'map', 'lruCache', 'lmdb']);
    const servers = availableServers(context);
    const path = join(context.scratch, 'dump.rdb');
    const turns = Array.from({ length: rounds }, () => shapes).flat();
    const samples = new Samples();
    const show = () =>
      context.show({
        kind: 'bars',
        id: 'per-key',
        title: `Memory per key with ${counted(keys)} keys`,
        note:
          'The key and value account for about 114 bytes. In a cluster, every peer or replica keeps a copy. For lmdb, this is its ' +
          'memory-mapped file, which the OS can page out.',
        quantity: { name: 'resident memory per key', unit: 'bytes', better: 'lower' },
        rows: samples.rows,
      });
    for (const [turn, shape] of turns.entries()) {
      await rm(path, { force: true });
      for (const name of names) {
        const system = SYSTEMS[name];
        context.progress(`${system.name}, ${shape}`, turn / turns.length);
        const measure = async (store: Script<StoreFunctions>) => {
          const empty = await store.call('open', true);
          await store.call('fill', shape, keys);
          samples.add(system, GROUPS[shape], ((await store.call('residentBytes')) - empty) / keys);
          if (name === 'keyspace') await store.call('save', path);
        };
        await withStore(context, name, keys, measure, [SMALL_YOUNG_GENERATION]);
        show();
      }
      for (const server of servers) {
        context.progress(`${server.system.name}, ${shape}`);
        const bytes = await context.attempt(server.system.name, () => serverBytes(server, path, keys));
        if (bytes !== undefined) samples.add(server.system, GROUPS[shape], bytes / keys);
        show();
      }
    }
  },
};

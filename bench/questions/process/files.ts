/** The time to save all data to a file, and to load it. */
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Context, Question } from '../../harness/question.ts';
import { availableServers, counted, Samples, type Server, withServer, withStore } from './measuring.ts';
import { SYSTEMS } from './systems.ts';

const PLANS = {
  tiny: { keys: 1_000, rounds: 1 },
  quick: { keys: 250_000, rounds: 1 },
  default: { keys: 1_000_000, rounds: 3 },
  full: { keys: 1_000_000, rounds: 3 },
};

/** The measurements of one run. */
class Files {
  readonly #context: Context;
  readonly #keys: number;
  readonly #durations = new Samples();
  readonly #blocked = new Samples();

  constructor(context: Context, keys: number) {
    this.#context = context;
    this.#keys = keys;
  }

  /** Saves in one process and loads in another, as after a restart. */
  async measureStore(name: 'keyspace' | 'map', path: string): Promise<void> {
    const add = (group: string, { ms, blockedMs }: { ms: number; blockedMs: number }) => {
      this.#durations.add(SYSTEMS[name], group, ms);
      this.#blocked.add(SYSTEMS[name], group, blockedMs);
      this.#show();
    };
    await rm(path, { force: true });
    await withStore(this.#context, name, this.#keys, async (store) => {
      await store.call('open', false);
      await store.call('fill', 'strings', this.#keys);
      add('save', await store.call('save', path));
    });
    await withStore(this.#context, name, this.#keys, async (store) => {
      await store.call('open', false);
      add('load', await store.call('load', path, this.#keys));
    });
  }

  /** The load time comes from the server log, so it excludes process startup. */
  async measureServer(server: Server, path: string): Promise<void> {
    await withServer(server, path, async (client, log) => {
      const found = await client.dbsize();
      if (found !== this.#keys) throw new Error(`the server loaded ${found} keys instead of ${this.#keys}`);
      const loadSeconds = Number(/DB loaded from disk: ([\d.]+) seconds/.exec(log)?.[1]);
      // Move the old file aside so that deleting it isn't timed. The other stores also write a new file.
      const original = `${path}.original`;
      await rename(path, original);
      try {
        const startMs = performance.now();
        await client.save();
        this.#durations.add(server.system, 'save', performance.now() - startMs);
        this.#durations.add(server.system, 'load', loadSeconds * 1_000);
      } finally {
        // Put the original back, because the next server might not support this server's RDB version.
        await rename(original, path);
      }
    });
    this.#show();
  }

  #show(): void {
    this.#context.show({
      kind: 'bars',
      id: 'time',
      title: `Time to save and load ${counted(this.#keys)} strings`,
      note: 'holdfast uses all cores; the others use one. lmdb is omitted because its data always lives in its file.',
      quantity: { name: 'duration', unit: 'ms', better: 'lower' },
      rows: this.#durations.rows,
    });
    this.#context.show({
      kind: 'bars',
      id: 'blocked',
      title: 'Longest event-loop stall during a save or load',
      note: 'Redis and Valkey are omitted because they run in separate processes.',
      quantity: { name: 'longest stall', unit: 'ms', better: 'lower' },
      rows: this.#blocked.rows,
    });
  }
}

/** Compares RDB files with those of Redis and Valkey, and with a serialized `Map`. */
export const files: Question = {
  id: 'files',
  title: 'How long does it take to save and load my data?',
  method:
    'Each store saves random 100-byte strings to a file and fsyncs it. A fresh process then loads the file from the page ' +
    "cache. Redis and Valkey load holdfast's RDB file and write their own with SAVE.",
  seconds: { quick: 5, default: 40, full: 40 },
  async run(context) {
    const { keys, rounds } = PLANS[context.size];
    const servers = availableServers(context);
    const rdb = join(context.scratch, 'dump.rdb');
    const measurements = new Files(context, keys);
    for (let round = 0; round < rounds; round++) {
      context.progress(`round ${round + 1} of ${rounds}`, round / rounds);
      await measurements.measureStore('keyspace', rdb);
      await measurements.measureStore('map', join(context.scratch, 'map.bin'));
      for (const server of servers)
        await context.attempt(server.system.name, () => measurements.measureServer(server, rdb));
    }
  },
};

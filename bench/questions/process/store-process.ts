/** A process with one store, which a question controls. Its arguments are the name, the capacity and a directory. */
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { serve } from '../../../test/support/script.ts';
import { LoopWatch, longestDelayMs } from '../../harness/loop-watch.ts';
import { check, keyAt, valueAt } from './data.ts';
import { BLOCK, fill, type Operation, type Shape, time } from './operations.ts';
import { type LocalStore, STORES, type StoreName } from './stores.ts';

/** After a GC, V8 releases freed pages to the OS in the background. */
const RELEASE_MS = 100;

const [name, capacity, directory = ''] = process.argv.slice(2);
const driver = STORES[name as StoreName];
let store: LocalStore;
/** The keys below this index exist. */
let filled = 0;

const newDirectory = (): string => mkdtempSync(join(directory, 'data-'));

async function residentBytes(): Promise<number> {
  for (let round = 0; round < 2; round++) {
    globalThis.gc?.();
    await sleep(RELEASE_MS);
  }
  return process.memoryUsage.rss();
}

/** Returns the duration of `work`, and the longest time in which it kept the event loop from running. */
async function watched(work: () => unknown): Promise<{ ms: number; blockedMs: number }> {
  const watch = new LoopWatch();
  const startMs = performance.now();
  await work();
  const ms = performance.now() - startMs;
  return { ms, blockedMs: longestDelayMs(await watch.stop()) };
}

/** Adds keys at a fixed rate. A block that is late does not wait, but the event loop runs between any two blocks. */
async function grow(keys: number, perSecond: number): Promise<void> {
  const [startMs, first] = [performance.now(), filled];
  while (filled < keys) {
    const to = Math.min(keys, filled + BLOCK / 10);
    await fill(store, 'strings', filled, to);
    filled = to;
    const earlyMs = startMs + (1_000 * (filled - first)) / perSecond - performance.now();
    await (earlyMs > 0 ? sleep(earlyMs) : new Promise(setImmediate));
  }
}

const functions = {
  /** Opens a new store, and returns the resident memory from before it reserved space for `capacity` keys. */
  async open(measuresMemory: boolean): Promise<number> {
    // Open a small store first to load the library's code, which would otherwise count as key memory.
    if (measuresMemory) await fill(await driver.open(BLOCK, newDirectory()), 'strings', 0, BLOCK);
    const bytes = measuresMemory ? await residentBytes() : 0;
    store = await driver.open(Number(capacity), newDirectory());
    return bytes;
  },
  async fill(shape: Shape, keys: number): Promise<void> {
    await fill(store, shape, 0, keys);
    filled = keys;
  },
  time: (operation: Operation, calls: number) => time(store, operation, filled, calls),
  residentBytes,
  save: (path: string) => watched(() => store.save?.(path)),
  async load(path: string, keys: number) {
    const times = await watched(() => store.load?.(path));
    check(await store.get(keyAt(keys - 1)), keys - 1);
    return times;
  },
  /** Starts an HTTP server and returns its port. `GET /N` reads a session and replaces it, as a login check does. */
  async listen(): Promise<number> {
    const server = createServer((request, response) => {
      const index = Number(request.url?.slice(1)) % filled;
      const session = store.get(keyAt(index)) as string;
      check(session, index);
      store.set(keyAt(index), valueAt(index));
      response.end(session);
    });
    server.keepAliveTimeout = 0;
    await once(server.listen({ port: 0, host: '127.0.0.1', backlog: 4_096 }), 'listening');
    return (server.address() as AddressInfo).port;
  },
  /** Watches the event loop while the store grows to `keys`, and for `seconds` after that. */
  async growAndServe(keys: number, perSecond: number, seconds: number) {
    const watch = new LoopWatch();
    const startMs = performance.now();
    await grow(keys, perSecond);
    const fullAtSeconds = (performance.now() - startMs) / 1_000;
    await sleep(seconds * 1_000);
    return { ...(await watch.stop()), fullAtSeconds };
  },
};

/** What a question can call in this process. */
export type StoreFunctions = typeof functions;

serve(functions);

/** A worker for the `shared-directory` question. Its argument is the data directory. */
import { randomBytes } from 'node:crypto';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { open, type Store } from 'holdfast';
import { serve } from '../../../test/support/script.ts';
import { fill } from '../../applications/data.ts';

/** Read only the first keys, so that the working set fits the CPU cache equally well in every process. */
const READ_KEYS = 1_000;
const WRITE_EVERY_MS = 2;

let store: Store;
let hasLock = true;
let writing: { isStopped: boolean; longestMs: Promise<number> } | undefined;

/** Returns the longest time between two acknowledged writes. A failed write rejects. */
async function write(isStopped: () => boolean): Promise<number> {
  let longestMs = 0;
  for (let lastMs = performance.now(); !isStopped(); await sleep(WRITE_EVERY_MS)) {
    await store.incr('writes');
    longestMs = Math.max(longestMs, performance.now() - lastMs);
    lastMs = performance.now();
  }
  return longestMs;
}

const functions = {
  async open(): Promise<void> {
    const directory = (event: { hasLock: boolean }) => {
      hasLock = event.hasLock;
    };
    store = await open({ dir: process.argv[2], openTimeoutMs: 600_000, on: { directory } });
  },
  hasLock: () => hasLock,
  /** Uses random values so that snapshots can't be compressed. */
  fill: (keys: number, valueBytes: number) =>
    fill(
      keys,
      (at) => [`item:${at}`, randomBytes(valueBytes / 2).toString('hex')],
      (entries) => Promise.all(entries.map((entry) => store.set(...entry))),
    ),
  /** Returns the number of sequential linearizable reads per second. */
  async read(durationMs: number): Promise<number> {
    const keys = Array.from({ length: READ_KEYS }, (_, at) => `item:${at}`);
    const startMs = performance.now();
    let reads = 0;
    for (; performance.now() - startMs < durationMs; await nextTurn()) {
      for (const key of keys) if ((await store.get(key)) === null) throw new Error(`${key} is missing`);
      reads += keys.length;
    }
    return (1_000 * reads) / (performance.now() - startMs);
  },
  startWriting(): void {
    const state = { isStopped: false };
    writing = Object.assign(state, { longestMs: write(() => state.isStopped) });
  },
  stopWriting(): Promise<number> {
    if (writing === undefined) throw new Error('the process is not writing');
    writing.isStopped = true;
    return writing.longestMs;
  },
};

/** What the question can call. */
export type WorkerFunctions = typeof functions;

serve(functions);

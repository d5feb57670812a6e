/** An application with a large store and a console. It records the delays of its event loop. */
import { open, type Store } from 'holdfast';
import { serveConsole } from 'holdfast/console';
import { serve } from '../../../test/support/script.ts';
import { fill } from '../../applications/data.ts';
import { LoopWatch, longestDelayMs } from '../../harness/loop-watch.ts';
import type { Entry } from '../../systems/clients/client.ts';
import { valueAt } from '../process/data.ts';
import { keyAt, LARGE_KEYS, type Sizes } from './data.ts';

const ELEMENT_BYTES = 100;

let watch: LoopWatch | undefined;

async function addLargeValues(store: Store, bytes: number): Promise<void> {
  await store.set(LARGE_KEYS.string, Buffer.alloc(bytes, valueAt(0)));
  const elementAt = (at: number): Entry => [`field:${at}`, valueAt(at)];
  await fill(bytes / ELEMENT_BYTES, elementAt, (entries) =>
    store.hset(LARGE_KEYS.hash, Object.fromEntries(entries)),
  );
}

const functions = {
  /** Fills a store in memory, and returns the address of its console. */
  async open({ keys, valueBytes }: Sizes): Promise<string> {
    const store = await open();
    const entryAt = (at: number): Entry => [keyAt(at), valueAt(at)];
    await fill(keys, entryAt, (entries) => store.mset(Object.fromEntries(entries)));
    await addLargeValues(store, valueBytes);
    // Collect now, or garbage from filling the store would show up as a delay caused by the console.
    globalThis.gc?.();
    return (await serveConsole(store)).url;
  },
  watch(): void {
    watch = new LoopWatch();
  },
  /** Returns the longest time between two ticks since `watch`, in milliseconds. */
  async longestDelay(): Promise<number> {
    return longestDelayMs(await (watch as LoopWatch).stop());
  },
};

/** What the question can call in this process. */
export type ApplicationFunctions = typeof functions;

serve(functions);

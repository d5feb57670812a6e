import { getHeapStatistics } from 'node:v8';
import { resourceLimits } from 'node:worker_threads';
import { numberOfFlag } from './node-flags.ts';

const MIB = 1024 * 1024;
/** The largest young generation that V8 chooses by itself. Only a worker thread can ask for the actual size. */
const YOUNG_MIB_MAX = 96;
/** V8 gives the young generation three semi-spaces, whose size it rounds up to a power of two. */
const SEMI_SPACES = 3;

/**
 * Returns how much of this thread's heap is for objects that outlive a few collections. Derive limits from this size. V8
 * only reports `heap_size_limit`, which includes the young generation, and that can be the larger part of a small heap.
 */
export function oldGenerationBytes(): number {
  const { heap_size_limit: heapBytes } = getHeapStatistics();
  if (process.versions.bun !== undefined) return heapBytes;
  const givenMib = numberOfFlag('--max-old-space-size');
  // A flag that exceeds the heap has had no effect: the application has set `NODE_OPTIONS` after its start, as dotenv does.
  const isApplied = givenMib !== undefined && givenMib * MIB < heapBytes;
  if (isApplied && numberOfFlag('--max-old-space-size-percentage') === undefined) return givenMib * MIB;
  // With little memory, V8 chooses a smaller young generation than `youngMib` may assume.
  return Math.max(heapBytes - youngMib() * MIB, heapBytes / 8);
}

function youngMib(): number {
  const semiSpaceMib = numberOfFlag('--max-semi-space-size');
  if (semiSpaceMib !== undefined) return SEMI_SPACES * 2 ** Math.ceil(Math.log2(semiSpaceMib));
  return resourceLimits.maxYoungGenerationSizeMb ?? YOUNG_MIB_MAX;
}

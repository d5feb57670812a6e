/** Leaves processes very little processor time, as an overloaded host does (Linux). */
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { availableParallelism, constants, setPriority } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';

/**
 * Sets all threads of `pids` to the lowest priority, and keeps the processors busy for `seconds`. Each of these
 * threads then gets about 1.5 % of a processor. Unlike a pause of a process, this delays its threads at different
 * times. The priority stays low, because only root may raise it.
 */
export async function starve(pids: readonly number[], seconds: number, signal: AbortSignal): Promise<void> {
  const rivals = Array.from(
    { length: availableParallelism() },
    () => new Worker('for (;;);', { eval: true, execArgv: [] }),
  );
  try {
    await Promise.all(rivals.map((rival) => once(rival, 'online')));
    for (const thread of pids.flatMap((pid) => readdirSync(`/proc/${pid}/task`))) lower(Number(thread));
    await sleep(seconds * 1_000, undefined, { signal });
  } finally {
    await Promise.all(rivals.map((rival) => rival.terminate()));
  }
}

function lower(thread: number): void {
  try {
    setPriority(thread, constants.priority.PRIORITY_LOW);
  } catch (error) {
    // The thread has ended since it was listed.
    if ((error as { info?: { code?: string } }).info?.code !== 'ESRCH') throw error;
  }
}

/** Counts the wake-ups of the cron thread. All keyspaces of a process share it, so no other test may be in this file. */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'holdfast';
import { expect, test, vi } from 'vitest';

function countWakeUps(): number {
  const statuses = readdirSync('/proc/self/task').map((id) => `/proc/self/task/${id}/status`);
  const cron = statuses
    .map((path) => readFileSync(path, 'utf8'))
    .find((text) => text.includes('holdfast-cron'));
  return Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(cron ?? '')?.[1]);
}

async function wakeUpsWithin(ms: number): Promise<number> {
  const before = countWakeUps();
  await sleep(ms);
  return countWakeUps() - before;
}

test.runIf(process.platform === 'linux')('the cron thread sleeps until the next write', async () => {
  await using store = await open();
  await store.set('later', 'v', { ex: 1_000 });
  await vi.waitFor(async () => expect(await wakeUpsWithin(500)).toBe(0), { timeout: 10_000, interval: 1 });
  await store.pexpire('later', 50);
  expect(await wakeUpsWithin(1_000)).toBeGreaterThan(3);
  expect(await store.dbsize()).toBe(0);
});

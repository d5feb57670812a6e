/** Waiting for a condition. */
import { setTimeout as sleep } from 'node:timers/promises';

const TIMEOUT_MS = 30_000;
const POLL_MS = 20;

/** Polls until `probe` returns true. `what` completes the message "waited 30 s until ...". */
export async function until(what: string, probe: () => Promise<boolean>, pollMs = POLL_MS): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  while (!(await probe())) {
    if (performance.now() > deadlineMs)
      throw new Error(`waited ${TIMEOUT_MS / 1_000} s in vain until ${what}`);
    await sleep(pollMs);
  }
}

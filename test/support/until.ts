/** Waiting for a condition. */
import { setTimeout as sleep } from 'node:timers/promises';

const TIMEOUT_MS = 30_000;
const POLL_MS = 20;

/** Polls until `probe` returns true. `what` completes the message "waited 30 s until ...". */
export async function until(
  what: string,
  probe: () => Promise<boolean>,
  pollMs = POLL_MS,
  timeoutMs = TIMEOUT_MS,
): Promise<void> {
  // A client that retries without a limit may never settle a probe. That must fail one system, not the whole question.
  let timer: NodeJS.Timeout | undefined;
  const expiry = new Promise<never>((_, reject) => {
    const error = new Error(`waited ${timeoutMs / 1_000} s in vain until ${what}`);
    timer = setTimeout(reject, timeoutMs, error);
  });
  try {
    while (!(await Promise.race([expiry, probe()]))) await Promise.race([expiry, sleep(pollMs)]);
  } finally {
    clearTimeout(timer);
  }
}

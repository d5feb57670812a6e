import { until } from '../../support/until.ts';

/** Kubernetes acts within seconds, so faster polling would only take CPU time from the pods. */
const POLL_MS = 500;

/** Waits until `isMet` returns true. `what` completes the message "waited 30 s in vain until ...". */
export function waitUntil(
  what: string,
  seconds: number,
  isMet: () => boolean | Promise<boolean>,
): Promise<void> {
  return until(what, async () => isMet(), POLL_MS, seconds * 1_000);
}

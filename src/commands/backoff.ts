/** The pause before another attempt. */
import { sleep } from '../timers.js';

/** Short, because a waiting call notices `close()` and its signal only after the pause. */
const PAUSE_MS_MAX = 100;

/** Waits for a random time. Its limit doubles with each failed attempt, so that competitors spread out. */
export function backOff(failures: number, atMostMs = PAUSE_MS_MAX): Promise<void> {
  return sleep(Math.min(Math.random() * Math.min(2 ** failures, PAUSE_MS_MAX), atMostMs));
}

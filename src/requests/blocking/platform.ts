import { setImmediate } from '../../base/timers.ts';
import { realTimers, type TimerSource } from '../../base/wait.ts';
import { native } from '../../native/addon.ts';
import { type WaiterWakeUps, wakeUpSocket } from '../../native/wake-up-socket.ts';

/** What blocked clients need from their thread. The simulator replaces this, and runs the rest unchanged. */
export interface BlockingPlatform extends TimerSource {
  readonly wakeUps: WaiterWakeUps;
  /** The lease clock, which all threads of a process share. */
  now(): number;
  /** Runs `work` after the I/O phase of the current event loop iteration. */
  defer(work: () => void): void;
}

export const threadPlatform: BlockingPlatform = {
  wakeUps: wakeUpSocket,
  now: () => native.boottimeMs(),
  defer: (work) => void setImmediate(work),
  after: realTimers.after,
};

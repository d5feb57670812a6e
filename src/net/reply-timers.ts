import { clearImmediate, clearTimeout, setImmediate, setTimeout } from '../base/timers.ts';
import type { TimerSource } from '../base/wait.ts';
import { native } from '../native/addon.ts';

/** The longest extension that {@link replyTimers} grants after a pause. */
const GRACE_MS_MAX = 1_000;

/**
 * Real timers for a reply from another process. After a breakpoint or a long computation, Node.js runs the overdue timers
 * before it reads its sockets, where the reply may be waiting. The request may even have left only after the pause. So a
 * late timer is extended once by its delay, and every timer lets the event loop poll the sockets before it expires.
 */
export const replyTimers: TimerSource = {
  after(ms, work) {
    const dueMs = native.boottimeMs() + ms;
    let immediate: NodeJS.Immediate | undefined;
    const expire = (): void => {
      immediate = setImmediate(work);
    };
    let timer = setTimeout(() => {
      timer = setTimeout(expire, Math.min(Math.max(native.boottimeMs() - dueMs, 0), GRACE_MS_MAX));
    }, ms);
    return () => {
      clearTimeout(timer);
      clearImmediate(immediate);
    };
  },
};

import { logBug } from '../../base/bugs.ts';
import { everyTick } from '../../base/ticks.ts';
import { queueMicrotask } from '../../base/timers.ts';
import { type NativeHandle, native } from '../../native/addon.ts';
import type { StoreEmitter } from './emitter.ts';

const CHECK_EVERY_MS = 1_000;

/** Never throws, because that would skip the store's `close()`. */
function tryAttach(keyspaces: readonly number[]): NativeHandle<string> | undefined {
  try {
    return native.attach(keyspaces, 'local', false);
  } catch (error) {
    return logBug(error);
  }
}

/**
 * Emits `scriptStopped` for each script that was stopped after a write. The event cannot be derived from the reply: the
 * caller has often timed out by then, and may be on another thread or peer.
 *
 * @param onTick - Shares the timer, so that an idle process wakes up only once.
 * @returns A function that runs `close`, emits the remaining events, and stops watching.
 */
export function watchStoppedScripts(
  keyspaces: readonly number[],
  events: StoreEmitter,
  poll: (check: () => void) => void,
): (close: () => Promise<void>) => Promise<void> {
  const check = (): void => {
    for (const [shard, id] of keyspaces.entries()) {
      // A listener that throws must not interrupt `close()`.
      for (const message of native.takeScriptStops(id))
        queueMicrotask(() => events.emit('scriptStopped', { shard, code: 'SCRIPT_LIMIT', message }));
    }
  };
  const stopTicks = everyTick(CHECK_EVERY_MS, () => poll(check), false);
  return async (close) => {
    // A script can still be stopped while the store closes. The handle keeps the keyspaces until the last check.
    const handle = tryAttach(keyspaces);
    try {
      await close();
    } finally {
      stopTicks();
      try {
        check();
      } catch (error) {
        logBug(error);
      }
      handle?.release();
    }
  };
}

/**
 * Callbacks for abort signals. Each signal gets a single listener, because Node prints a warning above ten.
 */

interface Watch {
  readonly callbacks: Set<() => void>;
  readonly listener: () => void;
}

const watches = new WeakMap<AbortSignal, Watch>();

/** Calls `onAbort` when the signal is aborted, until {@link unwatchAbort} is called. */
export function watchAbort(signal: AbortSignal, onAbort: () => void): void {
  const watch = watches.get(signal);
  if (watch !== undefined) {
    watch.callbacks.add(onAbort);
    return;
  }
  const callbacks = new Set([onAbort]);
  const listener = () => notify(callbacks);
  watches.set(signal, { callbacks, listener });
  signal.addEventListener('abort', listener, { once: true });
}

/**
 * Removes a callback of {@link watchAbort}. The last one also removes the listener, because the signal may
 * live much longer.
 */
export function unwatchAbort(signal: AbortSignal, onAbort: () => void): void {
  const watch = watches.get(signal);
  if (watch === undefined) return;
  watch.callbacks.delete(onAbort);
  if (watch.callbacks.size > 0) return;
  signal.removeEventListener('abort', watch.listener);
  watches.delete(signal);
}

/** Settles as `promise` does, or rejects with the reason of `signal` as soon as that is aborted. */
export function untilAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(signal.reason);
    if (signal.aborted) onAbort();
    else watchAbort(signal, onAbort);
    void promise.then(resolve, reject).finally(() => unwatchAbort(signal, onAbort));
  });
}

function notify(callbacks: ReadonlySet<() => void>): void {
  for (const callback of [...callbacks]) callback();
}

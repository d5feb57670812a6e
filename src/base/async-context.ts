/**
 * A socket, timer, thread or promise keeps the `AsyncLocalStorage` context in which it was created, and passes it on to its
 * callbacks. So a resource that several callers share is created with {@link detached}, and an application's callback that
 * such a resource triggers is bound to its owner with `AsyncResource`.
 */
import { AsyncResource } from 'node:async_hooks';

/** Node.js cannot create an empty context. The closest one is that of the import, which normally precedes all requests. */
const importContext = new AsyncResource('holdfast');

/** Runs `work` outside the caller's async context, so that what it creates neither exposes nor retains a request's data. */
export function detached<T>(work: () => T): T {
  return importContext.runInAsyncScope(work);
}

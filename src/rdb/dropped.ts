/**
 * An application can drop an iterator without finishing it, or a call whose stream never ends. Their `finally` blocks then
 * never run, and Node.js throws an uncaught error when it collects an open `FileHandle`.
 */
import { logBug } from '../base/bugs.ts';

interface Closable {
  close(): unknown;
}

/** The registry keeps each resource alive until it has been closed. */
const registry = new FinalizationRegistry<Closable>((resource) => {
  Promise.try(() => resource.close()).catch(logBug);
});

/**
 * Returns a guard that closes `resource`: on request, or else when the guard is collected. So `resource` must not refer to
 * the guard.
 */
export function closedIfDropped(resource: Closable): { close(): Promise<void> } {
  const guard = {
    async close(): Promise<void> {
      registry.unregister(guard);
      await resource.close();
    },
  };
  registry.register(guard, resource, guard);
  return guard;
}

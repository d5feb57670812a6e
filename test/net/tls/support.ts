import type { Store, StoreEvents } from 'holdfast';
import { afterAll, beforeEach } from 'vitest';
import { has } from '../../support/capabilities.ts';
import { Authority } from '../../support/certificates.ts';
import { temporaryDirectory } from '../../support/cluster.ts';

export const WITHIN = { timeout: 90_000 };

/** Returns a directory for a test file, and two authorities in it. Without OpenSSL, it skips the file's tests. */
export function authorities() {
  const hasOpenssl = has('openssl');
  beforeEach((context) => context.skip(!hasOpenssl));
  const { path: dir, remove } = temporaryDirectory();
  afterAll(remove);
  return { dir, authority: new Authority(dir), other: new Authority(dir) };
}

/** Resolves to the argument of the next event. */
export function next<E extends keyof StoreEvents>(store: Store, event: E): Promise<StoreEvents[E][0]> {
  return new Promise((resolve) => {
    const listener = (...args: StoreEvents[E]): void => {
      store.off(event, listener);
      resolve(args[0]);
    };
    store.on(event, listener);
  });
}

import { setImmediate } from '../../base/timers.ts';
import type { Store } from '../store.ts';

/** Some applications replace the global `Promise` with Bluebird, which cannot be subclassed. */
const NativePromise = (async () => {})().constructor as PromiseConstructor;

/**
 * The promise from `open()` or `openShared()`. It knows whether the application handles a rejection, because `await`,
 * `catch` and `Promise.all` all call the `then` method of a subclass.
 */
export class OpenPromise extends NativePromise<Store> {
  /** The promise that `open()` has returned, from which this one may be derived. */
  #root: OpenPromise = this;
  #isHandled = false;

  static of(opening: Promise<Store>): Promise<Store> {
    return new OpenPromise((resolve, reject) => opening.then(resolve, reject));
  }

  // biome-ignore lint/suspicious/noThenProperty: this class is a promise
  override then<A = Store, B = never>(
    onOpened?: ((store: Store) => A | PromiseLike<A>) | null,
    onFailed?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    if (onFailed) this.#root.#isHandled = true;
    // `opening.then(listen)` handles nothing, but a `catch` on its result does.
    // Catch-all: these are the application's own handlers.
    const derived = super.then(onOpened, onFailed);
    (derived as unknown as OpenPromise).#root = this.#root;
    return derived;
  }

  /** The inherited method passes a rejection handler to `then`, but that handler rethrows. */
  override finally(onSettled?: (() => void) | null): Promise<Store> {
    const wasHandled = this.#root.#isHandled;
    const derived = super.finally(onSettled);
    this.#root.#isHandled = wasHandled;
    return derived;
  }

  /**
   * Like `then`, for a Redis client, which does not handle a failure: it only rejects its commands forever. So unless the
   * application handles it, the error is thrown. An unhandled rejection would not do, because PM2 and error trackers only
   * log those, and keep the process running. A derived promise is the application's own, like any other promise.
   */
  observe(onOpened: (store: Store) => void, onFailed: (reason: unknown) => void): Promise<void> {
    // Catch-all: the Redis client rejects its commands with the error.
    if (this !== this.#root) return this.then(onOpened, onFailed);
    return super.then(onOpened, (error) => {
      onFailed(error);
      setImmediate(() => {
        if (this.#isHandled) return;
        // Several clients can share the promise.
        this.#isHandled = true;
        throw error;
      });
    });
  }
}

import { setImmediate } from '../../base/timers.js';
import type { Store } from '../store.js';

/**
 * The promise from `open()` or `openShared()`. It knows whether the application is waiting for it, because `await`,
 * `catch` and `Promise.all` all call the `then` method of a subclass.
 */
export class OpenPromise extends Promise<Store> {
  /** Derived promises are ordinary ones. */
  static override readonly [Symbol.species] = Promise;
  #isHandled = false;

  static of(opening: Promise<Store>): Promise<Store> {
    return new OpenPromise((resolve, reject) => opening.then(resolve, reject));
  }

  // biome-ignore lint/suspicious/noThenProperty: this class is a promise
  override then<A = Store, B = never>(
    onOpened?: ((store: Store) => A | PromiseLike<A>) | null,
    onFailed?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.#isHandled = true;
    return super.then(onOpened, onFailed);
  }

  /**
   * Like `then`, for a Redis client, which does not handle a failure: it only rejects its commands forever. So unless the
   * application waits too, the error is thrown. An unhandled rejection would not do, because PM2 and error trackers only
   * log those, and keep the process running.
   */
  observe(onOpened: (store: Store) => void, onFailed: (reason: unknown) => void): Promise<void> {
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

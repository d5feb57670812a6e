import { logBug } from '../../base/bugs.ts';

/** The newest result of a question that is repeated, and that may take long. */
export class Latest<T> {
  /** `undefined` before the first reply, and after a failure. */
  value: T | undefined;
  failure: unknown;
  #isPending = false;

  /**
   * Asks again, unless the previous question has no reply yet. In that case it resolves at once, so that a frozen peer
   * neither delays the screen nor collects questions. Never rejects.
   */
  async refresh(ask: () => Promise<T>): Promise<void> {
    if (this.#isPending) return;
    this.#isPending = true;
    try {
      this.value = await ask();
      this.failure = undefined;
    } catch (error) {
      logBug(error);
      this.value = undefined;
      this.failure = error;
    } finally {
      this.#isPending = false;
    }
  }
}

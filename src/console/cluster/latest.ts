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
      [this.value, this.failure] = [await ask(), undefined];
    } catch (error) {
      [this.value, this.failure] = [undefined, error];
    } finally {
      this.#isPending = false;
    }
  }
}

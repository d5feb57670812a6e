/** After this time without an outcome, a process asks the leader whether requests were lost. */
const INQUIRY_MS = 1_000;

/** Decides when to send inquiries. The time between them doubles. */
export class Inquiries {
  #sinceMs = 0;
  #afterMs = INQUIRY_MS;

  /** Called when requests have outcomes, or when all of them were sent to another leader. */
  restart(nowMs: number): void {
    this.#sinceMs = nowMs;
    this.#afterMs = INQUIRY_MS;
  }

  /** Returns whether to send an inquiry now. */
  due(nowMs: number): boolean {
    if (nowMs - this.#sinceMs <= this.#afterMs) return false;
    this.#afterMs *= 2;
    return true;
  }
}

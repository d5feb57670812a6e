/** After this long without a reply, a process retries its pending reads in case they were lost. */
const INQUIRY_MS = 1_000;

/** A retry timer with exponential backoff, for requests that have had no reply. */
export class Inquiries {
  #sinceMs = 0;
  #afterMs = INQUIRY_MS;

  /** Resets the backoff. Called when replies arrive, or when the pending requests are sent afresh. */
  restart(nowMs: number): void {
    this.#sinceMs = nowMs;
    this.#afterMs = INQUIRY_MS;
  }

  /** Returns whether a retry is due, and if so doubles the timeout. */
  due(nowMs: number): boolean {
    if (nowMs - this.#sinceMs <= this.#afterMs) return false;
    this.#afterMs *= 2;
    return true;
  }
}

/** The visitors of the soak test. */
import { visit } from '../../system/deploy/guide.ts';

const REQUESTS_PER_SECOND = 15;

/** Sends requests at a fixed rate, whether or not earlier ones have been answered. Each queues the job with its id. */
export class Traffic implements Disposable {
  readonly acknowledged: number[] = [];
  readonly #inFlight = new Set<Promise<unknown>>();
  readonly #timer: NodeJS.Timeout;
  #errors: string[] = [];
  #slowestMs = 0;

  /** The resident process gets the same share as each of the four workers. */
  constructor([workers = 0, resident = 0]: readonly number[]) {
    let id = 0;
    this.#timer = setInterval(() => {
      const request =
        id % 5 === 0
          ? this.#send('the resident process', resident, id++)
          : this.#send('a worker', workers, id++);
      this.#inFlight.add(request);
      void request.then(() => this.#inFlight.delete(request));
    }, 1_000 / REQUESTS_PER_SECOND);
  }

  /** Waits for the requests in flight, and returns the results since the previous call. */
  async takeResults(): Promise<{ errors: string[]; slowestMs: number }> {
    await Promise.all(this.#inFlight);
    const results = { errors: this.#errors, slowestMs: Math.round(this.#slowestMs) };
    this.#errors = [];
    this.#slowestMs = 0;
    return results;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  async #send(target: string, port: number, id: number): Promise<void> {
    const startMs = performance.now();
    const reply = await visit(port, `/${id}`).catch((error) => `no reply from ${target} (${error.code})`);
    if (reply !== 'ok') return void this.#errors.push(reply);
    this.acknowledged.push(id);
    this.#slowestMs = Math.max(this.#slowestMs, performance.now() - startMs);
  }
}

/** Sends HTTP requests for as long as some other work takes. */
import { Agent, get } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { drawIndices } from './data.ts';

const CONNECTIONS = 64;

/** A request, with its planned start in seconds since the start of the load. */
export interface Request {
  readonly atSeconds: number;
  readonly latencyMs: number;
  /** Whether the response had status 200. */
  readonly isOk: boolean;
}

/** Sends `GET /N` with random numbers to a local port. Its connections stay open until it is disposed of. */
export class HttpLoad implements Disposable {
  readonly #agent = new Agent({ keepAlive: true, maxSockets: CONNECTIONS });
  readonly #indices = drawIndices(2 ** 31, 2 ** 18, 4);
  readonly #port: number;
  readonly #perSecond: number;

  constructor(port: number, perSecond: number) {
    this.#port = port;
    this.#perSecond = perSecond;
  }

  /**
   * Sends requests at a fixed rate until `end` settles. Latency is measured from each request's scheduled
   * start, so a server stall counts against every request due during it, not just one per connection.
   */
  async runUntil(end: Promise<unknown>): Promise<Request[]> {
    const requests: Promise<Request>[] = [];
    const startMs = performance.now();
    let hasEnded = false;
    const stop = () => {
      hasEnded = true;
    };
    end.then(stop, stop);
    while (!hasEnded) {
      while (requests.length <= ((performance.now() - startMs) * this.#perSecond) / 1_000) {
        const request = this.#send(requests.length, startMs);
        request.catch(stop);
        requests.push(request);
      }
      await sleep(1);
    }
    return Promise.all(requests);
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }

  #send(number: number, startMs: number): Promise<Request> {
    const atSeconds = number / this.#perSecond;
    const path = `/${this.#indices[number % this.#indices.length]}`;
    return new Promise((resolve, reject) => {
      get({ host: '127.0.0.1', port: this.#port, path, agent: this.#agent }, (response) => {
        const done = () => {
          const latencyMs = performance.now() - startMs - atSeconds * 1_000;
          resolve({ atSeconds, latencyMs, isOk: response.statusCode === 200 });
        };
        response.on('end', done).on('error', reject).resume();
      }).on('error', reject);
    });
  }
}

/** Applications that read. */
import type { Client } from '../systems/clients/client.ts';
import type { Application } from './application.ts';
import { checkValue, fill, randomFor, skewed, valueFor } from './data.ts';

const KEYS = 20_000;
const VALUE_BYTES = 100;
const READS = 3;
const REQUESTS_PER_WRITE = 10;

const keyOf = (at: number): string => `item:${at}`;

const prepare = (client: Client) =>
  fill(KEYS, (at) => [keyOf(at), valueFor(keyOf(at), VALUE_BYTES)], client.setMany);

/** Each request reads one key, which nobody writes. */
export const gets: Application = {
  prepare,
  async start(client) {
    let reads = 0;
    return {
      async request() {
        const key = keyOf(reads++ % KEYS);
        checkValue(key, await client.get(key));
      },
    };
  },
};

/**
 * A typical request of a web application: it reads three keys one after the other, and every tenth also writes one.
 * Reads and writes have the same skew, so the keys that are read most also change most.
 */
export const mostlyReads: Application = {
  prepare,
  async start(client, place) {
    const draw = skewed(randomFor(place), KEYS);
    let requests = 0;
    return {
      async request() {
        const number = ++requests;
        for (let read = 0; read < READS; read++) {
          const key = keyOf(draw());
          checkValue(key, await client.get(key));
        }
        if (number % REQUESTS_PER_WRITE !== 0) return;
        const key = keyOf(draw());
        await client.set(key, valueFor(key, VALUE_BYTES, number));
      },
    };
  },
};

/** Runs the cases of `cases.ts` in an application process. */
import type { Client } from '../../systems/clients/client.ts';
import type { Address } from '../../systems/contender.ts';
import { expectEqual, ioredisOf } from '../application.ts';
import { atFullSpeed, clockMs } from '../load.ts';
import { type Api, type ApiName, openApi } from './apis.ts';
import { CASES, type Case, DATA, MARK } from './cases.ts';

/** What to measure. Each of the `samples` lasts `seconds`, and so does the warm-up before them. */
export interface FeatureLoad {
  readonly name: string;
  readonly api: ApiName;
  readonly callers: number;
  readonly seconds: number;
  readonly samples: number;
}

function marksIn(reply: unknown): number {
  if (typeof reply === 'string') return Number(reply.startsWith(MARK));
  if (typeof reply !== 'object' || reply === null) return 0;
  return Object.values(reply).reduce((sum: number, item) => sum + marksIn(item), 0);
}

/** Opens the subscribers of a case. `request` resolves to the reply, or to the number of deliveries once all have arrived. */
async function start(api: Api, tested: Case) {
  const { subscribers } = tested;
  if (subscribers === undefined) return { request: (key: string) => api.request(tested, key), closes: [] };
  const { topic, count, each } = subscribers;
  const pending = new Map<string, { received: number; resolve: (received: number) => void }>();
  const receive = (text: string): void => {
    const deliveries = pending.get(text.slice(0, text.indexOf(' ')));
    if (deliveries === undefined) throw new Error(`wrong result: nobody has sent ${text.slice(0, 40)}`);
    if (++deliveries.received === count * each) deliveries.resolve(deliveries.received);
  };
  const request = async (key: string): Promise<number> => {
    const { promise, resolve } = Promise.withResolvers<number>();
    pending.set(key, { received: 0, resolve });
    await api.request(tested, key);
    return promise.finally(() => pending.delete(key));
  };
  const closes = await Promise.all(Array.from({ length: count }, () => api.listen(topic, receive)));
  return { request, closes };
}

/** The connections of one process. */
export class Features {
  readonly #client: Client;
  readonly #port: Address;
  readonly #apis = new Map<ApiName, Promise<Api>>();

  private constructor(client: Client, port: Address) {
    this.#client = client;
    this.#port = port;
  }

  /** Writes the data. `port` is the address of the RESP server. */
  static async start(client: Client, port: Address): Promise<Features> {
    const redis = await ioredisOf(client);
    await Promise.all(DATA.map(([name, ...args]) => redis.call(name, args)));
    await redis.quit();
    return new Features(client, port);
  }

  /** Returns the requests per second of each sample. Only the last reply of a sample is checked, outside of its time. */
  async measure({ name, api, callers, seconds, samples }: FeatureLoad): Promise<number[]> {
    const tested = CASES[name];
    if (tested === undefined) throw new RangeError(`there is no case ${name}`);
    const opened = this.#apis.getOrInsertComputed(api, () => openApi(api, this.#client, this.#port));
    const { request, closes } = await start(await opened, tested);
    const freeKeys = Array.from({ length: callers }, (_, at) => `${name.replaceAll(' ', '-')}:${at}`);
    let reply: unknown;
    const call = async (): Promise<void> => {
      const key = freeKeys.pop() ?? '';
      reply = await request(key);
      freeKeys.push(key);
    };
    const rates: number[] = [];
    while (rates.length <= samples) {
      const startMs = clockMs();
      await call();
      const { length } = await atFullSpeed({ inFlight: callers, seconds }, call);
      rates.push((1_000 * (1 + length)) / (clockMs() - startMs));
      expectEqual(
        `${name} through ${api}`,
        typeof reply === 'number' ? reply : marksIn(reply),
        tested.result,
      );
    }
    await Promise.all(closes.map((close) => close()));
    return rates.slice(1);
  }
}

/** Applications that only write. */
import { type Application, dataTypesOf, expectEqual } from './application.ts';
import { checkValue, randomFor, valueFor } from './data.ts';

const KEYS = 1_000;
const VALUE_BYTES = 100;
/** The number of hashes, sorted sets and lists of the mix. */
const COLLECTIONS = 16;
const ADD_POINT = "return redis.call('HINCRBY', KEYS[1], ARGV[1], 1)";

/** Each request sets one key. */
export const sets: Application = {
  async start(client) {
    let writes = 0;
    return {
      async request() {
        const key = `value:${writes % KEYS}`;
        await client.set(key, valueFor(key, VALUE_BYTES, writes++));
      },
    };
  },
  check: async (client) => checkValue('value:0', await client.get('value:0')),
};

/** Each request is one of eight kinds of writes, among them a transaction and a script. The counters must add up. */
export const mixedWrites: Application = {
  async start(client, place) {
    const { commands, script } = dataTypesOf(client);
    const addPoint = await script(ADD_POINT, 1);
    const random = randomFor(place);
    const tally = { points: 0, orders: 0 };
    const writes: ((at: number, id: string) => Promise<unknown>)[] = [
      (_, id) => client.set(`mixed:${id}`, valueFor(id, VALUE_BYTES)),
      (_, id) => client.delete(`mixed:${id}`),
      (at, id) => commands.zincrby(`scores:${at}`, 1, id),
      (at, id) => commands.lpush(`list:${at}`, id),
      (at) => commands.lpop(`list:${at}`),
      (at, id) => commands.hincrby(`points:${at}`, id, 1).then(() => tally.points++),
      (at, id) => addPoint([`points:${at}`], [id]).then(() => tally.points++),
      async (at, id) => {
        await commands.multi().decr(`{${at}}:stock`).rpush(`{${at}}:orders`, id).exec();
        tally.orders++;
      },
    ];
    const request = async () =>
      void (await random.pick(writes)(random.below(COLLECTIONS), `${random.below(KEYS)}`));
    return { request, tally };
  },
  async check(client, total) {
    let [points, orders] = [0, 0];
    for (let at = 0; at < COLLECTIONS; at++) {
      const hash = await dataTypesOf(client).commands.hgetall(`points:${at}`);
      for (const value of Object.values(hash)) points += Number(value);
      orders -= Number(await client.get(`{${at}}:stock`));
    }
    expectEqual('the sum of all points', points, total.points);
    expectEqual('the number of orders', orders, total.orders);
  },
};

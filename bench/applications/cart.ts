/** Shops with carts and a stock. A script turns a cart into an order, so that no product is oversold. */
import { type Application, dataTypesOf, expectEqual, type Tally } from './application.ts';
import { randomFor, skewed } from './data.ts';

const SHOPS = 6;
const PRODUCTS = 50;
const CUSTOMERS = 200;
/** The most popular product of each shop sells out early, while all processes compete for it. */
const [SCARCE_STOCK, AMPLE_STOCK] = [3, 1e9];
/**
 * The percentages of requests that check out and that add to a cart. The rest view a product and the cart.
 */
const [ORDERS, ADDITIONS] = [10, 30];

/** Sells what is in stock, and empties the cart. Returns the numbers of sold and of refused items. */
const ORDER = `
  local cart, sold, refused = redis.call('HGETALL', KEYS[2]), 0, 0
  for i = 1, #cart, 2 do
    local wanted = tonumber(cart[i + 1])
    local count = math.min(wanted, tonumber(redis.call('HGET', KEYS[1], cart[i])))
    if count > 0 then redis.call('HINCRBY', KEYS[1], cart[i], -count) end
    sold, refused = sold + count, refused + wanted - count
  end
  redis.call('DEL', KEYS[2])
  return { sold, refused }`;

// The hash tag keeps a shop's keys in one slot, as scripts require in Redis Cluster.
const stockKey = (shop: number): string => `{shop:${shop}}:stock`;
const cartKey = (shop: number, customer: number): string => `{shop:${shop}}:cart:${customer}`;
const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const sum = (hash: Record<string, string | number>): number =>
  Object.values(hash).reduce<number>((total, count) => total + Number(count), 0);

const FIRST_STOCK = Object.fromEntries(
  range(PRODUCTS).map((at) => [at, at === 0 ? SCARCE_STOCK : AMPLE_STOCK]),
);

function checkStock(count: string | null): void {
  if (count === null || Number(count) < 0) throw new Error(`wrong result: a product's stock is ${count}`);
}

/**
 * Checks that stock fell by exactly the items sold, and that every added item is sold, refused or in a cart.
 */
export const cart: Application = {
  async prepare(client) {
    for (const shop of range(SHOPS)) await dataTypesOf(client).commands.hset(stockKey(shop), FIRST_STOCK);
  },
  async start(client, place) {
    const { commands, script } = dataTypesOf(client);
    const order = await script(ORDER, 2);
    const random = randomFor(place);
    const [drawProduct, drawCustomer] = [skewed(random, PRODUCTS), skewed(random, CUSTOMERS)];
    const tally = { added: 0, sold: 0, refused: 0 } satisfies Tally;
    const request = async (): Promise<void> => {
      const [shop, product, kind] = [random.below(SHOPS), String(drawProduct()), random.below(100)];
      const [stock, ownCart] = [stockKey(shop), cartKey(shop, drawCustomer())];
      if (kind < ORDERS) {
        const [sold, refused] = (await order([stock, ownCart], [])) as [number, number];
        tally.sold += sold;
        tally.refused += refused;
      } else if (kind < ORDERS + ADDITIONS) {
        await commands.hincrby(ownCart, product, 1);
        tally.added++;
      } else {
        const [count] = await Promise.all([commands.hget(stock, product), commands.hgetall(ownCart)]);
        checkStock(count);
      }
    };
    return { request, tally };
  },
  async check(client, { added = 0, sold = 0, refused = 0 }) {
    const { commands } = dataTypesOf(client);
    let [taken, inCarts] = [0, 0];
    for (const shop of range(SHOPS)) {
      const stock = await commands.hgetall(stockKey(shop));
      Object.values(stock).forEach(checkStock);
      taken += sum(FIRST_STOCK) - sum(stock);
      const carts = await Promise.all(range(CUSTOMERS).map((at) => commands.hgetall(cartKey(shop, at))));
      for (const items of carts) inCarts += sum(items);
    }
    expectEqual('the number of items taken from stock', taken, sold);
    expectEqual('the number of items in carts', inCarts, added - sold - refused);
  },
};

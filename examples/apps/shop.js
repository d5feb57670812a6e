/** A shop with sessions, carts and a stock that is never oversold. Any process can serve any request. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { RedisStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import { socketOptions } from 'holdfast/node-redis';
import { createClient } from 'redis';
import { listenUntilSignal, openStore, status } from './peer.js';

const FIRST_STOCK = { tea: 100_000, teapot: 20 };
const PRODUCTS = Object.keys(FIRST_STOCK);
const DAY_MS = 24 * 3_600_000;

const store = await openStore();
// connect-redis requires a node-redis client.
const client = createClient({ socket: socketOptions(store) }).on('error', console.error);
await client.connect();

// Every process runs this on startup, but only the first write to each key takes effect.
for (const product of PRODUCTS) await store.compareAndSet(`stock:${product}`, null, FIRST_STOCK[product]);
await store.compareAndSet('cookie-secret', null, randomUUID());

/** Turns a cart into an order. If another checkout changes the stock meanwhile, the function runs again. */
function checkout(customer, id) {
  return store.transaction(async (tx) => {
    const [order, cart] = await Promise.all([
      tx.hget(`orders:${customer}`, id),
      tx.hgetall(`cart:${customer}`),
    ]);
    // The order already exists if the customer is retrying after a lost response.
    if (order !== null) return { items: JSON.parse(order) };

    const items = Object.entries(cart).map(([product, count]) => ({ product, count: Number(count) }));
    if (items.length === 0) return { error: 'the cart is empty' };
    const stock = await tx.mget(items.map(({ product }) => `stock:${product}`));
    const lacking = items.find(({ count }, index) => count > Number(stock[index]));
    if (lacking) return { error: `${lacking.product} is sold out` };

    for (const { product, count } of items) tx.decrby(`stock:${product}`, count);
    tx.hset(`orders:${customer}`, id, JSON.stringify(items));
    tx.del(`cart:${customer}`);
    return { items };
  });
}

const app = express().use(express.json());
app.get('/status', status(store));

app.get('/stock', async (_, response) => {
  const counts = await store.mget(PRODUCTS.map((product) => `stock:${product}`));
  response.json(Object.fromEntries(PRODUCTS.map((product, index) => [product, Number(counts[index])])));
});

app.use(
  session({
    store: new RedisStore({ client }),
    secret: await store.get('cookie-secret'),
    cookie: { maxAge: DAY_MS, sameSite: 'lax' },
    resave: false,
    saveUninitialized: false,
  }),
);

app.post('/session', ({ session }, response, next) => {
  session.customer ??= randomUUID();
  // Save before responding. Otherwise express-session sends the cookie first, and the next request could
  // reach another process before the session is stored.
  session.save((error) => (error ? next(error) : response.json({ customer: session.customer })));
});

app.use(({ session }, response, next) => {
  if (session.customer) next();
  else response.status(401).json({ error: 'POST /session first' });
});

app.put('/cart/:product', async ({ session, params: { product }, body: { count } = {} }, response) => {
  if (!PRODUCTS.includes(product)) return response.status(404).json({ error: 'unknown product' });
  if (!Number.isSafeInteger(count) || count < 0) return response.status(400).json({ error: 'invalid count' });
  const key = `cart:${session.customer}`;
  const change = count === 0 ? store.multi().hdel(key, product) : store.multi().hset(key, product, count);
  const [, , cart] = await change.pexpire(key, DAY_MS).hgetall(key).exec();
  response.json(cart);
});

app.put('/orders/:id', async ({ session, params }, response) => {
  const result = await checkout(session.customer, params.id);
  response.status(result.error ? 409 : 200).json(result);
});

app.get('/orders', async ({ session }, response) => {
  const orders = Object.entries(await store.hgetall(`orders:${session.customer}`));
  response.json(Object.fromEntries(orders.map(([id, items]) => [id, JSON.parse(items)])));
});

const server = createServer(app);
await listenUntilSignal(server);
await once(server.close(), 'close');
await client.close();
await store.close();

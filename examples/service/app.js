/** The HTTP routes. They need only a store, so tests and production run the same code. */
import { randomUUID } from 'node:crypto';
import { RedisStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import { socketOptions } from 'holdfast/node-redis';
import { createClient } from 'redis';
import { startOrders, totalOf } from './orders.js';

const DAY_MS = 24 * 3_600_000;

/** Returns the request listener, and a `close` function to call before closing the store. */
export async function createApp(store) {
  // Every process runs this on startup. The first write wins, so they all sign cookies with the same secret.
  await store.compareAndSet('cookie-secret', null, randomUUID());
  const redis = createClient({ socket: socketOptions(store) }).on('error', console.error);
  await redis.connect();
  const orders = await startOrders(store);

  const app = express().use(express.json());
  app.use(
    session({
      store: new RedisStore({ client: redis }),
      secret: await store.get('cookie-secret'),
      cookie: { maxAge: DAY_MS, sameSite: 'lax' },
      resave: false,
      saveUninitialized: false,
    }),
  );
  app.post('/session', ({ session }, response, next) => {
    session.customer ??= randomUUID();
    // Save before responding. Otherwise express-session sends the cookie first, and the next request could
    // reach another pod before the session is stored.
    session.save((error) => (error ? next(error) : response.json({ customer: session.customer })));
  });
  app.use('/orders', requireSession, orderRoutes(orders));
  app.use(reportError);

  async function close() {
    await orders.close();
    await redis.close();
  }
  return { app, close };
}

function requireSession({ session }, response, next) {
  if (session.customer) next();
  else response.status(401).json({ error: 'POST /session first' });
}

function orderRoutes(orders) {
  const routes = express.Router();
  // The client chooses the id, so it can retry after a lost response without ordering twice.
  routes.put('/:id', async ({ session, params: { id }, body }, response) => {
    const cents = totalOf(body?.items);
    if (!/^[\w-]{1,64}$/.test(id)) return response.status(400).json({ error: 'invalid id' });
    if (cents === undefined) return response.status(400).json({ error: 'invalid items' });
    response.status(202).json(await orders.place(session.customer, id, { items: body.items, cents }));
  });
  routes.get('/:id', async ({ session, params: { id } }, response) => {
    const order = await orders.find(session.customer, id);
    response.status(order ? 200 : 404).json(order ?? { error: 'unknown order' });
  });
  return routes;
}

/** Client errors from Express, such as invalid JSON, carry a status. Anything else is a service failure. */
function reportError(error, _request, response, _next) {
  if (error.expose) return response.status(error.status).json({ error: error.message });
  console.error(error);
  response.status(503).json({ error: 'try again later' });
}

/** Each test gets its own in-memory store, so there is no server to run and no keys to clean up. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setGlobalProxyFromEnv } from 'node:http';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'holdfast';
import { createApp } from './app.js';
import { issueInvoice } from './orders.js';

// With NODE_USE_ENV_PROXY, fetch() would send even requests for this machine to HTTP_PROXY.
setGlobalProxyFromEnv({ ...process.env, no_proxy: '127.0.0.1' });

/** Starts the application, and returns a function that creates a client with its own cookie. */
async function start(t) {
  const store = await open();
  const { app, close } = await createApp(store);
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(async () => {
    await once(server.close(), 'close');
    await close();
    await store.close();
  });
  return () => clientOf(`http://127.0.0.1:${server.address().port}`);
}

function clientOf(url) {
  const headers = { 'content-type': 'application/json' };
  return async (method, path, json) => {
    const response = await fetch(url + path, { method, headers, body: JSON.stringify(json) });
    for (const cookie of response.headers.getSetCookie()) headers.cookie = cookie.split(';')[0];
    return { status: response.status, body: await response.json() };
  };
}

async function invoiced(request, id) {
  for (; ; await sleep(5)) {
    const { body } = await request('GET', `/orders/${id}`);
    if (body.invoice !== null) return body;
  }
}

test('an order gets an invoice, and a repeated request changes nothing', async (t) => {
  const ann = (await start(t))();
  await ann('POST', '/session');
  assert.equal((await ann('PUT', '/orders/1', { items: { tea: 2, teapot: 1 } })).status, 202);
  const expected = { items: { tea: 2, teapot: 1 }, cents: 3_800, invoice: 1 };
  assert.deepEqual(await invoiced(ann, 1), expected);
  assert.deepEqual((await ann('PUT', '/orders/1', { items: { tea: 9 } })).body, expected);
  await ann('PUT', '/orders/2', { items: { tea: 1 } });
  assert.equal((await invoiced(ann, 2)).invoice, 2);
});

test('only the session that has placed an order can read it', async (t) => {
  const newClient = await start(t);
  const [ann, bob] = [newClient(), newClient()];
  await ann('POST', '/session');
  await ann('PUT', '/orders/1', { items: { tea: 1 } });
  assert.equal((await bob('GET', '/orders/1')).status, 401);
  await bob('POST', '/session');
  assert.equal((await bob('GET', '/orders/1')).status, 404);
  assert.equal((await ann('GET', '/orders/1')).status, 200);
});

test('invalid orders are refused', async (t) => {
  const ann = (await start(t))();
  await ann('POST', '/session');
  for (const body of [undefined, 'text', { items: {} }, { items: { gold: 1 } }, { items: { tea: -1 } }])
    assert.equal((await ann('PUT', '/orders/1', body)).status, 400);
  assert.equal((await ann('GET', '/orders/1')).status, 404);
});

test('jobs that run twice and at the same time leave no gap in the invoice numbers', async (t) => {
  const store = await open();
  t.after(() => store.close());
  const keys = ['a', 'b', 'c'];
  await Promise.all([...keys, ...keys].map((key) => issueInvoice(store, key)));
  const numbers = await Promise.all(keys.map((key) => store.hget(key, 'invoice')));
  assert.deepEqual(numbers.sort(), ['1', '2', '3']);
});

/** Customers order tea, and compete for the last teapots. */
import assert from 'node:assert/strict';

export async function createUser(cluster) {
  const { cookie } = await cluster.request('POST', '/session');
  const put = (path, json) => cluster.request('PUT', path, { cookie, json });
  const orders = {};
  let teapots = 1;
  async function act(id) {
    await put('/cart/tea', { count: 2 });
    await put('/cart/teapot', { count: teapots });
    const { status, body } = await put(`/orders/${id}`);
    if (status === 200) orders[id] = body.items;
    else {
      assert.equal(body.error, 'teapot is sold out');
      teapots = 0;
    }
  }
  return { act, cookie, orders };
}

export async function check(cluster, users) {
  const confirmed = users.flatMap(({ orders }) => Object.values(orders));
  const stock = { tea: 100_000, teapot: 20 };
  for (const { product, count } of confirmed.flat()) stock[product] -= count;
  assert.equal(stock.teapot, 0);
  for (const url of cluster.urls) {
    assert.deepEqual((await cluster.request('GET', '/stock', { url })).body, stock);
    for (const { cookie, orders } of users) {
      assert.deepEqual((await cluster.request('GET', '/orders', { url, cookie })).body, orders);
    }
  }
  return `every process has all sessions and all ${confirmed.length} orders, and exactly 20 teapots were sold`;
}

/** `health.handler` in the frameworks that its documentation names. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import express from 'express';
import { fastify } from 'fastify';
import { Health, open } from 'holdfast';
import { expect, onTestFinished, test } from 'vitest';

/** Each function starts an application with the route `/hello`, and resolves to its URL. */
const FRAMEWORKS = {
  async Express(health: Health) {
    const app = express().use(health.handler);
    const server = app.get('/hello', (_, response) => void response.send('hello')).listen(0, '127.0.0.1');
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  },
  Fastify(health: Health) {
    const app = fastify().addHook('onRequest', health.handler);
    onTestFinished(() => app.close());
    return app.get('/hello', async () => 'hello').listen({ host: '127.0.0.1', port: 0 });
  },
};

test.each(Object.entries(FRAMEWORKS))('%s serves the probes beside its own routes', async (_, start) => {
  const health = new Health();
  const url = await start(health);
  const get = async (path: string) => {
    const response = await fetch(url + path);
    return `${response.status} ${(await response.text()).trim()} ${response.headers.get('connection')}`;
  };
  const all = () => Promise.all(['/healthz', '/readyz', '/hello'].map(get));

  expect(await all()).toEqual(['200 ok keep-alive', '503 opening keep-alive', '200 hello keep-alive']);
  await using _store = await open({ health });
  expect(await get('/readyz')).toBe('200 ok keep-alive');
  expect(await get('/metrics')).toMatch(/^404 /);
  health.drain();
  expect(await all()).toEqual(['200 ok close', '503 draining close', '200 hello close']);
});

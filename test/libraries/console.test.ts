/** `consoleHandler` in the frameworks that its documentation names. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import express, { type Request, type RequestHandler } from 'express';
import { type FastifyRequest, fastify } from 'fastify';
import { open, type Store } from 'holdfast';
import { consoleHandler } from 'holdfast/console';
import { expect, onTestFinished, test } from 'vitest';
import { Client } from '../console/support.ts';

const BASE = '/admin/store';

function withExpress(parser: RequestHandler, basePath?: string) {
  return async (store: Store) => {
    const authorize = (request: Request) => request.get('cookie') === 'admin';
    const handler = consoleHandler(store, { authorize, basePath, writable: true });
    const allowAll: RequestHandler = (_, response, next) =>
      next(void response.set('access-control-allow-origin', '*'));
    const app = express().use(allowAll, parser);
    app.use(basePath === undefined ? BASE : '/', handler);
    const server = app.get('/', (_, response) => void response.send('hello')).listen(0, '127.0.0.1');
    onTestFinished(() => handler.close().then(() => server.close().closeAllConnections()));
    await once(server, 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  };
}

function withFastify(place: 'route' | 'hook') {
  return (store: Store) => {
    const authorize = (request: FastifyRequest) => request.headers.cookie === 'admin';
    const handler = consoleHandler(store, { authorize, basePath: BASE, writable: true });
    const app = fastify({ forceCloseConnections: true }).addHook('preClose', handler.close);
    if (place === 'route') app.all(`${BASE}*`, handler);
    else app.addHook('onRequest', handler);
    onTestFinished(() => app.close());
    return app.get('/', async () => 'hello').listen({ host: '127.0.0.1', port: 0 });
  };
}

/** Each function starts an application with the route `/`, and resolves to its URL. */
const FRAMEWORKS = {
  'Express after express.json()': withExpress(express.json()),
  'Express after express.raw()': withExpress(express.raw({ type: '*/*' })),
  'Express with basePath, after a parser of forms': withExpress(express.urlencoded(), BASE),
  'a route of Fastify': withFastify('route'),
  'a hook of Fastify': withFastify('hook'),
};

test.each(Object.entries(FRAMEWORKS))('%s serves the console beside the application', async (_, start) => {
  await using store = await open();
  const url = await start(store);
  expect(await (await fetch(url)).text()).toBe('hello');
  expect((await fetch(`${url}${BASE}/`)).status).toBe(401);
  await expect(new Client(`${url}${BASE}/`).call('session')).rejects.toMatchObject({ status: 401 });

  const page = await fetch(url + BASE, { headers: { cookie: 'admin' } });
  expect([page.url, page.headers.get('access-control-allow-origin')]).toEqual([`${url}${BASE}/`, null]);
  expect(await page.text()).toContain('main.js');
  const client = new Client(page.url, { cookie: 'admin' });
  expect(await client.run('SET greeting ahoy')).toBe('OK');
  expect(await client.call('value', { db: 0, key: 'greeting' })).toMatchObject({ chunk: { data: 'ahoy' } });
  expect(await client.cluster()).toMatchObject({ state: 'ready' });
});

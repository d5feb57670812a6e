/** Sessions and caches. */
import { createServer } from 'node:http';
import KeyvRedis from '@keyv/redis';
import { createCache } from 'cache-manager';
import { RedisStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import { Keyv } from 'keyv';
import { expect, onTestFinished } from 'vitest';
import { type Instance, type Library, nodeRedis, serve } from '../library.ts';

declare module 'express-session' {
  interface SessionData {
    views: number;
  }
}

async function serveViews(instance: Instance, prefix: string) {
  const store = new RedisStore({ client: await nodeRedis(instance), prefix });
  const app = express().use(session({ store, resave: false, saveUninitialized: false, secret: 'test' }));
  app.get('/', ({ session }, response) => {
    session.views = (session.views ?? 0) + 1;
    response.json(session.views);
  });
  return { store, url: await serve(createServer(app)) };
}

const connectRedis: Library = {
  name: 'connect-redis',
  connection: 'new RedisStore({ client })',
  differences: [
    'After a login, redirect from `req.session.save()`.',
    'In a sharded store, `all` and `clear` need a hash tag in `prefix`.',
  ],
  cases: {
    async 'session shared by two servers'(a, b, name) {
      const [first, second] = [await serveViews(a, name), await serveViews(b, name)];
      const response = await fetch(first.url);
      expect(await response.json()).toBe(1);
      const headers = { cookie: response.headers.get('set-cookie') ?? '' };
      expect(await (await fetch(second.url, { headers })).json()).toBe(2);
      expect(await first.store.all()).toMatchObject([{ views: 2 }]);
      await first.store.clear();
      expect(await (await fetch(second.url, { headers })).json()).toBe(1);
    },
  },
};

function keyvOf({ socket }: Instance, namespace: string): Keyv {
  const keyv = new Keyv(new KeyvRedis({ socket }), { namespace });
  onTestFinished(() => keyv.disconnect());
  return keyv;
}

const keyvRedis: Library = {
  name: '@keyv/redis',
  connection: 'new KeyvRedis({ socket: socketOptions(store) })',
  differences: ['In a sharded store, multi-key methods need a hash tag in `namespace`.'],
  cases: {
    async 'values, expiry and clear'(a, b, name) {
      const [first, second] = [keyvOf(a, name), keyvOf(b, name)];
      await first.setMany([
        { key: 'user', value: { name: 'Ann' } },
        { key: 'token', value: 'x', ttl: 50 },
      ]);
      await expect.poll(() => second.has('token')).toBe(false);
      expect(await second.getMany(['user', 'token'])).toEqual([{ name: 'Ann' }, undefined]);
      await second.clear();
      expect(await first.get('user')).toBeUndefined();
    },
  },
};

const cacheManager: Library = {
  name: 'cache-manager',
  connection: 'createCache({ stores: [keyv] })',
  cases: {
    async 'wrap and delete'(a, b, name) {
      const first = createCache({ stores: [keyvOf(a, name)] });
      const second = createCache({ stores: [keyvOf(b, name)] });
      expect(await first.wrap('price', () => 1, 60_000)).toBe(1);
      expect(await second.wrap('price', () => 2)).toBe(1);
      await second.del('price');
      expect(await first.wrap('price', () => 3)).toBe(3);
    },
  },
};

export const CACHES = [connectRedis, keyvRedis, cacheManager];

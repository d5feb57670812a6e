import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { open } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { expect, test, vi } from 'vitest';
import { variants } from '../support/effort.ts';
import { ROOT } from '../support/markdown.ts';
import { behindProxy } from '../support/proxy.ts';
import { Guide, WAIT } from '../system/deploy/guide.ts';

test('the shop confirms a login only after the session is stored', async () => {
  await using guide = new Guide();
  const env = { PORT: '0', HOLDFAST_DIR: join(guide.cwd, 'data'), SHOP: join(ROOT, 'examples/apps/shop.js') };
  await using store = await open({ dir: env.HOLDFAST_DIR });
  const shop = guide.start('node "$SHOP"', env);
  const url = await vi.waitUntil(() => /http:\S+(?=\n)/.exec(shop.output)?.[0], WAIT);
  const logIn = async () => (await fetch(`${url}/session`, { method: 'POST' })).status;
  expect(await logIn()).toBe(200);
  // A response that does not wait for the write has sent its status before the write fails.
  await createRedis(store).config('SET', 'maxmemory', 1);
  expect(await logIn()).toBe(500);
});

test.for(variants(['shop'], ['push', 'leaderboard']))(
  'the example %s loses nothing when its leader is killed',
  { timeout: 120_000 },
  async (example, { signal }) => {
    const demo = promisify(execFile)(process.execPath, ['examples/apps/demo/main.js', example], {
      cwd: ROOT,
      env: await behindProxy(),
      signal,
    });
    expect(await demo).toEqual({ stdout: expect.stringMatching(/killed the leader.*^ok: /ms), stderr: '' });
  },
);

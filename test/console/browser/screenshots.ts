/**
 * `node test/console/browser/screenshots.ts [DIRECTORY] [SCENE...]` saves pictures of each screen: light and dark, wide and narrow. The
 * scene `readme` replaces docs/console.png. The default directory is build/screenshots.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { open, type Store } from 'holdfast';
import { serveConsole } from 'holdfast/console';
import type { Page } from 'playwright-core';
import { ROOT } from '../../support/markdown.ts';
import {
  button,
  goTo,
  launch,
  NARROW,
  openKey,
  region,
  runCommand,
  STEP_MS,
  shows,
  treeRow,
  WIDE,
} from './browser.ts';
import { ServedPeers, startLiveDemo } from './peers.ts';
import { fillHostile, fillShop } from './shop.ts';

const [dir = join(ROOT, 'build', 'screenshots'), ...wanted] = process.argv.slice(2);

/** Waits for two frames, because plots and the tree adapt to a new size in the first one. */
const painted = (page: Page) =>
  page.evaluate('new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))');

/** `height` is for a screen that scrolls. */
async function shoot(page: Page, name: string, height?: number): Promise<void> {
  await page.mouse.move(0, 0);
  for (const [width, viewport] of Object.entries({ narrow: NARROW, wide: WIDE })) {
    await page.setViewportSize({ ...viewport, ...(height && { height }) });
    for (const colorScheme of ['dark', 'light'] as const) {
      await page.emulateMedia({ colorScheme });
      await painted(page);
      await page.screenshot({ path: join(dir, `${name}-${width}-${colorScheme}.png`) });
    }
  }
  await page.setViewportSize(WIDE);
  console.log(name);
}

async function empty(page: Page): Promise<void> {
  await using store = await open();
  await using server = await serveConsole(store, { writable: true });
  await page.goto(new URL('.', server.url).href);
  await page.getByText('locked').waitFor();
  await shoot(page, 'locked');
  await page.goto(server.url);
  await page.getByText('No keys yet').waitFor();
  await shoot(page, 'keys-empty');
  await goTo(page, 'Cluster');
  await shoot(page, 'cluster-single');
  await goTo(page, 'Activity');
  await page.getByText('No channels').waitFor();
  await shoot(page, 'activity-empty', 1_000);
  await goTo(page, 'Command line');
  await shoot(page, 'commands-empty');
}

async function keys(page: Page): Promise<void> {
  await using store = await open();
  await using server = await serveConsole(store, { writable: true });
  await fillShop(store);
  await page.goto(server.url);
  await treeRow(page, 'product:').click();
  await treeRow(page, '10').waitFor();
  await shoot(page, 'keys-tree');
  const examples = {
    json: 'product:12',
    binary: 'logo.png',
    zset: 'leaderboard',
    stream: 'orders',
    list: 'queue:mail',
    hash: 'user:1:profile',
  };
  for (const [name, key] of Object.entries(examples)) {
    await openKey(page, key);
    await region(page, 'Value').waitFor();
    await shoot(page, `keys-${name}`);
  }
  await button(page, 'Edit').last().click();
  await page.getByRole('dialog').waitFor();
  await shoot(page, 'keys-edit');
  await page.keyboard.press('Escape');
  await button(page, 'Delete the key').click();
  await shoot(page, 'keys-delete');
  await page.keyboard.press('Escape');
  await button(page, 'New key').click();
  await shoot(page, 'keys-new');
  await page.keyboard.press('Escape');
  await store.call('FLUSHALL');
  await fillHostile(store);
  await button(page, 'Refresh the keys').click();
  await openKey(page, 'fields');
  await treeRow(page, 'nested').waitFor();
  await shoot(page, 'keys-hostile');
}

/** Adds jobs to the BullMQ queue `mail`, and completes the first ones. */
async function fillQueue(store: Store): Promise<void> {
  const connection = { host: '127.0.0.1', port: store.respAddress?.port ?? 0 };
  const queue = new Queue('mail', { connection });
  await queue.addBulk(
    Array.from({ length: 800 }, (_, n) => ({ name: 'receipt', data: { to: `user:${n}` } })),
  );
  const worker = new Worker('mail', async () => 'sent', { connection });
  await new Promise<void>((resolve) => worker.on('completed', ({ id }) => id === '20' && resolve()));
  await worker.close();
  await queue.close();
}

/** Values that need more than a table: a large leaderboard, a stream with groups, a queue, and fields that expire. */
async function values(page: Page): Promise<void> {
  await using store = await open({ resp: { port: 0 } });
  await using server = await serveConsole(store, { writable: true });
  await Promise.all([fillShop(store), fillQueue(store)]);
  await store.call(
    'ZADD',
    'players',
    ...Array.from({ length: 5_000 }, (_, n) => [(n * 7_919) % 99_991, `player-${n}`]).flat(),
  );
  await store.call('XGROUP', 'CREATE', 'orders', 'shipping', 0);
  await store.call('HSETEX', 'tokens', 'EX', 900, 'FIELDS', 1, 'phone', 'a');
  await store.hset('tokens', { laptop: 'b' });
  await page.goto(server.url);
  const take = async (name: string, text: string) => {
    await shows(region(page, 'Open key'), text);
    await shoot(page, `values-${name}`);
  };
  await openKey(page, 'players');
  await take('leaderboard', 'player-');
  await page.getByLabel('Search this value').fill('player-421');
  await take('search', '11 of 5,000');
  await openKey(page, 'tokens');
  await take('expiries', ' min');
  await openKey(page, 'orders');
  await take('stream', 'shipping');
  await button(page, '12 pending').click();
  await take('pending', 'worker-1');
  await page.keyboard.press('Escape');
  await openKey(page, 'bull:mail:10');
  await take('job', 'finishedOn');
  await openKey(page, 'bull:mail:completed');
  await take('completed', 'Rank');
}

/** Uses the store as a Redis client does, at a changing rate, until the result is disposed. */
async function traffic(store: Store): Promise<AsyncDisposable> {
  const client = await open({ connect: `127.0.0.1:${store.respAddress?.port}` });
  await client.subscribe(['orders:new', 'stock:low']);
  let isRunning = true;
  const loop = async () => {
    for (let n = 0; isRunning; n++) {
      const reads = Array.from({ length: Math.round(12 + 8 * Math.sin(n / 25)) }, (_, i) =>
        client.get(`product:${10 + i}`),
      );
      await Promise.all([
        ...reads,
        client.set(`views:${n}`, n),
        client.call('HINCRBY', 'cart:100', 'hemp rope', 1),
      ]);
      if (n % 4 === 0) await client.publish('orders:new', `{"order":${n},"item":"oak tiller"}`);
      if (n % 50 === 0) await client.call('EVAL', 'for i = 1, 4e6 do end', 0);
      await sleep(50);
    }
  };
  const ended = loop();
  const stop = async () => {
    isRunning = false;
    await ended;
    await client.close();
  };
  return { [Symbol.asyncDispose]: stop };
}

async function activity(page: Page): Promise<void> {
  await using store = await open({ resp: { port: 0 } });
  await fillShop(store);
  await using server = await serveConsole(store, { writable: true });
  await using _ = await traffic(store);
  await page.goto(server.url);
  await goTo(page, 'Command line');
  for (const line of [
    'HGETALL user:1:profile',
    'XRANGE orders - + COUNT 2',
    'INCR motd',
    'TTL motd',
    'GET nothing',
  ])
    await runCommand(page, line);
  await page.keyboard.type('ZRANGE leaderboard');
  await shoot(page, 'commands');
  await page.getByRole('combobox').fill('zr');
  await shoot(page, 'commands-completion');
  await goTo(page, 'Activity');
  // The plots need a history.
  await sleep(15_000);
  await button(page, 'Watch').click();
  await button(page, 'Listen').click();
  await region(page, 'Received messages').getByRole('listitem').nth(5).waitFor();
  await shoot(page, 'activity', 1_200);
}

async function cluster(page: Page): Promise<void> {
  await using peers = await ServedPeers.open(3);
  await page.goto(peers.url('a'));
  await shows(region(page, 'Health'), /^Healthy/);
  await shoot(page, 'cluster', 1_000);
  await peers.kill('c');
  await shows(region(page, 'Health'), 'Degraded');
  await shoot(page, 'cluster-degraded', 1_000);
  await peers.kill('b');
  await shows(region(page, 'Health'), /^No quorum/);
  await shoot(page, 'cluster-no-quorum', 1_100);
  await peers.kill('a');
  await page.getByText('Reconnecting').waitFor();
  await shoot(page, 'cluster-lost');
  peers.start('a');
  await shows(region(page, 'Health'), /^Starting/);
  await shoot(page, 'cluster-starting');
  await goTo(page, 'Keys');
  await page.getByText('Could not load').waitFor();
  await shoot(page, 'keys-failed');
}

/** Kills the leader of a demo after a while, and calls `take` when the writes have recovered. */
async function afterFailover(page: Page, take: () => Promise<unknown>): Promise<void> {
  await using running = await startLiveDemo();
  await page.goto(running.url);
  await sleep(9_000);
  await page.locator('.peer', { hasText: 'leader' }).getByRole('button', { name: 'Kill' }).click();
  await sleep(6_000);
  await take();
}

const demo = (page: Page) => afterFailover(page, () => shoot(page, 'demo', 900));

async function readme(page: Page): Promise<void> {
  await page.setViewportSize({ width: 1_100, height: 800 });
  await afterFailover(page, () => page.screenshot({ path: join(ROOT, 'docs', 'console.png') }));
}

const browser = await launch();
try {
  for (const [name, scene] of Object.entries({ empty, keys, values, activity, cluster, demo, readme })) {
    if (wanted.length > 0 && !wanted.includes(name)) continue;
    const page = await browser.newPage({ viewport: WIDE });
    page.setDefaultTimeout(STEP_MS);
    await scene(page);
    await page.close();
  }
} finally {
  await browser.close();
}

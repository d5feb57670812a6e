/** The screens "Keys", "Activity" and "Command line" in Chromium, on a real store. */
import { type OpenOptions, open } from 'holdfast';
import { serveConsole } from 'holdfast/console';
import { Redis } from 'ioredis';
import type { Page } from 'playwright-core';
import { describe, expect, onTestFinished, test } from 'vitest';
import { repetitions } from '../../support/effort.ts';
import { freePort } from '../../support/ports.ts';
import { button, goTo, NARROW, openKey, region, runCommand, shows, treeRow } from './browser.ts';
import { fillShop } from './shop.ts';
import { expectAccessible, IN_BROWSER, POLL, useBrowser } from './tabs.ts';

async function writableConsole(options: OpenOptions = {}) {
  const store = await open(options);
  const server = await serveConsole(store, { writable: true });
  onTestFinished(async () => {
    await server.close();
    await store.close();
  });
  return { store, url: server.url };
}

/** Fills in the open dialog, submits it, and waits until it has closed. */
async function submit(page: Page, verb: string, fields: Record<string, string> = {}): Promise<void> {
  const dialog = page.getByRole('dialog');
  for (const [label, text] of Object.entries(fields))
    await dialog.getByLabel(label, { exact: true }).fill(text);
  await button(dialog, verb).click();
  await page.locator('dialog').waitFor({ state: 'detached' });
}

describe('the console in a browser', IN_BROWSER, () => {
  const openTab = useBrowser();

  test('browses the tree by mouse and keyboard, and searches it', async () => {
    const { store, url } = await writableConsole();
    await fillShop(store);
    const page = await openTab(url);
    const list = region(page, 'List of keys');
    await shows(list, '1,473 keys');
    await shows(treeRow(page, 'session:'), '1,200');
    await shows(treeRow(page, 'motd'), 'string', /expires in [12] h/);
    await shows(region(page, 'Open key'), 'Memory by prefix', '1,200 keys', 'DirectoryNone', 'BackupNone');
    await expectAccessible(page);

    // The folder has three pages. Each one is requested when the end of the previous one comes into view.
    await treeRow(page, 'session:').click();
    await treeRow(page, '1000').waitFor();
    await expect
      .poll(() => page.keyboard.press('End').then(() => treeRow(page, '2199').count()), POLL)
      .toBe(1);
    expect(await page.getByRole('treeitem').count()).toBeLessThan(60);
    for (const key of ['Home', 'ArrowDown', 'ArrowRight']) await page.keyboard.press(key);
    await treeRow(page, '10').waitFor();
    for (const key of ['ArrowRight', 'ArrowDown', 'Enter']) await page.keyboard.press(key);
    await shows(region(page, 'Open key'), 'product:11', '"priceCents": 6550');
    await page.reload();
    await shows(page.getByRole('treeitem', { selected: true }), '11');

    await page.keyboard.press('/');
    await page.keyboard.type('profile');
    await shows(list, /\D8 keys/, 'user:8:profile');
    await page.getByRole('searchbox').fill('user:1:*');
    await page.getByLabel('Type').selectOption('set');
    await shows(list, /\D1 key /, 'user:1:tags');
    await page.getByRole('searchbox').fill('[none');
    await button(page, 'Clear the search').click();
    await shows(list, '1,473 keys');
  });

  test('follows the keys of a small store, and counts the memory of keys without a prefix', async () => {
    const { store, url } = await writableConsole();
    const page = await openTab(url);
    await page.getByText('No keys yet').waitFor();
    await store.call('MSET', 'cart:1', 'a', 'cart:2', 'b', 'report', 'c'.repeat(1_000_000));
    await treeRow(page, 'report').waitFor();
    await shows(region(page, 'Open key'), /Without a prefix1 key1[.\d]* MBcart:2 keys/);
    await store.call('FLUSHALL');
    await page.getByText('No keys yet').waitFor();
    await store.set('moved', 'v');
    await store.call('MOVE', 'moved', 3);
    // A move does not change the number of keys, which the tree follows.
    await store.set('later', 'v');
    await shows(page.getByLabel('Database'), 'Database 3');
  });

  test('shows the age of a larger tree, and follows it less often', async () => {
    const { store, url } = await writableConsole();
    await store.call('MSET', ...Array.from({ length: 2_100 }, (_, at) => [`cart:${at}`, 'v']).flat());
    const page = await openTab(url);
    await shows(region(page, 'List of keys'), '2,100 keys', /loaded (just now|\d+ s ago)/);
    // The first sample of the store causes a refresh in any case, so only the second prefix proves that the tree follows.
    for (const prefix of ['mail:', 'user:']) {
      await store.set(`${prefix}1`, 'v');
      await treeRow(page, prefix).waitFor();
    }
    // A last refresh can still reset the age, so the clock advances at each look.
    let hours = 0;
    const textLater = async () => {
      await page.clock.setFixedTime(Date.now() + ++hours * 3_600_000);
      return region(page, 'List of keys').innerText();
    };
    await expect.poll(textLater, POLL).toMatch(/loaded \d+ [hd] ago/);
  });

  test('shows the winner, the newest entries, groups, dates and the expiries of fields', async () => {
    const { store, url } = await writableConsole();
    await fillShop(store);
    await store.call('HSETEX', 'tokens', 'EX', 900, 'FIELDS', 1, 'seen', 1_760_000_000_000);
    const page = await openTab(url, { timezoneId: 'UTC' });
    const top = region(page, 'Value').locator('tbody tr').first();
    await openKey(page, 'leaderboard');
    await shows(top, /^1Bo 249/);
    for (const [name, row] of Object.entries({
      'Last page': /^201Bo 49/,
      'Previous page': /^101Farah 149/,
      Lowest: /^1Ada 0/,
    })) {
      await button(page, name).click();
      await shows(top, row);
    }
    await page.getByLabel('Search this value').fill('Ada 240');
    await shows(top, /^241Ada 240/);
    await openKey(page, 'tokens');
    await shows(top, /Oct 9, 2025, 08:53:20in 1\d min/);
    await openKey(page, 'orders');
    await shows(top, '1760000125309-0Oct 9, 2025, 08:55:25');
    await shows(region(page, 'Consumer groups'), 'billing1812');
    await expectAccessible(page);
    await button(page, '12 pending').click();
    await shows(page.getByRole('dialog'), '1760000000000-0', 'worker-1');
  });

  test('shows each type, in pages', async () => {
    const { store, url } = await writableConsole();
    await fillShop(store);
    await store.set(
      'large',
      `${'a'.repeat(65_536)}second page${'b'.repeat(100_000)}${'€'.repeat(1_600_000)}the end`,
    );
    await store.set('exact', `{"id":12345678901234567890,"empty":[],"pad":"${'c'.repeat(100_000)}"}`);
    await store.hset('notes', { long: `${'d'.repeat(5_000)}the end` });
    const page = await openTab(url);
    const value = region(page, 'Value');
    const pages = {
      large: [/^a+$/, /^second pageb+$/],
      leaderboard: [/Bo 2492490\.5/, /Farah 1491490\.5/],
      'queue:mail': [/"user:0"/, /"user:100"/],
    } as const;
    for (const [key, [first, second]] of Object.entries(pages)) {
      await openKey(page, key);
      await shows(value, first);
      await button(page, 'Next page').click();
      await shows(value, second);
      await button(page, 'Previous page').click();
      await shows(value, first);
    }
    // The last page begins within a character.
    await openKey(page, 'large');
    await shows(value, /^a+$/);
    await button(page, 'Last page').click();
    await shows(value, /^€+the end$/);
    const singles = {
      exact: /^\{\n {2}"id": 12345678901234567890,\n {2}"empty": \[\],/,
      'logo.png': /^00000000 {2}89 50 4e 47 .* \.PNG/,
      'user:1:tags': /newsletter/,
      orders: /1760000000000-0Oct \d+, 2025, [\d:]+itembrass compassbuyerAda/,
      notes: /d… \(5\.01 kB\)/,
    };
    for (const [key, content] of Object.entries(singles)) {
      await openKey(page, key);
      await shows(value, content);
    }
    await expectAccessible(page);
    await value.getByRole('button', { name: 'ddd' }).click();
    await shows(page.getByRole('dialog'), /d{5000}the end/);
    await page.keyboard.press('Escape');
    await openKey(page, 'missing');
    await page.getByText('This key does not exist').waitFor();
  });

  test('creates, renames, expires and deletes a key', async () => {
    const { store, url } = await writableConsole();
    const page = await openTab(url);
    await button(page, 'Add the first key').click();
    await expectAccessible(page);
    await submit(page, 'Create', { Name: 'app:greeting', Value: 'hello\nworld' });
    expect(await store.get('app:greeting')).toBe('hello\nworld');
    await treeRow(page, 'greeting').waitFor();

    await button(page, 'New key').click();
    await page.getByLabel('Name', { exact: true }).fill('app:greeting');
    await page.keyboard.press('Enter');
    await shows(page.getByRole('alert'), 'exists');
    await page.keyboard.press('Escape');

    await button(page, 'Set the expiry').click();
    await submit(page, 'Save', { 'Seconds from now': '90000' });
    await shows(region(page, 'Open key'), /Expiresin 1 d/);
    // An hour later, saving the proposed time must not extend the life of the key.
    await page.clock.setFixedTime(Date.now() + 3_600_000);
    await button(page, 'Set the expiry').click();
    await submit(page, 'Save');
    expect(await store.call('TTL', 'app:greeting')).toBeLessThanOrEqual(86_400);
    await button(page, 'Rename the key').click();
    await submit(page, 'Rename', { 'New name': 'hello' });
    await treeRow(page, 'hello').waitFor();

    // A text field would drop the carriage return, so the dialog offers hex.
    await store.set('hello', 'a\r\n', { keepTtl: true });
    await button(page, 'Refresh the value').click();
    await shows(region(page, 'Value'), 'a\\r');
    await button(page, 'Edit').click();
    expect(await page.getByRole('dialog').getByLabel('Value').inputValue()).toBe('61 0d 0a');
    await submit(page, 'Save', { Value: '61 0d 0a ff' });
    expect(await store.bytes.get('hello')).toEqual(Buffer.from('610d0aff', 'hex'));
    expect(await store.call('TTL', 'hello')).toBeGreaterThan(80_000);

    // The application changes the key while the dialog is open.
    await shows(region(page, 'Value'), '61 0d 0a ff');
    await button(page, 'Edit').click();
    await store.set('hello', 'newer');
    await button(page, 'Save').click();
    await shows(page.getByRole('alert'), 'has changed');
    await submit(page, 'Cancel');
    expect(await store.get('hello')).toBe('newer');

    await button(page, 'Delete the key').click();
    await submit(page, 'Cancel');
    expect(await store.call('EXISTS', 'hello')).toBe(1);
    await button(page, 'Delete the key').click();
    await submit(page, 'Delete');
    await page.getByText('No keys yet').waitFor();
    expect(await store.call('DBSIZE')).toBe(0);
  });

  test('adds, changes and deletes the elements of collections', async () => {
    const { store, url } = await writableConsole();
    const cases = [
      {
        create: ['HSET', 'hash', 'old', '1'],
        add: { Field: 'new', Value: '2' },
        edit: { Value: '3' },
        read: ['HVALS', 'hash'],
        left: ['3'],
      },
      {
        create: ['RPUSH', 'list', 'old'],
        add: { Value: 'new' },
        edit: { Value: 'newer' },
        read: ['LRANGE', 'list', '0', '-1'],
        left: ['newer'],
      },
      {
        create: ['SADD', 'set', 'old'],
        add: { Member: 'new' },
        read: ['SMEMBERS', 'set'],
        left: new Set(['new']),
      },
      {
        create: ['ZADD', 'zset', '1', 'old'],
        add: { Member: 'new', Score: '2' },
        edit: { Score: '7' },
        read: ['ZRANGEBYSCORE', 'zset', '7', '7'],
        left: ['new'],
      },
      {
        create: ['XADD', 'stream', '*', 'old', '1'],
        add: { Field: 'new', Value: '2' },
        read: ['XRANGE', 'stream', '-', '+'],
        left: [[expect.any(String), ['new', '2']]],
      },
    ];
    const call = ([name = '', ...words]: string[]) => store.call(name, ...words);
    const page = await openTab(url);
    const row = (hasText: string) => page.getByRole('row').filter({ hasText });
    for (const { create, add, edit, read, left } of repetitions(cases.slice(0, 2), cases)) {
      await call(create);
      await openKey(page, create[1] ?? '');
      await region(page, 'Open key').getByRole('button', { name: /^Add/ }).click();
      await submit(page, 'Add', add as Record<string, string>);
      if (edit !== undefined) {
        await button(row('new'), 'Edit').click();
        await submit(page, 'Save', edit as Record<string, string>);
      }
      await row('new').waitFor();
      await button(row('old'), 'Delete').click();
      await submit(page, 'Delete');
      await row('old').waitFor({ state: 'detached' });
      expect(await call(read)).toEqual(left);
    }
  });

  test('plots the activity, and shows slow commands, live commands and messages', async () => {
    const { store, url } = await writableConsole({ resp: { port: 0 } });
    const client = new Redis(store.respAddress?.port ?? 0, '127.0.0.1');
    onTestFinished(() => client.disconnect());
    const page = await openTab(url);
    await goTo(page, 'Activity');
    await client.call('CONFIG', 'SET', 'slowlog-log-slower-than', '0');
    await client.set('slow', 'two words');
    await client.call('CONFIG', 'SET', 'slowlog-log-slower-than', '-1');
    await shows(region(page, 'Slow log'), 'SET slow "two words"');
    await shows(region(page, 'Keys'), /Stored 1$/);
    await shows(region(page, 'Process memory'), /Resident [\d.]+ MB/);
    await page.clock.setFixedTime(Date.now() + 2 * 86_400_000);
    await shows(region(page, 'Slow log'), /\w{3} \d+, [\d:]{8}set slow/);

    await button(page, 'Watch').click();
    await region(page, 'Live commands').getByText('Live', { exact: true }).waitFor();
    await client.get('watched');
    await shows(region(page, 'Live commands'), 'GET watched');

    await client.subscribe('news[1]');
    await button(page, 'news[1]').click();
    await region(page, 'Messages').getByText('Live', { exact: true }).waitFor();
    await store.publish('news1', 'for another channel');
    await store.publish('news[1]', 'first edition');
    await shows(region(page, 'Messages'), 'first edition');
    expect(await region(page, 'Received messages').getByRole('listitem').count()).toBe(1);
    await expectAccessible(page);
  });

  test('runs commands, with completion, syntax and history', async () => {
    const { store, url } = await writableConsole();
    const page = await openTab(url);
    await goTo(page, 'Command line');
    const field = page.getByRole('combobox');
    await field.fill('hincr');
    await shows(page.getByRole('option'), 'HINCRBYFLOAT');
    await page.keyboard.press('Tab');
    await shows(page.locator('#syntax'), 'HINCRBY key field amount');
    expect(await field.inputValue()).toBe('HINCRBY ');

    const replies = [
      ['RPUSH list "a b" "\\xff"', '(integer) 2'],
      ['LRANGE list 0 -1', '1) "a b"2) "\\xff"'],
      ['GET list', '(error) WRONGTYPE'],
      ['GET nothing', '(nil)'],
      ['SELECT 1', 'OK'],
      ['MULTI', 'OK'],
      ['SET k v', /^\[1\]\(TX\)>.*QUEUED/],
      ['EXEC', '1) OK'],
      ['AUTH secret', '(error)'],
    ] as const;
    for (const [line, reply] of replies) await shows(await runCommand(page, line), reply);
    await field.fill('s');
    await expectAccessible(page);

    const subscription = await runCommand(page, 'SUBSCRIBE news');
    await store.publish('news', 'extra');
    await shows(subscription, '"extra"');
    await field.fill('GET list');
    await page.keyboard.press('Enter');
    await page.locator('input:invalid').waitFor();
    await page.keyboard.press('Escape');
    await shows(subscription, '(stopped)');

    await page.context().grantPermissions(['clipboard-write']);
    await page.evaluate('navigator.clipboard.writeText("DEL a\\nGET list")');
    await field.fill('');
    await page.keyboard.press('ControlOrMeta+v');
    await page.locator('input:invalid').waitFor();
    expect(await field.inputValue()).toBe('');

    await field.fill('FLUSHALL');
    await page.keyboard.press('Enter');
    await submit(page, 'Cancel');
    expect(await store.call('EXISTS', 'list')).toBe(1);

    // The history survives a reload, and lacks the command with a password.
    await page.reload();
    for (const key of ['ArrowUp', 'ArrowUp']) await field.press(key);
    await expect.poll(() => field.inputValue(), POLL).toBe('EXEC');
    await goTo(page, 'Keys');
    await page.getByLabel('Database').selectOption('1');
    await treeRow(page, 'k').waitFor();
  });

  test('runs no command of a transaction that a restart has lost, also in a hidden tab', async () => {
    await using store = await open();
    const options = { writable: true, port: await freePort(), token: 'the-same-for-both-starts' };
    await using first = await serveConsole(store, options);
    const page = await openTab(first.url);
    await goTo(page, 'Command line');
    await runCommand(page, 'MULTI');
    // A browser without a screen never hides a tab.
    const setHidden = (value: boolean) =>
      page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${value}, configurable: true });
        document.dispatchEvent(new Event('visibilitychange'))`);
    const streams = new Set<unknown>();
    page.on('request', (request) => request.url().endsWith('/state') && streams.add(request));
    const ended = page.waitForEvent('requestfailed', (request) => streams.has(request));
    await setHidden(true);
    await ended;
    await first.close();
    await using _second = await serveConsole(store, options);
    await setHidden(false);
    await shows(await runCommand(page, 'SET queued 1'), /^\(TX\)>/, 'has not run');
    await shows(await runCommand(page, 'EXISTS queued'), /^>/, '(integer) 0');
  });

  test('fits a phone, and keeps the chosen theme', async () => {
    const { store, url } = await writableConsole();
    await fillShop(store);
    const page = await openTab(url, { viewport: NARROW, hasTouch: true, isMobile: true });
    await treeRow(page, 'leaderboard').tap();
    await region(page, 'Value').waitFor();
    expect(await page.getByRole('tree').isVisible()).toBe(false);
    await expectAccessible(page);
    await button(page, 'Back to the keys').tap();
    await page.getByRole('tree').waitFor();
    for (const screen of ['Cluster', 'Activity', 'Command line', 'Keys']) {
      await goTo(page, screen);
      const widths = '[...document.querySelectorAll("html, main, main > *")].map((one) => one.scrollWidth)';
      expect(Math.max(...(await page.evaluate<number[]>(widths))), screen).toBe(NARROW.width);
    }
    await button(page, 'Switch between light and dark').tap();
    await page.reload();
    await page.locator('html[data-theme=dark]').waitFor();
  });
});

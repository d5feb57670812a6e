/** Attacks on the console, from a real browser. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type OpenOptions, open } from 'holdfast';
import { consoleHandler, type ServeConsoleOptions, serveConsole } from 'holdfast/console';
import type { Page } from 'playwright-core';
import { describe, expect, onTestFinished, test } from 'vitest';
import { TOKEN_HEADER } from '../../../dist/console/protocol.js';
import { freePort } from '../../support/ports.ts';
import { button, goTo, openKey, region, runCommand, shows, treeRow, WIDE } from './browser.ts';
import { fillHostile, HOSTILE } from './shop.ts';
import { expectAccessible, IN_BROWSER, POLL, useBrowser } from './tabs.ts';

const TOKEN = 'a-token-that-has-leaked';
const DELETE = JSON.stringify({ db: 0, key: 'secret', action: 'delete' });
const HEADERS = { 'content-type': 'application/json', [TOKEN_HEADER]: TOKEN };

/** Opens a store with the key `secret`, and its console. */
async function target(options: ServeConsoleOptions = {}, storeOptions: OpenOptions = {}) {
  const store = await open(storeOptions);
  const server = await serveConsole(store, { writable: true, token: TOKEN, ...options });
  onTestFinished(async () => {
    await server.close();
    await store.close();
  });
  await store.set('secret', 'intact');
  return { store, url: server.url, origin: new URL(server.url).origin };
}

/** Starts an HTTP server for this test, and returns its port. */
async function listen(listener: RequestListener): Promise<number> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

const site = (html: string) =>
  listen((_, response) => response.setHeader('content-type', 'text/html').end(html));

/** Tries to delete `secret` by a script of the page. Returns the status, 0 for a hidden reply, or `'blocked'`. */
function deleteFrom(page: Page, base: string, init: object = { headers: HEADERS }): Promise<number | string> {
  const options = JSON.stringify({ method: 'POST', body: DELETE, ...init });
  return page.evaluate(`fetch('${base}/api/edit', ${options}).then(({ status }) => status, () => 'blocked')`);
}

describe('attacks in a browser', IN_BROWSER, () => {
  const openTab = useBrowser();

  test('no data without the token, and the token leaves the address', async () => {
    const { store, url, origin } = await target();
    const page = await openTab(origin);
    await page.getByText('This console is locked').waitFor();
    await expectAccessible(page);
    await page.goto(`${origin}/#token=${TOKEN}x`);
    await page.getByText('The token is not valid').waitFor();
    for (const token of ['', TOKEN.slice(1)])
      expect(await deleteFrom(page, '', { headers: { ...HEADERS, [TOKEN_HEADER]: token } })).toBe(401);
    expect(await store.get('secret')).toBe('intact');

    await page.getByLabel('Link or token').fill(url);
    await page.keyboard.press('Enter');
    await treeRow(page, 'secret').waitFor();

    const second = await page.context().newPage();
    const requested: string[] = [];
    second.on('request', (request) => requested.push(request.url()));
    await second.goto(url);
    await treeRow(second, 'secret').waitFor();
    expect(second.url()).toBe(`${origin}/#/keys`);
    await second.reload();
    await treeRow(second, 'secret').waitFor();
    expect(requested.filter((one) => !one.startsWith(origin) || one.includes(TOKEN))).toEqual([]);
    expect(await page.context().storageState()).toEqual({ cookies: [], origins: [] });
  });

  test('DNS rebinding fails even with the token', async () => {
    // The attacker's page is loaded first. Then the same name and port lead to the console, as after a change of the
    // DNS record. The script now has the origin of the console, and only the header `Host` reveals it.
    const port = await freePort();
    const rebound = `http://attacker.test:${port}`;
    const page = await openTab('about:blank');
    const attacker = createServer((_, response) => response.end('the attack')).listen(port, '127.0.0.1');
    await once(attacker, 'listening');
    await page.goto(`${rebound}/attack`).finally(() => attacker.close().closeAllConnections());
    const { store } = await target({ port, hosts: ['allowed.test'] });
    expect(await deleteFrom(page, rebound)).toBe(403);
    expect((await page.goto(`${rebound}/#token=${TOKEN}`))?.status()).toBe(403);
    expect(await store.get('secret')).toBe('intact');

    await page.goto(`http://allowed.test:${port}/#token=${TOKEN}`);
    await treeRow(page, 'secret').waitFor();
    expect(await deleteFrom(page, '')).toBe(200);
    expect(await store.get('secret')).toBe(null);
  });

  test('another origin cannot use the session of an application, by fetch, form or frame', async () => {
    const { store } = await target();
    const handler = consoleHandler(store, {
      basePath: '/admin',
      writable: true,
      authorize: (request) => request.headers.cookie === 'role=admin',
    });
    onTestFinished(() => handler.close());
    const base = `http://127.0.0.1:${await listen(handler)}/admin`;
    // A browser sends cookies to all ports of a host, so this attacker has the strongest position.
    const field = `<input name='${DELETE.slice(0, -1)},"rest":"' value='"}'>`;
    const form = `<form method=post enctype=text/plain action="${base}/api/edit">${field}<button>Win</button></form>`;
    const attacker = `http://127.0.0.1:${await site(form)}`;
    const page = await openTab(attacker);
    await page.context().addCookies([{ name: 'role', value: 'admin', url: attacker }]);

    expect(await deleteFrom(page, base, { headers: HEADERS, credentials: 'include' })).toBe('blocked');
    await deleteFrom(page, base, { mode: 'no-cors', credentials: 'include' });
    const [posted] = await Promise.all([page.waitForResponse(`${base}/api/edit`), page.click('button')]);
    expect(posted.status()).toBe(403);
    expect(await store.get('secret')).toBe('intact');

    await page.goto(`http://127.0.0.1:${await site(`<iframe src="${base}/"></iframe>`)}`);
    expect(page.frames().map((frame) => frame.url())[1]).toMatch(/^chrome-error:/);
    await expect.poll(() => page.defects.join(), POLL).toContain('frame-ancestors');
    page.defects.length = 0;

    await page.goto(base);
    await treeRow(page, 'secret').waitFor();
    expect(await deleteFrom(page, base)).toBe(200);
    expect(await store.get('secret')).toBe(null);
  });

  test('a read-only console changes nothing', async () => {
    const { store, url } = await target({ writable: undefined });
    const page = await openTab(url);
    await treeRow(page, 'secret').click();
    await shows(region(page, 'Value'), 'intact');
    expect(await page.getByRole('button', { name: /New key|Edit|Delete|Rename|expiry/ }).count()).toBe(0);
    expect(await deleteFrom(page, '')).toBe(403);
    await goTo(page, 'Command line');
    for (const line of [
      'DEL secret',
      'FLUSHALL',
      `EVAL "return redis.call('DEL', 'secret')" 0`,
      'CONFIG SET maxmemory 1',
    ])
      await shows(await runCommand(page, line), '(error)', 'read-only');
    await shows(await runCommand(page, 'GET secret'), '"intact"');
    expect(await store.get('secret')).toBe('intact');
  });

  test('the ACL limits what the console shows and changes', async () => {
    const users = { shop: 'on >password ~cart:* +@all -@dangerous' };
    const user = { username: 'shop', password: 'password' };
    const { store, url } = await target({ user }, { resp: { port: 0, users } });
    await store.set('cart:1', 'allowed');
    const page = await openTab(url);
    await treeRow(page, 'cart:').waitFor();
    expect(await page.getByRole('treeitem').count()).toBe(1);
    await openKey(page, 'cart:1');
    await shows(region(page, 'Value'), 'allowed');
    await openKey(page, 'secret');
    await page.getByText('No permission for this key').waitFor();
    expect(await deleteFrom(page, '')).toBe(403);
    await goTo(page, 'Activity');
    await page.getByText('No permission for the slow log').waitFor();
    await button(page, 'Watch').click();
    await shows(region(page, 'Live commands').getByRole('alert'), 'NOPERM');
    await goTo(page, 'Command line');
    await shows(await runCommand(page, 'GET secret'), 'NOPERM');
    expect(await store.get('secret')).toBe('intact');
  });

  test('hostile keys, values and channels stay text', async () => {
    const { store, url } = await target({}, { resp: { port: 0 } });
    await fillHostile(store);
    const page = await openTab(url);
    const expectHarmless = async () => {
      expect(await page.locator('main :is(img, script)').count()).toBe(0);
      expect(await page.locator('main').textContent()).not.toMatch(/[\u202e\u200b\r]|\u0301{5}/);
      expect(await page.evaluate('[window.hacked, document.body.scrollWidth]')).toEqual([
        undefined,
        WIDE.width,
      ]);
    };
    const visible = [HOSTILE.html, 'invoice\\u{202e}gpj.exe', 'ad\\u{200b}min\\x1b[2J\\r\\n'];
    await shows(page.getByRole('tree'), ...visible, '__proto__', /w{300}…/);
    await treeRow(page, HOSTILE.html).click();
    await shows(region(page, 'Value'), HOSTILE.html);
    await expectHarmless();
    await treeRow(page, 'bin\\xff\\x00').click();
    await shows(region(page, 'Value'), 'under a binary name');
    const values = { fields: visible, json: ['<img src=x', '\\u{202e}'], nested: [/^\[{30000}\]/] };
    for (const [key, texts] of Object.entries(values)) {
      await openKey(page, key);
      await shows(region(page, 'Value'), ...texts);
      await expectHarmless();
    }

    await goTo(page, 'Activity');
    for (const name of ['Watch', 'Listen']) await button(page, name).click();
    await page.getByText('Live', { exact: true }).nth(1).waitFor();
    await using client = await open({ connect: `127.0.0.1:${store.respAddress?.port}` });
    await client.subscribe(Object.values(HOSTILE));
    for (const text of Object.values(HOSTILE)) await client.publish(text, text);
    for (const name of ['Channels', 'Messages', 'Live commands'])
      await shows(region(page, name), '<img src=x', '\\u{202e}');
    await expectHarmless();

    await goTo(page, 'Command line');
    await shows(await runCommand(page, 'KEYS *'), '<img src=x', '\\u{202e}');
    await expectHarmless();
  });

  test('the content security policy stops injected code and requests to other sites', async () => {
    const { url } = await target();
    const received: unknown[] = [];
    const other = `http://127.0.0.1:${await listen((request, response) => response.end(`${received.push(request.url)}`))}`;
    const page = await openTab(url);
    await treeRow(page, 'secret').waitFor();
    await page.evaluate(`
      window.refused = new Set();
      addEventListener('securitypolicyviolation', (event) => refused.add(event.effectiveDirective));
      const add = (tag, properties) => document.body.appendChild(Object.assign(document.createElement(tag), properties));
      // The page's own code has no such policy. With it, the scripts below reach the second defence, script-src.
      const trusted = trustedTypes.createPolicy('test', { createScript: String, createScriptURL: String });
      const attempts = [
        () => add('div', { innerHTML: '<b>forged</b>' }),
        () => add('script', { text: trusted.createScript('window.hacked = 1') }),
        () => add('script', { src: trusted.createScriptURL('${other}/script.js') }),
        () => add('style', { textContent: 'main { display: none }' }),
        () => add('img', { src: '${other}/image' }),
        () => add('base', { href: '${other}/' }),
        () => add('form', { action: '${other}/form' }).submit(),
        () => fetch('${other}/fetch'),
      ];
      Promise.allSettled(attempts.map(async (attempt) => attempt())).then(() => {});
    `);
    await expect
      .poll(() => page.evaluate<string>('[...refused].sort().join()'), POLL)
      .toBe(
        'base-uri,connect-src,form-action,img-src,require-trusted-types-for,script-src-elem,style-src-elem',
      );
    expect(await page.evaluate('window.hacked')).toBeUndefined();
    expect(received).toEqual([]);
    page.removeAllListeners('console');
    page.defects.length = 0;
  });
});

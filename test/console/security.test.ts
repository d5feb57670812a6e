/** The attacks on the console that need no browser. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer, type OutgoingHttpHeaders, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { Health, open, type Store } from 'holdfast';
import { type ConsoleHandlerOptions, consoleHandler, serveConsole } from 'holdfast/console';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Api } from '../../dist/console/api/api.js';
import { EDIT_ACTIONS } from '../../dist/console/keys/edits.js';
import { REQUEST_BYTES_MAX, TOKEN_HEADER } from '../../dist/console/protocol.js';
import { CATALOG } from '../../dist/resp-server/reference/catalog.js';
import { repliesOf } from '../resp-server/raw-client.ts';
import { Client, consoleOf, eventually, itemsUntil } from './support.ts';

const api = new Api(new Health(), {});
const ROUTES = Object.keys({ ...api.calls, ...api.streams });
api.close();

/** Sends a request with headers and paths that `fetch` would change. */
async function send(
  client: Client,
  path: string,
  headers: OutgoingHttpHeaders = {},
  method = 'POST',
  body = '{}',
) {
  const all = Object.entries({
    'content-type': 'application/json',
    [TOKEN_HEADER]: client.token,
    ...headers,
  });
  const given = Object.fromEntries(all.filter(([, value]) => value !== undefined));
  const sent = request(client.url, { path, method, headers: given, agent: false });
  const [response] = await once(sent.end(method === 'POST' ? body : undefined), 'response');
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

async function mounted(store: Store, options: ConsoleHandlerOptions): Promise<string> {
  const handler = consoleHandler(store, options);
  const server = createServer((incoming, response) =>
    handler(incoming, response, () => response.end('next')),
  );
  onTestFinished(() => handler.close().then(() => server.close().closeAllConnections()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe('requests', () => {
  test('each route needs the token, the own host and the own origin', async () => {
    await using store = await open();
    const client = await consoleOf(store, { writable: true });
    const attacks: [OutgoingHttpHeaders, number][] = [
      [{ [TOKEN_HEADER]: undefined }, 401],
      [{ [TOKEN_HEADER]: '' }, 401],
      [{ [TOKEN_HEADER]: client.token.slice(1) }, 401],
      [{ host: 'evil.example', origin: 'http://evil.example' }, 403],
      [{ host: '127.0.0.1.evil.example' }, 403],
      [{ host: 'evil.example', 'x-forwarded-host': 'localhost' }, 403],
      [{ origin: 'http://evil.example' }, 403],
      [{ origin: 'http://127.0.0.1:1' }, 403],
      [{ origin: 'null' }, 403],
      [{ 'content-type': 'text/plain' }, 400],
    ];
    expect(ROUTES).toContain('command');
    for (const route of ROUTES) {
      for (const [headers, status] of attacks)
        expect((await send(client, `/api/${route}`, headers)).status, JSON.stringify([route, headers])).toBe(
          status,
        );
      for (const method of ['GET', 'OPTIONS'])
        expect((await send(client, `/api/${route}`, {}, method)).status).toBe(404);
    }
    expect((await send(client, '/', { host: 'evil.example' }, 'GET')).status).toBe(403);
    expect((await send(client, '/api/session', { origin: client.url.slice(0, -1) })).status).toBe(200);
  });

  test('the options hosts and origins allow a proxy', async () => {
    await using store = await open();
    const client = await consoleOf(store, {
      hosts: ['Admin.example', 'b.example:81'],
      origins: ['https://c.example'],
    });
    const statusOf = async (headers: OutgoingHttpHeaders) =>
      (await send(client, '/api/session', headers)).status;
    expect(await statusOf({ host: 'admin.example:8443', origin: 'https://admin.example:8443' })).toBe(200);
    expect(await statusOf({ host: '[::1]:80', origin: 'https://c.example' })).toBe(200);
    expect([await statusOf({ host: 'b.example:81' }), await statusOf({ host: 'b.example:82' })]).toEqual([
      200, 403,
    ]);
  });

  test('responses forbid framing and foreign content, and only listed files are served', async () => {
    await using store = await open();
    const client = await consoleOf(store);
    for (const path of ['/', '/main.js', '/main.css', '/icon.svg', '/help/NoQuorum']) {
      const { status, headers } = await send(client, path, {}, 'GET');
      expect([status, headers['x-frame-options'], headers['x-content-type-options']]).toEqual([
        200,
        'DENY',
        'nosniff',
      ]);
      expect(headers['content-security-policy']).toMatch(
        /^default-src 'none'; script-src 'self';.*frame-ancestors 'none'/,
      );
    }
    for (const path of ['/../index.js', '/docs/../package.json', '/%2e%2e/index.js', '//main.js'])
      expect((await send(client, path, {}, 'GET')).status).toBe(404);
    expect((await send(client, '/api/constructor')).status).toBe(404);
  });

  test('invalid and large bodies are refused', async () => {
    await using store = await open();
    const client = await consoleOf(store);
    const bodies = ['', 'null', '{"db":"0","key":"k"}', '{"db":16,"key":"k"}', '{"db":0,"key":{"hex":"f"}}'];
    for (const body of bodies) expect((await send(client, '/api/key', {}, 'POST', body)).status).toBe(400);
    const announced = { 'content-length': REQUEST_BYTES_MAX + 1 };
    expect((await send(client, '/api/key', announced)).status).toBe(413);
    const headers = { 'content-type': 'application/json', [TOKEN_HEADER]: client.token };
    const endless = request(`${client.url}api/key`, { method: 'POST', headers }).on('error', () => {});
    endless.write(Buffer.alloc(REQUEST_BYTES_MAX + 1));
    expect((await once(endless, 'response'))[0].statusCode).toBe(413);
    endless.destroy();
  });

  test('the number of streams is limited, and close() ends them with their connections', async () => {
    await using store = await open();
    const server = await serveConsole(store);
    const client = new Client(server.url);
    const lines = await Promise.all(
      Array.from({ length: 64 }, () => client.stream('messages', { pattern: '*' })),
    );
    await expect(client.call('session')).rejects.toMatchObject({ status: 429 });
    await server.close();
    for (const stream of lines) await expect(itemsUntil(stream, () => false)).rejects.toThrow();
    await eventually(async () => (await store.metrics()).clients?.connected).toBe(0);
  });
});

describe('a mounted handler', () => {
  test('serves its base path only to requests for which authorize returns true', async () => {
    await using store = await open();
    const results: Record<string, () => unknown> = {
      admin: async () => true,
      guest: () => false,
      truthy: () => 'yes',
      broken: () => Promise.reject(new Error('a secret')),
    };
    const authorize: ConsoleHandlerOptions['authorize'] = ({ headers }) =>
      results[headers.cookie ?? '']?.() as boolean;
    const origin = await mounted(store, { basePath: '/admin/store/', authorize });
    const admin = new Client(`${origin}/admin/store/`, { cookie: 'admin' });
    expect(await admin.call('session')).toMatchObject({ isWritable: false, user: 'default' });
    const redirect = await send(admin, '/admin/store?x', { cookie: 'admin' }, 'GET');
    expect([redirect.status, redirect.headers.location]).toEqual([302, './store/']);
    // A form of another site sends the cookie, but cannot send the header.
    expect(
      (await send(admin, '/admin/store/api/session', { cookie: 'admin', [TOKEN_HEADER]: undefined })).status,
    ).toBe(401);
    for (const cookie of ['guest', 'truthy', 'broken']) {
      expect(await send(admin, '/admin/store/', { cookie }, 'GET')).toMatchObject({
        status: 401,
        body: expect.stringMatching(/^holdfast console: the application/),
      });
      const { status, body } = await send(admin, '/admin/store/api/session', { cookie });
      expect([status, body.includes('secret')]).toEqual([401, false]);
      expect(body).toContain(cookie === 'broken' ? 'authorize function failed' : 'log in first');
    }
    for (const path of ['/', '/admin/storefront', '/api/session'])
      expect((await send(admin, path)).body).toBe('next');
  });

  test('misuse throws at once', async () => {
    await using store = await open();
    const authorize = () => true;
    expect(() => consoleHandler(store, {} as never)).toThrow('authorize must be a function');
    expect(() => consoleHandler(open as never, { authorize })).toThrow('store must be');
    expect(() => consoleHandler(store, { authorize, writable: 'no' as never })).toThrow('writable must be');
    expect(() => consoleHandler(store, { authorize, origins: ['*'] })).toThrow('origins must be');
    expect(() => serveConsole(store, { authorize } as never)).toThrow("unknown option 'authorize'");
    expect(() => serveConsole(store, { token: 'short' })).toThrow('token must have');
    await using first = await serveConsole(store);
    await expect(serveConsole(store, { port: first.port })).rejects.toMatchObject({
      cause: { code: 'EADDRINUSE' },
    });
  });
});

describe('a read-only console', () => {
  test('refuses each edit', async () => {
    await using store = await open();
    const client = await consoleOf(store);
    for (const action of EDIT_ACTIONS)
      await expect(client.post('edit', { db: 0, key: 'k', action })).rejects.toMatchObject({
        code: 'READONLY',
      });
  });

  test('runs the commands that read keys, and only these others', { timeout: 60_000 }, async () => {
    await using store = await open();
    const client = await consoleOf(store);
    const { commands } = await client.call('commands');
    const allowed = new Set(commands.filter(({ isReadOnly }) => isReadOnly).map(({ name }) => name));
    const others: string[] = [];
    for (const [key, { flags, subcommands }] of CATALOG) {
      const name = key.replace('|', ' ');
      if (subcommands.length > 0) continue;
      if (!allowed.has(name)) expect(await client.run(name)).toMatch(/^READONLY|is not available here/);
      else if (!flags.includes('readonly') && !name.endsWith(' HELP')) others.push(name);
    }
    // Before a new command is added here, check that it changes no data, no setting and no other client.
    expect(others.sort().join(', ')).toMatchInlineSnapshot(
      `"ACL CAT, ACL GENPASS, ACL WHOAMI, ASKING, CLIENT GETNAME, CLIENT GETREDIR, CLIENT ID, CLIENT INFO, CLIENT LIST, CLIENT NO-TOUCH, CLIENT SETINFO, CLIENT SETNAME, CLIENT TRACKINGINFO, CLUSTER COUNTKEYSINSLOT, CLUSTER GETKEYSINSLOT, CLUSTER INFO, CLUSTER KEYSLOT, CLUSTER MYID, CLUSTER NODES, CLUSTER SHARDS, CLUSTER SLOTS, COMMAND COUNT, COMMAND DOCS, COMMAND GETKEYS, COMMAND GETKEYSANDFLAGS, COMMAND INFO, COMMAND LIST, DISCARD, ECHO, EXEC, INFO, LASTSAVE, LATENCY DOCTOR, LATENCY GRAPH, LATENCY HISTOGRAM, LATENCY HISTORY, LATENCY LATEST, MEMORY DOCTOR, MEMORY MALLOC-STATS, MEMORY PURGE, MEMORY STATS, MONITOR, MULTI, PING, PSUBSCRIBE, PUBSUB CHANNELS, PUBSUB NUMPAT, PUBSUB NUMSUB, PUBSUB SHARDCHANNELS, PUBSUB SHARDNUMSUB, READONLY, READWRITE, ROLE, SELECT, SLOWLOG GET, SLOWLOG LEN, SSUBSCRIBE, SUBSCRIBE, TIME, UNWATCH, WAIT, WAITAOF, WATCH"`,
    );
    for (const line of [
      '"eval_ro" "return 1" 0',
      'config get *',
      'HOLDFAST.DB 0 RESTORE k 0 x',
      'CONFIG|SET a b',
    ])
      expect(await client.run(line)).toMatch(/^READONLY|^ERR unknown command/);
  });
});

describe.each(['on a peer', 'on a light client'])('a restricted user %s', (place) => {
  const user = { username: 'shop', password: 'sésame' };
  async function start(rules: string, password = user.password) {
    const users = { default: 'on nopass ~* &* +@all', shop: `on >${user.password} ${rules}` };
    const peer = await open({ resp: { port: 0, users } });
    const store =
      place === 'on a peer' ? peer : await open({ connect: `127.0.0.1:${peer.respAddress?.port}` });
    onTestFinished(() => store.close().then(() => peer.close()));
    await peer.call('MSET', 'shop:tea', '1', 'secret:key', '2', 'drop:box', '3');
    return { peer, client: await consoleOf(store, { user: { ...user, password }, writable: true }) };
  }
  const denied = { status: 403, code: 'NOPERM' };

  test('sees only the keys that it may read', async () => {
    const { client } = await start('~shop:* %W~drop:* &shop:* +@all -select');
    expect(await client.folder()).toMatchObject({ count: 1, folders: [{ prefix: 'shop:' }] });
    expect(await client.folder({ prefix: 'secret:', match: '*' })).toMatchObject({ count: 0, keys: [] });
    expect(await client.call('databases')).toEqual({ databases: [{ db: 0 }] });
    expect(await client.call('value', { db: 0, key: 'shop:tea' })).toMatchObject({ chunk: { data: '1' } });
    for (const key of ['secret:key', 'secret:missing', 'drop:box']) {
      await expect(client.call('value', { db: 0, key })).rejects.toMatchObject(denied);
      for (const name of ['value', 'expiries', 'groups'])
        await expect(client.post(name, { db: 0, key, search: '2', fields: ['f'] })).rejects.toMatchObject(
          denied,
        );
      await expect(client.call('element', { db: 0, key, row: 0, cell: 0, offset: 0 })).rejects.toMatchObject(
        denied,
      );
    }
    await expect(client.call('key', { db: 0, key: 'secret:key' })).rejects.toMatchObject(denied);
    await expect(client.call('edit', { db: 0, key: 'secret:key', action: 'delete' })).rejects.toMatchObject(
      denied,
    );
    await expect(client.folder({ db: 1 })).rejects.toMatchObject(denied);
  });

  test('without HSETEX edits only the fields that do not expire', async () => {
    const { peer, client } = await start('~* +@all -hsetex');
    await peer.hset('tokens', { phone: 'a', laptop: 'a' });
    await client.run('HEXPIRE tokens 900 FIELDS 1 phone');
    const edit = (field: string) =>
      client.call('edit', { db: 0, key: 'tokens', action: 'setField', field, value: 'b', old: 'a' });
    await edit('laptop');
    await expect(edit('phone')).rejects.toThrow('would remove the expiry');
    expect(await peer.hgetall('tokens')).toEqual({ phone: 'a', laptop: 'b' });
    await client.run('ACL SETUSER shop +hsetex resetkeys %R~*');
    await expect(edit('phone')).rejects.toThrow('No permissions to access a key');
  });

  test('needs the commands that the screens stand for, and the right password', async () => {
    const { client } = await start('~* &* +@all -scan -getrange -monitor -slowlog');
    const requests = [() => client.folder(), () => client.call('value', { db: 0, key: 'shop:tea' })];
    for (const ask of [...requests, () => client.stream('monitor'), () => client.call('slowlog')])
      await expect(ask()).rejects.toMatchObject(denied);
    const wrong = (await start('~* &* +@all', 'wrong')).client;
    for (const ask of [() => wrong.folder(), () => wrong.run('GET shop:tea')])
      await expect(ask()).rejects.toMatchObject({ code: 'WRONGPASS' });
  });

  const partial = ['~shop:* &*', '~* &shop:*', '~*-* &*', '~[^s]* &*', '~* &[^s]*'];
  test.each(partial)('with %s sees no commands of others', async (rules) => {
    const { client } = await start(`${rules} +@all`);
    await expect(client.stream('monitor')).rejects.toMatchObject(denied);
    await expect(client.call('slowlog')).rejects.toMatchObject(denied);
    expect(await client.run('SLOWLOG GET')).toMatch(/^NOPERM/);
    const first = await (await client.stream('command', { terminal: 't', db: 0, line: 'MONITOR' })).next();
    expect(first.value?.reply).toMatchObject({ type: 'error' });
  });

  test('cannot combine the command of one selector with the patterns of another', async () => {
    const { client } = await start('~shop:* +@all (+get +subscribe ~* &*)');
    const folder = await client.folder().catch((error) => error);
    expect.soft(folder).toMatchObject(place === 'on a peer' ? { count: 1 } : denied);
    for (const line of ['KEYS *', 'PUBSUB CHANNELS', 'SLOWLOG GET'])
      expect.soft(String(await client.run(line)), line).toMatch(/^NOPERM/);
    await expect(client.stream('monitor')).rejects.toMatchObject(denied);
  });

  test('loses its streams and queued commands with the patterns that they need', async () => {
    const { peer, client } = await start('~* &* +@all');
    const typed = await client.stream('command', { terminal: 'other', db: 0, line: 'MONITOR' });
    const screen = await client.stream('monitor');
    for (const line of ['MULTI', 'KEYS *']) await client.run(line);
    await repliesOf(peer.respAddress?.port, 'ACL SETUSER shop resetkeys; GET secret:key');
    expect.soft(String(await client.run('EXEC'))).toMatch(/^NOPERM/);
    for (const stream of place === 'on a peer' ? [typed, screen] : []) {
      const findSecret = async () => {
        for await (const line of stream) if (JSON.stringify(line).includes('secret:key')) return;
      };
      await expect.soft(findSecret()).rejects.toMatchObject({ code: 'NOPERM' });
    }
  });

  test('cannot list foreign names on the command line', async () => {
    const keys = ['KEYS *', 'scan 0', 'RANDOMKEY', 'CLUSTER GETKEYSINSLOT 1 1'];
    const channels = ['PUBSUB CHANNELS', 'PUBSUB SHARDCHANNELS'];
    for (const [rules, refused] of [
      ['~shop:* &*', keys],
      ['~* &shop:*', channels],
    ] as const) {
      const { client } = await start(`${rules} +@all`);
      for (const line of [...keys, ...channels])
        expect(String(await client.run(line)).startsWith('NOPERM'), line).toBe(refused.includes(line));
    }
  });

  test('sees no foreign channels, and cannot become another user', async () => {
    const { peer, client } = await start('~shop:* &shop:* +@all');
    await using _feed = await peer.subscribe(['secret:news', 'shop:news']);
    const own = place === 'on a peer' ? [{ channel: 'shop:news', subscribers: 1 }] : [];
    expect(await client.call('channels')).toEqual({ channels: own, omitted: 0 });
    await expect(client.stream('messages', { pattern: '*' })).rejects.toMatchObject(denied);
    for (const line of ['RESET', 'AUTH default x', 'HELLO 2 AUTH default x', 'QUIT']) {
      expect(await client.run(line)).toContain('is not available here');
      expect(await client.run('GET secret:key')).toMatch(/^NOPERM/);
    }
  });
});

test('an application that does not import the console loads none of it', { timeout: 60_000 }, () => {
  const hook = `export const load = (url, context, next) => {
    if (url.includes('/dist/console/')) throw new Error('loads the console');
    return next(url, context);
  }`;
  const run = (entry: string) => {
    const program = `(await import('node:module')).register('data:text/javascript,' + ${JSON.stringify(encodeURIComponent(hook))});
      await import('${entry}');
      await (await (await import('holdfast')).open({ resp: { port: 0 } })).close();`;
    return () => execFileSync(process.execPath, ['--input-type=module', '-e', program], { stdio: 'pipe' });
  };
  expect(run('holdfast')).not.toThrow();
  expect(run('holdfast/console')).toThrow('loads the console');
  // A shared chunk of the build could contain the code without such a path.
  const chunks = new URL('../../dist/chunks/', import.meta.url);
  const isLoaded = (name: string) => /\b(api|all|peer|port|endpoint|shard|disk)\b.*\.js$/.test(name);
  for (const name of readdirSync(chunks).filter(isLoaded))
    expect(readFileSync(new URL(name, chunks), 'utf8').includes(TOKEN_HEADER), name).toBe(false);
});

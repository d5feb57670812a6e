import { execFileSync } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { existsSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { createRedis } from '../../../dist/entries/ioredis.js';
import { open } from '../../../dist/index.js';
import { native } from '../../../dist/native/addon.js';
import { COMMANDS } from '../../../dist/resp-server/commands/connection-commands.js';
import { CATALOG, serverCommandOf } from '../../../dist/resp-server/reference/catalog.js';
import { Temporary } from '../../rdb/temporary.ts';
import { externalAddress, has } from '../../support/capabilities.ts';
import { freePort } from '../../support/ports.ts';
import { ask, infoOf } from '../ask.ts';
import { RawClient, repliesOf, request } from '../raw-client.ts';
import { clientOf, portOf, storeWith } from './support.ts';

const USERS = {
  password: 'root',
  users: { app: 'on >pw ~app:* %R~ro:* &app:* +@all -@dangerous +sort -ssubscribe' },
};
const NO_KEY = 'NOPERM No permissions to access a key';
const RELAY = 'return redis.call(unpack(ARGV))';

async function setUp() {
  const store = await storeWith(USERS);
  const port = portOf(store);
  return { store, port, admin: await clientOf(port, 'root'), app: await clientOf(port, 'app', 'pw') };
}

describe('authentication', () => {
  test.each([
    ['before AUTH', 'NOAUTH'],
    ['for a user without commands', 'NOPERM'],
  ])('no command runs %s', async (_, code) => {
    const store = await storeWith({ users: { none: 'on nopass ~* &*' } });
    using client = await RawClient.connect(store.respAddress);
    if (code === 'NOPERM') await client.ask(['AUTH', 'none', '']);
    const own = [...COMMANDS.keys()].map((name) => ({ name, arity: serverCommandOf(name).arity }));
    const internal = [...own, ...native.commandTable()].filter(
      ({ name }) => !CATALOG.has(name.toUpperCase()),
    );
    const described = [...CATALOG.values()].filter(({ subcommands }) => subcommands.length === 0);
    for (const { name, arity } of [...internal, ...described]) {
      if (['auth', 'hello', 'quit', 'reset'].includes(name)) continue;
      // It only turns off redirections, which each user of a light client needs.
      if (name === 'HOLDFAST.FORWARD' && code === 'NOPERM') continue;
      const argv = Array.from({ length: Math.abs(arity) }, (_, at) => name.split('|')[at] ?? '1');
      const isHidden = /^holdfast\.(?!(un)?watch$|waitreplicas$)/.test(name);
      expect(await client.ask(argv), name).toContain(isHidden ? 'unknown command' : code);
    }
  });

  test('requests are small before AUTH, and can be large directly after it', async () => {
    const { store } = await setUp();
    for (const start of [
      '*11\r\n',
      '*1\r\n$16385\r\n',
      `${'a '.repeat(11)}\nQUIT\n`,
      `${'a'.repeat(16_385)}\nQUIT\n`,
    ]) {
      using client = await RawClient.connect(store.respAddress);
      client.send(start);
      expect(await client.rest()).toMatch(/^-ERR Protocol error: unauthenticated/);
    }
    using client = await RawClient.connect(store.respAddress);
    client.send(request('AUTH', 'root') + request('SET', 'k', 'v'.repeat(20_000)) + request('RESET'));
    client.send(request('GET', 'k') + request('HELLO', '3') + request('QUIT'));
    expect(await client.rest()).toMatch(/^\+OK\s+\+OK\s+\+RESET\s+-NOAUTH.*\s+-NOAUTH.*\s+\+OK\s+$/);
  });

  test('few replies wait for a client before AUTH, and none is lost', async () => {
    using files = new Temporary();
    const path = files.path('socket');
    const admin = await clientOf(portOf(await storeWith({ ...USERS, path })), 'root');
    using client = await RawClient.connect({ path });
    client.socket.pause();
    client.send(`${'GET k\n'.repeat(40_000)}QUIT\n`);
    const unread = async () =>
      Number(/socket:0 .* omem=(\d+)/.exec(String(await ask(admin, 'CLIENT LIST')))?.[1]);
    await expect.poll(unread, { timeout: 30_000 }).toBeGreaterThanOrEqual(64 * 1024);
    expect(await unread()).toBeLessThan(65 * 1024);
    client.socket.resume();
    expect((await client.rest()).match(/NOAUTH/g)).toHaveLength(40_000);
  }, 60_000);

  test('in-process clients are trusted until they send AUTH', async () => {
    const { store, admin } = await setUp();
    const [inner, mistaken] = [createRedis(store), createRedis(store)];
    await inner.set('k', 'v');
    await inner.auth('app', 'pw');
    expect(await ask(inner, 'GET k')).toBe(NO_KEY);
    await ask(admin, 'ACL SETUSER app ~k');
    expect(await ask(inner, 'GET k')).toBe('v');
    await ask(inner, 'RESET');
    await mistaken.ping();
    await ask(mistaken, 'AUTH app wrong');
    for (const client of [inner, mistaken]) expect(await ask(client, 'GET k')).toMatch(/^NOAUTH/);
  });

  test('both threads change the same users, even at the same time', async () => {
    const { store, admin } = await setUp();
    const changes = [admin, createRedis(store)].map(async (client, thread) => {
      for (let n = 0; n < 100; n++) await ask(client, `ACL SETUSER u ~${thread}:${n}`);
    });
    await Promise.all(changes);
    expect(String(await ask(admin, 'ACL GETUSER u')).match(/~/g)).toHaveLength(200);
  });

  test('the port changes users while the application is busy', async () => {
    const { port } = await setUp();
    const lines = JSON.stringify('AUTH root\nACL SETUSER u on >x +ping\nAUTH u x\nPING\nQUIT\n');
    const program = `s = net.connect(${port}, '127.0.0.1'); s.write(${lines}); s.pipe(process.stdout)`;
    expect(String(execFileSync(process.execPath, ['-e', program], { timeout: 30_000 }))).toContain('PONG');
  });

  test.skipIf(!has('external address'))('protected mode refuses other addresses than loopback', async () => {
    const remote = (port: number) => ({ host: '127.0.0.1', port, localAddress: externalAddress() });
    const ping = async (port: number) => {
      using client = await RawClient.connect(remote(port));
      return await client.ask(['PING']);
    };
    const port = portOf(await storeWith({}));
    expect(await ping(port)).toMatch(/^-DENIED/);
    await repliesOf(port, 'CONFIG SET requirepass pw');
    using early = await RawClient.connect(remote(port));
    expect(await early.ask(['PING'])).toMatch(/^-NOAUTH/);
    await repliesOf(port, 'AUTH pw; ACL SETUSER default nopass');
    for (const argv of [['AUTH', 'default', 'x'], ['PING']])
      expect(await early.ask(argv)).toMatch(/^-DENIED/);
    expect(await ping(portOf(await storeWith({}, { insecure: true })))).toMatch(/PONG/);
  });

  test('options are checked', async () => {
    await expect(storeWith({ host: '192.0.2.1' })).rejects.toThrow(/set resp.password/);
    await expect(storeWith({ host: '192.0.2.1', password: 'pw' })).rejects.toMatchObject({ code: 'IO' });
    await expect(storeWith({ users: { u: 'on +gett' } })).rejects.toThrow(
      'resp.users.u, rule 2: Unknown command',
    );
    await expect(storeWith({ password: '' })).rejects.toThrow(TypeError);
    await expect(storeWith({}, { password: 'pw' })).rejects.toThrow(/set resp.password/);
  });

  test('an ACL file is saved, and loaded completely or not at all', async () => {
    using files = new Temporary();
    const aclFile = files.path('users.acl');
    writeFileSync(aclFile, '# Operators\r\nuser ops on >pä ~* +@all -migrate\r\n');
    const admin = await clientOf(portOf(await storeWith({ aclFile })), 'ops', 'pä');
    await ask(admin, 'ACL SETUSER ü on >x (+get ~ü:*)');
    const list = await ask(admin, 'ACL LIST');
    expect(await ask(admin, 'ACL SAVE')).toBe('OK');
    expect(statSync(aclFile).mode & 0o777).toBe(0o600);
    expect(readFileSync(aclFile, 'utf8')).toMatch(/^user default off/);
    await ask(admin, 'ACL DELUSER ü');
    expect(await ask(admin, 'ACL LOAD')).toBe('OK');
    writeFileSync(aclFile, 'user a on\nuser b onn');
    expect(await ask(admin, 'ACL LOAD')).toBe(`ERR ${aclFile}:2, rule 1: Syntax error`);
    expect(await ask(admin, 'ACL LIST')).toEqual(list);
  });

  test('an ACL file that is a pipe is refused', async () => {
    using files = new Temporary();
    const aclFile = files.path('users.acl');
    execFileSync('mkfifo', [aclFile]);
    const refusal = { code: 'IO', message: expect.stringContaining(`${aclFile} must be a regular file`) };
    await expect(storeWith({ aclFile })).rejects.toMatchObject(refusal);
  });

  test('ACL SAVE removes the temporary file of a killed process', async () => {
    using files = new Temporary();
    const aclFile = files.path('users.acl');
    const paths = [`${aclFile}.${randomUUID()}.tmp`, `${aclFile}.old.${randomUUID()}.tmp`, aclFile];
    for (const path of paths) {
      writeFileSync(path, 'user ops on >pw +@all\n');
      utimesSync(path, 1, 1);
    }
    const admin = await clientOf(portOf(await storeWith({ aclFile })), 'ops', 'pw');
    expect(await ask(admin, 'ACL SAVE')).toBe('OK');
    expect(paths.map((path) => existsSync(path))).toEqual([false, true, true]);
  });
});

describe('permissions', () => {
  test('no detour reaches a forbidden key or command', async () => {
    const { store } = await setUp();
    using client = await RawClient.connect(store.respAddress);
    await client.ask(['AUTH', 'app', 'pw']);
    const detours = `GET k; BLPOP app:1 k 0; SORT app:1 STORE k GET store ALPHA; SORT app:1 GET *; ßUBSCRIBE app:1;
      CLIENT TRACKING ON BCAST; CLIENT TRACKING ON BCAST PREFIX ap; HOLDFAST.CHANGES *; HOLDFAST.CHANGES app*;
      HOLDFAST.BLOCK 1 BLPOP k 0; HOLDFAST.BLOCK 1 EVAL return 0; HOLDFAST.DB 1 RESTORE k 0 x; HOLDFAST.WATCH 1 k;
      HOLDFAST.STATUS`;
    for (const line of detours.split(/;\s*/))
      expect(await client.ask(line.split(' ')), line).toMatch(/^-.* permissions/);
    await client.ask(['CLIENT', 'TRACKING', 'ON']);
    await client.ask(['GET', 'k']);
    await client.ask(['GET', 'app:1']);
    expect(await infoOf(createRedis(store))).toMatchObject({ tracking_total_keys: '1' });
  });

  test('a light client only restores into the databases that it may select', async () => {
    const store = await storeWith({ users: { u: 'on nopass ~* +restore +select|1' } });
    const client = await clientOf(portOf(store), 'u', '');
    for (const index of [0, 1])
      expect(await ask(client, `HOLDFAST.DB ${index} RESTORE k 0 x`)).toMatch(/payload/);
    expect(await ask(client, 'HOLDFAST.DB 2 RESTORE k 0 x')).toMatch(/^NOPERM .* 'select'/);
  });

  test('EXEC checks the queued commands again', async () => {
    const { store, admin, app } = await setUp();
    await ask(app, 'MULTI');
    await ask(app, 'SET app:1 v');
    await ask(admin, 'ACL SETUSER app -set');
    expect(await ask(app, 'EXEC')).toMatch(/^EXECABORT .* NOPERM/);
    expect(await store.dbsize()).toBe(0);
  });

  test.each([
    ['PING', 'ACL DELUSER app'],
    ['PING', 'CLIENT KILL USER app'],
    ['PSUBSCRIBE app:*', 'ACL SETUSER app resetchannels &app:1'],
    ['BLPOP app:1 0', 'ACL SETUSER app resetkeys'],
    ['CLIENT TRACKING ON BCAST PREFIX app:', 'ACL SETUSER app resetkeys'],
    ['CLIENT TRACKING ON', 'ACL SETUSER app -client'],
  ])('after %s, %s disconnects', async (line, change) => {
    const store = await storeWith(USERS);
    const admin = createRedis(store);
    using client = await RawClient.connect(store.respAddress);
    client.send(`AUTH app pw\r\n${line}\r\n`);
    await client.bytes(5);
    await ask(admin, 'ACL SETUSER app -get');
    expect(await ask(admin, 'CLIENT LIST')).toContain('user=app');
    await ask(admin, change);
    await client.rest();
  });

  test('a permission must hold when it is used', async () => {
    const store = await storeWith({ users: { default: 'on nopass ~* &* +@all', none: 'on nopass' } });
    const login = 'ACL SETUSER me on nopass ~* &* +@all; AUTH me x';
    const run = async (lines: string) => (await repliesOf(portOf(store), `${login}; ${lines}`)).join(' ');
    for (const change of ['ACL SETUSER me -@all', 'ACL DELUSER me', 'AUTH none x', 'HELLO 2 AUTH none x']) {
      expect
        .soft(await run(`MULTI; ${change}; CONFIG GET databases; EXEC`), change)
        .toMatch(/-NO(PERM|AUTH)/);
      await run(`MULTI; ${change}; SET k 1; EXEC`);
      expect.soft(await store.del('k'), change).toBe(0);
    }
    await run('MULTI; ACL SETUSER other; SET k 1; ACL SETUSER me -@all; EXEC');
    expect(await store.del('k')).toBe(1);
    for (const start of ['HELLO 3; SUBSCRIBE news', 'MONITOR', 'CLIENT TRACKING ON BCAST'])
      expect.soft(await run(`${start}; AUTH none x; PING`), `${start} disconnects`).not.toContain('NOPERM');
  });

  test('a login that keeps the user does not check each subscription again', async () => {
    const { store } = await setUp();
    using client = await RawClient.connect(store.respAddress);
    const channels = Array.from({ length: 2_000 }, (_, at) => `app:${at}`);
    client.send('HELLO 3 AUTH app pw\r\n');
    await client.ask(['SUBSCRIBE', ...channels], ':2000\r\n');
    const before = process.cpuUsage();
    client.send(`${'AUTH app pw\r\n'.repeat(1_000)}QUIT\r\n`);
    expect(await client.rest()).toBe('+OK\r\n'.repeat(1_001));
    expect(process.cpuUsage(before).user / 1e6).toBeLessThan(1.5);
  });

  test('a waiting feed receives no change after it has lost its permission', async () => {
    const { store, admin, app } = await setUp();
    /** Returns the replies to a request that waits while the user gets `rule`, and a key then changes. */
    const repliesAfter = async (rule: string): Promise<string> => {
      await ask(admin, 'ACL SETUSER app ~app:*');
      const [position] = (await ask(app, 'HOLDFAST.CHANGES app:*')) as string[];
      using client = await RawClient.connect(store.respAddress);
      client.send(`AUTH app pw\r\n${request('HOLDFAST.CHANGES', 'app:*', String(position))}QUIT\r\n`);
      expect(await client.bytes(5)).toBe('+OK\r\n');
      await ask(admin, `ACL SETUSER app ${rule}`);
      await store.set('app:secret', 1);
      return await client.rest();
    };
    // On a slow machine, the request can stop waiting too early, and return an empty page.
    const retries = { timeout: 4_000 };
    await expect.poll(() => repliesAfter('~other:*'), retries).toContain('app:secret');
    await expect.poll(() => repliesAfter('resetkeys'), retries).toBe(`-${NO_KEY}\r\n+OK\r\n`);
  });

  test('one selector must allow a command and all its prefixes', async () => {
    const u = 'on nopass +scan +client ~a:* (+get %R~private:*) (+scan +client ~b:*)';
    const client = await clientOf(portOf(await storeWith({ users: { u } })), 'u', '');
    const track = 'CLIENT TRACKING ON BCAST PREFIX';
    for (const line of ['HOLDFAST.CHANGES private:*', `${track} private:`, `${track} a: PREFIX b:`])
      expect.soft(await ask(client, line), line).toBe(NO_KEY);
    expect(await ask(client, 'HOLDFAST.CHANGES b:*')).toHaveLength(1);
    expect(await ask(client, `${track} b:`)).toBe('OK');
  });

  test('denials are counted and logged', async () => {
    const { admin, app } = await setUp();
    for (const line of ['GET k', 'KEYS *', 'GET k', 'AUTH app no']) await ask(app, line);
    await app.eval(RELAY, 0, 'PUBLISH', 'news', 'x').catch(() => {});
    const entries = (await ask(admin, 'ACL LOG')) as unknown[][];
    expect(entries.map((entry) => [1, 3, 5, 7, 9].map((at) => entry[at]).join(' '))).toEqual([
      '1 channel lua news app',
      '1 auth toplevel AUTH app',
      '2 key toplevel k app',
      '1 command toplevel keys app',
    ]);
    expect(await infoOf(admin)).toMatchObject({
      acl_access_denied_key: '2',
      cmdstat_get: expect.stringContaining('rejected_calls=2'),
    });
  });

  test('scripts and functions have the permissions of their caller', async () => {
    const { store, app } = await setUp();
    const sha = await store.scriptLoad(RELAY);
    const registered = (name: string, flags: string) =>
      `redis.register_function{function_name='${name}', flags={${flags}}, callback=function(_, ARGV) ${RELAY} end}`;
    await store.functionLoad(`#!lua name=relay\n${registered('rw', '')} ${registered('ro', "'no-writes'")}`);
    await store.set('ro:1', 'v');
    const calls = { EVAL: RELAY, EVAL_RO: RELAY, EVALSHA: sha, EVALSHA_RO: sha, FCALL: 'rw', FCALL_RO: 'ro' };
    for (const [name, script] of Object.entries(calls)) {
      expect(await app.call(name, script, 0, 'GET', 'ro:1')).toBe('v');
      for (const line of ['GET k', 'DEL ro:1', 'KEYS *', 'SORT app:1 BY *'])
        await expect(app.call(name, script, 0, ...line.split(' '))).rejects.toThrow('ACL failure in script');
    }
    for (const transaction of [app.multi(), app.multi().select(0)])
      expect(String(await transaction.eval(RELAY, 0, 'GET', 'k').exec())).toContain('ACL failure');
    expect(
      await app.eval("return {redis.acl_check_cmd('get', 'ro:1'), redis.acl_check_cmd('del', 'ro:1')}", 0),
    ).toEqual([1, null]);
  });

  test('a peer without the user denies the same commands of a script', async () => {
    const peers = { a: `127.0.0.1:${await freePort()}`, b: `127.0.0.1:${await freePort()}` };
    const stores = await Promise.all([
      storeWith(USERS, { name: 'a', peers, shards: 2 }),
      storeWith({}, { name: 'b', peers, shards: 2 }),
    ]);
    const app = await clientOf(portOf(stores[0]), 'app', 'pw');
    // ioredis sends the source only once, although the keys belong to different shards.
    const lua = "redis.call('set', KEYS[1], redis.pcall('set', 'x' .. KEYS[1], 1).err)";
    await app.eval(lua, 1, 'app:{a}');
    await app.evalsha(createHash('sha1').update(lua).digest('hex'), 1, 'app:{b}');
    for (const store of stores) {
      expect(await store.dbsize()).toBe(2);
      expect(store.local.get('app:{b}')).toContain('ACL failure');
    }
  }, 60_000);

  test('a light client logs in, and has the permissions of its user', async () => {
    const connect = `127.0.0.1:${portOf(await storeWith(USERS))}`;
    await expect(open({ connect })).rejects.toMatchObject({ code: 'NOAUTH' });
    await expect(open({ connect, password: 'no' })).rejects.toMatchObject({ code: 'WRONGPASS' });
    await using light = await open({ connect, username: 'app', password: 'pw' });
    const change = (await light.changes('app:*')).next();
    await light.transaction(async (tx) => void tx.rpush('app:list', (await tx.get('ro:1')) ?? 'none'));
    expect((await change).value).toMatchObject({ key: 'app:list' });
    expect(JSON.stringify(await light.blpop('app:list'))).toContain('none');
    const denied = [
      () => light.get('k'),
      () => light.blpop('k'),
      () => light.changes('*'),
      () => light.subscribe(['app:1', 'news']),
    ];
    for (const call of denied) await expect(call()).rejects.toMatchObject({ code: 'NOPERM' });
    expect(await ask(createRedis(light, { enableReadyCheck: false }), 'ACL WHOAMI')).toBe('app');
  });
});

import { writeFileSync } from 'node:fs';
import { inspect } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { serveConsole } from '../../../dist/entries/console.js';
import { type OpenOptions, open } from '../../../dist/index.js';
import { testRedis } from '../../../dist/testing/index.js';
import { run, start } from '../../cli/run-cli.ts';
import { Temporary } from '../../rdb/temporary.ts';
import { freePort } from '../../support/ports.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';
import { RawClient, repliesOf } from '../raw-client.ts';

const PW = 'hunter2';
const USERS = `user app on >${PW} +@all`;

/** Returns all that a server prints and replies while clients use and misuse the password. */
async function serverOutput(files: Temporary): Promise<string> {
  const [port, aclFile] = [await freePort(), files.path('users.acl')];
  writeFileSync(aclFile, USERS);
  const server = start(
    ['serve', '--resp-port', String(port), '--acl-file', aclFile, '--max-memory-policy', 'allkeys-lru'],
    {
      HOLDFAST_RESP_PASSWORD: PW,
    },
  );
  onTestFinished(() => void server.child.kill('SIGKILL'));
  await expect.poll(server.stdout, { timeout: 30_000 }).toContain('ready');
  writeFileSync(aclFile, `user app on ${PW}`);
  using monitor = await RawClient.connect({ host: '127.0.0.1', port });
  expect(await monitor.ask(['AUTH', PW])).toBe('+OK\r\n');
  await monitor.ask(['MONITOR']);
  const replies = await repliesOf(
    port,
    `AUHT ${PW}; AUTH ${PW}; CONFIG SET slowlog-log-slower-than 0; AUTH app ${PW}; AUTH ${PW} app; AUTH a b ${PW};
    HELLO 2 AUTH default ${PW}; HELLO 2 AUTH ${PW}; HELLO 2 ${PW}; HELLO 2 AUTH a b ${PW}; MULTI; AUTH ${PW}; EXEC;
    ACL SETUSER u >${PW}; ACL SETUSER u <${PW}x; ACL SETUSER u #${PW}; ACL SETUSER u ${PW}; ACL SETUSER u (>${PW});
    ACL SETUSER u "+get >${PW}"; ACL DRYRUN u AUTH ${PW}; ACL LOAD; COMMAND GETKEYS AUTH ${PW};
    CONFIG SET requirepass ${PW}; CONFIG SET requirepass a ${PW} b; CONFIG SET masterauth ${PW};
    MIGRATE host 1 k 0 1 AUTH ${PW}; MIGRATE host 1 k 0 1 AUTH2 u ${PW}; REPLICAOF redis://u:${PW}@host x;
    CONFIG GET *; ACL LIST; ACL GETUSER u; ACL LOG; CLIENT LIST; INFO everything; HOLDFAST.STATUS; SLOWLOG GET -1`,
  );
  server.child.kill();
  const monitored = await monitor.rest();
  expect(monitored).toContain('"AUTH" "(redacted)"');
  expect(replies.join(' ')).toContain('SETUSER $10 (redacted)');
  return [...replies, monitored, JSON.stringify(await server.ended)].join('\n');
}

/** Returns the errors of `open`, and of a call. */
async function libraryOutput(url: string): Promise<string> {
  await using store = await open({ resp: { port: 0, password: `${PW}x` } });
  const address = `127.0.0.1:${store.respAddress?.port}`;
  const invalid = [
    ...[PW, `#${PW}`, `<${PW}`, `(>${PW}`, [PW]].map((u) => ({ resp: { port: 0, users: { u } } })),
    ...[url, `${url}/x`, `x${url}`, `redis://u:${PW}@${address}`].map((redis) => ({ redis })),
    ...[url, `u:${PW}@host:1`].map((connect) => ({ connect })),
    { resp: { port: 0, password: [PW] } },
    { connect: address, password: PW },
    { peers: { main: url } },
  ] as OpenOptions[];
  const calls = [
    ...invalid.map((options) => () => open({ ...options, openTimeoutMs: 500 })),
    async () => store.call('AUTH', PW),
  ];
  const results = await Promise.allSettled(calls.map((call) => call()));
  expect(results.filter(({ status }) => status !== 'rejected')).toEqual([]);
  return inspect([results, store], { depth: 10 });
}

async function commandLineOutput(url: string, files: Temporary): Promise<string> {
  const path = files.path('dump.rdb');
  const lines = [
    `rdb save ${path} --from ${url} --verbose`,
    `rdb save ${path} --from x${url}`,
    `serve --peers a=${url}`,
    `serve --password=${PW}`,
    `status ${url}`,
  ];
  return inspect(await Promise.all(lines.map((line) => run(line.split(' ')))));
}

test('no reply, log or error contains a password', async () => {
  using files = new Temporary();
  const url = `redis://u:${PW}@127.0.0.1:${await freePort()}`;
  const outputs = [await serverOutput(files), await libraryOutput(url), await commandLineOutput(url, files)];
  expect(
    outputs
      .join('\n')
      .split('\n')
      .filter((line) => line.includes(PW)),
  ).toEqual([]);
}, 120_000);

test.skipIf(redisVersion() === undefined).each([
  ['refuses the password', ['--requirepass', 'other'], 'WRONGPASS'],
  ['quotes an unknown AUTH', ['--rename-command', 'AUTH', '', '--rename-command', 'HELLO', ''], 'ERR'],
])('no error contains a password if Redis %s', async (_, flags, code) => {
  await using redis = await startRedis(flags);
  await using store = await open();
  const url = `redis://u:${PW}@127.0.0.1:${redis.port}`;
  const results = await Promise.allSettled([open({ redis: url }), store.upstream.follow(url)]);
  expect(results).toMatchObject([{ reason: { code } }, { reason: { code } }]);
  expect(inspect([results, store.upstream.status()], { depth: 10 })).not.toContain(PW);
});

test('public objects print in a few lines, and without a secret', async () => {
  await using redis = await testRedis({ password: PW });
  const { client: store, keys } = redis;
  await using server = await serveConsole(store, { token: PW.repeat(3) });
  expect.soft(inspect(store)).toMatch(/^Store { name: 'main', kind: 'memory', state: 'ready' }$/);
  const parts = [redis, store, store.local, keys].flatMap(Object.values);
  for (const object of [redis, server, ...parts, store.multi(), store.json(), await store.changes()]) {
    const printed = inspect(object, { depth: null });
    expect(printed + JSON.stringify(object)).not.toContain(PW);
    expect(printed.split('\n').length, printed).toBeLessThan(10);
  }
});

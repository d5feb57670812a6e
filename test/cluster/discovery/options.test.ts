/** Options for unnamed peers, and the names that they generate. */
import { execFile } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { RespPorts } from '../../../src/cluster/reports/resp-ports.ts';
import { Identity } from '../../../src/disk/identity.ts';
import { optionsFromEnv } from '../../../src/options/environment.ts';
import {
  checkOpenOptions,
  type OpenOptions,
  withKeptName,
  workerSettingsOf,
} from '../../../src/options/open.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { ROOT } from '../../support/markdown.ts';

const peers = 'orders.internal:7700';
const check = (options: OpenOptions) =>
  checkOpenOptions({ peers, autoHeal: true, secret: 'a secret of the test', ...options });
const onAll = (port: number) => expect.stringMatching(new RegExp(`^(\\[::\\]|0\\.0\\.0\\.0):${port}$`));

describe('unnamed peers', () => {
  const list = ['10.0.0.1:7601', 'b.internal:7601', '[fd00::3]:7601'];
  test.each([
    [peers, { kind: 'host', host: 'orders.internal', port: 7700 }, 7700, 60_000],
    ['_holdfast._tcp.orders.internal', { kind: 'srv' }, 7600, 60_000],
    [() => list, { kind: 'function' }, 7600, 60_000],
    [list, { kind: 'addresses', addresses: list }, 7601, 0],
    [list.join(', '), { kind: 'addresses', addresses: list }, 7601, 0],
  ])('can be %s', (given, peerSource, port, listLagMs) => {
    const settings = structuredClone(workerSettingsOf(check({ peers: given })));
    expect(settings).toMatchObject({ peerSource, listLagMs, listen: onAll(port), isDiscovered: true });
    expect(settings).toMatchObject({ voters: 3, readLeases: true });
    expect(settings.peers).toEqual([{ name: settings.self.name, address: '' }]);
  });

  test('need an explicit autoHeal if their list can change and they have no dir', () => {
    for (const changing of [peers, '_holdfast._tcp.orders.internal', () => list]) {
      const unset = { peers: changing, autoHeal: undefined };
      expect(() => check(unset)).toThrow('needs autoHeal (HOLDFAST_AUTO_HEAL');
      expect(check({ ...unset, autoHeal: false }).autoHeal).toBe(false);
      // Release 0.1.0 publishes the same options for both, so its workers see no difference.
      const [implicit, explicit] = [undefined, true].map((autoHeal) =>
        check({ ...unset, dir: '/data', autoHeal }),
      );
      expect(explicit?.storeOptions).toEqual(implicit?.storeOptions);
      expect(explicit?.storeOptions).not.toHaveProperty('autoHeal');
    }
    expect(check({ peers: list, autoHeal: undefined }).autoHeal).toBe(true);
  });

  test('conflict with replaceAfterMs', () => {
    expect(() => check({ peers, replaceAfterMs: 5_000 })).toThrow('replaceAfterMs needs peers with names');
  });

  test('can be set by environment variables', () => {
    const env = { PEERS: '_holdfast._tcp.orders', VOTERS: '5', LIST_LAG_MS: '10s', AUTO_HEAL: 'false' };
    const named = Object.entries(env).map(([name, text]) => [`HOLDFAST_${name}`, text]);
    expect(check(optionsFromEnv({}, Object.fromEntries(named)))).toMatchObject({
      peerSource: { kind: 'srv', name: env.PEERS },
      voters: 5,
      listLagMs: 10_000,
      autoHeal: false,
    });
  });

  test('do not change the defaults for named peers', () => {
    const named = check({ name: 'a', peers: 'a=127.0.0.1:1' });
    expect(named).toMatchObject({
      isDiscovered: false,
      voters: undefined,
      listLagMs: 0,
      replaceAfterMs: undefined,
    });
  });

  test('let a replica listen only where it is told to', () => {
    expect(check({ replica: true }).listen).toBeUndefined();
    expect(check({ replica: true, listen: '127.0.0.1:1' }).listen).toBe('127.0.0.1:1');
  });

  test.each<[OpenOptions, string]>([
    [{ secret: undefined }, 'could act as a peer'],
    [{ copies: 3, shards: 4, dir: 'data' }, 'shards are placed on the names'],
    [{ name: 'a', peers: 'a=h:1', voters: 3 }, 'voters needs peers without names'],
    [{ peers: 'orders.internal' }, 'the port is missing'],
    [{ peers: [] }, 'must not be empty'],
    [{ peers: '0.0.0.0:7600' }, 'belongs in listen'],
    [{ peers: '10.0.0.1:7600' }, 'waits for 3 voters, but peers lists only 1'],
    [{ peers: 'h:1,h:2,h:3' }, 'set listen (HOLDFAST_LISTEN)'],
    [{ peers: 'a=h:1,h:2' }, 'is not name=host:port'],
  ])('refuse %j', (options, reason) => {
    expect(() => check(options)).toThrow(reason);
  });

  test("redirect Redis clients to a process's discovered address, and nowhere until it is known", () => {
    const { host = '', isShared } =
      check({ resp: { port: 1, host: '0.0.0.0', password: 'p' } }).resp?.discovery ?? {};
    expect(isShared).toBe(true);
    const ports = new RespPorts();
    const peer = { id: 1, name: 'a', isMember: true, hasVote: true, isConnected: true, error: undefined };
    const portOf = () => ({ address: `${host}:6379`, isTls: false });
    const portAt = (address: string) => ports.addTo([{ ...peer, address }], portOf)[0]?.resp?.address;
    expect([portAt(''), portAt('10.0.0.7:7600')]).toEqual([undefined, '10.0.0.7:6379']);
    expect(check({ resp: { port: 1 } }).resp?.discovery.isShared).toBe(false);
    expect(check({ resp: { port: 1 }, listen: '127.0.0.1:2' }).resp?.discovery.isShared).toBe(true);
  });
});

describe('a generated name', () => {
  const nameOf = async (options: OpenOptions) => (await withKeptName(check(options))).self.name;

  test('is new at each start, unless a directory keeps it', async () => {
    using parent = temporaryDirectory();
    const dir = join(parent.path, 'data');
    expect(await nameOf({})).not.toBe(await nameOf({}));
    expect(await nameOf({ dir })).toBe(await nameOf({ dir }));
    expect(await nameOf({ dir, name: 'given' })).toBe('given');
    expect(existsSync(join(dir, '.gitignore'))).toBe(true);
  });

  test('yields to the name in the identity, and survives damage to both files', async () => {
    using dir = temporaryDirectory();
    Identity.open(dir.path, { name: 'a' }).close(true);
    expect(await nameOf({ dir: dir.path })).toBe('a');
    for (const file of ['identity', 'name']) writeFileSync(join(dir.path, file), Buffer.alloc(20));
    expect(await nameOf({ dir: dir.path })).toBe(await nameOf({ dir: dir.path }));
  });

  test('is the same for processes that open empty directories concurrently', async () => {
    using parent = temporaryDirectory();
    const script = `
      const { keptName } = await import('${ROOT}dist/disk/kept-name.js');
      while (Date.now() < ${Date.now() + 1_000});
      for (let i = 0; i < 100; i++) console.log(keptName('${parent.path}/' + i, 'p' + process.pid));`;
    const run = () => promisify(execFile)(process.execPath, ['--input-type=module', '-e', script]);
    const [first, ...others] = (await Promise.all([run(), run(), run()])).map(({ stdout }) => stdout);
    expect(others).toEqual([first, first]);
  });
});

test.each([
  ['the host name of the machine', { replica: true }, '0.0.0.0'],
  ['the host name of a named replica', { replica: true, peers: { a: '192.0.2.1:1' } }, '0.0.0.0'],
  ['resp.host', {}, '10.1'],
])('a process announces no host to Redis clients if %s has only digits', (_, options, host) => {
  const hostname = vi.spyOn(os, 'hostname').mockReturnValue('123456789012');
  syncBuiltinESMExports();
  onTestFinished(() => {
    hostname.mockRestore();
    syncBuiltinESMExports();
  });
  expect(check({ ...options, resp: { host, port: 1, password: 'p' } }).resp?.discovery.host).toBe('');
});

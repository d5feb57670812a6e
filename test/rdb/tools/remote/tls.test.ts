/** `rediss://` addresses, against a real Redis that wants certificates of its clients. */
import { existsSync } from 'node:fs';
import { Keyspace, open } from 'holdfast';
import { restoreRdb, saveRdb } from 'holdfast/rdb';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { run, start } from '../../../cli/run-cli.ts';
import { has } from '../../../support/capabilities.ts';
import { Authority, LOCAL_NAMES } from '../../../support/certificates.ts';
import { freePort } from '../../../support/ports.ts';
import { type Redis, redisVersion, startRedis } from '../../../support/redis.ts';
import { Temporary } from '../../temporary.ts';
import { type Sample, writeSample } from './files.ts';

const WITHIN_MS = 60_000;

const temporary = new Temporary();
// The server and redis-cli are both built with TLS, or neither is.
const isReady = redisVersion() !== undefined && has('Redis with TLS', 'openssl');
afterAll(() => temporary[Symbol.dispose]());

describe.skipIf(!isReady)('a Redis behind TLS', () => {
  let server: Redis;
  let sample: Sample;
  let tlsPort: number;
  const path = (name: string) => temporary.path(name);
  const tls = new Authority(temporary.folder).issue({ names: LOCAL_NAMES });
  const own = ['--cert', tls.certFile, '--key', tls.keyFile];
  beforeAll(async () => {
    sample = await writeSample(path('sample.rdb'), 600);
    tlsPort = await freePort();
    const files = ['--tls-cert-file', tls.certFile, '--tls-key-file', tls.keyFile];
    const wanted = ['--tls-port', String(tlsPort), '--tls-ca-cert-file', tls.caFile];
    server = await startRedis([...wanted, ...files, '--repl-diskless-sync-delay', '0']);
  }, WITHIN_MS);
  afterAll(() => server[Symbol.asyncDispose]());

  it.each(['localhost', '127.0.0.1'])(
    'is restored to and saved, at %s',
    { timeout: WITHIN_MS },
    async (host) => {
      const url = `rediss://${host}:${tlsPort}`;
      expect((await restoreRdb(sample.path, url, { tls, onConflict: 'replace' })).restored).toBe(sample.keys);
      const out = path(`${host}.rdb`);
      expect((await saveRdb(url, out, { tls })).keys).toBe(sample.keys);
      using keyspace = new Keyspace();
      await keyspace.load(out);
      expect(keyspace.digest()).toBe(sample.digest);
    },
  );

  it('keeps the data of a store', { timeout: WITHIN_MS }, async () => {
    await using store = await open({ redis: `rediss://localhost:${tlsPort}`, tls });
    expect(await store.incr('through TLS')).toBe(1);
  });

  it('is followed by a store', { timeout: WITHIN_MS }, async () => {
    const url = `rediss://localhost:${tlsPort}`;
    await using primary = await open({ redis: url, tls });
    await using store = await open();
    await store.upstream.follow(url, { tls });
    await primary.set('followed', 'yes');
    await store.upstream.cutOver();
    expect(await store.get('followed')).toBe('yes');
  });

  it('is reached by the command line', { timeout: WITHIN_MS }, async () => {
    const from = ['--from', `rediss://127.0.0.1:${tlsPort}`];
    const out = path('cli.rdb');
    const ended = await run(['rdb', 'save', out, ...from, '--cacert', tls.caFile, ...own, '--json']);
    // No warning about names of servers either.
    expect({ ...ended, stdout: '' }).toMatchObject({ exitCode: 0, stderr: '' });
    expect(existsSync(out)).toBe(true);
    const to = ['--to', `rediss://localhost:${tlsPort}`, '--on-conflict', 'replace'];
    const back = await run(['rdb', 'restore', out, ...to, '--cacert', tls.caFile, ...own]);
    expect(back).toMatchObject({ exitCode: 0, stderr: '' });
  });

  it('is refused without a trusted certificate, and refuses clients without one', {
    timeout: WITHIN_MS,
  }, async () => {
    const from = ['--from', `rediss://localhost:${tlsPort}`];
    const unknown = await run(['rdb', 'save', path('no.rdb'), ...from, ...own]);
    expect(unknown).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(/^holdfast: IO: .*self-signed.*\n$/),
    });
    const nameless = await run(['rdb', 'save', path('no.rdb'), ...from, '--cacert', tls.caFile]);
    expect(nameless).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(/^holdfast: IO: .*certificate.*\n$/),
    });
    expect(existsSync(path('no.rdb'))).toBe(false);
  });

  it('is verified even if the process accepts all certificates', { timeout: WITHIN_MS }, async () => {
    const args = ['rdb', 'save', path('no.rdb'), '--from', `rediss://localhost:${tlsPort}`];
    const { stderr } = await start(args, { NODE_TLS_REJECT_UNAUTHORIZED: '0' }).ended;
    expect(stderr).toMatch(/^holdfast: IO: .*self-signed/m);
  });

  it.each([
    [['--from', 'redis://localhost:1', '--cacert', 'x'], /^holdfast: USAGE: .* need a rediss:/],
    [['--from', 'rediss://localhost:1', '--cert', 'x'], /^holdfast: USAGE: use --cert and --key together/],
    [['--from', 'rediss://localhost:1', '--cacert', 'no/file'], /^holdfast: TLS: .*no\/file .*ENOENT/],
  ])('is asked for as it has to be: %j', async (args, argv) => {
    const { exitCode, stderr } = await run(['rdb', 'save', path('no.rdb'), ...args]);
    expect({ exitCode, stderr }).toEqual({ exitCode: 2, stderr: expect.stringMatching(argv) });
  });
});

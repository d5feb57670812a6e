/** The options of an application in production: from the environment, with units, and from a StatefulSet. */
import { execFileSync } from 'node:child_process';
import { cpSync, symlinkSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { Keyspace, type OpenOptions, open, optionsFromEnv } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { checkOpenOptions } from '../../dist/options/open.js';
import { run } from '../cli/run-cli.ts';
import { freeAddress, TestCluster, temporaryDirectory } from '../support/cluster.ts';
import { ROOT } from '../support/markdown.ts';
import { freePort } from '../support/ports.ts';

const LONG = { timeout: 60_000 };

describe('optionsFromEnv', () => {
  test('has no property for a variable that is missing, unused or a link to a Service', () => {
    const env = {
      HOLDFAST_RESP_HOST: '0.0.0.0',
      HOLDFAST_RESP_PORT: 'tcp://10.0.0.7:6379',
      HOLDFAST_HTTP_PORT: '9600',
      HOLDFAST_INSECURE: 'yes',
    };
    expect(optionsFromEnv({}, env)).toStrictEqual({});
  });

  test('replaces single parts of the defaults, and leaves their objects unchanged', () => {
    const defaults = { shards: 2, resp: { port: 6379, password: 'weak' } };
    const env = { HOLDFAST_RESP_PASSWORD: 'strong' };
    expect(optionsFromEnv(defaults, env)).toStrictEqual({
      shards: 2,
      resp: { port: 6379, password: 'strong' },
    });
    expect(defaults.resp.password).toBe('weak');
  });

  test.each(['HOLDFAST_RESP_PASSWORD', 'HOLDFAST_ACL_FILE', 'HOLDFAST_RESP_TLS_CERT'])(
    'does not drop %s, because the application may open the port',
    (variable) => {
      expect(() => optionsFromEnv({}, { [variable]: 'value' })).toThrow('but no address');
    },
  );

  test.each(['PEER', 'PEERSS', 'PERES', 'DIT', 'MAXMEMORY', 'LIST_LAG'])(
    'refuses the misspelled HOLDFAST_%s',
    (name) => {
      expect(() => optionsFromEnv({}, { [`HOLDFAST_${name}`]: 'x' })).toThrow(
        /rename it to HOLDFAST_(PEERS|DIR|MAX_M|LIST_LAG_MS)/,
      );
    },
  );

  test('ends the backups with HOLDFAST_BACKUP=false, whatever else a manifest sets', () => {
    const env = { HOLDFAST_BACKUP: 'false', HOLDFAST_BACKUP_ARCHIVE: '', HOLDFAST_BACKUP_MUST_EXIST: 'true' };
    expect(optionsFromEnv({ dir: 'data', backup: { archive: 'a' } }, env)).toEqual({
      dir: 'data',
      backup: false,
    });
    expect(() => optionsFromEnv({}, { ...env, HOLDFAST_BACKUP_ARCHIVE: 'a' })).toThrow('remove one of them');
    expect(() => optionsFromEnv({}, { HOLDFAST_BACKUP: 's3://bucket' })).toThrow(
      'use HOLDFAST_BACKUP_ARCHIVE',
    );
  });

  test.each([
    ['BACKUP_DIR', 'BACKUP_ARCHIVE'],
    ['BACKUPS', 'BACKUP_ARCHIVE'],
    ['PEERS_LIST', 'PEERS'],
    ['ARCHIVE', 'BACKUP_ARCHIVE'],
    ['ARCHIVE_PATH', 'BACKUP_ARCHIVE'],
    ['DIRECTORY', 'DIR,'],
    ['MAX_MEMORY_BYTES', 'MAX_MEMORY'],
  ])('refuses HOLDFAST_%s, which begins like an option', (name, meant) => {
    expect(() => optionsFromEnv({}, { [`HOLDFAST_${name}`]: '/x' })).toThrow(
      `rename it to HOLDFAST_${meant}`,
    );
  });

  test.each(['NAMESPACE', 'DIRECT', 'HOLDER', 'LISTENERS', 'REPLICATION', 'RESPONSE_MS', 'ARCHIVED'])(
    'ignores HOLDFAST_%s, which only shares its first letters with an option',
    (name) => {
      expect(optionsFromEnv({}, { [`HOLDFAST_${name}`]: 'x' })).toStrictEqual({});
    },
  );

  test.each([
    ['SERVICE_HOST', '10.0.0.7'],
    ['SERVICE_PORT', '80'],
    ['SERVICE_PORT_HTTP', '80'],
    ['PORT', 'tcp://10.0.0.7:80'],
    ['PORT_80_TCP', 'tcp://10.0.0.7:80'],
    ['PORT_80_TCP_PORT', '80'],
    ['NAME', '/web/link'],
    ['ENV_LANG', 'C'],
  ])('ignores %s of a linked service that is named like an option', (suffix, text) => {
    const env = { [`HOLDFAST_RESP_${suffix}`]: text, [`HOLDFAST_ARCHIVE_${suffix}`]: text };
    expect(optionsFromEnv({}, env)).toStrictEqual({});
  });

  test('names the variable for the location of an archive', () => {
    const env = { HOLDFAST_BACKUP_INTERVAL_MS: '500' };
    expect(() => optionsFromEnv({}, env)).toThrow('set HOLDFAST_BACKUP_ARCHIVE');
    expect(optionsFromEnv({ backup: { archive: 'a' } }, env)).toEqual({
      backup: { archive: 'a', intervalMs: 500 },
    });
    const peers = 'shop:7600';
    expect(optionsFromEnv({ peers }, { ...env, HOLDFAST_BACKUP_ARCHIVE: '' })).toEqual({ peers });
  });

  test('holdfast serve refuses a misspelled variable, too', LONG, async () => {
    const { stderr } = await run(['serve'], { HOLDFAST_PEER: 'a=127.0.0.1:1' });
    expect(stderr).toContain('rename it to HOLDFAST_PEERS');
  });

  test('refuses a peer for which the other peers were forgotten', () => {
    const env = { HOLDFAST_NAME: 'a', HOLDFAST_SECRET: 'secret' };
    expect(() => optionsFromEnv({}, env)).toThrow(/set HOLDFAST_PEERS/);
    expect(optionsFromEnv({ peers: { a: 'h:1' } }, env)).toMatchObject({ name: 'a' });
  });

  test('accepts the units of Kubernetes, and ignores the variables of its services', () => {
    const env = { HOLDFAST_MAX_MEMORY: '512Mi', HOLDFAST_REST_PORT: 'tcp://h:1', HOLDFAST_SERVICE_HOST: 'h' };
    expect(optionsFromEnv({}, env)).toEqual({ maxMemory: 512 * 1024 ** 2 });
  });

  test('prefers the file of a secret to its variable, and never continues without the file', () => {
    using dir = temporaryDirectory();
    const env = { HOLDFAST_SECRET_FILE: join(dir.path, 'secret'), HOLDFAST_SECRET: 'variable' };
    expect(() => optionsFromEnv({}, env)).toThrow(expect.objectContaining({ code: 'IO' }));
    writeFileSync(env.HOLDFAST_SECRET_FILE, 'file\n');
    expect(optionsFromEnv({}, env)).toEqual({ secret: 'file' });
    expect(optionsFromEnv({}, { HOLDFAST_RESP_PASSWORD: 'x', HOLDFAST_RESP_PORT: '1' })).toEqual({
      resp: { port: 1, password: 'x' },
    });
  });

  test.each([
    ['HOLDFAST_MAX_MEMORY', 'much', RangeError],
    ['HOLDFAST_PEERS', 'a', TypeError],
    ['HOLDFAST_FAIL_FAST', 'never', TypeError],
  ])('names %s if its value is invalid', (variable, value, kind) => {
    expect(() => optionsFromEnv({}, { [variable]: value })).toThrow(kind);
    expect(() => optionsFromEnv({}, { [variable]: value })).toThrow(`'${value}' of ${variable} is invalid`);
  });

  test('works without the packages of the command line', LONG, () => {
    using dir = temporaryDirectory();
    for (const name of ['dist', 'package.json'])
      cpSync(ROOT + name, join(dir.path, name), { recursive: true });
    symlinkSync(`${ROOT}build`, join(dir.path, 'build'));
    const program = "import('./dist/index.js').then((holdfast) => console.log(holdfast.optionsFromEnv()))";
    const env = { HOLDFAST_SHARDS: '2' };
    expect(String(execFileSync(process.execPath, ['-e', program], { cwd: dir.path, env }))).toBe(
      '{ shards: 2 }\n',
    );
  });
});

describe('sizes and durations', () => {
  test('can be texts, as on the command line', () => {
    const checked = checkOpenOptions({
      maxMemory: '512mb',
      snapshotLogBytes: '1G',
      timeoutMs: '250ms',
      openTimeoutMs: '1.5m',
      closeTimeoutMs: '20',
      rollbackWindowMs: '7d',
      replaceAfterMs: '1h30m',
      backup: { archive: 'backups', intervalMs: '30s' },
      resp: { port: 0, maxInputBytes: '2mb' },
    });
    expect(checked).toMatchObject({
      memoryLimit: { bytes: 512 * 2 ** 20 },
      snapshotLogBytes: 1e9,
      timeoutMs: 250,
      openTimeoutMs: 90_000,
      closeTimeoutMs: 20,
      rollbackWindowMs: 604_800_000,
      replaceAfterMs: 5_400_000,
      backup: { intervalMs: 30_000 },
      resp: { maxInputBytes: 2 * 2 ** 20 },
    });
    using keyspace = new Keyspace({ maxMemory: '1mb' });
    expect(keyspace.memory().maxMemory).toBe(2 ** 20);
  });

  test('with a wrong unit are refused by the compiler and by open()', async () => {
    // @ts-expect-error a size is no duration
    await expect(open({ timeoutMs: '5mb' })).rejects.toThrow("or a string such as '30s'");
    // @ts-expect-error a duration is no size
    await expect(open({ maxMemory: '5s' })).rejects.toThrow("or a string such as '512mb'");
  });

  test.each(['1.5', '-1s', '0s', '25d'] as const)('refuse the timeout %s', async (timeoutMs) => {
    await expect(open({ timeoutMs })).rejects.toThrow('timeoutMs must be');
  });
});

describe('statefulSet', () => {
  const statefulSet = { name: 'shop', service: 'peers.test.svc' };
  const check = (options: OpenOptions) =>
    checkOpenOptions({ statefulSet, secret: 'a secret of the test', ...options });
  const PEERS = [0, 1, 2].map((n) => ({ name: `shop-${n}`, address: `shop-${n}.peers.test.svc:7600` }));

  test('makes members of the first pods, and replicas of the others', () => {
    expect(check({ name: 'shop-2' })).toMatchObject({
      peerKind: 'member',
      self: PEERS[2],
      peers: PEERS,
      listen: '0.0.0.0:7600',
    });
    expect(check({ name: 'shop-2', listen: '[::]:7600' }).listen).toBe('[::]:7600');
    expect(check({ name: 'shop-10' })).toMatchObject({
      peerKind: 'replica',
      self: { name: 'shop-10' },
      peers: PEERS,
      listen: undefined,
    });
  });

  test('names a replica after its host, so that it finds its directory after a restart', () => {
    expect(check({ replica: true })).toMatchObject({
      self: { name: hostname().split('.')[0] },
      peers: PEERS,
    });
  });

  test.each(['shop-0', 'shop-3'])('announces %s to Redis clients with its DNS name', (name) => {
    const resp = { host: '0.0.0.0', port: 6379, password: 'secret' };
    expect(check({ name, resp }).resp?.discovery.host).toBe(`${name}.peers.test.svc`);
  });

  test.each<[OpenOptions, string]>([
    [{}, `the host name "${hostname().split('.')[0]}" is not among the members`],
    [{ name: 'shop-5d8f7c9b4-24567' }, 'set replica: true'],
    [{ name: 'shop' }, 'name "shop" is not among the members'],
    [{ name: 'shop-3', replica: false }, 'shop-0, shop-1, shop-2.'],
    [{ name: 'shop-0', peers: { a: 'h:1' } }, 'set either peers or statefulSet'],
    [{ name: 'shop-0', secret: undefined }, 'could act as a peer'],
    [{ statefulSet: { name: 'shop' } as never }, 'service (--stateful-set-service)'],
    [{ name: 'shop-0', listen: '0.0.0.0:7700' }, 'connect to statefulSet.port 7600'],
  ])('refuses %j', (options, message) => {
    expect(() => check(options)).toThrow(message);
  });

  test('is also a part of holdfast serve, which logs the derived address', LONG, async () => {
    const port = await freePort();
    const { stdout, exitCode } = await run(['serve', '--name', 'shop-1', '--open-timeout-ms', '1'], {
      HOLDFAST_STATEFUL_SET_NAME: 'shop',
      HOLDFAST_STATEFUL_SET_SERVICE: 'invalid',
      HOLDFAST_STATEFUL_SET_PORT: String(port),
      HOLDFAST_LISTEN: `127.0.0.1:${port}`,
    });
    expect(exitCode).toBe(1);
    expect(stdout).toContain(`opening name=shop-1 address=shop-1.invalid:${port}`);
  });

  // The pods have one port and several DNS names, so this test uses the options that `statefulSet` stands for.
  test('lets a replica become a member with its directory, and a replica again', LONG, async () => {
    await using cluster = await TestCluster.open({ durable: true });
    const { members } = cluster.store('a');
    const voters = async () =>
      (await members.list()).filter(({ hasVote }) => hasVote).map(({ name }) => name);
    await (await cluster.start('d', { replica: true })).set('key', 'value');
    await cluster.stop('d');

    // A higher `members` alone changes no vote.
    await cluster.start('d', { peers: { ...cluster.options('d').peers, d: await freeAddress() } });
    expect(await voters()).toEqual(['a', 'b', 'c']);
    await members.promote('d');
    await expect.poll(voters, LONG).toEqual(['a', 'b', 'c', 'd']);

    // A lower `members` alone changes no vote either, and the refusal names the missing step.
    await cluster.stop('d');
    const refusals: string[] = [];
    const opening = cluster.start('d', {
      replica: true,
      on: { refused: ({ message }) => refusals.push(message) },
    });
    await expect.poll(() => refusals.join(), LONG).toContain('holdfast members remove d');
    await members.remove('d');
    expect(await (await opening).get('key')).toBe('value');
  });
});

/** How `open()` and `close()` behave with a bucket on a real S3 server. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join, resolve } from 'node:path';
import { inspect, promisify } from 'node:util';
import { type BackupOptions, type OpenOptions, open, type Store } from 'holdfast';
import { afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { openStorage } from '../../../dist/cluster/archive/storage/index.js';
import { openProxy } from '../../net/proxies.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG, repetitions } from '../../support/effort.ts';
import { hasS3, S3_ENV, S3Server } from '../../support/s3.ts';
import { archived, INTERVAL_MS, PATIENT } from './support.ts';

const ROOT = resolve(import.meta.dirname, '../../..');
const WRONG = 'wrong-and-confidential';
const LONG = { timeout: 90_000 };

/** Runs a program in the package at `root`, and returns its output. It has to end by itself. */
async function run(program: string, root = ROOT): Promise<string> {
  const words = ['--input-type=module', '--eval', `import { open } from 'holdfast'; ${program}`];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, words, { cwd: root, ...LONG });
  expect(stderr).toBe('');
  return stdout.trim();
}

test('a missing SDK rejects open(), even for a store with data', LONG, async () => {
  using copy = temporaryDirectory();
  for (const name of ['package.json', 'dist'])
    cpSync(join(ROOT, name), join(copy.path, name), {
      recursive: true,
      filter: (path) => !/\.(ts|map)$/.test(path),
    });
  symlinkSync(join(ROOT, 'build'), join(copy.path, 'build'));
  const program = `
    await (await open({ dir: 'data' })).close();
    for (const options of [{}, { dir: 'data' }])
      await open({ ...options, backup: { archive: 's3://backups' } }).catch(({ code, message }) => console.log(code, message));`;
  const refusal = expect.stringMatching(
    /^NEEDS_PACKAGE .* is not installed: npm install @aws-sdk\/client-s3$/,
  );
  expect((await run(program, copy.path)).split('\n')).toEqual([refusal, refusal]);
});

test.each(['<Message><a>1</a></Message>', '<Code>a</Code><Code><toString/></Code>'])(
  'an error reply with %s does not count as a bug',
  async (fields) => {
    for (const [name, value] of Object.entries(S3_ENV)) vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());
    await using server = createServer((_, reply) => reply.writeHead(400).end(`<Error>${fields}</Error>`));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const storage = await openStorage({ archive: 's3://backups', endpoint });
    onTestFinished(() => storage.close());
    await expect(storage.list('timelines/')).rejects.toMatchObject({ code: 'ARCHIVE' });
  },
);

describe.skipIf(!hasS3())('a store with a SeaweedFS bucket', LONG, () => {
  let server: S3Server;
  let backup: BackupOptions;
  /** The lines that the stores of the test have logged, which include all of their events. */
  let logged: string[];

  beforeAll(async () => {
    server = await S3Server.start();
    return () => server[Symbol.asyncDispose]();
  }, LONG.timeout);
  beforeEach(() => {
    for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined);
    for (const [name, value] of Object.entries(S3_ENV)) vi.stubEnv(name, value);
    backup = { ...server.archive(randomUUID()), intervalMs: INTERVAL_MS };
    logged = [];
  });
  afterEach(() => void vi.unstubAllEnvs());

  function openLogged(options: OpenOptions = {}): Promise<Store> {
    const log = (...line: unknown[]) => void logged.push(JSON.stringify(line));
    return open({ backup, logger: { info: log, warn: log, error: log }, ...options });
  }

  /** Puts a proxy in front of the server, which drops all connections until `unblock`. */
  async function goAway() {
    const proxy = await openProxy(new URL(server.endpoint).host);
    backup.endpoint = `http://${proxy.address}`;
    proxy.block('');
    return proxy;
  }

  function expectNoCredentials(...shown: unknown[]): void {
    const text = inspect([logged, shown], { depth: null, showHidden: true, maxArrayLength: null });
    for (const secret of [WRONG, ...Object.values(S3_ENV)]) expect(text).not.toContain(secret);
  }

  const MISTAKES: [string, () => unknown, RegExp][] = [
    ['a wrong secret', () => vi.stubEnv('AWS_SECRET_ACCESS_KEY', WRONG), /Correct the secret key/],
    ['a wrong access key', () => vi.stubEnv('AWS_ACCESS_KEY_ID', WRONG), /Correct the access key/],
    [
      'a missing bucket',
      () => Object.assign(backup, { archive: 's3://missing/orders' }),
      /Create the bucket/,
    ],
  ];

  // `storage.test.ts` checks the message of each mistake.
  test.each(repetitions(MISTAKES.slice(0, 1), MISTAKES))(
    'does not bootstrap with %s, and suggests a fix',
    async (_, mistake, remedy) => {
      mistake();
      const error = await openLogged().catch((error: unknown) => error);
      expect(error).toMatchObject({ code: 'ARCHIVE', message: expect.stringMatching(remedy) });
      expectNoCredentials(error);
    },
  );

  test.runIf(IS_LONG)(
    'delays its bootstrap while the server is down, and then restores the data',
    async () => {
      await using first = await openLogged();
      await first.set('k', 'v');
      await first.close();
      const proxy = await goAway();
      const opening = openLogged({ openTimeoutMs: LONG.timeout });
      await expect.poll(() => logged.join(), PATIENT).toMatch(/must read its archive first, but cannot read/);
      proxy.unblock();
      await using store = await opening;
      expect(await store.get('k')).toBe('v');
      expectNoCredentials();
    },
  );

  test('starts with its data despite a wrong secret or an outage, reports them, and catches up', async () => {
    using dir = temporaryDirectory();
    const problemOf = async (store: Store) => (await store.status()).backup?.error;
    await using first = await openLogged({ dir: dir.path });
    await first.incr('starts');
    await first.close();

    vi.stubEnv('AWS_SECRET_ACCESS_KEY', WRONG);
    // With a wrong secret, close() would retry its last upload until the timeout.
    await using second = await openLogged({ dir: dir.path, closeTimeoutMs: 300 });
    expect(await second.incr('starts')).toBe(2);
    await expect
      .poll(() => problemOf(second), PATIENT)
      .toEqual({ code: 'ARCHIVE', message: expect.stringContaining('Correct the secret key') });
    expectNoCredentials(await second.status(), await second.metrics());
    await second.close();

    vi.stubEnv('AWS_SECRET_ACCESS_KEY', S3_ENV.AWS_SECRET_ACCESS_KEY);
    const proxy = await goAway();
    await using third = await openLogged({ dir: dir.path });
    expect(await third.incr('starts')).toBe(3);
    await expect.poll(() => problemOf(third), PATIENT).toMatchObject({ code: 'IO' });
    proxy.unblock();
    await archived(third);
    await third.close();
    expect(logged.filter((line) => line.includes('backupFailed')).length).toBeGreaterThanOrEqual(2);

    await using restored = await openLogged();
    expect(await restored.get('starts')).toBe('3');
    expectNoCredentials();
  });

  test.runIf(process.platform === 'linux')('leaks no thread or socket after close()', async () => {
    const program = `
      import { readdirSync } from 'node:fs';
      import { setTimeout as sleep } from 'node:timers/promises';
      const count = () => ['task', 'fd'].map((kind) => readdirSync('/proc/self/' + kind).length);
      // Node.js and the addon start some threads with the first store, and keep them.
      const first = await open({ dir: process.env.DATA });
      await first.set('k', 'v');
      await first.save(process.env.DATA + '.rdb');
      await first.close();
      const before = count();
      const isMore = () => count().some((number, at) => number > before[at]);
      for (let round = 0; round < 2; round++) {
        const store = await open({ backup: ${JSON.stringify(backup)}, on: { emptyArchive() {}, restore() {}, waiting() {} } });
        console.log(await store.incr('starts'), isMore());
        await store.close();
      }
      for (let i = 0; i < 500 && isMore(); i++) await sleep(20);
      console.log(isMore() ? before + ' before, but now ' + count() : 'released');`;
    using dir = temporaryDirectory();
    vi.stubEnv('DATA', join(dir.path, 'data'));
    expect((await run(program)).split('\n')).toEqual(['1 true', '2 true', 'released']);
  });
});

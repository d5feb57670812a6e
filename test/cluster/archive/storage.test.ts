/** The contract that both archive storage backends share, and how each one fails. */

import { execFile, execFileSync } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import type { AddressInfo } from 'node:net';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { inspect, promisify } from 'node:util';
import { open } from 'holdfast';
import { afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Objects } from '../../../dist/cluster/archive/objects.js';
import { probe } from '../../../dist/cluster/archive/probe.js';
import { Calls } from '../../../dist/cluster/archive/storage/calls.js';
import { openStorage } from '../../../dist/cluster/archive/storage/index.js';
import type { ObjectStorage } from '../../../dist/cluster/archive/storage/storage.js';
import { parseLocation } from '../../../dist/options/archive-location.js';
import type { StorageOptions } from '../../../dist/options/backup.js';
import { has } from '../../support/capabilities.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG, repetitions } from '../../support/effort.ts';
import { freePort } from '../../support/ports.ts';
import { hasS3, S3_ENV, S3_READER_ENV, S3Server } from '../../support/s3.ts';
import { SmallDisk } from '../../support/small-disk.ts';

const ROOT = resolve(import.meta.dirname, '../../..');
/** For requests that are meant to get no reply. */
const SHORT_TIMEOUT_MS = 300;
const [ONE, TWO] = [Buffer.from('one'), Buffer.from('two')];

// Each put waits for several syncs of a disk that other tests also use.
vi.setConfig({ testTimeout: 120_000 });

function setEnv(variables: Record<string, string | undefined>): void {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
}

// The SDK must not find the account of whoever runs the tests.
beforeEach(() => {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined);
  setEnv({ AWS_CONFIG_FILE: '/dev/null', AWS_SHARED_CREDENTIALS_FILE: '/dev/null' });
  setEnv({ ...S3_ENV, AWS_EC2_METADATA_DISABLED: 'true' });
});
afterEach(() => void vi.unstubAllEnvs());

async function opened(options: StorageOptions, timeoutMs?: number): Promise<ObjectStorage> {
  const storage = await openStorage(options, timeoutMs);
  onTestFinished(() => storage.close());
  return storage;
}

function newDirectory(): string {
  const dir = temporaryDirectory();
  onTestFinished(dir.remove);
  return dir.path;
}

const namesIn = async (storage: ObjectStorage, folder: string, after?: string) =>
  (await storage.list(folder, after)).map(({ name }) => name);

const failure = (code: string, message: RegExp) => ({ code, message: expect.stringMatching(message) });

/** Calls each method, and returns the errors. */
async function expectAllToFail(storage: ObjectStorage, code: string, message: RegExp): Promise<unknown[]> {
  const calls = [storage.put('a/1', ONE), storage.get('a/1'), storage.list('a/'), storage.delete(['a/1'])];
  const errors = await Promise.all(calls.map((call) => call.catch((error: unknown) => error)));
  expect(errors).toMatchObject(calls.map(() => failure(code, message)));
  return errors;
}

/** Runs `code` in a new process, where `openStorage` is that of the package in `root`. */
function runProgram(code: string, root = ROOT, prefix: readonly string[] = []) {
  const module = pathToFileURL(join(root, 'dist/cluster/archive/storage/index.js'));
  const program = `const { openStorage } = await import('${module}'); ${code}`;
  const [command = '', ...args] = [...prefix, process.execPath, '--input-type=module', '-e', program];
  return promisify(execFile)(command, args);
}

/** @param newArchive - Returns the options of an empty archive. */
function contract(newArchive: () => StorageOptions): void {
  test('returns the bytes that were put, and undefined for a missing object', async () => {
    const storage = await opened(newArchive());
    const view = new Uint8Array([1, 2, 3, 4]).subarray(1, 3);
    for (const [name, bytes] of Object.entries({ top: ONE, 'a/empty': Buffer.alloc(0), 'a/b c+%/ü': view })) {
      expect(await storage.get(name)).toBeUndefined();
      expect(await storage.put(name, bytes)).toBe(true);
      expect(await storage.get(name)).toEqual(Buffer.from(bytes));
    }
    expect(await namesIn(storage, 'a/')).toEqual(['a/b c+%/ü', 'a/empty']);
  });

  test.each([3, 8 * 1024 * 1024])(
    'accepts a second put of %i bytes only with identical content',
    async (size) => {
      const storage = await opened(newArchive());
      const [first, other] = [randomBytes(size), randomBytes(size)];
      expect(await storage.put('a/1', first)).toBe(true);
      expect(await storage.put('a/1', first)).toBe(true);
      expect(await storage.put('a/1', other)).toBe(false);
      expect((await storage.get('a/1', size))?.equals(first)).toBe(true);
      await expect(storage.get('a/1', size - 1)).rejects.toMatchObject(failure('ARCHIVE', /has more than/));
      expect(await storage.put('a/1', first.subarray(1))).toBe(false);
    },
  );

  test('lets exactly one of several racing puts win', async () => {
    const options = newArchive();
    const storages = await Promise.all(Array.from({ length: 6 }, () => opened(options)));
    for (let round = 0; round < repetitions(1, 4); round++) {
      const name = `race/${round}/owner`;
      const results = await Promise.all(storages.map((storage, n) => storage.put(name, Buffer.from([n]))));
      expect(results.filter(Boolean)).toHaveLength(1);
      expect(await storages[0]?.get(name)).toEqual(Buffer.from([results.indexOf(true)]));
    }
  });

  test('lists a folder recursively in name order, starting from any name', async () => {
    const storage = await opened(newArchive());
    const names = ['a/1', 'a/10', 'a/2', 'a/b-1', 'a/b.1', 'a/b/1', 'a/b/c/1', 'a/b/d', 'a/b0', 'a/c/1'];
    const beganMs = Date.now();
    for (const name of ['a0/1', 'a-', ...names.toReversed()]) await storage.put(name, ONE);
    expect(await namesIn(storage, 'a/')).toEqual(names);
    expect(await namesIn(storage, 'missing/')).toEqual([]);
    for (const after of [...names, '0', 'a/', 'a/b', 'a/b/', 'a/b/c/0', 'a/b/~~', 'a/0/~~', 'a/bb/1', 'b'])
      expect(await namesIn(storage, 'a/', after), after).toEqual(names.filter((name) => name > after));
    const [object] = await storage.list('a/c/');
    expect(object).toMatchObject({ name: 'a/c/1', bytes: ONE.length });
    expect(object?.storedAtMs).toBeGreaterThan(beganMs - 2_000);
    expect(object?.storedAtMs).toBeLessThan(Date.now() + 2_000);
  });

  test('lists more than 1,000 objects', async ({ skip }) => {
    skip(!IS_LONG && !newArchive().archive.toString().startsWith('s3:'), 'only S3 splits a list into pages');
    const storage = await opened(newArchive());
    const names = Array.from({ length: 1_020 }, (_, n) => `log/${n % 3}/${n}`).sort();
    for (let start = 0; start < names.length; start += 20)
      await Promise.all(names.slice(start, start + 20).map((name) => storage.put(name, Buffer.alloc(0))));
    expect(await namesIn(storage, 'log/')).toEqual(names);
    expect(await namesIn(storage, 'log/', names[4])).toEqual(names.slice(5));
  });

  test('deletes objects, ignores missing ones, and frees their names', async () => {
    const storage = await opened(newArchive());
    const names = Array.from({ length: 20 }, (_, n) => `a/${n % 2}/${n}`);
    await Promise.all([...names, 'a/0/kept'].map((name) => storage.put(name, ONE)));
    await storage.delete(['missing/1', ...names]);
    expect(await namesIn(storage, 'a/')).toEqual(['a/0/kept']);
    expect(await storage.put('a/1/1', TWO)).toBe(true);
  });

  test('refuses all calls after close()', async () => {
    const storage = await opened(newArchive());
    storage.close();
    await expectAllToFail(storage, 'CLOSED', /is closed/);
  });
}

describe('a directory', () => {
  contract(() => ({ archive: newDirectory() }));

  test('is never created, and does not look empty while it is missing', async () => {
    const to = join(newDirectory(), 'volume');
    const storage = await opened({ archive: to });
    await expectAllToFail(storage, 'ARCHIVE', /volume: the directory does not exist\. Mount/);
    fs.mkdirSync(to);
    expect(await storage.put('a/1', ONE)).toBe(true);
    fs.rmSync(to, { recursive: true });
    await expectAllToFail(storage, 'ARCHIVE', /does not exist/);
    fs.writeFileSync(to, '');
    await expectAllToFail(storage, 'ARCHIVE', /ENOTDIR.*Correct the path/);
  });

  test('has private files, and keeps neither temporary files nor empty folders', async () => {
    const to = newDirectory();
    const storage = await opened({ archive: to });
    await storage.put('a/b/1', ONE);
    await storage.put('a/b/1', TWO);
    const modes = ['a', 'a/b', 'a/b/1'].map((name) => fs.statSync(join(to, name)).mode & 0o777);
    expect(modes).toEqual([0o700, 0o700, 0o600]);
    await storage.delete(['a/b/1']);
    expect(fs.readdirSync(to)).toEqual([]);
  });

  test('accepts puts while another process removes their folder', async () => {
    const to = newDirectory();
    const churn = async (name: string) => {
      const storage = await opened({ archive: to });
      for (let round = 0; round < 25; round++) {
        expect(await storage.put(name, ONE)).toBe(true);
        await storage.delete([name]);
      }
    };
    await Promise.all(['a/b/1', 'a/b/2', 'a/c/1'].map(churn));
  });

  test('lists no temporary files, and removes only the old ones', async () => {
    const to = newDirectory();
    for (const name of ['.holdfast-temporary-old', '.holdfast-temporary-new', 'old'])
      fs.writeFileSync(join(to, name), '');
    for (const name of ['.holdfast-temporary-old', 'old']) fs.utimesSync(join(to, name), 1, 1);
    const storage = await opened({ archive: to });
    expect(await namesIn(storage, '')).toEqual(['old']);
    await storage.put('put', ONE);
    expect(fs.readdirSync(to).sort()).toEqual(['.holdfast-temporary-new', 'old', 'put']);
  });

  test('restarts the time limit while it reads a large folder', async () => {
    const archive = newDirectory();
    fs.mkdirSync(join(archive, 'a'));
    for (let n = 0; n < 1_100; n++) fs.writeFileSync(join(archive, `a/${n}`), '');
    const [{ run }, allowTimeFor] = [Calls.prototype, vi.fn()];
    using _ = vi.spyOn(Calls.prototype, 'run').mockImplementation(function (this: Calls, action, work) {
      return run.call(this, action, (call) => work({ ...call, allowTimeFor }));
    });
    expect(await namesIn(await opened({ archive }), 'a/', 'a/998')).toEqual(['a/999']);
    expect(allowTimeFor).toHaveBeenCalledOnce();
  });

  test('that hangs fails its calls without starving the application of threads', async () => {
    const to = newDirectory();
    // Opening a pipe blocks its thread until there is a writer, as any call does on a hanging mount.
    const pipe = join(to, 'pipe');
    execFileSync('mkfifo', [pipe]);
    // The storage refuses to open a pipe, so its first system call is redirected to this one.
    const { lstat, readFile } = fs.promises;
    const redirected = vi
      .spyOn(fs.promises, 'lstat')
      .mockImplementation((path) => readFile(pipe).then(() => lstat(path)));
    syncBuiltinESMExports();
    onTestFinished(() => {
      redirected.mockRestore();
      syncBuiltinESMExports();
    });
    const storage = await opened({ archive: to }, SHORT_TIMEOUT_MS);
    const read = () => storage.get('pipe').catch((error: unknown) => error);
    try {
      for (let round = 0; round < 2; round++) {
        const errors = await Promise.all(Array.from({ length: 8 }, read));
        expect(errors).toMatchObject(errors.map(() => failure('IO', /no reply within/)));
      }
      expect((await fs.promises.stat(pipe)).isFIFO()).toBe(true);
    } finally {
      const writer = fs.openSync(pipe, 'r+');
      fs.rmSync(pipe);
      fs.closeSync(writer);
    }
    await expect.poll(read).toBeUndefined();
  });

  test.skipIf(!has('mounts'))('that is full fails with IO until there is space', async () => {
    await using disk = await SmallDisk.create();
    const to = join(disk.root, disk.dir);
    fs.mkdirSync(to);
    const storage = await opened({ archive: to });
    disk.fill();
    await expect(storage.put('a/1', ONE)).rejects.toMatchObject(failure('IO', /ENOSPC/));
    expect(fs.readdirSync(to)).toEqual([]);
    disk.free();
    expect(await storage.put('a/1', ONE)).toBe(true);
  });

  test.skipIf(!has('mounts'))('without permission suggests a fix', async () => {
    const to = newDirectory();
    fs.chmodSync(to, 0o500);
    const code = `const storage = await openStorage({ archive: '${to}' });
      await storage.put('a/1', Buffer.from('')).catch(({ code, message }) => console.log(code, message));`;
    // In a new user namespace, even root has to obey the mode.
    const { stdout } = await runProgram(code, ROOT, ['unshare', '--user']);
    expect(stdout).toMatch(/^ARCHIVE .*EACCES.*Let the user of this process read and write/);
  });
});

describe.skipIf(!hasS3())('a SeaweedFS bucket', () => {
  let server: S3Server;
  beforeAll(async () => {
    server = await S3Server.start();
    return () => server[Symbol.asyncDispose]();
  }, 90_000);
  const newArchive = () => server.archive(`${randomUUID()}/production`);

  contract(newArchive);

  test('can be used without a prefix and a region', async () => {
    const storage = await opened({ archive: `s3://${server.bucket}`, endpoint: server.endpoint });
    await storage.put('plain/1', ONE);
    expect(await namesIn(storage, 'plain/')).toEqual(['plain/1']);
  });

  test.each([
    [{ AWS_ACCESS_KEY_ID: 'wrong-key' }, /InvalidAccessKeyId.*Correct the access key/],
    [{ AWS_SECRET_ACCESS_KEY: 'wrong-secret' }, /SignatureDoesNotMatch.*Correct the secret key/],
    [{ AWS_ACCESS_KEY_ID: 'writer-key\n' }, /Remove the line break/],
    [{ AWS_ACCESS_KEY_ID: undefined }, /Could not load credentials.*Set AWS_ACCESS_KEY_ID/],
  ])('suggests a fix for the credentials %j', async (variables, message) => {
    setEnv(variables);
    const errors = await expectAllToFail(await opened(newArchive()), 'ARCHIVE', message);
    expect(inspect(errors, { depth: 10 })).not.toMatch(/(wrong|writer)-(key|secret)/);
  });

  test('names the permissions that a reader is missing', async () => {
    setEnv(S3_READER_ENV);
    const storage = await opened(newArchive());
    expect(await storage.list('a/')).toEqual([]);
    await expect(storage.put('a/1', ONE)).rejects.toMatchObject(
      failure('ARCHIVE', /AccessDenied.*s3:PutObject/),
    );
  });

  test('that is missing does not look empty', async () => {
    const storage = await opened({ ...newArchive(), archive: 's3://missing/production' });
    // SeaweedFS takes a put as an attempt to create the bucket, and denies that.
    await expectAllToFail(
      storage,
      'ARCHIVE',
      /NoSuchBucket.*Create the bucket|write.*AccessDenied.*bucket exists/,
    );
  });

  test.runIf(IS_LONG)('fails with IO while the server is down, and works again afterwards', async () => {
    const storage = await opened(newArchive());
    await storage.put('a/1', ONE);
    await server.stop();
    await expectAllToFail(storage, 'IO', /at http:\/\/127\.0\.0\.1:\d+: .*ECONNRE/);
    await server.resume();
    expect(await storage.get('a/1')).toEqual(ONE);
    expect(await storage.put('a/1', TWO)).toBe(false);
    expect(await storage.put('a/2', TWO)).toBe(true);
  });
});

/** Starts a server for the replies that SeaweedFS cannot be made to send. */
async function serve(reply: (response: ServerResponse, request: IncomingMessage) => void) {
  const server = createServer((request, response) => reply(response, request.resume())).listen(
    0,
    '127.0.0.1',
  );
  await once(server, 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const connections = () => promisify(server.getConnections).call(server);
  return { options: { archive: 's3://backups/production', endpoint }, connections };
}

function refuse(response: ServerResponse, status: number, code: string, more = ''): void {
  response.writeHead(status).end(`<Error><Code>${code}</Code>${more}</Error>`);
}

describe('an S3 server', () => {
  test('that rejects an expired token gets the one from the rewritten credentials file', async () => {
    const file = join(newDirectory(), 'credentials');
    const store = (token: string) =>
      fs.writeFileSync(
        file,
        `[default]\naws_access_key_id=id-1\naws_secret_access_key=key-1\naws_session_token=${token}\n`,
      );
    setEnv({
      AWS_ACCESS_KEY_ID: undefined,
      AWS_SECRET_ACCESS_KEY: undefined,
      AWS_SHARED_CREDENTIALS_FILE: file,
    });
    const { options } = await serve((response, { headers }) =>
      headers['x-amz-security-token'] === 'second'
        ? response.end(ONE)
        : refuse(response, 400, 'ExpiredToken'),
    );
    store('first');
    const storage = await opened(options);
    await expect(storage.get('a/1')).rejects.toThrow('ExpiredToken');
    store('second');
    expect(await storage.get('a/1')).toEqual(ONE);
  });

  test('that never replies fails the calls, which close their connections', async () => {
    const { options, connections } = await serve(() => {});
    await expectAllToFail(await opened(options, SHORT_TIMEOUT_MS), 'IO', /no reply within/);
    await expect.poll(connections).toBe(0);
  });

  test('that keeps sending may take longer than the time limit', async () => {
    const { options } = await serve(async (response) => {
      response.writeHead(200, { 'content-length': 25 });
      for (let i = 0; i < 25; i++) response.write(await sleep(100, 'x'));
      response.end();
    });
    expect(await (await opened(options, 2_000)).get('slow')).toHaveLength(25);
  });

  test('that stalls or disconnects mid-body fails the call', async () => {
    const { options } = await serve((response, { url }) => {
      response.writeHead(200, { 'content-length': 100 });
      response.write('part', () => url?.includes('breaks') && response.destroy());
    });
    const [hasty, patient] = [await opened(options, SHORT_TIMEOUT_MS), await opened(options)];
    await expect(hasty.get('stalls')).rejects.toMatchObject(failure('IO', /no reply within/));
    await expect(patient.get('breaks')).rejects.toMatchObject(failure('IO', /aborted/));
  });

  test('that sends an endless object or an endless listing fails the call', async () => {
    const { options, connections } = await serve((response, { url }) => {
      const page = `<IsTruncated>true</IsTruncated><NextContinuationToken>${randomUUID()}</NextContinuationToken>`;
      const send = () => response.write(Buffer.alloc(65_536), (error) => error || send());
      if (url?.includes('endless')) send();
      else response.end(`<ListBucketResult>${page}</ListBucketResult>`);
    });
    const storage = await openStorage(options, undefined, 1_000);
    onTestFinished(() => storage.close());
    await expect(storage.get('endless')).rejects.toMatchObject(failure('ARCHIVE', /has more than/));
    await expect.poll(connections).toBe(0);
    await expect(storage.list('a/')).rejects.toMatchObject(failure('ARCHIVE', /more than 1000 entries/));
  });

  test.each([200, 403])('that sends an endless reply with the status %i fails the call', async (status) => {
    const { options, connections } = await serve((response) => {
      const send = () => response.write(Buffer.alloc(65_536, ' '), (error) => error || send());
      response.writeHead(status);
      send();
    });
    const storage = await opened(options);
    await expectAllToFail(storage, expect.stringMatching(/^(IO|ARCHIVE)$/), /has more than \d+ bytes/);
    await expect.poll(connections).toBe(0);
  });

  test('cannot list keys that escape the archive', async () => {
    const keys = ['production/a/1', 'production/a/../../other/1', 'production/b/1', 'productionXa/2'];
    const contents = keys.map((key) => `<Contents><Key>${key}</Key></Contents>`).join('');
    const page = `<ListBucketResult><IsTruncated>false</IsTruncated>${contents}</ListBucketResult>`;
    const storage = await opened((await serve((response) => response.end(page))).options);
    expect(await namesIn(storage, 'a/')).toEqual(['a/1']);
    await expect(storage.delete(['a/../../other/1'])).rejects.toMatchObject(
      failure('ARCHIVE', /not a valid object name/),
    );
  });

  test('is disconnected immediately by close()', async () => {
    let requests = 0;
    const { options, connections } = await serve(() => requests++);
    const storage = await opened(options);
    const failed = expectAllToFail(storage, 'CLOSED', /is closed/);
    await expect.poll(() => requests).toBe(4);
    storage.close();
    await failed;
    await expect.poll(connections).toBe(0);
  });

  test.each([
    [500, 'InternalError', 'IO'],
    [503, 'SlowDown', 'IO'],
    [429, 'TooManyRequests', 'IO'],
    [400, 'ExpiredToken', 'IO'],
    [400, 'RequestTimeout', 'IO'],
    [403, 'QuotaExceeded', 'IO'],
    [403, 'AllAccessDisabled', 'ARCHIVE'],
    [501, 'NotImplemented', 'ARCHIVE'],
  ])('that replies %i %s causes %s, with any echoed credentials redacted', async (status, name, code) => {
    setEnv({ AWS_SESSION_TOKEN: 'writer-token' });
    const quote = '<Message>for writer-key and writer-token</Message><Token-0>writer-token</Token-0>';
    const { options } = await serve((response) => refuse(response, status, name, quote));
    const errors = await expectAllToFail(
      await opened(options),
      code,
      new RegExp(`${name} \\(HTTP ${status}`),
    );
    expect(inspect(errors, { depth: 10 })).not.toContain('writer-');
  });

  test.each([
    [404, 'ARCHIVE'],
    [502, 'IO'],
  ])('behind a proxy that replies %i with a page causes %s', async (status, code) => {
    const { options } = await serve((response) => response.writeHead(status).end('no route <br>'));
    await expectAllToFail(await opened(options), code, new RegExp(`HTTP ${status}`));
  });

  test('that is a web server does not look like an empty archive', async () => {
    const { options } = await serve((response) => response.end('<html><body>Welcome</body></html>'));
    await expect((await opened(options)).list('a/')).rejects.toMatchObject(
      failure('ARCHIVE', /not an S3 object list/),
    );
  });

  test('receives a retry when a put conflicts with another put that failed', async () => {
    let puts = 0;
    const { options } = await serve((response, { method }) => {
      if (method === 'GET') refuse(response, 404, 'NoSuchKey');
      else if (++puts === 1) refuse(response, 409, 'ConditionalRequestConflict');
      else response.end();
    });
    expect(await (await opened(options)).put('a/1', ONE)).toBe(true);
    expect(puts).toBe(2);
  });

  test.each([
    [undefined, 'us-east-1'],
    ['ap-south-1', 'ap-south-1'],
  ])('in a region other than AWS_REGION=%s redirects only the first request', async (configured, first) => {
    setEnv({ AWS_REGION: configured });
    const regions: unknown[] = [];
    const { options } = await serve((response, { headers }) => {
      regions.push(headers.authorization?.split('/')[2]);
      if (regions.at(-1) === 'eu-west-1') response.end();
      else refuse(response.setHeader('x-amz-bucket-region', 'eu-west-1'), 301, 'PermanentRedirect');
    });
    const storage = await opened(options);
    for (const name of ['a/1', 'a/2']) await storage.put(name, ONE);
    expect(regions).toEqual([first, 'eu-west-1', 'eu-west-1']);
  });

  test('at an endpoint gets the region of the profile or the default, never that of an EC2 instance', async () => {
    const asked: unknown[] = [];
    const metadata = await serve((response, { url }) => response.end(asked.push(url) && 'eu-north-1'));
    const config = join(newDirectory(), 'config');
    fs.writeFileSync(config, '[default]\nregion=ap-south-1\n');
    setEnv({ AWS_EC2_METADATA_SERVICE_ENDPOINT: metadata.options.endpoint });
    setEnv({ AWS_EC2_METADATA_DISABLED: undefined });
    const { options } = await serve((response, { headers }) =>
      response.end(headers.authorization?.split('/')[2]),
    );
    expect([String(await (await opened(options)).get('a/1')), asked]).toEqual(['us-east-1', []]);
    setEnv({ AWS_CONFIG_FILE: config });
    expect(String(await (await opened(options)).get('a/1'))).toBe('ap-south-1');
  });

  test('that accepts one write per second to an object, as R2 does, passes the probe', async () => {
    let writtenAtMs: number | undefined;
    let refusals = 0;
    const { options } = await serve((response, { method, url }) => {
      const listed = '<IsTruncated>false</IsTruncated><Contents><Key>production/probes/1</Key></Contents>';
      if (method === 'GET')
        return response.end(
          url?.includes('list-type') ? `<ListBucketResult>${listed}</ListBucketResult>` : 'first',
        );
      // The SDK retries once after a random pause, which is only sometimes long enough.
      const isEarly =
        writtenAtMs !== undefined && (refusals++ % 3 < 2 || performance.now() - writtenAtMs < 1_000);
      if (isEarly) return refuse(response, 429, 'TooManyRequests');
      const exists = writtenAtMs !== undefined;
      writtenAtMs = performance.now();
      return exists && method === 'PUT' ? refuse(response, 412, 'PreconditionFailed') : response.end();
    });
    const probed = await probe(new Objects(await opened(options), options.archive, ''), '1');
    expect(probed).toMatchObject({ refusal: undefined, deleteError: undefined });
  });

  test('is reached through the proxy of NODE_USE_ENV_PROXY, also by a store and with a large object', async () => {
    const direct = await serve((response) => refuse(response, 403, 'NotThroughTheProxy'));
    const proxy = await serve((response, request) =>
      request.on('end', () =>
        request.method === 'PUT' ? response.end() : refuse(response, 403, 'SeenByTheProxy'),
      ),
    );
    const url = proxy.options.endpoint;
    setEnv({
      NODE_USE_ENV_PROXY: '1',
      HTTP_PROXY: url,
      http_proxy: url,
      NO_PROXY: undefined,
      no_proxy: undefined,
    });
    const options = JSON.stringify(direct.options);
    const { stdout } = await runProgram(`const storage = await openStorage(${options});
      console.log(await storage.put('a/1', Buffer.alloc(3_000_000)));
      storage.close();
      const { open } = await import('holdfast');
      await open({ backup: ${options} }).catch(({ message }) => console.log(message));`);
    expect(stdout).toMatch(/^true\n.*SeenByTheProxy/);
  });

  test('without TLS causes an error that suggests a fix for an https endpoint', async () => {
    const { options } = await serve(() => {});
    const storage = await opened({ ...options, endpoint: options.endpoint.replace('http', 'https') });
    await expectAllToFail(storage, 'ARCHIVE', /starts with http:/);
  });

  test.each(['https://ann:hidden@host', 'ann:hidden@host', 'https://host?key=hidden', 'host:9000'])(
    'cannot have the endpoint %s',
    async (endpoint) => {
      const error = await open({ backup: { archive: 's3://backups', endpoint } }).catch((error) => error);
      expect(String(error)).toMatch(/^TypeError: backup.endpoint must be an address such as/);
      expect(inspect(error)).not.toContain('hidden');
    },
  );
});

describe('the SDK', () => {
  test('prints nothing, and leaves the environment unchanged', async () => {
    const code = `const before = JSON.stringify(process.env);
      const storage = await openStorage({ archive: 's3://backups', endpoint: 'http://127.0.0.1:${await freePort()}' });
      await storage.get('a').catch(({ code }) => console.log(code, JSON.stringify(process.env) === before));`;
    expect(await runProgram(code)).toEqual({ stdout: 'IO true\n', stderr: '' });
  });

  test('is needed only for a bucket, and the error includes the install command', async () => {
    const copy = newDirectory();
    for (const name of ['package.json', 'dist'])
      fs.cpSync(join(ROOT, name), join(copy, name), {
        recursive: true,
        filter: (path) => !/\.(ts|map)$/.test(path),
      });
    for (const name of ['build', 'node_modules/piscina']) {
      fs.mkdirSync(dirname(join(copy, name)), { recursive: true });
      fs.symlinkSync(join(ROOT, name), join(copy, name));
    }
    const code = `await (await openStorage({ archive: '${copy}' })).list('a/');
      await openStorage({ archive: 's3://backups' }).catch(({ code, message }) => console.log(code, message));`;
    const { stdout } = await runProgram(code, copy);
    expect(stdout).toMatch(/^NEEDS_PACKAGE .* is not installed: npm install @aws-sdk\/client-s3\n$/);
  });
});

describe('a location', () => {
  test.each([
    ['s3://bucket', 's3://bucket'],
    ['S3://bucket/', 's3://bucket'],
    ['s3://my.bucket/a b/ü//', 's3://my.bucket/a b/ü'],
    [new URL('s3://bucket/a b/'), 's3://bucket/a b'],
    ['backups/', resolve('backups')],
    ['/mnt/a:b/../c', '/mnt/c'],
    ['file:///mnt/a%20b/', '/mnt/a b'],
    [new URL('file:///mnt/a'), '/mnt/a'],
  ])('%s is %s', (to, location) => {
    expect(parseLocation(to)).toBe(location);
  });

  test.each([
    ...[
      '',
      ' ',
      's3://',
      's3:/bucket',
      ' s3://bucket',
      's3://bucket//a',
      's3://bucket/../a',
      's3://host:9000/a',
    ],
    ...[
      'gs://bucket',
      'https://host/bucket',
      'file://host/a',
      's3://ann:hidden@bucket',
      's3://bucket/a?key=hidden',
    ],
  ])('%j is refused', (to) => {
    expect(() => parseLocation(to)).toThrow(TypeError);
    expect(() => parseLocation(to)).not.toThrow(/hidden/);
  });
});

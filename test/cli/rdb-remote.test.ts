import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { open } from 'holdfast';
import { type RestoreReport, type SaveReport, writeRdb } from 'holdfast/rdb';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Temporary } from '../rdb/temporary.ts';
import { type Sample, writeSample } from '../rdb/tools/remote/files.ts';
import { freeAddress, TestCluster } from '../support/cluster.ts';
import { run, runLimited, start } from './run-cli.ts';

const WITHIN_MS = 60_000;
const password = 'of the command line';
const env = { HOLDFAST_REDIS_PASSWORD: password };

let temporary: Temporary;
let sample: Sample;
let cluster: TestCluster;
beforeAll(async () => {
  temporary = new Temporary();
  sample = await writeSample(temporary.path('sample.rdb'), 600);
  cluster = await TestCluster.open({ resp: { port: 0, password } });
}, WITHIN_MS);
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  temporary[Symbol.dispose]();
});

const restore = (...more: string[]) =>
  run(['rdb', 'restore', sample.path, '--to', cluster.respAddress('a'), ...more], env);

describe('a file that lacks shards', () => {
  it('is reported by each way to restore it', { timeout: WITHIN_MS }, async () => {
    const path = temporary.path('partial.rdb');
    const keys = [{ key: 'large', type: 'string', value: 'x'.repeat(100_000) }] as const;
    await writeRdb(path, keys, { compress: false, aux: [['holdfast-missing-shards', '1,3']] });
    await using store = await open();
    expect(await store.load(path)).toMatchObject({ keys: 1, missingShards: [1, 3] });
    const restored = await run(
      ['rdb', 'restore', path, '--to', cluster.respAddress('a'), '--match', 'none'],
      env,
    );
    const flags = ['--name', 'a', '--peers', 'a=127.0.0.1:1', '--rdb', path];
    const recovered = await run(['recover', temporary.path('recovered'), ...flags]);
    for (const { stdout } of [restored, recovered]) expect(stdout).toMatch(/NOT in the file\W+1, 3\b/);
  });
});

describe('rdb restore', () => {
  it('prints a report as a table and as JSON', { timeout: WITHIN_MS }, async () => {
    const table = await restore('--on-conflict', 'replace');
    expect(table).toMatchObject({ exitCode: 0, stderr: '' });
    expect(table.stdout).toMatch(/restored\s+│ 602 /);
    const { exitCode, stdout } = await restore('--json', '--on-conflict', 'skip', '--match', 'shop:*');
    expect(exitCode).toBe(0);
    expect(JSON.parse(stdout) as RestoreReport).toMatchObject({ keys: 602, skipped: 2, unwanted: 600 });
  });

  it('exits with 1 if a key exists, and still prints a report', {
    timeout: WITHIN_MS,
  }, async () => {
    const { exitCode, stdout, stderr } = await restore('--json', '--match', 'shop:small');
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/^holdfast: BUSYKEY: the key "shop:small" already exists.* --on-conflict .*\n$/);
    expect(JSON.parse(stdout)).toMatchObject({ restored: 0, skipped: 1, error: { code: 'BUSYKEY' } });
  });

  it('is refused with another password', { timeout: WITHIN_MS }, async () => {
    const { exitCode, stderr } = await run(
      ['rdb', 'restore', sample.path, '--to', cluster.respAddress('b')],
      {
        HOLDFAST_REDIS_PASSWORD: 'no',
      },
    );
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/^holdfast: WRONGPASS: .*\n$/);
  });

  it('prints a report when it is interrupted', { timeout: WITHIN_MS }, async () => {
    // The server accepts connections and never replies, so the command continues to try.
    const silent = createServer((socket) => socket.on('error', () => {}));
    onTestFinished(() => void silent.close());
    silent.listen(0, '127.0.0.1');
    await once(silent, 'listening');
    const { port } = silent.address() as AddressInfo;
    const running = start(['rdb', 'restore', sample.path, '--to', `127.0.0.1:${port}`, '--json']);
    await once(silent, 'connection');
    running.child.kill('SIGINT');
    const { exitCode, stdout, stderr } = await running.ended;
    expect({ exitCode, stderr }).toEqual({
      exitCode: 130,
      stderr: expect.stringMatching(/^holdfast: INTERRUPTED: interrupted by SIGINT\. .*repeat the command/),
    });
    expect(JSON.parse(stdout)).toMatchObject({ restored: 0, unsent: 0, error: { code: 'ABORTED' } });
  });

  it('does not repeat a password', { timeout: WITHIN_MS }, async () => {
    const bad = await run(['rdb', 'restore', sample.path, '--to', 'redis://me:hidden@host/x']);
    expect(bad).toMatchObject({ exitCode: 2, stdout: '' });
    expect(bad.stderr).toMatch(/^holdfast: USAGE: only a database number .*\n$/);
    const to = `redis://me:hidden@${await freeAddress()}`;
    const { exitCode, stdout, stderr } = await run([
      'rdb',
      'restore',
      sample.path,
      '--to',
      to,
      '--retry-ms',
      '0',
    ]);
    expect({ exitCode, stdout }).toEqual({ exitCode: 1, stdout: '' });
    expect(stderr).toMatch(/^holdfast: IO: no process listens at 127\.0\.0\.1:\d+\. .*\n$/);
    expect(stderr).not.toContain('hidden');
  });
});

describe('a file that cannot be used', () => {
  it.each([
    [['restore', '/no/file.rdb'], /^holdfast: IO: \/no\/file\.rdb: ENOENT/],
    [['restore', '/'], /^holdfast: IO: \/: it is a directory/],
    [['save', '/no/folder/out.rdb'], /^holdfast: IO: \/no\/folder\/out\.rdb: ENOENT/],
    [['save', '/'], /^holdfast: IO: \/: it is a directory/],
    [['save', '/dev/null'], /^holdfast: IO: \/dev\/null: it is not a regular file/],
  ])('is told before anybody is asked: %j', async ([command = '', file = ''], words) => {
    const where = command === 'restore' ? '--to' : '--from';
    const { exitCode, stderr } = await run(['rdb', command, file, where, await freeAddress()]);
    expect({ exitCode, stderr }).toEqual({ exitCode: 2, stderr: expect.stringMatching(words) });
  });

  it.each([
    [
      ['restore', 'x', '--to', 'http://host:1'],
      /It must be host:port, or an address that begins with redis:/,
    ],
    [['save', '-', '--from', 'redis://host:1'], /USAGE: cannot save to stdout/],
    [['save', 'x', '--from', 'redis://host:port'], /USAGE: the address is not redis:/],
  ])('nor is what cannot be meant asked for: %j', async (args, words) => {
    const { exitCode, stderr } = await run(['rdb', ...args], { HOLDFAST_REDIS_PASSWORD: 'p' });
    expect({ exitCode, stderr }).toEqual({ exitCode: 2, stderr: expect.stringMatching(words) });
  });
});

describe('rdb save', () => {
  it('prints the number of keys and bytes', { timeout: WITHIN_MS }, async () => {
    await restore('--on-conflict', 'replace');
    const out = temporary.path('out.rdb');
    const args = ['rdb', 'save', out, '--from', cluster.respAddress('c')];
    const table = await run(args, env);
    expect(table).toMatchObject({ exitCode: 0, stderr: '' });
    expect(table.stdout).toMatch(/keys\s+│ 602 /);
    await rm(out);
    const { stdout } = await run([...args, '--json'], env);
    const report = JSON.parse(stdout) as SaveReport;
    expect(report).toMatchObject({ keys: 602, sources: 1, checksum: 'right' });
    expect(existsSync(out)).toBe(true);
  });

  it('that finds no room leaves nothing', { timeout: WITHIN_MS }, async () => {
    await restore('--on-conflict', 'replace');
    const out = temporary.path('large.rdb');
    const words = [
      'rdb',
      'save',
      out,
      '--from',
      `redis://:${encodeURIComponent(password)}@${cluster.respAddress('c')}`,
    ];
    const { exitCode, stderr } = await runLimited(words, 1);
    expect({ exitCode, stderr }).toEqual({
      exitCode: 2,
      stderr: expect.stringMatching(/^holdfast: IO: .*large\.rdb: EFBIG/),
    });
    expect(readdirSync(temporary.folder).filter((name) => name.startsWith('large'))).toEqual([]);
  });

  it('leaves nothing where it fails', { timeout: WITHIN_MS }, async () => {
    const out = temporary.path('none.rdb');
    const { exitCode, stderr } = await run(['rdb', 'save', out, '--from', await freeAddress()]);
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/^holdfast: IO: .*\n$/);
    expect(existsSync(out)).toBe(false);
  });
});

import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { DEMO_KEYS } from '../../../examples/demo/data.ts';
import type { DemoResult } from '../../../examples/demo/result.ts';
import { childrenOf, type Running, startDemo } from '../../cli/run-cli.ts';
import { saveEmptyRdb } from '../../console/support.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG, repetitions, variants } from '../../support/effort.ts';
import { isAlive } from '../../support/processes.ts';
import { until } from '../../support/until.ts';

const DEMO_WITHIN_MS = 90_000;
const KEYS = Object.values(DEMO_KEYS).reduce((total, count) => total + count, 0);

// Its own directory for temporary files shows whether the demo removes them.
let tmp: string;
beforeEach(async () => {
  tmp = await mkdtemp(join(tmpdir(), 'holdfast-demo-test-'));
});
afterEach(() => rm(tmp, { recursive: true, force: true }));

const run = (...args: Parameters<typeof startDemo>) => startDemo(...args).ended;

/** A demo that is writing from all three peers. */
async function startedDemo(): Promise<{ demo: Running; peers: number[] }> {
  // These tests are about processes and files, and restoring the demo's own data would take most of their time.
  using data = temporaryDirectory();
  const demo = startDemo(['--seconds', '60', '--rdb', await saveEmptyRdb(data.path)], { TMPDIR: tmp });
  await until('the workload has begun', async () => demo.stdout().includes('writing from all peers'));
  const peers = await childrenOf(demo.child.pid);
  expect(peers).toHaveLength(3);
  expect(await readdir(tmp)).toHaveLength(1);
  return { demo, peers };
}

async function expectNothingLeft(peers: number[]): Promise<void> {
  await until('the peers are gone', async () => !peers.some(isAlive));
  await until('the directory is gone', async () => (await readdir(tmp)).length === 0);
}

describe('demo', () => {
  it.each(repetitions([3], [1, 3]))(
    'loses nothing with %i shards',
    { timeout: DEMO_WITHIN_MS },
    async (shards) => {
      const ended = await run(['--json', '--shards', `${shards}`, '--seconds', repetitions('3', '4')], {
        TMPDIR: tmp,
      });
      expect(ended.stderr).toBe('');
      const result = JSON.parse(ended.stdout) as DemoResult;
      expect(result).toMatchObject({
        ok: true,
        lost: 0,
        duplicated: 0,
        stray: 0,
        torn: 0,
        digestsEqual: true,
        examples: [],
        shards,
        keysRestored: KEYS,
      });
      expect(result.acknowledged).toBeGreaterThan(100);
      expect(result.newLeader).not.toBe(result.killed);
      expect(result.unavailableMs).toBeGreaterThan(0);
      for (const ms of [result.startMs, result.catchUpMs]) expect(ms).toBeGreaterThan(0);
      expect(result.cpuUsPerWrite).toBeGreaterThan(0);
      expect(new Set(Object.values(result.digests)).size).toBe(1);
      expect(ended.exitCode).toBe(0);
      expect(await readdir(tmp)).toEqual([]);
    },
  );

  it.runIf(IS_LONG)(
    'prints its steps as plain lines, and then the result',
    { timeout: DEMO_WITHIN_MS },
    async () => {
      const { exitCode, stdout } = await run(['--seconds', '3'], {
        TMPDIR: tmp,
      });
      expect(exitCode).toBe(0);
      for (const text of [
        'starting three peers',
        `restored ${KEYS.toLocaleString('en-US')} keys`,
        'writing from all peers',
        'with SIGKILL',
        'writes resumed after',
        'caught up in another',
        'verifying the data on every peer',
      ]) {
        expect(stdout).toContain(text);
      }
      expect(stdout).toMatch(/npm start -- --console\n$/);
      expect(stdout).toMatch(/lost +│ +0 /);
      expect(stdout).not.toContain('\u001b');
    },
  );

  it.each(variants(['SIGINT'], ['SIGTERM']))(
    'leaves nothing behind after %s',
    { timeout: DEMO_WITHIN_MS },
    async (signal) => {
      const { demo, peers } = await startedDemo();
      demo.child.kill(signal);
      const { exitCode, stderr } = await demo.ended;
      expect(stderr).toBe(`holdfast: INTERRUPTED: interrupted by ${signal}\n`);
      expect(exitCode).toBe(signal === 'SIGINT' ? 130 : 143);
      await expectNothingLeft(peers);
    },
  );

  it('reports a Ctrl-C that comes while it writes its RDB file', { timeout: DEMO_WITHIN_MS }, async () => {
    const demo = startDemo([], { TMPDIR: tmp });
    demo.child.stdout?.on('data', (text) => / is the leader\n/.test(text) && demo.child.kill('SIGINT'));
    const { exitCode, stderr } = await demo.ended;
    expect([exitCode, stderr]).toEqual([130, 'holdfast: INTERRUPTED: interrupted by SIGINT\n']);
  });

  it('leaves no processes and files when it is killed itself', { timeout: DEMO_WITHIN_MS }, async () => {
    const { demo, peers } = await startedDemo();
    demo.child.kill('SIGKILL');
    await demo.ended;
    await expectNothingLeft(peers);
  });

  it('names a peer that ended by itself', { timeout: DEMO_WITHIN_MS }, async () => {
    const { demo, peers } = await startedDemo();
    process.kill(peers[0] as number, 'SIGKILL');
    const { exitCode, stderr } = await demo.ended;
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/^holdfast: PEER_ENDED: peer [abc] exited with SIGKILL\n$/);
    await expectNothingLeft(peers);
  });

  it('refuses a file that is no RDB file, and leaves no processes and files', {
    timeout: DEMO_WITHIN_MS,
  }, async () => {
    const file = join(tmp, 'files', 'not.rdb');
    await mkdir(join(tmp, 'files'));
    await writeFile(file, 'this is not what redis-server writes');
    const { exitCode, stdout, stderr } = await run(['--rdb', file, '--json'], { TMPDIR: tmp });
    expect({ exitCode, stdout }).toEqual({ exitCode: 1, stdout: '' });
    expect(stderr).toMatch(/^holdfast: CORRUPT: peer a: .*not\.rdb.*\n$/);
    expect(await readdir(tmp)).toEqual(['files']);
  });
});

describe('the flags', () => {
  it.each([
    [['--shard', '3'], "unknown option '--shard' (Did you mean --shards?)"],
    [['--shards', '65'], 'It must be an integer from 1 to 64.'],
    [['--seconds', '0'], 'It must be a number from 1 to 600.'],
    [['--console', '--seconds', '5'], 'cannot be used with'],
  ])('%j are wrong usage', async (args, text) => {
    const { exitCode, stdout, stderr } = await run(args);
    expect({ exitCode, stdout }).toEqual({ exitCode: 2, stdout: '' });
    expect(stderr).toMatch(/^holdfast: USAGE: .*\n$/);
    expect(stderr).toContain(text);
  });

  it('have a help that describes the data as it is', async () => {
    const { exitCode, stdout } = await run(['--help']);
    expect(exitCode).toBe(0);
    expect(stdout.replace(/\s+/g, ' ')).toContain(
      `sample shop data with ${KEYS.toLocaleString('en-US')} keys`,
    );
  });

  it('name a missing file in a single line, with --verbose also the stack', async () => {
    const args = ['--rdb', join(tmp, 'missing.rdb'), '--json'];
    const plain = await run(args);
    expect(plain).toMatchObject({ exitCode: 1, stdout: '' });
    expect(plain.stderr).toMatch(/^holdfast: IO: .*missing\.rdb cannot be read: ENOENT.*\n$/);
    expect((await run([...args, '--verbose'])).stderr).toContain('\n    at ');
  });
});

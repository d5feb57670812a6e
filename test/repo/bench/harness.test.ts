/** The harness of the benchmarks with real processes, and the real questions at their smallest size. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test, vi } from 'vitest';
import { OPERATION_NAMES } from '../../../bench/applications/slow-operations.ts';
import type { Result } from '../../../bench/harness/result.ts';
import { runQuestion } from '../../../bench/harness/run.ts';
import { checkTurnFilters, select, turnFiltersFor } from '../../../bench/harness/selection.ts';
import { FIXTURES as VALUES } from '../../../bench/questions/commands/cases.ts';
import { questions as suite } from '../../../bench/questions/index.ts';
import { processQuestions } from '../../../bench/questions/process/index.ts';
import { CASES } from '../../../bench/questions/scripts/cases.ts';
import { IS_LONG, repetitions } from '../../support/effort.ts';
import { redisVersion } from '../../support/redis.ts';
import { questions } from './fixtures/questions.ts';

const pathOf = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const FIXTURES = pathOf('./fixtures/main.ts');
const SUITE = pathOf('../../../bench/main.ts');
const PATIENCE = { timeout: 30_000 };

vi.setConfig({ testTimeout: 120_000 });

/** Starts a command line with its own temporary directory. */
function start(main: string, ...words: string[]) {
  const root = mkdtempSync(join(tmpdir(), 'bench-test-'));
  const [temporary, report] = [join(root, 'tmp'), join(root, 'report')];
  mkdirSync(temporary);
  const child = spawn(process.execPath, [main, '--report', report, ...words], {
    env: { ...process.env, TMPDIR: temporary },
    detached: true,
  });
  onTestFinished(() => {
    child.kill('SIGKILL');
    rmSync(root, { recursive: true, force: true });
  });
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].on('data', (chunk) => {
      output[name] += chunk;
    });
  }
  return {
    child,
    output,
    report,
    code: once(child, 'close').then(([code]) => code),
    result: (): Result => JSON.parse(readFileSync(join(report, 'result.json'), 'utf8')),
    files: () => readdirSync(temporary),
  };
}

/** Returns the processes that the questions have printed and that still run. A zombie does not run. */
function survivors(stderr: string): string[] {
  const pids = [...stderr.matchAll(/^pids (\d+) (\d+)$/gm)].flatMap(([, ...both]) => both);
  expect(pids).not.toEqual([]);
  const { stdout, error } = spawnSync('ps', ['-o', 'stat=,pid=', '-p', pids.join()], { encoding: 'utf8' });
  expect(error).toBeUndefined();
  return stdout.split('\n').filter((line) => /^\s*[^Z\s]/.test(line));
}

test('a crashed question and a failed rival lose no other result, and leave nothing', async () => {
  const run = start(FIXTURES, '--quick');
  expect(await run.code).toBe(1);
  expect(run.result()).toMatchObject({
    interrupted: false,
    answers: [
      {
        figures: [{ rows: [{ samples: [1] }] }],
        failures: [{ name: 'crash', reason: expect.stringContaining('exited with code 7') }],
      },
      {
        figures: [{ rows: [{ samples: [1, 3] }, { samples: [4] }] }],
        missing: [{ name: 'etcd' }],
        failures: [{ name: 'Redis', reason: 'it did not start' }],
      },
    ],
  });
  for (const text of [run.output.stdout, readFileSync(join(run.report, 'index.html'), 'utf8')]) {
    expect(text).toContain('etcd: it is not installed');
    expect(text).toContain('Redis: it did not start');
  }
  expect(run.output.stderr).toContain('[2/2] rivals');
  expect(run.output.stderr).not.toContain('\x1b');
  expect([...survivors(run.output.stderr), ...run.files()]).toEqual([]);

  const again = start(FIXTURES, '--from', run.report, '--compare', run.report);
  expect(await again.code).toBe(0);
  expect(again.result()).toEqual(run.result());
  expect(again.output.stdout).toMatch(/Valkey +4 +4 +ms +0 % +too few samples/);
});

test('Ctrl-C ends a blocked question, keeps its rows, and leaves nothing', async () => {
  const run = start(FIXTURES, 'hang-blocked');
  await vi.waitFor(() => expect(run.output.stderr).toContain('pids'), PATIENCE);
  // A terminal signals the whole process group.
  process.kill(-Number(run.child.pid), 'SIGINT');
  expect(await run.code).toBe(130);
  expect(readdirSync(run.report)).toContain('index.html');
  expect(run.result()).toMatchObject({
    interrupted: true,
    answers: [{ figures: [{ id: 'pause' }], failures: [] }],
  });
  expect([...survivors(run.output.stderr), ...run.files()]).toEqual([]);
});

test('a kill of the harness leaves nothing', async () => {
  const run = start(FIXTURES, 'hang-idle');
  await vi.waitFor(() => expect(run.output.stderr).toContain('pids'), PATIENCE);
  expect(survivors(run.output.stderr)).toHaveLength(2);
  run.child.kill('SIGKILL');
  await vi.waitFor(() => expect([...survivors(run.output.stderr), ...run.files()]).toEqual([]), PATIENCE);
});

test('a question that exceeds its time fails', async () => {
  const [question] = select(questions, ['hang-idle'], 'quick');
  if (question === undefined) throw new Error('the fixture is missing');
  const { failures } = await runQuestion(question, {
    catalogue: new URL('./fixtures/questions.ts', import.meta.url),
    size: 'quick',
    limitSeconds: 0.2,
    signal: new AbortController().signal,
    onProgress() {},
    onOutput() {},
  });
  expect(failures).toEqual([{ name: 'hang-idle', reason: expect.stringContaining('timed out after 0.2 s') }]);
});

test('names select questions, and a size selects those with an estimate for it', () => {
  const ids = (...args: [string[], 'quick']) => select(questions, ...args).map(({ id }) => id);
  expect(ids([], 'quick')).toEqual(['crash', 'rivals']);
  expect(ids(['hang', 'crash'], 'quick')).toEqual(['crash', 'hang-idle', 'hang-blocked']);
  expect(() => ids(['han'], 'quick')).toThrow('unknown question "han"; choose from crash, rivals');
});

test('--only applies to all questions, or to those that its prefix selects', () => {
  const only = ['4 processes', 'hang:Redis', 'crash:synced to disk'];
  const filters = select(questions, ['rivals', 'hang-idle'], 'quick').map((one) => turnFiltersFor(one, only));
  expect(filters).toEqual([['4 processes'], ['4 processes', 'Redis']]);
  expect(() => checkTurnFilters(questions, only)).not.toThrow();
  expect(() => checkTurnFilters(questions, ['han:Redis'])).toThrow('unknown question "han" in --only');
});

test('the estimates of the suite fit the durations in its help', () => {
  const minutes = (size: 'quick' | 'default') =>
    suite.reduce((sum, { seconds }) => sum + (seconds[size] ?? 0), 0) / 60;
  expect(minutes('quick')).toBeLessThan(4.5);
  expect(minutes('default')).toBeLessThan(17.5);
  expect(new Set(suite.map(({ id }) => id)).size).toBe(suite.length);
});

test.runIf(IS_LONG)('the questions about the console have figures', async () => {
  const run = start(SUITE, '--tiny', 'console');
  expect(await run.code, run.output.stdout).toBe(0);
  expect(run.result().answers.map(({ figures }) => figures.length)).toEqual([2, 1]);
  expect(run.files()).toEqual([]);
});

test.runIf(IS_LONG)('the questions about size have figures', { timeout: 600_000 }, async () => {
  const run = start(SUITE, '--tiny', 'size-starts', 'size-delays', 'size-peers');
  expect(await run.code, run.output.stdout).toBe(0);
  expect(run.result().answers.map(({ figures }) => figures.length)).toEqual([3, 1, 2]);
  expect(run.files()).toEqual([]);
});

test.runIf(IS_LONG)('`stalls` measures each operation through both APIs, and no request fails', async () => {
  const run = start(SUITE, '--tiny', 'stalls');
  expect(await run.code, run.output.stdout).toBe(0);
  const rows = run.result().answers[0]?.figures.find((figure) => figure.kind === 'table')?.rows ?? [];
  const cells = [expect.any(Number), expect.any(Number), expect.any(Number), 0];
  for (const name of OPERATION_NAMES) {
    const own = rows.filter(({ system, group }) => group === name && system.name.startsWith('holdfast'));
    expect(own, name).toMatchObject([{ cells }, { cells }]);
  }
  expect(run.files()).toEqual([]);
});

test.runIf(IS_LONG)(
  'the questions about deployments end with a figure for holdfast in each row',
  { timeout: 300_000 },
  async () => {
    const names = ['cpu', 'ioredis', 'write-encrypted', 'dir', 'start'];
    const run = start(SUITE, '--tiny', ...names);
    expect(await run.code, run.output.stdout).toBe(0);
    const [, ratios] = run.output.stdout.split('== Ratios');
    for (const { id } of select(suite, names, 'tiny'))
      expect(ratios).toMatch(new RegExp(`^ +${id} .* holdfast, .* \\d`, 'm'));
    expect(ratios).toMatch(/^ +ioredis-bullmq .* syncs 1 ms slower: throughput +holdfast, .* \d/m);
    expect(run.files()).toEqual([]);
  },
);

test.runIf(IS_LONG)('--builds runs the code of the other checkout, and only in its own turns', async () => {
  const checkout = mkdtempSync(join(tmpdir(), 'bench-checkout-'));
  onTestFinished(() => rmSync(checkout, { recursive: true }));
  mkdirSync(join(checkout, 'dist'));
  // Like an unpacked tarball, the build has dependencies but no node_modules.
  writeFileSync(
    join(checkout, 'dist/index.js'),
    "require('piscina'); exports.open = () => { throw new Error('a broken build'); };",
  );
  const only = ['--only', '4 processes', '--only', 'no such turn'];
  const run = start(SUITE, '--tiny', 'ioredis-web', '--builds', checkout, ...only);
  expect(await run.code).toBe(1);
  const [answer] = run.result().answers;
  expect(answer?.failures).toEqual([
    { name: expect.stringContaining('other build'), reason: 'connect: a broken build' },
  ]);
  expect(answer?.figures[0]?.rows[0]).toHaveProperty('samples.length', 1);
  expect(run.files()).toEqual([]);
});

test.runIf(IS_LONG)('every case of `features` passes its check', { timeout: 300_000 }, async () => {
  const run = start(SUITE, '--tiny', 'features');
  expect(await run.code, run.output.stdout).toBe(0);
  expect(run.result().answers[0]?.figures).toHaveLength(2);
});

test.runIf(IS_LONG)('the Express server passes its checks on each system', async () => {
  const run = start(SUITE, '--tiny', 'app-express');
  expect(await run.code, run.output.stdout).toBe(0);
  expect(run.result().answers[0]?.figures).toHaveLength(3);
});

test.runIf(IS_LONG)('the questions about one process have figures for holdfast and for a Map', async () => {
  const asked = repetitions(processQuestions.slice(1, 3), processQuestions);
  const run = start(SUITE, '--tiny', ...asked.map(({ id }) => id));
  expect(await run.code, run.output.stdout).toBe(0);
  const { answers } = run.result();
  expect(answers.map(({ figures }) => figures.length > 0)).toEqual(asked.map(() => true));
  for (const { id, rows } of answers.flatMap(({ figures }) => figures))
    expect(
      rows.map(({ system }) => system.name),
      id,
    ).toEqual(expect.arrayContaining(['holdfast Keyspace', 'Map']));
  expect(run.files()).toEqual([]);
});

test.runIf(IS_LONG && redisVersion('redis-server-8'))(
  'every case of growth-commands runs in both stores',
  async () => {
    const run = start(SUITE, '--tiny', 'growth-commands');
    expect(await run.code, run.output.stdout).toBe(0);
    const figures = run.result().answers.flatMap((answer) => answer.figures);
    expect(figures.filter(({ id }) => id !== 'outliers')).toHaveLength(VALUES.length);
  },
);

test.runIf(redisVersion('redis-server-8'))('every case of scripts runs in both stores', async () => {
  const run = start(SUITE, '--tiny', 'scripts');
  expect(await run.code, run.output.stdout).toBe(0);
  expect(run.result().answers[0]?.figures[0]?.rows).toHaveLength(2 * CASES.length);
});

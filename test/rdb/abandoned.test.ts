/** A reader that stops without leaving its loop, or that starts other jobs inside it, harms nothing else. */
import { execFile, execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import { Keyspace } from 'holdfast';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { has } from '../support/capabilities.ts';
import { Temporary } from './temporary.ts';

const temporary = new Temporary();
afterAll(() => temporary[Symbol.dispose]());
const FULL = temporary.path('full.rdb');
const EMPTY = temporary.path('empty.rdb');

beforeAll(async () => {
  using keyspace = new Keyspace();
  await keyspace.save(EMPTY);
  // Each job has more output than it may send ahead of its reader.
  for (let n = 0; n < 100_000; n++)
    keyspace.set(`key:${n}`, `a value that is long enough for this test: ${n}`);
  await keyspace.save(FULL);
});

/** The pool has a single thread. `collect` returns once the process has closed all files in the temporary directory. */
const PRELUDE = `
  import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';
  import os from 'node:os';
  import { setTimeout as sleep } from 'node:timers/promises';
  os.availableParallelism = () => 1;
  syncBuiltinESMExports();
  const { checkRdb, diffRdb, inspectRdb, rdbJson, readRdb, writeRdb } = await import('holdfast/rdb');
  const [full, empty, other] = process.argv.slice(1);
  const isOurs = (fd) => {
    try {
      return fs.readlinkSync('/proc/self/fd/' + fd).startsWith(full.replace('full.rdb', ''));
    } catch {}
  };
  async function collect() {
    for (; fs.readdirSync('/proc/self/fd').some(isOurs); await sleep(10)) gc();
    await sleep(0);
  }`;

/** Runs a program, which must exit by itself, and returns its output. */
async function run(program: string, other = temporary.path('other')): Promise<string> {
  const args = ['--expose-gc', '--input-type=module', '-e', PRELUDE + program, FULL, EMPTY, other];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { timeout: 15_000 });
  return (stdout + stderr).trim();
}

function newPipe(name: string): string {
  execFileSync('mkfifo', [temporary.path(name)]);
  return temporary.path(name);
}

test
  .runIf(has('Linux'))
  .each([
    'await readRdb(full)[Symbol.asyncIterator]().next()',
    'await rdbJson(full).next()',
    'await new Promise((begun) => writeRdb(other, (async function* () { begun(); await new Promise(() => {}); })()))',
  ])('the files of an abandoned call are closed: %s', async (call) => {
  expect(await run(`await (async () => { ${call}; })(); await collect();`)).toBe('');
});

test.each(['rdbJson(full)', 'diffRdb(empty, full)'])(
  'an unfinished %s lets the process exit',
  async (call) => {
    expect(await run(`globalThis.kept = ${call}; await kept.next();`)).toBe('');
  },
);

test.runIf(has('Linux'))('an unfinished reader of a silent pipe lets the process exit', async () => {
  const program = `
    fs.writeSync(fs.openSync(other, 'r+'), fs.readFileSync(full).subarray(0, 4096));
    globalThis.kept = readRdb(other)[Symbol.asyncIterator]();
    await kept.next();`;
  expect(await run(program, newPipe('silent'))).toBe('');
});

test('jobs can be nested with a single thread, which outlives its idle time meanwhile', async () => {
  const program = `
    let count = 0;
    for await (const _ of diffRdb(empty, full)) {
      if (count++ > 0) continue;
      for await (const _ of rdbJson(full)) await inspectRdb(empty);
      console.log((await checkRdb(full)).keys);
      await sleep(1_200);
    }
    console.log(count);`;
  expect(await run(program)).toBe('100000\n100000');
});

test.runIf(has('Linux'))('jobs whose readers pause only briefly still take turns', async () => {
  using keyspace = new Keyspace();
  for (let n = 0; n < 20_000; n++) keyspace.set(`key:${n}`, randomBytes(400).toString('hex'));
  await keyspace.save(temporary.path('long.rdb'));
  const program = `
    const jobs = Array.from({ length: 3 }, () => rdbJson(other));
    let openFiles = 0;
    await Promise.all(jobs.map(async (job) => {
      for await (const _ of job) {
        await sleep(50);
        openFiles = Math.max(openFiles, fs.readdirSync('/proc/self/fd').filter(isOurs).length);
      }
    }));
    console.log(openFiles);`;
  // On a busy machine, one reader may really stall.
  expect(Number(await run(program, temporary.path('long.rdb')))).toBeLessThan(3);
});

test.runIf(has('Linux'))('a job that waits for a pipe leaves its thread to other jobs', async () => {
  const program = `
    const fd = fs.openSync(other, 'r+');
    const waiting = checkRdb(other);
    await inspectRdb(empty);
    fs.writeSync(fd, 'not an RDB file');
    console.log(await waiting.catch(({ code }) => code));`;
  expect(await run(program, newPipe('late'))).toBe('CORRUPT');
});

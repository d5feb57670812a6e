/** Under `--permission`, our threads and native code do nothing for the application that it may not do itself. */
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Keyspace } from 'holdfast';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { has } from '../support/capabilities.ts';
import { temporaryDirectory } from '../support/cluster.ts';

const ROOT = join(import.meta.dirname, '../..');
const { path: dir, remove } = temporaryDirectory();
afterAll(remove);
beforeAll(async () => {
  using keyspace = new Keyspace();
  await keyspace.save(join(dir, 'in.rdb'));
  mkdirSync(join(dir, 'archive'));
});

/** Returns, for each of the calls, `ok` or the code and the flag in its error. */
async function outcomes(flags: readonly string[], calls: readonly string[]): Promise<string[]> {
  const program = `
    import { readdirSync } from 'node:fs';
    import { Keyspace, open } from 'holdfast';
    import { checkRdb, convertRdb, diffRdb } from 'holdfast/rdb';
    const at = (name) => ${JSON.stringify(dir)} + '/' + name;
    const use = async (options) => (await open(options)).close();
    const store = await open();
    for (const call of [${calls.map((call) => `async () => { await ${call}; }`)}])
      console.log(await call().then(() => 'ok', ({ code, message }) => code + ' ' + (/--allow-[\\w-]+/.exec(message) ?? message)));
    await store.close();`;
  const base = ['--no-warnings', '--allow-addons', `--allow-fs-read=${ROOT}`, '--input-type=module'];
  const { stdout } = await promisify(execFile)(process.execPath, [...base, ...flags, '-e', program]);
  return stdout.trim().split('\n');
}

const THREADS = ['--permission', '--allow-worker', '--allow-net'];
const READS = [
  "new Keyspace().load(at('in.rdb'))",
  "checkRdb(at('in.rdb'))",
  "diffRdb(at('in.rdb'), at('in.rdb')).next()",
];
const WRITES = [
  "new Keyspace().save(at('saved.rdb'))",
  "convertRdb(at('in.rdb'), at('converted.rdb'))",
  "use({ backup: { archive: at('archive') } })",
];
const WAITS = [
  "store.blpop('list', { timeoutMs: 1 })",
  "store.subscribe('channel')",
  'use({ resp: { port: 0 } })',
];

test('a path is refused without its flag, and works with it', async () => {
  const readable = [...THREADS, `--allow-fs-read=${dir}`];
  expect(await outcomes(THREADS, READS)).toEqual(READS.map(() => 'IO --allow-fs-read'));
  expect(await outcomes(readable, WRITES)).toEqual(WRITES.map(() => 'IO --allow-fs-write'));
  expect(readdirSync(dir, { recursive: true }).sort()).toEqual(['archive', 'in.rdb']);
  const all = [...READS, ...WRITES, ...WAITS];
  expect(await outcomes([...readable, `--allow-fs-write=${dir}`], all)).toEqual(all.map(() => 'ok'));
});

test('a call that needs a socket or a thread names its flag', async () => {
  const withoutNet = await outcomes(['--permission', '--allow-worker'], ["store.set('a', 'b')", ...WAITS]);
  expect(withoutNet).toEqual(['ok', ...WAITS.map(() => 'NOT_SUPPORTED --allow-net')]);
  const calls = ['use({ resp: { port: 0 } })', "checkRdb(at('in.rdb'))"];
  const withoutThreads = await outcomes(['--permission', '--allow-net', `--allow-fs-read=${dir}`], calls);
  expect(withoutThreads).toEqual(calls.map(() => 'NOT_SUPPORTED --allow-worker'));
});

test('a store with dir names the real obstacle instead of a flag that would not help', async () => {
  expect(await outcomes(['--permission'], ["use({ dir: at('data') })"])).toEqual([
    expect.stringMatching(/^NOT_SUPPORTED .*disables fsync/),
  ]);
});

test("a permission for Yarn's hook is not mistaken for the hook", async () => {
  const flags = [...THREADS, `--allow-fs-read=${dir}/.pnp.cjs`];
  expect(await outcomes(flags, ['use({ resp: { port: 0 } })'])).toEqual(['ok']);
});

test.runIf(has('Linux'))('a refused wait leaks no descriptor', async () => {
  const count = "readdirSync('/proc/self/fd').length";
  const wait = `${WAITS[0]}.catch(() => {})`;
  const calls = [wait, `(globalThis.before = ${count})`, wait, `console.log(${count} - before)`];
  expect(await outcomes(['--permission', '--allow-fs-read=*'], calls)).toEqual(['ok', 'ok', 'ok', '0', 'ok']);
});

test('an audit refuses nothing', async () => {
  const calls = [...READS, ...WAITS];
  expect(await outcomes(['--permission-audit'], calls)).toEqual(calls.map(() => 'ok'));
});

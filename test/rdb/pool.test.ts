/** Threads that fail, and what a thread takes from its host. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { Keyspace } from 'holdfast';
import { expect, it } from 'vitest';
import { checkRdb, rdbJson } from '../../dist/entries/rdb.js';
import { rdbWork } from '../../dist/rdb/jobs.js';
import { start } from '../../dist/rdb/pool.js';
import { Temporary } from './temporary.ts';

const asModule = (source: string): string => `data:text/javascript,${encodeURIComponent(source)}`;

/** Whatever a thread is to run, it fails before that. */
const noThreads = asModule(`
  import threads from 'node:worker_threads';
  import { syncBuiltinESMExports } from 'node:module';
  threads.Worker = class extends threads.Worker {
    constructor(file, options) {
      super("throw new Error('not today')", { ...options, eval: true });
    }
  };
  syncBuiltinESMExports();`);

const program = `
  import { Keyspace } from 'holdfast';
  import { checkRdb } from 'holdfast/rdb';
  const keyspace = new Keyspace();
  keyspace.set('a', 'b');
  await keyspace.save(process.argv[1]);
  for (const attempt of [1, 2]) {
    const checked = await checkRdb(process.argv[1]).catch(({ code, message }) => ({ code, message }));
    console.log(attempt, checked.code ?? checked.keys, checked.message ?? 'keys');
  }
  keyspace.close();`;

/** The output of the program, on a host with a preload. */
async function run(preload: string, path: string): Promise<{ stdout: string; stderr: string }> {
  const args = ['--import', preload, '--input-type=module', '-e', program, path];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { timeout: 20_000 });
  return { stdout, stderr };
}

it('a thread that cannot start fails what needs it, each time, and nothing else', {
  timeout: 30_000,
}, async () => {
  using directory = new Temporary();
  const path = directory.path('dump.rdb');
  const refusal = 'IO a worker thread for RDB files failed: not today';
  const stdout = `1 ${refusal}\n2 ${refusal}\n`;
  expect(await run(noThreads, path)).toEqual({ stdout, stderr: '' });
});

it('a bug in a job fails it with INTERNAL, and not with IO', async () => {
  using directory = new Temporary();
  const work = rdbWork({ kind: 'join', path: directory.path('dump.rdb') } as never);
  const { result } = start(work, undefined, () => {});
  await expect(result).rejects.toMatchObject({ code: 'INTERNAL', cause: expect.anything() });
});

it('what the host loads before its program is not loaded by the threads', async () => {
  using directory = new Temporary();
  const path = directory.path('dump.rdb');
  const says = asModule(`
    import { isMainThread } from 'node:worker_threads';
    console.log(isMainThread ? 'main' : 'thread');`);
  expect(await run(says, path)).toEqual({ stdout: 'main\n1 1 keys\n2 1 keys\n', stderr: '' });
});

it('what a listener throws ends the job, and not the process', async () => {
  using directory = new Temporary();
  using keyspace = new Keyspace();
  keyspace.set('a', 'b');
  const path = directory.path('dump.rdb');
  await keyspace.save(path);
  const onProgress = (): void => {
    throw new Error('enough');
  };
  await expect(checkRdb(path, { onProgress })).rejects.toThrow(/^enough$/);
  await expect(rdbJson(path, { onProgress }).next()).rejects.toThrow(/^enough$/);
  await expect(keyspace.load(path, { onProgress })).rejects.toThrow(/^enough$/);
  await expect(keyspace.save(path, { onProgress })).rejects.toThrow(/^enough$/);
  expect(keyspace.get('a')).toBe('b');
});

it('the pool closes after a job was aborted while its thread started', async () => {
  const source = `
    import { once } from 'node:events';
    import { setImmediate } from 'node:timers/promises';
    import { checkRdb, closePool } from ${JSON.stringify(new URL('../../dist/rdb/index.js', import.meta.url))};
    const abort = new AbortController();
    const check = checkRdb('dump.rdb', { signal: abort.signal }).catch(() => {});
    await once(process, 'worker');
    await setImmediate();
    abort.abort();
    await check;
    await closePool();
    console.log('closed');`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', source]);
  expect(stdout).toBe('closed\n');
});

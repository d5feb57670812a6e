/** Loading the addon in different ways. Each test has its own process. */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, expect, test, vi } from 'vitest';
import { copyAddon } from '../support/cargo.ts';
import { freeAddress } from '../support/cluster.ts';

vi.setConfig({ testTimeout: 60_000 });

const directories: string[] = [];

function temporary(): string {
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-loading-'));
  directories.push(directory);
  return directory;
}

afterEach(() => {
  for (const directory of directories.splice(0)) rmSync(directory, { recursive: true });
});

/** Runs a script in a new process. Rejects if a signal or an exception ends it. Returns what it prints. */
async function run(script: string, ...args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    script,
    ...args,
  ]);
  return stdout.trim();
}

/** For scripts: runs `code` in a worker, which may use `holdfast`, until the thread has ended. */
const IN_WORKER = `
  import { once } from 'node:events';
  import { Worker } from 'node:worker_threads';
  const inWorker = async (code) => {
    const whole = "import('holdfast').then(async (holdfast) => {" + code + '})';
    const [exitCode] = await once(new Worker(whole, { eval: true }), 'exit');
    if (exitCode !== 0) throw new Error('a worker failed');
  };`;

/** For scripts: waits until a condition holds. */
const UNTIL = `
  import { setTimeout as sleep } from 'node:timers/promises';
  const until = async (condition) => {
    for (const end = Date.now() + 10_000; !condition(); await sleep(20)) {
      if (Date.now() > end) throw new Error('never: ' + condition);
    }
  };`;

test('workers load the addon first, each ends before the next one begins, then the main thread joins', async () => {
  const file = join(temporary(), 'dump.rdb');
  const script = `${IN_WORKER}
    const fill = "const keyspace = new holdfast.Keyspace(); for (let i = 0; i < 20_000; i++) keyspace.set('k' + i, 'v'.repeat(i % 300));";
    for (let i = 0; i < 4; i++) await inWorker(fill);
    await Promise.all([inWorker(fill), inWorker(fill)]);
    const { Keyspace } = await import('holdfast');
    const keyspace = new Keyspace();
    for (let i = 0; i < 20_000; i++) keyspace.set('k' + i, 'v');
    await keyspace.save(process.argv[1]);
    await inWorker(fill);
    const copy = new Keyspace();
    await copy.load(process.argv[1]);
    console.log(copy.dbsize());`;
  expect(await run(script, file)).toBe('20000');
});

test('the memory of a worker that loaded the addon first is returned to the system', async () => {
  const script = `${IN_WORKER}${UNTIL}
    const rss = () => process.memoryUsage.rss();
    const empty = rss();
    await inWorker(\`
      const keyspace = new holdfast.Keyspace();
      for (let i = 0; i < 200_000; i++) keyspace.set('k' + i, 'v'.repeat(1000));
      if (process.memoryUsage.rss() < \${empty} + 200e6) throw new Error('no memory was used');
    \`);
    await until(() => rss() < empty + 100e6);`;
  await run(script);
});

test('an id of another installed copy of the package names no keyspace', async () => {
  const copy = temporary();
  for (const name of ['dist', 'package.json']) cpSync(name, join(copy, name), { recursive: true });
  copyAddon(copy);
  const script = `
    import { Keyspace } from 'holdfast';
    const other = await import(process.argv[1] + '/dist/index.js');
    const [ours] = [new Keyspace(), new other.Keyspace()];
    try {
      other.Keyspace.attach(ours.id);
    } catch (error) {
      console.log(error.code);
    }`;
  expect(await run(script, copy)).toBe('CLOSED');
});

test.runIf(process.platform === 'linux')('many copies of the addon load in one process', async () => {
  const script = `
    import { copyFileSync, readdirSync } from 'node:fs';
    const addon = readdirSync('build').find((name) => name.endsWith('.node'));
    for (let i = 0; i < 8; i++) {
      const copy = process.argv[1] + '/' + i + '.node';
      copyFileSync('build/' + addon, copy);
      process.dlopen({ exports: {} }, copy);
    }`;
  await run(script, temporary());
});

test.runIf(process.platform === 'linux')(
  'new processes do not copy the page tables of the data',
  async () => {
    const script = `${UNTIL}
    import { readFileSync } from 'node:fs';
    import { Keyspace } from 'holdfast';
    const keyspace = new Keyspace();
    for (let i = 0; i < 200_000; i++) keyspace.set('k' + i, 'v'.repeat(1000));
    // Kilobytes of anonymous memory without the flag "dc": fork copies their page tables.
    const copied = () => {
      let [kilobytes, sum] = [0, 0];
      for (const line of readFileSync('/proc/self/smaps', 'utf8').split('\\n')) {
        if (line.startsWith('Anonymous:')) kilobytes = Number.parseInt(line.slice(10));
        if (line.startsWith('VmFlags:') && !line.includes(' dc')) sum += kilobytes;
      }
      return sum;
    };
    await until(() => copied() < 150_000);`;
    await run(script);
  },
);

/** Two copies of the JavaScript files, which share the addon: what hot reloading and `jest.resetModules()` lead to. */
function twoEvaluations(): string {
  const directory = temporary();
  for (const name of ['first', 'second']) {
    mkdirSync(join(directory, name));
    for (const copied of ['dist', 'package.json'])
      cpSync(copied, join(directory, name, copied), { recursive: true });
    for (const shared of ['build', 'node_modules'])
      symlinkSync(join(process.cwd(), shared), join(directory, name, shared));
  }
  return directory;
}

/** For scripts: evaluates one of the copies. */
const LOAD = `const load = (name) => import(process.argv.at(-1) + '/' + name + '/dist/index.js');`;

test('two evaluations of the package in one thread both work', async () => {
  const script = `${LOAD}
    const caught = (call) => { try { call(); } catch (error) { return error; } };
    const first = await load('first');
    const [one, other] = [new first.Keyspace(), new first.Keyspace()];
    const popped = [one.blpop('q'), other.blpop('q')];
    const second = await load('second');
    const joined = second.Keyspace.attach(one.id);
    popped.push(joined.blpop('r'), one.blpop('r'));
    joined.rpush('q', 'a');
    other.rpush('q', 'b');
    one.rpush('r', ['c', 'd']);
    one.set('text', 'x');
    const errors = [one, joined].map((keyspace) => caught(() => keyspace.incr('text')));
    const classes = [first.HoldfastError, second.HoldfastError];
    const instances = errors.flatMap((error) => classes.map((kind) => error instanceof kind));
    console.log(JSON.stringify([first !== second, (await Promise.all(popped)).map(({ item }) => item), instances]));`;
  const expected = [true, ['a', 'b', 'c', 'd'], [true, true, true, true]];
  expect(JSON.parse(await run(script, twoEvaluations()))).toEqual(expected);
});

test('the keyspaces of a worker that has evaluated the package twice are closed when it ends', async () => {
  const script = `
    import { once } from 'node:events';
    import { Worker } from 'node:worker_threads';
    import { Keyspace } from 'holdfast';
    const code = \`${LOAD}
      import { parentPort } from 'node:worker_threads';
      const { Keyspace } = await load('first');
      const { id } = new Keyspace();
      await load('second');
      parentPort.postMessage(id);\`;
    const worker = new Worker(code, { eval: true, argv: [process.argv.at(-1)] });
    const exited = once(worker, 'exit');
    const [id] = await once(worker, 'message');
    await exited;
    try {
      Keyspace.attach(id);
    } catch (error) {
      console.log(error.code);
    }`;
  expect(await run(script, twoEvaluations())).toBe('CLOSED');
});

test('a save and a restore work after their first call had no free descriptor', async () => {
  const script = `
    import { closeSync, openSync } from 'node:fs';
    import { open } from 'holdfast';
    import { saveRdb, restoreRdb } from 'holdfast/rdb';
    const [path, address] = process.argv.slice(1);
    const store = await open({ name: 'a', peers: { a: address }, resp: { port: 0 } });
    const a = '127.0.0.1:' + store.respAddress.port;
    await store.set('k', 'v');
    const hoarded = [];
    try {
      for (;;) hoarded.push(openSync('/dev/null'));
    } catch {}
    const failed = await Promise.allSettled([saveRdb(a, path), restoreRdb(path, a, { retryMs: 0 })]);
    for (const fd of hoarded) closeSync(fd);
    const { keys } = await saveRdb(a, path);
    const { restored } = await restoreRdb(path, a, { onConflict: 'replace' });
    console.log(...failed.map(({ reason }) => reason?.code), keys, restored);
    await store.close();`;
  const node = [process.execPath, '--input-type=module', '-e', script];
  const args = [...node, join(temporary(), 'dump.rdb'), await freeAddress()];
  const { stdout } = await promisify(execFile)('sh', ['-c', 'ulimit -n 256 && exec "$@"', 'sh', ...args]);
  expect(stdout.trim()).toBe('IO IO 1 1');
});

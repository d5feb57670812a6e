/** Checks of what holdfast does differently on Windows. Wine is lenient about much of it, so the release runs them too. */
import { deepStrictEqual as assertEqual, match, rejects } from 'node:assert';
import { execFile, spawn } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { connect, createServer } from 'node:net';
import { join, resolve } from 'node:path';
import { pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { open } from 'holdfast';
import { Redis } from 'ioredis';

const MAIN = 'node_modules/holdfast/dist/cli/main.js';
const PATIENT = { timeoutMs: 120_000, openTimeoutMs: 120_000 };

const newDirectory = () => resolve(fs.mkdtempSync('windows-'));
const holdfast = async (...args) => (await promisify(execFile)(process.execPath, [MAIN, ...args])).stdout;

/** Starts Node.js, and resolves when its output matches `ready`. */
async function start(args, ready) {
  const child = spawn(process.execPath, args);
  const exited = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  while (!ready.test(output)) {
    if (child.exitCode !== null) throw new Error(`${args.join(' ')} has ended: ${output}`);
    await sleep(20);
  }
  return { found: ready.exec(output), kill: () => child.kill() && exited };
}

/** Starts a process that opens a store with `options`, increments `n`, and stays. */
function startStore(options) {
  const program = `const store = await (await import('holdfast')).open(JSON.parse(process.argv[1]));
    console.log('n is', await store.incr('n'));
    setInterval(() => {}, 1000);`;
  return start(['--input-type=module', '-e', program, JSON.stringify({ ...options, ...PATIENT })], /n is/);
}

export const CHECKS = {
  async 'the port on a named pipe'() {
    const path = `\\\\.\\pipe\\holdfast-${randomUUID()}`;
    const store = await open({ resp: { path, port: 0 } });
    const [client, light] = [new Redis({ path }), await open({ connect: path })];
    await (await open({ connect: `127.0.0.1:${store.respAddress.port}` })).close();
    const popped = client.blpop('jobs', 0);
    await light.rpush('jobs', 'x'.repeat(1_000_000));
    assertEqual((await popped)[1].length, 1_000_000);
    await rejects(open({ resp: { path } }), { code: 'IO', message: /another process uses it/ });
    client.disconnect();
    await light.close();
    await store.close();
    await (await open({ resp: { path } })).close();
  },

  async 'the path of a file is refused as a socket'() {
    for (const options of [{ resp: { path: 'store.sock' } }, { connect: 'C:\\store.sock' }])
      await rejects(open(options), /must be a named pipe such as \\\\\.\\pipe\\holdfast/);
  },

  async 'two processes share a directory, and one takes over from the killed one'() {
    const dir = newDirectory();
    const first = await startStore({ dir });
    // The processes need not spell the directory in the same way.
    const store = await open({ dir: dir.toUpperCase(), ...PATIENT });
    await rejects(open({ dir }), /is in use by this process/);
    assertEqual(await store.incr('n'), 2);
    await first.kill();
    assertEqual(await store.incr('n'), 3);
    await (await startStore({ dir })).kill();
    // The next process writes a new secret, so the store has to move to another pipe.
    fs.rmSync(join(dir, 'processes', 'socket'));
    await (await startStore({ dir })).kill();
    assertEqual(await store.get('n'), '5');
    await store.close();
  },

  async 'the pipe of a directory refuses a process without its secret'() {
    const dir = newDirectory();
    const first = await startStore({ dir });
    await (await open({ dir, ...PATIENT })).close();
    const pipeOf = (word) => {
      const facts = JSON.stringify([word, fs.realpathSync.native(join(dir, 'processes'))]);
      return `\\\\.\\pipe\\holdfast-${createHash('sha256').update(facts).digest('hex').slice(0, 32)}`;
    };
    // Another user can find the name of the pipe. The forwarder gives it to a process that has read a wrong secret.
    const file = join(dir, 'processes', 'socket');
    const secret = fs.readFileSync(file, 'utf8').trim();
    const real = pipeOf(secret);
    fs.writeFileSync(file, `wrong\n${secret}\n`);
    const forwarder = createServer((socket) => pipeline(socket, connect(real), socket, () => {}));
    await once(forwarder.listen(pipeOf('wrong')), 'listening');
    await rejects(open({ dir, openTimeoutMs: 10_000 }), /the secret differs/);
    forwarder.close();
    await first.kill();
  },

  async 'a store waits for a program that has its identity open'() {
    const dir = newDirectory();
    await (await open({ dir })).close();
    // The shard worker creates the replacement, and then has to wait.
    const fd = fs.openSync(join(dir, 'identity'), 'r');
    const opening = open({ dir });
    let hasSettled = false;
    opening.catch(() => {}).then(() => (hasSettled = true));
    while (!hasSettled && !fs.existsSync(join(dir, 'identity.tmp'))) await sleep(1);
    await sleep(100);
    fs.closeSync(fd);
    await (await opening).close();
  },

  async 'snapshots are replaced while a program has them open'() {
    const options = { dir: newDirectory(), snapshotLogBytes: 4096, ...PATIENT };
    const store = await open(options);
    const folder = join(options.dir, 'shard-0');
    const opened = new Map();
    let writes = 0;
    while (opened.size < 4) {
      await store.set(`key:${writes++}`, 'x'.repeat(1000));
      for (const name of fs.readdirSync(folder, { recursive: true }))
        if (name.endsWith('.state') && !opened.has(name)) opened.set(name, openIfPresent(join(folder, name)));
    }
    await store.close();
    assertEqual(
      fs.readdirSync(folder, { recursive: true }).filter((name) => name.endsWith('.state')).length <= 2,
      true,
    );
    const again = await open(options);
    assertEqual(await again.dbsize(), writes);
    await again.close();
    for (const fd of opened.values()) if (fd !== undefined) fs.closeSync(fd);
  },

  async 'ACL SAVE replaces its file'() {
    const aclFile = join(newDirectory(), 'users.acl');
    fs.writeFileSync(aclFile, 'user default on nopass ~* &* +@all\r\n');
    const store = await open({ resp: { port: 0, aclFile } });
    const client = new Redis(store.respAddress);
    await client.acl('SETUSER', 'ann');
    await client.acl('SAVE');
    match(fs.readFileSync(aclFile, 'utf8'), /^user ann /m);
    client.disconnect();
    await store.close();
  },

  async 'holdfast dev keeps its data, and the RDB tools copy it'() {
    const dir = newDirectory();
    const [dump, copy] = [join(dir, 'dump.rdb'), join(dir, 'copy.rdb')];
    const args = ['dev', '--no-open', '--resp-port=0', '--console=0', `--dir=${join(dir, 'data')}`];
    for (const expected of [1, 2]) {
      const dev = await start([MAIN, ...args], /Redis +(\S+)\s[\s\S]*Console/);
      const [, url] = dev.found;
      const client = new Redis(url);
      assertEqual(await client.incr('n'), expected);
      await rejects(holdfast(...args), /holdfast dev is already running/);
      await holdfast('rdb', 'save', dump, '--from', url);
      await holdfast('rdb', 'convert', dump, copy);
      await holdfast('rdb', 'check', copy);
      await holdfast('rdb', 'diff', dump, copy);
      await client.del('n');
      await holdfast('rdb', 'restore', copy, '--to', url);
      assertEqual(await client.get('n'), String(expected));
      client.disconnect();
      await dev.kill();
    }
  },

  async 'holdfast exec runs a batch file'() {
    const dir = newDirectory();
    fs.writeFileSync(
      join(dir, 'print.cjs'),
      'console.log(JSON.stringify([process.env.REDIS_HOST, ...process.argv.slice(2)]))',
    );
    fs.writeFileSync(join(dir, 'print.cmd'), `@"${process.execPath}" "%~dp0print.cjs" %*\r\n`);
    const args = ['test', 'two words', '--name=a&b'];
    const output = await holdfast('exec', '--', join(dir, 'print'), ...args);
    assertEqual(JSON.parse(output), ['127.0.0.1', ...args]);
    await rejects(holdfast('exec', '--', 'no-such-program'), { code: 127 });
    await rejects(holdfast('exec', '--', join(dir, 'print'), 'a\nb'), /cannot contain line breaks/);
  },

  async 'holdfast serve refuses a command for --notify'() {
    await rejects(
      holdfast('serve', '--resp-port=0', '--max-memory-policy=allkeys-lru', '--notify=page'),
      /--notify must be a URL on Windows/,
    );
  },
};

/** The store may have removed the file since it was listed. */
function openIfPresent(path) {
  try {
    return fs.openSync(path, 'r');
  } catch (error) {
    if (error.code !== 'ENOENT') throw error;
  }
}

/** Saving and loading: what is written comes back here. A real Redis is asked in `exchange.test.ts`. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, readlinkSync, statSync, writeFileSync } from 'node:fs';
import { Keyspace } from 'holdfast';
import { afterAll, describe, expect, test } from 'vitest';
import { native } from '../../dist/native/addon.js';
import { closePool, digest, loadFile, requests, saveFile } from '../../dist/rdb/index.js';
import { threadsMax } from '../../dist/rdb/pool.js';
import { SeededRandom } from '../support/random.ts';
import { FAR_MS, Local } from './local.ts';
import { Temporary } from './temporary.ts';

afterAll(closePool);

/** Requests that make keys of every type, in every encoding and at its borders. */
function everything(seed: number): (string | Buffer)[][] {
  const random = new SeededRandom(seed);
  const bytes = (length: number) => Buffer.from(Array.from({ length }, () => random.below(256)));
  const made: (string | Buffer)[][] = [];
  for (const value of ['', '0', '-1', '127', '128', '-32769', '2147483648', '007', 'x'.repeat(20_000)])
    made.push(['SET', `string:${value.slice(0, 12)}`, value]);
  made.push(['SET', bytes(40), bytes(300)], ['SET', 'due', 'later', 'PXAT', String(FAR_MS)]);
  for (const size of [1, 127, 128, 129, 513, 2_000]) {
    const each = <T>(make: (i: number) => T[]): T[] => Array.from({ length: size }, (_, i) => make(i)).flat();
    made.push(['HSET', `hash:${size}`, ...each((i) => [`field${i}`, bytes(1 + (i % 30))])]);
    made.push(['RPUSH', `list:${size}`, ...each((i) => [i % 3 === 0 ? String(i * 1_000) : bytes(i % 90)])]);
    made.push(['SADD', `set:${size}`, ...each((i) => [`member${i}`])]);
    made.push(['SADD', `ints:${size}`, ...each((i) => [String((i - 5) * 70_000)])]);
    made.push(['ZADD', `zset:${size}`, ...each((i) => [String(i / 8 - 3), `member${i}`])]);
  }
  made.push(['HSET', 'hash:long', 'f', 'v'.repeat(65)], ['RPUSH', 'list:long', 'e'.repeat(100_000), 'b']);
  made.push(['ZADD', 'zset:edges', 'inf', 'a', '-inf', 'b', '0.1', 'c', '1e300', 'd', '123456789012', 'e']);
  made.push(['ZADD', 'zset:tiny', '1e-7', 'a', '1.7976931348623157e308', 'b', '3.0000000000000004', 'c']);
  made.push(['SADD', 'set:big', '9223372036854775807', '-9223372036854775808', '5']);
  return made;
}

function fill(handle: Local['handle'], seed = 1): void {
  for (const request of everything(seed)) handle.call(request);
}

describe('a saved keyspace', () => {
  test.each([{ version: 9 }, { version: 10 }, { version: 11 }, { exact: true }, { compress: false }])(
    'comes back the same: %o',
    async (form) => {
      using temporary = new Temporary();
      using source = new Local();
      using target = new Local();
      fill(source.handle);
      target.handle.set('held', 'before');
      const path = temporary.path('dump.rdb');
      const saved = await saveFile([source.id], path, form);
      expect(saved.bytes).toBe(statSync(path).size);
      const loaded = await loadFile(path, target.id);
      expect(loaded.keys).toBe(saved.keys);
      expect(await digest(target.id)).toBe(await digest(source.id));
      expect(readdirSync(temporary.folder)).toEqual(['dump.rdb']);
    },
  );

  test('carries metadata', async () => {
    using temporary = new Temporary();
    using source = new Local();
    const path = temporary.path('empty.rdb');
    await saveFile([source.id], path, {
      aux: [
        ['term', '7'],
        ['sessions', Buffer.from('abc')],
      ],
    });
    const { aux, keys } = await loadFile(path, source.id);
    expect({ aux, keys }).toEqual({
      aux: [
        ['term', '7'],
        ['sessions', 'abc'],
      ],
      keys: 0,
    });
  });

  test('replaces the file at once, or not at all', async () => {
    using temporary = new Temporary();
    using source = new Local();
    for (let i = 0; i < 60_000; i++) source.handle.set(`key:${i}`, `${i}`.padEnd(500));
    const path = temporary.path('dump.rdb');
    writeFileSync(path, 'older');
    const abort = new AbortController();
    const onProgress = () => abort.abort(new Error('enough'));
    const save = saveFile([source.id], path, { compress: false, onProgress, signal: abort.signal });
    await expect(save).rejects.toThrow('enough');
    expect(readFileSync(path, 'utf8')).toBe('older');
    expect(readdirSync(temporary.folder)).toEqual(['dump.rdb']);
    await expect(saveFile([source.id], temporary.folder)).rejects.toMatchObject({ code: 'IO' });
    expect(readdirSync(temporary.folder)).toEqual(['dump.rdb']);
    await expect(saveFile([source.id], temporary.path('no/such/folder.rdb'))).rejects.toMatchObject({
      code: 'IO',
    });
  });

  test.runIf(process.platform === 'linux')('does not hold on to the file that it replaced', async () => {
    using temporary = new Temporary();
    using source = new Local();
    fill(source.handle);
    const path = temporary.path('dump.rdb');
    for (let i = 0; i < 5; i++) await saveFile([source.id], path);
    const target = (name: string): string => {
      try {
        return readlinkSync(`/proc/self/fd/${name}`);
      } catch {
        return 'closed since it was listed';
      }
    };
    const held = () =>
      readdirSync('/proc/self/fd')
        .map(target)
        .filter((file) => file.startsWith(path));
    // A background thread closes the replaced files.
    await expect.poll(held, { timeout: 10_000 }).toEqual([]);
  });

  test('of a closed keyspace is refused', async () => {
    using temporary = new Temporary();
    const id = native.keyspaceCreate();
    native.keyspaceClose(id);
    await expect(saveFile([id], temporary.path('x.rdb'))).rejects.toMatchObject({ code: 'CLOSED' });
    expect(existsSync(temporary.path('x.rdb'))).toBe(false);
  });

  test('as requests results in the same keyspace', async () => {
    using temporary = new Temporary();
    using source = new Local();
    using target = new Local();
    fill(source.handle);
    const path = temporary.path('dump.rdb');
    await saveFile([source.id], path);
    for await (const records of requests(path)) {
      for (let at = 0; at < records.length;) {
        const length = records.readUInt32LE(at + 2);
        const argv = argvOf(records.subarray(at + 6, at + 6 + length));
        expect(records.readUInt16LE(at)).toBe(native.slotOf(argv[1] ?? ''));
        target.handle.call(argv);
        at += 6 + length;
      }
    }
    expect(native.digest(target.id)).toBe(native.digest(source.id));
  });
});

/** The words of a RESP array. */
function argvOf(request: Buffer): Buffer[] {
  const argv: Buffer[] = [];
  for (let at = request.indexOf('\r\n') + 2; at < request.length;) {
    const end = request.indexOf('\r\n', at);
    const length = Number(request.toString('latin1', at + 1, end));
    argv.push(request.subarray(end + 2, end + 2 + length));
    at = end + 2 + length + 2;
  }
  return argv;
}

test('memory does not grow with the file', async () => {
  using temporary = new Temporary();
  using source = new Local();
  const value = Buffer.alloc(1_000, 'abcdefghij');
  for (let i = 0; i < 60_000; i++) source.handle.set(`key:${i}`, `${i}${value}`);
  const path = temporary.path('big.rdb');
  await saveFile([source.id], path, { compress: false });
  const bytes = readFileSync(path);
  const reader = new native.RdbInspect({ biggest: 20, slots: false });
  reader.push(bytes.subarray(0, 1 << 20));
  const before = process.memoryUsage().rss;
  for (let at = 1 << 20; at < bytes.length; at += 1 << 20) reader.push(bytes.subarray(at, at + (1 << 20)));
  reader.finish();
  expect(process.memoryUsage().rss - before).toBeLessThan(bytes.length / 4);
});

test('what a damaged file promises takes no memory', () => {
  using temporary = new Temporary();
  const [packed, promised] = [6_000_000, 500_000_000];
  const lengths = Buffer.alloc(10, 0x80);
  lengths.writeUInt32BE(packed, 1);
  lengths.writeUInt32BE(promised, 6);
  const head = [Buffer.from('REDIS0010'), Buffer.of(0, 1, 0x6b, 0xc3), lengths];
  // References to bytes that have not come.
  writeFileSync(temporary.path('damaged.rdb'), Buffer.concat([...head, Buffer.alloc(packed, 0xff)]));
  const program = `
    import { Keyspace } from '${new URL('../../dist/index.js', import.meta.url).href}';
    const [keyspace, before] = [new Keyspace(), process.resourceUsage().maxRSS];
    const { code } = await keyspace.load(${JSON.stringify(temporary.path('damaged.rdb'))}).catch((error) => error);
    console.log(JSON.stringify({ code, kib: process.resourceUsage().maxRSS - before }));`;
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    encoding: 'utf8',
  });
  const { code, kib } = JSON.parse(stdout);
  expect(code).toBe('CORRUPT');
  // The thread that loads has a heap of its own.
  expect(kib * 1_024).toBeLessThan(promised / 8);
});

test('a load ends with its signal or its keyspace, and changes nothing', async () => {
  using temporary = new Temporary();
  using source = new Local();
  for (let i = 0; i < 60_000; i++) source.handle.set(`key:${i}`, `${i}`.padEnd(500));
  const path = temporary.path('dump.rdb');
  await saveFile([source.id], path, { compress: false });
  const keyspace = new Keyspace();
  using other = Keyspace.attach(keyspace.id);
  keyspace.set('held', 'before');
  const abort = new AbortController();
  const aborted = keyspace.load(path, { signal: abort.signal });
  abort.abort(new Error('enough'));
  await expect(aborted).rejects.toThrow('enough');
  const closed = keyspace.load(path);
  keyspace.close();
  await expect(closed).rejects.toMatchObject({ code: 'CLOSED' });
  expect(other.dbsize()).toBe(1);
  expect(other.get('held')).toBe('before');
});

test('a job that is left early ends', async () => {
  using temporary = new Temporary();
  using source = new Local();
  for (let i = 0; i < 20_000; i++) source.handle.set(`key:${i}`, 'x'.repeat(500));
  const path = temporary.path('dump.rdb');
  await saveFile([source.id], path, { compress: false });
  for await (const records of requests(path)) {
    expect(records.length).toBeGreaterThan(0);
    break;
  }
  await closePool();
});

test('more saves than there are threads for them wait for each other', async () => {
  using temporary = new Temporary();
  const sources = Array.from({ length: 2 * threadsMax + 1 }, () => new Local());
  for (const { handle } of sources) for (let i = 0; i < 20_000; i++) handle.set(`key:${i}`, 'x'.repeat(100));
  const running: number[] = [];
  const onProgress = () => running.push(sources.filter(({ id }) => native.snapshotBusy([id])).length);
  const saves = sources.map(({ id }, i) => saveFile([id], temporary.path(`${i}.rdb`), { onProgress }));
  const saved = await Promise.all(saves);
  expect(saved.map(({ keys }) => keys)).toEqual(sources.map(() => 20_000));
  expect(running).not.toEqual([]);
  expect(Math.max(...running)).toBeLessThanOrEqual(threadsMax);
  for (const source of sources) source[Symbol.dispose]();
});

test('a program that has saved ends by itself', () => {
  using temporary = new Temporary();
  const modules = new URL('../../dist/', import.meta.url).href;
  const program = `
    import { native } from '${modules}native/addon.js';
    import { saveFile } from '${modules}rdb/index.js';
    const { keys } = await saveFile([native.keyspaceCreate()], ${JSON.stringify(temporary.path('dump.rdb'))});
    console.log('saved', keys);`;
  const flags = ['--input-type=module', '-e', program];
  const { status, stdout } = spawnSync(process.execPath, flags, { encoding: 'utf8', timeout: 10_000 });
  expect({ status, stdout }).toEqual({ status: 0, stdout: 'saved 0\n' });
});

/** An intact file of Redis 8.8 with values that holdfast cannot store is never called damaged. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Keyspace, open } from 'holdfast';
import {
  checkRdb,
  convertRdb,
  diffRdb,
  inspectRdb,
  rdbJson,
  readRdb,
  restoreRdb,
  type UnsupportedKeys,
} from 'holdfast/rdb';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { native } from '../../dist/native/addon.js';
import { closePool, loadFile } from '../../dist/rdb/index.js';
import { run } from '../cli/run-cli.ts';
import { startPrimary } from '../store/upstream/support.ts';
import { redisVersion } from '../support/redis.ts';
import { file, sealed, stringKey, text } from './build.ts';
import { OWN_FIXTURES } from './fixtures.ts';
import { Temporary } from './temporary.ts';

afterAll(closePool);

/** Written by `make-fixtures.ts`. Apart from the keys below, it has the strings `session:1` and `session:2`. */
const PATH = join(OWN_FIXTURES, 'redis-8.8-unsupported.rdb');
const KEYS = [
  { db: 0, key: 'array', reason: 'an array' },
  { db: 0, key: 'idempotent', reason: 'a stream with idempotent producers (XADD with IDMP)' },
  { db: 1, key: 'inserted', reason: 'an array' },
  { db: 0, key: 'released', reason: 'a stream with entries that XNACK has released' },
  { db: 0, key: 'vectors', reason: 'a value of a module' },
];
const SKIP = { skipUnsupported: true };
const REFUSAL = {
  code: 'NOT_SUPPORTED',
  message: expect.stringMatching(/key '\w+' in database 0 is an? .*skipUnsupported/),
};
const SLOW = { timeout: 60_000 };

/** An array with one element, `v` at index 0, without its type byte and key. */
const ARRAY = Buffer.from([1, 0, 0, 3, ...text('v')]);
const arrayKey = (key: string) => Buffer.concat([Buffer.of(28), text(key), ARRAY]);

function expectAllListed({ count, keys }: UnsupportedKeys): void {
  expect({ count, keys: keys.toSorted((a, b) => a.key.localeCompare(b.key)) }).toEqual({
    count: 5,
    keys: KEYS,
  });
}

async function keysIn(path: string): Promise<string[]> {
  return (await Array.fromAsync(readRdb(path, { strings: true }))).map(({ key }) => key).sort();
}

/** Returns the fixture with the first occurrence of some bytes replaced, and a new checksum. */
function edited(before: string, after: string): Buffer {
  const body = readFileSync(PATH).subarray(0, -8).toString('latin1');
  return sealed(Buffer.from(body.replace(before, after), 'latin1'));
}

describe('a key that holdfast cannot store', SLOW, () => {
  test('is refused by name, and changes nothing', async () => {
    using temporary = new Temporary();
    using keyspace = new Keyspace();
    await using store = await open();
    const out = temporary.path('out.rdb');
    const entries = [
      () => keyspace.load(PATH),
      () => store.load(PATH),
      () => convertRdb(PATH, out),
      () => keysIn(PATH),
    ];
    for (const entry of entries) await expect(entry(), String(entry)).rejects.toMatchObject(REFUSAL);
    expect([keyspace.dbsize(), await store.dbsize(), existsSync(out)]).toEqual([0, 0, false]);
  });

  test('at the end of a long file stops a load before its first key', async () => {
    using temporary = new Temporary();
    await using store = await open();
    const strings = Array.from({ length: 40_000 }, (_, n) => stringKey(`key:${n}`, 'v'.repeat(60)));
    // The checksum 0 is not verified, and saves the time to compute it.
    const end = Buffer.concat([arrayKey('last'), Buffer.of(0xff), Buffer.alloc(8)]);
    writeFileSync(temporary.path('long.rdb'), Buffer.concat([Buffer.from('REDIS0014'), ...strings, end]));
    await expect(store.load(temporary.path('long.rdb'))).rejects.toMatchObject(REFUSAL);
    expect(await store.dbsize()).toBe(0);
  });

  test('is skipped and listed with skipUnsupported', async () => {
    using temporary = new Temporary();
    using keyspace = new Keyspace();
    await using store = await open();
    const out = temporary.path('out.rdb');
    for (const result of [
      await keyspace.load(PATH, SKIP),
      await store.load(PATH, SKIP),
      await convertRdb(PATH, out, SKIP),
    ]) {
      expect(result.keys).toBe(2);
      expectAllListed(result.unsupported);
    }
    const reading = readRdb(PATH, { ...SKIP, strings: true });
    const read = (await Array.fromAsync(reading)).map(({ key }) => key);
    expectAllListed(reading.unsupported);
    for (const keys of [read, keyspace.keys('*'), await store.keys('*'), await keysIn(out)])
      expect(keys.toSorted()).toEqual(['session:1', 'session:2']);
  });

  test('does not matter if a filter excludes it, or if it has expired', async () => {
    using temporary = new Temporary();
    using keyspace = new Keyspace();
    await using store = await open();
    const [path, out] = [temporary.path('in.rdb'), temporary.path('out.rdb')];
    await convertRdb(PATH, out, { match: 'session:*' });
    expect(await keysIn(out)).toEqual(['session:1', 'session:2']);
    writeFileSync(path, file(Buffer.of(0xfd, 1, 0, 0, 0), arrayKey('old'), stringKey('k', 'v')));
    for (const target of [keyspace, store])
      expect(await target.load(path)).toMatchObject({ keys: 1, unsupported: { count: 0 } });
  });

  test('does not hide the damage of its file', async () => {
    using temporary = new Temporary();
    using keyspace = new Keyspace();
    const path = temporary.path('damaged.rdb');
    writeFileSync(path, Buffer.concat([readFileSync(PATH).subarray(0, -8), Buffer.alloc(8, 1)]));
    for (const options of [{}, SKIP]) {
      await expect(keyspace.load(path, options)).rejects.toMatchObject({ code: 'CORRUPT' });
      await expect(convertRdb(path, temporary.path('out.rdb'), options)).rejects.toMatchObject({
        code: 'CORRUPT',
      });
    }
  });

  test('is checked, counted and printed like any other', async () => {
    expectAllListed((await checkRdb(PATH)).unsupported);
    const { types } = await inspectRdb(PATH);
    expect(types).toContainEqual(expect.objectContaining({ type: 'array', keys: 2, elements: 7 }));
    const [first, second] = JSON.parse((await Array.fromAsync(rdbJson(PATH))).join(''));
    expect(first).toMatchObject({
      array: {
        elements: [
          [0, 'short'],
          [1, '12'],
          [2, '1.5'],
          [3, 'long'.repeat(30)],
          [100_000, 'far'],
        ],
      },
      released: { groups: [{ consumers: [{ pel: ['2-1'] }], released: ['1-1'] }, { name: 'h' }] },
      idempotent: { producers: [{ name: 'p', requests: { length: 2 } }, { name: 'q' }] },
    });
    expect(second).toMatchObject({ inserted: { insert_index: 1 } });
  });

  test.each([
    ['array', '\x03far', '\x03fur'],
    ['idempotent', '\x01p\x02\x01i', '\x01p\x02\x01x'],
  ])('is compared: %s', async (key, before, after) => {
    const differences = await Array.fromAsync(diffRdb(PATH, edited(before, after), { strings: true }));
    expect(differences).toMatchObject([{ key, changes: ['value'] }]);
  });

  test('is refused by RESTORE and by a restore, which continues', async () => {
    await using store = await open({ resp: { port: 0 } });
    const payload = sealed(Buffer.from([28, ...ARRAY, 14, 0]));
    await expect(store.call('RESTORE', 'k', 0, payload)).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringContaining('an array'),
    });
    const address = `127.0.0.1:${store.respAddress?.port}`;
    const { restored, refusals } = await restoreRdb(PATH, address);
    expect(restored).toBe(2);
    expect(refusals.map(({ key, code }) => [key, code]).sort()).toEqual(
      KEYS.map(({ key }) => [key, 'NOT_SUPPORTED']),
    );
    const report = await restoreRdb(PATH, address, { ...SKIP, onConflict: 'replace' });
    expect(report).toMatchObject({ restored: 2, refused: 0, unsent: 0 });
    expectAllListed(report.unsupported);
  });

  test('is listed on the command line', async () => {
    using temporary = new Temporary();
    const [out, line] = [temporary.path('out.rdb'), '"inserted" in database 1: an array'];
    const recover = [
      'recover',
      temporary.path('data'),
      '--name',
      'a',
      '--peers',
      'a=127.0.0.1:1',
      '--rdb',
      PATH,
    ];
    for (const command of [['rdb', 'convert', PATH, out], recover])
      expect(await run([...command, '--skip-unsupported'])).toMatchObject({
        exitCode: 0,
        stdout: expect.stringContaining(`skipped: ${line}`),
      });
    expect(await run(['rdb', 'check', PATH])).toMatchObject({
      exitCode: 0,
      stdout: expect.stringContaining(`not supported: ${line}`),
    });
  });
});

test('a conversion refuses metadata of a module only for a selected key', async () => {
  using temporary = new Temporary();
  const metadata = Buffer.of(0xf3, 1, 1, 2, 3, 4, 2, 9, 0);
  const [bytes, out] = [
    file(metadata, stringKey('odd', 'v'), stringKey('k', 'v')),
    temporary.path('out.rdb'),
  ];
  await expect(convertRdb(bytes, out)).rejects.toMatchObject(REFUSAL);
  expect(await convertRdb(bytes, out, { match: 'k' })).toMatchObject({ keys: 1, unsupported: { count: 0 } });
  expect(await convertRdb(bytes, out, SKIP)).toMatchObject({
    keys: 1,
    unsupported: { keys: [{ key: 'odd' }] },
  });
});

test.each(['error', 'parts'] as const)('a large stream is skipped with oversized: %s', async (oversized) => {
  const options = { ...SKIP, oversized, valueBytesMax: 100 };
  expect(await Array.fromAsync(readRdb(PATH, options))).toHaveLength(2);
  // A stream without entries, with one group whose name exceeds the limit.
  const stream = Buffer.from([15, ...text('s'), 0, 0, 0, 0, 1, ...text('g'.repeat(60)), 0, 0, 0, 0]);
  await expect(Array.fromAsync(readRdb(file(stream), options))).rejects.toMatchObject({ code: 'TOO_LARGE' });
});

test('a later RDB version is not supported, but in the snapshot of a shard it is damage', async () => {
  using temporary = new Temporary();
  using keyspace = new Keyspace();
  const [path, shard] = [temporary.path('later.rdb'), native.machineCreate()];
  onTestFinished(() => void native.keyspaceClose(shard));
  writeFileSync(path, edited('REDIS0014', 'REDIS0034'));
  await expect(keyspace.load(path, SKIP)).rejects.toMatchObject({ code: 'NOT_SUPPORTED' });
  await expect(loadFile(path, shard)).rejects.toMatchObject({ code: 'CORRUPT' });
});

describe.runIf(redisVersion('redis-server-8'))('with Redis 8.8', SLOW, () => {
  test('a restore sends such keys, and a store that follows the server names one', async () => {
    await using primary = await startPrimary([], 'redis-server-8');
    expect(await restoreRdb(PATH, primary.url, { db: 0 })).toMatchObject({ restored: 6, refused: 0 });
    await using store = await open();
    await expect(store.upstream.follow(primary.url)).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringMatching(/key "\w+" in database 0 is an? .*such keys: \d\); stop using/),
    });
  });
});

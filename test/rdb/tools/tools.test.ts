/** The RDB tools as functions: valid files pass through all tools, and errors of invalid files contain the offset. */
import { execFileSync } from 'node:child_process';
import {
  createReadStream,
  createWriteStream,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { PassThrough, Readable, Writable } from 'node:stream';
import { pathToFileURL } from 'node:url';
import { afterAll, describe, expect, expectTypeOf, test } from 'vitest';
import { closePool } from '../../../dist/rdb/index.js';
import {
  CorruptRdbError,
  checkRdb,
  convertRdb,
  diffRdb,
  inspectRdb,
  type RdbBytes,
  type RdbGroup,
  type RdbKey,
  type RdbOmittedKey,
  type RdbReading,
  type RdbSource,
  type RdbWrittenKey,
  type ReadOptions,
  rdbJson,
  readRdb,
  writeRdb,
} from '../../../dist/rdb/tools/index.js';
import { has } from '../../support/capabilities.ts';
import { file, smallFile, stringKey, text } from '../build.ts';
import { brokenFiles, hasForeignFixtures, mayBeValid, OWN_FIXTURES, validFiles } from '../fixtures.ts';
import { Temporary } from '../temporary.ts';

afterAll(closePool);

/** A stream of pieces of this size. */
function inPieces(bytes: Uint8Array, size: number): Readable {
  const pieces = function* () {
    for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
  };
  return Readable.from(pieces(), { objectMode: false });
}

/** The bytes that are written to a Writable. */
async function written(write: (target: PassThrough) => Promise<unknown>): Promise<Buffer> {
  const target = new PassThrough();
  const chunks = Array.fromAsync<Buffer>(target);
  await write(target);
  target.end();
  return Buffer.concat(await chunks);
}

interface Expected {
  rdb_version: number;
  functions: string[];
  keys: { db: number; key: string; type: string; expire_at_ms?: number }[];
}

const ONE_BYTE_MAX = 20_000;
/** The largest file takes some seconds where nothing else runs. */
const FILE_MS = 120_000;

describe('files of real servers', () => {
  test.runIf(hasForeignFixtures)('include third-party dumps (needs HOLDFAST_RDB_FIXTURES)', () => {
    expect(validFiles().some(({ path }) => !path.startsWith(OWN_FIXTURES))).toBe(true);
  });

  test.each(validFiles())('$name', { timeout: FILE_MS }, async ({ path, expected }) => {
    const { keys, functions, rdb_version: version } = expected() as Expected;
    const bytes = readFileSync(path);
    const sources: RdbSource[] = [path, bytes];
    if (bytes.length < ONE_BYTE_MAX) sources.push(inPieces(bytes, 1));
    for (const source of sources) {
      expect(await checkRdb(source)).toMatchObject({ keys: keys.length, version });
    }
    const report = await inspectRdb(path);
    expect(report).toMatchObject({ keys: keys.length, version, functions: functions.length });
    expect(report.expires).toBe(keys.filter((key) => key.expire_at_ms !== undefined).length);
    expect(await Array.fromAsync(diffRdb(path, inPieces(bytes, 777)))).toEqual([]);
    const read = (await Array.fromAsync(readRdb(path))).map(({ db, key, type, expireAtMs }) => {
      const facts = { db, key: key.toString('latin1'), type };
      return expireAtMs === undefined ? facts : { ...facts, expire_at_ms: expireAtMs };
    });
    const wanted = keys.map(({ db, key, type, expire_at_ms }) =>
      expire_at_ms === undefined ? { db, key, type } : { db, key, type, expire_at_ms },
    );
    expect(new Set(read.map((key) => JSON.stringify(key)))).toEqual(
      new Set(wanted.map((key) => JSON.stringify(key))),
    );
    const twelve = await written((target) => convertRdb(bytes, target, { version: 12 }));
    expect(await Array.fromAsync(diffRdb(bytes, twelve))).toEqual([]);
    const back = await written((target) => convertRdb(twelve, target, { version: 12, stripTtl: true }));
    expect((await inspectRdb(back)).expires).toBe(0);
    const libraries = functions.map((source) => Buffer.from(source, 'latin1'));
    const made = await written((target) =>
      writeRdb(target, readRdb(bytes), { version: 12, functions: libraries }),
    );
    expect(await Array.fromAsync(diffRdb(bytes, made))).toEqual([]);
  });

  test.each(brokenFiles().filter((path) => !mayBeValid(path)))('%s is refused', async (path) => {
    for (const source of [path, readFileSync(path)]) {
      const refusal = await checkRdb(source).catch((error: unknown) => error);
      expect(refusal).toBeInstanceOf(CorruptRdbError);
      const { code, offset, reason, message } = refusal as CorruptRdbError;
      expect({ code, offset }).toEqual({ code: 'CORRUPT', offset: expect.any(Number) });
      expect(offset).toBeLessThanOrEqual(statSync(path).size);
      expect(message).toContain(`${reason} (offset ${offset})`);
    }
  });
});

describe('waiting for a silent stream can be aborted', () => {
  const enough = () => {
    const ending = new AbortController();
    setTimeout(() => ending.abort(new Error('enough')), 50);
    return { signal: ending.signal };
  };

  test.each([
    ['a named pipe', (path: string) => path],
    ['a stream', () => new PassThrough()],
  ])('%s', async (_, sourceOf) => {
    using temporary = new Temporary();
    const path = temporary.path('pipe');
    execFileSync('mkfifo', [path]);
    const made = temporary.path('made.rdb');
    const tools: ((source: RdbSource) => Promise<unknown>)[] = [
      (source) => checkRdb(source, enough()),
      (source) => inspectRdb(source, enough()),
      (source) => Array.fromAsync(readRdb(source, enough())),
      (source) => Array.fromAsync(rdbJson(source, enough())),
      (source) => Array.fromAsync(diffRdb(smallFile(), source, enough())),
      (source) => convertRdb(source, made, enough()),
    ];
    for (const tool of tools) await expect(tool(sourceOf(path))).rejects.toThrow(/^enough$/);
    expect(readdirSync(temporary.folder)).toEqual(['pipe']);
  });

  test('a reader of what is written', async () => {
    const keys = Array.from({ length: 100 }, (_, i) => stringKey(`key:${i}`, 'x'.repeat(60)));
    const unread = new PassThrough({ highWaterMark: 64 });
    await expect(convertRdb(file(...keys), unread, enough())).rejects.toThrow(/^enough$/);
  });
});

describe('a source', () => {
  test('may be a path, an address, bytes, or a stream of any pieces', async () => {
    using temporary = new Temporary();
    const path = temporary.path('small.rdb');
    const bytes = smallFile();
    writeFileSync(path, bytes);
    const wanted = await Array.fromAsync(readRdb(path));
    expect(wanted.map(({ key }) => key.toString())).toEqual(['s', 'l', 'set', 'h', 'z']);
    for (const source of [pathToFileURL(path), bytes, ...[1, 2, 7, 1_000].map((n) => inPieces(bytes, n))]) {
      expect(await Array.fromAsync(readRdb(source))).toEqual(wanted);
    }
    for (const source of [42, null, {}] as unknown as RdbSource[]) {
      await expect(inspectRdb(source)).rejects.toThrow(TypeError);
    }
  });

  test('returns the data after the file', async () => {
    using temporary = new Temporary();
    const tail = Buffer.from('*1\r\n$4\r\nPING\r\n');
    const bytes = Buffer.concat([smallFile(), tail]);
    const path = temporary.path('aof.rdb');
    writeFileSync(path, bytes);
    for (const source of [path, bytes, inPieces(bytes, 1), inPieces(bytes, 50)]) {
      const reading = readRdb(source);
      await expect(Array.fromAsync(reading.rest())).rejects.toThrow(TypeError);
      expect(await Array.fromAsync(reading)).toHaveLength(5);
      expect(Buffer.concat(await Array.fromAsync(reading.rest()))).toEqual(tail);
      expect(reading).toMatchObject({ format: 'REDIS', version: 10, checksum: 'right' });
      expect(reading.aux).toEqual([['redis-ver', '7.0.15']]);
      expect(reading.bytes).toBe(bytes.length - tail.length);
      await expect(Array.fromAsync(reading)).rejects.toThrow('already read');
    }
    expect(await inspectRdb(inPieces(bytes, 5))).toMatchObject({ trailingBytes: tail.length });
  });

  test('that is left early is closed', async () => {
    const source = inPieces(smallFile(), 4);
    for await (const { key } of readRdb(source)) {
      expect(key.toString()).toBe('s');
      break;
    }
    expect(source.destroyed).toBe(true);
  });

  test('that has been read to its end is closed', async () => {
    using temporary = new Temporary();
    const path = temporary.path('small.rdb');
    writeFileSync(path, smallFile());
    const source = createReadStream(path);
    const closed = new Promise<void>((resolve) => source.on('close', resolve));
    expect(await Array.fromAsync(readRdb(source))).toHaveLength(5);
    await closed;
  });

  test('that is damaged rejects after the keys before the defect', async () => {
    const bytes = smallFile();
    const found: string[] = [];
    const reading = async () => {
      for await (const { key } of readRdb(bytes.subarray(0, -12), { strings: true })) found.push(key);
    };
    await expect(reading()).rejects.toMatchObject({ code: 'CORRUPT', offset: bytes.length - 12, path: '' });
    expect(found).toEqual(['s', 'l', 'set', 'h']);
  });

  test('that fails passes its failure on', async () => {
    const failing = async function* () {
      yield smallFile().subarray(0, 20);
      throw new Error('the line is dead');
    };
    await expect(Array.fromAsync(readRdb(failing()))).rejects.toThrow('the line is dead');
    await expect(inspectRdb(failing())).rejects.toThrow('the line is dead');
  });
});

describe('a value that is longer than may be held', () => {
  const members = ['aa', 'bb', 'cc', 'dd', 'ee'];
  const set = Buffer.concat([Buffer.of(2), text('set'), Buffer.of(5), ...members.map(text)]);
  const bytes = file(stringKey('a', 'short'), set, stringKey('b', 'long'.repeat(10)));

  test('is an error that names it', async () => {
    const reading = Array.fromAsync(readRdb(bytes, { valueBytesMax: 140 }));
    await expect(reading).rejects.toMatchObject({
      code: 'TOO_LARGE',
      message: expect.stringContaining('"set"'),
    });
  });

  test('is left out', async () => {
    const found = await Array.fromAsync(
      readRdb(bytes, { valueBytesMax: 110, oversized: 'omit', strings: true }),
    );
    expect(found.map(({ key, value }) => [key, value])).toEqual([
      ['a', 'short'],
      ['set', undefined],
      ['b', 'long'.repeat(10)],
    ]);
  });

  test('comes in parts, which are written as one', async () => {
    const parts = await Array.fromAsync(
      readRdb(bytes, { valueBytesMax: 110, oversized: 'parts', strings: true }),
    );
    const ofSet = parts.filter(({ key }) => key === 'set');
    expect(ofSet.map(({ value }) => value)).toEqual([['aa', 'bb'], ['cc', 'dd'], ['ee']]);
    expect(ofSet.map(({ part, more }) => [part, more])).toEqual([
      [0, true],
      [1, true],
      [2, false],
    ]);
    const made = await written((target) => writeRdb(target, parts));
    expect(await Array.fromAsync(diffRdb(bytes, made))).toEqual([]);
    await expect(written((target) => writeRdb(target, ofSet.slice(0, 1)))).rejects.toThrow(
      'last part is missing',
    );
  });
});

describe('writing', () => {
  const keys: RdbWrittenKey[] = [
    { key: 'n', type: 'string', value: 7 },
    { key: Buffer.of(0, 255), type: 'string', value: Buffer.of(255), idleS: 9 },
    { key: 'list', type: 'list', value: ['b', 'a'], expireAtMs: 5_000, freq: 3 },
    { key: 'set', type: 'set', value: new Set(['b', 'a']) },
    { key: 'map', type: 'hash', value: new Map([['f', 'v']]) },
    { key: 'record', type: 'hash', value: { f: 'v' } },
    { key: 'timed', type: 'hash', value: [{ field: 'f', value: 'v', expireAtMs: 9_000 }] },
    { key: 'scores', type: 'zset', value: new Map([['m', Number.NEGATIVE_INFINITY]]) },
    {
      key: 'stream',
      type: 'stream',
      value: {
        entries: [{ id: '1-1', fields: [['f', 'v']] }],
        lastId: '18446744073709551615-3',
        maxDeletedId: '0-7',
        entriesAdded: 12n,
        groups: [
          {
            name: 'g',
            lastId: '1-1',
            entriesRead: -1,
            pending: [{ id: '1-1', deliveredAtMs: 5, deliveries: 2 }],
            consumers: [{ name: 'c', seenAtMs: 6, activeAtMs: -1, pending: ['1-1'] }],
          },
        ],
      },
    },
    { key: 'empty', type: 'set', value: [] },
    { db: 3, key: 'n', type: 'string', value: '' },
  ];

  test('takes what was read of a key that expires later than numbers reach', async () => {
    const expiry = Buffer.from('\xfc\xff\xff\xff\xff\xff\xff\xff\x7f', 'latin1');
    const late = await Array.fromAsync(readRdb(file(expiry, stringKey('k', 'v'))));
    expect(late).toMatchObject([{ expireAtMs: Number.MAX_SAFE_INTEGER }]);
    const again = await Array.fromAsync(readRdb(await written((target) => writeRdb(target, late))));
    expect(again).toMatchObject([{ expireAtMs: Number.MAX_SAFE_INTEGER }]);
  });

  test('returns the keys that were written', async () => {
    const options = { version: 12, aux: [['a', 'b']] as const, functions: ['#!lua name=l\n'] };
    const bytes = await written((target) => writeRdb(target, keys, options));
    const reading = readRdb(bytes, { strings: true });
    const found = await Array.fromAsync(reading);
    expect(reading).toMatchObject({ version: 12, aux: [['a', 'b']], functions: ['#!lua name=l\n'] });
    expect(found.map(({ db, key, type }) => [db, key, type])).toEqual(
      keys
        .filter(({ key }) => key !== 'empty')
        .map(({ db = 0, key, type }) => [db, typeof key === 'string' ? key : '\0\ufffd', type]),
    );
    const byName = new Map(found.map((key) => [`${key.db}:${key.key}`, key]));
    const value = (name: string) => byName.get(`0:${name}`)?.value;
    expect([value('n'), value('list'), value('map')]).toEqual([
      '7',
      ['b', 'a'],
      [{ field: 'f', value: 'v' }],
    ]);
    expect(value('timed')).toEqual([{ field: 'f', value: 'v', expireAtMs: 9_000 }]);
    expect(value('scores')).toEqual([{ member: 'm', score: Number.NEGATIVE_INFINITY }]);
    expect(value('stream')).toEqual({
      ...(keys[8]?.value as object),
      entriesAdded: 12,
    });
    expect(byName.get('0:list')).toMatchObject({ expireAtMs: 5_000, freq: 3 });
    const again = await written((target) => writeRdb(target, readRdb(bytes), options));
    expect(again).toEqual(bytes);
  });

  test('returns the same, for each position at which the buffer is full', {
    timeout: 60_000,
  }, async () => {
    const options = { version: 12, compress: false };
    const alone = await written((target) => writeRdb(target, keys, options));
    const [{ offset = 0 } = {}] = await Array.fromAsync(readRdb(alone));
    const records = alone.subarray(offset, -8);
    // What is collected of these keys, some 700 bytes, comes to stand at the end of the first buffer byte by byte.
    const sizes = Array.from({ length: 800 }, (_, i) => 65_536 - i);
    for (const size of [...sizes, 131_071, 131_072, 200_000]) {
      const long: RdbWrittenKey = { key: 'long', type: 'string', value: 'x'.repeat(size) };
      const bytes = await written((target) => writeRdb(target, [long, ...keys], options));
      expect(bytes.subarray(-8 - records.length, -8).equals(records)).toBe(true);
      const [first] = await Array.fromAsync(readRdb(bytes));
      expect(first?.value).toHaveLength(size);
    }
  });

  test('replaces the file when it is complete', async () => {
    using temporary = new Temporary();
    const path = temporary.path('out.rdb');
    writeFileSync(path, 'older');
    const failing = async function* (): AsyncGenerator<RdbWrittenKey> {
      for (const key of keys) yield key;
      throw new Error('no more keys');
    };
    await expect(writeRdb(path, failing(), { version: 12 })).rejects.toThrow('no more keys');
    expect(readFileSync(path, 'utf8')).toBe('older');
    const heard: number[] = [];
    const { bytes, keys: count } = await writeRdb(path, keys, {
      version: 12,
      onProgress: (n) => heard.push(n),
    });
    expect({ bytes, count }).toEqual({ bytes: statSync(path).size, count: keys.length - 1 });
    expect(heard.at(-1)).toBe(keys.length);
    expect(readdirSync(temporary.folder)).toEqual(['out.rdb']);
  });

  const delivery = { id: '1-1', deliveredAtMs: 1, deliveries: 1 };
  const group = (name: string, ...consumers: string[]): RdbGroup => ({
    name,
    lastId: '1-1',
    entriesRead: 1,
    pending: [],
    consumers: consumers.map((consumer) => ({ name: consumer, seenAtMs: 1, activeAtMs: 1, pending: [] })),
  });
  const twice: RdbGroup = {
    ...group('g'),
    pending: [delivery, delivery],
    consumers: [{ name: 'c', seenAtMs: 1, activeAtMs: 1, pending: ['1-1'] }],
  };
  const streamOf = (groups: RdbGroup[]): RdbWrittenKey => ({
    key: 'k',
    type: 'stream',
    value: { entries: [], lastId: '1-1', groups },
  });

  test('takes groups that have consumers of the same names', async () => {
    const stream = streamOf([group('f', 'c', 'd'), group('g', 'd', 'c')]);
    const [found] = await Array.fromAsync(
      readRdb(await written((target) => writeRdb(target, [stream, { ...stream, key: 'l' }]))),
    );
    expect(found?.value).toMatchObject({ groups: [{ consumers: [{}, {}] }, { consumers: [{}, {}] }] });
  });

  test.each<[string, RdbWrittenKey[], string | RegExp]>([
    ['a key twice', [keys[0], keys[0]] as RdbWrittenKey[], "key 'n' occurs twice"],
    [
      'fields that expire before version 12',
      [keys[6] as RdbWrittenKey],
      "'timed' is a hash with fields that",
    ],
    ['a member twice', [{ key: 'k', type: 'set', value: ['a', 'a'] }], "'a' occurs twice"],
    [
      'no number',
      [{ key: 'k', type: 'zset', value: [{ member: 'm', score: Number.NaN }] }],
      'must be a number',
    ],
    ['no text', [{ key: 'k', type: 'string', value: null } as unknown as RdbWrittenKey], /key "k".*null/],
    ['no type', [{ key: 'k', type: 'what', value: '' } as unknown as RdbWrittenKey], 'unknown type "what"'],
    ['no type', [{ key: 'k', type: 'constructor', value: '' } as unknown as RdbWrittenKey], 'unknown type'],
    ['no idle time', [{ key: 'k', type: 'string', value: '', idleS: -1 }], 'idleS must be'],
    ['no idle time', [{ key: 'k', type: 'string', value: '', idleS: 2n ** 64n - 1n }], 'idleS must be'],
    ['a group twice', [streamOf([group('g'), group('f'), group('g')])], "group 'g' occurs twice"],
    ['a pending entry twice', [streamOf([twice])], 'pending entry 1-1 occurs twice'],
    ['a consumer twice', [streamOf([group('g', 'c', 'c')])], "consumer 'c' occurs twice"],
    ['no database', [{ key: 'k', db: -1, type: 'string', value: '' }], /db must be/],
    [
      'no id',
      [{ key: 'k', type: 'stream', value: { entries: [], lastId: '5', groups: [] } }],
      '"5" is not a stream entry id',
    ],
    ['bytes that no module wrote', [{ key: 'k', type: 'module', value: { raw: Buffer.of(1) } }], /truncated/],
  ])('refuses %s', async (_, refused, message) => {
    using temporary = new Temporary();
    await expect(writeRdb(temporary.path('out.rdb'), refused)).rejects.toThrow(message);
    expect(readdirSync(temporary.folder)).toEqual([]);
  });

  test('to a stream that is gone fails', async () => {
    const target = new PassThrough();
    target.destroy();
    await expect(writeRdb(target, keys, { version: 12 })).rejects.toMatchObject({ code: 'IO' });
  });

  test.skipIf(!has('/dev/full'))('to a full disk fails, and ends nothing else', async () => {
    for (const write of [
      (target: Writable) => writeRdb(target, keys, { version: 12 }),
      (target: Writable) => convertRdb(smallFile(), target),
    ]) {
      const target = createWriteStream('/dev/full');
      const closed = new Promise<void>((resolve) => target.on('close', resolve));
      await expect(write(target)).rejects.toMatchObject({
        code: 'IO',
        message: expect.stringContaining('ENOSPC'),
      });
      // The stream emits its error again before that. Without a listener, the process would end.
      await closed;
    }
  });

  test('is over when the stream has taken everything', async () => {
    const taken: Buffer[] = [];
    let failure: Error | null = null;
    const slow = new Writable({
      write(chunk, _, done) {
        setImmediate(() => {
          taken.push(chunk);
          done(failure);
        });
      },
    });
    const { bytes } = await writeRdb(slow, keys, { version: 12 });
    expect(Buffer.concat(taken)).toHaveLength(bytes);
    expect([slow.writable, slow.listenerCount('error')]).toEqual([true, 0]);
    failure = new Error('the line is dead');
    await expect(writeRdb(slow, keys, { version: 12 })).rejects.toThrow(failure);
  });
});

describe('differences', () => {
  const before = file(stringKey('a', '1'), stringKey('b', '2'), stringKey('c', '3'));

  test('are told with what changed', async () => {
    const due = Buffer.concat([Buffer.of(0xfc, 5, 0, 0, 0, 0, 0, 0, 0), stringKey('c', '3')]);
    const after = file(due, stringKey('d', '4'), stringKey('b', 'other'));
    expect(await Array.fromAsync(diffRdb(before, after, { strings: true }))).toEqual([
      { kind: 'removed', db: 0, key: 'a', before: { type: 'string' } },
      {
        kind: 'changed',
        db: 0,
        key: 'b',
        changes: ['value'],
        before: { type: 'string' },
        after: { type: 'string' },
      },
      {
        kind: 'changed',
        db: 0,
        key: 'c',
        changes: ['expiry'],
        before: { type: 'string' },
        after: { type: 'string', expireAtMs: 5 },
      },
      { kind: 'added', db: 0, key: 'd', after: { type: 'string' } },
    ]);
  });

  test('name the file that is damaged', async () => {
    using temporary = new Temporary();
    const [good, bad] = [temporary.path('good.rdb'), temporary.path('bad.rdb')];
    writeFileSync(good, before);
    writeFileSync(bad, before.subarray(0, 20));
    await expect(Array.fromAsync(diffRdb(good, bad))).rejects.toMatchObject({
      code: 'CORRUPT',
      path: bad,
      offset: 20,
    });
  });

  test('need no more memory for more keys', { timeout: 60_000 }, async () => {
    const count = 300_000;
    const many = function* (value: string): Generator<RdbWrittenKey> {
      for (let i = 0; i < count; i++) yield { key: `key:${(i * 7_919) % count}`, type: 'string', value };
    };
    using temporary = new Temporary();
    const [one, other] = [temporary.path('one.rdb'), temporary.path('other.rdb')];
    await writeRdb(one, many('1'));
    await writeRdb(other, many('2'));
    let found = 0;
    for await (const { kind } of diffRdb(one, other)) found += Number(kind === 'changed');
    expect(found).toBe(count);
    expect(readdirSync(temporary.folder).sort()).toEqual(['one.rdb', 'other.rdb']);
  });
});

describe('options', () => {
  const writeRdbOf = (_: Uint8Array, target: string, options: object) => writeRdb(target, [], options);

  test('that are unknown are refused', async () => {
    const bytes = smallFile();
    const misspelled = { slot: true } as object;
    await expect(inspectRdb(bytes, misspelled)).rejects.toThrow("unknown option 'slot'");
    await expect(checkRdb(bytes, misspelled)).rejects.toThrow(TypeError);
    await expect(Array.fromAsync(diffRdb(bytes, bytes, misspelled))).rejects.toThrow(TypeError);
    await expect(Array.fromAsync(rdbJson(bytes, misspelled))).rejects.toThrow(TypeError);
    await expect(convertRdb(bytes, 'never.rdb', misspelled)).rejects.toThrow(TypeError);
    await expect(writeRdb('never.rdb', [], misspelled)).rejects.toThrow(TypeError);
    expect(() => readRdb(bytes, misspelled)).toThrow(TypeError);
    await expect(convertRdb(bytes, 'never.rdb', { version: 13 })).rejects.toThrow(RangeError);
    await expect(convertRdb(bytes, 'never.rdb', { types: ['what' as 'set'] })).rejects.toThrow(RangeError);
    await expect(inspectRdb(bytes, { biggest: 1.5 })).rejects.toThrow(RangeError);
    expect(() => readRdb(bytes, { valueBytesMax: 0 })).toThrow(RangeError);
  });

  test.each<[string, (bytes: Uint8Array, target: string, options: object) => Promise<unknown>, unknown]>([
    ['aux', writeRdbOf, [['a', 5]]],
    ['aux', writeRdbOf, { a: 'b' }],
    ['functions', writeRdbOf, ["redis.register_function('f', function() end)"]],
    ['functions', writeRdbOf, ['#!lua\nlocal name=1']],
    ['functions', writeRdbOf, ['#!lua name=l\n', Buffer.from('#!lua name=l \n--')]],
    ['compress', writeRdbOf, 'x'],
    ['tmpDir', writeRdbOf, 5],
    ['compress', convertRdb, 1],
    ['stripTtl', convertRdb, 'yes'],
    ['dropFunctions', convertRdb, null],
    ['match', convertRdb, 5],
    ['prefix', convertRdb, ['a']],
    ['slots', (bytes, _, options) => inspectRdb(bytes, options), 'yes'],
    ['tmpDir', (bytes, _, options) => checkRdb(bytes, options), 5],
    ['canonical', (bytes, _, options) => Array.fromAsync(rdbJson(bytes, options)), 'yes'],
  ])('%s of another kind is refused, and leaves nothing behind', async (name, tool, value) => {
    using temporary = new Temporary();
    const refusal = await tool(smallFile(), temporary.path('out.rdb'), { [name]: value }).catch(
      (error: unknown) => error,
    );
    expect(refusal).toBeInstanceOf(TypeError);
    expect(refusal).toMatchObject({ message: expect.stringContaining(`${name} must be`) });
    expect(readdirSync(temporary.folder)).toEqual([]);
  });

  test('contain the type of each value', async () => {
    const bytes = smallFile();
    const options: ReadOptions = { strings: true };
    const reading = readRdb(bytes, options);
    expectTypeOf(reading).toEqualTypeOf<RdbReading<RdbKey<RdbBytes> | RdbOmittedKey<RdbBytes>>>();
    expect((await Array.fromAsync(reading))[0]?.key).toBe('s');
    const oversized = options.oversized ?? 'omit';
    expectTypeOf(readRdb(bytes, { strings: true, oversized })).toEqualTypeOf(reading);
    expectTypeOf(readRdb(bytes, { strings: true })).toEqualTypeOf<RdbReading<RdbKey<string>>>();
    expectTypeOf(readRdb(bytes, { valueBytesMax: 5 })).toEqualTypeOf<RdbReading<RdbKey>>();
  });

  test('report the progress, and abort', async () => {
    using temporary = new Temporary();
    const path = temporary.path('small.rdb');
    writeFileSync(path, smallFile());
    const size = statSync(path).size;
    const tools: ((source: RdbSource, options: object) => Promise<unknown>)[] = [
      inspectRdb,
      checkRdb,
      (source, options) => Array.fromAsync(rdbJson(source, options)),
      (source, options) => Array.fromAsync<RdbKey>(readRdb(source, options)),
      (source, options) => convertRdb(source, temporary.path('out.rdb'), options),
    ];
    for (const tool of tools) {
      for (const source of [path, smallFile()]) {
        const heard: number[][] = [];
        await tool(source, { onProgress: (done: number, total: number) => heard.push([done, total]) });
        expect(heard.at(-1)).toEqual([size, size]);
        await expect(tool(source, { signal: AbortSignal.abort(new Error('enough')) })).rejects.toThrow(
          'enough',
        );
      }
    }
    expect(readdirSync(temporary.folder).sort()).toEqual(['out.rdb', 'small.rdb']);
  });
});

/**
 * The `holdfast backups` commands report what the archive covers, which writes a state loses, and whether a
 * restore would succeed.
 */

import { appendFileSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { HoldfastError } from '../../../dist/base/errors.js';
import {
  exportCommand,
  rewindCommand,
  takeOverCommand,
  verifyCommand,
} from '../../../dist/cli/backups/commands.js';
import { listCommand } from '../../../dist/cli/backups/list.js';
import { Archive } from '../../../dist/cluster/archive/archive.js';
import { names } from '../../../dist/cluster/archive/layout.js';
import { archiveError } from '../../../dist/cluster/archive/objects.js';
import { grantIdOf } from '../../../dist/cluster/archive/one-writer.js';
import { DirectoryStorage } from '../../../dist/cluster/archive/storage/directory.js';
import { Timelines } from '../../../dist/cluster/archive/timelines.js';
import { ArchivedShard } from '../../../dist/cluster/backup/tools/archived-shard.js';
import { positionsAt } from '../../../dist/cluster/backup/tools/moments.js';
import { type Forged, forge, manifestAt, START_MS, TIMELINE, type Write } from '../archive/forged.ts';

const DAY = 86_400;
const at = (seconds: number) => START_MS + seconds * 1_000;
const time = (seconds: number) => new Date(at(seconds)).toISOString();

/** Returns what a command prints, followed by its exit code if it has one. */
async function output(command: () => Promise<unknown>): Promise<string> {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  try {
    const exitCode = await command();
    return `${write.mock.calls.map(([text]) => text).join('')}${exitCode === undefined ? '' : `exit ${exitCode}`}`;
  } finally {
    write.mockRestore();
  }
}

test('export and verify outlast transient failures of the storage', async () => {
  const { to } = await archiveOf([['SET a 1', 10]]);
  const { get } = DirectoryStorage.prototype;
  let failures = 0;
  using _ = vi.spyOn(DirectoryStorage.prototype, 'get').mockImplementation(function (
    this: DirectoryStorage,
    name,
    bytesMax,
  ) {
    const fails = name.includes('/log/') && failures-- > 0;
    return fails
      ? Promise.reject(new HoldfastError('IO', 'SlowDown (HTTP 503)'))
      : get.call(this, name, bytesMax);
  });
  failures = 3;
  expect(await output(() => exportCommand(to, join(to, '.dump.rdb'), {}))).toContain('Wrote');
  failures = 3;
  expect(await output(() => verifyCommand(to, {}))).toContain('a restore would succeed');
});

/** Returns an archive with these log objects, whose owner was last seen 100 s after the start. */
async function archiveOf(...objects: Write[][]): Promise<Forged & { logs: string[] }> {
  const forged = await forge();
  const logs = [];
  for (const writes of objects) logs.push(await forged.log(writes));
  await forged.objects.putJson(names.manifest(1, 1), manifestAt(100, logs.at(-1)?.end ?? expect.fail()));
  return { ...forged, logs: logs.map(({ name }) => join(forged.to, name)) };
}

const threeObjects = () =>
  archiveOf(
    [['SET a 1', 10]],
    [['FLUSHALL', 20]],
    [
      ['SET c 1', 30],
      ['SET d 1', 45],
    ],
  );

test('a search reports how far it searched, and how old its match is', async () => {
  const { to } = await threeObjects();
  const covered = `covers the time until ${time(100)} .*may not have been uploaded`;
  expect(await output(() => listCommand(to, { command: 'FLUSHALL' }))).toMatch(
    RegExp(`${covered}.*\\n.*last match in that time is from ${time(20)} \\(.* days ago\\).* --before 0:2`),
  );
  expect(await output(() => listCommand(to, { command: 'DEL' }))).toMatch(RegExp(covered));
});

test('the tools skip a timeline without its first snapshots, as a restore does', async () => {
  const { to, objects, archive } = await threeObjects();
  await objects.putTimeline({ ...TIMELINE, number: 2, start: 'snapshots', term: 1_000_000_001 });
  expect((await archive.plan())?.origin.restored).toMatchObject({ skippedTimeline: 2 });
  const skips = 'Timeline 2, .* A restore skips all its writes, and loads timeline 1';
  expect(await output(() => verifyCommand(to, {}))).toMatch(RegExp(`^sound: .*${skips}.*exit 0`, 's'));
  expect(await output(() => listCommand(to, {}))).toMatch(RegExp(`can be restored.*${skips}`, 's'));
  expect(await output(() => rewindCommand(to, {}))).toContain('--timeline 1 --latest');
  expect((await objects.timeline(3)).start).toMatchObject({ term: 2_000_000_000 });
});

test('the tools suggest another timeline only if it can be restored', async () => {
  const { to, objects, archive } = await threeObjects();
  const start = (await archive.plan())?.origin.restored ?? expect.fail();
  await objects.putTimeline({ ...TIMELINE, number: 2, start: 'snapshots' });
  await objects.putTimeline({ ...TIMELINE, number: 3, start });
  await expect(rewindCommand(to, { timeline: 2 })).rejects.toThrow('list --timeline 3');
  const records = await objects.storage.list('timelines/');
  await objects.storage.delete([
    names.manifest(1, 1),
    ...records.map(({ name }) => name).filter((name) => name.includes('00000001')),
  ]);
  const advice = /has expired or is lost.*start it with that. No other timeline can be restored/;
  await expect(rewindCommand(to, {})).rejects.toThrow(advice);
  const listing = await output(() => listCommand(to, {}));
  expect(listing).toMatch(advice);
  expect(listing).not.toContain('The archive covers');
});

test('a rewind can be rerun after an interruption at any point', async () => {
  const { to, objects } = await threeObjects();
  const rewind = () => output(() => rewindCommand(to, { before: new Map([[0, 2]]) }));
  // A rewind stores this manifest, and then its timeline.
  await objects.put(names.manifest(2, 0), new Uint8Array());
  expect(await rewind()).toContain('Timeline 2 begins with this state');
  expect(await rewind()).toContain('Timeline 2 already begins with this state');
});

test('take-over refuses an id that no store can use', async () => {
  const { to, objects } = await threeObjects();
  const takeOver = (cluster: string) => output(() => takeOverCommand(to, { cluster }));
  const ofStranger = grantIdOf({ newest: TIMELINE }, 'b'.repeat(32));
  const ofCopy = grantIdOf({ newest: TIMELINE }, TIMELINE.owner?.clusterId ?? '');
  await expect(takeOver(ofStranger.replace('b', 'c'))).rejects.toThrow('is mistyped');
  await objects.putTimeline({ ...TIMELINE, number: 2, start: 'snapshots' });
  await expect(takeOver(ofCopy)).rejects.toThrow('was valid only for timeline 1');
  expect(await objects.storage.list('grants/')).toEqual([]);
  expect(await takeOver(ofStranger)).toContain('may now upload');
});

test('an archive covers no time after its last upload, even if the last entry claims to', async () => {
  const { to } = await archiveOf([['SET a 1', 10, 36_500 * DAY]]);
  const [, until = ''] = /covers the time until (\S+)/.exec(await output(() => listCommand(to, {}))) ?? [];
  expect(Date.parse(until)).toBeLessThan(Date.now() + 5_000);
});

test.each([
  ['term', 4],
  ['wall clock', 28],
  ['number of requests', 84],
  ['request', 93],
])('an entry with a valid checksum and an invalid %s counts as damage', async (_, offset) => {
  const { to, objects, logs } = await threeObjects();
  const name = relative(to, logs[1] ?? '').replaceAll('\\', '/');
  const content = await objects.get(name);
  content.writeUInt32LE(0x7fff_ffff, offset);
  await objects.storage.delete([name]);
  await objects.put(name, content);
  const damage = { code: 'ARCHIVE', message: expect.stringContaining(`${name} is damaged at entry 0:2`) };
  await expect(listCommand(to, { command: 'DEL' })).rejects.toMatchObject(damage);
  // An export executes the entries with the same code as a restore.
  await expect(exportCommand(to, join(to, '.dump.rdb'), {})).rejects.toMatchObject(damage);
  expect(await output(() => rewindCommand(to, {}))).toContain('in 3 log entries');
  expect(await output(() => verifyCommand(to, {}))).toContain('a restore would succeed');
});

describe('the data loss', () => {
  test('of an export is printed with the time of its state', async () => {
    const { to } = await threeObjects();
    const run = (flags: object) => output(() => exportCommand(to, join(to, '.dump.rdb'), flags));
    expect(await run({ at: at(25) })).toMatch(
      RegExp(`state is from ${time(20)}.* up to 25.0 s of writes, in 2 log entries`),
    );
    expect(await run({})).toMatch(RegExp(`state is from ${time(45)}.* excludes no entry`));
  });

  test.each([
    ['during the last object', [0, DAY, 0], 'up to 20.0 s of writes, in 2 log entries: those between'],
    ['in the last entry', [0, 0, DAY], "up to 20.0 s of writes, in 2 log entries. The leader's clock"],
    ['in the last entry that is kept', [DAY, 0, 0], 'up to 20.0 s of writes'],
  ])('ignores a clock that was a day ahead %s', async (_, [a = 0, b = 0, c = 0], text) => {
    const { to } = await archiveOf(
      [['SET a 1', 10, a]],
      [
        ['SET b 1', 20, b],
        ['SET c 1', 30, c],
      ],
    );
    expect(await output(() => rewindCommand(to, { before: new Map([[0, 2]]) }))).toContain(text);
  });

  test.each([
    ['in the middle', 1, 'up to 35.0 s of writes, in 3 log entries'],
    ['at the end', 2, 'up to 80.0 s of writes, in 2 log entries'],
  ])('of rewind --latest is printed if an object is missing %s', async (_, lost, text) => {
    const { to, logs, archive } = await threeObjects();
    rmSync(logs[lost] ?? '');
    expect(await output(() => rewindCommand(to, {}))).toContain(text);
    // The owner was seen a moment ago, but the next cluster need not wait for it.
    expect(await archive.plan()).toHaveProperty('origin');
  });
});

describe('a time', () => {
  /** Returns the key of the first write that the state at this time does not have. */
  async function firstLeftOut({ objects }: Forged, seconds: number): Promise<string | undefined> {
    const shards = ArchivedShard.allOf(await Timelines.read(objects), undefined);
    const [{ shard, point } = expect.fail()] = await positionsAt(shards, { atMs: at(seconds) });
    return (await shard.firstAfter(point))?.examples[0]?.split(' ')[1];
  }
  const spike: Write[] = [
    ['SET a 1', 10],
    ['SET b 1', 20, DAY],
    ['SET c 1', 21],
    ['SET d 1', 30],
    ['SET e 1', 40],
  ];

  test.each([
    ['in one object', [spike]],
    ['in an object of its own', spike.map((write) => [write])],
    ['at the start of an object', [spike.slice(0, 1), spike.slice(1, 4), spike.slice(4)]],
  ])('ignores a clock that was a day ahead %s', async (_, objects) => {
    const archive = await archiveOf(...objects);
    expect(await firstLeftOut(archive, 15)).toBe('b');
    expect(await firstLeftOut(archive, 35)).toBe('e');
    expect(await firstLeftOut(archive, 50)).toBeUndefined();
    await expect(firstLeftOut(archive, 200)).rejects.toThrow(`has backups only until ${time(100)}`);
    const around = await output(() => listCommand(archive.to, { around: at(35), count: 1 }));
    expect(around.match(/SET \w/g)).toEqual(['SET d', 'SET e']);
  });

  test('ignores a clock that was a day behind later', async () => {
    const archive = await archiveOf(
      [
        ['SET a 1', 10],
        ['SET b 1', 20],
      ],
      [['SET c 1', 30, -DAY]],
      [['SET d 1', 31]],
    );
    expect(await firstLeftOut(archive, 15)).toBe('b');
  });

  test('is refused if the clock passed it twice', async () => {
    const archive = await archiveOf(
      [
        ['SET a 1', 10],
        ['SET b 1', 20],
      ],
      [
        ['SET c 1', 30, -20],
        ['SET d 1', 40, -20],
      ],
    );
    await expect(firstLeftOut(archive, 15)).rejects.toThrow(
      /ambiguous.*before entry 0:2 or before entry 0:4/,
    );
  });
});

describe('verify', () => {
  test('does not count snapshots if there are none to compare', async () => {
    const { to } = await threeObjects();
    expect(await output(() => verifyCommand(to, {}))).toMatch(
      /^sound: a restore would succeed \(3 objects with a valid checksum\).*exit 0$/s,
    );
  });

  test('reports why a restore would be refused', async () => {
    const { to, objects, logs } = await threeObjects();
    rmSync(logs[2] ?? '');
    const restore = new Archive(objects.storage, { archive: to, mustExist: true, readOnly: true }).plan();
    const reason = await restore.then(
      () => expect.fail(),
      ({ message }) => message,
    );
    const text = await output(() => verifyCommand(to, {}));
    expect(text).toContain(reason);
    expect(text).toMatch(/a restore would fail.*exit 1$/s);
  });

  test('says that a restore would fail at a damaged object', async () => {
    const { to, logs } = await threeObjects();
    appendFileSync(logs[1] ?? '', 'x');
    expect(await output(() => verifyCommand(to, {}))).toMatch(/a restore would fail.*is damaged.*exit 1$/s);
  });
});

describe('verify with intact backups', () => {
  const denial = archiveError('access is denied');

  test.each([
    ['fails on a server that overwrites objects', /^unsafe server.*ignores If-None-Match.*exit 1$/s, true],
    ['says what read-only credentials cannot check', /^sound.*Not checked.*is denied.*exit 0$/s, false],
  ])('%s', async (_, verdict, mayWrite) => {
    const { to } = await threeObjects();
    const { put } = DirectoryStorage.prototype;
    const spy = vi.spyOn(DirectoryStorage.prototype, 'put').mockImplementation(function (
      this: DirectoryStorage,
      ...args
    ) {
      return mayWrite ? put.apply(this, args).then(() => true) : Promise.reject(denial);
    });
    onTestFinished(() => spy.mockRestore());
    expect(await output(() => verifyCommand(to, {}))).toMatch(verdict);
  });

  test('reports a denied read instead of a verdict', async () => {
    const { to } = await threeObjects();
    const { get } = DirectoryStorage.prototype;
    const spy = vi.spyOn(DirectoryStorage.prototype, 'get').mockImplementation(function (
      this: DirectoryStorage,
      ...args
    ) {
      return args[0].includes('/log/') ? Promise.reject(denial) : get.apply(this, args);
    });
    onTestFinished(() => spy.mockRestore());
    await expect(verifyCommand(to, {})).rejects.toThrow(/is denied$/);
  });
});

describe('a damaged timeline', () => {
  test('blocks no command if the newest state does not need it', async () => {
    const { to, objects, log } = await threeObjects();
    await objects.putTimeline({ ...TIMELINE, number: 2 });
    await log([['SET e 1', 200]], 2, { index: 0, term: 0 });
    for (const { name } of (await objects.timelines())[0]?.records ?? []) appendFileSync(join(to, name), 'x');
    expect(await output(() => exportCommand(to, join(to, '.dump.rdb'), {}))).toContain('Wrote');
    expect(await output(() => verifyCommand(to, {}))).toMatch(
      /00000001 is damaged.*1 problem: a restore would succeed, but.*exit 1$/s,
    );
    await expect(listCommand(to, { timeline: 1 })).rejects.toThrow('00000001 is damaged');
  });

  test("cuts its child's history off at a snapshot", async () => {
    const { to, objects, log } = await threeObjects();
    const start = { points: [{ timeline: 1, end: { term: 1, index: 4 }, index: 4 }], term: 2 };
    await objects.putTimeline({ ...TIMELINE, number: 2, start });
    const { end } = await log([['SET e 1', 200]], 2, { index: 5, term: 2 });
    const place = { timeline: 2, shard: 0 };
    await objects.put(names.part(place, 7, 0), Buffer.from('x'));
    await objects.putJson(
      names.snapshot(place, { end, wallMs: at(200), endCrc: 0, version: 1, id: 7, parts: 1, sizeBytes: 1 }),
      {},
    );
    for (const { name } of (await objects.timelines())[0]?.records ?? []) appendFileSync(join(to, name), 'x');
    expect(await output(() => listCommand(to, {}))).toMatch(/00000001 is damaged.*can be restored/s);
    expect(await output(() => rewindCommand(to, {}))).toContain('Timeline 3 begins');
  });

  test('that is the newest is discarded only by rewind --latest', async () => {
    const { to, objects, log, archive } = await threeObjects();
    await objects.putJson(names.timeline(2), 'not a timeline');
    await log([['SET e 1', 200]], 2, { index: 5, term: 7e9 });
    await expect(rewindCommand(to, { at: at(25) })).rejects.toThrow(/00000002 is damaged.*rewind --latest/);
    expect(await output(() => rewindCommand(to, {}))).toMatch(
      /all writes in the unreadable timeline.*Timeline 3 begins/s,
    );
    const plan = await archive.plan();
    expect(plan?.origin.restored?.term).toBeGreaterThan(7e9);
  });
});

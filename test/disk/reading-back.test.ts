/** Logs whose entries are only on disk (rule R11), and the checkpoint from which a promotion reads them (rule W3). */
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  copyFileSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { devNull } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import { LogHealth, type LogHealthDeps } from '../../src/cluster/damage/log-health.ts';
import { DiskLog } from '../../src/cluster/shard/log-storage.ts';
import { LogUpkeep, type LogUpkeepDeps } from '../../src/cluster/shard/log-upkeep.ts';
import type { LogContent } from '../../src/disk/log-content.ts';
import { LogFile, readWatermark } from '../../src/disk/log-file.ts';
import { frameHeaderBytes } from '../../src/net/codec/frame.ts';
import { Field, FollowerField, Supply } from '../../src/raft/native-log.ts';
import { steppedLog } from '../raft/stepped-log.ts';
import { Random } from '../sim/random.ts';
import { ENTRY_BYTES, encodeFullMessage } from '../support/log-messages.ts';
import { emptyDirectory, openLog, segmentPath } from './directories.ts';
import { entry } from './records.ts';
import { clusterId, SteppedDisk } from './stepped-disk.ts';

const OPTIONS = { shard: 0, clusterId, segmentBytes: 20_000, pageBytes: 1_000 };
const COUNT = 1_000;
const dataOf = (index: number) => String(index).padStart(100);
const ALL = Array.from({ length: COUNT }, (_, at) => dataOf(at + 1));

/** Returns the directory of a log with `COUNT` entries, written in this many runs. */
function longLog(runs = 1): string {
  const dir = emptyDirectory();
  for (let run = 1; run <= runs; run++) {
    const { log } = openLog(dir, OPTIONS);
    for (let index = log.lastIndex + 1; index <= (run * COUNT) / runs; index++) {
      log.append([entry(index, 1, dataOf(index))]);
      log.sync();
    }
    log.close();
  }
  return dir;
}

function damage(path: string): void {
  const bytes = readFileSync(path);
  writeFileSync(path, bytes.fill('!', bytes.length - 30, bytes.length - 20));
}

/** Opens a native log on the files in `dir`. */
async function start(dir: string, isCommitted = true) {
  const disk = new SteppedDisk(OPTIONS);
  const { writer, content } = await disk.openLog(0, dir);
  const { log, logs } = steppedLog({ memoryBytesMax: 2_000 }, undefined, [], writer.queue);
  onTestFinished(() => logs.close());
  log.native.recoverStored(content.entries.native);
  log.native.follow(1, 0);
  if (isCommitted) log.native.commitAll();
  /** Applies as many entries as possible, and returns their data. */
  const replay = (): string[] => {
    for (const applied: string[] = []; ;) {
      logs.advance(0, 0, true);
      if (log.get(Field.executing) >= 0) {
        applied.push(String(log.entry(log.applied + 1).data));
        log.native.finishEntry(0, undefined);
        if (log.get(Field.isPaused) === 1) log.native.resume(0);
      } else if (!disk.read()) return applied;
    }
  };
  /** Runs the periodic work once, and returns what it has done. */
  const upkeep = (keepsAllChanges = true): string[] => {
    const done: string[] = [];
    const deps: LogUpkeepDeps & LogHealthDeps = {
      replicated: log,
      log: new DiskLog(writer, content.base, (index) => log.native.bytesAfter(index)),
      machine: { compact: (index) => done.push(`forget changes up to ${index}`) },
      snapshots: {
        isCompacting: false,
        isReceiving: false,
        inspect() {},
        request: () => done.push('snapshot'),
      },
      keepsAllChanges: () => keepsAllChanges,
      failed: ({ code }) => done.push(`failed ${code}`),
      fault: ({ code }) => done.push(`fault ${code}`),
    };
    new LogUpkeep(deps).tick();
    new LogHealth(deps).tick();
    return done;
  };
  return { disk, log, logs, replay, upkeep };
}

test('a log keeps only its tail in memory, but evicts no entry before it is durable', async () => {
  const { disk, log, logs, replay } = await start(emptyDirectory());
  const bytes = COUNT * (ENTRY_BYTES + 100);
  for (const data of ALL) log.append(0, 'normal', Buffer.from(data));
  log.native.commitAll();
  logs.advance(0, 0, true);
  expect(log.native.memoryBytes()).toBe(bytes);
  disk.run();
  logs.advance(0, 0, true);
  expect(log.native.memoryBytes()).toBeLessThanOrEqual(2_000);
  expect([log.native.bytesAfter(0), log.native.bytesAfter(COUNT / 2)]).toEqual([bytes, bytes / 2]);
  expect(log.native.lowestIndexWithin(COUNT, bytes / 4)).toBe(COUNT * 0.75);
  expect(replay()).toEqual(ALL);
  const read = log.native.readBack(10, 20, 1e6);
  expect(read?.take()).toBeNull();
  disk.read();
  expect(read?.take()).toMatchObject({ lastIndex: 20, lastCrc: crc32(dataOf(20)) });
});

test('a start loads no entry, sleeps while the disk reads, and replays on a full disk', async () => {
  const { disk, log, logs, replay } = await start(longLog());
  expect([log.lastIndex, log.native.memoryBytes()]).toEqual([COUNT, 0]);
  expect(logs.advance(0, 0, true)).toBeGreaterThan(0);
  disk.fails = (call) => (call === 'write' ? 'ENOSPC' : undefined);
  log.native.storeHardState(1, 1);
  disk.run();
  expect([disk.shortages, replay(), log.native.memoryBytes()]).toEqual([['space'], ALL, 0]);
});

test.runIf(process.platform === 'linux')('a replay waits for a free descriptor', async () => {
  const { log, replay } = await start(longLog());
  const prlimit = (...args: string[]) => String(execFileSync('prlimit', [`--pid=${process.pid}`, ...args]));
  const before = prlimit('--nofile', '--output=SOFT', '--noheadings').trim();
  const taken: number[] = [];
  prlimit('--nofile=256:');
  try {
    expect(() => {
      for (;;) taken.push(openSync(devNull, 'r'));
    }).toThrow('EMFILE');
    expect(replay()).toEqual([]);
  } finally {
    for (const fd of taken) closeSync(fd);
    prlimit(`--nofile=${before}:`);
  }
  expect([replay(), log.native.damage()]).toEqual([ALL, null]);
});

test.runIf(process.platform === 'linux')('a replay outlasts a passing system error', async () => {
  const dir = longLog();
  const { log, replay } = await start(dir);
  const path = segmentPath(dir, 1);
  renameSync(path, `${path}.moved`);
  symlinkSync(path, path);
  expect(replay()).toEqual([]);
  renameSync(`${path}.moved`, path);
  expect([replay(), log.native.damage()]).toEqual([ALL, null]);
});

test('an entry that was damaged after the start is never applied', async () => {
  const dir = longLog();
  const { replay } = await start(dir);
  damage(segmentPath(dir, 2));
  expect(replay).toThrow(expect.objectContaining({ code: 'CORRUPT' }));
});

test.each([
  [true, ['failed CORRUPT', 'snapshot']],
  [false, ['fault CORRUPT']],
])(
  'a snapshot replaces damage that a follower needs only if it is committed (%s)',
  async (isCommitted, done) => {
    const dir = longLog();
    const { disk, log, logs, replay, upkeep } = await start(dir, isCommitted);
    replay();
    damage(segmentPath(dir, 1));
    log.native.lead(0);
    log.native.setMembers(0, [1, 2], [], [2], new Float64Array(Object.keys(FollowerField).length));
    log.native.setSupply(2, Supply.entries);
    const fields = { ok: true, index: 0, hintIndex: 0, hintTerm: 0, sentAt: 0 };
    const reply = encodeFullMessage(0, { type: 'appendReply', from: 2, to: 1, term: 1, ...fields });
    log.native.receive(0, reply.subarray(frameHeaderBytes));
    do logs.advance(0, 0, true);
    while (disk.read());
    expect(upkeep()).toEqual(done);
  },
);

test('the history of changes covers 80 MiB of applied entries, or all of them for feeds', async () => {
  const { log, replay, upkeep } = await start(emptyDirectory());
  const data = Buffer.alloc(2 ** 20 - ENTRY_BYTES);
  for (let index = 1; index <= 85; index++) {
    log.append(0, 'normal', data);
    if (index === 83) log.native.commitAll();
  }
  replay();
  expect([upkeep(false), upkeep(true)]).toEqual([['forget changes up to 3'], []]);
});

async function promote(dir: string, applied: number | undefined): Promise<LogContent> {
  const disk = new SteppedDisk(OPTIONS);
  const { content, writer } = await disk.openLog(0, dir, applied);
  void writer.close();
  disk.run();
  return content;
}

test.each([1, 20])(
  'a promotion skips only old, applied entries of a log written in %i runs',
  async (runs) => {
    const dir = longLog(runs);
    damage(segmentPath(dir, 1));
    expect((await promote(dir, COUNT)).entries).toHaveLength(COUNT);
    for (const applied of [undefined, 10]) await expect(promote(dir, applied)).rejects.toThrow('is damaged');
    damage(segmentPath(dir, readWatermark(dir).position.sequence));
    await expect(promote(dir, COUNT)).rejects.toThrow('is damaged');
  },
);

test('a promotion notices a missing file, and ignores a damaged or foreign checkpoint', async () => {
  const dir = longLog();
  const checkpoint = join(dir, 'checkpoint');
  const other = longLog();
  for (const spoil of [damage, (path: string) => copyFileSync(join(other, 'checkpoint'), path)]) {
    spoil(checkpoint);
    expect(Array.from((await promote(dir, COUNT)).entries, ({ data }) => String(data))).toEqual(ALL);
  }
  rmSync(segmentPath(other, 1));
  await expect(promote(other, COUNT)).rejects.toThrow('the log file is missing');
});

test('a start and a promotion find the same entries after any truncations and snapshots', async () => {
  const [dir, random] = [emptyDirectory(), new Random(1)];
  let [base, term, terms] = [0, 1, [] as number[]];
  const next = () => {
    if (random.chance(0.1)) [term, terms] = [term + 1, terms.slice(0, -random.int(1, 8))];
    return entry(base + terms.push(term), term, dataOf(term));
  };
  for (let round = 0; round < 20; round++) {
    const { log } = openLog(dir, OPTIONS);
    for (let block = 0; block < 100; block++) {
      log.append(Array.from({ length: random.int(1, 5) }, next));
      log.sync();
      if (!random.chance(0.01)) continue;
      const count = random.int(1, terms.length + 10);
      base += count;
      log.setBase({ index: base, term: terms.splice(0, count)[count - 1] ?? term });
      log.compact(base);
    }
    log.close();
    const expected = terms.map((one, at) => `${base + at + 1} ${one} ${dataOf(one)}`);
    for (const { entries } of [await promote(dir, 1e9), LogFile.read({ ...OPTIONS, dir }, undefined)]) {
      const found = [[...entries], [...entries.backFrom(entries.lastIndex)].reverse()];
      for (const all of found)
        expect(all.map(({ index, data }) => `${index} ${entries.termAt(index)} ${data}`)).toEqual(expected);
    }
  }
});

import { readdirSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { LogRecord } from '../../src/disk/log-content.ts';
import { LogFile, type LogFileOptions } from '../../src/disk/log-file.ts';
import type { TestDevice } from '../../src/native/addon.ts';
import type { Entry, EntryId, HardState } from '../../src/raft/types.ts';
import { realDevice } from '../support/devices.ts';
import { emptyDirectory, type LoadedLog, openLog } from './directories.ts';
import { entry, vote } from './records.ts';

const clusterId = 'c1'.repeat(16);
const options: LogFileOptions = { shard: 3, clusterId, segmentBytes: 400 };
const open = (dir: string, fields: Partial<LogFileOptions> = {}): LoadedLog =>
  openLog(dir, { ...options, ...fields });

const plain = ({ hardState, base, entries }: LoadedLog): object => ({
  hardState,
  base,
  entries: entries.map(({ index, term, kind, data }) => [index, term, kind, Buffer.from(data).toString()]),
});

describe('log on disk', () => {
  it('starts empty, and reopens with the same contents', () => {
    const dir = join(emptyDirectory(), 'shard-3');
    const first = open(dir);
    expect(plain(first)).toEqual({
      hardState: { term: 0, vote: 0 },
      base: { index: 0, term: 0 },
      entries: [],
    });
    first.log.append([vote(2, 1), entry(1, 2), entry(2, 2)]);
    first.log.append([]);
    first.log.append([
      entry(2, 2, 'again'),
      { type: 'entry', entry: { index: 3, term: 2, kind: 'noop', data: Buffer.alloc(0) } },
    ]);
    first.log.sync();
    first.log.close();
    first.log.close();
    expect(() => first.log.append([entry(4, 2)])).toThrow(expect.objectContaining({ code: 'CLOSED' }));
    const again = open(dir);
    expect(plain(again)).toEqual({
      hardState: { term: 2, vote: 1 },
      base: { index: 0, term: 0 },
      entries: [
        [1, 2, 'normal', '1/2'],
        [2, 2, 'normal', 'again'],
        [3, 2, 'noop', ''],
      ],
    });
    expect(again.log.lastIndex).toBe(3);
    again.log.close();
  });

  // This test syncs about 1,500 times. macOS has no `/dev/shm`, and flushes the disk's cache for each sync.
  it('matches an in-memory model across writes, segments, base changes, compaction and restarts', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const dir = emptyDirectory();
        const model = new Model();
        let opened = open(dir);
        for (const doStep of steps) {
          if (doStep.type !== 'reopen') {
            model.play(doStep, opened.log);
            continue;
          }
          opened.log.close();
          opened = open(dir);
          expect(plain(opened)).toEqual(model.expected());
        }
        opened.log.close();
        const last = open(dir);
        expect(plain(last)).toEqual(model.expected());
        last.log.close();
      }),
      { numRuns: 150 },
    );
  }, 120_000);

  it('handles short writes', () => {
    const dir = emptyDirectory();
    const device: TestDevice = {
      ...realDevice,
      write: (fd, bytes, offset, path) => realDevice.write(fd, bytes.subarray(0, 3), offset, path),
    };
    const { log } = open(dir, { device });
    log.append([vote(1, 2), entry(1, 1), entry(2, 1)]);
    log.close();
    expect(open(dir)).toMatchObject({
      hardState: { term: 1, vote: 2 },
      entries: [{ index: 1 }, { index: 2 }],
    });
  });

  it('refuses to write what it would refuse to read', () => {
    for (const records of [[entry(2, 1)], [vote(2, 1), vote(1, 1)]]) {
      const { log } = open(emptyDirectory());
      expect(() => log.append(records)).toThrow(expect.objectContaining({ code: 'FAULTED' }));
      expect(() => log.append([entry(1, 1)])).toThrow(expect.objectContaining({ code: 'FAULTED' }));
      log.close();
    }
  });

  it('keeps term and vote when the segments that held them are dropped (TR13)', () => {
    const dir = emptyDirectory();
    const { log } = open(dir);
    log.append([vote(7, 2)]);
    for (let index = 1; index <= 40; index += 1) log.append([entry(index, 7)]);
    const before = readdirSync(dir).length;
    log.setBase({ index: 30, term: 7 });
    log.compact(30);
    expect(readdirSync(dir).length).toBeLessThan(before - 2);
    log.close();
    const again = open(dir);
    expect(again.hardState).toEqual({ term: 7, vote: 2 });
    expect(again.entries.map(({ index }) => index)).toEqual([31, 32, 33, 34, 35, 36, 37, 38, 39, 40]);
    again.log.compact(10_000);
    again.log.close();
    expect(open(dir).entries).toHaveLength(10);
  });

  it('resets atomically to a snapshot that it does not contain (S3)', () => {
    const dir = emptyDirectory();
    const { log } = open(dir);
    log.append([vote(3, 1), entry(1, 1), entry(2, 1), entry(3, 2)]);
    log.setBase({ index: 2, term: 3 });
    expect(log.lastIndex).toBe(2);
    log.append([entry(3, 3)]);
    log.setBase({ index: 9, term: 3 });
    log.close();
    const again = open(dir);
    expect(plain(again)).toEqual({
      hardState: { term: 3, vote: 1 },
      base: { index: 9, term: 3 },
      entries: [],
    });
    again.log.append([entry(10, 3)]);
    again.log.close();
    expect(open(dir).entries.map(({ index }) => index)).toEqual([10]);
  });
});

describe('log on a failing disk', () => {
  it('reports a full disk, and stops', () => {
    let full = false;
    const device: TestDevice = {
      ...realDevice,
      write: (...args) => (full ? -constants.errno.ENOSPC : realDevice.write(...args)),
    };
    const dir = emptyDirectory();
    const { log } = open(dir, { device });
    full = true;
    expect(() => log.append([entry(1, 1)])).toThrow(
      expect.objectContaining({ code: 'IO', message: expect.stringMatching(/no space left on the device$/) }),
    );
    expect(() => log.sync()).toThrow(/no space left/);
    full = false;
    log.close();
    expect(open(dir).entries).toEqual([]);
  });

  it('never syncs again after a failed sync (TD5)', () => {
    let syncs = -Infinity;
    const device: TestDevice = { ...realDevice, sync: () => (++syncs === 2 ? -constants.errno.EIO : 0) };
    const { log } = open(emptyDirectory(), { device });
    syncs = 0;
    log.append([entry(1, 1)]);
    log.sync();
    log.append([entry(2, 1)]);
    for (const again of [
      () => log.sync(),
      () => log.sync(),
      () => log.append([entry(3, 1)]),
      () => log.compact(1),
    ]) {
      expect(again).toThrow(
        expect.objectContaining({ code: 'IO', message: expect.stringMatching(/cannot sync .*EIO/) }),
      );
    }
    log.close();
    expect(syncs).toBe(2);
  });

  it('names the file that it cannot read', () => {
    for (const action of [LogFile.create, LogFile.open]) {
      expect(() => action('/dev/null', options)).toThrow(expect.objectContaining({ code: 'IO' }));
    }
    const dir = emptyDirectory();
    open(dir).log.close();
    expect(readFileSync(join(dir, '0000000000000001.wal')).subarray(0, 8).toString()).toBe('HOLDFLOG');
  });
});

type Step =
  | {
      readonly type: 'append';
      readonly back: number;
      readonly count: number;
      readonly newTerm: boolean;
      readonly size: number;
    }
  | { readonly type: 'vote'; readonly candidate: number }
  | { readonly type: 'base'; readonly place: number; readonly conflict: boolean; readonly ahead: number }
  | { readonly type: 'compact' }
  | { readonly type: 'erase' }
  | { readonly type: 'reopen' };

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      type: fc.constant('append' as const),
      back: fc.nat({ max: 5 }),
      count: fc.nat({ max: 5 }),
      newTerm: fc.boolean(),
      size: fc.nat({ max: 60 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ type: fc.constant('vote' as const), candidate: fc.integer({ min: 1, max: 3 }) }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('base' as const),
      place: fc.nat({ max: 100 }),
      conflict: fc.boolean(),
      ahead: fc.nat({ max: 10 }),
    }),
  },
  { weight: 1, arbitrary: fc.constant({ type: 'compact' as const }) },
  { weight: 2, arbitrary: fc.constant({ type: 'erase' as const }) },
  { weight: 2, arbitrary: fc.constant({ type: 'reopen' as const }) },
);

/** The obvious log: a list, a term, a base. */
class Model {
  #hardState: HardState = { term: 0, vote: 0 };
  #base: EntryId = { index: 0, term: 0 };
  #entries: Entry[] = [];

  play(doStep: Exclude<Step, { type: 'reopen' }>, log: LogFile): void {
    if (doStep.type === 'compact') log.compact(this.#base.index);
    if (doStep.type === 'erase') log.compact(Number.POSITIVE_INFINITY);
    if (doStep.type === 'vote') {
      this.#hardState = { term: this.#hardState.term + 1, vote: doStep.candidate };
      log.append([{ type: 'hardState', hardState: this.#hardState }]);
    }
    if (doStep.type === 'append') this.#append(doStep, log);
    if (doStep.type === 'base') this.#setBase(doStep, log);
  }

  #append({ back, count, newTerm, size }: Extract<Step, { type: 'append' }>, log: LogFile): void {
    const records: LogRecord[] = [];
    if (newTerm) {
      this.#hardState = { term: this.#hardState.term + 1, vote: 0 };
      records.push({ type: 'hardState', hardState: this.#hardState });
    }
    const kept = Math.max(0, this.#entries.length - back);
    if (count > 0) this.#entries.length = kept;
    for (let i = 0; i < count; i += 1) {
      const index = this.#base.index + kept + i + 1;
      const data = Buffer.alloc(size, index);
      const made: Entry = { index, term: this.#hardState.term, kind: 'normal', data };
      this.#entries.push(made);
      records.push({ type: 'entry', entry: made });
    }
    log.append(records);
  }

  #setBase({ place, conflict, ahead }: Extract<Step, { type: 'base' }>, log: LogFile): void {
    const held = this.#entries[place % (this.#entries.length + 1)];
    if (held !== undefined && !conflict) {
      this.#base = { index: held.index, term: held.term };
      this.#entries = this.#entries.filter(({ index }) => index > held.index);
    } else {
      this.#hardState = { term: this.#hardState.term + 1, vote: 0 };
      log.append([{ type: 'hardState', hardState: this.#hardState }]);
      this.#base = { index: (held?.index ?? this.#base.index) + ahead + 1, term: this.#hardState.term };
      this.#entries = [];
    }
    log.setBase(this.#base);
  }

  expected(): object {
    return {
      hardState: this.#hardState,
      base: this.#base,
      entries: this.#entries.map(({ index, term, kind, data }) => [
        index,
        term,
        kind,
        Buffer.from(data).toString(),
      ]),
    };
  }
}

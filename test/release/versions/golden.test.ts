/** Every build reads what every release has stored and sent. See "Change a format" in CONTRIBUTING.md. */
import { appendFileSync, cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { beforeAll, describe, expect, it } from 'vitest';
import { migrateSegments } from '../../../dist/disk/migration.js';
import { FrameKind } from '../../../dist/net/codec/frame.js';
import { temporaryDirectory } from '../../support/cluster.ts';
import { ROOT } from '../../support/markdown.ts';
import { meaningOf } from './formats/frames.ts';
import { JSON_FORMATS, OTHER_PARSERS, rejectedFields, STRING_FIELDS } from './formats/json.ts';
import { breakingChanges } from './formats/json-types.ts';
import { readFromCheckpoint, readLog, recordTypesIn } from './formats/log.ts';
import { SOURCES, tableOf } from './formats/names.ts';
import {
  bytesOf,
  CURRENT,
  changedReleases,
  connectableReleases,
  freeze,
  GOLDEN,
  load,
  outlineOf,
  record,
  releasesIn,
  unpack,
} from './formats/recording.ts';
import { readSample } from './formats/samples.ts';
import { readStore, readValues } from './formats/stores.ts';
import { WRITES } from './writes.ts';

const releases = releasesIn(GOLDEN);
const missing = (needed: readonly string[], found: readonly string[]) =>
  needed.filter((one) => !found.includes(one));

let outline: string[];
beforeAll(async () => {
  outline = outlineOf(await record());
}, 120_000);

describe.each([CURRENT, ...connectableReleases()])('what %s sends', (name) => {
  const recording = load(name);

  it('has no name or field that this build has renamed or dropped', () => {
    expect(breakingChanges(outlineOf(recording), outline)).toEqual([]);
  });

  it('has valid JSON', async () => {
    expect(await rejectedFields(recording.json)).toEqual([]);
  });

  it('has frames with the same meaning', () => {
    for (const [kind, recorded, hex] of recording.frames)
      expect(meaningOf(kind, hex), kind).toMatchObject(recorded);
  });
});

describe.each([CURRENT, ...Object.keys(releases)])('what %s stores', (name) => {
  const recording = load(name);
  const { tokens, meaning, evictions, log } = recording.contents;

  it.for(recording.samples)('has a sample of %s with the same meaning', async ([kind, recorded, parts]) => {
    expect(await readSample(kind, parts)).toMatchObject(recorded);
  });

  it('has a directory with the same data, in which cursors and feed positions continue', async () => {
    using dir = unpack(recording, 'directory');
    await using store = await open({ dir: dir.path, on: { optionsDiffer() {} } });
    expect(await readStore(store, tokens)).toMatchObject(meaning);
    const feed = await store.changes('*', { after: tokens.feedPosition });
    expect((await feed[Symbol.asyncIterator]().next()).value?.key).toBe(WRITES[0]?.[1]);
  });

  it('has an archive that restores the same data', async () => {
    using archive = unpack(recording, 'archive');
    await using store = await open({
      backup: { archive: archive.path, readOnly: true },
      on: { restore() {} },
    });
    expect(await readStore(store, tokens)).toMatchObject(meaning);
  });

  it('has DUMP payloads with the same values', async () => {
    await using store = await open();
    for (const [key, dump] of Object.entries(tokens.dumps))
      await store.call('RESTORE', key, 0, Buffer.from(dump, 'base64'));
    expect(meaning).toHaveProperty('values', await readValues(store));
  });

  it('has a log that evicts the same keys', async () => {
    using dir = unpack(recording, 'evictions');
    await using store = await open({ dir: dir.path, on: { optionsDiffer() {} } });
    expect(await store.digest()).toBe(evictions);
  });

  it('has log files and a checkpoint with the same entries', async () => {
    using dir = unpack(recording, 'log');
    migrateSegments(dir.path);
    expect(readLog(dir.path)).toEqual(log);
    expect(await readFromCheckpoint(dir.path)).toEqual(log);
  });
});

describe('the current recording', () => {
  const recording = load(CURRENT);

  it('is up to date', () => {
    expect(missing(outline, outlineOf(recording)), 'run `npm run formats`').toEqual([]);
  });

  it('has a sample of each kind of frame', () => {
    const kinds = [...recording.frames, ...recording.json].map(([kind]) => kind);
    expect(missing(Object.keys(FrameKind), kinds), 'extend CODECS or JSON_FORMATS').toEqual([]);
  });

  it('has a sample of each log record, and of each request that exists only in the log', () => {
    const segments = Object.entries(recording.files).flatMap(([path, content]) =>
      path.endsWith('.wal') ? [bytesOf(content)] : [],
    );
    const types = new Set(segments.flatMap((segment) => [...recordTypesIn(segment)]));
    expect(tableOf('logRecord').filter(([, code]) => !types.has(Number(code)))).toEqual([]);
    expect(
      tableOf('logRequest').filter(([name]) => !segments.some((one) => one.includes(`${name}\r\n`))),
    ).toEqual([]);
  });

  const partsOf = (kind: string) => recording.samples.find(([name]) => name === kind)?.[2] ?? {};

  it('has a sample of each event item and AUX field', () => {
    const items = tableOf('eventItem').map(([name]) => name);
    // `Touched` and `Added` never leave the leader's journal.
    expect(missing(items, Object.keys(partsOf('eventItems')))).toEqual(['Touched', 'Added']);
    const files = Object.values(partsOf('auxFields')).map(atob).join();
    expect(tableOf('rdbField').filter(([name]) => !files.includes(name))).toEqual([]);
  });

  it('has a sample of each request of light clients', () => {
    const requests = SOURCES.filter(({ path }) => /light-client|resp\/client/.test(path)).flatMap(
      ({ text }) => text.match(/(?<=')HOLDFAST\.\w+/g) ?? [],
    );
    expect(missing(requests, Object.values(partsOf('lightClient')).join(' ').split(/\s/))).toEqual([]);
  });

  it('covers all JSON that the sources parse', () => {
    const formats = Object.values(JSON_FORMATS);
    const parsers = SOURCES.filter(({ text }) => /^(?!\s*\*).*JSON\.parse\(/m.test(text)).map(({ path }) =>
      path.slice('src/'.length),
    );
    expect(missing(parsers, [...formats.map(([file]) => file), ...Object.keys(OTHER_PARSERS)])).toEqual([]);
    const uses = SOURCES.flatMap(({ path, text }) =>
      [...text.matchAll(/\b(?:(?:decode|check|find|parse)Json|(?<=: )json)\([^;]*?,\s+([A-Z_]{3,})\b/g)].map(
        ([, shape]) => ({
          shape,
          declaredIn: new RegExp(`const ${shape}\\b`).test(text) ? path : undefined,
        }),
      ),
    );
    expect(uses.length).toBeGreaterThan(10);
    const unlisted = uses.filter(
      ({ shape, declaredIn }) =>
        !formats.some(([file, name]) => name === shape && (declaredIn?.endsWith(file) ?? true)),
    );
    expect(unlisted, 'extend JSON_FORMATS').toEqual([]);
  });

  it('accounts for each JSON field that accepts any string', () => {
    const fields = outline.flatMap((line) => /(\w+)\??(?:\.\*)*: string$/.exec(line)?.[1] ?? []);
    const listed = Object.values(STRING_FIELDS).join(' ').split(' ');
    expect(new Set(fields), 'update STRING_FIELDS').toEqual(new Set(listed));
  });

  it('has the value of each sibling topic', () => {
    const variables = tableOf('siblingTopic').filter(([topic]) => !topic.startsWith("'"));
    expect(variables, 'pass the topic as a literal').toEqual([]);
  });

  it('is listed in docs/formats.md', () => {
    const listed = readFileSync(join(ROOT, 'docs/formats.md'), 'utf8').split(/\W+/);
    expect(missing(Object.keys(FrameKind), listed)).toEqual([]);
  });
});

describe('the recordings of releases', () => {
  it('are unchanged', () => {
    expect(changedReleases(GOLDEN)).toEqual([]);
  });

  it('include each release in the changelog', () => {
    const advice = 'run `npm run formats -- --freeze`';
    const changelog = readFileSync(join(ROOT, 'CHANGELOG.md'), 'utf8');
    const published = changelog.match(/(?<=^## )[\d.]+(?=$| (?!\(unreleased))/gm) ?? [];
    expect(missing(published, Object.keys(releases)), advice).toEqual([]);
  });

  it('cannot be replaced, edited or deleted unnoticed', () => {
    using golden = temporaryDirectory();
    cpSync(join(GOLDEN, CURRENT), join(golden.path, CURRENT), { recursive: true });
    writeFileSync(join(golden.path, 'released.json'), '{}');
    for (const version of ['1.0.0', '1.1.0', '1.2.0']) freeze(golden.path, version);
    expect(() => freeze(golden.path, '1.0.0')).toThrow(/exist/i);
    appendFileSync(join(golden.path, '1.1.0/names.json'), ' ');
    rmSync(join(golden.path, '1.2.0'), { recursive: true });
    expect(changedReleases(golden.path)).toEqual(['1.1.0', '1.2.0']);
  });

  it('allow new optional fields, but no required or renamed ones', () => {
    const earlier = ['a: object', 'a.b?: number'];
    expect(breakingChanges(earlier, [...earlier, 'a.c?: object', 'a.c?.d: number', 'e: object'])).toEqual([]);
    expect(breakingChanges(earlier, ['a: object', 'a.c: number'])).toEqual([
      'dropped: a.b?: number',
      'not optional: a.c: number',
    ]);
  });
});

/**
 * The folder `golden/`: `current/` describes this checkout, and each release has a frozen copy of its own. The releases
 * before 0.1.0 are named by their commits.
 */
import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { temporaryDirectory } from '../../../support/cluster.ts';
import { filesOf } from '../../../support/files.ts';
import { type FrameSample, recordFrames } from './frames.ts';
import { JSON_FORMATS, type JsonSample, recordJson } from './json.ts';
import { linesOf, readTypes } from './json-types.ts';
import { readLog, writeLog } from './log.ts';
import { recordNames } from './names.ts';
import { type RecordedSample, recordSamples } from './samples.ts';
import { type Tokens, writeEvictions, writeStore } from './stores.ts';

export const GOLDEN = join(import.meta.dirname, '../golden');
export const CURRENT = 'current';
/** The checksum of each release's folder. Git cannot tell what a release contained, because a clone may be shallow. */
const RELEASED = 'released.json';

/** Later builds open the directories and archives of this release, but cannot be its peers or siblings. */
const STORED_ONLY = '0b77c77f';

/** `close()` can interrupt a probe of the archive, or the write of a file. */
const LEFTOVER = /probes|temporary|\.tmp$/;

/** The lines of a text file, or other bytes with Brotli in base64. */
type Content = readonly string[] | string;

/** Each property is one file. */
export interface Recording {
  readonly names: readonly string[];
  readonly fields: readonly string[];
  readonly json: readonly JsonSample[];
  readonly frames: readonly FrameSample[];
  readonly samples: readonly RecordedSample[];
  readonly files: Readonly<Record<string, Content>>;
  /** What the recording release has found in `files`. */
  readonly contents: {
    readonly tokens: Tokens;
    readonly meaning: object;
    readonly evictions: string;
    readonly log: object;
  };
}

const sorted = (lines: readonly string[]) => [...new Set(lines)].sort();

/** Records the formats of this build. */
export async function record(): Promise<Recording> {
  using home = temporaryDirectory();
  writeLog(join(home.path, 'log'));
  const contents = {
    ...(await writeStore(home.path)),
    evictions: await writeEvictions(join(home.path, 'evictions')),
    log: readLog(join(home.path, 'log')),
  };
  const files = Object.entries(filesOf(home.path))
    .filter(([path]) => !LEFTOVER.test(path))
    .map(([path, base64]) => [path.replaceAll('\\', '/'), contentOf(base64)]);
  const types = readTypes(JSON_FORMATS);
  return {
    names: sorted(recordNames()),
    fields: sorted([...types].flatMap(([format, type]) => linesOf(format, type))),
    json: recordJson(types),
    frames: await recordFrames(),
    samples: await recordSamples(),
    files: Object.fromEntries(files.sort()),
    contents,
  };
}

/** Returns the part of a recording that has no random ids or times, and so changes only with a format. */
export function outlineOf({ names, fields, frames, samples, files }: Recording): string[] {
  return [
    ...names,
    ...fields,
    ...sorted([...frames, ...samples].map(([kind]) => `sample ${kind}`)),
    ...sorted(Object.keys(files).map((path) => `path ${migratedPath(path).replaceAll(/\d+/g, 'N')}`)),
  ];
}

/** The renames of `src/disk/migration.ts`. */
const migratedPath = (path: string) => path.replace(/\.log$/, '.wal').replace(/\.rdb$/, '.state');

function contentOf(base64: string): Content {
  const bytes = Buffer.from(base64, 'base64');
  if (isUtf8(bytes) && !bytes.includes(0)) return bytes.toString().split('\n');
  return brotliCompressSync(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } }).toString('base64');
}

export function bytesOf(content: Content): Buffer {
  return typeof content === 'string'
    ? brotliDecompressSync(Buffer.from(content, 'base64'))
    : Buffer.from(content.join('\n'));
}

/** Copies one recorded folder into a temporary directory. */
export function unpack({ files }: Recording, folder: string): ReturnType<typeof temporaryDirectory> {
  const dir = temporaryDirectory();
  for (const [path, content] of Object.entries(files)) {
    if (!path.startsWith(`${folder}/`)) continue;
    const target = join(dir.path, path.slice(folder.length));
    mkdirSync(dirname(target), { recursive: true, mode: 0o700 });
    writeFileSync(target, bytesOf(content), { mode: 0o600 });
  }
  return dir;
}

const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'));

/** Each item of a list gets one line, for short diffs. */
function writeJson(path: string, value: unknown): void {
  const items = Array.isArray(value) && value.map((item) => JSON.stringify(item)).join(',\n');
  writeFileSync(path, items ? `[\n${items}\n]\n` : `${JSON.stringify(value, null, 2)}\n`);
}

const partsIn = (folder: string) =>
  readdirSync(folder)
    .filter((file) => file.endsWith('.json'))
    .sort();

export function load(name: string): Recording {
  const folder = join(GOLDEN, name);
  const parts = partsIn(folder).map((file) => [file.replace('.json', ''), readJson(join(folder, file))]);
  return Object.fromEntries(parts);
}

export function saveCurrent(recording: Recording): void {
  mkdirSync(join(GOLDEN, CURRENT), { recursive: true });
  for (const [part, value] of Object.entries(recording))
    writeJson(join(GOLDEN, CURRENT, `${part}.json`), value);
}

function checksumOf(folder: string): string | undefined {
  if (!existsSync(folder)) return undefined;
  const hash = createHash('sha256');
  for (const file of partsIn(folder)) hash.update(file).update(readFileSync(join(folder, file)));
  return hash.digest('hex');
}

export const releasesIn = (golden: string): Record<string, string> => readJson(join(golden, RELEASED));

/** Returns the releases with which this build can share a cluster or a directory. */
export const connectableReleases = (): string[] =>
  Object.keys(releasesIn(GOLDEN)).filter((name) => name !== STORED_ONLY);

/** Returns the releases whose recording was edited or deleted, or has no checksum. */
export function changedReleases(golden: string): string[] {
  const releases = releasesIn(golden);
  const versions = sorted([
    ...Object.keys(releases),
    ...readdirSync(golden).filter((name) => name !== CURRENT && name !== RELEASED && !name.startsWith('.')),
  ]);
  return versions.filter((version) => checksumOf(join(golden, version)) !== releases[version]);
}

/** Makes the current recording that of a release. */
export function freeze(golden: string, version: string): void {
  const [releases, folder] = [releasesIn(golden), join(golden, version)];
  cpSync(join(golden, CURRENT), folder, { recursive: true, force: false, errorOnExist: true });
  writeJson(join(golden, RELEASED), { ...releases, [version]: checksumOf(folder) });
}

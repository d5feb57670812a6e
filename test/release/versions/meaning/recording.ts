/** The folder `released/`: one recording for each released cluster version, which is written once. */
import { hash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { native } from '../../../../dist/native/addon.js';
import { checkLimits } from '../../../../dist/native/collection-limits.js';
import { ROOT } from '../../../support/markdown.ts';
import { sectionsFor } from './cases/index.ts';
import { type Names, namesIn } from './names.ts';
import { replay, type Section } from './replay.ts';
import { assertOnlyWrites } from './writes.ts';

export const RELEASED = join(import.meta.dirname, 'released');
export const ROWS = join(ROOT, 'native/tests/integration/versions');
const INDEX = 'index.json';

export interface RecordedSection extends Section {
  /** One for each case. */
  readonly outcomes: readonly string[];
}

type Settings = Readonly<Record<string, string>>;

/** Contains every request and script that a replay needs, so a later change in `cases/` does not affect it. */
export interface Recording {
  readonly names: Names;
  readonly defaults: Settings;
  readonly sections: readonly RecordedSection[];
}

/** A cluster version, and the first release that had it. */
export interface Release {
  readonly clusterVersion: number;
  readonly release: string;
  readonly sha256: string;
  /** The checksum of the version's file in the Rust test, which `HOLDFAST_WRITE_VERSIONS=1` could still extend. */
  readonly rowsSha256: string;
}

const fileOf = (clusterVersion: number) => `${clusterVersion}.json.br`;
const rowsFileOf = (clusterVersion: number) => `${clusterVersion}.txt`;
const checksumOf = (path: string) => hash('sha256', readFileSync(path));

export const releasesIn = (folder: string): Release[] =>
  JSON.parse(readFileSync(join(folder, INDEX), 'utf8'));

export function load(clusterVersion: number): Recording {
  return JSON.parse(brotliDecompressSync(readFileSync(join(RELEASED, fileOf(clusterVersion)))).toString());
}

/** Returns the paths of the released files that were edited or deleted, and of recordings without a checksum. */
export function changedFiles(folder: string, rowsFolder: string): string[] {
  const checksums = new Map<string, string>();
  for (const { clusterVersion, sha256, rowsSha256 } of releasesIn(folder)) {
    checksums.set(join(folder, fileOf(clusterVersion)), sha256);
    checksums.set(join(rowsFolder, rowsFileOf(clusterVersion)), rowsSha256);
  }
  const recordings = readdirSync(folder).filter((file) => file.endsWith('.br'));
  const paths = new Set([...checksums.keys(), ...recordings.map((file) => join(folder, file))]);
  return [...paths].filter((path) => !existsSync(path) || checksumOf(path) !== checksums.get(path));
}

/**
 * Returns a store's default settings that a replay depends on. The leader logs what `maxmemory` decides, and no script can see a
 * keyspace notification.
 */
export function defaultSettings(): Settings {
  const machine = native.machineCreate(undefined, undefined, checkLimits());
  const settings = native.settings(machine);
  native.machineClose(machine);
  return Object.fromEntries(settings.filter(([name]) => !/^(maxmemory|notify)/.test(name)));
}

async function record(clusterVersion: number): Promise<Recording> {
  const names = await namesIn(clusterVersion);
  const sections = await Array.fromAsync(await sectionsFor(names, clusterVersion), async (section) => {
    assertOnlyWrites(section);
    return { ...section, outcomes: await replay(section, clusterVersion) };
  });
  return { names, defaults: defaultSettings(), sections };
}

/**
 * Records the newest cluster version of this build as that of `release`, unless an earlier release had it. The index is
 * written last, so a call that has failed can be repeated.
 */
export async function freezeMeaning(release: string, folder = RELEASED): Promise<void> {
  const clusterVersion = native.clusterVersions.newest;
  const releases = releasesIn(folder);
  if (releases.some((one) => one.clusterVersion === clusterVersion)) return;
  const rowsSha256 = checksumOf(join(ROWS, rowsFileOf(clusterVersion)));
  const bytes = brotliCompressSync(JSON.stringify(await record(clusterVersion)), {
    params: { [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS },
  });
  releases.push({ clusterVersion, release, sha256: hash('sha256', bytes), rowsSha256 });
  writeFileSync(join(folder, fileOf(clusterVersion)), bytes);
  writeFileSync(join(folder, INDEX), `${JSON.stringify(releases, null, 2)}\n`);
}

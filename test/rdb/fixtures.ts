/**
 * RDB files for tests. Our own are in `testdata`: `make-fixtures.ts` writes those at the top, Redis wrote
 * `generated-redis-7.0.15/`, and most of `synthetic/` is hand-made. For those two folders, an independent decoder produced
 * `expected/`, so never regenerate it with holdfast.
 *
 * Third-party dumps have other licenses, so they stay outside, in `HOLDFAST_RDB_FIXTURES`. That folder has the same
 * layout, and lists its files in the first column of `MANIFEST.tsv`.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gunzipSync } from 'node:zlib';

/** The folder of our own files. */
export const OWN_FIXTURES = fileURLToPath(new URL('testdata', import.meta.url));

const foreign = process.env.HOLDFAST_RDB_FIXTURES ?? '';

/** Whether third-party dumps were requested. If their folder is missing or incomplete, the tests fail. */
export const hasForeignFixtures = foreign !== '';
if (hasForeignFixtures && !existsSync(join(foreign, 'MANIFEST.tsv')))
  throw new Error(`HOLDFAST_RDB_FIXTURES names ${foreign}, which has no MANIFEST.tsv`);

const roots = hasForeignFixtures ? [OWN_FIXTURES, foreign] : [OWN_FIXTURES];

/** A file with its expected JSON. */
export interface Valid {
  readonly name: string;
  readonly path: string;
  expected(): unknown;
}

/** Every sound file. */
export function validFiles(): Valid[] {
  return roots.flatMap((root) =>
    names(root, 'expected', /\.json(\.gz)?$/).map((expectation) => {
      const name = expectation.replace(/\.json(\.gz)?$/, '.rdb');
      const read = () => readFileSync(join(root, 'expected', expectation));
      const text = () => (expectation.endsWith('.gz') ? gunzipSync(read()) : read()).toString();
      return { name, path: join(root, name), expected: () => JSON.parse(text()) as unknown };
    }),
  );
}

/** Every broken file, and those of a version to come. */
export function brokenFiles(): string[] {
  const others = hasForeignFixtures ? ['librdb/future_v19.rdb'] : [];
  return [...ownPathsIn('synthetic/invalid', /\.rdb$/), ...others.map((name) => join(foreign, name))];
}

/** Whether a file of {@link brokenFiles} counts as unsupported, because another server could have written it. */
export function mayBeValid(path: string): boolean {
  return /\/(version|version-9999|future_v19)\.rdb$/.test(path);
}

/** A file with records that only the server that wrote them can use. */
export function enterpriseFile(): string {
  return join(foreign, 'librdb', 'redis_ent_opcode_ram_lru.rdb');
}

/** The third-party files that the manifest lists. */
export function listed(): string[] {
  const [, ...rows] = readFileSync(join(foreign, 'MANIFEST.tsv'), 'utf8').trimEnd().split('\n');
  const all = rows.map((row) => row.split('\t')[0] ?? '');
  return all.filter((name) => !isOwn(name)).map((name) => join(foreign, name));
}

/** Every broken `RESTORE` payload. */
export function brokenPayloads(): string[] {
  return ownPathsIn('corrupt-dumps', /\.dump$/);
}

function ownPathsIn(folder: string, pattern: RegExp): string[] {
  return names(OWN_FIXTURES, folder, pattern).map((name) => join(OWN_FIXTURES, folder, name));
}

/** The third-party folder may contain copies of our own files, which need no second test. */
const isOwn = (name: string): boolean => existsSync(join(OWN_FIXTURES, name));

function names(root: string, folder: string, pattern: RegExp): string[] {
  const all = readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' });
  return all.filter((name) => pattern.test(name) && (root === OWN_FIXTURES || !isOwn(join(folder, name))));
}

/**
 * RDB files of real servers. Our own are in `testdata`. Files of other projects have other licenses, so they are only
 * used where they are at hand: in `HOLDFAST_RDB_FIXTURES`, or beside the checkout. Both folders have the same layout.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gunzipSync } from 'node:zlib';

/** The folder that `make-fixtures.ts` writes. */
export const OWN_FIXTURES = fileURLToPath(new URL('testdata', import.meta.url));

const foreign =
  process.env.HOLDFAST_RDB_FIXTURES ?? fileURLToPath(new URL('../../../shared/rdb', import.meta.url));

/** Whether the files of other projects are there. */
export const hasForeignFixtures = existsSync(join(foreign, 'MANIFEST.tsv'));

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
    names(join(root, 'expected'), /\.json(\.gz)?$/).map((expectation) => {
      const name = expectation.replace(/\.json(\.gz)?$/, '.rdb');
      const read = () => readFileSync(join(root, 'expected', expectation));
      const text = () => (expectation.endsWith('.gz') ? gunzipSync(read()) : read()).toString();
      return { name, path: join(root, name), expected: () => JSON.parse(text()) as unknown };
    }),
  );
}

/** Every broken file, and those of a version to come. */
export function brokenFiles(): string[] {
  const others = hasForeignFixtures ? ['librdb/future_v19.rdb', 'redis-7.2-assets/corrupt_ziplist.rdb'] : [];
  return [...pathsIn('synthetic/invalid', /\.rdb$/), ...others.map((name) => join(foreign, name))];
}

/** Whether a file of {@link brokenFiles} counts as unsupported, because another server could have written it. */
export function mayBeValid(path: string): boolean {
  return /\/(version|version-9999|future_v19)\.rdb$/.test(path);
}

/** A file with records that only the server that wrote them can use. */
export function enterpriseFile(): string {
  return join(foreign, 'librdb', 'redis_ent_opcode_ram_lru.rdb');
}

/** The files of other projects that their lists name: all of them, the broken ones, the broken payloads. */
export function listed(): { all: string[]; broken: string[]; payloads: string[] } {
  const column = (list: string, folder: string) => {
    const [, ...rows] = readFileSync(join(foreign, list), 'utf8').trimEnd().split('\n');
    return rows.map((row) => join(foreign, folder, row.split('\t')[0] ?? ''));
  };
  return {
    all: column('MANIFEST.tsv', ''),
    broken: column('synthetic/invalid/index.tsv', 'synthetic/invalid'),
    payloads: column('corrupt-dumps/index.tsv', 'corrupt-dumps'),
  };
}

/** Every broken `RESTORE` payload. */
export function brokenPayloads(): string[] {
  return pathsIn('corrupt-dumps', /\.dump$/);
}

function pathsIn(folder: string, pattern: RegExp): string[] {
  return roots.flatMap((root) => names(join(root, folder), pattern).map((name) => join(root, folder, name)));
}

function names(folder: string, pattern: RegExp): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => pattern.test(name));
}

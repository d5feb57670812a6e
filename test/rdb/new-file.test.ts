/** The permissions and owner that a new file takes from the replaced one. */

import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { NewFile } from '../../dist/platform/new-file.js';
import { closePool, saveFile } from '../../dist/rdb/index.js';
import { convertRdb, type RdbWrittenKey, writeRdb } from '../../dist/rdb/tools/index.js';
import { has } from '../support/capabilities.ts';
import { smallFile } from './build.ts';
import { Local } from './local.ts';
import { Temporary } from './temporary.ts';

afterAll(closePool);

const modeOf = (path: string): number => statSync(path).mode & 0o777;

describe.each<[string, (path: string) => Promise<unknown>]>([
  ['writeRdb', (path) => writeRdb(path, [])],
  ['convertRdb', (path) => convertRdb(smallFile(), path)],
  [
    'a save',
    async (path) => {
      using source = new Local();
      await saveFile([source.id], path);
    },
  ],
])('a file of %s', (_, write) => {
  test.each([0o600, 0o444, 0o666])('keeps the permissions of the old one: %i', async (mode) => {
    using temporary = new Temporary();
    const path = temporary.path('dump.rdb');
    writeFileSync(path, 'older');
    chmodSync(path, mode);
    await write(path);
    expect(readFileSync(path, 'latin1')).toMatch(/^REDIS/);
    expect(modeOf(path)).toBe(mode);
  });

  test('is private if it is new', async () => {
    using temporary = new Temporary();
    await write(temporary.path('dump.rdb'));
    expect(modeOf(temporary.path('dump.rdb'))).toBe(0o600);
  });

  test('removes the temporary files of ended writers, and no others', { timeout: 60_000 }, async () => {
    using temporary = new Temporary();
    const path = temporary.path('dump.rdb');
    const living = await NewFile.create(path);
    const program = `
      import { writeFileSync } from 'node:fs';
      import { NewFile } from ${JSON.stringify(new URL('../../dist/platform/new-file.js', import.meta.url))};
      const file = await NewFile.create(process.argv[1]);
      writeFileSync(file.temporary + '.0', 'a part');
      process.kill(process.pid, 'SIGKILL');`;
    spawnSync(process.execPath, ['--input-type=module', '-e', program, path]);
    const others = ['dump.rdb.old.tmp', `other.rdb.${'a'.repeat(36)}.tmp`];
    for (const name of others) writeFileSync(temporary.path(name), '');
    expect(readdirSync(temporary.folder)).toHaveLength(5);
    await write(path);
    expect(readdirSync(temporary.folder).sort()).toEqual(
      ['dump.rdb', basename(living.temporary), ...others].sort(),
    );
    await living.remove();
  });

  test('takes the place that a link leads to', async () => {
    using temporary = new Temporary();
    const [path, link] = [temporary.path('dump.rdb'), temporary.path('link.rdb')];
    writeFileSync(path, 'older');
    symlinkSync('dump.rdb', link);
    await write(link);
    expect(readFileSync(path, 'latin1')).toMatch(/^REDIS/);
    expect(lstatSync(link).isSymbolicLink()).toBe(true);
    expect(readdirSync(temporary.folder)).toEqual(['dump.rdb', 'link.rdb']);
  });

  test('takes the place that links lead to, where nothing is yet', async () => {
    using temporary = new Temporary();
    mkdirSync(temporary.path('far/away'), { recursive: true });
    symlinkSync('far/away', temporary.path('near'));
    symlinkSync('near/next.rdb', temporary.path('link.rdb'));
    // Read from the folder that it is in, which is not beside the first link.
    symlinkSync('../dump.rdb', temporary.path('far/away/next.rdb'));
    await write(temporary.path('link.rdb'));
    expect(readFileSync(temporary.path('far/dump.rdb'), 'latin1')).toMatch(/^REDIS/);
    expect(readdirSync(temporary.path('far/away'))).toEqual(['next.rdb']);
    for (const link of ['link.rdb', 'near/next.rdb'])
      expect(lstatSync(temporary.path(link)).isSymbolicLink()).toBe(true);
  });

  test('has no place at links that lead to each other', async () => {
    using temporary = new Temporary();
    symlinkSync('b', temporary.path('a'));
    symlinkSync('a', temporary.path('b'));
    await expect(write(temporary.path('a'))).rejects.toMatchObject({ code: 'IO' });
    expect(readdirSync(temporary.folder)).toEqual(['a', 'b']);
  });
});

test('a private file cannot be read by others while it is written', async () => {
  using temporary = new Temporary();
  const path = temporary.path('dump.rdb');
  writeFileSync(path, 'older', { mode: 0o600 });
  const modes: number[] = [];
  const keys = function* (): Generator<RdbWrittenKey> {
    for (const name of readdirSync(temporary.folder)) modes.push(modeOf(temporary.path(name)));
    yield { key: 'k', type: 'string', value: 'secret' };
  };
  await writeRdb(path, keys());
  expect(modes).toEqual([0o600, 0o600]);
});

test.runIf(has('root'))('a file is given to the users of the old one when it is complete', async () => {
  using temporary = new Temporary();
  const path = temporary.path('dump.rdb');
  writeFileSync(path, 'older');
  chmodSync(path, 0o640);
  chownSync(path, 1234, 5678);
  const ownerOf = (name: string): unknown => {
    const { uid, gid, mode } = statSync(temporary.path(name));
    return [uid, gid, mode & 0o777];
  };
  const owners: unknown[] = [];
  const keys = function* (): Generator<RdbWrittenKey> {
    owners.push(...readdirSync(temporary.folder).sort().map(ownerOf));
    yield { key: 'k', type: 'string', value: 'v' };
  };
  await writeRdb(path, keys());
  // Until then, other users could open it by its name.
  expect(owners).toEqual([
    [1234, 5678, 0o640],
    [0, 0, 0o600],
  ]);
  expect(ownerOf('dump.rdb')).toEqual([1234, 5678, 0o640]);
});

test('an abort during the final write keeps the old file', async () => {
  using temporary = new Temporary();
  const path = temporary.path('dump.rdb');
  writeFileSync(path, 'older');
  const controller = new AbortController();
  const keys = function* (): Generator<RdbWrittenKey> {
    yield { key: 'k', type: 'string', value: 'v' };
    setImmediate(() => controller.abort(new Error('enough')));
  };
  await expect(writeRdb(path, keys(), { signal: controller.signal })).rejects.toThrow('enough');
  expect([readdirSync(temporary.folder), readFileSync(path, 'utf8')]).toEqual([['dump.rdb'], 'older']);
});

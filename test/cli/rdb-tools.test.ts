/** The RDB tools on the command line: exit codes, signals, pipes. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { lineOf } from '../../dist/cli/common/progress.js';
import { writeRdb } from '../../dist/rdb/tools/index.js';
import { file, smallFile, stringKey } from '../rdb/build.ts';
import { has } from '../support/capabilities.ts';
import { run, runUnprivileged, start } from './run-cli.ts';

const MAIN = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));

let dir: string;
const path = (name: string): string => join(dir, name);
const rdb = (...args: string[]) => run(['rdb', ...args]);

beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'holdfast-rdb-tools-'));
  writeFileSync(path('small.rdb'), smallFile());
  writeFileSync(path('other.rdb'), file(stringKey('s', 'other')));
  writeFileSync(path('cut.rdb'), smallFile().subarray(0, -9));
});
afterAll(() => rmSync(dir, { recursive: true, force: true }));

describe('exit codes', () => {
  it('distinguish the results of check', async () => {
    expect(await rdb('check', path('small.rdb'))).toMatchObject({ exitCode: 0, stderr: '' });
    const { exitCode, stdout } = await rdb('check', '--json', path('cut.rdb'));
    expect(exitCode).toBe(1);
    expect(JSON.parse(stdout)).toEqual({
      sound: false,
      offset: smallFile().length - 9,
      reason: expect.stringContaining('file ends'),
    });
  });

  it('distinguish equal, different and missing files', async () => {
    expect(await rdb('diff', path('small.rdb'), path('small.rdb'))).toMatchObject({ exitCode: 0 });
    const { exitCode, stdout } = await rdb('diff', '--json', path('small.rdb'), path('other.rdb'));
    expect(exitCode).toBe(1);
    expect(JSON.parse(stdout)).toMatchObject({ added: 0, removed: 4, changed: 1 });
    for (const name of ['missing.rdb', 'cut.rdb', '.']) {
      const ended = await rdb('diff', path('small.rdb'), path(name));
      expect({ ...ended, stderr: ended.stderr.split(':')[0] }).toMatchObject({
        exitCode: 2,
        stderr: 'holdfast',
      });
    }
  });

  it.each(['inspect', 'check', 'json'])('%s of what is no file is 2', async (command) => {
    const folder = await rdb(command, dir);
    expect(folder).toMatchObject({
      exitCode: 2,
      stdout: '',
      stderr: `holdfast: IO: ${dir}: it is a directory\n`,
    });
    const missing = await rdb(command, path('missing.rdb'));
    expect(missing).toMatchObject({ exitCode: 2, stdout: '' });
    expect(missing.stderr).toMatch(/^holdfast: IO: .*missing\.rdb: .*ENOENT.*\n$/);
  });

  it.runIf(has('file permissions'))('of a file that may not be read is 2', async () => {
    writeFileSync(path('secret.rdb'), smallFile(), { mode: 0 });
    const { exitCode, stderr } = await runUnprivileged([MAIN, 'rdb', 'check', path('secret.rdb')]);
    expect({ exitCode, stderr }).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('EACCES') });
  });

  it.each([
    ['convert', 'a', 'b', '--rdb-version', '8'],
    ['convert', 'a', 'b', '--type', 'what'],
    ['convert', 'a'],
    ['inspect', 'a', '--biggest', '-1'],
  ])('%s %s %s %s is wrong usage', async (...args) => {
    const { exitCode, stderr } = await rdb(...args);
    expect({ exitCode, stderr }).toMatchObject({
      exitCode: 2,
      stderr: expect.stringMatching(/^holdfast: USAGE: /),
    });
  });
});

describe('inspect', () => {
  it('shows nothing of a file that a terminal would obey', async () => {
    const aux = Buffer.from('\xfa\x05\x1b[2Ja\x02b\n', 'latin1');
    writeFileSync(path('controls.rdb'), file(aux, stringKey('\x1b]0;title\x07', 'v'), stringKey('', 'v')));
    const { exitCode, stdout } = await rdb('inspect', path('controls.rdb'));
    expect(exitCode).toBe(0);
    expect(stdout).not.toMatch(/[^\P{Cc}\n]/u);
    expect(stdout).toMatch(/│ "\\u001b\[2Ja" +│ "b\\n" +│/);
    expect(stdout).toMatch(/│ "\\u001b\]0;title\\u0007" +│ string │/);
    expect(stdout).toMatch(/│ "" +│ string │/);
  });

  it('distinguishes keys of the same name by their databases', async () => {
    writeFileSync(path('two.rdb'), file(stringKey('k', 'v'), Buffer.of(0xfe, 5), stringKey('k', 'v')));
    const { stdout } = await rdb('inspect', path('two.rdb'));
    expect(stdout).toMatch(/│ k +│ string │/);
    expect(stdout).toMatch(/│ \[5\] k +│ string │/);
  });
});

describe('diff', () => {
  it('lists function libraries after the keys', async () => {
    const library = (source: string) => Buffer.concat([Buffer.of(0xf5, source.length), Buffer.from(source)]);
    writeFileSync(path('one.rdb'), file(library('#!lua name=gone'), library('#!lua name=same')));
    writeFileSync(path('two.rdb'), file(library('#!lua name=same\n'), stringKey('key', 'v')));
    const { exitCode, stdout } = await rdb('diff', path('one.rdb'), path('two.rdb'));
    const lines = ['+ key  string', '- gone  function library', '~ same  function library'];
    expect({ exitCode, stdout }).toEqual({
      exitCode: 1,
      stdout: `${lines.join('\n')}\n1 added, 1 removed, 1 changed\n`,
    });
    const json = await rdb('diff', '--json', path('one.rdb'), path('two.rdb'));
    expect(JSON.parse(json.stdout)).toEqual({
      differences: [
        { key: 'key', kind: 'added', db: 0, after: { type: 'string' } },
        { library: 'gone', kind: 'removed' },
        { library: 'same', kind: 'changed' },
      ],
      added: 1,
      removed: 1,
      changed: 1,
    });
  });
});

describe('diff of keys that are no text', () => {
  it('distinguishes them from texts with the same characters', async () => {
    const names = [Buffer.of(0x85), '\u0085', 'é', Buffer.of(0xe9)];
    await writeRdb(
      path('names.rdb'),
      names.map((key) => ({ key, type: 'string', value: '' })),
    );
    await writeRdb(path('none.rdb'), []);
    const { stdout } = await rdb('diff', path('none.rdb'), path('names.rdb'));
    const shown = stdout.split('\n').slice(0, names.length);
    expect(shown).toEqual(['"\\x85"', '"\\u0085"', '"é"', '"\\xe9"'].map((name) => `+ ${name}  string`));
    const json = await rdb('diff', '--json', path('none.rdb'), path('names.rdb'));
    const { differences } = JSON.parse(json.stdout) as {
      differences: { key: string; keyEncoding?: BufferEncoding }[];
    };
    const told = differences.map(({ key, keyEncoding }) => Buffer.from(key, keyEncoding));
    expect(told).toEqual(names.map((name) => Buffer.from(name as string)));
  });
});

describe('convert', () => {
  it('writes what is asked for', async () => {
    const out = path('out.rdb');
    const { exitCode, stdout } = await rdb(
      ...[
        'convert',
        path('small.rdb'),
        out,
        '--rdb-version',
        '12',
        '--type',
        'set',
        '--type',
        'hash',
        '--json',
      ],
    );
    expect(exitCode).toBe(0);
    expect(JSON.parse(stdout)).toMatchObject({ keys: 2, keysLeftOut: 3 });
    expect((await rdb('json', out)).stdout.replace(/\s+/g, '')).toBe('[{"set":["m"],"h":{"f":"v"}}]');
  });

  it('leaves what it cannot write as it was', async () => {
    const library = Buffer.concat([Buffer.of(0xf5, 12), Buffer.from('#!lua name=l')]);
    writeFileSync(path('library.rdb'), file(library));
    writeFileSync(path('held.rdb'), 'older');
    const refused = await rdb('convert', path('library.rdb'), path('held.rdb'), '--rdb-version', '9');
    expect(refused).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(/^holdfast: NOT_SUPPORTED: .*name=l/),
    });
    const nowhere = await rdb('convert', path('small.rdb'), path('no/such/folder.rdb'));
    expect(nowhere).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('ENOENT') });
    expect(readdirSync(dir).filter((name) => name.endsWith('.tmp'))).toEqual([]);
  });

  it('that is interrupted leaves no files', async () => {
    const pipe = path('pipe');
    execFileSync('mkfifo', [pipe]);
    const { child, ended } = start(['rdb', 'convert', pipe, path('never.rdb')]);
    const source = await open(pipe, 'w');
    await source.write(smallFile().subarray(0, 40));
    const temporary = () => readdirSync(dir).some((name) => name.startsWith('never.rdb'));
    while (!temporary()) await sleep(5);
    child.kill('SIGINT');
    await sleep(50);
    await source.write(smallFile().subarray(40, 60)).catch(() => {});
    await source.close();
    expect(await ended).toMatchObject({
      exitCode: 130,
      stderr: 'holdfast: INTERRUPTED: interrupted by SIGINT\n',
    });
    expect(temporary()).toBe(false);
  });
});

describe('output', () => {
  it('ends without an error when its reader stops', async () => {
    const keys = Array.from({ length: 40_000 }, (_, i) => stringKey(`key:${i}`, 'x'.repeat(20)));
    writeFileSync(path('many.rdb'), file(...keys));
    for (const [expected, ...args] of [
      [0, 'json', path('many.rdb')],
      // They differ, which has been seen by then.
      [1, 'diff', path('small.rdb'), path('many.rdb')],
    ] as const) {
      const child = spawn(process.execPath, [MAIN, 'rdb', ...args], { stdio: ['ignore', 'pipe', 'pipe'] });
      let stderr = '';
      child.stderr.on('data', (chunk) => {
        stderr += chunk;
      });
      await once(child.stdout, 'data');
      child.stdout.destroy();
      const [exitCode] = await once(child, 'close');
      expect({ exitCode, stderr }).toEqual({ exitCode: expected, stderr: '' });
    }
  });

  it('shows the progress of a command', () => {
    expect(lineOf('reading a.rdb', 50e6, 100e6, 2)).toBe(
      'reading a.rdb  ████████████░░░░░░░░░░░░  50 %  25 MB/s  2 s left',
    );
    expect(lineOf('reading -', 50e6, 0, 2)).toBe('reading -  50 MB  25 MB/s');
    expect(lineOf('x', 10, 5, 1)).toContain('100 %');
  });
});

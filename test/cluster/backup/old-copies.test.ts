/** An old copy of a directory does not pass for new because it has had elections or writes of its own (rule P6). */
import { cpSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type OpenOptions, open } from 'holdfast';
import { expect, test, vi } from 'vitest';
import { forgetArchive } from '../../../dist/disk/known-archive.js';
import { openAsVisitor } from '../../../dist/store/open/open.js';
import { run } from '../../cli/run-cli.ts';
import { SOON, Workers } from '../sharing/workers.ts';

vi.setConfig({ testTimeout: 60_000 });

const REFUSAL = { code: 'ARCHIVE', message: expect.stringContaining('has newer writes than this store') };

function optionsOf({ dir }: Workers) {
  const options = { dir, backup: { archive: `${dir}-archive` }, on: { emptyArchive() {} } };
  mkdirSync(options.backup.archive);
  return options;
}

async function write(options: OpenOptions, value: string, whileOpen = () => {}): Promise<void> {
  await using store = await open(options);
  await store.set('k', 'old');
  whileOpen();
  await store.set('k', value);
}

/** Leaves a copy of the directory that is missing the last archived write, which is of the same term or of the next one. */
async function withOldCopy(workers: Workers, term: 'same' | 'next') {
  const { dir } = workers;
  const options = optionsOf(workers);
  const copy = () =>
    cpSync(dir, `${dir}-copy`, { recursive: true, filter: (path) => !path.endsWith('processes') });
  await write(options, 'new', copy);
  if (term === 'next') await write(options, 'newer');
  rmSync(dir, { recursive: true });
  renameSync(`${dir}-copy`, dir);
  return options;
}

/** Writes more entries than the archive has. */
async function visit(dir: string): Promise<void> {
  await using visitor = await openAsVisitor({ dir });
  for (let i = 0; i < 20; i++) await visitor.incr('visits');
}

test('is still refused after `rdb save --dir`, also by `recover`', async () => {
  await using workers = new Workers();
  const options = await withOldCopy(workers, 'same');
  const { dir, backup } = options;
  expect(await run(['rdb', 'save', `${dir}.rdb`, '--dir', dir])).toMatchObject({ exitCode: 0 });
  const opening = open(options);
  await expect(opening).rejects.toMatchObject(REFUSAL);
  await expect(opening).rejects.toThrow('counts as a write');
  await expect(opening).rejects.not.toThrow('so keep it');
  const recover = async (...flags: string[]) => (await run(['recover', dir, ...flags])).stderr;
  expect(await recover()).toContain('which that log does not have');
  // A directory of release 0.1.0 does not know where its archive is.
  rmSync(join(dir, 'known-archive'));
  expect(await recover()).toContain('has had backups');
  expect(await recover('--backup-archive', backup.archive)).toContain('which that log does not have');
  forgetArchive(dir);
  expect(await recover()).toBe('');
});

test('is refused after a visitor has written in the term of the archive', async () => {
  await using workers = new Workers();
  const options = await withOldCopy(workers, 'next');
  await visit(workers.dir);
  await expect(open(options)).rejects.toMatchObject(REFUSAL);
});

test('is refused by each worker that starts while a visitor runs it', async () => {
  await using workers = new Workers();
  const { backup } = await withOldCopy(workers, 'same');
  await using _ = await openAsVisitor({ dir: workers.dir, on: { fault() {} } });
  // If one worker takes the free lock directly, the other may open as its standby, and is refused at its first call.
  const read = async () => (await workers.start({ backup })).ask('call', 'GET', 'k');
  const outcomes = await Promise.allSettled([read(), read()]);
  expect(outcomes).toMatchObject([{ reason: REFUSAL }, { reason: REFUSAL }]);
});

test('is refused by the standby of a process that has not checked the archive', async () => {
  await using workers = new Workers();
  const { backup } = await withOldCopy(workers, 'same');
  const drill = await workers.start({ backup: { ...backup, readOnly: true } });
  const standby = await workers.start({ backup });
  await workers.end(drill, 'kill');
  expect(await vi.waitUntil(() => standby.ask('fault'), SOON)).toMatchObject(REFUSAL);
});

test('the current directory opens in workers that start while a visitor runs it', async () => {
  await using workers = new Workers();
  const options = optionsOf(workers);
  await write(options, 'new');
  await using _ = await openAsVisitor({ dir: workers.dir });
  const { backup } = options;
  for (const worker of await Promise.all([workers.start({ backup }), workers.start({ backup })]))
    expect(await worker.ask('call', 'GET', 'k')).toBe('new');
});

test("the current directory starts after a visitor's writes, and archives them", async () => {
  await using workers = new Workers();
  const options = optionsOf(workers);
  await write(options, 'new');
  await visit(workers.dir);
  await write(options, 'newer');
  rmSync(workers.dir, { recursive: true });
  await using restored = await open({ backup: { ...options.backup, readOnly: true }, on: { restore() {} } });
  expect(await restored.mget(['k', 'visits'])).toEqual(['newer', '20']);
});

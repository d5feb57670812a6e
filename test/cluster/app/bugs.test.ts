/** A bug on the application's thread is reported, and an error of the system at the same place is not. */
import type { Worker } from 'node:worker_threads';
import { open } from 'holdfast';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Closing } from '../../../dist/cluster/app/closing.js';
import { Mailbox } from '../../../dist/cluster/app/mailbox.js';
import { WorkerLink } from '../../../dist/cluster/app/worker-link.js';
import { DirectoryAccess } from '../../../dist/cluster/sharing/directory-access.js';
import { emptyDirectory } from '../../disk/directories.ts';

const SOON = { timeout: 10_000 };

async function openWatched(dir = emptyDirectory()) {
  const faults: Error[] = [];
  const store = await open({ dir, on: { fault: (error) => faults.push(error) } });
  onTestFinished(() => store.close());
  return { store, faults };
}

const throwing = (error: Error) => () => {
  throw error;
};

test.each(['compareOptions', 'restoreFiles'] as const)('a bug in %s faults the store', async (step) => {
  const { store, faults } = await openWatched();
  const bug = new TypeError('planted');
  using _ = vi.spyOn(DirectoryAccess.prototype, step).mockImplementation(throwing(bug));
  await expect.poll(() => faults, SOON).toMatchObject([{ code: 'FAULTED', cause: { stack: bug.stack } }]);
  await expect(store.set('key', 'value')).rejects.toMatchObject({ code: 'FAULTED' });
});

test('a bug while the replies are settled faults the store', async () => {
  const { store, faults } = await openWatched();
  using _warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  using _ = vi.spyOn(Mailbox.prototype, 'takeReplies').mockImplementation(throwing(new TypeError('planted')));
  await expect(store.set('key', 'value')).rejects.toMatchObject({ code: 'FAULTED' });
  await expect.poll(() => faults, SOON).toMatchObject([{ code: 'FAULTED' }]);
});

test('the upkeep outlasts a lack of descriptors', async () => {
  const { store, faults } = await openWatched();
  const shortage = Object.assign(new Error('too many open files'), { code: 'EMFILE' });
  using step = vi.spyOn(DirectoryAccess.prototype, 'compareOptions').mockImplementation(throwing(shortage));
  await expect.poll(() => step.mock.calls.length, SOON).toBeGreaterThan(1);
  expect(await store.set('key', 'value')).toBe(true);
  expect(faults).toEqual([]);
});

test('after a bug in one of its steps, close() warns and takes the other steps', async () => {
  const dir = emptyDirectory();
  const { store } = await openWatched(dir);
  await store.set('key', 'value');
  using warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  using _ = vi.spyOn(Closing.prototype, 'handOffVote').mockRejectedValueOnce(new TypeError('planted'));
  using upload = vi.spyOn(Closing.prototype, 'uploadFinalWrites');
  await store.close();
  expect(upload).toHaveBeenCalledOnce();
  expect(warn.mock.calls).toMatchObject([
    [expect.any(String), { code: 'HOLDFAST_BUG', detail: expect.stringContaining('planted') }],
  ]);
  expect(await (await openWatched(dir)).store.get('key')).toBe('value');
});

test('close() warns of a bug while the shard worker stops', async () => {
  using connect = vi.spyOn(WorkerLink.prototype, 'connect');
  const { store, faults } = await openWatched();
  const worker = connect.mock.calls[0]?.[0] as Worker;
  using warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  worker.prependListener('exit', () => worker.emit('error', new TypeError('planted')));
  await store.close();
  expect(faults).toEqual([]);
  expect(warn.mock.calls).toMatchObject([
    [expect.any(String), { code: 'HOLDFAST_BUG', detail: expect.stringContaining('planted') }],
  ]);
});

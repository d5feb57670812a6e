/** Processes that stop in the middle of a hand-over of the lock (rule W7). */

import { type OpenOptions, open, type StoreStatus } from 'holdfast';
import { expect, test, vi } from 'vitest';
import { temporaryDirectory } from '../support/cluster.js';
import { variants } from '../support/effort.js';
import type { PeerProcess } from '../support/processes.js';
import { expectEachWriteOnce, SOON, startWriting, untilAllWrite, Workers } from './workers.js';

vi.setConfig({ testTimeout: 60_000 });

/** Starts the heir and pauses it, so that it cannot take the lock. Resolves when `holder` has begun to hand over. */
async function beginHandOver(
  workers: Workers,
  holder: PeerProcess,
  lastWrite?: () => Promise<unknown>,
): Promise<PeerProcess> {
  const heir = await workers.start({ snapshotLogBytes: '1gb' });
  await lastWrite?.();
  heir.signal('SIGSTOP');
  await vi.waitFor(async () => expect(await holder.ask('hasLock')).toBe(false), { ...SOON, interval: 1 });
  return heir;
}

test.each(
  variants(
    [
      ['heir', 'kill'],
      ['holder', 'kill'],
    ],
    [['holder', 'close']],
  ),
)('no write fails or is lost if the %s stops during a hand-over (%s)', async (who, how) => {
  await using workers = new Workers();
  const [holder, writer] = [await workers.start(), await workers.start()];
  await startWriting(writer);
  const heir = await beginHandOver(workers, holder);
  const ended = workers.end(who === 'heir' ? heir : holder, how);
  if (who === 'holder') heir.signal('SIGCONT');
  await ended;
  await untilAllWrite([writer]);
  await expectEachWriteOnce([writer]);
  const digest = await (await workers.withLock()).ask('digest');
  await Promise.all([...workers.running].map((worker) => workers.end(worker, 'kill')));
  expect(await (await workers.start()).ask('digest')).toBe(digest);
});

test('the archive has the last write if all processes stop during a hand-over', async () => {
  using archive = temporaryDirectory();
  const backup: OpenOptions['backup'] = { to: archive.path, intervalMs: 60_000 };
  await using workers = new Workers({ backup });
  const holder = await workers.start();
  // The first upload does not wait for the interval.
  await vi.waitFor(
    async () => expect((await holder.ask<StoreStatus>('status')).backup?.ageMs).toBeDefined(),
    SOON,
  );
  const heir = await beginHandOver(workers, holder, () => holder.ask('call', 'SET', 'k', 'last'));
  await Promise.all([workers.end(holder, 'close'), workers.end(heir, 'kill')]);
  await using restored = await open({ backup: { ...backup, readOnly: true } });
  expect(await restored.get('k')).toBe('last');
});

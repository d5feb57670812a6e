/** Processes that stop in the middle of a lock handover (rule W7). */

import { type OpenOptions, open, type StoreStatus } from 'holdfast';
import { expect, test, vi } from 'vitest';
import { temporaryDirectory } from '../../support/cluster.ts';
import { variants } from '../../support/effort.ts';
import type { PeerProcess } from '../../support/processes.ts';
import { expectEachWriteOnce, SOON, startWriting, untilAllWrite, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 60_000 });

/** Starts the heir and pauses it, so that it cannot take the lock. Resolves when `active` has begun to hand over. */
async function beginHandOver(
  workers: Workers,
  active: PeerProcess,
  lastWrite?: () => Promise<unknown>,
): Promise<PeerProcess> {
  const heir = await workers.start({ snapshotLogBytes: '1gb' });
  await lastWrite?.();
  heir.signal('SIGSTOP');
  await vi.waitFor(async () => expect(await active.ask('hasLock')).toBe(false), { ...SOON, interval: 1 });
  return heir;
}

test.each(
  variants(
    [
      ['heir', 'kill'],
      ['active', 'kill'],
    ],
    [['active', 'close']],
  ),
)('no write fails or is lost if the %s stops during a handover (%s)', async (who, how) => {
  await using workers = new Workers();
  const [active, writer] = [await workers.start(), await workers.start()];
  await startWriting(writer);
  const heir = await beginHandOver(workers, active);
  const ended = workers.end(who === 'heir' ? heir : active, how);
  if (who === 'active') heir.signal('SIGCONT');
  await ended;
  await untilAllWrite([writer]);
  await expectEachWriteOnce([writer]);
  const digest = await (await workers.withLock()).ask('digest');
  await Promise.all([...workers.running].map((worker) => workers.end(worker, 'kill')));
  expect(await (await workers.start()).ask('digest')).toBe(digest);
});

test('the archive has the last write if all processes stop during a handover', async () => {
  using archive = temporaryDirectory();
  const backup: OpenOptions['backup'] = { archive: archive.path, intervalMs: 60_000 };
  await using workers = new Workers({ backup });
  const active = await workers.start();
  // The first upload does not wait for the interval.
  await vi.waitFor(
    async () => expect((await active.ask<StoreStatus>('status')).backup?.lagMs).toBeDefined(),
    SOON,
  );
  const heir = await beginHandOver(workers, active, () => active.ask('call', 'SET', 'k', 'last'));
  await Promise.all([workers.end(active, 'close'), workers.end(heir, 'kill')]);
  await using restored = await open({ backup: { ...backup, readOnly: true } });
  expect(await restored.get('k')).toBe('last');
});

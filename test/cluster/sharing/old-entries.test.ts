/** A promoted process serves the entries that it has only on disk (rule R11). */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { SOON, Workers } from './workers.ts';

test.each([false, true])(
  'a process joins a promoted one, which needs a snapshot only for a damaged log (%s)',
  { timeout: 60_000 },
  async (isDamaged) => {
    await using workers = new Workers();
    const first = await workers.start();
    await using store = await open({ dir: workers.dir });
    const failures: string[] = [];
    store.on('snapshotFailed', ({ code }) => failures.push(code));
    // The data stays larger than the log, or rule S6 would send a snapshot anyway.
    await store.setrange('large', 8_000_000, 'x');
    for (let i = 0; i < 100; i++) await store.set(`k${i}`, Buffer.alloc(100_000, i));
    const segment = join(workers.dir, 'shard-0', '0000000000000001.wal');
    if (isDamaged)
      writeFileSync(segment, readFileSync(segment).subarray(0, 50_000).fill('!', 49_000), { flag: 'r+' });
    // `close()` would repair the damage itself.
    await workers.end(first, isDamaged ? 'kill' : 'close');
    await store.set('promoted', 'yes');
    const digest = await store.digest();
    const joined = await workers.start();
    expect(await joined.ask('digest')).toBe(digest);
    await expect.poll(() => existsSync(segment), SOON).toBe(!isDamaged);
    expect(failures).toEqual(isDamaged ? ['CORRUPT'] : []);
    expect((await store.status()).shards[0]?.snapshotIndex !== 0).toBe(isDamaged);
    await workers.end(joined, 'kill');
    await store.close();
    await using restarted = await open({ dir: workers.dir });
    expect(await restarted.digest()).toBe(digest);
  },
);

/** Members with damaged or incomplete directories copy the data from the others (rule C10). */
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open, type Store, type StoreEvents } from 'holdfast';
import { describe, expect, test, vi } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { variants } from '../../support/effort.ts';
import { recordTimers } from '../../support/timers.ts';

/** Each test starts up to six peers. */
vi.setConfig({ testTimeout: 120_000 });

/** Returns the path of the newest file with this ending. */
function newest(dir: string, ending: string): string {
  const name = readdirSync(dir).filter((name) => name.endsWith(ending));
  return join(dir, name.sort().at(-1) ?? expect.fail(`${dir} contains no ${ending}`));
}

function flipBit(path: string): void {
  const bytes = readFileSync(path);
  const at = bytes.length - 20;
  bytes[at] = (bytes[at] ?? 0) ^ 1;
  writeFileSync(path, bytes);
}

/** Damages a directory, and returns a file that must be kept. */
const damages: Readonly<Record<string, (dir: string) => string>> = {
  'a flipped bit in a log': (dir) => {
    const path = newest(join(dir, 'shard-1'), '.wal');
    flipBit(path);
    return path;
  },
  'a flipped bit in a snapshot': (dir) => {
    const path = newest(join(dir, 'shard-0'), '.state');
    flipBit(path);
    return path;
  },
  'a missing shard': (dir) => {
    rmSync(join(dir, 'shard-1'), { recursive: true });
    return newest(join(dir, 'shard-0'), '.wal');
  },
};

/** Returns the content of all files in a directory, except the lock. */
function filesOf(dir: string): Record<string, string> {
  const entries = readdirSync(dir, { withFileTypes: true, recursive: true });
  const paths = entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
  const kept = paths.filter((path) => path !== join(dir, 'lock')).sort();
  return Object.fromEntries(kept.map((path) => [path, readFileSync(path, 'latin1')]));
}

test('a member with damaged files copies the data, votes again, and keeps its old files', async () => {
  await using cluster = await TestCluster.open({ durable: true, shards: 2, snapshotLogBytes: 20_000 });
  await Promise.all(Array.from({ length: 60 }, (_, i) => cluster.store('a').set(`k${i}`, 'x'.repeat(1_000))));
  for (const [i, damage] of Object.keys(damages).entries()) {
    const [name = '', other = ''] = [...cluster.names, ...cluster.names].slice(i);
    const dir = cluster.dir(name);
    const hasSnapshot = () => readdirSync(join(dir, 'shard-0')).some((name) => name.endsWith('.state'));
    await expect.poll(hasSnapshot, { timeout: 20_000 }).toBe(true);
    while (!(await cluster.store(name).safeToStop())) await new Promise((resolve) => setTimeout(resolve, 20));
    await cluster.stop(name);
    const file = damages[damage]?.(dir) ?? '';
    const bytes = readFileSync(file);
    // Needs the vote of the member that was damaged before.
    await cluster.store(other).set('damage', damage);
    const repairs: StoreEvents['repair'][0][] = [];
    const fault = vi.fn();
    const store = await cluster.start(name, { on: { repair: (event) => repairs.push(event), fault } });
    const [path, message] = [join(dir, 'lost-'), dir].map((text) => expect.stringContaining(text));
    expect(repairs, damage).toEqual([{ path, code: 'CORRUPT', message }]);
    expect(readFileSync(file.replace(dir, repairs[0]?.path ?? '')).equals(bytes)).toBe(true);
    expect(fault).not.toHaveBeenCalled();
    expect([store.local.get('damage'), store.local.strlen('k59')]).toEqual([damage, 1_000]);
  }
});

test('a member does not repair a backup that has replaced its directory while it waited for its peers', async () => {
  await using cluster = await TestCluster.open({ durable: true });
  for (const name of ['a', 'b']) await cluster.stop(name);
  const dir = cluster.dir('a');
  cpSync(dir, `${dir}-backup`, { recursive: true });
  rmSync(join(dir, 'shard-0'), { recursive: true });
  const peer = vi.fn();
  const outcome = open({ ...cluster.options('a'), on: { peer } }).catch((error) => error);
  // a connects to c only after it has found the damage. The repair needs b too.
  await vi.waitFor(() => expect(peer).toHaveBeenCalled(), 60_000);
  renameSync(dir, `${dir}-damaged`);
  renameSync(`${dir}-backup`, dir);
  const before = filesOf(dir);
  await cluster.start('b');
  expect(await outcome).toMatchObject({ code: 'IO', message: expect.stringContaining('moved or replaced') });
  expect(filesOf(dir)).toEqual(before);
});

describe('without a majority that has its data', () => {
  /**
   * Opens damaged peers. Their time is over when they are connected to all others, and report that they wait because of
   * the damage. That report comes after seconds, which is much longer than peers need to bootstrap a cluster.
   */
  async function openDamaged(cluster: TestCluster, names: readonly string[]) {
    using timers = recordTimers();
    const opened: Promise<Store>[] = [];
    const connected = names.map((name) => {
      const missing = new Set(cluster.names.filter((other) => other !== name));
      return new Promise<void>((resolve) => {
        const peer = (other: { name: string }) => missing.delete(other.name);
        const waiting = ({ reason }: { reason: string }) => {
          if (missing.size === 0 && reason.includes('CORRUPT')) resolve();
        };
        opened.push(open({ ...cluster.options(name), on: { peer, waiting } }));
      });
    });
    const outcomes = Promise.allSettled(opened);
    await Promise.race([Promise.all(connected), outcomes]);
    timers.expireOpen();
    return await outcomes;
  }

  test.each(variants([[['a', 'b']]], [[['a', 'b', 'c']]]))(
    '%j do not bootstrap a new cluster, and keep their files',
    async (names) => {
      await using cluster = await TestCluster.open({ durable: true });
      await cluster.store('c').set('k', 'kept');
      for (const name of names) {
        await cluster.stop(name);
        rmSync(join(cluster.dir(name), 'shard-0'), { recursive: true });
      }
      const before = names.map((name) => filesOf(cluster.dir(name)));
      const outcomes = await openDamaged(cluster, names);
      for (const [i, name] of names.entries()) {
        const log = join(cluster.dir(name), 'shard-0', 'watermark');
        const message = expect.stringMatching(`CORRUPT: ${log}, offset 0: .* docs/operations/recovery.md`);
        expect(outcomes[i]).toMatchObject({ reason: { code: 'NO_QUORUM', message } });
        expect(filesOf(cluster.dir(name))).toEqual(before[i]);
      }
      for (const store of cluster.stores) expect(store.local.get('k')).toBe('kept');
    },
  );
});

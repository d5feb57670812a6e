/**
 * Identical processes listed by a function: bootstrap, rollouts, and two clusters that meet (rules C8, C13,
 * C16, C19 and L7).
 */
import { mkdirSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { type OpenOptions, open, type Store } from 'holdfast';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { run } from '../../cli/run-cli.ts';
import { freeAddress, freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { variants } from '../../support/effort.ts';

vi.setConfig({ testTimeout: 90_000 });
const SOON = { timeout: 30_000 };

const stores: Store[] = [];
const warnings: string[] = [];

afterEach(async () => {
  await Promise.all(stores.splice(0).map((store) => store.close()));
  warnings.length = 0;
});

/** The processes of one application. Its list has each of them from its start, unless `isListed` is false. */
class Platform {
  readonly listed = new Set<string>();
  readonly #options: OpenOptions;

  constructor(options: OpenOptions = {}) {
    this.#options = options;
  }

  async start(more: OpenOptions = {}, isListed = true): Promise<Store> {
    const { listen = await freeAddress() } = more;
    if (isListed) this.listed.add(listen);
    const warn = ({ message }: { message: string }) => void warnings.push(message);
    const on = { unlisted: warn, unsafeClose: warn, rollCall: warn, ...more.on };
    const store = await open({
      peers: () => [...this.listed],
      autoHeal: true,
      listLagMs: 0,
      ...this.#options,
      ...more,
      listen,
      on,
    });
    stores.push(store);
    return store;
  }

  startThree(more: (at: number) => OpenOptions = () => ({})): Promise<[Store, Store, Store]> {
    return Promise.all([this.start(more(0)), this.start(more(1)), this.start(more(2))]);
  }
}

const votersOf = async (store: Store) =>
  (await store.members.list()).flatMap(({ name, hasVote }) => (hasVote ? name : [])).sort();
const namesOf = (all: readonly Store[]) => all.map(({ name }) => name).sort();

test.each(variants([false], [true]))(
  'all old processes close together after the new ones are open (dir: %s)',
  async (hasDir) => {
    using directory = temporaryDirectory();
    const platform = new Platform({ shards: 2 });
    const storage = (release: string) => (at: number) =>
      hasDir ? { dir: join(directory.path, release + at) } : {};
    const old = await platform.startThree(storage('old'));
    await old[0].set('k', 'kept');
    const next = await platform.startThree(storage('new'));
    await Promise.all(old.map((store) => store.close()));
    expect(await next[0].get('k')).toBe('kept');
    await expect.poll(() => votersOf(next[0]), SOON).toEqual(namesOf(next));
    expect(warnings).toEqual([]);
    await Promise.all(next.map((store) => store.close()));
  },
);

test('the first start waits for the voters and then the list lag, says so, and does not time out', async () => {
  const platform = new Platform({ listLagMs: 12_000, voters: 2 });
  const reasons: string[] = [];
  const first = platform.start({ on: { waiting: ({ reason }) => reasons.push(reason) } });
  await expect
    .poll(() => reasons.at(-1), SOON)
    .toMatch(/^a new or restored cluster needs 2 processes that may vote, but the peers option has 1/);
  const [store] = await Promise.all([first, platform.start({ openTimeoutMs: 9_000 })]);
  expect(reasons.at(-1)).toMatch(/has just started may not be listed yet \(at most \d+ s left\)/);
  expect(await votersOf(store)).toHaveLength(2);
});

test('a listed address without a process prevents the first start, and is named', async () => {
  const platform = new Platform({ voters: 1 });
  const dead = await freeAddress();
  platform.listed.add(dead);
  // Until the process has started and has probed its own address, it has other reasons. No time limit covers that.
  const named = new AbortController();
  const waiting = ({ reason }: { reason: string }) => {
    if (reason.includes(`no answer comes from ${dead}`)) named.abort(new Error('named'));
  };
  await expect(platform.start({ signal: named.signal, on: { waiting } })).rejects.toThrow(/^named$/);
});

test('open() waits until the process is listed, even beyond listLagMs', async () => {
  const platform = new Platform({ voters: 1 });
  const bootstrapper = await platform.start();
  const [listen, events] = [await freeAddress(), [] as string[]];
  const on = { leader: () => void events.push('joined') };
  const late = platform.start({ listen, listLagMs: 60_000, on }, false).finally(() => events.push('open'));
  const overdue = new AbortController();
  const waiting = ({ reason }: { reason: string }) => {
    if (reason.includes('should have caught up')) overdue.abort(new Error(reason));
  };
  await Promise.all([
    expect(platform.start({ signal: overdue.signal, on: { waiting } }, false)).rejects.toThrow(
      /peers option does not list it, so it cannot get a vote.*replica: true/,
    ),
    // The wait does not turn into "ready" when it times out.
    expect(platform.start({ openTimeoutMs: 500 }, false)).rejects.toThrow(/the value of openTimeoutMs/),
  ]);
  // The initial member has just started, so its address could be a leftover until it lists the late process (rule I5).
  expect(events).toEqual([]);
  platform.listed.add(listen);
  const successor = await late;
  await bootstrapper.close();
  // `close()` waits for the handover to commit, but the successor updates its member list a moment later.
  await expect.poll(() => votersOf(successor), SOON).toEqual([successor.name]);
  expect(warnings.filter((message) => message.includes(`${bootstrapper.name} closes`))).toEqual([]);
});

describe('the last voter without a directory', () => {
  test('hands the data to a process that starts while all the others are closing', async () => {
    const platform = new Platform({ shards: 2 });
    const reasons: string[] = [];
    const waiting = ({ reason }: { reason: string }) => reason.includes('close()') && reasons.push(reason);
    const old = await platform.startThree(() => ({ closeTimeoutMs: 30_000, on: { waiting } }));
    await old[0].set('k', 'kept');
    const closed = Promise.all(old.map((store) => store.close()));
    await expect
      .poll(() => reasons, SOON)
      .toEqual([expect.stringContaining('for a new process to take over')]);
    const successor = await platform.start();
    await closed;
    expect(await successor.get('k')).toBe('kept');
    expect(warnings).toEqual([]);
  });

  test.each([
    ['after closeTimeoutMs', { closeTimeoutMs: 500 }, 1],
    ['immediately on a loopback address', {}, 0],
  ])('is not safe to stop, and warns %s if no successor appears', async (_, options, waits) => {
    const store = await new Platform({ voters: 1 }).start(options);
    const waiting = vi.fn();
    store.on('waiting', waiting);
    expect(await store.safeToStop()).toBe(false);
    await store.close();
    expect(waiting).toHaveBeenCalledTimes(waits);
    expect(warnings).toEqual([
      expect.stringMatching(/closes with the last known copy.*it is lost.*set backup/),
    ]);
  });

  test('neither waits nor warns if the archive has the data', async () => {
    using archive = temporaryDirectory();
    const address = await freeAddress();
    // Only a process that listens beyond loopback would wait by default.
    const exposed = {
      listen: address.replace('127.0.0.1', '0.0.0.0'),
      peers: () => [address],
      secret: 'a secret of the test',
    };
    const options = { ...exposed, backup: { archive: archive.path }, on: { emptyArchive() {} } };
    const store = await new Platform({ voters: 1 }).start(options);
    const waiting = vi.fn();
    store.on('waiting', waiting);
    await store.set('k', 'kept');
    // A kill would skip the last upload.
    expect(await store.safeToStop()).toBe(false);
    await store.close();
    expect([waiting.mock.calls, warnings]).toEqual([[], []]);
    await using restored = await open({ backup: options.backup });
    expect(await restored.get('k')).toBe('kept');
  });

  test('waits for no successor after a rewind, so that the next processes restore the archive', async () => {
    using archive = temporaryDirectory();
    const on = { emptyArchive() {}, backupFailed() {}, restore() {}, waiting() {} };
    // With this interval, the store does not read its archive between the rewind and the close.
    const options = { voters: 1, backup: { archive: archive.path, intervalMs: 600_000 } };
    const platform = new Platform(options);
    const first = await platform.start({ on });
    await first.set('k', 'good');
    await first.close();
    platform.listed.clear();
    const store = await platform.start({ on, closeTimeoutMs: 600_000 });
    expect(await run(['backups', 'rewind', archive.path, '--latest'])).toMatchObject({ exitCode: 0 });
    await store.set('k', 'bad');
    await store.close();
    platform.listed.clear();
    expect(await (await platform.start({ on })).get('k')).toBe('good');
  });

  test('warns if another cluster has taken over its archive', async () => {
    using parent = temporaryDirectory();
    const [own, other, to] = [join(parent.path, 'own'), join(parent.path, 'other'), join(parent.path, 'to')];
    for (const path of [own, other]) mkdirSync(path);
    const on = { emptyArchive() {}, backupFailed() {} };
    await (await open({ backup: { archive: other }, on })).close();
    symlinkSync(own, to);
    const store = await new Platform({ voters: 1 }).start({ backup: { archive: to, intervalMs: 100 }, on });
    await expect.poll(async () => (await store.status()).backup?.lagMs, SOON).toBeDefined();
    // Replacing a link is atomic, so the store never sees a missing or half-copied archive.
    symlinkSync(other, `${to}-next`);
    renameSync(`${to}-next`, to);
    const isForeign = /belongs to another cluster/;
    await expect
      .poll(async () => (await store.status()).backup?.error?.message ?? '', SOON)
      .toMatch(isForeign);
    await store.set('k', 'only in memory');
    await store.close();
    expect(warnings).toEqual([expect.stringMatching(isForeign)]);
  });

  test('warns only on non-loopback addresses if the peers are named', async () => {
    for (const host of ['127.0.0.1', '0.0.0.0']) {
      const peers = await freePeers(['a', 'b']);
      const [first, last] = await Promise.all(
        Object.entries(peers).map(([name, address]) => {
          const listen = address.replace('127.0.0.1', host);
          const on = { unsafeClose: ({ message }: { message: string }) => void warnings.push(message) };
          return open({ name, peers, listen, secret: 'the secret of two named peers', on });
        }),
      );
      await first?.close();
      expect(warnings).toEqual([]);
      await last?.close();
    }
    expect(warnings).toEqual([expect.stringMatching(/^peer b closes with the last known copy.*or set dir$/)]);
  });
});

test('a process gets no vote if it appears only in its own constant list', async () => {
  const [first, second] = [await freeAddress(), await freeAddress()];
  const platform = new Platform({ voters: 1 });
  await platform.start({ peers: [first], listen: first });
  const added = await platform.start({ peers: [first, second], listen: second });
  expect(warnings).toEqual([expect.stringContaining(`is missing ${second}, the address of ${added.name}`)]);
  await added.close();
});

test('a rollout can raise the number of voters', async () => {
  const platform = new Platform({ voters: 1 });
  const old = await platform.start();
  const next = await platform.startThree(() => ({ voters: 3 }));
  await old.close();
  await expect.poll(() => votersOf(next[0]), SOON).toEqual(namesOf(next));
});

// With the longer lag, the older process is the last to list its rival, so the younger one yields in the same handshake.
test.each(variants([0], [11_000]))(
  'when two clusters with directories list each other, the younger refuses all calls (lag: %d)',
  async (listLagMs) => {
    using directory = temporaryDirectory();
    const platform = new Platform({ voters: 1 });
    const older = { dir: join(directory.path, 'older'), listen: await freeAddress() };
    const stopped = await platform.start(older);
    await stopped.set('k', 'older');
    await stopped.close();
    platform.listed.clear();
    const younger = await platform.start({ dir: join(directory.path, 'younger') });
    const fault = new Promise((resolve) => younger.on('fault', resolve));

    const refusals: string[] = [];
    const returned = await platform.start({
      ...older,
      listLagMs,
      on: { refused: ({ message }) => refusals.push(message) },
    });
    expect(await fault).toMatchObject({
      code: 'FOREIGN',
      message: expect.stringContaining('a second cluster'),
    });
    await expect.poll(() => refusals.join(), SOON).toContain('the newer cluster refuses all calls');
    expect(await returned.get('k')).toBe('older');
    await Promise.all([returned.close(), younger.close()]);
  },
);

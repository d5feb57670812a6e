/** A store that starts without data restores from its archive, or explains why it cannot. */
import { appendFileSync, copyFileSync, cpSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type OpenOptions, open, type Store } from 'holdfast';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { logSizeOf } from '../../../dist/cluster/archive/layout.js';
import { run } from '../../cli/run-cli.ts';
import { freePeers, TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG, variants } from '../../support/effort.ts';
import { PeerProcess, ProcessCluster } from '../../support/processes.ts';
import { archived, PATIENT, TestArchive } from '../archive/support.ts';

vi.setConfig({ testTimeout: 90_000 });

/** Writes whose effects depend on the time and the seed of their entries, and on the order of the tables. */
async function write(store: Store, round: number): Promise<void> {
  await store.sadd(
    'set',
    Array.from({ length: 600 }, (_, n) => `${round}:${n}`),
  );
  await store.spop('set', 100);
  await store.xadd('stream', { round });
  await store.set(`lasting:${round}`, 'v', { px: 3_600_000 });
  await store.set(`long:${round}`, Buffer.alloc(300_000, round));
  await store.eval("return redis.call('INCR', KEYS[1])", { keys: ['counter'] });
}

/** Leaves an archive with three log objects or more, and returns the digest of its data. */
async function fill(archive: TestArchive): Promise<string> {
  await using store = await archive.open();
  for (let round = 0; round < 3; round++) {
    await write(store, round);
    await archived(store);
  }
  return await store.digest();
}

describe('a restore', () => {
  test('falls back to the previous timeline if a recovered store is lost before its first snapshot', async () => {
    using archive = new TestArchive();
    using dir = temporaryDirectory();
    await using first = await archive.open({ dir: dir.path, name: 'a' });
    await first.set('k', 'archived');
    await first.close();
    expect(await run(['recover', dir.path])).toMatchObject({ exitCode: 0 });
    // A file in the place of this folder makes every snapshot fail.
    const parts = join(archive.path, 'history/00000002/shard-0/parts');
    mkdirSync(dirname(parts), { recursive: true });
    appendFileSync(parts, '');
    await using recovered = await archive.open({ dir: dir.path, name: 'a', closeTimeoutMs: 1 });
    await expect.poll(async () => (await recovered.status()).backup?.timeline, PATIENT).toBe(2);
    await recovered.set('k', 'lost');
    await recovered.close();
    expect(readFileSync(join(archive.path, 'timelines/00000002'), 'utf8')).toMatch(/"term":[1-9]/);
    await using restored = await archive.open();
    expect(await restored.get('k')).toBe('archived');
    expect(archive.events.restore.at(-1)).toMatchObject({ timeline: 1, skippedTimeline: 2, isDone: true });
  });

  test.each(variants([true], [false]))(
    'rebuilds a single store across several timelines; with dir: %s',
    async (durable) => {
      using archive = new TestArchive();
      const beganAt = new Date(Date.now() - 1_000).toISOString();
      let digest: string | undefined;
      for (let round = 0; round < 3; round++) {
        using dir = temporaryDirectory();
        if (durable) archive.expireLease();
        await using store = await archive.open(durable ? { dir: dir.path } : {}, { intervalMs: 60_000 });
        if (digest !== undefined) expect(await store.digest()).toBe(digest);
        await write(store, round);
        digest = await store.digest();
      }
      expect(archive.events.emptyArchive).toHaveLength(1);
      expect(archive.events.restore.filter(({ isDone }) => isDone).map(({ timeline }) => timeline)).toEqual([
        1, 2,
      ]);
      expect((archive.events.restore.at(-1)?.lastEntryAt ?? '') > beganAt).toBe(true);
      expect([...archive.events.backupFailed, ...archive.events.unsafeClose]).toEqual([]);
    },
  );

  test.each(
    variants([{ shards: 4, durable: true, copies: 2 }], [{ shards: 3 }, { shards: 3, durable: true }]),
  )('rebuilds a cluster after a clean shutdown: %o', async (options) => {
    using archive = new TestArchive();
    let digest: string | undefined;
    for (let round = 0; round < 2; round++) {
      if ('durable' in options) archive.expireLease();
      await using cluster = await TestCluster.open({
        ...options,
        ...archive.options({ intervalMs: 60_000 }),
      });
      for (const store of digest === undefined ? [] : cluster.stores)
        expect(await store.digest()).toBe(digest);
      await write(cluster.store('b'), round);
      digest = await cluster.store('b').digest();
    }
    expect([...archive.events.backupFailed, ...archive.events.unsafeClose]).toEqual([]);
  });

  test('rebuilds the archived data after all processes are killed, and survives a restart', async () => {
    using archive = new TestArchive();
    const { backup } = archive.options();
    await using killed = await ProcessCluster.open({ shards: 2, durable: false, ...(backup && { backup }) });
    for (const key of ['a', 'b', 'c', 'd']) await killed.peer('a').ask('call', 'SET', key, key);
    await archived({ status: () => killed.peer('b').ask('status') });
    await Promise.all(killed.names.map((name) => killed.peer(name).kill()));
    await using cluster = await TestCluster.open({ shards: 2, durable: true, ...archive.options() });
    await Promise.all(cluster.names.map((name) => cluster.stop(name)));
    rmSync(join(archive.path, 'history'), { recursive: true });
    await Promise.all(['a', 'b', 'c'].map((name) => cluster.start(name)));
    for (const key of ['a', 'b', 'c', 'd']) expect(await cluster.store('c').get(key)).toBe(key);
  });

  test('lets a late joiner catch up from the leader, even if it cannot read the archive', async () => {
    using archive = new TestArchive();
    const digest = await fill(archive);
    await using cluster = await TestCluster.open(archive.options());
    await cluster.stop('c');
    const store = await cluster.start('c', archive.options({ archive: join(archive.path, 'missing') }));
    expect(await store.digest()).toBe(digest);
    await expect.poll(() => archive.events.backupFailed[0]?.message, PATIENT).toContain('missing');
  });

  test('needs neither of the objects that were written first', async () => {
    using archive = new TestArchive();
    const digest = await fill(archive);
    for (const name of ['archive-id', 'timelines/00000001']) rmSync(join(archive.path, name));
    await using store = await archive.open();
    expect(await store.digest()).toBe(digest);
    await archived(store);
  });

  test('warns of lost writes after a crash, but not after a clean close', async () => {
    using archive = new TestArchive();
    using dir = temporaryDirectory();
    using warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
    const warningsOf = async (options: OpenOptions = {}) => {
      warn.mockClear();
      await using _ = await archive.open({ ...options, on: {} }, { readOnly: true });
      return warn.mock.calls.filter(([text]) => String(text).includes('restored'));
    };
    const only = (text: RegExp) => [[expect.stringMatching(text), { code: 'HOLDFAST_RESTORED' }]];
    await using cluster = await TestCluster.open(archive.options());
    const leader = await cluster.leader();
    await leader.set('k', 'v');
    await archived(leader);
    // The archive of a running cluster is what a crash would leave.
    expect(await warningsOf()).toEqual(only(/restored from timeline 1 .* until 20\S+Z.* are lost/));
    await Promise.all(cluster.stores.map((store) => store.close()));
    expect(await warningsOf()).toEqual([]);
    expect(await warningsOf({ dir: dir.path })).toEqual(only(/Z\. That backup ends with a clean close/));
  });

  test('never reissues a lock token, and starts a new generation of terms', async () => {
    using archive = new TestArchive();
    await fill(archive);
    using before = archive.copy();
    await using lost = await archive.open();
    const { token } = await lost.lock('lock', { ttlMs: 60_000 });
    const lostTerm = (await lost.status()).shards[0]?.term ?? 0;
    await lost.close();
    await using store = await before.open();
    expect((await store.lock('lock', { ttlMs: 60_000 })).token).toBeGreaterThan(token);
    await using next = await archive.open();
    expect((await next.status()).shards[0]?.term).toBeGreaterThan(lostTerm + 1_000_000);
  });
});

describe('an archive that cannot be restored', () => {
  const logs = (archive: TestArchive) => archive.names(/\/log\//).map((name) => join(archive.path, name));
  // Timing decides which entries share an object. In place of a short object, a foreign one could be refused for its
  // size before its checksum is verified.
  const longLog = (archive: TestArchive) =>
    join(archive.path, archive.names(/\/log\//).find((name) => (logSizeOf(name) ?? 0) > 300_000) ?? '');
  const damages: [string, (archive: TestArchive, other: TestArchive) => void, RegExp][] = [
    ['a damaged object', (one) => appendFileSync(logs(one).at(-2) ?? '', 'x'), /log\/.* is damaged/],
    ['a missing object', (one) => rmSync(logs(one).at(-2) ?? ''), /complete only until 20.*rewind --latest/],
    [
      'a missing last object',
      (one) => rmSync(logs(one).at(-1) ?? ''),
      /is missing writes that the cluster made/,
    ],
    ['a foreign object', (one, other) => copyFileSync(longLog(other), longLog(one)), /another archive/],
  ];

  test.each(damages)('rejects open() and is left untouched: %s', async (_, damage, message) => {
    using archive = new TestArchive();
    using other = new TestArchive();
    await Promise.all([fill(archive), fill(other)]);
    damage(archive, other);
    const content = archive.content();
    await expect(archive.open()).rejects.toMatchObject({
      code: 'ARCHIVE',
      message: expect.stringMatching(message),
    });
    expect(archive.content()).toEqual(content);
  });

  test('gets no new id, so that putting its lost record back repairs it', async () => {
    using archive = new TestArchive();
    const digest = await fill(archive);
    using intact = archive.copy();
    for (const name of ['archive-id', 'timelines']) rmSync(join(archive.path, name), { recursive: true });
    const left = archive.names();
    const advice = /timelines\/00000001 is missing.*Put it back/;
    await expect(archive.open()).rejects.toThrow(advice);
    expect(archive.names()).toEqual(left);
    await expect(archive.open({}, { readOnly: true })).rejects.toThrow(advice);
    cpSync(join(intact.path, 'timelines/00000001'), join(archive.path, 'timelines/00000001'));
    await using store = await archive.open();
    expect(await store.digest()).toBe(digest);
  });

  test('is refused if the shard count or limits differ', async () => {
    using archive = new TestArchive();
    await fill(archive);
    await expect(archive.open({ shards: 2 })).rejects.toThrow(/shards: 1, not 2.*backups export/);
    await expect(archive.open({ limits: { setMaxIntsetEntries: 7 } })).rejects.toThrow(
      /limits.setMaxIntsetEntries/,
    );
  });
});

describe('a bootstrap', () => {
  test('refuses a missing directory, and an empty archive that must exist', async () => {
    using archive = new TestArchive();
    const to = join(archive.path, 'mistyped');
    await expect(archive.open({}, { archive: to })).rejects.toMatchObject({ code: 'ARCHIVE' });
    expect(existsSync(to)).toBe(false);
    await expect(archive.open({}, { mustExist: true })).rejects.toThrow('contains no backups');
    expect(archive.names()).toEqual([]);
  });

  test.each(['finds another archive', 'has no backup option'])('is refused if a peer %s', async (reason) => {
    using archive = new TestArchive();
    const peers = await freePeers(['a', 'b']);
    const own = join(archive.path, 'own');
    mkdirSync(own);
    const ending = new AbortController();
    const options = reason.includes('has no') ? {} : archive.options({ archive: own });
    const other = open({ name: 'b', peers, signal: ending.signal, ...options });
    other.catch(() => {});
    const opening = archive.open({ name: 'a', peers, signal: ending.signal });
    await expect(Promise.race([opening, other])).rejects.toThrow(reason);
    ending.abort();
    expect((await Promise.allSettled([opening, other])).map(({ status }) => status)).toEqual([
      'rejected',
      'rejected',
    ]);
  });

  test("does not take over a running cluster's archive, and names the owner", async () => {
    using archive = new TestArchive();
    await using production = await archive.open({ name: 'production' }, { intervalMs: 500 });
    await production.set('k', 'v');
    await archived(production);
    await expect(archive.open({ openTimeoutMs: 3_000 })).rejects.toThrow(
      /peer production, which is still running/,
    );
    expect(archive.names(/^timelines\/\d+$/)).toHaveLength(1);
    expect((await production.status()).backup).toMatchObject({ timeline: 1, error: undefined });
  });

  test('tells a standby that it is waiting for the owner, so that its open() does not time out', async () => {
    using archive = new TestArchive();
    using root = temporaryDirectory();
    await using _ = await archive.open({}, { intervalMs: 600_000 });
    await expect.poll(() => archive.names(/manifest\/0*1$/), PATIENT).toHaveLength(1);
    const options = { dir: join(root.path, 'data'), backup: { archive: archive.path } };
    const holder = new PeerProcess(root.path);
    onTestFinished(() => holder.kill());
    holder.ask('open', options).catch(() => {});
    await vi.waitFor(
      () => expect(readFileSync(join(options.dir, 'lock'), 'utf8')).toContain('The restore begins'),
      PATIENT,
    );
    // The first event `waiting` comes later than this time limit.
    const ending = new AbortController();
    const on = {
      waiting: ({ reason }: { reason: string }) =>
        reason.includes('The restore') && ending.abort(new Error(reason)),
    };
    await expect(open({ ...options, on, openTimeoutMs: 1_500, signal: ending.signal })).rejects.toThrow(
      /is in use by process .* The restore begins in \d+ s unless that cluster uploads again$/,
    );
    await holder.kill();
  });

  test.runIf(IS_LONG)(
    'that has seen a live owner does not take over the archive while the owner restarts',
    async () => {
      using archive = new TestArchive();
      // The event `waiting` comes every 5 s, so six intervals must be much longer.
      await using production = await archive.open({ name: 'production' }, { intervalMs: 2_500 });
      await archived(production);
      const reasons: string[] = [];
      const waiting = ({ reason = '' }) => void reasons.push(reason);
      const ending = new AbortController();
      const stray = archive.open({ on: { waiting }, signal: ending.signal, openTimeoutMs: 120_000 });
      onTestFinished(() => ending.abort());
      await expect.poll(() => reasons.at(-1), PATIENT).toContain('which is still running');
      await production.close();
      await expect.poll(() => reasons.at(-1), PATIENT).toContain('may start again');
      expect(archive.names(/^timelines\/\d+$/)).toHaveLength(1);
      ending.abort();
      await expect(stray).rejects.toThrow();
    },
  );

  test('is refused for an archive inside dir', async () => {
    const options = { dir: 'data', backup: { archive: 'data/archive' } };
    await expect(open(options)).rejects.toThrow('backup.archive must be outside of dir');
  });

  test("with readOnly restores from a running cluster's archive, and never writes to it", async () => {
    using archive = new TestArchive();
    using dir = temporaryDirectory();
    await using production = await archive.open();
    await production.set('k', 'v');
    await archived(production);
    await using staging = await archive.open({ dir: dir.path }, { readOnly: true });
    expect(await staging.get('k')).toBe('v');
    await production.close();
    const content = archive.content();
    await staging.set('k', 'staged');
    await staging.close();
    await using careless = await archive.open({ dir: dir.path });
    await expect
      .poll(async () => (await careless.status()).backup?.error?.message, PATIENT)
      .toContain('take-over');
    await careless.close();
    expect(archive.content()).toEqual(content);
  });
});

test('a store that fails back to its former archive is told to keep its newer directory', async () => {
  using archive = new TestArchive();
  using dir = temporaryDirectory();
  await fill(archive);
  using replica = archive.copy();
  // The replica lags behind.
  await fill(archive);
  const restored = await replica.open({ dir: dir.path });
  await restored.set('since', 'the disaster');
  await restored.close();
  const opening = archive.open({ dir: dir.path });
  await expect(opening).rejects.toThrow('This directory has the later write, so keep it');
  await expect(opening).rejects.not.toThrow('aside');
});

/** The standbys of a sole voter read through its commit page, and otherwise under read leases (rules F9 to F12). */
import { existsSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { StoreStatus } from 'holdfast';
import { describe, expect, test, vi } from 'vitest';
import type { ReadCounts } from '../../../src/native/addon.ts';
import { has, UNSHARE, underFilter } from '../../support/capabilities.ts';
import { freePeers } from '../../support/cluster.ts';
import type { PeerProcess } from '../../support/processes.ts';
import { expectEachWriteOnce, firstShard, SOON, startWriting, untilAllWrite, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 90_000 });

/** One key in each of two shards. */
const KEYS = ['{a}', '{b}'];
/** No lease or page expires during a test, so a test fails if it depends on that. */
const LONG_LEASES = { timers: { leaseMs: 600_000, electionTimeoutMs: 1_200_000 } } as const;
/** On a busy machine, a standby can be late, and is then without a read lease for up to 32 s (rule F7). */
const PATIENT = { timeout: 60_000, interval: 20 } as const;
const INTENT_MS = 100;
/** Lua code that runs for about a tenth of a second. */
const SLOW_LOOP = 'for i = 1, 2e7 do end';

const shardsOf = async (worker: PeerProcess) => (await worker.ask<StoreStatus>('status')).shards;
const readCounts = (worker: PeerProcess) => worker.ask<Required<ReadCounts>[]>('readCounts');
const pagesSocket = ({ dir }: Workers) => join(dir, 'processes', 'pages');

/** Waits without reading, because a read could obtain a read lease. */
function untilAttached(standby: PeerProcess): Promise<void> {
  return vi.waitFor(async () => {
    for (const shard of await shardsOf(standby)) expect(shard).toMatchObject({ hasCommitPage: true });
  }, SOON);
}

/** Reads until each shard of `standby` has served a further read in this way. */
async function untilReadsBy(way: keyof ReadCounts, standby: PeerProcess): Promise<void> {
  const before = await readCounts(standby);
  await vi.waitFor(async () => {
    for (const key of KEYS) await standby.ask('call', 'GET', key);
    for (const [shard, counts] of (await readCounts(standby)).entries())
      expect(counts[way], way).toBeGreaterThan(before[shard]?.[way] ?? 0);
  }, PATIENT);
}

async function untilReadsPage(standby: PeerProcess): Promise<void> {
  await untilAttached(standby);
  await untilReadsBy('commitPage', standby);
}

function untilNoPage(standby: PeerProcess, reason: string): Promise<void> {
  const expected = { hasCommitPage: false, whyNoCommitPage: expect.stringContaining(reason) };
  return vi.waitFor(async () => expect(await firstShard(standby)).toMatchObject(expected), SOON);
}

/** Stops `standby` during `write`, which must set k to 'new'. The read is waiting when the standby resumes. */
async function expectFreshAfterPause(standby: PeerProcess, write: () => Promise<unknown>): Promise<void> {
  standby.signal('SIGSTOP');
  await write();
  const read = standby.ask('call', 'GET', 'k');
  standby.signal('SIGCONT');
  expect(await read).toBe('new');
}

/** Waits until the reads of `standby` fail. It needs a short `timeoutMs`. */
function untilReadsFail(standby: PeerProcess): Promise<void> {
  return vi.waitFor(
    () => expect(standby.ask('call', 'GET', 'k')).rejects.toMatchObject({ code: 'NO_QUORUM' }),
    SOON,
  );
}

/** Returns a process's mappings of commit pages, and its descriptors of pages, sockets and pollers. */
function resourcesOf({ pid }: PeerProcess): { mappings: string[]; descriptors: string[] } {
  const mappings = readFileSync(`/proc/${pid}/maps`, 'utf8').match(/memfd:holdfast/g) ?? [];
  const targets = readdirSync(`/proc/${pid}/fd`).map((fd) => readlinkSync(`/proc/${pid}/fd/${fd}`));
  return {
    mappings,
    descriptors: targets.filter((target) => /^socket:|eventpoll|memfd:holdfast/.test(target)),
  };
}

describe.runIf(has('Linux'))('a commit page', () => {
  test('serves the standbys in every shard without read leases, so no write waits for a paused one', async () => {
    await using workers = new Workers({ shards: 2, ...LONG_LEASES });
    const active = await workers.start();
    expect(await shardsOf(active)).toMatchObject(KEYS.map(() => ({ hasCommitPage: false })));
    const [paused, writer] = [await workers.start(), await workers.start()];
    for (const standby of [paused, writer]) await untilReadsPage(standby);
    await expectFreshAfterPause(paused, async () => {
      for (const key of [...KEYS, 'k']) await writer.ask('call', 'SET', key, 'new');
    });
    for (const worker of [active, paused, writer]) {
      for (const shard of await shardsOf(worker)) {
        expect(shard).toMatchObject({ hasCommitPage: true, hasReadLease: false });
        expect(shard).not.toHaveProperty('whyNoCommitPage');
      }
      expect(await readCounts(worker)).toMatchObject(KEYS.map(() => ({ readLease: 0 })));
    }
  });

  test.each([
    ['a key', "redis.call('SET', 'k', 'new')", 'new', true],
    ['a destination', "redis.call('SET', 'x', 'new') redis.call('RENAME', 'x', 'k')", 'new', true],
    ['all keys', "redis.call('FLUSHALL')", null, false],
  ])('marks only what a script writes without declaring it: %s', async (_, script, value, sparesOthers) => {
    await using workers = new Workers(LONG_LEASES);
    const [active, standby] = [await workers.start(), await workers.start()];
    await untilReadsPage(standby);
    // The first entry in a page marks all keys, so the script must not be the first.
    await active.ask('call', 'SET', 'k', 'old');
    expect(await standby.ask('call', 'GET', 'k')).toBe('old');
    const pageReads = async () => (await readCounts(standby))[0]?.commitPage ?? 0;
    const before = await pageReads();
    standby.signal('SIGSTOP');
    // The standby takes a while to repeat the loop, and has the old value until then.
    await active.ask('call', 'EVAL', `${SLOW_LOOP} ${script}`, 0);
    // Two other keys, because one may share its slot of the dirty keys with k.
    const reads = [...KEYS, 'k'].map((key) => standby.ask('call', 'GET', key));
    standby.signal('SIGCONT');
    expect(await Promise.all(reads)).toEqual([null, null, value]);
    if (sparesOthers) expect(await pageReads()).toBeGreaterThan(before);
  });

  const LATE_WRITE = `${SLOW_LOOP} redis.call('SET', 'k', 'new')`;
  const TWO_WRITES = [['EVAL', `redis.call('SET', 'x', 1) ${LATE_WRITE}`, '0']];
  const CHANNEL = '__keyspace@0__:x';
  const SUBSCRIBE = ['subscribe', CHANNEL];
  test.each([
    ['its message', SUBSCRIBE, [['EVAL', `redis.call('PUBLISH', '${CHANNEL}', '') ${LATE_WRITE}`, '0']], {}],
    ['its notification', SUBSCRIBE, TWO_WRITES, { notifyKeyspaceEvents: 'K$' }],
    ['its change', ['changes'], TWO_WRITES, {}],
    [
      "its transaction's message",
      SUBSCRIBE,
      [['MULTI'], ['PUBLISH', CHANNEL, ''], ['EVAL', LATE_WRITE, '0'], ['EXEC']],
      {},
    ],
  ])('shows all writes of a script to the receiver of %s', async (_, feed, requests, options) => {
    await using workers = new Workers({ ...LONG_LEASES, ...options });
    const [active, standby] = [await workers.start(), await workers.start()];
    await untilReadsPage(standby);
    await active.ask('call', 'SET', 'k', 'old');
    expect(await standby.ask('call', 'GET', 'k')).toBe('old');
    await active.ask('openFeed', 'events', ...feed);
    await active.ask('throughIoredis', 'PING');
    for (const argv of requests) await active.ask('beginThroughIoredis', 'script', ...argv);
    // A change feed must also be safe if its first read comes while the script is running.
    await pause(20);
    await active.ask('nextOfFeed', 'events');
    expect(await standby.ask('call', 'GET', 'k')).toBe('new');
    await active.ask('outcome', 'script');
  });

  test('lapses while its voter is paused, and the standbys attach to the page of each successor', async () => {
    await using workers = new Workers({ shards: 2 });
    const active = await workers.start();
    const standbys = [await workers.start({ timeoutMs: 2_000 }), await workers.start()];
    const [impatient] = standbys as [PeerProcess];
    for (const standby of standbys) await untilReadsPage(standby);
    active.signal('SIGSTOP');
    await untilReadsFail(impatient);
    active.signal('SIGCONT');
    await untilReadsPage(impatient);

    await workers.end(active, 'kill');
    const next = await workers.withLock();
    await next.ask('call', 'SET', 'k', 'new');
    const other = standbys.find((standby) => standby !== next) as PeerProcess;
    await untilReadsPage(other);
    expect(await other.ask('call', 'GET', 'k')).toBe('new');
  });

  // A successor waits for the lease of a killed voter. After a clean close it does not, so the voter must close the page.
  test.each([
    ['kill', {}],
    ['close', LONG_LEASES],
  ] as const)('serves no stale read after its voter has exited (%s)', async (how, options) => {
    await using workers = new Workers(options);
    const [active, reader, next] = [await workers.start(), await workers.start(), await workers.start()];
    await active.ask('call', 'SET', 'k', 'old');
    await untilReadsPage(reader);
    await expectFreshAfterPause(reader, async () => {
      await workers.end(active, how);
      await next.ask('call', 'SET', 'k', 'new');
    });
    await untilReadsPage(reader);
  });

  test('serves no stale read after a handover, and its former voter attaches to the next page', async () => {
    await using workers = new Workers();
    const [active, reader] = [await workers.start(), await workers.start()];
    await active.ask('call', 'SET', 'k', 'old');
    await untilReadsPage(reader);
    await expectFreshAfterPause(reader, async () => {
      const heir = await workers.start({ snapshotLogBytes: '1gb' });
      await expect.poll(() => heir.ask('hasLock'), SOON).toBe(true);
      await heir.ask('call', 'SET', 'k', 'new');
    });
    expect(await active.ask('call', 'GET', 'k')).toBe('new');
    for (const standby of [active, reader]) await untilReadsPage(standby);
  });

  test('is still offered after its socket was deleted, with a path of any length', async () => {
    await using workers = new Workers({}, 'long'.repeat(40));
    await workers.start();
    await untilReadsPage(await workers.start());
    rmSync(pagesSocket(workers));
    await expect.poll(() => existsSync(pagesSocket(workers)), SOON).toBe(true);
    await untilReadsPage(await workers.start());
  });

  test('leaves no descriptor or mapping after close(), or in a voter that is alone again', async () => {
    await using workers = new Workers({ shards: 2 });
    const [active, standby] = [workers.spawn(), workers.spawn()];
    for (const worker of [active, standby]) await worker.ask('hasLock');
    const [ofActive, ofStandby] = [active, standby].map(resourcesOf);
    await workers.start({}, active);
    await untilReadsPage(await workers.start({}, standby));
    for (const worker of [active, standby])
      await vi.waitFor(() => expect(resourcesOf(worker).mappings).toHaveLength(2), SOON);

    await workers.end(standby, 'close');
    await vi.waitFor(() => expect(resourcesOf(standby)).toEqual(ofStandby), SOON);
    await vi.waitFor(() => expect(JSON.stringify(resourcesOf(active))).not.toContain('memfd'), SOON);

    await untilReadsPage(await workers.start({}, standby));
    await workers.end(active, 'close');
    await vi.waitFor(() => expect(resourcesOf(active)).toEqual(ofActive), SOON);
    await vi.waitFor(() => expect(JSON.stringify(resourcesOf(standby))).not.toContain('memfd'), SOON);
  });
});

type Three = [PeerProcess, PeerProcess, PeerProcess];

/** Starts an active process whose syncs take 30 ms longer, and two standbys. All have an ioredis client. */
async function withSlowSyncs(workers: Workers): Promise<Three> {
  const { worker: active, delaySyncs } = await workers.startWithFaultyDisk();
  const standbys = await workers.startTogether(2);
  for (const worker of [active, ...standbys]) await worker.ask('throughIoredis', 'PING');
  for (const standby of standbys) await untilReadsPage(standby);
  delaySyncs(30);
  return [active, ...standbys] as Three;
}

describe.runIf(has('Linux'))('a write intent', () => {
  // express-session redirects the browser before its SET is acknowledged, and any worker may get the next request.
  test.each([
    ['has only sent', []],
    [
      "holds behind other users' requests",
      [
        ['EXPIRE', 'other', '100'],
        ['GET', 'other'],
      ],
    ],
  ])('makes a read through ioredis wait for a write that another process %s', async (_, earlier) => {
    await using workers = new Workers();
    const all = await withSlowSyncs(workers);
    const pairs = all.flatMap((writer) =>
      all.filter((one) => one !== writer).map((reader) => ({ writer, reader })),
    );
    for (const [login, { writer, reader }] of [...pairs, ...pairs, ...pairs].entries()) {
      for (const argv of earlier) await writer.ask('beginThroughIoredis', 'earlier', ...argv);
      const beganMs = performance.now();
      await writer.ask('beginThroughIoredis', 'login', 'SET', `session:${login}`, 'user');
      const session = await reader.ask('throughIoredis', 'GET', `session:${login}`);
      // After a stall, the intent may have lapsed.
      if (performance.now() - beganMs < INTENT_MS)
        expect(session, `from worker ${all.indexOf(writer)} to ${all.indexOf(reader)}`).toBe('user');
      await writer.ask('outcome', 'login');
    }
  });

  test("is stored before the writer's turn ends, but delays neither an earlier read nor that of a BLPOP's key", async () => {
    await using workers = new Workers();
    const [active, writer, reader] = await withSlowSyncs(workers);
    const rounds = 10;
    for (let round = 0; round < rounds; round++) {
      const [key, endFile] = [`session:${round}`, join(workers.dir, '..', `end-${round}`)];
      const sender = round % 2 === 0 ? writer : active;
      const beganMs = performance.now();
      await sender.ask('beginInLongTurn', 'login', endFile, 'SET', key, 'user');
      await reader.ask('beginThroughIoredis', 'read', 'GET', key);
      writeFileSync(endFile, '');
      const session = await reader.ask('outcome', 'read');
      if (performance.now() - beganMs < INTENT_MS) expect(session).toBe('user');
      await sender.ask('outcome', 'login');
    }

    const barriers = async () => (await readCounts(active))[0]?.barrier ?? 0;
    const before = await barriers();
    for (let round = 0; round < rounds; round++) {
      const key = `key:${round}`;
      expect(await active.ask('inOneTurn', ['GET', key], ['SET', key, 'new'])).toEqual([null, 'OK']);
      const list = `list:${round}`;
      expect(await active.ask('inOneTurn', ['BLPOP', list, '0.001'], ['LLEN', list])).toEqual([null, 0]);
      expect(await active.ask('call', 'LLEN', list)).toBe(0);
    }
    // On a busy machine, a read can also need a barrier because the lease has expired.
    expect((await barriers()) - before).toBeLessThan(rounds / 2);
  });

  test.each([
    [
      'a write that stores no intent follows it',
      1,
      (key: string) => [
        ['GET', key],
        ['EXPIRE', 'other', '100'],
      ],
      0,
    ],
    [
      'it reads a large value behind a pending read',
      40_000,
      (key: string) => [
        ['GET', `${key}:2`],
        ['GET', key],
      ],
      1,
    ],
  ])('is found by a read although %s', async (_, bytes, requestsFor, at) => {
    await using workers = new Workers();
    const [active, writer, reader] = await withSlowSyncs(workers);
    for (let round = 0; round < 5; round++) {
      const [key, endFile] = [`session:${round}`, join(workers.dir, '..', `end-${round}`)];
      await reader.ask('throughIoredis', 'SET', key, 'x'.repeat(bytes));
      await active.ask('beginThroughIoredis', 'other', 'SET', `${key}:2`, 'new');
      const beganMs = performance.now();
      await writer.ask('beginInLongTurn', 'login', endFile, 'SET', key, 'user');
      const replies = reader.ask<unknown[]>('inOneTurn', ...requestsFor(key));
      await pause(INTENT_MS / 2.5);
      writeFileSync(endFile, '');
      const session = (await replies)[at];
      if (performance.now() - beganMs < INTENT_MS) expect(session).toBe('user');
      await writer.ask('outcome', 'login');
    }
  });

  test('is not stored for a write that CLIENT PAUSE holds back', async () => {
    await using workers = new Workers(LONG_LEASES);
    const [active, standby] = [await workers.start(), await workers.start()];
    await untilReadsPage(standby);
    await active.ask('throughIoredis', 'PING');
    // On a busy machine, the other process may answer too late.
    const client = (...argv: string[]) =>
      vi.waitFor(() => standby.ask('throughIoredis', 'CLIENT', ...argv), SOON);
    const barriers = async () => (await readCounts(active))[0]?.barrier ?? 0;
    const before = await barriers();
    const rounds = 6;
    for (let round = 0; round < rounds; round++) {
      await client('PAUSE', '60000', 'WRITE');
      await active.ask('beginThroughIoredis', 'write', 'SET', `key:${round}`, 'new');
      expect(await active.ask('call', 'GET', `key:${round}`)).toBeNull();
      await client('UNPAUSE');
      await active.ask('outcome', 'write');
    }
    expect((await barriers()) - before).toBeLessThan(rounds / 2);
  });

  test('is stored for a transaction whose EXEC waits behind a read', async () => {
    await using workers = new Workers();
    const [active, writer, reader] = await withSlowSyncs(workers);
    for (let round = 0; round < 5; round++) {
      await active.ask('beginThroughIoredis', 'hot', 'INCR', 'hot');
      for (const argv of [['GET', 'hot'], ['MULTI'], ['SET', `key:${round}`, 'new']])
        await writer.ask('beginThroughIoredis', 'earlier', ...argv);
      const beganMs = performance.now();
      await writer.ask('beginThroughIoredis', 'exec', 'EXEC');
      const value = await reader.ask('throughIoredis', 'GET', `key:${round}`);
      if (performance.now() - beganMs < INTENT_MS) expect(value).toBe('new');
      await writer.ask('outcome', 'exec');
    }
  });

  test('does not make two connections of one process wait for each other', async () => {
    await using workers = new Workers({ fsync: 'everysec' });
    const active = await workers.start();
    await untilReadsPage(await workers.start());
    const durations: number[] = [];
    for (let round = 0; round < 10; round++) durations.push(await active.ask<number>('crossConnections'));
    // A cycle lasts until an intent lapses, and would occur in most rounds. A stall of that length hits few of them.
    expect(durations.filter((ms) => ms >= INTENT_MS - 5).length).toBeLessThan(durations.length / 2);
  });

  test('does not hold up the read behind which its write is waiting', async () => {
    await using workers = new Workers();
    const [active] = await withSlowSyncs(workers);
    const barriers = async () => (await readCounts(active))[0]?.barrier ?? 0;
    const before = await barriers();
    const rounds = 10;
    for (let round = 0; round < rounds; round++) {
      await active.ask('beginThroughIoredis', 'touch', 'EXPIRE', 'other', '100');
      await active.ask('beginThroughIoredis', 'read', 'GET', `key:${round}`);
      await active.ask('throughIoredis', 'SET', `key:${round}`, 'new');
      expect(await active.ask('outcome', 'read')).toBeNull();
    }
    // On a busy machine, a read can also need a barrier because the lease has expired.
    expect((await barriers()) - before).toBeLessThan(rounds / 2);
  });
});

describe.runIf(has('time namespaces', 'pid namespaces', 'network namespaces'))('in namespaces', () => {
  // A standby that ignored the offset of its clock would never read if it is ahead, and read forever if it is behind.
  test.each([
    ['a clock that is ahead', () => ['--time', '--boottime=86400']],
    ['a clock that is behind', () => ['--time', `--boottime=${1 - Math.floor(uptime())}`]],
    ['its own mounts, pids, IPC and network', () => ['--mount', '--pid', '--mount-proc', '--ipc', '--net']],
  ])('a process with %s attaches, sees the page lapse, and offers its own', async (_, flags) => {
    await using workers = new Workers();
    const active = await workers.start();
    const prefix = [...UNSHARE.split(' '), '--fork', '--kill-child', ...flags()];
    const isolated = await workers.start({ timeoutMs: 2_000 }, workers.spawn(prefix));
    await untilReadsPage(isolated);
    active.signal('SIGSTOP');
    await untilReadsFail(isolated);
    await workers.end(active, 'kill');
    await workers.withLock();
    await untilReadsPage(await workers.start());
  });
});

describe.runIf(has('Linux'))('without a commit page', () => {
  test.runIf(has('seccomp'))('standbys use read leases, also after a promotion', async () => {
    await using workers = new Workers();
    const start = () => workers.start({}, workers.spawn(underFilter('~memfd_create:EPERM')));
    const [active, reader, next] = [await start(), await start(), await start()];
    await untilNoPage(reader, 'the active process cannot create it: ');
    await untilNoPage(reader, 'memfd_create');
    await untilReadsBy('readLease', reader);
    await expectFreshAfterPause(reader, () => next.ask('call', 'SET', 'k', 'new'));

    await next.ask('call', 'SET', 'k', 'old');
    await untilReadsBy('readLease', reader);
    await expectFreshAfterPause(reader, async () => {
      await workers.end(active, 'kill');
      await next.ask('call', 'SET', 'k', 'new');
    });
    await untilReadsBy('readLease', reader);
  });

  test('a standby with readLeases: false uses read barriers, beside one that is attached', async () => {
    await using workers = new Workers();
    await workers.start();
    const standby = await workers.start({ readLeases: false });
    await untilReadsPage(await workers.start());
    await untilReadsBy('barrier', standby);
    await untilNoPage(standby, 'readLeases');
    expect(await readCounts(standby)).toMatchObject([{ commitPage: 0, readLease: 0 }]);
  });

  test('a store that grows to three voters under load returns to read leases, and loses nothing', async () => {
    const peers = await freePeers(['a', 'b', 'c']);
    const options = { shards: 2, secret: 'a secret of the test', autoHeal: false } as const;
    await using a = new Workers({ ...options, name: 'a', peers: { a: peers.a as string } });
    await using b = new Workers({ ...options, name: 'b', peers });
    await using c = new Workers({ ...options, name: 'c', peers });
    const [active, standby] = [await a.start(), await a.start()];
    await untilReadsPage(standby);
    for (const worker of [active, standby]) await startWriting(worker);
    await untilAllWrite([active, standby]);

    const [added] = await Promise.all([b.start(), c.start()]);
    for (const name of ['b', 'c']) await active.ask('changeMembers', 'add', name);
    for (const worker of [active, standby]) {
      const closed = KEYS.map(() => ({ hasCommitPage: false }));
      await expect.poll(() => shardsOf(worker), SOON).toMatchObject(closed);
    }
    await untilNoPage(standby, 'several voters');
    await untilAllWrite([active, standby]);
    await expectEachWriteOnce([active, standby]);
    await untilReadsBy('readLease', standby);
    await expectFreshAfterPause(standby, () => added.ask('call', 'SET', 'k', 'new'));
  });
});

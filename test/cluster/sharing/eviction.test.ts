/** The leader evicts by the reads of all processes (rule D9). */
import * as fc from 'fast-check';
import type { OpenOptions } from 'holdfast';
import { expect, test, vi } from 'vitest';
import { frameHeaderBytes } from '../../../dist/net/codec/frame.js';
import { decodeHints, encodeHints } from '../../../dist/net/codec/hint-codec.js';
import type { PeerProcess } from '../../support/processes.ts';
import { firstShard, SOON, threeMembers, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 120_000 });

const keysOf = (prefix: string, length: number) => Array.from({ length }, (_, at) => `${prefix}:${at}`);
const HOT = keysOf('hot', 300);
const PAGE = 'p'.repeat(1_000);
const LRU: OpenOptions = { maxMemory: '8mb', maxMemoryPolicy: 'allkeys-lru' };

const write = (worker: PeerProcess, keys: string[]) =>
  worker.ask('call', 'MSET', ...keys.flatMap((key) => [key, PAGE]));
const usage = (worker: PeerProcess, kind: 'IDLETIME' | 'FREQ', key: string) =>
  worker.ask<number>('local', 'OBJECT', kind, key);

/** Almost fills the cache. By their writes alone, the hot keys are the oldest. */
async function fill(worker: PeerProcess): Promise<void> {
  await write(worker, HOT);
  await vi.waitFor(async () => expect(await usage(worker, 'IDLETIME', 'hot:0')).toBeGreaterThan(0), SOON);
  await write(worker, keysOf('cold', 6_000));
}

/** Reads the hot keys in `reader` until `others` consider them more recent than the cold keys. */
function readUntilKnown(reader: PeerProcess, others: readonly PeerProcess[]): Promise<void> {
  return vi.waitFor(
    async () => {
      await reader.ask('call', 'TOUCH', ...HOT);
      for (const other of others) {
        const cold = await usage(other, 'IDLETIME', 'cold:0');
        expect(await usage(other, 'IDLETIME', 'hot:299')).toBeLessThan(cold - 2);
      }
    },
    { ...SOON, interval: 200 },
  );
}

async function expectHotKeysToSurvive(worker: PeerProcess): Promise<void> {
  for (let batch = 0; batch < 7; batch++) await write(worker, keysOf(`new:${batch}`, 500));
  expect(await worker.ask('call', 'DBSIZE'), 'of 9,800 keys').toBeLessThan(8_800);
  expect(await worker.ask('call', 'EXISTS', ...HOT)).toBeGreaterThanOrEqual(0.97 * HOT.length);
}

test("a standby's reads protect keys after a crash of the active process", async () => {
  await using workers = new Workers(LRU);
  const active = await workers.start();
  const [reader, successor] = await Promise.all([workers.start(), workers.start()]);
  await fill(active);
  await readUntilKnown(reader, [active, successor]);
  for (const worker of [reader, active]) await workers.end(worker, 'kill');
  await expectHotKeysToSurvive(successor);
});

test('a new process knows the earlier reads as soon as it has opened', async () => {
  await using workers = new Workers(LRU);
  const active = await workers.start();
  await fill(active);
  await readUntilKnown(active, [active]);
  const successor = await workers.start();
  await workers.end(active, 'kill');
  await expectHotKeysToSurvive(successor);
});

test('a new process that gets the lock ahead of a standby copies its reads', async () => {
  await using workers = new Workers(LRU);
  const [active, standby, fresh] = [await workers.start(), await workers.start(), workers.spawn()];
  await fill(active);
  await readUntilKnown(active, [standby]);
  standby.signal('SIGSTOP');
  await workers.end(active, 'kill');
  fresh.onRecord = (line) =>
    void (String(line).startsWith('role') && setTimeout(() => standby.signal('SIGCONT'), 500));
  await fresh.ask('open', { ...LRU, dir: workers.dir }, { sendsLog: true });
  await expectHotKeysToSurvive(fresh);
});

test('a process that joins an idle store has the present time, not that of the last entry', async () => {
  await using workers = new Workers();
  const active = await workers.start();
  await active.ask('call', 'SET', 'k', 'v', 'EX', 1_000);
  await vi.waitFor(async () => expect(await active.ask('call', 'TTL', 'k')).toBeLessThan(998), SOON);
  expect(await (await workers.start()).ask('local', 'TTL', 'k')).toBeLessThan(998);
});

test('reads count in a worker that has learned the policy from the store, in every shard', async () => {
  await using workers = new Workers({ shards: 2 });
  const active = await workers.start({ ...LRU, maxMemoryPolicy: 'allkeys-lfu' });
  const reader = await workers.start();
  for (const key of ['a', 'b']) {
    await write(active, [key]);
    await vi.waitFor(async () => {
      await reader.ask('call', 'GET', key);
      expect(await usage(active, 'FREQ', key)).toBeGreaterThan(5);
    }, SOON);
  }
});

test('the reads of a follower reach all peers without a log entry, and outlast their restarts', async () => {
  await using cluster = await threeMembers();
  const members = [cluster.a, cluster.b, cluster.c];
  const peers = await Promise.all(members.map((member) => member.start(LRU)));
  const roles = await Promise.all(peers.map(firstShard));
  const reader = peers[roles.findIndex(({ role }) => role === 'follower')] as PeerProcess;
  await fill(reader);
  const before = await firstShard(reader);
  await readUntilKnown(reader, peers);
  const after = await firstShard(reader);
  // Each new leader appends an entry.
  expect(after.lastIndex - before.lastIndex).toBeLessThanOrEqual(after.term - before.term);
  for (const member of members) {
    await member.end(await member.withLock(), 'close');
    await member.start(LRU);
  }
  await expectHotKeysToSurvive(await cluster.a.withLock());
});

test('any frame of hints either decodes to what it encodes, or is a protocol error', async () => {
  const check = (body: Uint8Array) => {
    try {
      expect(encodeHints(0, decodeHints(body)).subarray(frameHeaderBytes)).toEqual(Buffer.from(body));
    } catch (error) {
      expect(error).toMatchObject({ code: 'PROTOCOL' });
    }
  };
  const bodies = fc.tuple(fc.nat(5), fc.uint8Array({ maxLength: 40, size: 'max' }));
  await fc.assert(
    fc.property(bodies, ([type, rest]) => check(Uint8Array.of(type, ...rest))),
    { numRuns: 1_000 },
  );
});

/** A store follows real servers that run the random commands of the differential tests. */
import { open, type Store } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { native } from '../../../dist/native/addon.js';
import { nameOf, type Request } from '../../differential/families/family.ts';
import { FAMILIES } from '../../differential/families/index.ts';
import { REDIS_8_FAMILIES, trimsWith } from '../../differential/families/redis-8.ts';
import { Generator } from '../../differential/generate.ts';
import { TestCluster } from '../../support/cluster.ts';
import { repetitions } from '../../support/effort.ts';
import { SeededRandom } from '../../support/random.ts';
import { kindOf, redisVersion, SERVERS } from '../../support/redis.ts';
import { keepWriting, type Primary, startPrimary, until } from './support.ts';

const SEED = Number(process.env.HOLDFAST_SEED ?? 1);
const SPLIT = /^(DEL|UNLINK|MSET|MSETNX|MSETEX)$/i;
/** The replication stream does not contain these properties of groups and consumers. */
const NOT_REPLICATED = /^((seen|active)-time|entries-read|lag|radix-tree-\w+)$/;
/** Redis 8 reports features that a store does not have. */
const NOT_SUPPORTED = /^((idmp|pids|iids)-\w+|nacked-count)$/;

function spansSlots(request: readonly (string | Buffer)[]): boolean {
  try {
    return (
      !SPLIT.test(String(request[0])) &&
      new Set(native.keysOf(request)?.map(native.slotOf) ?? [0, 1]).size > 1
    );
  } catch {
    return true;
  }
}

/**
 * Whether Redis 8.8 can omit an effect of the request from its stream, so that its own replicas differ from it. It
 * sends a wrong threshold for approximate trimming with a policy, and no `XDELEX` that has only released pending ids.
 */
function isMisreported(request: Request): boolean {
  if (nameOf(request) === 'XDELEX') return request.includes('DELREF');
  return trimsWith(request, /^(DELREF|ACKED)$/i) && request.includes('~');
}

/** Returns a function that sends the next 100 requests. */
function writerOf({ client }: Primary, shards: number, program: string): () => Promise<unknown> {
  const random = new SeededRandom(SEED);
  const generator = new Generator(random, [
    ...FAMILIES.filter(({ name }) => name !== 'blocking'),
    ...(kindOf(program) === 'Redis 8' ? REDIS_8_FAMILIES : []),
  ]);
  return () => {
    const requests = Array.from({ length: 100 }, () => generator.next());
    const sent = requests.filter(
      (request) => !isMisreported(request) && (shards === 1 || !spansSlots(request)),
    );
    if (random.once(2)) sent.splice(0, 5, ['MULTI'], ...sent.slice(0, 5), ['EXEC']);
    sent.unshift(['SELECT', String(random.below(3))]);
    return Promise.allSettled(sent.map(async ([name, ...args]) => client.callBuffer(String(name), ...args)));
  };
}

/** Returns the replicated parts of `XINFO STREAM FULL`. A consumer without pending entries may be missing. */
function replicated(reply: unknown): unknown {
  if (!Array.isArray(reply)) return String(reply);
  const isIdle = (item: unknown) =>
    Array.isArray(item) && item.includes('seen-time') && item.at(-1).length === 0;
  const isOmitted = (name: unknown) => NOT_REPLICATED.test(String(name)) || NOT_SUPPORTED.test(String(name));
  return reply
    .filter((item, at) => !isIdle(item) && !isOmitted(item) && !isOmitted(reply[at - 1]))
    .map(replicated);
}

/** A server omits a few changes from its stream. Such a key must be equal to that of a real replica. */
async function expectEqual(primary: Primary, replica: Primary, store: Store): Promise<void> {
  const offset = await primary.stat('master_repl_offset');
  await until(async () => (await replica.stat('slave_repl_offset')) >= offset);
  const fromReplica = (await replica.differences(store)) as { db: number; key: string }[];
  for (const difference of await primary.differences(store)) {
    const { db, key } = difference as { db: number; key: string };
    if (!fromReplica.some((other) => other.db === db && other.key === key)) continue;
    if (key === 'geo:distances') {
      const script = `redis.call('SELECT', ${db}) return redis.call('ZRANGE', KEYS[1], 0, -1, 'WITHSCORES')`;
      // The last digits of a distance depend on the C library of the server.
      const rounded = (reply: unknown) =>
        (reply as string[]).map((item, at) => (at % 2 === 0 ? item : Number(item).toFixed(4)));
      expect(rounded(await store.call('EVAL_RO', script, 1, key))).toEqual(
        rounded(await primary.client.eval(script, 1, key)),
      );
      continue;
    }
    expect(difference, JSON.stringify(difference)).toMatchObject({
      changes: ['value'],
      before: { type: 'stream' },
    });
    const script = `redis.call('SELECT', ${db}) return redis.call('XINFO', 'STREAM', KEYS[1], 'FULL', 'COUNT', 0)`;
    expect(replicated(await store.call('EVAL_RO', script, 1, key))).toEqual(
      replicated(await primary.client.eval(script, 1, key)),
    );
  }
}

for (const program of SERVERS) {
  describe.skipIf(redisVersion(program) === undefined)(program, { timeout: 120_000 }, () => {
    const single = { shards: 1, diskless: 'yes' };
    const sharded = { shards: 3, diskless: 'no' };
    test.for(repetitions([program === 'redis-server' ? sharded : single], [single, sharded]))(
      '$shards shards, diskless: $diskless',
      async ({ shards, diskless }) => {
        await using primary = await startPrimary(['--repl-diskless-sync', diskless], program);
        await using replica = await startPrimary(['--replicaof', '127.0.0.1', String(primary.port)], program);
        await until(async () => (await replica.client.info()).includes('master_link_status:up'));
        await using cluster = shards > 1 ? await TestCluster.open({ shards }) : undefined;
        await using store = cluster?.store('a') ?? (await open());
        const write = writerOf(primary, shards, program);
        for (let i = 0; i < 20; i++) await write();
        const stop = keepWriting(write);
        await store.upstream.follow(primary.url).finally(stop);
        for (let round = 0; round < repetitions(2, 5); round++) {
          for (let i = 0; i < 20; i++) await write();
          while ((await primary.client.wait(2, 100)) < 2)
            expect(store.upstream.status()?.error).toBeUndefined();
          await expectEqual(primary, replica, store);
        }
        await write();
        expect(await store.upstream.cutOver()).toBe(true);
        await expectEqual(primary, replica, cluster?.store('b') ?? store);
        expect(await primary.stat('sync_full')).toBe(2);
      },
    );
  });
}

/** The questions about writes: one at a time, and many from all processes. */

import type { Context, Question } from '../../harness/question.ts';
import type { Deployment } from '../../systems/deployment.ts';
import { type ContenderName, MAIN_PAIR, SYNCED_PAIR } from '../../systems/index.ts';
import { available, measureEach, type Turn, takeTurns } from './contenders.ts';
import { bars, cost, latency, rate, table } from './figures.ts';
import {
  DURATIONS,
  MANY_CALLERS,
  ROUNDS,
  sampleUsage,
  warmSamples,
  warmUpEntries,
  writeCosts,
} from './measure-writes.ts';
import { slowestMs, slowestRate, totalRate, Workload } from './workload.ts';

/** V8 has optimized little of the code during these writes. */
const FIRST_WRITES = 800;
/** Most applications write at about this rate or less, so their code stays cold. */
const OCCASIONAL_PER_SECOND = 100;
const REPLICATING_PAIR: readonly ContenderName[] = ['holdfast', 'redisWithWait'];
/** Systems that acknowledge a write only when a majority has it. */
const REPLICATING: readonly ContenderName[] = [...REPLICATING_PAIR, 'holdfastOnDisk', 'redisOnDisk', 'etcd'];

function singleWriteMeasurement(context: Context) {
  const { seconds, samples } = DURATIONS[context.size];
  const addLatency = bars(context, {
    id: 'latency',
    title: 'Median sequential write latency',
    note: 'Occasional writes are measured after the first writes and before the warm-up. For Redis, the client connects to the primary in both the leader and follower rows.',
    quantity: latency('median latency'),
  });
  const addCosts = writeCosts(context);
  const addWarmUp = table(context, {
    id: 'warm-up',
    title: 'Warm-up length',
    columns: [{ name: 'writes', unit: '' }],
  });
  return async (deployment: Deployment): Promise<void> => {
    const { leader, follower } = await deployment.places();
    const workload = await Workload.start(deployment, 'sets');
    const first = [await workload.run({ inFlight: 1, requests: FIRST_WRITES }, leader)];
    const occasional = await workload.repeat(samples, { perSecond: OCCASIONAL_PER_SECOND, seconds }, leader);
    const warmUpWrites = await warmUpEntries(context, workload);
    const warm = await workload.repeat(samples, { inFlight: 1, seconds }, leader);
    const onFollower = await workload.repeat(samples, { inFlight: 1, seconds }, follower);
    await workload.check();
    const groups = {
      'warm, on the leader': warm,
      'warm, on a follower': onFollower,
      [`first ${FIRST_WRITES} writes, on the leader`]: first,
      [`occasional writes, ${OCCASIONAL_PER_SECOND} per second`]: occasional,
    };
    for (const [group, phases] of Object.entries(groups)) {
      addLatency(deployment.system, group, ...phases.map((phase) => slowestMs([phase], 0.5)));
      addCosts(deployment.system, group, phases);
    }
    addWarmUp(deployment.system, undefined, [warmUpWrites]);
  };
}

/** The latency of a replicated write. */
export const singleWrite: Question = {
  id: 'write-single',
  title: 'How long does a majority-acknowledged write take?',
  method:
    'One caller writes 100-byte values, awaiting each reply. For Redis, each write is SET plus WAIT 1 in one packet. The ' +
    'first writes are measured in freshly started processes.',
  seconds: { quick: 24, default: 70, full: 110 },
  async run(context) {
    const contenders = context.size === 'quick' ? REPLICATING_PAIR : REPLICATING;
    await measureEach(context, contenders, { measure: singleWriteMeasurement(context) });
  },
};

const MIXES = { 'mixed writes': 'mixedWrites', 'SET only': 'sets' } as const;

/** Measures the throughput of each mix on each of `contenders`. */
async function measureMixes(context: Context, contenders: readonly ContenderName[]): Promise<void> {
  const quantity = rate('writes');
  const addTotal = bars(context, { id: 'total', title: 'Total write throughput', quantity });
  const addSlowest = bars(context, {
    id: 'slowest',
    title: 'Write throughput in the slowest process',
    quantity,
  });
  const addCosts = writeCosts(context);
  const measure = async (deployment: Deployment): Promise<void> => {
    for (const [group, application] of Object.entries(MIXES)) {
      const workload = await Workload.start(deployment, application);
      const phases = await warmSamples(context, (seconds) =>
        workload.run({ inFlight: MANY_CALLERS, seconds }),
      );
      await workload.check();
      addTotal(deployment.system, group, ...phases.map(totalRate));
      addSlowest(deployment.system, group, ...phases.map(slowestRate));
      addCosts(deployment.system, group, phases);
    }
  };
  await measureEach(context, contenders, { measure });
}

/** The throughput of writes. */
export const manyWrites: Question = {
  id: 'write-mixed',
  title: 'How many writes per second can the cluster handle?',
  method:
    `Three processes each keep ${MANY_CALLERS} writes in flight. The mixed workload is equal parts SET, DEL, HINCRBY, ` +
    'ZINCRBY, LPUSH, LPOP, a transaction and a script, and the run verifies the resulting counters. Redis and Valkey do not ' +
    'wait for a replica here, and ioredis uses auto-pipelining.',
  seconds: { quick: 22, default: 48, full: 70 },
  run: (context) =>
    measureMixes(context, context.size === 'quick' ? MAIN_PAIR : [...MAIN_PAIR, 'valkey', 'redisCluster']),
};

/** The throughput of writes that are synced. */
export const syncedWrites: Question = {
  id: 'write-disk',
  title: 'What is the throughput when every write is synced to disk?',
  method:
    `Three processes each keep ${MANY_CALLERS} writes in flight, using the write-mixed workloads. holdfast runs with dir ` +
    'and waits for a majority to fsync. Redis runs with appendfsync always and waits only for the primary to fsync.',
  seconds: { default: 22, full: 35 },
  run: (context) => measureMixes(context, SYNCED_PAIR),
};

/** The cost of the `secret` option, which encrypts peer connections. */
export const encryptedWrites: Question = {
  id: 'write-encrypted',
  title: 'What does encrypting the peer connections cost?',
  method:
    'Three peers run with and without the secret option, and in memory, so that no fsync hides the difference. First, one ' +
    `caller on a follower awaits each SET. Then each process keeps ${MANY_CALLERS} SETs in flight.`,
  seconds: { full: 75 },
  run(context) {
    const { seconds, samples } = DURATIONS[context.size];
    const addLatency = bars(context, {
      id: 'latency',
      title: 'Median sequential write latency on a follower',
      quantity: latency('median latency'),
      summarize: true,
    });
    const addTotal = bars(context, {
      id: 'total',
      title: 'Total write throughput',
      quantity: rate('writes'),
      summarize: true,
    });
    const addCosts = writeCosts(context);
    const measure = async (deployment: Deployment): Promise<void> => {
      const workload = await Workload.start(deployment, 'sets');
      await warmUpEntries(context, workload);
      const { follower } = await deployment.places();
      const single = await workload.repeat(samples, { inFlight: 1, seconds }, follower);
      const many = await warmSamples(context, (seconds) => workload.run({ inFlight: MANY_CALLERS, seconds }));
      await workload.check();
      addLatency(deployment.system, undefined, ...single.map((phase) => slowestMs([phase], 0.5)));
      addTotal(deployment.system, undefined, ...many.map(totalRate));
      addCosts(deployment.system, 'one caller on a follower', single);
      addCosts(deployment.system, `${MANY_CALLERS} callers per process`, many);
    };
    return measureEach(context, ['holdfast', 'holdfastWithoutSecret'], { measure }, ROUNDS[context.size]);
  },
};

const SHARDED = {
  '1 shard': 'holdfast',
  '4 shards': 'holdfastWith4Shards',
  '16 shards': 'holdfastWith16Shards',
} as const;

/** The throughput of writes and the cost of an idle cluster, against the number of shards. */
export const shardedWrites: Question = {
  id: 'write-shards',
  title: 'What do more shards cost?',
  method:
    `Three processes each keep ${MANY_CALLERS} SETs in flight across all shards, and then the cluster sits idle. Both ` +
    'systems keep three copies of each key. Redis Cluster does not wait for a replica. It always has three masters, so the ' +
    'same Redis measurement appears in every group.',
  seconds: { default: 36, full: 56 },
  async run(context) {
    const addTotal = bars(context, {
      id: 'total',
      title: 'Total write throughput',
      quantity: rate('writes'),
    });
    const addIdle = bars(context, {
      id: 'idle',
      title: 'Idle cluster CPU usage',
      quantity: cost('CPU time', 'cores'),
    });
    const addCosts = writeCosts(context);
    const turnsOf = (name: ContenderName, groups: readonly string[]): Turn[] =>
      available(context, [name]).map((contender) => ({
        contender,
        async measure(deployment) {
          const workload = await Workload.start(deployment, 'sets');
          const phases = await warmSamples(context, (seconds) =>
            workload.run({ inFlight: MANY_CALLERS, seconds }),
          );
          const idle = await sampleUsage(deployment, DURATIONS[context.size]);
          await workload.check();
          for (const group of groups) {
            addTotal(deployment.system, group, ...phases.map(totalRate));
            addIdle(deployment.system, group, ...idle.map(({ cores }) => cores));
          }
          addCosts(deployment.system, undefined, phases);
        },
      }));
    const own = Object.entries(SHARDED).slice(context.size === 'quick' ? -1 : 0);
    await takeTurns(context, [
      ...own.flatMap(([group, name]) => turnsOf(name, [group])),
      ...turnsOf(
        'redisClusterWith3Copies',
        own.map(([group]) => group),
      ),
    ]);
  },
};

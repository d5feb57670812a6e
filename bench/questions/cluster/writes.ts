/** The questions about writes: one at a time, and many from all processes. */

import type { Context, Question } from '../../harness/question.js';
import type { Deployment } from '../../systems/deployment.js';
import { type ContenderName, MAIN_PAIR } from '../../systems/index.js';
import { available, type Turn, takeTurns } from './contenders.js';
import { bars, cost, latency, rate, table } from './figures.js';
import {
  DURATIONS,
  MANY_CALLERS,
  sampleCores,
  warmSamples,
  warmUpEntries,
  writeCosts,
} from './measure-writes.js';
import { slowestMs, slowestRate, totalRate, Workload } from './workload.js';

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
    title: 'Median latency of one write at a time',
    note: 'The occasional writes follow the first ones, before the warm-up. Redis has no follower: its client is remote in both rows.',
    quantity: latency('median latency'),
  });
  const addCosts = writeCosts(context);
  const addWarmUp = table(context, {
    id: 'warm-up',
    title: 'Length of the warm-up',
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
      [`the first ${FIRST_WRITES} writes, on the leader`]: first,
      [`occasional writes, ${OCCASIONAL_PER_SECOND} a second`]: occasional,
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
  title: 'How long does a write take that a majority must have?',
  method:
    'One caller sets keys to values of 100 bytes, and waits for each reply. For Redis, a write is SET and WAIT 1 in ' +
    'one packet. The first writes are those of new processes.',
  seconds: { quick: 24, default: 70, full: 110 },
  async run(context) {
    const contenders = context.size === 'quick' ? REPLICATING_PAIR : REPLICATING;
    const measure = singleWriteMeasurement(context);
    const turns = available(context, contenders).map((contender) => ({ contender, measure }));
    await takeTurns(context, turns);
  },
};

const MIXES = { 'mixed writes': 'mixedWrites', 'only SET': 'sets' } as const;

/** Measures the throughput of each mix on each of `contenders`. */
async function measureMixes(context: Context, contenders: readonly ContenderName[]): Promise<void> {
  const quantity = rate('writes');
  const addTotal = bars(context, { id: 'total', title: 'Writes per second of all processes', quantity });
  const addSlowest = bars(context, {
    id: 'slowest',
    title: 'Writes per second of the slowest process',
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
  await takeTurns(
    context,
    available(context, contenders).map((contender) => ({ contender, measure })),
  );
}

/** The throughput of writes. */
export const manyWrites: Question = {
  id: 'write-mixed',
  title: 'How many writes per second can all processes make together?',
  method:
    `Each of three processes has ${MANY_CALLERS} writes at a time. The mix has equal parts of SET, DEL, HINCRBY, ` +
    'ZINCRBY, LPUSH, LPOP, a transaction and a script, and the run checks its counters. Redis and Valkey do not wait ' +
    'for a replica here, and ioredis uses automatic pipelining.',
  seconds: { quick: 22, default: 48, full: 70 },
  run: (context) =>
    measureMixes(context, context.size === 'quick' ? MAIN_PAIR : [...MAIN_PAIR, 'valkey', 'redisCluster']),
};

/** The throughput of writes that are synced. */
export const syncedWrites: Question = {
  id: 'write-disk',
  title: 'How many writes per second remain if each one is synced to disk?',
  method:
    `Each of three processes has ${MANY_CALLERS} writes at a time, with the mixes of the previous question. holdfast has ` +
    'dir, and waits for the disks of a majority. Redis has appendfsync always, and waits only for the disk of the primary.',
  seconds: { default: 22, full: 35 },
  run: (context) => measureMixes(context, ['holdfastOnDisk', 'redisOnDiskWithoutWait']),
};

/** The price of the option `secret`. */
export const encryptedWrites: Question = {
  id: 'write-encrypted',
  title: 'How many writes per second remain if a secret encrypts the connections between the peers?',
  method:
    `Each of three processes has ${MANY_CALLERS} writes at a time, with the mixes of write-mixed. In all other ` +
    'questions, no system encrypts its connections.',
  seconds: { default: 22, full: 35 },
  run: (context) => measureMixes(context, ['holdfast', 'holdfastWithSecret']),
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
    `Each of three processes has ${MANY_CALLERS} calls of SET at a time, for keys of all shards. Afterwards the cluster ` +
    'is idle. Both systems have three copies of each key. Redis Cluster always has three masters and does not wait for ' +
    'a replica, so each group of bars repeats the same measurement of it.',
  seconds: { default: 36, full: 56 },
  async run(context) {
    const addTotal = bars(context, {
      id: 'total',
      title: 'Writes per second of all processes',
      quantity: rate('writes'),
    });
    const addIdle = bars(context, {
      id: 'idle',
      title: 'CPU time of an idle cluster',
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
          const cores = await sampleCores(deployment, DURATIONS[context.size]);
          await workload.check();
          for (const group of groups) {
            addTotal(deployment.system, group, ...phases.map(totalRate));
            addIdle(deployment.system, group, ...cores);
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

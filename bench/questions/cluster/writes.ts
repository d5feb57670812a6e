/** The questions about writes: one at a time, and many from all processes. */
import type { Context, Question } from '../../harness/question.js';
import type { Size } from '../../harness/result.js';
import type { Deployment } from '../../systems/deployment.js';
import { type ContenderName, MAIN_PAIR, USUAL } from '../../systems/index.js';
import { available, takeTurns } from './contenders.js';
import { bars, cost, latency, rate, table } from './figures.js';
import { cpuPerRequestMs, slowestMs, slowestRate, totalRate, Workload } from './workload.js';

/** V8 has optimized little of the code during these writes. */
const FIRST_WRITES = 800;
/** Most applications write at about this rate or less, so their code stays cold. */
const OCCASIONAL_PER_SECOND = 100;
/** The warm-up has several writes at a time, because it then needs less time for the same number of writes. */
const WARM_UP_IN_FLIGHT = 4;
/** V8 has optimized the code of a write after about this many. A slow system ends its warm-up earlier, by time. */
const WARM_UP_WRITES = 30_000;
const MIXED_IN_FLIGHT = 64;

/** What a run of one size measures. */
interface Extent {
  readonly contenders: readonly ContenderName[];
  readonly warmUpSeconds: number;
  /** The duration of each sample. */
  readonly seconds: number;
  readonly samples: number;
}

/** Systems that acknowledge a write only when a majority has it. */
const REPLICATING: readonly ContenderName[] = [
  'holdfast',
  'redisWithWait',
  'holdfastOnDisk',
  'redisOnDisk',
  'etcd',
];

const SINGLE_EXTENTS: Readonly<Record<Size, Extent>> = {
  tiny: { contenders: REPLICATING, warmUpSeconds: 0.1, seconds: 0.1, samples: 1 },
  quick: { contenders: ['holdfast', 'redisWithWait'], warmUpSeconds: 2.5, seconds: 0.25, samples: 2 },
  default: { contenders: REPLICATING, warmUpSeconds: 4, seconds: 0.3, samples: 3 },
  full: { contenders: REPLICATING, warmUpSeconds: 12, seconds: 1, samples: 5 },
};

function singleWriteMeasurement(context: Context, { warmUpSeconds, seconds, samples }: Extent) {
  const addLatency = bars(context, {
    id: 'latency',
    title: 'Median latency of one write at a time',
    note: 'The occasional writes follow the first ones, before the warm-up. Redis has no follower: its client is remote in both rows.',
    quantity: latency('median latency'),
  });
  const addCosts = table(context, {
    id: 'cpu',
    title: 'CPU time of all processes for one write on the leader',
    columns: [
      ...['first writes', 'occasional writes', 'warm'].map((state) => cost(state, 'ms')),
      { name: 'writes of the warm-up', unit: '' },
    ],
  });
  return async (deployment: Deployment): Promise<void> => {
    const { leader, follower } = await deployment.places();
    const workload = await Workload.start(deployment, 'sets');
    const first = [await workload.run({ inFlight: 1, requests: FIRST_WRITES }, leader)];
    const occasional = await workload.repeat(samples, { perSecond: OCCASIONAL_PER_SECOND, seconds }, leader);
    const requests = WARM_UP_WRITES / deployment.site.names.length;
    const warmUp = await workload.run({ inFlight: WARM_UP_IN_FLIGHT, requests, seconds: warmUpSeconds });
    const warmUpWrites = warmUp.shares.reduce((sum, share) => sum + share.requests, 0);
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
    }
    addCosts(deployment.system, undefined, [...[first, occasional, warm].map(cpuPerRequestMs), warmUpWrites]);
  };
}

/** The latency of a replicated write. */
export const singleWrite: Question = {
  id: 'write-single',
  title: 'How long does a write take that a majority must have?',
  method:
    'One caller sets keys to values of 100 bytes, and waits for each reply. For Redis, a write is SET and WAIT 1 in ' +
    'one packet. The first writes are those of new processes.',
  seconds: { quick: 12, default: 46, full: 130 },
  async run(context) {
    const extent = SINGLE_EXTENTS[context.size];
    const measure = singleWriteMeasurement(context, extent);
    const turns = available(context, extent.contenders).map((contender) => ({ contender, measure }));
    await takeTurns(context, turns);
  },
};

const MIXED_EXTENTS: Readonly<Record<Size, Extent>> = {
  tiny: { contenders: USUAL, warmUpSeconds: 0.1, seconds: 0.1, samples: 1 },
  quick: { contenders: MAIN_PAIR, warmUpSeconds: 0.6, seconds: 0.4, samples: 1 },
  default: { contenders: USUAL, warmUpSeconds: 0.7, seconds: 0.4, samples: 2 },
  full: { contenders: USUAL, warmUpSeconds: 4, seconds: 1, samples: 3 },
};

/** The throughput of writes. */
export const manyWrites: Question = {
  id: 'write-mixed',
  title: 'How many writes per second can all processes make together?',
  method:
    `Each of three processes has ${MIXED_IN_FLIGHT} writes at a time. The mix has equal parts of SET, DEL, HINCRBY, ` +
    'ZINCRBY, LPUSH, LPOP, a transaction and a script, and the run checks its counters. Redis and Valkey do not wait ' +
    'for a replica here, and ioredis uses automatic pipelining.',
  seconds: { quick: 7, default: 23, full: 80 },
  async run(context) {
    const { contenders, warmUpSeconds, seconds, samples } = MIXED_EXTENTS[context.size];
    const quantity = rate('writes');
    const addTotal = bars(context, { id: 'total', title: 'Writes per second of all processes', quantity });
    const addSlowest = bars(context, {
      id: 'slowest',
      title: 'Writes per second of the slowest process',
      quantity,
    });
    const measure = async (deployment: Deployment): Promise<void> => {
      for (const [group, application] of [
        ['mixed writes', 'mixedWrites'],
        ['only SET', 'sets'],
      ] as const) {
        const workload = await Workload.start(deployment, application);
        await workload.run({ inFlight: MIXED_IN_FLIGHT, seconds: warmUpSeconds });
        const phases = await workload.repeat(samples, { inFlight: MIXED_IN_FLIGHT, seconds });
        await workload.check();
        addTotal(deployment.system, group, ...phases.map(totalRate));
        addSlowest(deployment.system, group, ...phases.map(slowestRate));
      }
    };
    const turns = available(context, contenders, true).map((contender) => ({
      contender,
      measure,
    }));
    await takeTurns(context, turns);
  },
};

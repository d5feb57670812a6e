/** The questions about whole applications in three processes. */
import type { Question } from '../../harness/question.ts';
import type { Size } from '../../harness/result.ts';
import { type ContenderName, MAIN_PAIR, SYNCED_PAIR, USUAL, USUAL_AND_VALKEY } from '../../systems/index.ts';
import { available, type Turn, takeTurns } from './contenders.ts';
import { ApplicationFigures, COMMON_METHOD, type Plan, type Subject } from './measure-application.ts';

/** The parameters for one run size. */
interface Extent extends Plan {
  readonly contenders: readonly ContenderName[];
  readonly rounds?: number;
}

const TINY: Extent = { contenders: USUAL_AND_VALKEY, seconds: 0.1, samples: 1 };

const EXTENTS: Readonly<Record<Size, Extent>> = {
  tiny: TINY,
  quick: { contenders: MAIN_PAIR, seconds: 0.5, samples: 1 },
  default: { contenders: USUAL, warmUpSeconds: 0.6, seconds: 0.4, samples: 2 },
  full: { contenders: USUAL_AND_VALKEY, warmUpSeconds: 4, seconds: 1, samples: 3, stepSeconds: 0.5 },
};

interface Definition extends Omit<Question, 'run'>, Subject {
  readonly needsDataTypes: boolean;
  readonly extents?: Readonly<Record<Size, Extent>>;
}

function define({
  id,
  title,
  method,
  seconds,
  needsDataTypes,
  extents = EXTENTS,
  ...subject
}: Definition): Question {
  return {
    id,
    title,
    method: `${method} ${COMMON_METHOD}`,
    seconds,
    async run(context) {
      const extent = extents[context.size];
      const figures = new ApplicationFigures(context, extent, `${subject.perSecond} requests/s`);
      const turns = available(context, extent.contenders, needsDataTypes).map(
        (contender): Turn => ({ contender, measure: (deployment) => figures.measure(deployment, subject) }),
      );
      await takeTurns(context, turns, extent.rounds);
    },
  };
}

const WITH_IOREDIS: readonly ContenderName[] = [...USUAL_AND_VALKEY, 'holdfastOnDiskThroughIoredis'];

/** The main benchmark for local reads on every peer. It runs longer than the other applications. */
export const typicalRequest = define({
  id: 'app-reads',
  title: 'How fast is a typical request in each process of my application?',
  method:
    'Each request makes three sequential reads from 20,000 keys, and one request in ten also writes. Values are 100 bytes, ' +
    'and a few hot keys get most of the traffic.',
  application: 'mostlyReads',
  perSecond: 170,
  needsDataTypes: false,
  seconds: { quick: 17, default: 67, full: 265 },
  extents: {
    tiny: { ...TINY, contenders: WITH_IOREDIS, stepSeconds: 0.1 },
    quick: { contenders: MAIN_PAIR, warmUpSeconds: 2, seconds: 0.6, samples: 2, stepSeconds: 0.25 },
    default: { contenders: USUAL, warmUpSeconds: 2, seconds: 0.6, samples: 3, stepSeconds: 0.35 },
    full: {
      contenders: WITH_IOREDIS,
      warmUpSeconds: 4,
      seconds: 1,
      samples: 3,
      stepSeconds: 0.5,
      rounds: 2,
    },
  },
});

const express = define({
  id: 'app-express',
  title: 'How fast is an Express server with sessions and a rate limit?',
  method:
    'Each HTTP request passes rate-limiter-flexible on ioredis, and express-session with connect-redis on node-redis. That ' +
    "makes a script, a GET and an EXPIRE; a user's first request stores the session instead. Three separate processes " +
    "generate the load and verify every response, and the run verifies the limiter's counts.",
  application: 'expressServer',
  perSecond: 35,
  needsDataTypes: true,
  seconds: { quick: 8, default: 29, full: 50 },
  extents: {
    tiny: { ...TINY, contenders: SYNCED_PAIR },
    quick: { ...EXTENTS.quick, contenders: SYNCED_PAIR },
    default: { contenders: SYNCED_PAIR, warmUpSeconds: 4, seconds: 1, samples: 3 },
    full: { contenders: SYNCED_PAIR, warmUpSeconds: 8, seconds: 1, samples: 5, stepSeconds: 0.5 },
  },
});

const cart = define({
  id: 'app-cart',
  title: 'How fast is a shop with carts and inventory?',
  method:
    '60% of requests view a product and a cart, 30% add to a cart, and 10% check out with a Lua script. Some products sell ' +
    'out. The run verifies that nothing is oversold and every item is accounted for.',
  application: 'cart',
  perSecond: 150,
  needsDataTypes: true,
  seconds: { quick: 7, default: 22, full: 100 },
});

const leaderboard = define({
  id: 'app-leaderboard',
  title: 'How fast is a leaderboard?',
  method:
    'The leaderboard is a sorted set of 20,000 players. One request in five adds points; the rest read the top ten and one ' +
    "player's rank. The run verifies the order of every list and the sum of all scores.",
  application: 'leaderboard',
  perSecond: 150,
  needsDataTypes: true,
  seconds: { quick: 7, default: 22, full: 100 },
});

const push = define({
  id: 'app-push',
  title: 'How quickly does a pub/sub message reach the other processes?',
  method:
    'Each request publishes a message, and every process subscribes. Latency is measured up to delivery. The run verifies ' +
    'that every process receives each message exactly once.',
  application: 'push',
  perSecond: 150,
  needsDataTypes: true,
  seconds: { quick: 7, default: 22, full: 100 },
});

const jobQueue = define({
  id: 'app-bullmq',
  title: 'How quickly does a BullMQ job start?',
  method:
    'Each request adds a job, and every process runs a worker. Latency is measured until a worker starts the job, and ' +
    'throughput counts completed jobs. The run verifies that each job runs exactly once.',
  application: 'jobQueue',
  perSecond: 50,
  needsDataTypes: true,
  seconds: { quick: 9, default: 27, full: 100 },
});

/** The other five applications. */
export const applications: readonly Question[] = [express, cart, leaderboard, push, jobQueue];

const MIXES: readonly Subject[] = [
  { group: 'A: 50% updates', application: 'ycsbA', perSecond: 150 },
  { group: 'B: 5% updates', application: 'ycsbB', perSecond: 150 },
  { group: 'C: read-only', application: 'ycsbC', perSecond: 150 },
  { group: 'D: read latest', application: 'ycsbD', perSecond: 150 },
  { group: 'E: short scans', application: 'ycsbE', perSecond: 50 },
  { group: 'F: read-modify-write', application: 'ycsbF', perSecond: 150 },
];

const MIX_EXTENTS: Readonly<Record<Size, Extent>> = {
  tiny: TINY,
  quick: { contenders: MAIN_PAIR, seconds: 0.2, samples: 1 },
  default: { contenders: USUAL, seconds: 0.3, samples: 1 },
  full: { contenders: USUAL_AND_VALKEY, seconds: 0.6, samples: 3 },
};

/** The YCSB workloads. */
export const ycsb: Question = {
  id: 'ycsb',
  title: 'How fast are the standard YCSB workloads?',
  method:
    'The workloads are modelled on YCSB A to F, with 10,000 records stored as 1,000-byte strings. For the scans in E, every ' +
    'system except etcd indexes the keys in a sorted set. All workloads run in the same processes, so only A has cold ' +
    `results. ${COMMON_METHOD}`,
  seconds: { quick: 11, default: 51, full: 210 },
  async run(context) {
    const extent = MIX_EXTENTS[context.size];
    const figures = new ApplicationFigures(context, extent, '150 requests/s (50 in workload E)');
    const contenders = available(context, extent.contenders);
    const turns = contenders.map(
      (contender): Turn => ({
        contender,
        async measure(deployment) {
          for (const [at, mix] of MIXES.entries()) await figures.measure(deployment, mix, at === 0);
        },
      }),
    );
    await takeTurns(context, turns);
  },
};

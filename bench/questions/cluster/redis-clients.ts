/** Benchmarks programs written for Redis: redis-benchmark against the RESP server, and BullMQ. */

import { toolOf } from '../../../test/support/redis.ts';
import { JOBS_AT_A_TIME } from '../../applications/queue.ts';
import type { Question } from '../../harness/question.ts';
import type { Size } from '../../harness/result.ts';
import type { Deployment } from '../../systems/deployment.ts';
import { type ContenderName, MAIN_PAIR, SYNCED_PAIR } from '../../systems/index.ts';
import { measureEach } from './contenders.ts';
import { bars, rate } from './figures.ts';

const KEYS = 10_000;
const PIPELINE = 16;
/** The request count for the calibration run, before multiplying by the pipeline depth. */
const ESTIMATE_REQUESTS = 2_000;

/** A test of redis-benchmark. `pipeline` is the number of requests that a connection sends at a time. */
interface PortTest {
  readonly test: 'get' | 'set';
  readonly pipeline: number;
}

/** The tests by their headings. */
const PORT_TESTS: Readonly<Record<string, PortTest>> = {
  [`GET, pipeline of ${PIPELINE}`]: { test: 'get', pipeline: PIPELINE },
  GET: { test: 'get', pipeline: 1 },
  [`SET, pipeline of ${PIPELINE}`]: { test: 'set', pipeline: PIPELINE },
};

const WITH_VALKEY: readonly ContenderName[] = [...MAIN_PAIR, 'valkey'];

const PORT_EXTENTS: Readonly<
  Record<Size, { contenders: readonly ContenderName[]; seconds: number; samples: number }>
> = {
  tiny: { contenders: WITH_VALKEY, seconds: 0.05, samples: 1 },
  quick: { contenders: MAIN_PAIR, seconds: 0.15, samples: 1 },
  default: { contenders: WITH_VALKEY, seconds: 0.3, samples: 3 },
  full: { contenders: WITH_VALKEY, seconds: 1, samples: 5 },
};

/** Runs redis-benchmark with its 50 connections against the server on `machine`. Returns the requests per second. */
async function benchmark(
  { site, servers }: Deployment,
  machine: string,
  { test, pipeline }: PortTest,
  requests: number,
) {
  const { host, port } = servers.address(machine);
  const args = [
    '-h',
    host,
    '-p',
    port,
    '-t',
    test,
    '-n',
    Math.ceil(requests),
    '-P',
    pipeline,
    '-r',
    KEYS,
    '-d',
    100,
  ];
  const output = await site.run(machine, [toolOf('benchmark') ?? '', ...args.map(String), '--csv']);
  const perSecond = Number(output.trim().split('\n').at(-1)?.split('","')[1]);
  if (!(perSecond > 0 && Number.isFinite(perSecond)))
    throw new Error(`redis-benchmark printed no rate: ${output}`);
  return perSecond;
}

/** RESP server throughput. */
export const port: Question = {
  id: 'port',
  title: 'How fast is the RESP server for clients in other languages?',
  method:
    'redis-benchmark runs with 50 connections, 10,000 keys and 100-byte values. Every holdfast peer serves up-to-date reads ' +
    'and accepts writes. A Redis replica does neither, so both the leader and the follower are compared with the Redis ' +
    'primary.',
  seconds: { quick: 7, default: 20, full: 80 },
  async run(context) {
    if (toolOf('benchmark') === undefined) {
      return context.missing('redis-benchmark', 'install it on the PATH (Debian: redis-tools)');
    }
    const { contenders, seconds, samples } = PORT_EXTENTS[context.size];
    const add = bars(context, {
      id: 'throughput',
      title: 'Throughput of one server',
      quantity: rate('requests'),
    });
    const measure = async (deployment: Deployment): Promise<void> => {
      const { leader, follower } = await deployment.places();
      const sample = async (machine: string, test: PortTest): Promise<number[]> => {
        // The first two runs calibrate and warm up. Each run is sized by the previous rate, because a cold rate is too low.
        const rates = [await benchmark(deployment, machine, test, ESTIMATE_REQUESTS * test.pipeline)];
        while (rates.length < 2 + samples) {
          const requests = Math.max((rates.at(-1) ?? 0) * seconds, ESTIMATE_REQUESTS);
          rates.push(await benchmark(deployment, machine, test, requests));
        }
        return rates.slice(-samples);
      };
      // Keys are picked at random, so it takes several writes per key to populate nearly all of them.
      await benchmark(deployment, leader, { test: 'set', pipeline: PIPELINE }, 5 * KEYS);
      for (const [heading, test] of Object.entries(PORT_TESTS)) {
        const onLeader = await sample(leader, test);
        const onFollower = deployment.contender.isEmbedded ? await sample(follower, test) : onLeader;
        add(deployment.system, `${heading}, leader`, ...onLeader);
        add(deployment.system, `${heading}, follower`, ...onFollower);
      }
    };
    await measureEach(context, contenders, { needs: { port: true }, measure });
  },
};

const QUEUE_EXTENTS: Readonly<
  Record<Size, { contenders: readonly ContenderName[]; jobs: number; samples: number }>
> = {
  tiny: { contenders: WITH_VALKEY, jobs: 100, samples: 1 },
  quick: { contenders: MAIN_PAIR, jobs: 1_000, samples: 1 },
  default: { contenders: MAIN_PAIR, jobs: 1_500, samples: 3 },
  full: { contenders: [...WITH_VALKEY, ...SYNCED_PAIR], jobs: 4_000, samples: 3 },
};

/** The throughput of BullMQ in one of the three processes. */
export const queueThroughput: Question = {
  id: 'bullmq-throughput',
  title: 'How many jobs per second does BullMQ add and process?',
  method:
    `One of three processes fills a queue with no-op jobs and then drains it, both at a concurrency of ${JOBS_AT_A_TIME}. ` +
    'The first pass is a warm-up. For Redis, the client connects to the primary in both the leader and follower rows.',
  seconds: { quick: 7, default: 17, full: 100 },
  async run(context) {
    const { contenders, jobs, samples } = QUEUE_EXTENTS[context.size];
    const title = `Jobs per second at concurrency ${JOBS_AT_A_TIME}`;
    const add = bars(context, { id: 'jobs', title, quantity: rate('jobs') });
    const measure = async (deployment: Deployment): Promise<void> => {
      for (const [place, machine] of Object.entries(await deployment.places())) {
        const pass = () => deployment.application(machine).call('fillAndEmptyQueue', jobs);
        await pass();
        for (let sample = 0; sample < samples; sample++) {
          const { added, processed } = await pass();
          add(deployment.system, `processed, ${place}`, processed);
          add(deployment.system, `added, ${place}`, added);
        }
      }
    };
    await measureEach(context, contenders, { measure });
  },
};

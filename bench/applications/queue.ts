/** A BullMQ job queue. The jobs are no-ops, so only queue overhead is measured. */
import { EventEmitter } from 'node:events';
import type { Client } from '../systems/clients/client.ts';
import { type Application, dataTypesOf, expectEqual } from './application.ts';
import { atFullSpeed, clockMs } from './load.ts';

/** The number of jobs that a worker runs at a time. */
export const JOBS_AT_A_TIME = 64;

/** The hash tag keeps the queue's keys in one slot, as BullMQ requires in Redis Cluster. */
const NAME = '{jobs}';
const JOB_OPTIONS = { removeOnComplete: true };

interface JobData {
  /** Unique among the jobs of all processes. */
  readonly number: number;
  readonly arrivalMs: number;
}

/** Returns the queue and a worker that has not been started. */
async function openQueue(
  client: Client,
  work: (data: JobData) => void,
  { name = NAME, concurrency = JOBS_AT_A_TIME } = {},
) {
  const { Queue, Worker } = await import('bullmq');
  const { queueConnection } = dataTypesOf(client);
  const queue = new Queue<JobData>(name, { connection: await queueConnection() });
  const options = { connection: await queueConnection(), concurrency, autorun: false };
  const worker = new Worker<JobData>(name, async ({ data }) => work(data), options);
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  return { queue, worker };
}

/** Each request adds a job, and each process has a worker. Each job must run exactly once. */
export const jobQueue: Application = {
  async start(client, { index, count }) {
    const tally = { due: 0, delivered: 0, dueNumbers: 0, deliveredNumbers: 0 };
    const deliveries: number[] = [];
    const { queue, worker } = await openQueue(client, ({ number, arrivalMs }) => {
      deliveries.push(clockMs() - arrivalMs);
      tally.deliveredNumbers += number;
    });
    worker.on('completed', () => tally.delivered++);
    void worker.run();
    const request = async (arrivalMs: number): Promise<void> => {
      const number = ++tally.due * count + index;
      tally.dueNumbers += number;
      await queue.add('job', { number, arrivalMs }, JOB_OPTIONS);
    };
    return { request, tally, deliveries };
  },
  async check(_, { due, delivered, dueNumbers, deliveredNumbers }) {
    expectEqual('the number of completed jobs', delivered, due);
    expectEqual('the sum of their numbers', deliveredNumbers, dueNumbers);
  },
};

/** The worker's concurrency in {@link awaitedJobs}. */
export const AWAITED_AT_A_TIME = 32;

/**
 * Each request adds a job and waits for its `completed` event. Only the worker's process gets that event, so each
 * process has its own queue.
 */
export const awaitedJobs: Application = {
  async start(client, { index }) {
    const tally = { added: 0, runs: 0 };
    const completions = new EventEmitter();
    const options = { name: `${NAME}${index}`, concurrency: AWAITED_AT_A_TIME };
    const { queue, worker } = await openQueue(client, () => void tally.runs++, options);
    void worker.on('completed', ({ data }) => completions.emit(`${data.number}`)).run();
    const request = async (arrivalMs: number): Promise<void> => {
      const number = tally.added++;
      const completed = new Promise((resolve) => completions.once(`${number}`, resolve));
      await queue.add('job', { number, arrivalMs }, JOB_OPTIONS);
      await completed;
    };
    return { request, tally };
  },
  check: async (_, { added, runs }) => expectEqual('the number of jobs that ran', runs, added),
};

/** Jobs per second. */
export interface QueueRates {
  readonly added: number;
  readonly processed: number;
}

/** Fills the queue with `jobs` jobs, and then empties it. No other process may have a worker. */
export async function fillAndEmpty(client: Client, jobs: number): Promise<QueueRates> {
  const seen = new Set<number>();
  const { queue, worker } = await openQueue(client, ({ number }) => seen.add(number));
  let [added, completed] = [0, 0];
  const add = async (arrivalMs: number) =>
    void (await queue.add('job', { number: added++, arrivalMs }, JOB_OPTIONS));
  const startMs = clockMs();
  await atFullSpeed({ inFlight: JOBS_AT_A_TIME, requests: jobs }, add);
  const filledMs = clockMs();
  await new Promise<void>((resolve, reject) => {
    worker.on('error', reject).on('completed', () => ++completed === jobs && resolve());
    worker.run().catch(reject);
  });
  const emptiedMs = clockMs();
  expectEqual('the number of distinct jobs that ran', seen.size, jobs);
  expectEqual('the number of waiting jobs', await queue.count(), 0);
  await worker.close();
  await queue.close();
  return { added: (1_000 * jobs) / (filledMs - startMs), processed: (1_000 * jobs) / (emptiedMs - filledMs) };
}

/** Orders, and the queue that numbers their invoices. Each process has a worker, and any worker can take any job. */
import { Queue, Worker } from 'bullmq';
import { redisOptions } from 'holdfast/ioredis';

const CENTS = new Map([
  ['tea', 450],
  ['teapot', 2_900],
]);
const COUNT_MAX = 1_000;
const JOB_OPTIONS = { attempts: 10, backoff: { type: 'exponential', delay: 500 }, removeOnComplete: true };

const keyOf = (customer, id) => `order:${customer}:${id}`;

/** Returns the price of items such as `{ tea: 2 }` in cents, or `undefined` if they are invalid. */
export function totalOf(items) {
  const lines = Object.entries(items ?? {});
  const isValid = ([name, count]) =>
    CENTS.has(name) && Number.isInteger(count) && count > 0 && count <= COUNT_MAX;
  if (lines.length === 0 || !lines.every(isValid)) return undefined;
  return lines.reduce((sum, [name, count]) => sum + CENTS.get(name) * count, 0);
}

/**
 * Assigns the next invoice number to an order. This must be idempotent, because BullMQ reruns a job whose
 * process was killed. The transaction prevents gaps and duplicates in the numbering.
 */
export function issueInvoice(store, key) {
  return store.transaction(async (tx) => {
    const [invoice, last] = await Promise.all([tx.hget(key, 'invoice'), tx.get('last-invoice')]);
    if (invoice !== null) return;
    tx.set('last-invoice', Number(last) + 1);
    tx.hset(key, 'invoice', Number(last) + 1);
  });
}

/** Starts the worker of this process. */
export async function startOrders(store) {
  const connection = redisOptions(store);
  const queue = new Queue('invoices', { connection, defaultJobOptions: JOB_OPTIONS });
  const worker = new Worker('invoices', ({ data }) => issueInvoice(store, data.key), { connection });
  for (const emitter of [queue, worker]) emitter.on('error', console.error);
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

  async function find(customer, id) {
    const { content, invoice } = await store.hgetall(keyOf(customer, id));
    if (content === undefined) return undefined;
    return { ...JSON.parse(content), invoice: invoice === undefined ? null : Number(invoice) };
  }

  return {
    find,
    /** Stores an order unless it exists, and returns the stored one. */
    async place(customer, id, order) {
      const key = keyOf(customer, id);
      await store.hsetnx(key, 'content', JSON.stringify(order));
      // Enqueue on retries too, because the first attempt may have failed before reaching this line.
      await queue.add('invoice', { key });
      return find(customer, id);
    },
    /** Waits for the active job to finish. Other processes pick up the queued jobs. */
    async close() {
      await worker.close();
      await queue.close();
    },
  };
}

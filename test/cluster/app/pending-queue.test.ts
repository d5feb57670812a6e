import { expect, test } from 'vitest';
import { PendingQueue } from '../../../src/cluster/app/pending-queue.ts';

test('old items do not keep the slots of the items that have come and gone since', () => {
  const queue = new PendingQueue<string>();
  for (const id of [1, 2]) queue.add(id, `old ${id}`);
  const lastId = 20_000_000;
  const before = process.memoryUsage().heapUsed;
  for (let id = 3; id < lastId; id++) {
    queue.add(id, 'brief');
    queue.take(id);
  }
  // Each slot would take 8 bytes.
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(4 * lastId);
  queue.add(lastId, 'new');
  expect([queue.take(1), queue.take(1), queue.size]).toEqual(['old 1', undefined, 2]);
  expect([queue.takeAll(), queue.get(2)]).toEqual([['old 2', 'new'], undefined]);
}, 60_000);

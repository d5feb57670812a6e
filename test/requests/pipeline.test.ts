/** Which step a pipeline takes, depending on its commands and on the pending requests of its connection. */

import { expect, test } from 'vitest';
import { RequestOrder } from '../../src/requests/order.ts';
import { startPipeline } from '../../src/requests/pipeline.ts';
import { encodeCommands } from '../../src/resp/codec/request-encoder.ts';
import { HeldLog } from './held-log.ts';

const CLIENT = { database: 0, protocol: 2, label: '', needsLeader: false, isServed: () => true } as const;

function connection() {
  const log = new HeldLog();
  const order = new RequestOrder(log.path, { ordersShards: true, writtenShards: new Set() });
  const send = (text: string) =>
    startPipeline(order, encodeCommands(text.split('; ').map((line) => line.split(' '))), 0, CLIENT);
  return { log, order, send };
}

test('reads share a barrier, and a write behind them waits', async () => {
  const { log, send } = connection();
  const reads = send('GET a; EXISTS b');
  expect(send('SET a 1')).toMatchObject({ count: 0, replies: undefined });
  await log.answer();
  expect(await reads?.replies).toEqual(['$-1\r\n:0\r\n']);
  expect(send('SET a 1')?.count).toBe(1);
  expect(log.started).toEqual(['barrier', 'batch of 1']);
});

test('without a commit page, reads that are ahead of a write share its log entry, instead of delaying it by a barrier', () => {
  const { log, send } = connection();
  expect(send('GET a; SET a 1; GET a')?.count).toBe(3);
  expect(log.started).toEqual(['batch of 3']);
});

test('reads that are ahead of an announced write use the log', () => {
  const { log, order, send } = connection();
  order.hasAnnouncedWrites = true;
  send('GET a; GET b');
  expect(log.started).toEqual(['batch of 2']);
});

test('under a lease, the reads of a later turn wait for a pending write, unless a write follows them', async () => {
  const { log, send } = connection();
  log.isLeased = true;
  send('SET a 1');
  await Promise.resolve();
  expect(send('GET a')?.replies).toBeUndefined();
  expect(send('GET a; SET a 2')?.count).toBe(2);
  expect(log.started).toEqual(['batch of 1', 'batch of 2']);
});

test('on a full disk, the dispatcher takes each request, so that only the writes fail', () => {
  const { log, send } = connection();
  log.isOutOfSpace = true;
  expect(send('GET a; SET a 1')).toBeUndefined();
});

test.each(['HOLDFAST.WATCH 1 a', 'BLPOP a 0', 'EVAL return 0', 'OBJECT ENCODING a', 'PING'])(
  'a pipeline ends before %s',
  (command) => {
    expect(connection().send(`SET a 1; ${command}; SET a 2`)?.count).toBe(1);
  },
);

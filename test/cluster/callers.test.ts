/** Two threads share a session: random requests, withdrawals, timeouts and repeated outcomes. */
import { expect, test } from 'vitest';
import { decodeText, ShardClient } from '../../src/cluster/app/client.js';
import { type Caller, Callers, isShardReply } from '../../src/cluster/callers.js';
import { decodeOutcomes } from '../../src/cluster/entry-payload.js';
import type { ToShard } from '../../src/cluster/protocol.js';
import { Attempt } from '../../src/commands/executor.js';
import { SeededRandom } from '../support/random.js';

/** The outcome of the request `id`, with its id as the reply. */
function outcome(id: number): Buffer {
  const reply = Buffer.from(`:${id}\r\n`);
  const header = Buffer.alloc(13);
  header.writeUInt32LE(id, 1);
  header.writeUInt32LE(reply.length, 9);
  return Buffer.concat([header, reply]);
}

test.each([1, 2, 3])('each request receives its own outcome: seed %i', async (seed) => {
  const random = new SeededRandom(seed);
  const callers = new Callers(0);
  const abandon = (firstId: number, code: 'TIMEOUT' | 'WITHDRAWN') =>
    callers.deliver({
      type: 'abandoned',
      shard: 0,
      abandoned: [{ firstId, count: 1, code, mayTakeEffect: false }],
    });
  const clients = [0, 1].map(() => {
    const caller: Caller = (message) => isShardReply(message) && client.receive(message);
    const client: ShardClient = new ShardClient(0, (sent) => {
      const [message] = callers.accept(caller, sent);
      if (message?.type === 'withdraw') for (const id of message.ids) abandon(id, 'WITHDRAWN');
    });
    return client;
  });
  const replies: Promise<unknown>[] = [];
  const expected: (number | string)[] = [];
  let settled = 0;
  const apply = (): void => {
    const first = Math.max(1, settled - random.pick([-1, 0, 5]));
    settled = replies.length;
    const outcomes = Array.from({ length: settled - first + 1 }, (_, i) => outcome(first + i));
    const bytes = Buffer.concat(outcomes);
    callers.deliver({ type: 'outcomes', shard: 0, base: 0, outcomes: bytes }, decodeOutcomes(bytes));
  };
  for (let id = 1; id <= 500; id++) {
    const attempt = new Attempt();
    replies.push(
      random
        .pick(clients)
        .request(['PING'], decodeText, attempt)
        .catch(({ code }) => code),
    );
    const step = random.pick(['wait', 'wait', 'wait', 'withdraw', 'expire', 'apply']);
    if (step === 'withdraw') attempt.withdraw();
    expected.push(step === 'withdraw' ? 'WITHDRAWN' : id);
    await new Promise(setImmediate);
    if (step === 'apply') apply();
    if (step !== 'expire') continue;
    if (expected[settled] !== 'WITHDRAWN') expected[settled] = 'TIMEOUT';
    abandon(++settled, 'TIMEOUT');
  }
  apply();
  expect(await Promise.all(replies)).toEqual(expected);
});

test('no request of another caller comes between the parts of a long request', async () => {
  const callers = new Callers(0);
  const parts: ToShard[] = [];
  void new ShardClient(0, (part) => parts.push(part)).request(['SET', 'k', 'x'.repeat(300_000)], decodeText);
  const [application, port] = [() => {}, () => {}];
  const short: ToShard = { type: 'requests', shard: 0, count: 1, requests: new Uint8Array() };
  const accepted = parts.flatMap((part) => [
    ...callers.accept(port, short),
    ...callers.accept(application, part),
  ]);
  expect(accepted.map((message) => parts.indexOf(message))).toEqual([-1, -1, -1, 0, 1, 2]);
});

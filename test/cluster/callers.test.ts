/** How requests get from the calling threads to the log, and how each thread gets its own replies. */
import { expect, test } from 'vitest';
import type { Caller } from '../../src/cluster/callers.ts';
import { loggedRequestsOf, RequestWriter } from '../../src/cluster/entry-payload.ts';
import { PartialModeClient } from '../../src/cluster/partial/app/forwarding.ts';
import { PartialModeCallers } from '../../src/cluster/partial/worker/partial-callers.ts';
import { CallerId, type ToShard } from '../../src/cluster/protocol.ts';
import { Attempt } from '../../src/commands/executor.ts';
import { decodeText } from '../../src/requests/reply-format.ts';
import { decodeBatch, encodeOutcome, encodePayload } from '../support/payloads.ts';
import { SeededRandom } from '../support/random.ts';
import { TestPeer, TIMEOUT_MS, timeAt } from './test-peer.ts';

test.each([1, 2, 3])('each request receives its own outcome: seed %i', async (seed) => {
  const random = new SeededRandom(seed);
  const peer = await TestPeer.follower();
  const replies: Promise<unknown>[] = [];
  const expected: string[] = [];
  const deadlines: number[] = [];
  let settled = 0;
  /** Requests can be withdrawn until they leave, so the leader is connected only here. It may append them twice. */
  const apply = (): void => {
    const before = peer.proposals().length;
    for (const isConnected of [true, false]) {
      peer.network.isConnected = isConnected;
      peer.heartbeat();
    }
    const payload = encodePayload(1, timeAt(), [0, 0], peer.proposals().slice(before).flat());
    peer.message(peer.appendOf(...random.pick([[payload], [payload, payload]])));
    settled = replies.length;
  };
  apply();
  for (let id = 1; id <= 500; id++) {
    const attempt = new Attempt();
    const client = peer.client(random.pick(Object.values(CallerId)));
    replies.push(client.request(['ECHO', id], decodeText, attempt).catch(({ code }) => code));
    deadlines.push(++peer.clock.nowMs + TIMEOUT_MS);
    const step = random.pick(['wait', 'wait', 'wait', 'withdraw', 'expire', 'apply']);
    if (step === 'withdraw') attempt.withdraw();
    expected.push(step === 'withdraw' ? 'WITHDRAWN' : String(id));
    await peer.turn();
    if (step === 'apply') apply();
    if (step !== 'expire') continue;
    if (expected[settled] !== 'WITHDRAWN') expected[settled] = 'TIMEOUT';
    peer.log.native.expire(deadlines[settled++] ?? 0, true);
    peer.driver.flush();
  }
  apply();
  expect(await Promise.all(replies)).toEqual(expected);
  const sessions = peer
    .proposals()
    .flat()
    .map((run) => decodeBatch(run).session);
  expect(new Set(sessions.filter((session) => session !== 0)).size).toBe(1);
});

test('each read at the leader receives its own outcome (H2)', async () => {
  const random = new SeededRandom(1);
  const callers = new PartialModeCallers(expect.unreachable as () => void, expect.unreachable as () => void);
  const clients = Object.values(CallerId).map((id) => {
    const caller: Caller = (message) => client.receive(message);
    const post = (message: ToShard) => callers.accept(caller, message);
    const client: PartialModeClient = new PartialModeClient(0, {
      caller: id,
      post,
      submit: () => {},
      waitAsLeaseholder: () => {},
      deferWake: () => {},
      giveUp: () => {},
      awaitsIntent: () => false,
      after: () => {},
      now: () => 0,
      defer: (work) => work(),
    });
    return client.reads;
  });
  const replies: Promise<unknown>[] = [];
  const expected: (number | string)[] = [];
  for (let id = 1, settled = 0; id <= 500; id++) {
    replies.push(
      random
        .pick(clients)
        .request(['PING'], decodeText)
        .catch(({ code }) => code),
    );
    expected.push(id);
    await undefined;
    const step = random.pick(['wait', 'wait', 'wait', 'expire', 'reply']);
    if (id === 500 || step === 'reply') {
      const first = Math.max(1, settled - random.pick([-1, 0, 5]));
      const outcomes = Buffer.concat(
        expected.slice(first - 1).map((_, at) => encodeOutcome('reply', first + at)),
      );
      callers.post({ type: 'outcomes', shard: 0, base: 0, outcomes });
      settled = id;
    } else if (step === 'expire') {
      expected[settled++] = 'TIMEOUT';
      const abandoned = [{ firstId: settled, count: 1, code: 'TIMEOUT', mayTakeEffect: false } as const];
      callers.post({ type: 'abandoned', shard: 0, abandoned });
    }
  }
  expect(await Promise.all(replies)).toEqual(expected);
});

test('other callers cannot interleave requests between the parts of a long request', async () => {
  const peer = await TestPeer.follower();
  const [application, port] = peer.mailboxes;
  const submit = application.submit.bind(application);
  const short = new RequestWriter();
  short.write(['PING']);
  let id = 0;
  application.submit = (...part) => {
    port.submit(0, ++id, short, false);
    submit(...part);
  };
  await peer.submit(['APPEND', 'k', 'x'.repeat(300_000)]);
  const runs = peer.proposals().flat();
  const requests = runs.map(decodeBatch).flatMap(({ session, names }) => (session === 0 ? [] : names));
  expect(requests.map((words) => words.split(' ')[0])).toEqual([
    ...Array(3).fill('PING'),
    ...Array(3).fill('HOLDFAST.PART'),
  ]);
  peer.message(peer.appendOf(encodePayload(1, timeAt(), [0, 0], runs)));
  await peer.turn();
  expect(peer.replies).toEqual([300_000]);
});

/** Returns the number of requests in each entry after the first one of the term. */
const requestCounts = ({ log }: TestPeer): number[] =>
  Array.from({ length: log.lastIndex - 1 }, (_, at) => loggedRequestsOf(log.entry(at + 2).data).length);

test('a lone request wakes the worker immediately, and later callbacks share one wake-up and one entry', async () => {
  const peer = await TestPeer.leader();
  for (let callback = 0; callback < 10; callback++) {
    void peer.client().request(['INCR', 'n'], decodeText);
    // Node.js runs the microtasks after each callback.
    await undefined;
    expect([peer.mailboxes[0].wakeUps, requestCounts(peer)]).toEqual([1, [1]]);
  }
  await peer.turn();
  expect([peer.mailboxes[0].wakeUps, requestCounts(peer)]).toEqual([2, [1, 9]]);
});

test('callers that were woken together share their next entry, even if they never yield to the event loop', async () => {
  const peer = await TestPeer.leader({ voters: 1 });
  const write = async (wrappers: number): Promise<unknown> =>
    wrappers === 0 ? await peer.client().request(['INCR', 'n'], decodeText) : await write(wrappers - 1);
  for (const wrappers of [0, 2, 5]) void write(wrappers).then(() => write(wrappers));
  await peer.turn();
  // A loop of reads from memory never lets the turn end, so the worker advances only for a frame or a timer.
  for (let microtasks = 0; microtasks < 100; microtasks++) await undefined;
  peer.worker.logDriver.advance();
  expect(requestCounts(peer)).toEqual([3, 3]);
});

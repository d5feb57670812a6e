/** The order of blocked clients if attempts take time, as with a log. Here the test controls their duration. */
import { setTimeout as sleep } from 'node:timers/promises';
import { HoldfastError } from 'holdfast';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { requestOf } from '../../../dist/commands/client-api.js';
import type { Attempt, AttemptRunner, Request } from '../../../dist/commands/executor.js';
import { valueRunner } from '../../../dist/commands/executor.js';
import { type Argument, native, type ReplyValue } from '../../../dist/native/addon.js';
import { BlockedClients } from '../../../dist/requests/blocking/blocked-clients.js';

/** An attempt on its way to the log and back. */
interface Sent {
  readonly attempt: Attempt | undefined;
  /** It has its place in the log. */
  execute(): void;
  /** Resolves the attempt with its reply, or with `answer`. */
  arrive(answer?: ReplyValue): void;
  fail(error: HoldfastError): void;
}

/** A reply that is one, where replies are bytes. */
const REFUSAL = 'refused';

class SlowLog {
  readonly id = native.keyspaceCreate();
  readonly handle = native.attach([this.id], 'plain', false);
  readonly blockedClients = new BlockedClients();
  readonly sent: Sent[] = [];
  readonly #runner: AttemptRunner<ReplyValue> = {
    ...valueRunner(this.handle, false, (request) => this.#send(request)),
    valueOf: (reply) => {
      if (reply === REFUSAL) throw new HoldfastError('WRONGTYPE', 'no list');
      return reply;
    },
  };

  wait(argv: readonly Argument[], signal?: AbortSignal, timeoutMs?: number): Promise<ReplyValue> {
    return this.blockedClients.wait(requestOf(argv), this.#runner, { signal, timeoutMs });
  }

  call(...argv: Argument[]): void {
    this.handle.call(...argv);
  }

  /** Returns the attempts that were sent since the last call. */
  async next(): Promise<Sent[]> {
    await sleep(20);
    return this.sent.splice(0);
  }

  close(): void {
    this.blockedClients.refuse(new HoldfastError('CLOSED', 'the test is over'));
    this.handle.release();
    native.keyspaceClose(this.id);
  }

  #send({ argv, attempt }: Request): Promise<ReplyValue> {
    return new Promise((resolve, reject) => {
      let reply: ReplyValue = null;
      const execute = (): void => {
        reply = this.handle.call(argv) ?? null;
      };
      this.sent.push({ attempt, execute, arrive: (answer = reply) => resolve(answer), fail: reject });
    });
  }
}

const BLPOP = ['BLPOP', 'q', 0] as const;
const WITHDRAWN = new HoldfastError('WITHDRAWN', 'the caller cancelled the request');

describe('clients with the same request', () => {
  let log: SlowLog;
  beforeEach(() => {
    log = new SlowLog();
  });
  afterEach(() => log.close());

  /** Waiters in line, each with an attempt on its way for one of the elements that there were. */
  async function trying(requests: readonly (readonly Argument[])[], signals: readonly AbortSignal[] = []) {
    const waits = requests.map((argv, i) => log.wait(argv, signals[i]));
    for (const wait of waits) wait.catch(() => {});
    for (const first of await log.next()) first.arrive();
    log.call('RPUSH', 'q', ...requests.map((_, i) => `gone ${i}`));
    const sent = await log.next();
    log.call('DEL', 'q');
    return { waits, sent };
  }

  test('the first client receives an element that is pushed between two attempts', async () => {
    const { waits, sent } = await trying([1, 2, 3].map((timeout) => ['BLPOP', 'q', timeout]));
    expect(sent).toHaveLength(3);
    sent[0]?.execute();
    log.call('RPUSH', 'q', 'a', 'b');
    sent[1]?.execute();
    sent[2]?.execute();
    for (const attempt of sent) attempt.arrive();
    expect(await Promise.all(waits.slice(0, 2))).toEqual([
      ['q', 'a'],
      ['q', 'b'],
    ]);
    log.call('RPUSH', 'q', 'c');
    const [last, ...more] = await log.next();
    expect(more).toEqual([]);
    last?.execute();
    last?.arrive();
    expect(await waits[2]).toEqual(['q', 'c']);
    expect(native.waiterCount(log.id)).toBe(0);
  });

  test('a client that receives the element of another one passes on its attempt', async () => {
    const { waits, sent } = await trying([BLPOP, BLPOP]);
    sent[0]?.execute();
    log.call('RPUSH', 'q', 'a', 'b');
    sent[0]?.arrive();
    const [again] = await log.next();
    sent[1]?.execute();
    again?.execute();
    sent[1]?.arrive();
    expect(await waits[0]).toEqual(['q', 'a']);
    expect(await log.next()).toEqual([]);
    again?.arrive();
    expect(await waits[1]).toEqual(['q', 'b']);
  });

  test('a client that has to stop still receives its element, and its withdrawn attempt does not affect others', async () => {
    const stops = new AbortController();
    const { waits, sent } = await trying([BLPOP, BLPOP], [stops.signal]);
    sent[0]?.execute();
    log.call('RPUSH', 'q', 'a', 'b');
    sent[0]?.arrive();
    const [again] = await log.next();
    let withdrawn = 0;
    if (again?.attempt !== undefined) again.attempt.withdraw = () => withdrawn++;
    stops.abort();
    expect(withdrawn).toBe(1);
    sent[1]?.execute();
    sent[1]?.arrive();
    expect(await waits[0]).toEqual(['q', 'a']);
    again?.fail(WITHDRAWN);
    const [last] = await log.next();
    last?.execute();
    last?.arrive();
    expect(await waits[1]).toEqual(['q', 'b']);
  });

  test('a client that has to stop does so if its element went to the first one', async () => {
    const stops = new AbortController();
    const kept = new AbortController();
    const { waits, sent } = await trying([BLPOP, BLPOP], [kept.signal, stops.signal]);
    sent[0]?.execute();
    log.call('RPUSH', 'q', 'a');
    stops.abort('enough');
    sent[1]?.execute();
    sent[0]?.arrive();
    sent[1]?.arrive();
    expect(await waits[0]).toEqual(['q', 'a']);
    await expect(waits[1]).rejects.toBe('enough');
    expect(native.waiterCount(log.id)).toBe(0);
  });

  test('an attempt is withdrawn if it is passed to a client that has to stop', async () => {
    const stops = new AbortController();
    const kept = new AbortController();
    const { waits, sent } = await trying([BLPOP, BLPOP], [kept.signal, stops.signal]);
    sent[0]?.execute();
    log.call('RPUSH', 'q', 'a', 'b');
    sent[0]?.arrive();
    const [again] = await log.next();
    if (again?.attempt !== undefined) again.attempt.withdraw = () => again.fail(WITHDRAWN);
    stops.abort('enough');
    sent[1]?.execute();
    sent[1]?.arrive();
    expect(await waits[0]).toEqual(['q', 'a']);
    await expect(waits[1]).rejects.toBe('enough');
    expect(log.handle.call('LRANGE', 'q', 0, -1)).toEqual(['b']);
  });

  test('an error goes to the client that sent the attempt', async () => {
    const { waits, sent } = await trying([BLPOP, BLPOP, BLPOP]);
    sent[0]?.arrive();
    const refusal = new HoldfastError('TIMEOUT', 'no answer');
    sent[1]?.fail(refusal);
    await expect(waits[1]).rejects.toBe(refusal);
    sent[2]?.arrive(REFUSAL);
    expect(await waits[2]).toBe(REFUSAL);
    log.call('RPUSH', 'q', 'a');
    const [last] = await log.next();
    last?.execute();
    last?.arrive();
    expect(await waits[0]).toEqual(['q', 'a']);
  });
});

test('clients with different requests make their attempts together, in order of arrival', async () => {
  const log = new SlowLog();
  const requests = [
    ['BLPOP', 'q', 0],
    ['BRPOP', 'q', 0],
    ['BLMOVE', 'q', 'é', 'LEFT', 'LEFT', 0],
    ['BLMOVE', 'q', Buffer.from('é'), 'LEFT', 'LEFT', 0],
    ['BLMPOP', 0, 1, 'q', 'LEFT', 'COUNT', 1],
    ['BLMPOP', 0, 1, 'q', 'LEFT', 'COUNT', 2],
    ['BLMPOP', 1, 1, 'q', 'LEFT', 'COUNT', 2],
  ];
  const waits = requests.map((argv) => log.wait(argv));
  for (const first of await log.next()) first.arrive();
  log.call('RPUSH', 'q', ...'abcdefghi');
  const together: number[] = [];
  for (let served = 0; served < requests.length; served += together.at(-1) ?? 1) {
    const sent = await log.next();
    together.push(sent.length);
    for (const attempt of sent) attempt.execute();
    for (const attempt of sent) attempt.arrive();
  }
  expect(together).toEqual([requests.length]);
  expect(await Promise.all(waits)).toEqual([
    ['q', 'a'],
    ['q', 'i'],
    'b',
    'c',
    ['q', ['d']],
    ['q', ['e', 'f']],
    ['q', ['g', 'h']],
  ]);
  log.close();
});

test('a timeout does not withdraw an attempt that waits for a leader', async () => {
  const log = new SlowLog();
  onTestFinished(() => log.close());
  const popped = log.wait(BLPOP, undefined, 1);
  const [first] = log.sent;
  if (first?.attempt !== undefined) first.attempt.withdraw = () => first.fail(WITHDRAWN);
  await log.next();
  log.call('RPUSH', 'q', 'a');
  first?.execute();
  first?.arrive();
  expect(await popped).toEqual(['q', 'a']);
});

test('a client that was never first in line makes an attempt at its timeout', async () => {
  const log = new SlowLog();
  onTestFinished(() => log.close());
  log.wait(BLPOP).catch(() => {});
  const popped = log.wait(['BRPOP', 'q', 0], undefined, 1);
  const [first, last] = await log.next();
  log.call('RPUSH', 'q', 'a', 'b');
  for (const attempt of [first, last]) attempt?.execute();
  for (const attempt of [first, last]) attempt?.arrive();
  expect(await popped).toEqual(['q', 'b']);
});

test('a read returns the existing entries, even if its first attempt outlasts the timeout', async () => {
  const log = new SlowLog();
  onTestFinished(() => log.close());
  log.call('XADD', 's', '1-1', 'f', 'v');
  const read = log.wait(['XREAD', 'BLOCK', 1, 'STREAMS', 's', 0], undefined, 1);
  const [first] = await log.next();
  first?.execute();
  first?.arrive();
  expect(await read).toEqual([['s', [['1-1', ['f', 'v']]]]]);
});

describe('consumers of a group', () => {
  /** Blocks 100 consumers. `drain` runs their attempts until `expected` consumers are served, and counts the attempts. */
  async function blocked(group: Argument) {
    const log = new SlowLog();
    onTestFinished(() => log.close());
    log.call('XGROUP', 'CREATE', 's', group, '$', 'MKSTREAM');
    const served: number[] = [];
    for (let i = 0; i < 100; i++) {
      const wait = log.wait(['XREADGROUP', 'GROUP', group, i, 'COUNT', 1, 'BLOCK', 0, 'STREAMS', 's', '>']);
      wait.then(() => served.push(i)).catch(() => {});
    }
    const drain = async (expected: number): Promise<number> => {
      for (let attempts = 0; ;) {
        const sent = await log.next();
        if (sent.length === 0 && served.length >= expected) return attempts;
        attempts += sent.length;
        for (const attempt of sent) attempt.execute();
        for (const attempt of sent) attempt.arrive();
      }
    };
    await drain(0);
    return { log, served, drain };
  }

  test.each(['grüppe', Buffer.from([0xff]), 7])(
    'log one attempt for each entry, in order of arrival (%#)',
    async (group) => {
      const { log, served, drain } = await blocked(group);
      log.call('XADD', 's', '*', 'f', 'v');
      expect(await drain(1)).toBe(1);
      // More entries than there can be attempts in flight.
      for (let i = 0; i < 80; i++) log.call('XADD', 's', '*', 'f', 'v');
      expect(await drain(81)).toBe(80);
      expect(served).toEqual([...Array(81).keys()]);
    },
  );
});

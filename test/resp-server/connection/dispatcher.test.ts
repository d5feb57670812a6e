/** How a connection's requests are routed while earlier ones are in flight, and what failures look like to a client. */

import { describe, expect, test } from 'vitest';
import { HoldfastError } from '../../../src/base/errors.ts';
import { BlockedClients } from '../../../src/commands/blocking/blocked-clients.ts';
import type { EncodedExecutor, ReadStrategy, Request } from '../../../src/commands/executor.ts';
import { type Encoded, native } from '../../../src/native/addon.ts';
import { failure, thrownBy } from '../../../src/resp/codec/encode.ts';
import { decodeReply } from '../../../src/resp/codec/reply.ts';
import { Client, type StoreServices } from '../../../src/resp-server/client.ts';
import { ClientLimits } from '../../../src/resp-server/client-limits.ts';
import { sharedClientSettings } from '../../../src/resp-server/client-settings.ts';
import type { Dispatched } from '../../../src/resp-server/command.ts';
import { Dispatcher } from '../../../src/resp-server/connection/dispatcher.ts';
import { FULL_COPIES } from '../../../src/resp-server/endpoint/full-copies.ts';
import { ReplicaOfSettings } from '../../../src/resp-server/replicaof-settings.ts';
import { SharedCounters } from '../../../src/resp-server/shared/shared-counters.ts';
import { Users } from '../../../src/resp-server/users/users.ts';
import { ERROR_CODES } from '../../support/error-codes.ts';

/** Records requests with their strategies, and replies when the test requests it. */
class HeldExecutor implements EncodedExecutor {
  readonly started: string[] = [];
  readonly blockedClients = new BlockedClients();
  readonly handle = native.attach([native.keyspaceCreate()], 'plain', false);
  readonly #waiting: ((reply: Encoded) => void)[] = [];
  /** Whether reads are answered at once. */
  leased = false;

  execute({ argv, command }: Request, _: 2 | 3, way: ReadStrategy): Encoded | Promise<Encoded> {
    return this.#start(argv.join(' '), command.write, way);
  }

  transaction(requests: readonly Request[], _: 2 | 3, way: ReadStrategy): Encoded | Promise<Encoded> {
    const writes = requests.some(({ command }) => command.write);
    return this.#start(`transaction of ${requests.length}`, writes, way);
  }

  #start(what: string, writes: boolean, way: ReadStrategy): Encoded | Promise<Encoded> {
    this.started.push(`${what}: ${writes ? 'write' : way}`);
    if (this.leased && !writes && way === 'quickest') return '+at once\r\n';
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Completes all pending requests in order. */
  async answer(): Promise<void> {
    for (const resolve of this.#waiting.splice(0)) resolve('+later\r\n');
    await new Promise(setImmediate);
  }
}

function connection() {
  const executor = new HeldExecutor();
  const client = new Client(1, '', '', 0);
  const around = {
    executor,
    nowMs: () => 0,
    status: () => Promise.reject(new HoldfastError('CLOSED', 'the store is closed')),
    store: {} as StoreServices,
    distribution: FULL_COPIES,
    users: new Users(),
    counters: new SharedCounters(),
    clientSettings: sharedClientSettings(),
    keyspaces: [],
    replicaOf: new ReplicaOfSettings(),
    clients: new Map(),
    settings: new Map(),
    port: 0,
    startedAtMs: 0,
  };
  const dispatcher = new Dispatcher(executor, client, { ...around, clientLimits: new ClientLimits(around) });
  const ask = (line: string): Dispatched =>
    dispatcher.dispatch(line.split(' ').map((argument) => Buffer.from(argument)));
  return { executor, client, dispatcher, ask };
}

describe('requests take effect in their order', () => {
  test('writes run together, and later reads of the same turn go through the log', async () => {
    const { executor, ask } = connection();
    executor.leased = true;
    expect(ask('GET k')).toBe('+at once\r\n');
    for (const line of ['SET k v', 'GET k', 'INCR n', 'GET n']) expect(ask(line)).toBeInstanceOf(Promise);
    expect(executor.started).toEqual([
      'GET k: quickest',
      'SET k v: write',
      'GET k: log',
      'INCR n: write',
      'GET n: log',
    ]);
    await executor.answer();
    expect(ask('GET n')).toBe('+at once\r\n');
  });

  test('a read of all keys waits for writes', async () => {
    const { executor, ask } = connection();
    executor.leased = true;
    void ask('SET k v');
    expect(ask('DBSIZE')).toBeUndefined();
    await executor.answer();
    expect(ask('DBSIZE')).toBe('+at once\r\n');
  });

  test('a write waits for reads that wait for a barrier', async () => {
    const { executor, ask } = connection();
    expect(ask('GET k')).toBeInstanceOf(Promise);
    expect(ask('GET n')).toBeInstanceOf(Promise);
    expect(ask('SET k v')).toBeUndefined();
    await executor.answer();
    expect(ask('SET k v')).toBeInstanceOf(Promise);
    expect(executor.started).toEqual(['GET k: quickest', 'GET n: barrier', 'SET k v: write']);
  });

  test('a transaction is a write if one of its commands is', async () => {
    const { executor, ask } = connection();
    const reply = ask('GET k');
    for (const line of ['MULTI', 'GET k', 'SET k v']) expect(ask(line)).toMatch(/OK|QUEUED/);
    expect(ask('EXEC')).toBeUndefined();
    await executor.answer();
    expect(await reply).toBe('+later\r\n');
    expect(ask('EXEC')).toBeInstanceOf(Promise);
    for (const line of ['MULTI', 'GET k']) void ask(line);
    expect(ask('EXEC')).toBeInstanceOf(Promise);
    expect(executor.started.slice(1)).toEqual(['transaction of 2: write', 'transaction of 1: log']);
  });

  test('a subscriber that keeps sending leaves after one barrier', async () => {
    const { executor, client, dispatcher } = connection();
    Object.assign(client, { subscriptions: { inbox: { flush() {} } }, connection: { resume() {} } });
    const quit = [Buffer.from('QUIT')];
    expect(dispatcher.dispatch(quit)).toBeUndefined();
    client.lastCommandAtMs++;
    expect(dispatcher.dispatch(quit)).toBeUndefined();
    await executor.answer();
    expect(dispatcher.dispatch(quit)).toBe('+OK\r\n');
  });

  test('what is about the connection waits for nothing', () => {
    const { ask } = connection();
    void ask('SET k v');
    expect(ask('PING')).toBe('+PONG\r\n');
    expect(ask('MULTI')).toBe('+OK\r\n');
  });
});

describe('failures', () => {
  test('of the endpoint itself are replies', async () => {
    const { ask } = connection();
    expect(await ask('INFO')).toBe('-CLUSTERDOWN CLOSED: the store is closed\r\n');
    expect(await ask('ROLE')).toMatch(/^-CLUSTERDOWN/);
  });

  test('have codes that clients retry only where nothing was done', () => {
    const line = (code: string, mayTakeEffect: boolean) =>
      failure(new HoldfastError(code, 'why', { mayTakeEffect }));
    expect(line('NO_QUORUM', false)).toBe('-CLUSTERDOWN NO_QUORUM: why\r\n');
    expect(line('NO_QUORUM', true)).toBe('-NO_QUORUM why\r\n');
    expect(line('NOT_READY', false)).toBe('-LOADING NOT_READY: why\r\n');
    expect(line('BUSY', false)).toBe('-TRYAGAIN BUSY: why\r\n');
    expect(line('TIMEOUT', false)).toBe('-TRYAGAIN TIMEOUT: why\r\n');
    expect(line('TIMEOUT', true)).toBe('-TIMEOUT why\r\n');
    expect(line('NOT_ALLOWED', false)).toBe('-ERR NOT_ALLOWED: why\r\n');
    expect(line('FAULTED', false)).toBe('-FAULTED why\r\n');
    expect(failure(new HoldfastError('CROSSSLOT', 'CROSSSLOT Keys differ'))).toBe(
      '-CROSSSLOT Keys differ\r\n',
    );
    expect(failure(new RangeError('a\r\nb'))).toBe('-INTERNAL internal error: a  b\r\n');
  });

  test.each([
    ...['NO_QUORUM', 'TIMEOUT', 'CLOSED', 'BUSY', 'SESSION_EXPIRED'].flatMap((code) => [
      new HoldfastError(code, 'why: so', { mayTakeEffect: true }),
      new HoldfastError(code, 'why: so'),
    ]),
    ...['NOT_READY', 'NOT_FOUND', 'NOT_ALLOWED', 'INTERNAL'].map((code) => new HoldfastError(code, 'why')),
    // A script can fail with any code.
    new HoldfastError('NOT_FOUND', 'NOT_FOUND no such user'),
    new HoldfastError('FAULTED', 'why', { mayTakeEffect: true }),
    new HoldfastError('CROSSSLOT', 'CROSSSLOT Keys differ'),
    new HoldfastError('ERR', 'ERR value is BUSY: yes'),
  ])('reach light clients unchanged: %o', (error) => {
    const { code, message, mayTakeEffect } = error;
    const reply = decodeReply(Buffer.from(failure(error)), false);
    expect(thrownBy(reply as HoldfastError)).toMatchObject({ code, message, mayTakeEffect });
  });

  test.each(ERROR_CODES)('keep the code %s on the way to a light client', (code) => {
    for (const mayTakeEffect of [false, true]) {
      const reply = decodeReply(
        Buffer.from(failure(new HoldfastError(code, 'why', { mayTakeEffect }))),
        false,
      );
      expect(thrownBy(reply as HoldfastError).code).toBe(code);
    }
  });
});

/** How a connection's requests are routed while earlier ones are in flight, and what failures look like to a client. */

import { describe, expect, test } from 'vitest';
import { HoldfastError } from '../../../src/base/errors.ts';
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
import { HeldLog } from '../../requests/held-log.ts';
import { ERROR_CODES } from '../../support/error-codes.ts';

const NIL = '$-1\r\n';

function connection() {
  const log = new HeldLog();
  const client = new Client(1, '', '', 0);
  const around = {
    requestPath: log.path,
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
  const dispatcher = new Dispatcher(log.path, client, { ...around, clientLimits: new ClientLimits(around) });
  const ask = (line: string): Dispatched =>
    dispatcher.dispatch(line.split(' ').map((argument) => Buffer.from(argument)));
  return { log, client, dispatcher, ask };
}

describe('requests take effect in their order', () => {
  test('writes run together, and later reads of the same turn go through the log', async () => {
    const { log, ask } = connection();
    log.isLeased = true;
    expect(ask('GET k')).toBe(NIL);
    for (const line of ['SET k v', 'GET k', 'INCR n', 'GET n']) expect(ask(line)).toBeInstanceOf(Promise);
    expect(log.started).toEqual(['SET k v', 'GET k', 'INCR n', 'GET n']);
    await log.answer();
    expect(ask('GET n')).toBe(NIL);
  });

  test('a read of all keys waits for writes', async () => {
    const { log, ask } = connection();
    log.isLeased = true;
    void ask('SET k v');
    expect(ask('DBSIZE')).toBeUndefined();
    await log.answer();
    expect(ask('DBSIZE')).toBe(':0\r\n');
  });

  test('a write waits for reads that wait for a barrier', async () => {
    const { log, ask } = connection();
    expect(ask('GET k')).toBeInstanceOf(Promise);
    expect(ask('GET n')).toBeInstanceOf(Promise);
    expect(ask('SET k v')).toBeUndefined();
    await log.answer();
    expect(ask('SET k v')).toBeInstanceOf(Promise);
    expect(log.started).toEqual(['barrier', 'barrier', 'SET k v']);
  });

  test('a transaction is a write if one of its commands is', async () => {
    const { log, ask } = connection();
    const reply = ask('GET k');
    for (const line of ['MULTI', 'GET k', 'SET k v']) expect(ask(line)).toMatch(/OK|QUEUED/);
    expect(ask('EXEC')).toBeUndefined();
    await log.answer();
    expect(await reply).toBe(NIL);
    expect(ask('EXEC')).toBeInstanceOf(Promise);
    for (const line of ['MULTI', 'GET k']) void ask(line);
    expect(ask('EXEC')).toBeInstanceOf(Promise);
    expect(log.started.slice(1)).toEqual(['GET k, SET k v', 'GET k']);
  });

  test('a subscriber that keeps sending leaves after one barrier', async () => {
    const { log, client, dispatcher } = connection();
    Object.assign(client, { subscriptions: { inbox: { flush() {} } }, connection: { resume() {} } });
    const quit = [Buffer.from('QUIT')];
    expect(dispatcher.dispatch(quit)).toBeUndefined();
    client.lastCommandAtMs++;
    expect(dispatcher.dispatch(quit)).toBeUndefined();
    await log.answer();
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

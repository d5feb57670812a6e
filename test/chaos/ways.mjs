// The ways in which `clients.mjs` writes and reads. A way has a `name`, and a `call` that takes `keys` keys (default: 1).
// It returns the new length of each key for a write, and the value of each key for a read. A way that is listed several
// times is picked more often. The ways in `slow` are picked rarely.
import { createRedis } from 'holdfast/ioredis';
import { Redis } from 'ioredis';
import { SLOW_READ, SLOW_WRITE, times, waysOfMethods } from './store-ways.mjs';

/** By default, ioredis sends a command again after a lost connection. The test would blame the server for a doubled write. */
const SEND_ONCE = { autoResendUnfulfilledCommands: false, maxRetriesPerRequest: 0, retryStrategy: () => 50 };
/** Longer than the timeout of a store, so that the client reports the error of the store. */
const STORE_TIMEOUT_MS = 25_000;
/** After this silence, the client asks the sentinels for the primary again. */
const SENTINEL_TIMEOUT_MS = 2_000;
/** The errors of a server that has not executed the command. */
const REFUSALS = /^(READONLY|NOREPLICAS|LOADING|MASTERDOWN|MISCONF|EXECABORT) /;

/** Returns the replies of a pipeline or transaction of ioredis, or throws its first error. */
async function repliesOf(batch) {
  return (await batch.exec()).map(([error, reply]) => {
    if (error) throw error;
    return reply;
  });
}

/** Returns the ways of two ioredis clients. Reads have their own connection, so that they do not wait for writes. */
function waysOfClient(prefix, connect) {
  const [writer, reader] = [connect(), connect()];
  for (const client of [writer, reader]) client.on('error', () => {}); // The calls reject, and the client connects again.
  const way = (client, name, keys, call) => ({
    name: `${prefix} ${name}`,
    keys,
    call,
    isReady: () => client.status === 'ready',
    isRefusal: (error) => REFUSALS.test(error.message),
  });
  return {
    write: [
      ...times(
        3,
        way(writer, 'append', 1, async ([key], id) => [await writer.append(key, id)]),
      ),
      way(writer, 'multi', 2, ([x, y], id) => repliesOf(writer.multi().append(x, id).append(y, id))),
    ],
    read: [
      way(reader, 'get', 1, async ([key]) => [await reader.get(key)]),
      way(reader, 'mget', 2, (keys) => reader.mget(keys)),
      way(reader, 'pipeline', 2, ([x, y]) => repliesOf(reader.pipeline().get(x).get(y))),
      way(reader, 'read-only multi', 2, ([x, y]) => repliesOf(reader.multi().get(x).get(y))),
    ],
    slow: {
      write: [way(writer, 'slow eval', 2, ([x, y], id) => writer.eval(SLOW_WRITE, 2, x, y, id))],
      read: [way(reader, 'slow eval_ro', 1, async ([key]) => [await reader.eval_ro(SLOW_READ, 1, key)])],
    },
    close() {
      writer.disconnect();
      reader.disconnect();
    },
  };
}

/** Returns the ways of a peer: the methods of its store, `holdfast/ioredis`, and its port if it has one. */
export function waysOfStore(store, { localReads }) {
  const options = { ...SEND_ONCE, commandTimeout: STORE_TIMEOUT_MS };
  const clients = [waysOfClient('ioredis', () => createRedis(store, options))];
  if (store.respAddress)
    clients.push(waysOfClient('port', () => new Redis({ ...store.respAddress, ...options })));
  const methods = waysOfMethods(store, { localReads });
  const all = [methods, ...clients];
  return {
    write: all.flatMap((ways) => ways.write),
    read: all.flatMap((ways) => ways.read),
    // Each way needs a reply for a round to pass, and a short round has too few slow writes for three ways.
    slow: { write: methods.slow.write, read: all.flatMap((ways) => ways.slow.read) },
    close() {
      for (const ways of all) ways.close();
    },
  };
}

/** Returns the ways of an application that uses Redis with Sentinel. All calls go to the primary, also the reads. */
export function waysOfSentinel({ name, sentinels }) {
  // ioredis prints each failed connection of its failover detector, and has no listener or option for these errors.
  const { error } = console;
  console.error = (...parts) => String(parts[0]).startsWith('[ioredis]') || error(...parts);
  const options = {
    ...SEND_ONCE,
    name,
    sentinels,
    failoverDetector: true,
    sentinelRetryStrategy: () => 50,
    connectTimeout: SENTINEL_TIMEOUT_MS,
    sentinelCommandTimeout: SENTINEL_TIMEOUT_MS,
    commandTimeout: SENTINEL_TIMEOUT_MS,
    socketTimeout: SENTINEL_TIMEOUT_MS,
    reconnectOnError: (error) => error.message.startsWith('READONLY'),
  };
  return waysOfClient('ioredis', () => new Redis(options));
}

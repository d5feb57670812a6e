/** One interface for each way to call a store: its methods, and the two Redis clients. */
import type { Store } from 'holdfast';
import type { Redis } from 'ioredis';
import type { Client } from '../../systems/clients/client.ts';
import type { Address } from '../../systems/contender.ts';
import { ioredisOf } from '../application.ts';

/** For holdfast, `ioredis` and `node-redis` connect in the process, and `port` is ioredis over TCP. */
export type ApiName = 'methods' | 'ioredis' | 'node-redis' | 'port';

/** A command in lower case, and its arguments. */
export type Argv = [name: string, ...args: string[]];

/** A connection of ioredis or node-redis. */
export interface RedisCalls {
  call(argv: Argv): Promise<unknown>;
  /** Runs the commands between `MULTI` and `EXEC`, and returns their replies. */
  multi(commands: readonly Argv[]): Promise<unknown>;
}

/** `changes` is a change feed for the methods, and keyspace notifications for a Redis client. */
export type Topic = 'channel' | 'pattern' | 'changes';

/** A request through each kind of API. No other pending request has the same `key`. */
export interface Requests {
  methods(store: Store, key: string): Promise<unknown>;
  redis(redis: RedisCalls, key: string): Promise<unknown>;
}

type Close = () => unknown;

/** An open API. */
export interface Api {
  request(requests: Requests, key: string): Promise<unknown>;
  /** Opens a subscriber. `receive` gets each message, or each changed key. */
  listen(topic: Topic, receive: (text: string) => void): Promise<Close>;
}

export const CHANNEL = 'room:lobby';
const PATTERN = 'room:*';
const SET_EVENTS = '__keyevent@0__:set';

function methodsOf(store: Store): Api {
  return {
    request: ({ methods }, key) => methods(store, key),
    async listen(topic, receive) {
      const feed = await {
        channel: () => store.subscribe(CHANNEL),
        pattern: () => store.psubscribe(PATTERN),
        changes: () => store.changes('*'),
      }[topic]();
      // A feed error crashes the process, which fails the measurement.
      void (async () => {
        for await (const item of feed) receive('message' in item ? item.message : String(item.key));
      })();
      return () => feed.close();
    },
  };
}

/** `subscribe` opens a connection that listens to a channel or a pattern. */
function redisApi(
  calls: RedisCalls,
  subscribe: (name: string, isPattern: boolean, receive: (text: string) => void) => Promise<Close>,
): Api {
  const notify = (flags: string) => calls.call(['config', 'set', 'notify-keyspace-events', flags]);
  return {
    request: ({ redis }, key) => redis(calls, key),
    async listen(topic, receive) {
      if (topic === 'channel') return subscribe(CHANNEL, false, receive);
      if (topic === 'pattern') return subscribe(PATTERN, true, receive);
      await notify('E$');
      const close = await subscribe(SET_EVENTS, false, receive);
      return () => notify('').then(close);
    },
  };
}

function ioredisApi(redis: Redis): Api {
  const calls: RedisCalls = {
    call: ([name, ...args]) => redis.call(name, args),
    multi: async (commands) => (await redis.multi([...commands]).exec())?.map(([, reply]) => reply),
  };
  return redisApi(calls, async (name, isPattern, receive) => {
    const subscriber = redis.duplicate();
    subscriber.on('message', (_channel: string, message: string) => receive(message));
    subscriber.on('pmessage', (_pattern: string, _channel: string, message: string) => receive(message));
    await (isPattern ? subscriber.psubscribe(name) : subscriber.subscribe(name));
    return () => subscriber.quit();
  });
}

async function nodeRedisApi({ nodeRedisSocket }: Client): Promise<Api> {
  if (nodeRedisSocket === undefined) throw new TypeError('this system cannot be called through node-redis');
  const { createClient } = await import('redis');
  const redis = await createClient({ socket: await nodeRedisSocket() }).connect();
  const calls: RedisCalls = {
    call: (argv) => redis.sendCommand(argv),
    multi(commands) {
      const multi = redis.multi();
      for (const argv of commands) multi.addCommand(argv);
      return multi.exec();
    },
  };
  return redisApi(calls, async (name, isPattern, receive) => {
    const subscriber = await redis.duplicate().connect();
    await (isPattern ? subscriber.pSubscribe(name, receive) : subscriber.subscribe(name, receive));
    return () => subscriber.close();
  });
}

/** Opens an API. `port` is the address of the RESP server. */
export async function openApi(name: ApiName, client: Client, port: Address): Promise<Api> {
  if (name === 'node-redis') return nodeRedisApi(client);
  if (name === 'ioredis') return ioredisApi(await ioredisOf(client));
  if (name === 'port') return ioredisApi(new (await import('ioredis')).Redis(port));
  if (client.peer === undefined) throw new TypeError('only holdfast has methods');
  return methodsOf(client.peer);
}

/** The description of a library and of its tests. */
import { once } from 'node:events';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { StoreConnectionOptions } from 'holdfast/ioredis';
import type { StoreSocketOptions } from 'holdfast/node-redis';
import type { Redis, RedisOptions } from 'ioredis';
import { createClient } from 'redis';
import { onTestFinished } from 'vitest';

/** Options for a client of ioredis. */
export type ClientOptions = Omit<RedisOptions, 'replyMapping'>;

/** The ways in which one instance of an application reaches the data. */
export interface Instance {
  /** The Unix domain socket. */
  readonly path: string;
  /** Options for libraries that create their own ioredis clients. */
  readonly options: StoreConnectionOptions | { path: string };
  /** The option `socket` of node-redis. */
  readonly socket: StoreSocketOptions | { path: string; tls: false };
  /** Returns an ioredis client, which ends with the test. */
  ioredis(options?: ClientOptions): Redis;
}

/** A test. In a cluster, `a` and `b` use different peers. `name` is an unused hash tag, such as `{t7}`. */
export type Case = (a: Instance, b: Instance, name: string) => Promise<void>;

/** A row of `docs/guides/redis-clients.md`, and its tests. */
export interface Library {
  readonly name: string;
  /** Default: the version of the installed package `name`. */
  readonly version?: string;
  /** The code that connects the library to a store. */
  readonly connection: string;
  /** Whether the tests call {@link Instance.ioredis}, and so run with each version of ioredis. */
  readonly takesIoredis?: true;
  readonly isMissing?: boolean;
  /** How the library behaves differently than on Redis. */
  readonly differences?: readonly string[];
  readonly cases: Readonly<Record<string, Case>>;
}

/** Closes `resource` after the test, before all earlier resources. */
export function closing<T extends { close(): unknown }>(resource: T): T {
  onTestFinished(async () => void (await resource.close()));
  return resource;
}

/** Returns a connected client of node-redis, which ends with the test. */
export async function nodeRedis({ socket }: Instance) {
  return closing(await createClient({ socket }).connect());
}

/** Listens on a free port until the test ends. Returns the URL. */
export async function serve(server: Server): Promise<string> {
  await once(closing(server).listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** The calls that the applications make. Each system implements them as its own users would. */
import type { ConnectionOptions } from 'bullmq';
import type { OpenOptions, Store } from 'holdfast';
import type { Redis } from 'ioredis';
import type { RedisClientOptions } from 'redis';
import type { Address } from '../contender.ts';
import type { Needs } from '../site.ts';

/** How a process reaches a primary that Sentinel manages. */
export interface SentinelConnection {
  readonly kind: 'sentinel';
  readonly name: string;
  readonly sentinels: readonly Address[];
  /** The argument of the `WAIT` after each `SET`. With 0, there is no `WAIT`. */
  readonly replicasToWaitFor: number;
  readonly needs: Needs;
}

/** How a process reaches a single Redis server. */
export interface ServerConnection {
  readonly kind: 'server';
  readonly address: Address;
}

/** How a process opens a SQLite database. */
export interface SqliteConnection {
  readonly kind: 'sqlite';
  readonly path: string;
  readonly synchronous: 'NORMAL' | 'FULL';
}

/** How a process reaches a Redis Cluster. */
export interface ClusterConnection {
  readonly kind: 'cluster';
  readonly nodes: readonly Address[];
  readonly needs: Needs;
}

/** How a process reaches its local etcd member. */
export interface EtcdConnection {
  readonly kind: 'etcd';
  readonly url: string;
  readonly needs: Needs;
}

/** How a process reaches the data. It is sent to the process, so it consists of plain values. */
export type Connection =
  | { readonly kind: 'holdfast'; readonly options: OpenOptions; readonly usesIoredis?: boolean }
  | SentinelConnection
  | ServerConnection
  | SqliteConnection
  | ClusterConnection
  | EtcdConnection;

/** A key and its value. */
export type Entry = readonly [key: string, value: string];

/** A transaction that is being built. */
interface Multi {
  decr(key: string): Multi;
  rpush(key: string, element: string): Multi;
  exec(): Promise<unknown>;
}

/** The commands that a `Store` and ioredis offer with the same arguments. */
export interface SharedCommands {
  mset(entries: Record<string, string>): Promise<unknown>;
  mget(keys: string[]): Promise<(string | null)[]>;
  hset(key: string, fields: Record<string, string | number>): Promise<unknown>;
  hget(key: string, field: string): Promise<string | null>;
  hgetall(key: string): Promise<Record<string, string>>;
  hincrby(key: string, field: string, by: number): Promise<number>;
  zincrby(key: string, by: number, member: string): Promise<unknown>;
  zrevrank(key: string, member: string): Promise<number | null>;
  lpush(key: string, element: string): Promise<number>;
  lpop(key: string): Promise<string | null>;
  publish(channel: string, message: string): Promise<unknown>;
  multi(): Multi;
}

/** Operations that require the Redis data model. */
export interface DataTypes {
  readonly commands: SharedCommands;
  /** Adds members with the score 0 to a sorted set. */
  addMembers(key: string, members: readonly string[]): Promise<unknown>;
  /** Returns the `count` highest scores of a sorted set. */
  top(key: string, count: number): Promise<{ member: string; score: number }[]>;
  /** Returns a function that runs a Lua script by its digest. Each call must pass `numberOfKeys` keys. */
  script(lua: string, numberOfKeys: number): Promise<(keys: string[], args: string[]) => Promise<unknown>>;
  /** Resolves once `receive` is sure to get every subsequent message on the channel. */
  subscribe(channel: string, receive: (message: string) => void): Promise<void>;
  /** Returns BullMQ's `connection` option. */
  queueConnection(): Promise<ConnectionOptions>;
}

/** The connection of one process to a store. */
export interface Client {
  readonly dataTypes?: DataTypes;
  /** Only for holdfast, which is administered from the application process. */
  readonly peer?: Store;
  /** Opens another connection with ioredis. Only for holdfast, and for Redis with a single primary. */
  ioredis?(): Promise<Redis>;
  /** Returns node-redis's `socket` option, for the same systems. It does not follow a Sentinel failover. */
  nodeRedisSocket?(): Promise<NonNullable<RedisClientOptions['socket']>>;
  /** Tunes the client library for dozens of concurrent calls if `isBusy`, or for just a few otherwise. */
  tuneFor?(isBusy: boolean): void;
  get(key: string): Promise<string | null>;
  set(key: string, value: string, ttlSeconds?: number): Promise<unknown>;
  delete(key: string): Promise<unknown>;
  /** Sets up to 1,000 keys in as few calls as possible. */
  setMany(entries: readonly Entry[]): Promise<unknown>;
  /** Like {@link setMany}, for keys that {@link scan} must find. */
  insertOrdered(entries: readonly Entry[]): Promise<unknown>;
  /** Returns the values of up to `count` keys in their order, starting at the key `from`. */
  scan(from: string, count: number): Promise<(string | null)[]>;
  /** Writes a key in such a way that {@link countOf} shows how often the write took effect. */
  count(key: string): Promise<unknown>;
  countOf(key: string): Promise<number>;
  /** Returns whether the leader is on this machine. Redis clients omit this and rely on `Servers.primary`. */
  leads?(): Promise<boolean>;
  /** Returns whether this process can use the store, and knows of no peer that is still catching up. */
  isSettled(): Promise<boolean>;
  close(): Promise<void>;
}

/** The sorted set that indexes keys for systems with no key ordering, as in YCSB's Redis binding. */
export const ORDER_KEY = 'order';

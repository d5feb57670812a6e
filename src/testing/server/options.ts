/** The options of `testRedis`. */

import { text, trueOrFalse, whole } from '../../base/option-checks.js';
import { checkNames } from '../../commands/options.js';
import type { OpenOptions } from '../../options/open.js';
import { namesFor } from '../../options/rows.js';
import { OPTIONS, RESP_OPTIONS } from '../../options/table.js';
import { setupWith } from '../../resp-server/users/setup.js';
import type { KeyspaceOptions } from '../../store/keyspace.js';
import { patternOf, type TestAddress } from '../network/addresses.js';
import { type TestData, writesOf } from './data.js';

/** Options of {@link testRedis}. Those of a `Keyspace`, such as `maxMemory`, apply too. Unknown options throw. */
export interface TestRedisOptions
  extends Omit<KeyspaceOptions, 'clock'>,
    Pick<OpenOptions, 'copies' | 'hold'> {
  /** The keys at the start, and after each `reset()`. Default: none. */
  data?: TestData | undefined;
  /**
   * Addresses that lead to this store in addition to its `url`, such as `[6380, 'cache.internal:6379']`. A port applies
   * to this machine, to `redis`, `valkey`, `cache` and `host.docker.internal`, and to the hosts in `REDIS_URL` and
   * `REDIS_HOST`. Connections to that port of other hosts are refused.
   *
   * If several open stores have an address, the newest one receives its new connections. Default: none.
   */
  addresses?: readonly TestAddress[] | undefined;
  /** The password that clients must send, like `requirepass` in Redis. `url` contains it. Default: none. */
  password?: string | undefined;
  /**
   * Users from name to rules of `ACL SETUSER`, such as `'on >password ~cart:* +@read'`. The user `default` is then off,
   * unless it has rules or `password` is set. Default: only `default`, with all permissions.
   */
  users?: Readonly<Record<string, string>> | undefined;
  /**
   * Whether a store without `password` and `users` refuses credentials, as Redis does. Default: false, so any user and
   * password pass.
   */
  checkCredentials?: boolean | undefined;
  /**
   * Makes the store a Redis Cluster with one node, which has all slots. `Cluster` of ioredis finds a host name in
   * `addresses` only if a set-up file has run before ioredis was loaded. Default: false.
   */
  cluster?: boolean | undefined;
  /**
   * The name of a master, such as `'mymaster'`. The addresses of the store are then sentinels, which name a master and a
   * replica. `failover()` swaps them. Default: none.
   */
  sentinel?: string | undefined;
  /**
   * An integer from 0 to 2^32 - 1. With the same seed and the same commands, `SPOP`, `RANDOMKEY` and the order of `KEYS`
   * are the same in each run. Default: they differ, as in Redis.
   */
  seed?: number | undefined;
}

/** @internal The options with their defaults. `keyspace` has those that the store checks itself. */
export type CheckedTestOptions = ReturnType<typeof checkTestOptions>;

const OWN_NAMES = [
  'data',
  'addresses',
  'password',
  'users',
  'checkCredentials',
  'cluster',
  'sentinel',
  'seed',
  'copies',
  'hold',
];
const NAMES = [...OWN_NAMES, ...namesFor(OPTIONS, 'keyspace').filter((name) => name !== 'clock')];

/** @internal Throws a `TypeError` or `RangeError` with the name of an invalid option. */
export function checkTestOptions(options: TestRedisOptions) {
  if (['port', 'host', 'url'].some((name) => name in Object(options)))
    throw new TypeError("testRedis takes addresses as a list: testRedis({ addresses: ['localhost:6380'] })");
  checkNames('testRedis', options, NAMES);
  const { data = {}, addresses = [], password, users, sentinel, seed, ...others } = options;
  const { checkCredentials = false, cluster = false, ...keyspace } = others;
  if (!Array.isArray(addresses)) throw new TypeError('addresses must be an array, such as [6380]');
  if (cluster && sentinel !== undefined) throw new TypeError('set either cluster or sentinel');
  const access = {
    password: password === undefined ? undefined : text(password, 'password'),
    users: users === undefined ? undefined : RESP_OPTIONS.users.kind.check(users, 'users', 'data'),
  };
  return {
    keyspace,
    writes: writesOf(data),
    patterns: addresses.map((address, at) => patternOf(address, `addresses[${at}]`)),
    password,
    acl: setupWith(access, 'users'),
    checkCredentials: trueOrFalse(checkCredentials, 'checkCredentials'),
    cluster: trueOrFalse(cluster, 'cluster'),
    sentinel: sentinel === undefined ? undefined : text(sentinel, 'sentinel'),
    seed: seed === undefined ? undefined : whole(seed, 'seed', 0, 2 ** 32 - 1),
  };
}

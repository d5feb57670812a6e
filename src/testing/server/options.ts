/** The options of `testRedis`. */

import { text, trueOrFalse, whole } from '../../base/option-checks.ts';
import { checkNames } from '../../commands/options.ts';
import type { OpenOptions } from '../../options/open.ts';
import { namesFor } from '../../options/rows.ts';
import { OPTIONS, RESP_OPTIONS } from '../../options/table.ts';
import { setupWith } from '../../resp-server/users/setup.ts';
import type { KeyspaceOptions } from '../../store/keyspace.ts';
import { patternOf, type TestAddress } from '../network/addresses.ts';
import { type TestData, writesOf } from './data.ts';

/** Options for {@link testRedis}. `Keyspace` options, such as `maxMemory`, apply too. Unknown options throw. */
export interface TestRedisOptions
  extends Omit<KeyspaceOptions, 'clock'>,
    Pick<OpenOptions, 'copies' | 'localKeys'> {
  /** Initial data, reloaded by each `reset()`. Default: none. */
  data?: TestData | undefined;
  /**
   * Extra addresses to redirect to this store, besides its `url`, such as `[6380, 'cache.internal:6379']`. A bare port
   * applies to this machine, to `redis`, `valkey`, `cache` and `host.docker.internal`, and to the hosts in `REDIS_URL`
   * and `REDIS_HOST`. Connections to that port on other hosts are refused.
   *
   * If several open stores share an address, the newest store gets the new connections. Default: none.
   */
  addresses?: readonly TestAddress[] | undefined;
  /** The password that clients must send, like `requirepass` in Redis. `url` contains it. Default: none. */
  password?: string | undefined;
  /**
   * Maps user names to `ACL SETUSER` rules, such as `'on >password ~cart:* +@read'`. The `default` user is then
   * disabled, unless it has rules or `password` is set. Default: only `default`, with all permissions.
   */
  users?: Readonly<Record<string, string>> | undefined;
  /**
   * Reject credentials when neither `password` nor `users` is set, as Redis does. Default: false, which accepts any
   * user name and password.
   */
  checkCredentials?: boolean | undefined;
  /**
   * Act as a single-node Redis Cluster that owns all slots. An ioredis `Cluster` can only resolve host names from
   * `addresses` if a setup file ran before ioredis was loaded. Default: false.
   */
  cluster?: boolean | undefined;
  /**
   * A Sentinel master name, such as `'mymaster'`. The store's addresses then act as sentinels that report one master
   * and one replica. `failover()` swaps the two. Default: none.
   */
  sentinel?: string | undefined;
  /**
   * A random seed from 0 to 2^32 - 1. Makes `SPOP`, `RANDOMKEY` and the order of `KEYS` reproducible for the same
   * command sequence. Default: results vary between runs, as in Redis.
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
  'localKeys',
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

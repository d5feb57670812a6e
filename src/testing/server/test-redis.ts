/** A store for one test or one test file, which Redis clients reach by an address. */

import type { Duplex } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import { HoldfastError } from '../../base/errors.ts';
import { trueOrFalse } from '../../base/option-checks.ts';
import { testGlobal } from '../../base/test-global.ts';
import { native } from '../../native/addon.ts';
import { formatAddress } from '../../net/address.ts';
import * as encode from '../../resp/codec/encode.ts';
import type { Keyspace } from '../../store/keyspace.ts';
import type { Store } from '../../store/store.ts';
import { durationMs } from '../clock/duration.ts';
import { keepImmediatesRunning } from '../clock/immediates.ts';
import { TestClock } from '../clock/index.ts';
import { type AddressPattern, OWN_PORT } from '../network/addresses.ts';
import { closeRealConnections, network, newDriver, type Route, removeRoute } from '../network/redirect.ts';
import { adopt } from '../realm/results.ts';
import { contentOf, replaceContent, type Write } from './data.ts';
import { commandNameOf, type FaultOptions } from './faults.ts';
import { createMemoryStore } from './memory-store.ts';
import { type CheckedTestOptions, checkTestOptions, type TestRedisOptions } from './options.ts';
import { type Configuration, TestServer } from './server.ts';

const CLOSED =
  'this test store is closed; close the client first, or call reset() instead of close() between tests';

/** Options for {@link TestRedis.loseReply}. */
export interface LoseReplyOptions extends FaultOptions {
  /** Whether the connection closes after the command. If false, it hangs until `reset()`. Default: true. */
  disconnect?: boolean | undefined;
}

/** A point-in-time copy of all databases and function libraries. See {@link TestRedis.snapshot}. */
export interface TestSnapshot {
  /** The requests that recreate the data. The format may change in any release. */
  readonly writes: readonly Write[];
}

/** @internal The keys, users and settings of a store at one moment. */
export interface StoreState extends TestSnapshot {
  readonly configuration?: Configuration;
}

/** @internal The route of a store, with what the set-up files need to know about it. */
export interface StoreRoute extends Route {
  readonly redis: TestRedis;
  /** Whether a setup file has created the store for port 6379 and `REDIS_URL`. */
  readonly isDefault: boolean;
  /** The options as the caller has passed them. */
  readonly options: TestRedisOptions;
  /** Whether the store was created for an earlier test file with the same modules, and not asked for again yet. */
  isInherited: boolean;
  /** Ends the faults, so that no client keeps the process alive by waiting or reconnecting. */
  endFaults(): void;
}

/** @internal Returns the routes of the open stores of this thread. */
export const storeRoutes = (): StoreRoute[] => [...network().routes] as StoreRoute[];

/**
 * An in-memory test store, from {@link testRedis} or {@link currentRedis}. It opens no port: this thread's connections
 * to its addresses are redirected to it.
 */
export class TestRedis implements AsyncDisposable {
  /**
   * The connection URL for Redis clients on this thread, such as `redis://127.77.0.1:16379`. Includes the `password`,
   * if any.
   */
  readonly url: string;
  /** The host of {@link url}. Each store has its own. */
  readonly host: string;
  /** The port of {@link url}. */
  readonly port: number = OWN_PORT;
  /** A promise-based `Store` client. It bypasses injected faults and is not recorded in {@link commands}. */
  readonly client: Store;
  /** Synchronous access to database 0. It bypasses injected faults and is not recorded in {@link commands}. */
  readonly keys: Keyspace;
  /** The store's clock, which follows the test's `Date`. */
  readonly clock: TestClock;
  readonly #options: CheckedTestOptions;
  readonly #server: TestServer;
  readonly #route: StoreRoute;
  #closing: Promise<void> | undefined;

  /** @internal Use {@link testRedis}. Only the store of a set-up file has `defaultPatterns`. */
  constructor(options: TestRedisOptions, defaultPatterns?: () => readonly AddressPattern[]) {
    const checked = checkTestOptions(options);
    const global = testGlobal();
    this.clock = new TestClock(global);
    const memory = createMemoryStore(
      { ...checked.keyspace, clock: this.clock },
      checked.writes,
      checked.seed,
    );
    const credentials = checked.password === undefined ? '' : `:${encodeURIComponent(checked.password)}@`;
    this.host = newDriver();
    this.url = `redis://${credentials}${formatAddress(this)}`;
    // `console.log` and `JSON.stringify` must not print the password.
    Object.defineProperty(this, 'url', { enumerable: credentials === '' });
    this.client = memory.store;
    this.keys = memory.keys;
    this.#options = checked;
    this.#server = new TestServer(memory, this.host, checked);
    this.#route = {
      host: this.host,
      patterns: defaultPatterns ?? (() => checked.patterns),
      dial: (address) => this.#server.dial(address),
      redis: this,
      global,
      realm: global.Object.prototype,
      isDefault: defaultPatterns !== undefined,
      options,
      isInherited: false,
      endFaults: () => this.#server.endFaults(),
    };
    // A store that the user lists takes precedence, also if its file runs before the set-up file.
    network().routes[this.#route.isDefault ? 'unshift' : 'push'](this.#route);
    closeRealConnections(this.#route.patterns());
  }

  /**
   * Returns the commands that Redis clients have sent since the start or the last {@link reset}, oldest first. Each is
   * an array of its name in upper case and its arguments as UTF-8. The store keeps the last 100,000 commands, up to 64
   * MiB.
   *
   * @param names - Filters by name. Default: all, including connection handshake commands.
   * @throws TypeError for an unknown name.
   * @example
   * console.log(redis.commands('SET', 'DEL')); // [ [ 'SET', 'cart:42', '3', 'EX', '60' ] ]
   */
  commands(...names: string[]): string[][] {
    return adopt(this.#server.commands.list(names.map(commandNameOf)));
  }

  /**
   * Restores the initial `data`, seed, time, settings and users, and clears all faults, recorded commands, statistics
   * and function libraries.
   *
   * Clients stay connected and keep their subscriptions. The script cache is kept while any client is connected,
   * because clients remember which scripts they have sent.
   *
   * @throws HoldfastError `CLOSED`.
   * @example
   * redis.reset(); // usually in `beforeEach`
   */
  reset(): void {
    this.#checkOpen();
    this.resetTo();
  }

  /** @internal Returns the present state, for {@link resetTo}. */
  state(): StoreState {
    return { ...this.snapshot(), configuration: this.#server.configuration() };
  }

  /** @internal Like {@link reset}, but to a later state than the first one. */
  resetTo({ writes, configuration }: StoreState = this.#options): void {
    const { seed } = this.#options;
    this.clock.restore();
    this.#server.reset(configuration);
    if (!this.#server.hasClients) this.keys.call('SCRIPT', 'FLUSH');
    if (seed !== undefined) native.keyspaceSeed(this.keys.id, seed);
    replaceContent(this.keys, writes);
  }

  /**
   * Returns a copy of all databases and function libraries, for {@link restore}. As in an RDB file, expiry times are
   * absolute. O(N) for N bytes of data.
   *
   * @throws HoldfastError `CLOSED`.
   * @example
   * const seeded = redis.snapshot();
   */
  snapshot(): TestSnapshot {
    this.#checkOpen();
    return { writes: contentOf(this.keys) };
  }

  /**
   * Replaces all keys and function libraries with those from a snapshot, which may come from another store. It does not
   * move the clock, so keys that have since expired are not restored.
   *
   * @throws TypeError if the argument is not a snapshot. HoldfastError `CLOSED`.
   * @example
   * const seeded = redis.snapshot();
   * redis.keys.del('cart:42');
   * redis.restore(seeded);
   */
  restore(snapshot: TestSnapshot): void {
    if (!Array.isArray(snapshot?.writes))
      throw new TypeError(
        'restore needs the result of snapshot(); to return to the initial data, call reset()',
      );
    this.#checkOpen();
    replaceContent(this.keys, snapshot.writes);
  }

  /**
   * Advances the store's clock and the test's `Date`. Resolves once keys have expired and clients have received their
   * notifications and timeouts. See {@link TestClock.advance}.
   *
   * @param duration - Milliseconds, or a string such as `'90s'` or `'7d'`.
   * @example
   * await redis.advance('7d');
   */
  advance(duration: number | string): Promise<void> {
    this.#checkOpen();
    return this.clock.advance(duration);
  }

  /**
   * Fails the next matching command with an error instead of running it. Inside `MULTI`, this fails the transaction.
   * Returns a function that removes the fault.
   *
   * @param command - The name that the client sends, or `'*'` for any except those that open or close a connection.
   * Commands inside a script are not affected.
   * @param error - The error message. Its first word is the code.
   * @throws TypeError for an unknown command or option.
   * @example
   * redis.fail('SET', 'OOM command not allowed when used memory > maxmemory', { times: 2 });
   */
  fail(command: string, error = 'ERR injected by the test', options: FaultOptions = {}): () => void {
    if (typeof error !== 'string' || error === '')
      throw new TypeError("the error must be a string, as in fail('GET', 'ERR text', { times: 2 })");
    return this.#server.faults.add('fail', command, { kind: 'error', reply: encode.error(error) }, options);
  }

  /**
   * Delays the next matching command by `duration` of real time. Later commands on the same connection queue behind it.
   * Returns a function that removes the fault for commands that have not arrived yet.
   *
   * @param duration - Milliseconds, or a string such as `'2s'`.
   * @throws TypeError or RangeError for an unknown command or option, or an invalid duration.
   * @example
   * redis.delay('GET', 500, { key: 'price' });
   */
  delay(command: string, duration: number | string, options: FaultOptions = {}): () => void {
    return this.#server.faults.add('delay', command, { kind: 'delay', ms: durationMs(duration) }, options);
  }

  /**
   * Runs the next matching command, but closes the connection instead of replying. The client cannot tell whether the
   * command ran, and many clients will resend it. Returns a function that removes the fault.
   *
   * @throws TypeError for an unknown command or option.
   * @example
   * redis.loseReply('INCR'); // ioredis reconnects, and increments a second time
   */
  loseReply(command: string, options: LoseReplyOptions = {}): () => void {
    const disconnects = trueOrFalse(options?.disconnect ?? true, 'disconnect');
    return this.#server.faults.add('loseReply', command, { kind: 'lostReply', disconnects }, options);
  }

  /**
   * Simulates an outage: disconnects all Redis clients and refuses new connections with `ECONNREFUSED` until
   * {@link up}. Data is kept.
   *
   * @example
   * redis.down();
   */
  down(): void {
    this.#server.setDown(true);
  }

  /**
   * Accepts connections again after {@link down}. Clients reconnect on their own retry schedule.
   *
   * @example
   * redis.up();
   */
  up(): void {
    this.#server.setDown(false);
  }

  /**
   * Promotes the replica to master. The sentinels publish `+switch-master`, the connections to both nodes close, and
   * the old master refuses writes with `READONLY`. No data is lost. Clients find the new master on their own retry
   * schedule.
   *
   * @throws TypeError synchronously if the store was created without the `sentinel` option. HoldfastError `CLOSED`.
   * @example
   * await using watched = await testRedis({ sentinel: 'mymaster', addresses: [26379] });
   * await watched.failover();
   */
  failover(): Promise<void> {
    const { group } = this.#server;
    if (group === undefined)
      throw new TypeError(
        "failover needs sentinels: testRedis({ sentinel: 'mymaster', addresses: [26379] })",
      );
    this.#checkOpen();
    return group.swap().then(() => this.#server.disconnectNodes());
  }

  /**
   * Drains pending client commands, frees the store and restores the test's `Date`. Idempotent, and never rejects.
   *
   * Clients are not disconnected, because they would reconnect forever and keep the process alive. They receive an
   * error for each further command except `QUIT`. New connections to its addresses are refused, unless another store
   * has them.
   *
   * @throws TypeError synchronously for a store created by a setup file, because the next test needs it.
   * @example
   * await redis.close(); // or declare it with `await using`
   */
  close(): Promise<void> {
    if (this.#route.isDefault)
      throw new TypeError('the setup file closes the store of currentRedis(); to empty it, call reset()');
    if (this.#closing !== undefined) return this.#closing;
    // Even if the caller does not await the result, the next test must see the real `Date`.
    this.clock.restore();
    const free = () => this.closeWith(encode.error(`ERR ${CLOSED}`));
    this.#closing = this.client.isClosed ? free() : this.#server.drain().then(free);
    return this.#closing;
  }

  /** Calls {@link close}, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** @internal Like {@link close}. `reply` is the encoded reply to further commands, and can be empty. */
  closeWith(reply: string): Promise<void> {
    if (removeRoute(this.#route)) {
      this.#server.close(reply);
      this.clock.restore();
      this.keys.close();
    }
    return this.client.close();
  }

  /** @internal Returns the client's end of a new connection, or `undefined` while the store is down or closed. */
  connect(): Duplex | undefined {
    return this.client.isClosed ? undefined : this.#server.dial(this);
  }

  #checkOpen(): void {
    if (this.client.isClosed) throw new HoldfastError('CLOSED', 'the test store is closed');
  }
}

/**
 * Creates an in-memory test store. Redis clients on this thread can connect to its `url` or any of its `addresses`.
 *
 * The addresses work as soon as the function returns, so a CommonJS setup file can call it without `await`.
 *
 * @throws TypeError or RangeError synchronously for an unknown option or an invalid value.
 * @example
 * await using redis = await testRedis({ data: { 'cart:42': { 'sku-7': 3 } } });
 * console.log(redis.url); // for the client of the code under test
 * console.log(redis.keys.hget('cart:42', 'sku-7')); // '3'
 */
export function testRedis(options: TestRedisOptions = {}): Promise<TestRedis> {
  keepImmediatesRunning(testGlobal());
  // Without isolation, Vitest runs a set-up file again, but the application keeps its client of the first store.
  const inherited = storeRoutes().find(
    (route) => route.isInherited && isDeepStrictEqual(route.options, options),
  );
  if (inherited === undefined) return Promise.resolve(new TestRedis(options));
  inherited.isInherited = false;
  return Promise.resolve(inherited.redis);
}

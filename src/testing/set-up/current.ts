/** The store of a test file, for port 6379 and the addresses in the environment. */

import { isMisuse, messageOf } from '../../base/kinds.ts';
import { testGlobal } from '../../base/test-global.ts';
import { formatAddress } from '../../net/address.ts';
import { REDIS_PORT } from '../../resp/client/redis-address.ts';
import { keepImmediatesRunning } from '../clock/immediates.ts';
import {
  type AddressPattern,
  patternOf,
  patternsInVariable,
  type TestAddress,
} from '../network/addresses.ts';
import { freeAddresses, routeTo } from '../network/redirect.ts';
import { acceptMainInstances } from '../realm/classes.ts';
import { type StoreRoute, type StoreState, storeRoutes, TestRedis } from '../server/test-redis.ts';

/** The line that installs the redirect, for each test runner. */
export const SET_UP_LINES = {
  jest: "setupFiles: ['holdfast/testing/jest'] in the Jest configuration",
  vitest: "setupFiles: ['holdfast/testing/vitest'] in the Vitest configuration",
  register: '--import=holdfast/testing/register for node:test and Mocha',
};

/** Returns the error for a setup file that another test runner has loaded. */
export function wrongRunner(file: keyof typeof SET_UP_LINES): TypeError {
  const others = Object.entries(SET_UP_LINES).flatMap(([name, line]) => (name === file ? [] : line));
  return new TypeError(`holdfast/testing/${file} is for another test runner; use ${others.join(', or ')}`);
}

/** Reads the variables for each connection, because a later set-up file or a test may change them to a real server. */
function defaultPatterns(env: NodeJS.ProcessEnv): AddressPattern[] {
  const { REDIS_URL: url = '', REDIS_HOST: host, REDIS_PORT: port } = env;
  const addresses = [REDIS_PORT, url];
  if (Number(port) > 0) addresses.push(formatAddress({ host: host || 'localhost', port: Number(port) }));
  return addresses.flatMap(patternsInVariable);
}

/** A value that cannot be redirected, such as the path of a socket, would let the tests write to a real server. */
function checkUrl(url: string): void {
  try {
    patternOf(url, 'REDIS_URL');
  } catch (error) {
    if (!isMisuse(error)) throw error;
    throw new TypeError(`${messageOf(error)}; for the tests, set REDIS_URL=redis://localhost:6379`);
  }
}

/** @internal The states of the stores with an address. */
export type States = ReadonlyMap<StoreRoute, StoreState>;

/** @internal Returns the present states, for {@link beginTestFile}. */
export function presentStates(): States {
  const routes = storeRoutes().filter((route) => route.patterns().length > 0);
  return new Map(routes.map((route) => [route, route.redis.state()]));
}

/**
 * Prepares the stores for the next test file.
 *
 * If each file has its own global object, the stores of the previous file are closed. Otherwise the files also share
 * their modules, and so the client that an application creates when it is loaded. The stores are then reset, because
 * that client has to stay connected. A store in `states` returns to that state instead of its first one.
 *
 * @internal
 */
export function beginTestFile(states?: States): void {
  const global = testGlobal();
  const { process } = global;
  // The tests would write to the store in memory, and their child processes to the one of `holdfast exec`.
  if (process.env.HOLDFAST_EXEC !== undefined) {
    const advice = 'remove the setup file of holdfast/testing, or run the tests without holdfast exec';
    throw new TypeError(`holdfast exec has already started a store; ${advice}`);
  }
  process.env.REDIS_URL ||= `redis://127.0.0.1:${REDIS_PORT}`;
  const hasDefault = storeRoutes().some((route) => route.isDefault && route.global === global);
  if (!hasDefault) checkUrl(process.env.REDIS_URL);
  for (const route of storeRoutes()) {
    if (route.global !== global) endTestFile(route.global);
    else if (hasDefault) inherit(route, states?.get(route));
  }
  if (hasDefault) return;
  acceptMainInstances(global);
  keepImmediatesRunning(global);
  new TestRedis({}, () => defaultPatterns(process.env));
}

/** Prepares a store of an earlier test file with the same modules. */
function inherit(route: StoreRoute, state: StoreState | undefined): void {
  // Without an address, only the earlier file can reach the keys. But all files share the `Date` that it has moved.
  if (route.patterns().length === 0) route.redis.clock.restore();
  else {
    route.redis.resetTo(state);
    route.isInherited = !route.isDefault;
  }
}

/**
 * Closes the stores of a finished test file. Its forgotten clients receive no further replies, and its new ones never
 * connect. An error would make them log after the end of the file, which fails the run in Jest.
 *
 * The addresses become free, because the next file can belong to a project that tests with a real server.
 */
export function endTestFile(global: object): void {
  for (const route of storeRoutes()) if (route.global === global) void route.redis.closeWith('');
  freeAddresses(global);
}

/**
 * Returns the store that receives new connections to an address. By default, this is the store that the setup file
 * created for the current test file.
 *
 * @param address - A port, `host:port` or a URL. Default: 6379.
 * @throws TypeError if no store has the address. The message shows the setup line to add.
 * @example
 * const redis = currentRedis();
 * console.log(redis.keys.ttl('session:ann'));
 */
export function currentRedis(address: TestAddress = REDIS_PORT): TestRedis {
  const { host = 'localhost', port } = patternOf(address, 'the address');
  const route = routeTo({ host, port }) as StoreRoute | undefined;
  if (route !== undefined) return route.redis;
  const advice =
    port === REDIS_PORT && !storeRoutes().some(({ isDefault }) => isDefault)
      ? `add ${Object.values(SET_UP_LINES).join(', or ')}`
      : `call testRedis({ addresses: ['${formatAddress({ host, port })}'] }) first`;
  throw new TypeError(`no test store has the address ${formatAddress({ host, port })}; ${advice}`);
}

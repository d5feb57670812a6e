/**
 * Sends the connections of this thread for some addresses to test stores. It replaces functions of `node:net`, `node:tls`
 * and `node:dns`, so it works with each Redis client and each copy of it. All other addresses reach the network.
 */
import dns from 'node:dns';
// Deno lacks `syncBuiltinESMExports`. An import by name would fail before holdfast can report that Deno is not supported.
import modules from 'node:module';
import net from 'node:net';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import { testGlobal } from '../../base/test-global.ts';
import { nextTick, setImmediate } from '../../base/timers.ts';
import { type Address, formatAddress } from '../../net/address.ts';
import { type AddressPattern, covers, isLocal, isOwnHost, matches, ownHostOf } from './addresses.ts';
import { redirectSocket, refused, silenceSocket } from './socket.ts';

/** A store as the redirect sees it. */
export interface Route {
  /** The IP address that only this store has. */
  readonly host: string;
  /** The global object of the test file that has created the store. */
  readonly global: object;
  /** The `Object.prototype` of {@link global}. Jest warns if a finished test file is read. */
  readonly realm: object;
  /** The further addresses of the store at present. */
  patterns(): readonly AddressPattern[];
  /** Returns the client's end of a new connection, or `undefined` if the store is down. */
  dial(address: Address): Duplex | undefined;
}

/** The routes of a thread. */
interface Network {
  /** For an address of several routes, the last one applies. */
  readonly routes: Route[];
  /** The host names that have matched a port without a host, with the IP address of their last store. */
  readonly dialled: Map<string, string>;
  /** The addresses of the stores that a running test file has closed, by its global object. */
  readonly closed: WeakMap<object, { readonly realm: object; readonly patterns: AddressPattern[] }>;
  /** The addresses that the stores of a finished test file had, by the `Object.prototype` of its sandbox. */
  readonly ended: WeakMap<object, readonly AddressPattern[]>;
  hostCount: number;
  /** Called for each connection, before its route is selected. */
  beforeRouting?: (() => void) | undefined;
  /** Called for each redirected connection. */
  onDial?: (() => void) | undefined;
}

const STORE_CLOSED = 'the test store with this address is closed';

/** Test runners can load this module again for each file, but `node:net` only once. So the state is kept there. */
const NETWORK = Symbol.for('holdfast.testing.network');

/** Returns the routes of this thread. The first call installs the redirect. */
export function network(): Network {
  if (!Object.hasOwn(net, NETWORK)) {
    const value: Network = {
      routes: [],
      dialled: new Map(),
      closed: new WeakMap(),
      ended: new WeakMap(),
      hostCount: 0,
    };
    Object.defineProperty(net, NETWORK, { value });
    redirectTcp();
    guardRealWrites();
    redirectTls();
    redirectLookups();
    modules.syncBuiltinESMExports();
  }
  return Reflect.get(net, NETWORK);
}

/** Returns an IP address that no open store has. */
export function newDriver(): string {
  for (const state = network(); ;) {
    const host = ownHostOf(++state.hostCount);
    if (state.routes.every((route) => route.host !== host)) return host;
  }
}

/** Returns the route for an address, or `undefined` if there is none. */
export function routeTo(address: Address): Route | undefined {
  const { routes } = network();
  if (isOwnHost(address.host)) return routes.find(({ host }) => host === address.host);
  return routes.findLast((route) => route.patterns().some((pattern) => matches(pattern, address)));
}

/**
 * Removes the route of a store that closes, and returns false if it was removed before. Its addresses stay away from the
 * network, because a client that is just reconnecting would send its queued commands to a real server.
 */
export function removeRoute(route: Route): boolean {
  const { routes, closed } = network();
  if (!routes.includes(route)) return false;
  routes.splice(routes.indexOf(route), 1);
  const former = closed.getOrInsert(route.global, { realm: route.realm, patterns: [] });
  former.patterns.push(...route.patterns());
  return true;
}

/** Lets other test files reach the network at the addresses of the closed stores of a finished file. */
export function freeAddresses(global: object): void {
  const { closed, ended } = network();
  const former = closed.get(global);
  if (former === undefined) return;
  closed.delete(global);
  ended.set(former.realm, [...(ended.get(former.realm) ?? []), ...former.patterns]);
}

/** Returns why an address without a route must not reach the network, or `undefined` if it may. */
function refusalOf(address: Address): string | undefined {
  const { routes, closed } = network();
  const isCovered = (pattern: AddressPattern) => covers(pattern, address);
  if (isOwnHost(address.host)) return STORE_CLOSED;
  if (routes.some((route) => route.patterns().some(isCovered)))
    return `no test store has this host; to add it, call testRedis({ addresses: [${address.port}, '${formatAddress(address)}'] })`;
  return closed.get(testGlobal())?.patterns.some(isCovered) ? STORE_CLOSED : undefined;
}

/** Returns the client's end of a new connection to a redirected address, or the error with which it fails. */
function dial(address: Address): Duplex | Error {
  const route = routeTo(address);
  if (route === undefined) return refused(address, refusalOf(address));
  return route.dial(address) ?? refused(address);
}

/** Returns the address in the arguments of `connect`, or `undefined` if they name a path or an existing socket. */
function addressIn(args: readonly unknown[]): Address | undefined {
  const [first, second] = args;
  const positional =
    typeof first === 'object' ? {} : { port: first, host: typeof second === 'string' && second };
  const { host, port, path, socket } = Object.assign(
    positional,
    ...args.filter((arg) => typeof arg === 'object'),
  );
  if (path || socket || (host && typeof host !== 'string')) return undefined;
  return { host: (host || 'localhost').toLowerCase(), port: Number(port) };
}

/**
 * Whether a timer of a finished test file connects to one of its former stores. Such a client must reach neither the store
 * of the next file nor a real server. It is recognized by its options, which are an object of its sandbox.
 */
function isLeftOver(address: Address, args: readonly unknown[]): boolean {
  return args.some((arg) => {
    const patterns = network().ended.get(Object.getPrototypeOf(Object(arg)));
    return (
      patterns !== undefined && (isOwnHost(address.host) || patterns.some((one) => covers(one, address)))
    );
  });
}

function isRedirected(address: Address | undefined, args: readonly unknown[]): address is Address {
  if (address === undefined) return false;
  network().beforeRouting?.();
  return routeTo(address) !== undefined || refusalOf(address) !== undefined || isLeftOver(address, args);
}

function connect(
  socket: net.Socket,
  address: Address,
  args: readonly unknown[],
  events: string[],
): net.Socket {
  // An error would make the client log after the end of its file, which fails the run in Jest.
  if (isLeftOver(address, args)) return silenceSocket(socket);
  const { dialled, onDial } = network();
  const route = routeTo(address);
  if (route !== undefined && net.isIP(address.host) === 0) dialled.set(address.host, route.host);
  onDial?.();
  const listener = args.at(-1);
  const event = events.includes('secureConnect') ? 'secureConnect' : 'connect';
  if (typeof listener === 'function') socket.once(event, listener as () => void);
  // The store can be closed or replaced before the connection opens.
  return redirectSocket(socket, () => dial(address), events);
}

/** Returns a method `connect` for sockets. For an address that is not redirected, it calls the result of `next`. */
function redirectingConnect(next: (socket: net.Socket) => net.Socket['connect']) {
  return function (this: net.Socket, ...given: unknown[]): net.Socket {
    // `net.connect` passes its arguments as one array.
    const args: unknown[] = Array.isArray(given[0]) ? given[0] : given;
    const address = addressIn(args);
    if (!isRedirected(address, args)) return Reflect.apply(next(this), this, given);
    if (!(this instanceof tls.TLSSocket)) return connect(this, address, args, ['connect', 'ready']);
    // The client has bypassed `redirectTls`, and its socket would start a handshake that no store can answer.
    const reason = 'the client uses the original tls.connect; load the setup file of holdfast/testing first';
    setImmediate(() => this.destroy(refused(address, reason)));
    return silenceSocket(this);
  };
}

/**
 * Replaces the method `connect` of sockets. `net.connect` calls it, even if a module has kept a reference to that function.
 *
 * The prototype is no safe place for it. HTTP mocks such as nock and msw replace the same method, and at their end put back
 * the one that they found, so a mock that started first would remove the redirect. Therefore each new socket receives the
 * method as its own property, at the moment when its constructor sets `connecting`. The redirect then comes before any mock,
 * in each order of loading. The method in the prototype serves the sockets that exist already.
 */
function redirectTcp(): void {
  const { prototype } = net.Socket;
  const original = prototype.connect;
  prototype.connect = redirectingConnect(() => original);
  const ownConnect = redirectingConnect((socket) => Object.getPrototypeOf(socket).connect);
  Object.defineProperty(prototype, 'connecting', {
    configurable: true,
    set(this: net.Socket, value: boolean) {
      Object.defineProperties(this, {
        connecting: { value, configurable: true, writable: true, enumerable: true },
        connect: { value: ownConnect, configurable: true, writable: true },
      });
    },
  });
}

/**
 * Closes the connections to real servers at the addresses of a new store. An application often connects when it is
 * imported, which is before the test can call `testRedis()`. Its client then reconnects, and reaches the store.
 */
export function closeRealConnections(patterns: readonly AddressPattern[]): void {
  if (patterns.length === 0) return;
  // Node.js has no public list of its sockets.
  for (const socket of (process as { _getActiveHandles?(): unknown[] })._getActiveHandles?.() ?? []) {
    if (!(socket instanceof net.Socket)) continue;
    if (socket.connecting) socket.prependOnceListener('connect', () => closeIfCovered(socket, patterns));
    else closeIfCovered(socket, patterns);
  }
}

function closeIfCovered(socket: net.Socket, patterns: readonly AddressPattern[]): void {
  // No public property has the host name that a socket has dialled.
  const host = String(Reflect.get(socket, '_host') ?? socket.remoteAddress).toLowerCase();
  if (patterns.some((one) => covers(one, { host, port: socket.remotePort ?? 0 }))) socket.destroy();
}

/**
 * Closes a real connection to an address of a store before it sends anything. {@link closeRealConnections} cannot find a
 * socket after its `unref()`, which clients call so that they do not keep the process alive. All writes of real sockets
 * pass `_writeGeneric`, also those that have waited for the connection. Redirected sockets have their own methods.
 */
function guardRealWrites(): void {
  const original = Reflect.get(net.Socket.prototype, '_writeGeneric');
  Reflect.set(net.Socket.prototype, '_writeGeneric', function (this: net.Socket, ...args: unknown[]) {
    if (this.remotePort !== undefined) {
      const { routes, closed } = network();
      for (const route of routes) closeIfCovered(this, route.patterns());
      closeIfCovered(this, closed.get(testGlobal())?.patterns ?? []);
    }
    return Reflect.apply(original, this, args);
  });
}

/** A redirected connection is not encrypted, so a test needs no certificate. */
function redirectTls(): void {
  const original = tls.connect;
  tls.connect = (...args: unknown[]) => {
    const address = addressIn(args);
    if (!isRedirected(address, args)) return Reflect.apply(original, tls, args);
    const socket = Object.assign(new net.Socket(), { encrypted: true, authorized: true });
    return connect(socket, address, args, ['connect', 'ready', 'secureConnect']);
  };
}

/** Returns the IP address of the store that has this host name, or `undefined` if there is none. */
function resolve(name: unknown): string | undefined {
  if (typeof name !== 'string' || net.isIP(name) !== 0 || isLocal(name)) return undefined;
  const wanted = name.toLowerCase();
  const { routes, dialled, closed } = network();
  const isWanted = ({ host }: AddressPattern) => host === wanted;
  const hasName = (route: Route) => dialled.get(wanted) === route.host || route.patterns().some(isWanted);
  // With the real IP address for the name of a closed store, a client that reconnects would pass by the refusal of that name.
  const ofNoStore = closed.get(testGlobal())?.patterns.some(isWanted) ? ownHostOf(0) : undefined;
  return routes.findLast(hasName)?.host ?? ofNoStore;
}

/**
 * Two clients resolve the host name themselves, and fail if it does not exist: node-redis during its handshake, and
 * `Cluster` of ioredis. `node:net` passes options to the function with a callback, and so still receives the real address.
 * Thus a database on another port of the same host stays reachable.
 */
function redirectLookups(): void {
  const withCallback = dns.lookup;
  const withPromise = dns.promises.lookup;
  // The proxy keeps the property with which `util.promisify` builds its result.
  dns.lookup = new Proxy(withCallback, {
    apply(_, self, args) {
      const [name, callback] = args;
      const address = typeof callback === 'function' ? resolve(name) : undefined;
      if (address === undefined) return Reflect.apply(withCallback, self, args);
      return nextTick(() => callback(null, address, 4));
    },
  });
  dns.promises.lookup = new Proxy(withPromise, {
    apply(_, self, args) {
      const [name, options] = args;
      const address = options?.all ? undefined : resolve(name);
      if (address === undefined) return Reflect.apply(withPromise, self, args);
      return Promise.resolve({ address, family: 4 });
    },
  });
}

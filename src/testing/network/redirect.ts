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
import type { Address } from '../../net/address.js';
import { nextTick } from '../../timers.js';
import { type AddressPattern, isLocal, isOwnHost, matches, ownHostOf } from './addresses.js';
import { redirectSocket, silenceSocket } from './socket.js';

/** A store as the redirect sees it. */
export interface Route {
  /** The IP address that only this store has. */
  readonly host: string;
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
  /** The addresses that the stores of a finished test file had, by the `Object.prototype` of its sandbox. */
  readonly ended: WeakMap<object, readonly AddressPattern[]>;
  hostCount: number;
  /** Called for each connection, before its route is selected. */
  beforeRouting?: (() => void) | undefined;
  /** Called for each redirected connection. */
  onDial?: (() => void) | undefined;
}

/** Test runners can load this module again for each file, but `node:net` only once. So the state is kept there. */
const NETWORK = Symbol.for('holdfast.testing.network');

/** Returns the routes of this thread. The first call installs the redirect. */
export function network(): Network {
  if (!Object.hasOwn(net, NETWORK)) {
    const value: Network = { routes: [], dialled: new Map(), ended: new WeakMap(), hostCount: 0 };
    Object.defineProperty(net, NETWORK, { value });
    redirectTcp();
    redirectTls();
    redirectLookups();
    modules.syncBuiltinESMExports();
  }
  return Reflect.get(net, NETWORK);
}

/** Returns an IP address that no open store has. */
export function newHost(): string {
  for (const state = network(); ; ) {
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
      patterns !== undefined && (isOwnHost(address.host) || patterns.some((one) => matches(one, address)))
    );
  });
}

function isRedirected(address: Address | undefined, args: readonly unknown[]): address is Address {
  if (address === undefined) return false;
  network().beforeRouting?.();
  return isOwnHost(address.host) || routeTo(address) !== undefined || isLeftOver(address, args);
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
  return redirectSocket(socket, address, () => routeTo(address)?.dial(address), events);
}

/** `net.connect` and `net.createConnection` call this method, even if a module has kept a reference to them. */
function redirectTcp(): void {
  const { prototype } = net.Socket;
  const original = prototype.connect;
  prototype.connect = function (this: net.Socket, ...given: unknown[]) {
    // `net.connect` passes its arguments as one array.
    const args: unknown[] = Array.isArray(given[0]) ? given[0] : given;
    const address = this instanceof tls.TLSSocket ? undefined : addressIn(args);
    if (!isRedirected(address, args)) return Reflect.apply(original, this, given);
    return connect(this, address, args, ['connect', 'ready']);
  };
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
  const { routes, dialled } = network();
  const hasName = (route: Route) =>
    dialled.get(wanted) === route.host || route.patterns().some(({ host }) => host === wanted);
  return routes.findLast(hasName)?.host;
}

/**
 * Two clients resolve the host name themselves, and fail if it does not exist: node-redis during its handshake, and
 * `Cluster` of ioredis. `node:net` passes options to the function with a callback, and so still receives the real address.
 * Thus a database on another port of the same host stays reachable.
 */
function redirectLookups(): void {
  const [withCallback, withPromise] = [dns.lookup, dns.promises.lookup];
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

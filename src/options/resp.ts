/** Checks the option `resp` of `open`, and adds its defaults. */
import { hostname } from 'node:os';
import { limits } from '../limits.js';
import { formatAddress, isLoopback, parseAddress } from '../net/address.js';
import type { LinkPeer } from '../net/link.js';
import type { TlsSource } from '../net/tls-files.js';
import { directory, socketPath, text, unknownNames, whole } from '../option-checks.js';
import { checkRespTls, type RespTlsOptions } from './tls.js';

/** Addresses for Redis clients: a port, a Unix domain socket, or both. */
export interface RespOptions {
  /** Port, 0 to 65535. With 0 the system selects a free one, see `store.respAddress`. Default: none. */
  port?: number | undefined;
  /** Host name or address to listen on. Needs `port`. Default: `'127.0.0.1'`. */
  host?: string | undefined;
  /** Makes the port accept only TLS. Needs `port`, and does not apply to `path`. Default: none. */
  tls?: RespTlsOptions | undefined;
  /**
   * Path of a Unix domain socket. It is removed by `close`. A socket that a dead process has left is replaced. Default:
   * none.
   */
  path?: string | undefined;
  /** The only password of the user `default`, like `requirepass` in Redis. Default: none. */
  password?: string | undefined;
  /**
   * Users from name to rules of `ACL SETUSER`, such as `'on >password ~cart:* +@read'`. The user `default` is then off,
   * unless it has rules or `password` is set. Default: only `default`, with all permissions.
   */
  users?: Readonly<Record<string, string>> | undefined;
  /**
   * Path of an ACL file of Redis, instead of `users`. `ACL LOAD` and `ACL SAVE` use it, too. `open` rejects with `IO` if
   * it cannot be read, and with a `TypeError` for an invalid line. Default: none.
   */
  aclFile?: string | undefined;
  /**
   * Whether clients beyond loopback are refused while `default` needs no password. Default: true, unless `insecure` or
   * `resp.tls.caFile` is set.
   */
  protectedMode?: boolean | undefined;
  /**
   * The host that `SENTINEL`, `CLUSTER` and `INFO` name for this port on all peers. Needs `port`. Default: `host`, or
   * the host of this peer in `peers` if the port listens on all addresses.
   */
  announceHost?: string | undefined;
  /** The port that these commands name, for NAT and containers. Needs `port`. Default: the port that is open. */
  announcePort?: number | undefined;
  /** The name of the master for Sentinel clients. The same on every peer. Default: `'mymaster'`. */
  masterName?: string | undefined;
  /**
   * Makes the port a node of a Redis Cluster, which replies with `MOVED` for keys of other leaders. The same on every
   * peer. Needs `port`. Default: false, so the port serves all keys.
   */
  cluster?: boolean | undefined;
  /**
   * Number of clients above which further ones are refused, like `maxclients` in Redis. Clients are also refused if
   * they would take one of the last 25 % of the file descriptors of the process. Default: 10,000.
   */
  maxClients?: number | undefined;
  /**
   * Bytes of requests that a client can send in advance, like `client-query-buffer-limit` in Redis. Above this, the
   * store closes the connection and emits `clientDropped`. It also limits a transaction. All clients together can send
   * twice as much, or 256 MiB if that is more. At least 1 MiB. Default: 1 GiB.
   */
  maxInputBytes?: number | undefined;
}

/** Addresses for Redis clients with all defaults. */
export interface CheckedRespOptions<Tls = TlsSource> {
  readonly tls: Tls | undefined;
  readonly tcp: { readonly port: number; readonly host: string } | undefined;
  readonly path: string | undefined;
  readonly access: ReturnType<typeof checkAccess>;
  readonly discovery: Discovery;
  readonly maxClients: number;
  readonly maxInputBytes: number;
}

/** How Sentinel and cluster clients find the port. */
export interface Discovery {
  /** The announced host. Empty for a store without peers that listens on all addresses. */
  readonly host: string;
  /** The announced port, if it differs from the open one. */
  readonly port: number | undefined;
  readonly isTls: boolean;
  /** Whether the other peers may name the address. False for loopback if they run on other machines. */
  readonly isShared: boolean;
  readonly masterName: string;
  readonly isCluster: boolean;
}

const RESP_NAMES = [
  ...(['port', 'host', 'path', 'tls', 'password', 'users', 'aclFile', 'protectedMode'] as const),
  ...(['announceHost', 'announcePort', 'masterName', 'cluster', 'maxClients', 'maxInputBytes'] as const),
] satisfies (keyof RespOptions)[];

/** Matches `0.0.0.0` and `::`. */
const ALL_ADDRESSES = /^[0.:]+$/;

/** Returns `undefined` without the option. Throws a `TypeError` or `RangeError` for an invalid value. */
export function checkResp(
  { resp, insecure }: { readonly resp?: RespOptions; readonly insecure?: boolean | undefined },
  self: LinkPeer,
  peers: readonly LinkPeer[],
): CheckedRespOptions | undefined {
  if (resp === undefined) return undefined;
  if (typeof resp !== 'object' || resp === null) throw new TypeError('resp must be an object');
  unknownNames(resp, RESP_NAMES, 'option of resp');
  const { port, host, path } = resp;
  const { maxClients = limits.respConnectionsMax, maxInputBytes = limits.respInputBytesMax } = resp;
  if (port === undefined && (path === undefined || host !== undefined))
    throw new TypeError('resp needs a port or a path, and resp.host needs a port');
  const needsPort = (['tls', 'announceHost', 'announcePort', 'cluster'] as const).find((name) => resp[name]);
  if (port === undefined && needsPort !== undefined) throw new TypeError(`resp.${needsPort} needs a port`);
  const tcp =
    port === undefined
      ? undefined
      : { port: whole(port, 'resp.port', 0, 65_535), host: text(host ?? '127.0.0.1', 'resp.host') };
  return {
    tcp,
    tls: checkRespTls(resp.tls),
    access: checkAccess(resp, insecure),
    discovery: checkDiscovery(resp, self, peers),
    path: path === undefined ? undefined : socketPath(path, 'resp.path'),
    maxClients: whole(maxClients, 'resp.maxClients', 1, 2 ** 31 - 1),
    maxInputBytes: whole(
      maxInputBytes,
      'resp.maxInputBytes',
      limits.respInputBytesMin,
      Number.MAX_SAFE_INTEGER,
    ),
  };
}

function checkDiscovery(resp: RespOptions, self: LinkPeer, peers: readonly LinkPeer[]): Discovery {
  const { announceHost, announcePort, masterName = 'mymaster', cluster = false } = resp;
  if (typeof cluster !== 'boolean') throw new TypeError('resp.cluster must be a boolean');
  if (!/^[!-~]+$/.test(text(masterName, 'resp.masterName')))
    throw new TypeError('resp.masterName must consist of ASCII characters other than spaces');
  let host =
    announceHost === undefined ? (resp.host ?? '127.0.0.1') : text(announceHost, 'resp.announceHost');
  if (announceHost !== undefined) checkAnnouncedHost(host);
  else if (ALL_ADDRESSES.test(host) && self.address !== '') host = parseAddress(self.address).host;
  else if (ALL_ADDRESSES.test(host)) host = peers.length === 0 ? '' : hostname();
  const isOneMachine = peers.every(({ address }) => isLoopback(parseAddress(address).host));
  return {
    host,
    port: announcePort === undefined ? undefined : whole(announcePort, 'resp.announcePort', 1, 65_535),
    isTls: resp.tls !== undefined,
    isShared: announceHost !== undefined || isOneMachine || !isLoopback(host),
    masterName,
    isCluster: cluster,
  };
}

function checkAnnouncedHost(host: string): void {
  try {
    if (!ALL_ADDRESSES.test(parseAddress(formatAddress({ host, port: 1 })).host)) return;
  } catch {
    // The error of the parser would name a port.
  }
  throw new TypeError('resp.announceHost must be a host name or the IP address of a machine, without a port');
}

/** Checks how the port for Redis clients is protected. `resp/acl/setup.ts` checks the rules of the users. */
function checkAccess(resp: RespOptions, insecure = false) {
  const { host = 'localhost', password, users, aclFile, tls } = resp;
  const { protectedMode = !insecure && tls?.caFile === undefined } = resp;
  if (typeof protectedMode !== 'boolean') throw new TypeError('resp.protectedMode must be a boolean');
  if (users !== undefined) {
    if (typeof users !== 'object' || users === null || Symbol.iterator in users)
      throw new TypeError('resp.users must be an object of name to rules');
    if (aclFile !== undefined) throw new TypeError('set either resp.users or resp.aclFile');
    for (const [name, rules] of Object.entries(users)) text(rules, `resp.users.${name}`);
  }
  if (
    protectedMode &&
    !insecure &&
    (password ?? users ?? aclFile ?? tls) === undefined &&
    !isLoopback(host)
  ) {
    const choices =
      'set resp.password (--resp-password-file), resp.aclFile (--acl-file) or insecure (--insecure)';
    throw new TypeError(`every process that reaches resp.host ${host} could use all data; ${choices}`);
  }
  return {
    password: password === undefined ? undefined : text(password, 'resp.password'),
    users: users && { ...users },
    aclFile: aclFile === undefined ? undefined : directory(aclFile, 'resp.aclFile'),
    protectedMode,
  };
}

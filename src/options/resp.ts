/** The option `resp` of `open`: its interface, and the rules between its parts. `table.ts` has their rows. */
import { hostname } from 'node:os';
import type { Size } from '../base/option-checks.ts';
import { formatAddress, isAddress, isAnyAddress, isLoopback, parseAddress } from '../net/address.ts';
import type { LinkPeer } from '../net/link.ts';
import { TlsSource } from '../net/tls-files.ts';
import { type Checked, isSet } from './rows.ts';
import type { RESP_OPTIONS } from './table.ts';
import type { RespTlsOptions } from './tls.ts';

/** The RESP server's address. */
export interface RespAddress {
  /** Host name or IP address. */
  readonly host: string;
  /** The port, 1 to 65535. */
  readonly port: number;
}

/** RESP server options. Redis clients can connect over a TCP port, a Unix domain socket, or both. */
export interface RespOptions {
  /** TCP port, 0 to 65535. Pass 0 to pick a free port, then read it from `store.respAddress`. Default: none. */
  port?: number | undefined;
  /** Host name or address to listen on. Requires `port`. Default: `'127.0.0.1'`. */
  host?: string | undefined;
  /** Accept only TLS connections. Requires `port`, and does not apply to `path`. Default: none. */
  tls?: RespTlsOptions | undefined;
  /**
   * Path of a Unix domain socket. It is removed by `close`. A stale socket left by a dead process is replaced. On
   * Windows, it must be a named pipe, such as `\\.\pipe\orders`. Default: none.
   */
  path?: string | URL | undefined;
  /** The `default` user's sole password, like `requirepass` in Redis. Default: none. */
  password?: string | undefined;
  /**
   * Maps user names to `ACL SETUSER` rules, such as `'on >password ~cart:* +@read'`. The `default` user is then
   * disabled, unless it has rules or `password` is set. Default: only `default`, with all permissions.
   */
  users?: Readonly<Record<string, string>> | undefined;
  /**
   * Path to a Redis ACL file, instead of `users`. `ACL LOAD` and `ACL SAVE` use it, too. `open` rejects with `IO` if it
   * is not a readable regular file, and with a `TypeError` for an invalid line. Default: none.
   */
  aclFile?: string | URL | undefined;
  /**
   * The host that `SENTINEL`, `CLUSTER` and `INFO` on every peer advertise for this RESP server. Requires `port`.
   * Default: `host`, or this peer's host in `peers` if the server listens on all addresses.
   */
  announceHost?: string | undefined;
  /**
   * The port that `SENTINEL`, `CLUSTER` and `INFO` advertise, for NAT and containers. Requires `port`. Default: the
   * listening port.
   */
  announcePort?: number | undefined;
  /** The master name reported to Sentinel clients. Must match on every peer. Default: `'mymaster'`. */
  masterName?: string | undefined;
  /**
   * Act as a Redis Cluster node, replying with `MOVED` for keys whose shard another peer leads. Must match on every
   * peer. Requires `port`. Default: false, so the RESP server serves all keys.
   */
  cluster?: boolean | undefined;
  /**
   * Maximum number of clients, like `maxclients` in Redis. New clients are also refused if they would use any of the
   * last 25% of the process's file descriptors. Default: 10,000.
   */
  maxClients?: number | undefined;
  /**
   * Maximum buffered request bytes per client, like `client-query-buffer-limit` in Redis. Above this, the store closes
   * the connection and emits `clientDropped`. It also caps the size of a transaction. The limit across all clients is
   * twice this value or 256 MiB, whichever is greater. At least 1 MiB. Default: 1 GiB.
   */
  maxInputBytes?: Size | undefined;
}

/** The parts of `resp` with their defaults, each checked by itself. */
type RespValues = Checked<typeof RESP_OPTIONS>;

/** The `resp` option with all defaults, and with what follows from its parts together. */
export interface CheckedRespOptions<Tls = TlsSource> extends Omit<RespValues, 'tls'> {
  readonly tls: Tls | undefined;
  /** `undefined` if there is only a Unix domain socket. */
  readonly tcp: { readonly port: number; readonly host: string } | undefined;
  readonly access: ReturnType<typeof checkAccess>;
  readonly discovery: Discovery;
}

/** How Sentinel and cluster clients find the RESP server. */
export interface Discovery {
  /**
   * The announced host. It is empty if it is not a valid host, or if a store without peers listens on all addresses.
   * A discovered process that listens on all addresses keeps `0.0.0.0` or `::`, which stands for its listed host.
   */
  readonly host: string;
  /** The announced port, if it differs from the open one. */
  readonly port: number | undefined;
  readonly isTls: boolean;
  /** Whether the other peers may name the address. False for loopback if they run on other machines. */
  readonly isShared: boolean;
  readonly masterName: string;
  readonly isCluster: boolean;
}

/** What the `resp` option depends on outside of itself. */
interface Surroundings {
  readonly self: LinkPeer;
  /** Empty for a process alone, and with discovery. */
  readonly peers: readonly LinkPeer[];
  readonly isDiscovered: boolean;
  readonly listen: string | undefined;
  readonly insecure: boolean;
}

/** Checks that the parts of `resp` fit together, or throws a `TypeError`. `given` is the option without defaults. */
export function checkResp(resp: RespValues, given: RespOptions, store: Surroundings): CheckedRespOptions {
  const { port, host, path, tls } = resp;
  if (port === undefined && (path === undefined || isSet(given.host)))
    throw new TypeError('resp needs a port or a path, and resp.host needs a port');
  const needsPort = (['tls', 'announceHost', 'announcePort', 'cluster'] as const).find((name) => resp[name]);
  if (port === undefined && needsPort !== undefined) throw new TypeError(`resp.${needsPort} needs a port`);
  return {
    ...resp,
    tcp: port === undefined ? undefined : { port, host },
    tls: tls && new TlsSource({ ...tls, option: 'resp.tls', usages: ['serverAuth'], rules: {} }),
    access: checkAccess(resp, store.insecure),
    discovery: discoveryOf(resp, store),
  };
}

function discoveryOf(resp: RespValues, store: Surroundings): Discovery {
  const found = resp.announceHost ?? reachableHostOf(resp.host, store);
  // The host name of a container can consist of digits only. The other peers would refuse a report with that address.
  const host = isAddress(formatAddress({ host: found, port: 1 })) ? found : '';
  const addresses = store.isDiscovered ? [store.listen] : store.peers.map(({ address }) => address);
  const isOneMachine = addresses.every((one) => one !== undefined && isLoopback(parseAddress(one).host));
  return {
    host,
    port: resp.announcePort,
    isTls: resp.tls !== undefined,
    isShared: resp.announceHost !== undefined || isOneMachine || !isLoopback(host),
    masterName: resp.masterName,
    isCluster: resp.cluster,
  };
}

/** Clients cannot connect to `0.0.0.0`, so a server listening there advertises the host that its peers use. */
function reachableHostOf(host: string, { self, peers, isDiscovered, listen }: Surroundings): string {
  if (!isAnyAddress(host)) return host;
  if (self.address !== '') return parseAddress(self.address).host;
  if (isDiscovered) return listen === undefined ? hostname() : host;
  return peers.length === 0 ? '' : hostname();
}

/** Checks how the RESP server is secured. `resp-server/users/setup.ts` validates the ACL rules. */
function checkAccess(resp: RespValues, insecure: boolean) {
  const { host, password, users, aclFile, tls } = resp;
  const protectedMode = !insecure && tls?.caFile === undefined;
  if (users !== undefined && aclFile !== undefined)
    throw new TypeError('set either resp.users or resp.aclFile');
  const isOpenToAll = (password ?? users ?? aclFile ?? tls) === undefined && !isLoopback(host);
  if (isOpenToAll && !insecure) {
    const choices =
      'set resp.password (--resp-password-file), resp.aclFile (--acl-file) or insecure (--insecure)';
    throw new TypeError(`every process that reaches resp.host ${host} has full access; ${choices}`);
  }
  return { password, users, aclFile, protectedMode };
}

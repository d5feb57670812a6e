/** Checks the options of `open` and adds the defaults. Unknown options and invalid values throw at once. */

import { createHash, randomBytes } from 'node:crypto';
import type { BackupOptions } from '../backups/schedule.js';
import { checkSignal } from '../commands/options.js';
import { EVENTS, type Logger, type StoreEvents } from '../events.js';
import { limits } from '../limits.js';
import type { FsyncMode } from '../log/disk-protocol.js';
import type { NativeMemoryLimit } from '../native/addon.js';
import { type CollectionLimits, checkLimits } from '../native/collection-limits.js';
import { checkKeyspaceEvents, type NotificationOptions } from '../native/keyspace-events.js';
import { isLoopback, parseAddress } from '../net/address.js';
import type { PeerRole } from '../net/handshake.js';
import type { LinkPeer } from '../net/link.js';
import type { TlsSource } from '../net/tls-files.js';
import { directory, text, unknownNames, whole } from '../option-checks.js';
import type { Timers } from '../raft/types.js';
import { checkMemoryOptions, MEMORY_OPTIONS, type MemoryOptions } from './keyspace.js';
import { type CheckedRespOptions, checkResp, type RespOptions } from './resp.js';
import { type ClientTlsOptions, checkPeerTls, type PeerTlsOptions } from './tls.js';

/**
 * Options of {@link open}. The memory options apply to all shards of a process together. They must be the
 * same on every peer, because the leader of a shard selects the keys to evict for all peers.
 */
export interface OpenOptions extends MemoryOptions, NotificationOptions {
  /**
   * Uses the data of a peer instead of a copy: `host:port` or the path of a Unix domain socket, as in the option `resp` of
   * the peer. With a list, another address is used if one fails. Only `name`, `timeoutMs`, `openTimeoutMs`, `signal`,
   * `username`, `password`, `tls`, `on` and `logger` can be combined with it. Default: none.
   */
  connect?: string | readonly string[] | undefined;
  /** With `connect`: a user of the peer's option `resp`. Needs `password`. Default: `'default'`. */
  username?: string | undefined;
  /** With `connect`: the user's password. `open` rejects with `WRONGPASS` if all addresses refuse it. Default: none. */
  password?: string | undefined;
  /**
   * Keeps the data in Redis, Valkey or a Redis Cluster: `redis[s]://[user:password@]host[:port][/database]`. A list
   * names several servers of one cluster. Needs the package `ioredis`, and can be combined with the same options as
   * `connect`. A failover of Redis can lose acknowledged writes. Default: none.
   */
  redis?: string | readonly string[] | undefined;
  /**
   * Name of this peer, a key of `peers`. A process that starts with the name of a lost member takes its place.
   * Default: `'main'`, and for a replica a random name.
   */
  name?: string | undefined;
  /**
   * Peers from name to `host:port`, including this one. All of them are needed to found the cluster, and must
   * then have the same list. Later starts use it only to find the cluster, which knows its members: see
   * {@link Store.members}. Default: this process alone.
   */
  peers?: Readonly<Record<string, string>>;
  /**
   * `'member'`: this process can have a vote. `'replica'`: it never has one. A replica has a full copy of the data
   * with synchronous reads, sends writes to the leaders, and can start and stop at any time. It needs `peers`,
   * but need not be among them. `'witness'`: it has a vote and the newest log entries, but no data. With a witness,
   * two copies tolerate the failure of one. Commands on it reject with `NOT_PEER`. Default: `'member'`.
   */
  role?: PeerRole | undefined;
  /**
   * Directory for the log and for snapshots. It is created if missing. Each peer needs its own. Default:
   * memory only. A restarted peer then copies the data from the others. If a majority ends without `close`, the
   * cluster accepts no more writes. If all peers end, the data is lost.
   */
  dir?: string | undefined;
  /**
   * Shared secret of the peers. It authenticates them, but encrypts nothing. Default: none.
   */
  secret?: string | undefined;
  /**
   * Mutual TLS between the peers. With `secret`, a process needs both. With `connect` or `redis`: TLS for the connections
   * of this client. `open` rejects with `TLS` if the files cannot be used. Default: none.
   */
  tls?: PeerTlsOptions | ClientTlsOptions | undefined;
  /**
   * Allows listening beyond loopback without authentication. Every process that reaches such a port can read and change
   * all data. Default: false.
   */
  insecure?: boolean | undefined;
  /**
   * Time in milliseconds after which a spare takes the vote of a member that is away. A spare is a running process
   * with `role: 'member'` that is not a member. The same on every peer. Default: never.
   */
  replaceAfterMs?: number | undefined;
  /** Address to listen on, if it differs from the one in `peers`. */
  listen?: string | undefined;
  /**
   * Number of shards, 1 to 64. Each has its own log and leader. Fixed at the first start of the cluster.
   * Default: 1.
   */
  shards?: number;
  /**
   * When a write is synced to disk: before it is acknowledged (`'always'`), or within a second
   * (`'everysec'`). Needs `dir`. Default: `'always'`.
   */
  fsync?: FsyncMode;
  /** Time in milliseconds after which a call rejects with `NO_QUORUM` or `TIMEOUT`. Default: 10,000. */
  timeoutMs?: number;
  /**
   * Rejects calls with `NO_QUORUM` as soon as this peer knows that it reaches neither a leader nor a majority,
   * instead of after `timeoutMs`. Calls still wait during a failover. Default: false.
   */
  failFast?: boolean | undefined;
  /**
   * Time in milliseconds after which `open` rejects with `NO_QUORUM` if the other peers cannot be reached.
   * Default: 60,000.
   */
  openTimeoutMs?: number;
  /**
   * Time in milliseconds that `close` may take to pass on the vote of this peer. Then it closes anyway, and emits
   * `unsafeClose`. Default: 10,000.
   */
  closeTimeoutMs?: number | undefined;
  /**
   * Limits for compact encodings and for scripts. The same on every peer, and fixed at the first start of the cluster.
   * Default: those of Redis.
   */
  limits?: Partial<CollectionLimits>;
  /**
   * Timers of elections and leases, fixed at the first start of the cluster. Only for connections slower than a
   * local network.
   */
  timers?: Partial<Timers>;
  /** Size of the log at which a shard writes a snapshot and removes old entries. Default: 64 MiB. */
  snapshotLogBytes?: number;
  /**
   * Time in milliseconds for which you can return to the previous release of holdfast, after all peers run a new
   * one. Then the cluster version rises: see {@link Store.upgrade}. Set the same value on every peer. Default: 24 hours.
   */
  rollbackWindowMs?: number | undefined;
  /** Port and users for Redis clients. Default: none. */
  resp?: RespOptions;
  /**
   * Makes scheduled backups of this peer's memory, as {@link Store.save} does. The events `backup` and
   * `backupFailed` report them. A failed backup does not affect the store. To restore one, use
   * {@link latestBackup} and `load`. Default: none.
   */
  backup?: BackupOptions;
  /** Aborts `open`. */
  signal?: AbortSignal;
  /** Listeners for events, including those during `open`. */
  on?: StoreListeners;
  /** Logs every event, such as `console` or a logger of pino. Its exceptions are ignored. Default: none. */
  logger?: Logger | undefined;
}

/** Listeners for each event. */
export type StoreListeners = { [E in keyof StoreEvents]?: (...args: StoreEvents[E]) => void };

/** Options of `open` with all defaults. */
export interface CheckedOptions {
  readonly self: LinkPeer;
  readonly role: PeerRole;
  /** Ordered by name. */
  readonly peers: readonly LinkPeer[];
  /** Whether the store has a log. */
  readonly replicated: boolean;
  readonly dir: string | undefined;
  readonly secret: string | undefined;
  readonly tls: TlsSource | undefined;
  readonly insecure: boolean;
  /** Where to listen for other peers, or undefined if this process accepts no connections. */
  readonly listen: string | undefined;
  readonly shards: number;
  readonly replaceAfterMs: number | undefined;
  readonly fsync: FsyncMode;
  readonly timeoutMs: number;
  readonly failFast: boolean;
  readonly openTimeoutMs: number;
  readonly closeTimeoutMs: number;
  readonly timers: Timers;
  /** The timers that the application has set. */
  readonly givenTimers: Partial<Timers>;
  readonly limits: CollectionLimits;
  readonly snapshotLogBytes: number;
  readonly notifyKeyspaceEvents: string;
  readonly rollbackWindowMs: number;
  readonly memoryLimit: NativeMemoryLimit | undefined;
  readonly resp: CheckedRespOptions | undefined;
  readonly backup: Required<BackupOptions> | undefined;
  readonly signal: AbortSignal | undefined;
  readonly on: StoreListeners;
  readonly logger: Logger | undefined;
}

const NAMES = [
  'connect',
  'redis',
  'username',
  'password',
  'name',
  'peers',
  'role',
  'dir',
  'secret',
  'tls',
  'insecure',
  'listen',
  'replaceAfterMs',
  'shards',
  'fsync',
  'timeoutMs',
  'failFast',
  'openTimeoutMs',
  'closeTimeoutMs',
  'timers',
  'limits',
  'snapshotLogBytes',
  'notifyKeyspaceEvents',
  'rollbackWindowMs',
  ...MEMORY_OPTIONS,
  'resp',
  'backup',
  'signal',
  'on',
  'logger',
] as const satisfies readonly (keyof OpenOptions)[];

/**
 * Checks the options and adds the defaults. Throws a `TypeError` or `RangeError` with the name of the option.
 */
export function checkOpenOptions(options: OpenOptions, defaultTimers: Timers): CheckedOptions {
  if (typeof options !== 'object' || options === null) throw new TypeError('options must be an object');
  unknownNames(options, NAMES, 'option');
  if ((options.username ?? options.password) !== undefined)
    throw new TypeError('username and password need connect; for Redis clients, set resp.password');
  const role = checkRole(options);
  const name = text(options.name ?? (role === 'replica' ? `replica-${randomName()}` : 'main'), 'name');
  const peers = checkPeers(options.peers);
  const self = checkSelf(name, role, peers, options.name !== undefined);
  const fsync = options.fsync ?? 'always';
  if (fsync !== 'always' && fsync !== 'everysec') throw new TypeError("fsync must be 'always' or 'everysec'");
  if (options.fsync !== undefined && options.dir === undefined) throw new TypeError('fsync needs dir');
  if (options.listen !== undefined) parseAddress(text(options.listen, 'listen'));
  const listen = options.listen ?? (self.address === '' ? undefined : self.address);
  const replicated = options.peers !== undefined || options.dir !== undefined;
  const shards = whole(options.shards ?? 1, 'shards', 1, limits.shardsMax);
  if (shards > 1 && !replicated) throw new TypeError('shards need peers or dir');
  return {
    self,
    role,
    peers: peers.length === 0 ? [self] : peers,
    replicated,
    shards,
    fsync,
    dir: options.dir === undefined ? undefined : directory(options.dir, 'dir'),
    ...checkSecurity(options, replicated ? listen : undefined),
    listen,
    replaceAfterMs:
      options.replaceAfterMs === undefined
        ? undefined
        : whole(options.replaceAfterMs, 'replaceAfterMs', 1_000, 2 ** 40),
    failFast: checkFailFast(options),
    timeoutMs: whole(options.timeoutMs ?? 10_000, 'timeoutMs', 1, 2 ** 31 - 1),
    openTimeoutMs: whole(options.openTimeoutMs ?? 60_000, 'openTimeoutMs', 1, 2 ** 31 - 1),
    closeTimeoutMs: whole(options.closeTimeoutMs ?? 10_000, 'closeTimeoutMs', 1, 2 ** 31 - 1),
    timers: checkTimers(options.timers ?? {}, defaultTimers),
    givenTimers: options.timers ?? {},
    limits: checkLimits(options.limits),
    notifyKeyspaceEvents: checkKeyspaceEvents(options),
    snapshotLogBytes: whole(options.snapshotLogBytes ?? 64 * 1024 * 1024, 'snapshotLogBytes', 1024, 2 ** 40),
    rollbackWindowMs: whole(options.rollbackWindowMs ?? 86_400_000, 'rollbackWindowMs', 0, 2 ** 40),
    memoryLimit: checkMemoryOptions(options),
    resp: checkResp(options, self, peers),
    backup: checkBackup(options.backup),
    signal: checkSignal(options.signal),
    on: checkListeners(options.on ?? {}),
    logger: checkLogger(options.logger),
  };
}

/** A digest of a JSON value as 32 hex digits. */
export function digestOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 32);
}

function checkFailFast({ failFast = false }: OpenOptions): boolean {
  if (typeof failFast !== 'boolean') throw new TypeError('failFast must be true or false');
  return failFast;
}

/** Checks how the port of the peers is protected. */
function checkSecurity(options: OpenOptions, listen: string | undefined) {
  const { insecure = false } = options;
  if (typeof insecure !== 'boolean') throw new TypeError('insecure must be a boolean');
  if (options.tls !== undefined && (options.peers ?? listen) === undefined)
    throw new TypeError('tls needs peers; for Redis clients, set resp.tls');
  const secret = options.secret === undefined ? undefined : text(options.secret, 'secret');
  const tls = checkPeerTls(options.tls, listen !== undefined);
  if (secret === undefined && !insecure) {
    if (options.tls && 'optional' in options.tls && options.tls.optional)
      throw new TypeError('tls.optional needs secret or insecure');
    if (tls === undefined && listen !== undefined && !isLoopback(parseAddress(listen).host)) {
      const choices = 'set secret (--secret-file), tls (--tls-cert) or insecure (--insecure)';
      throw new TypeError(`every process that reaches ${listen} could act as a peer; ${choices}`);
    }
  }
  return { secret, tls, insecure };
}

function checkRole(options: OpenOptions): PeerRole {
  const { role = 'member', peers } = options;
  if (role === 'member' || role === 'replica') return role;
  if (role !== 'witness') throw new TypeError("role must be 'member', 'replica' or 'witness'");
  if (Object.keys(peers ?? {}).length < 2) throw new TypeError("role: 'witness' needs other peers");
  const needsData = (['resp', 'backup'] as const).find((name) => options[name] !== undefined);
  if (needsData !== undefined) throw new TypeError(`a witness has no data; set ${needsData} on another peer`);
  return role;
}

/** Returns this process as the others see it. */
function checkSelf(name: string, role: PeerRole, peers: readonly LinkPeer[], isNamed: boolean): LinkPeer {
  const self = peers.find((peer) => peer.name === name);
  if (role === 'replica' && peers.length === 0) throw new TypeError("role: 'replica' needs peers");
  if (self !== undefined || role === 'replica' || peers.length === 0) return self ?? { name, address: '' };
  const names = peers.map((peer) => peer.name).join(', ');
  if (!isNamed) throw new TypeError(`peers needs name; set it to the name of this peer, one of ${names}`);
  throw new TypeError(`name ${JSON.stringify(name)} is not among the peers: ${names}`);
}

function randomName(): string {
  return randomBytes(4).toString('hex');
}

/** Returns the peers in the order of their names. Empty for a process alone. */
function checkPeers(peers: OpenOptions['peers']): LinkPeer[] {
  if (peers === undefined) return [];
  if (typeof peers !== 'object' || peers === null || Array.isArray(peers)) {
    throw new TypeError('peers must be an object of name to address');
  }
  const byAddress = new Map<string, string>();
  const names = Object.keys(peers).sort();
  if (names.length === 0) throw new TypeError('peers must not be empty');
  return names.map((peer) => {
    const address = text(peers[peer], `peers.${peer}`);
    parseAddress(address);
    const twin = byAddress.get(address);
    if (twin !== undefined)
      throw new TypeError(`peers ${twin} and ${peer} have the same address, ${address}`);
    byAddress.set(address, peer);
    return { name: peer, address };
  });
}

function checkTimers(given: Partial<Timers>, defaults: Timers): Timers {
  if (typeof given !== 'object' || given === null) throw new TypeError('timers must be an object');
  unknownNames(given, Object.keys(defaults), 'timer');
  for (const [name, value] of Object.entries(given)) {
    if (typeof value !== 'number' || !(value > 0))
      throw new RangeError(`timers.${name} must be a positive number`);
  }
  const timers = { ...defaults, ...given };
  const { drift, heartbeatMs, leaseMs, electionTimeoutMs } = timers;
  if (drift >= 0.5) throw new RangeError('timers.drift must be below 0.5');
  if (leaseMs < 3 * heartbeatMs)
    throw new RangeError('timers.leaseMs must be at least three times timers.heartbeatMs');
  if (electionTimeoutMs < leaseMs)
    throw new RangeError('timers.electionTimeoutMs must be at least timers.leaseMs');
  return timers;
}

function checkBackup(backup: OpenOptions['backup']): CheckedOptions['backup'] {
  if (backup === undefined) return undefined;
  if (typeof backup !== 'object' || backup === null) throw new TypeError('backup must be an object');
  unknownNames(backup, ['dir', 'everyMs', 'keep'], 'option of backup');
  return {
    dir: directory(backup.dir, 'backup.dir'),
    everyMs: whole(backup.everyMs ?? 3_600_000, 'backup.everyMs', 1_000, 2 ** 31 - 1),
    keep: whole(backup.keep ?? 24, 'backup.keep', 1, 10_000),
  };
}

export function checkLogger(logger: Logger | undefined): Logger | undefined {
  const methods = [logger?.info, logger?.warn, logger?.error];
  if (logger === undefined || methods.every((method) => typeof method === 'function')) return logger;
  throw new TypeError('logger must have the methods info, warn and error, as console has');
}

export function checkListeners(on: StoreListeners): StoreListeners {
  if (typeof on !== 'object' || on === null) throw new TypeError('on must be an object of event to listener');
  unknownNames(on, EVENTS, 'event');
  for (const [event, listener] of Object.entries(on)) {
    if (typeof listener !== 'function') throw new TypeError(`on.${event} must be a function`);
  }
  return on;
}

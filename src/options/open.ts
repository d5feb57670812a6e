/** The options of `open`: their interface, and the rules between them. `table.ts` has a row for each. */

import { randomBytes } from 'node:crypto';
import { join, sep } from 'node:path';
import { type Duration, object, type Size, unknownNames } from '../base/option-checks.js';
import type { FsyncMode } from '../disk/log-content.js';
import { makeUpName } from '../disk/made-up-name.js';
import type { NativeMemoryLimit } from '../native/addon.js';
import { native } from '../native/addon.js';
import type { CollectionLimits } from '../native/collection-limits.js';
import { isLoopback, parseAddress } from '../net/address.js';
import type { PeerRole } from '../net/handshake.js';
import type { LinkPeer } from '../net/link.js';
import { checkPskSupport } from '../net/tls.js';
import type { TlsSource } from '../net/tls-files.js';
import { TIMERS } from '../raft/limits.js';
import type { Timers } from '../raft/types.js';
import type { Logger, StoreEvents } from '../status/events.js';
import type { Health } from '../status/health.js';
import type { BackupOptions } from './backup.js';
import {
  checkDiscovery,
  hasNames,
  type ListPeers,
  type PeerSource,
  type PeersOption,
  peerSourceOf,
} from './discovery.js';
import {
  type ClockOptions,
  type MemoryOptions,
  memoryLimitOf,
  type NotificationOptions,
} from './keyspace.js';
import { type CheckedRespOptions, checkResp, type RespOptions } from './resp.js';
import { type Checked, checkValues, isSet, refusedNames } from './rows.js';
import { expandStatefulSet, type StatefulSetOptions } from './stateful-set.js';
import { type StoreOptions, type StoreSecrets, storeOptionsOf, storeSecretsOf } from './store-options.js';
import { isSrvName } from './syntax.js';
import { DEFAULT_NAME, OPTIONS, OPTIONS_EXAMPLE, SECRET_LENGTH_MIN } from './table.js';
import type { TimerOptions } from './timer-rows.js';
import { type ClientTlsOptions, checkPeerTls, type PeerTlsOptions } from './tls.js';

/**
 * Options of {@link open}. The memory options apply to all shards of a process together. They must be the
 * same on every peer, because the leader of a shard selects the keys to evict for all peers.
 */
export interface OpenOptions extends MemoryOptions, NotificationOptions, ClockOptions {
  /**
   * Uses the data of a peer instead of a copy: `host:port` or the path of a Unix domain socket, as in the option `resp` of
   * the peer. With a list, another address is used if one fails. Only `name`, `timeoutMs`, `openTimeoutMs`, `signal`,
   * `username`, `password`, `tls`, `on`, `health` and `logger` can be combined with it. A URL,
   * `redis[s]://[user:password@]host[:port]`, also sets the credentials and TLS. Default: none.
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
   * Default: `'main'`, and for a replica a random name. If `peers` has no names, the default is the host name with a
   * random part, which `dir` keeps for later starts.
   */
  name?: string | undefined;
  /**
   * Peers from name to `host:port`, including this one. All of them are needed to found the cluster, and must
   * then have the same list. Later starts use it only to find the cluster, which knows its members: see
   * {@link Store.members}. Also as the text of `--peers`: `'a=host:port,b=host:port'`. Default: this process alone.
   *
   * In these forms, the peers have no names, and all processes can have the same options. Each address must lead to one
   * process, never to a load balancer.
   * - `'orders.internal:7600'`: the A and AAAA records of a DNS name, which is resolved again every few seconds.
   * - `'_holdfast._tcp.orders.internal'`: the targets of its SRV records.
   * - A function that returns the addresses, and is called as often: see {@link ListPeers}.
   * - `['10.0.0.1:7600', '10.0.0.2:7600', '10.0.0.3:7600']`, also as one text with commas: a list that never changes.
   */
  peers?: PeersOption | undefined;
  /**
   * If `peers` has no names: the number of processes that vote, 1 to 9. The first start waits for as many, and further
   * processes have the data without a vote. The same on every peer. Default: 3.
   */
  voters?: number | undefined;
  /**
   * Time in milliseconds by which an answer for `peers` can be out of date, including all DNS caches. The first start and
   * an automatic recovery wait this long for processes that are not listed yet. If it is too short, two clusters can form.
   * The same on every peer. Default: 60,000, or 0 for a list that never changes.
   */
  listLagMs?: Duration | undefined;
  /**
   * What a cluster without `dir` does after a majority of its voters has died. `'automatic'`: it continues as soon as all
   * processes in `peers` answer, and can lose the last writes of the dead. `'manual'`: it waits for `holdfast recover`. Set
   * that if the list drops processes that are unreachable or not ready. The same on every peer. Default: `'automatic'`.
   */
  recovery?: 'automatic' | 'manual' | undefined;
  /**
   * Takes the peers from a StatefulSet of Kubernetes, instead of `peers`. The default of `name` is then the host name.
   * Members listen on all IPv4 addresses, and further pods of the StatefulSet are replicas. Default: none.
   */
  statefulSet?: StatefulSetOptions | undefined;
  /**
   * Makes this process a replica, which never has a vote. A replica has a full copy of the data with synchronous reads,
   * sends writes to the leaders, and can start and stop at any time. It needs `peers`, but need not be among them.
   * Default: false.
   */
  replica?: boolean | undefined;
  /**
   * Directory for the log and for snapshots. It is created if missing, with a `.gitignore`. Each member needs its own.
   * In production, pass an absolute path or a `URL`. Processes of one user on one machine that open the same directory share its
   * member, and each has all data in its memory. Default: memory only. A restarted peer then copies the data from the others. If a majority ends without `close`, the
   * cluster accepts no more writes. If all peers end, the data is lost.
   */
  dir?: string | URL | undefined;
  /**
   * Shared secret of the peers. It authenticates them and encrypts their connections, with TLS and a pre-shared key. Use a
   * random one for each application, such as the output of `openssl rand -hex 32`. It needs at least 16 characters,
   * unless `listen` and `peers` are fixed loopback addresses, or `tls` is set without `optional`. Default: none.
   */
  secret?: string | undefined;
  /**
   * Mutual TLS between the peers. With `secret`, a process needs both. With `connect` or `redis`: TLS for the connections
   * of this client. `open` rejects with `TLS` if the files cannot be used. Default: none.
   */
  tls?: PeerTlsOptions | ClientTlsOptions | undefined;
  /**
   * Allows listening beyond loopback without authentication. Every process that reaches such a port can read and change
   * all data. It never weakens `secret`. Default: false.
   */
  insecure?: boolean | undefined;
  /**
   * Time in milliseconds after which a spare takes the vote of a member that is away. A spare is a running process
   * that is neither a member nor a replica. The same on every peer. Needs `peers` with names. Default: never.
   */
  replaceAfterMs?: Duration | undefined;
  /**
   * Address to listen on, if it differs from the one in `peers`. If `peers` has no names, a member listens on all addresses
   * by default: at the port in `peers`, or at 7600 with an SRV name or a function.
   */
  listen?: string | undefined;
  /**
   * Number of shards, 1 to 64. Each has its own log and leader. Fixed at the first start of the cluster.
   * Default: 1.
   */
  shards?: number;
  /**
   * Spreads the data: each shard is kept on this number of members, so that further members add memory and write capacity.
   * Needs `dir` (except on a replica) and several `shards`. Fixed at the first start of the cluster. Each shard then
   * has its own part of `maxMemory`, and `store.local` only reads the keys of {@link hold}. A store without `peers` applies
   * the same rules, so that tests can use the options of production. Default: each peer has all data.
   */
  copies?: number | undefined;
  /**
   * The name of the rack or availability zone of this member. Where possible, the copies of a shard (with `copies`) or the
   * votes (if `peers` has no names) are placed in different zones. Default: none.
   */
  zone?: string | undefined;
  /**
   * With `copies`: hash tags such as `'{config}'`. This process keeps the shards of these tags in its memory, and
   * `store.local` reads the keys that contain one of them. For other keys it throws `NOT_HELD`. Each process can have its
   * own list. Without `copies`, it has no effect, because `store.local` reads all keys. Default: none.
   */
  hold?: string | readonly string[] | undefined;
  /**
   * When a write is synced to disk: before it is acknowledged (`'always'`), or within a second
   * (`'everysec'`). Needs `dir`. Default: `'always'`.
   */
  fsync?: FsyncMode;
  /** Time in milliseconds after which a call rejects with `NO_QUORUM` or `TIMEOUT`. Default: 10,000. */
  timeoutMs?: Duration;
  /**
   * Rejects calls with `NO_QUORUM` as soon as this peer knows that it reaches neither a leader nor a majority,
   * instead of after `timeoutMs`. Calls still wait during a failover. Default: false.
   */
  failFast?: boolean | undefined;
  /**
   * Whether this process serves linearizable reads from its own memory while it is not the leader. It then holds a read
   * lease while it reads, and each write waits for it. If it crashes, writes pause once for about 0.1 s. With `false`, each
   * read asks the leader first. Default: true, but false for a replica.
   */
  readLeases?: boolean | undefined;
  /**
   * Time in milliseconds after which `open` rejects with `NO_QUORUM` if the other peers cannot be reached.
   * Default: 60,000.
   */
  openTimeoutMs?: Duration;
  /**
   * Time in milliseconds that `close` may take to pass on the vote of this peer. Then it closes anyway, and emits
   * `unsafeClose`. If `peers` has no names and there is no `dir`, the last voter waits this long for a new process to take
   * over the data. With `backup` or on a loopback address, it does so only if you set this option. Default: 10,000.
   */
  closeTimeoutMs?: Duration | undefined;
  /**
   * Limits for compact encodings and for scripts. The same on every peer, and fixed at the first start of the cluster.
   * Also as the text of `--limits`. Default: those of Redis.
   */
  limits?: Partial<CollectionLimits> | string | undefined;
  /**
   * Timers of elections and leases, fixed at the first start of the cluster. Only for connections slower than a
   * local network.
   */
  timers?: TimerOptions;
  /**
   * Size of the logs of all shards together at which the longest one is replaced by a snapshot. Default: 64 MiB. With
   * `dir`, the default grows to a quarter of the data, but at most to 64 MiB for each shard.
   */
  snapshotLogBytes?: Size;
  /**
   * Time in milliseconds for which you can return to the previous release of holdfast, after all peers run a new
   * one. Then the cluster version rises: see {@link Store.upgrade}. Set the same value on every peer. Default: 24 hours.
   */
  rollbackWindowMs?: Duration | undefined;
  /** Port and users for Redis clients. Default: none. */
  resp?: RespOptions;
  /**
   * Sends snapshots and the log to an archive all the time. A cluster that starts without data restores itself from there,
   * before `open` resolves. An archive that is away never stops a running store; see the event `backupFailed`. Default: none.
   */
  backup?: BackupOptions;
  /**
   * Receives the state of the store from the start of `open`, and becomes {@link Store.health}. So an application can
   * reply to probes while `open` waits. Default: a new one.
   */
  health?: Health | undefined;
  /** Aborts `open`. */
  signal?: AbortSignal;
  /** Listeners for events, including those during `open`. */
  on?: StoreListeners;
  /** Logs every event, such as `console` or a logger of pino. Its exceptions are ignored. Default: none. */
  logger?: Logger | undefined;
}

/** Listeners for each event. */
export type StoreListeners = { [E in keyof StoreEvents]?: (...args: StoreEvents[E]) => void };

/** The options of a store in this process with their defaults, each checked by itself. */
type Values = Omit<Checked<typeof OPTIONS, 'data'>, 'replica' | 'timers'> & {
  readonly role: PeerRole;
  readonly timers: Timers;
};

/** The options of a store in this process with all defaults, and with what follows from several of them together. */
export interface CheckedOptions extends Omit<Values, 'name' | 'peers' | 'statefulSet' | 'tls' | 'resp'> {
  /** This process. Its address is empty if it is alone, discovered, or a replica that `peers` lacks. */
  readonly self: LinkPeer;
  /** Whether the name of `self` is a default, because the option `name` is not set. */
  readonly isUnnamed: boolean;
  /** The peers that found the cluster, or through which this process finds it. Ordered by name. With discovery, only `self`. */
  readonly peers: readonly LinkPeer[];
  /** Whether the option `peers` has no names, so that the processes are discovered at the addresses of `peerSource`. */
  readonly isDiscovered: boolean;
  readonly peerSource: PeerSource | undefined;
  /** The option `peers`, if it is a function. */
  readonly listPeers: ListPeers | undefined;
  /** The wanted number of votes. Undefined unless `isDiscovered`. */
  readonly voters: number | undefined;
  readonly listLagMs: number;
  /**
   * C19: whether the last voter without `dir` reports in `close()` that its data is lost. Named peers on loopback addresses do
   * not, because tests stop such clusters all the time.
   */
  readonly guardsLastCopy: boolean;
  /**
   * C19: whether the last discovered voter without `dir` waits for a successor in `close()`. Two kinds of processes wait only
   * if `closeTimeoutMs` is set. One on a loopback address belongs to a test or a developer, and no platform replaces it.
   * One with an archive must finish its last upload before the platform kills it, which Docker does after 10 s.
   */
  readonly awaitsSuccessor: boolean;
  /** Whether the store has a log. */
  readonly replicated: boolean;
  readonly readLeases: boolean;
  readonly tls: TlsSource | undefined;
  /** Where to listen for other peers, or undefined if this process accepts no connections. */
  readonly listen: string | undefined;
  /** The timers that the application has set. They must equal those of the cluster, while the defaults need not. */
  readonly givenTimers: Partial<Timers>;
  readonly memoryLimit: NativeMemoryLimit | undefined;
  /** The hash slots that `store.local` may read, or undefined for all. With `copies`, these are the slots of `hold`. */
  readonly localSlots: number[] | undefined;
  readonly resp: CheckedRespOptions | undefined;
  /** With `dir`: what the processes of the directory compare. */
  readonly storeOptions: StoreOptions;
  readonly storeSecrets: StoreSecrets;
}

/** The options that the shard worker receives. */
export type WorkerSettings = ReturnType<typeof workerSettingsOf>;

/**
 * Returns the options for the shard worker, which gets a structured clone. It omits objects and functions that belong
 * to the application's thread, and secrets. `secret` and the certificates are fields of `WorkerSetup`.
 */
export function workerSettingsOf(options: CheckedOptions) {
  const {
    signal,
    on,
    logger,
    health,
    tls,
    secret,
    resp,
    clock,
    listPeers,
    storeOptions,
    storeSecrets,
    ...settings
  } = options;
  return settings;
}

/**
 * Checks the options of a store in this process, and adds the defaults. Throws a `TypeError` or `RangeError` with the
 * name of the option.
 */
export function checkOpenOptions(given: OpenOptions): CheckedOptions {
  checkNames(given);
  const options = expandStatefulSet(given);
  const checked = checkValues(OPTIONS, options, 'data');
  const values = valuesOf(checked);
  const peers = Object.entries(hasNames(values.peers) ? values.peers : {})
    .map(([name, address]) => ({ name, address }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const peerSource = peerSourceOf(values.peers);
  const discovered = peerSource && checkDiscovery(peerSource, values);
  if (discovered === undefined && values.voters !== undefined)
    throw new TypeError('voters needs peers without names, such as a DNS name; named peers all vote');
  const self = discovered ? { name: values.name ?? makeUpName(), address: '' } : checkSelf(values, peers);
  const listen = discovered?.listen ?? values.listen ?? (self.address === '' ? undefined : self.address);
  const replicated = values.peers !== undefined || values.dir !== undefined || values.backup !== undefined;
  checkCopies(values, replicated);
  checkArchiveApart(values.dir, values.backup?.to);
  if (isSet(options.fsync) && values.dir === undefined) throw new TypeError('fsync needs dir');
  if (values.shards > 1 && !replicated) throw new TypeError('shards need peers, dir or backup');
  if (values.clock !== undefined && replicated) {
    const reason = 'a log has its own clock, which all peers share and which never runs backwards';
    throw new TypeError(`clock cannot be combined with dir, peers or backup: ${reason}`);
  }
  checkTimers(values.timers);
  const isDiscovered = discovered !== undefined;
  const surroundings = { self, peers, isDiscovered, listen, insecure: values.insecure };
  return {
    ...values,
    listLagMs: values.listLagMs ?? 0,
    ...discovered,
    isDiscovered,
    guardsLastCopy: isDiscovered || (peers.length > 0 && isExposed(listen)),
    awaitsSuccessor:
      isDiscovered &&
      (isSet(options.closeTimeoutMs) || (isExposed(listen) && values.backup?.readOnly !== false)),
    peerSource,
    listPeers: typeof values.peers === 'function' ? values.peers : undefined,
    self,
    readLeases: values.readLeases ?? values.role === 'member',
    isUnnamed: values.name === undefined,
    peers: peers.length === 0 ? [self] : peers,
    replicated,
    listen,
    tls: checkSecurity(values, replicated ? listen : undefined),
    givenTimers: Object.fromEntries(Object.entries(options.timers ?? {}).filter(([, ms]) => isSet(ms))),
    memoryLimit: memoryLimitOf(options, values),
    localSlots:
      values.copies === undefined ? undefined : (values.hold ?? []).map((tag) => native.slotOf(tag)),
    resp: values.resp && checkResp(values.resp, options.resp ?? {}, surroundings),
    storeOptions: values.dir === undefined ? {} : storeOptionsOf(checked),
    storeSecrets: values.dir === undefined ? {} : storeSecretsOf(checked),
  };
}

function valuesOf({ replica, timers, ...values }: Checked<typeof OPTIONS, 'data'>): Values {
  return { ...values, role: replica ? 'replica' : 'member', timers: { ...TIMERS, ...timers } };
}

/** Replaces a made-up name with the one that `dir` keeps. Throws `IO` if the directory cannot be used. */
export async function withKeptName(options: CheckedOptions): Promise<CheckedOptions> {
  const { isDiscovered, isUnnamed, dir } = options;
  if (!isDiscovered || !isUnnamed || dir === undefined) return options;
  const { keptName } = await import('../disk/kept-name.js');
  const self = { ...options.self, name: keptName(dir, options.self.name) };
  return { ...options, self, peers: [self] };
}

/** Refuses unknown names, and the options of other kinds of store. */
function checkNames(options: OpenOptions): void {
  unknownNames(object(options, 'options', OPTIONS_EXAMPLE), Object.keys(OPTIONS));
  if (isSet(options.username ?? options.password))
    throw new TypeError('username and password need connect; for Redis clients, set resp.password');
  const [foreign] = refusedNames(OPTIONS, options, 'data');
  if (foreign !== undefined) throw new TypeError(`${foreign} needs connect or redis`);
}

/** Checks how the port of the peers is protected. Returns the source of its certificates, if it uses TLS. */
function checkSecurity(values: Values, listen: string | undefined): TlsSource | undefined {
  if (values.tls !== undefined && (values.peers ?? listen) === undefined)
    throw new TypeError('tls needs peers; for Redis clients, set resp.tls');
  const tls = checkPeerTls(values.tls, listen !== undefined);
  const usesPsk = values.secret !== undefined && (tls === undefined || values.tls?.optional === true);
  if (usesPsk && (values.peers ?? listen) !== undefined) checkPskSupport();
  if (usesPsk && (isExposed(listen) || mayDialOtherMachines(values.peers))) checkSecretLength(values.secret);
  if (values.secret !== undefined || values.insecure) return tls;
  if (values.tls?.optional) throw new TypeError('tls.optional needs secret or insecure');
  if (tls === undefined && isExposed(listen)) {
    const choices = 'set secret (--secret-file), tls (--tls-cert) or insecure (--insecure)';
    throw new TypeError(`every process that reaches ${listen} could act as a peer; ${choices}`);
  }
  return tls;
}

function checkSecretLength(secret = ''): void {
  if (secret.length >= SECRET_LENGTH_MIN) return;
  throw new RangeError(
    `secret must have at least ${SECRET_LENGTH_MIN} characters, because anyone whom a peer dials ` +
      'can test guesses offline; generate one with `openssl rand -hex 32`, and set it on all peers',
  );
}

/** A function or an SRV name can return any address. */
function mayDialOtherMachines(peers: Values['peers']): boolean {
  if (peers === undefined) return false;
  if (typeof peers === 'function') return true;
  const addresses = hasNames(peers) ? Object.values(peers) : [peers].flat();
  return addresses.some((address) => isSrvName(address) || isExposed(address));
}

/** Whether other machines can connect to a process that listens on this address. */
function isExposed(listen: string | undefined): boolean {
  return listen !== undefined && !isLoopback(parseAddress(listen).host);
}

/** Refuses the options with which spread data cannot work. `isClustered`: whether `peers` or `dir` is set. */
function checkCopies({ copies, shards, dir, role, clock }: Values, isClustered: boolean): void {
  if (copies === undefined) return;
  // A store with a test clock, such as that of `testRedis`, has no log. There, `copies` only restricts `store.local`.
  if (!isClustered && clock !== undefined) {
    if (shards === 1) return;
    throw new TypeError(
      'clock cannot be combined with shards, which need a log; omit shards, and keep copies and hold',
    );
  }
  // A store without peers gets the same refusals, so that a test does not pass with options that fail in production.
  if (shards === 1)
    throw new TypeError(
      'copies needs several shards, such as shards: 16, because shard 0 is always on every peer',
    );
  // A replica never votes, so no shard depends on its data.
  if (dir === undefined && role !== 'replica') {
    const reason = 'a shard would be lost if the few processes that hold it stopped';
    const remedy = "Set dir (--dir). A cache or a test can use a temporary directory with fsync: 'everysec'";
    throw new TypeError(`copies needs dir, because ${reason}. ${remedy}`);
  }
}

/** Returns this process as the others see it. `peers` is empty for a process alone. */
function checkSelf({ name: given, role }: Values, peers: readonly LinkPeer[]): LinkPeer {
  const name = given ?? (role === 'replica' ? `replica-${randomBytes(4).toString('hex')}` : DEFAULT_NAME);
  const self = peers.find((peer) => peer.name === name);
  if (role === 'replica' && peers.length === 0) throw new TypeError('replica: true needs peers');
  if (self !== undefined || role === 'replica' || peers.length === 0) return self ?? { name, address: '' };
  const names = peers.map((peer) => peer.name).join(', ');
  if (given === undefined)
    throw new TypeError(`peers needs name; set it to the name of this peer, one of ${names}`);
  throw new TypeError(`name ${JSON.stringify(name)} is not among the peers: ${names}`);
}

function checkTimers({ heartbeatMs, leaseMs, electionTimeoutMs }: Timers): void {
  if (leaseMs < 3 * heartbeatMs)
    throw new RangeError('timers.leaseMs must be at least three times timers.heartbeatMs');
  if (electionTimeoutMs < leaseMs)
    throw new RangeError('timers.electionTimeoutMs must be at least timers.leaseMs');
}

/** Both paths are absolute. The way back from several disasters begins with emptying `dir`, which would delete the archive. */
function checkArchiveApart(dir: string | undefined, to: string | undefined): void {
  if (dir !== undefined && to !== undefined && join(to, sep).startsWith(join(dir, sep)))
    throw new TypeError('backup.to must be outside of dir, or it would be lost together with it');
}

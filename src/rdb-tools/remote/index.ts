/** Restores RDB files to running stores, Redis servers and Redis Clusters, and takes backups of them. */
import { HoldfastError } from '../../errors.js';
import { isError } from '../../kinds.js';
import { parseAddress } from '../../net/address.js';
import { type ClientTlsOptions, checkPeerTls, type PeerTlsOptions } from '../../options/tls.js';
import type { KeyFilter } from '../../rdb/index.js';
import { fileFailure, Output } from '../../rdb/output.js';
import { isRedisAddress, redisAt } from '../../redis-client/redis-address.js';
import type { ConnectLimits } from '../../redis-client/redis-client.js';
import { performance } from '../../timers.js';
import { checkBackupOptions, checkRestoreOptions, type TimeLimits } from './options.js';
import { backupPeer } from './peer-backup.js';
import { PeerTarget } from './peer-target.js';
import { dumpRedis } from './redis-backup.js';
import { RedisTarget } from './redis-target.js';
import type { BackupReport, RestoreReport } from './report.js';
import { type Conflict, type RestoreProgress, RestoreRun } from './restore-run.js';
import type { Target } from './target.js';

export { type BackupReport, type RefusedKey, RestoreError, type RestoreReport } from './report.js';
export type { Conflict, RestoreProgress } from './restore-run.js';

/** How to connect to a store or to Redis. */
export interface RemoteOptions {
  /** The secret of the peers. Default: none. For Redis, the address contains user and password. */
  secret?: string | undefined;
  /**
   * Certificates for peers that use TLS, or for a `rediss://` address. Files that cannot be used reject with `TLS`. Default:
   * no TLS for peers, and for Redis the authorities that Node.js trusts.
   */
  tls?: Omit<PeerTlsOptions, 'optional'> | ClientTlsOptions | undefined;
  /** Maximum time in milliseconds for connecting and authenticating, 1 to 600,000. Default: 2,000. */
  timeoutMs?: number;
  /**
   * Time without progress in milliseconds after which the operation fails, 0 to 600,000. It includes retries
   * during elections, or while a server is loading. 0: no retries. Default: 60,000.
   */
  retryMs?: number;
  /** Aborts the operation. */
  signal?: AbortSignal;
}

/** Options of {@link restoreRdb}. */
export interface RestoreRdbOptions extends RemoteOptions, KeyFilter {
  /** Prepended to each key. Default: nothing. */
  prefix?: string | Uint8Array;
  /**
   * What to do with a key that exists: keep and count it (`'skip'`), replace it (`'replace'`), or end the
   * restore (`'fail'`, with the code `BUSYKEY`). Keys that were already sent may still be restored. Default:
   * `'fail'`.
   */
  onConflict?: Conflict;
  /** Called regularly and at the end. If it throws, the restore ends. */
  onProgress?: (progress: RestoreProgress) => void;
}

/**
 * Restores an RDB file to a running store or to Redis. It sends a `RESTORE` for each key, with its expiry.
 * The file is checked first, so a damaged one changes nothing. A restore can be repeated with `'skip'` or
 * `'replace'`. Function libraries are restored first, unless `match`, `types` or `prefix` is set.
 *
 * @param path - The file.
 * @param to - `host:port` of one or several peers; the others are found automatically. Or
 * `redis[s]://[user:password@]host[:port][/db]` of a server or a node of a Redis Cluster, which needs the
 * package `ioredis`.
 * @throws TypeError or RangeError for an invalid address or option.
 * @throws HoldfastError if the restore cannot start: `CORRUPT`, `IO`, `FOREIGN` for a wrong secret,
 * `NEEDS_PACKAGE`.
 * @throws RestoreError if the restore ends early. `code` is the reason, such as `BUSYKEY`, `ABORTED` or
 * `OOM`. `report` contains what was done.
 */
export async function restoreRdb(
  path: string,
  to: string | readonly string[],
  options: RestoreRdbOptions = {},
): Promise<RestoreReport> {
  const { timeoutMs, ...restoring } = checkRestoreOptions(options);
  const { onProgress, signal } = options;
  // Aborts connection attempts if the restore ends early. Requests that were sent can still receive a reply.
  const ending = new AbortController();
  const target = await targetOf(to, options, { timeoutMs, signal: ending.signal });
  try {
    return await new RestoreRun(path, target, { ...restoring, onProgress, signal, ending }).run();
  } finally {
    await target.close();
  }
}

async function targetOf(
  to: string | readonly string[],
  { secret, tls }: RemoteOptions,
  limits: ConnectLimits,
): Promise<Target> {
  const addresses = typeof to === 'string' ? [to] : to;
  const [first = ''] = addresses;
  if (isRedisAddress(first)) {
    if (addresses.length > 1) throw new TypeError('only one redis:// address is allowed');
    return new RedisTarget(await redisAt(first, tls), limits);
  }
  for (const address of addresses) parseAddress(address);
  if (addresses.length === 0) throw new TypeError('at least one address is required');
  return new PeerTarget(addresses, { secret, tls: await checkPeerTls(tls, false)?.load(), ...limits });
}

/** Progress of a backup. */
export interface BackupProgress {
  /**
   * `'snapshot'`: the server creates the snapshot, `done` is a fraction of 1. `'transfer'`: `done` is the
   * number of received bytes.
   */
  readonly stage: 'snapshot' | 'transfer';
  readonly done: number;
  /** `undefined` if unknown. */
  readonly total: number | undefined;
}

/** Options of {@link backupRdb}. */
export interface BackupRdbOptions extends RemoteOptions {
  /** RDB version of the file, 9 to 12. Only for stores, because Redis uses its own version. Default: 10. */
  version?: number;
  /**
   * Saves the data that the peer has, also without a majority. It can lack the last writes: see `stalenessMs` in the result.
   * Only for stores. Default: false, so the backup has every write that was acknowledged before the call.
   */
  stale?: boolean | undefined;
  /** Called regularly. If it throws, the backup ends. */
  onProgress?: (progress: BackupProgress) => void;
}

/** Maximum time without data from a Redis server, equal to its default `repl-timeout`. */
const SILENCE_MS = 60_000;

/**
 * Saves the data of a running store or of Redis as an RDB file. The file contains the state at a single point
 * in time, for a Redis Cluster one for each master. The file appears at `path` when it is complete, verified
 * and synced.
 *
 * @param from - An address like `to` of {@link restoreRdb}. Redis servers send their data as to a replica
 * (`PSYNC`), which needs no package. With a database in the address, only that database is saved.
 * @throws TypeError or RangeError for an invalid address or option.
 * @throws HoldfastError `IO`; `FOREIGN`; `BUSY` if the peer is sending another backup; `CORRUPT` if the
 * received data is damaged; `ERR` for a key that the RDB version cannot store; `TRYAGAIN` if slots of a Redis
 * Cluster move meanwhile; the code of a server error.
 */
export async function backupRdb(
  from: string | readonly string[],
  path: string,
  options: BackupRdbOptions = {},
): Promise<BackupReport> {
  const startedMs = performance.now();
  const timeLimits = checkBackupOptions(options);
  const output = await Output.for(path);
  try {
    const { report, sources, stalenessMs } = await fetched(from, output, options, timeLimits);
    await output.commit();
    const { keys, bytes, checksum } = report;
    const durationMs = performance.now() - startedMs;
    return { keys, bytes, sources, checksum, durationMs, ...(options.stale && { stalenessMs }) };
  } catch (error) {
    options.signal?.throwIfAborted();
    throw isOfSystem(error) ? fileFailure(error, path) : error;
  } finally {
    await output.discard();
  }
}

/** Whether the error comes from the file system. Errors of connections are already HoldfastErrors. */
function isOfSystem(error: unknown): boolean {
  return isError(error) && !(error instanceof HoldfastError) && 'syscall' in error;
}

async function fetched(
  from: string | readonly string[],
  output: Output,
  { secret, tls, version, stale, signal, onProgress }: BackupRdbOptions,
  { timeoutMs, retryMs }: TimeLimits,
) {
  const addresses = typeof from === 'string' ? [from] : from;
  const [first] = addresses;
  if (first === undefined) throw new TypeError('at least one address is required');
  const transfer = (done: number, total: number | undefined): void =>
    onProgress?.({ stage: 'transfer', done, total });
  if (isRedisAddress(first)) {
    if (addresses.length > 1) throw new TypeError('only one redis:// address is allowed');
    if (version !== undefined)
      throw new TypeError("option 'version' is for stores only: Redis writes its own version");
    if (stale) throw new TypeError("option 'stale' is for stores only");
    const onSnapshot = (): void => onProgress?.({ stage: 'snapshot', done: 0, total: 1 });
    const reach = { timeoutMs, retryMs, silenceMs: SILENCE_MS, signal, onSnapshot, onProgress: transfer };
    return { ...(await dumpRedis(await redisAt(first, tls), output, reach)), stalenessMs: 0 };
  }
  for (const address of addresses) parseAddress(address);
  const backup = await backupPeer(addresses, output, {
    secret,
    tls: await checkPeerTls(tls, false)?.load(),
    timeoutMs,
    version,
    stale,
    signal,
    onProgress: transfer,
    onSnapshot: (done) => onProgress?.({ stage: 'snapshot', done, total: 1 }),
  });
  return { ...backup, sources: 1 };
}

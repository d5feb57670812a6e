/** Restores RDB files to running stores, Redis servers and Redis Clusters, and saves their data as RDB files. */

import { HoldfastError, ioError } from '../../../base/errors.ts';
import { isError } from '../../../base/kinds.ts';
import { performance } from '../../../base/timers.ts';
import type { ClientTlsOptions } from '../../../options/tls.ts';
import { NewFile } from '../../../platform/new-file.ts';
import { consistencyOf } from '../../consistency.ts';
import { checkMayReplace } from '../../partial-files.ts';
import type { SkipUnsupported } from '../../unsupported.ts';
import type { KeySelection } from '../selection.ts';
import { addressesOf } from './first-contact.ts';
import { checkRestoreOptions, checkSaveOptions } from './options.ts';
import { dumpRedis } from './redis-save.ts';
import type { RestoreReport, SaveReport } from './report.ts';
import { type Conflict, type RestoreProgress, restoreTo } from './restore-run.ts';

export { type RefusedKey, RestoreError, type RestoreReport, type SaveReport } from './report.ts';
export type { Conflict, RestoreProgress } from './restore-run.ts';

/** How to connect to a store or to Redis. */
export interface RemoteOptions {
  /** The password to use if the address does not include one. Default: none. */
  password?: string | undefined;
  /** Certificates for a `rediss://` address. Unusable files reject with `TLS`. Default: the CAs that Node.js trusts. */
  tls?: ClientTlsOptions | undefined;
  /** Maximum time in milliseconds for connecting and authenticating, 1 to 600,000. Default: 2,000. */
  timeoutMs?: number;
  /**
   * Fail after this many milliseconds without progress, 0 to 600,000. This includes time spent retrying during
   * elections or while a server is loading. If nothing is listening at the address, a restore gives up within 5
   * seconds. 0 disables retries. Default: 60,000.
   */
  retryMs?: number;
  /** Aborts the operation. */
  signal?: AbortSignal;
}

/** Options for {@link restoreRdb}. */
export interface RestoreRdbOptions extends RemoteOptions, KeySelection, SkipUnsupported {
  /**
   * What to do if a key already exists: keep and count it (`'skip'`), replace it (`'replace'`), or abort the restore
   * (`'fail'`, with the code `BUSYKEY`). Keys that were already sent may still be restored. Default: `'fail'`.
   */
  onConflict?: Conflict;
  /** Called periodically and on completion. If it throws, the restore fails with `ABORTED`. */
  onProgress?: (progress: RestoreProgress) => void;
}

/**
 * Restores an RDB file to a running store or to Redis. It sends a `RESTORE` for each key, with its expiry. The file is
 * checked first, so a damaged one changes nothing. A restore can be retried with `'skip'` or `'replace'`. Function
 * libraries are restored first, unless `match`, `types` or `prefix` is set. A key that the target cannot store does not
 * stop the restore: it is listed in `refusals`, with the code `NOT_SUPPORTED`.
 *
 * @param path - The file.
 * @param to - `redis[s]://[user:password@]host[:port][/db]` of a peer, a Redis server or a node of a Redis Cluster. A
 * peer needs the `resp` option: use its RESP server port, not the port in `peers`. The other peers or nodes are found
 * automatically. Without TLS and a user, `host:port` is enough. Given a list, the first address that responds is used.
 * @throws TypeError or RangeError for an invalid address or option.
 * @throws HoldfastError if the restore cannot start: `CORRUPT`, `IO`, or the code of a server error, such as
 * `WRONGPASS`.
 * @throws RestoreError if the restore ends early. `code` is the reason, such as `BUSYKEY`, `ABORTED` or `OOM`. `report`
 * contains what was done.
 */
export async function restoreRdb(
  path: string,
  to: string | readonly string[],
  options: RestoreRdbOptions = {},
): Promise<RestoreReport> {
  checkRestoreOptions(options);
  return restoreTo(path, await addressesOf(to, options), options);
}

/** Progress of a save. */
export interface SaveProgress {
  /**
   * `'snapshot'`: the server creates the snapshot, `done` is 0 of 1. `'transfer'`: `done` is the
   * number of received bytes.
   */
  readonly stage: 'snapshot' | 'transfer';
  readonly done: number;
  /** `undefined` if unknown. */
  readonly total: number | undefined;
}

/** Options for {@link saveRdb}. */
export interface SaveRdbOptions extends RemoteOptions {
  /**
   * RDB version of the file, 9 to 12. Only for stores, because Redis uses its own version. Default: 10, or 12 if a hash
   * has fields that expire.
   */
  version?: number;
  /**
   * Save whatever data the peer has, even without a majority. The latest writes may be missing: see `stalenessMs` in
   * the result. With `copies`, whole shards may be missing too: see `missingShards`. A file with missing shards never
   * overwrites an existing file; the call rejects with `NOT_EMPTY`. Stores only. Default: false, so the file includes
   * every write acknowledged before the call.
   */
  stale?: boolean | undefined;
  /** Called periodically. Throwing aborts the save. */
  onProgress?: (progress: SaveProgress) => void;
}

/** Maximum time without data from a Redis server, equal to its default `repl-timeout`. */
const SILENCE_MS = 60_000;

/**
 * Saves the data of a running store or of Redis as an RDB file. The file is a point-in-time snapshot (per master for a
 * Redis Cluster, and per shard for a stale save with `copies`). The file appears at `path` when it is complete,
 * verified and synced.
 *
 * @param from - An address in the same format as `to` in {@link restoreRdb}. The server sends its data as it would to a
 * replica (`PSYNC`). With a database in the address, only that database is saved.
 * @throws TypeError or RangeError for an invalid address or option.
 * @throws HoldfastError `IO`; `NO_QUORUM` if the peer has no majority and `stale` is not set; `CORRUPT` if the received
 * data is damaged; `NOT_SUPPORTED` for a key that the RDB version cannot store; `TRYAGAIN` if Redis Cluster slots
 * migrate during the save; the code of a server error.
 */
export async function saveRdb(
  from: string | readonly string[],
  path: string,
  options: SaveRdbOptions = {},
): Promise<SaveReport> {
  const startedMs = performance.now();
  const timeLimits = checkSaveOptions(options);
  const { version, stale = false, signal, onProgress } = options;
  const output = await NewFile.create(path);
  try {
    const { report, sources, stalenessMs } = await dumpRedis(await addressesOf(from, options), output, {
      ...timeLimits,
      silenceMs: SILENCE_MS,
      version,
      stale,
      signal,
      onSnapshot: () => onProgress?.({ stage: 'snapshot', done: 0, total: 1 }),
      onProgress: (done, total) => onProgress?.({ stage: 'transfer', done, total }),
    });
    const { keys, bytes, checksum, aux } = report;
    await checkMayReplace(path, consistencyOf(aux));
    signal?.throwIfAborted();
    await output.commit();
    const durationMs = performance.now() - startedMs;
    return {
      keys,
      bytes,
      sources,
      checksum,
      durationMs,
      ...consistencyOf(aux),
      ...(stale && { stalenessMs }),
    };
  } catch (error) {
    signal?.throwIfAborted();
    throw isOfSystem(error) ? ioError(error, path) : error;
  } finally {
    await output.remove();
  }
}

/** Whether the error comes from the file system. Errors of connections are already HoldfastErrors. */
function isOfSystem(error: unknown): boolean {
  return isError(error) && !(error instanceof HoldfastError) && 'syscall' in error;
}

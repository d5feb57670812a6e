/** The events of a store. */

import type { HoldfastError } from '../base/errors.ts';
import type { Shortage } from '../base/shortage.ts';
import type { Role } from '../raft/types.ts';
import type { CertificateStatus, PeerStatus } from './status.ts';

/**
 * Logs store events, with pino's signature. `fields` holds `store`, `event` and the event details, and `message` describes
 * the event in one line. `console` receives only the store name and the message. A store with `dir` and no peers logs
 * no `leader` events, and one `role` and `failover` event per change of the active process.
 */
export type Logger = Record<
  'info' | 'warn' | 'error',
  (fields: Record<string, unknown>, message: string) => unknown
>;

/** Store events and their listener arguments. */
export interface StoreEvents {
  /** A shard has a new leader, or none (`undefined`). */
  leader: [{ readonly shard: number; readonly leader: string | undefined; readonly term: number }];
  /** This peer's Raft role in a shard changed. */
  role: [{ readonly shard: number; readonly role: Role; readonly term: number }];
  /**
   * A new leader serves a shard. `unavailableMs` is the time since this peer last received a message from the
   * previous leader. `isPlanned` is true if that leader handed the shard over or was closing, as in a deploy.
   */
  failover: [
    {
      readonly shard: number;
      readonly leader: string;
      readonly term: number;
      readonly unavailableMs: number;
      readonly isPlanned: boolean;
    },
  ];
  /**
   * A shard has been leaderless for 2 s or three election timeouts (`isLost: true`), or all shards have leaders again.
   * `missing` lists the disconnected members. With `copies`, shards other than 0 count only while this process is
   * partitioned from members that other peers can reach.
   */
  quorum: [{ readonly isLost: boolean; readonly missing: readonly PeerStatus[] }];
  /**
   * With `copies`: a shard other than 0 has been leaderless past the `quorum` event's threshold (`isLost: true`), or
   * has a leader again. Only calls that need this shard fail, and the process stays ready unless it is partitioned.
   * `members` names the shard's hosts, and `missing` lists the disconnected ones.
   */
  shardQuorum: [
    {
      readonly shard: number;
      readonly isLost: boolean;
      readonly members: readonly string[];
      readonly missing: readonly PeerStatus[];
    },
  ];
  /**
   * With `copies`: a shard move started or ended. The member `to` gains a copy, and `from` loses one. Either is
   * `undefined` if the number of copies changes. `left` is the number of remaining moves.
   */
  move: [
    {
      readonly shard: number;
      readonly from: string | undefined;
      readonly to: string | undefined;
      readonly state: 'started' | 'finished' | 'cancelled';
      readonly left: number;
    },
  ];
  /**
   * With `copies`: the cluster has fewer members than `copies`, so each shard has fewer copies and tolerates fewer
   * failures. `members` excludes any that are being removed. Emitted at startup and whenever the count changes.
   */
  tooFewMembers: [{ readonly members: readonly string[]; readonly copies: number; readonly message: string }];
  /**
   * `open()` is still waiting. `missing` lists the disconnected members, and `reason` explains the wait and what to do.
   * While data is being loaded, copied or replayed, `reason` begins with that step and how far it has come.
   * Emitted every 5 s until the store is open. With unnamed peers and no listener or `logger`, the first event becomes
   * a `HOLDFAST_WAITING` process warning.
   *
   * Also emitted once, in the same way, when `close()` starts waiting for a successor to receive the last copy of the
   * data.
   */
  waiting: [{ readonly missing: readonly PeerStatus[]; readonly reason: string }];
  /**
   * The set of members or voters changed. A write needs a majority of `voters`. A peer without `dir` drops out of
   * `voters`, but stays in `members`, from its `close()` until its replacement process joins.
   */
  voters: [{ readonly voters: readonly string[]; readonly members: readonly string[] }];
  /**
   * `close()` could not hand off this peer's vote (so the cluster may have no majority), discarded the last copy of the
   * data in a cluster of unnamed peers, could not upload the final writes to the archive, or could not replace a damaged
   * file. If there is no listener or `logger`, this becomes a `HOLDFAST_UNSAFE_CLOSE` process warning.
   */
  unsafeClose: [{ readonly message: string }];
  /**
   * In a cluster without `dir`, a shard lost a majority of its voters and healed by roll call: it polled every process
   * in `peers` and resumed from the newest log. Writes held only by the dead processes are lost, as `message` explains.
   */
  rollCall: [{ readonly shard: number; readonly leader: string; readonly message: string }];
  /**
   * `open()` resolved, but the `peers` option prevents this process from becoming a voter. `message` gives the cause
   * and the fix. If there is no listener or `logger`, this becomes a `HOLDFAST_UNLISTED` process warning.
   */
  unlisted: [{ readonly message: string }];
  /**
   * Peer discovery (the DNS name or function in `peers`) has returned no list for 10 s. The cluster keeps running, but
   * cannot replace dead processes. Emitted once per outage. If there is no listener or `logger`, this becomes a
   * `HOLDFAST_LIST_FAILED` process warning.
   */
  listFailed: [{ readonly message: string }];
  /** A peer connected or disconnected. A disconnect has `isPlanned`, which is true if it was announced, as by `close()`. */
  peer: [{ readonly name: string; readonly isConnected: boolean; readonly isPlanned?: boolean }];
  /**
   * This process refused a peer, or was refused by one. Repeats while the cause persists. `name` is `undefined` if
   * unknown.
   */
  refused: [{ readonly name: string | undefined; readonly code: string; readonly message: string }];
  /**
   * The log is temporarily unwritable (`isFull: true`), or is writable again. In between, reads continue. If a majority
   * is affected, new writes reject with `DISK_FULL`, or wait if the shortage is not disk space.
   * `shortage` says what ran out: disk `space`, file `descriptors` or kernel `memory`.
   */
  disk: [{ readonly isFull: boolean; readonly shortage?: Shortage }];
  /**
   * This peer's data directory was corrupt, or may have been missing acknowledged writes. The peer moved the old files
   * to `path` and is resyncing from the other peers. `code` and `message` give the cause.
   */
  repair: [{ readonly path: string; readonly code: string; readonly message: string }];
  /**
   * Reports whether this process is the active one in a shared directory. Not emitted when opening an unused directory.
   * - `hasLock: false`: another process holds the directory lock, or this process is releasing it, either after a fault
   *   or because another process sets more store options.
   * - `hasLock: true`: this process was promoted, and now votes, runs the RESP server and uploads to the archive.
   */
  directory: [{ readonly hasLock: boolean }];
  /**
   * Either this standby could not be promoted (for example because of corrupt files or a full disk) and remains a
   * replica, or it was promoted but cannot listen on the `resp` address. Both cases are retried automatically. The next
   * process to open the directory repairs corrupt files.
   */
  directoryFailed: [{ readonly code: string; readonly message: string }];
  /**
   * Processes sharing a directory disagree on store-wide `options` such as `backup` or `resp`. The active
   * process's values apply. Emitted in both processes, when a standby with different values is promoted, and when a
   * restart drops an option or changes one in a way that can lose data. Also emitted if the store does not apply an option
   * such as `maxMemory`, because it could delete data. If there is no listener or `logger`, this
   * becomes a `HOLDFAST_OPTIONS_DIFFER` process warning.
   */
  optionsDiffer: [{ readonly options: readonly string[]; readonly message: string }];
  /** A TLS option's files changed and were reloaded. New connections use them. */
  certificate: [CertificateStatus];
  /** A TLS option's files are unusable, or its certificate has expired. The previously loaded files stay in use. */
  certificateFailed: [{ readonly option: string; readonly code: string; readonly message: string }];
  /**
   * Replication from the upstream Redis `server` (`host:port`) changed state, or the cutover finished. `streaming`
   * means the full sync is complete. `code` and `message` explain a reconnect. `moduleData` counts any module records
   * that the sync skipped.
   */
  follow: [
    | {
        readonly state: 'connecting' | 'receiving' | 'loading' | 'streaming';
        readonly server: string;
        readonly code?: string;
        readonly message?: string;
        readonly moduleData?: number;
      }
    | { readonly state: 'cutOver'; readonly force: boolean },
  ];
  /** This process has stopped following a Redis server because of an error. See `Store.upstream`. */
  followFailed: [{ readonly code: string; readonly message: string }];
  /** With `backup`: uploads to the archive are succeeding, either for the first time or after `backupFailed`. */
  backup: [{ readonly archive: string; readonly timeline: number }];
  /**
   * Uploads to the archive are failing. `IO` means the archive is unreachable, `ARCHIVE` that an operator must
   * intervene, and `VERSION` that a later release wrote it. The store keeps running and retries. If there is no listener
   * or `logger`, this becomes a `HOLDFAST_BACKUP_FAILED` process warning.
   */
  backupFailed: [{ readonly code: string; readonly message: string }];
  /**
   * The cluster found its archive empty and is starting a new one. This is expected on first start, but can also mean a
   * mistyped `backup.archive` or an unmounted volume. If there is no listener or `logger`, this becomes a
   * `HOLDFAST_EMPTY_ARCHIVE` process warning.
   */
  emptyArchive: [{ readonly message: string }];
  /**
   * `open()` is restoring `shard` from the archive's `timeline`. Emitted once a second, and with `isDone` as each shard
   * finishes. Sizes are uncompressed totals across the shards started so far.
   *
   * With `isDone`, `lastEntryAt` is the ISO 8601 timestamp of the shard's last restored entry, if any. If there is no
   * listener or `logger`, a single `HOLDFAST_RESTORED` process warning reports that time.
   *
   * `isComplete` is true if the backup ends with a clean `close()`, and has every write before it. A store without `dir`
   * then prints no warning. One with `dir` may have run again since, without ever reaching the archive.
   *
   * `skippedTimeline` is set if the newest timeline was skipped because its store was lost after a `recover` or
   * `take-over`, before uploading an initial snapshot of every shard. That store's writes are lost.
   */
  restore: [
    {
      readonly shard: number;
      readonly timeline: number;
      readonly doneBytes: number;
      readonly totalBytes: number;
      readonly isDone: boolean;
      readonly isComplete: boolean;
      readonly lastEntryAt?: string;
      readonly skippedTimeline?: number;
    },
  ];
  /**
   * A shard snapshot could not be written or received, for example because the disk is full. The store continues, and
   * retries. With the code `CORRUPT`, a snapshot or log file is damaged, and a new snapshot is replacing it. If there is no
   * listener or `logger`, that becomes a `HOLDFAST_DAMAGED_FILE` process warning.
   */
  snapshotFailed: [{ readonly shard: number; readonly code: string; readonly message: string }];
  /**
   * This peer has spent 5 s executing log entry `index`, blocking writes to `shard`. If the entry never finishes,
   * remove it with `holdfast recover --before`.
   */
  slowEntry: [{ readonly shard: number; readonly index: number }];
  /**
   * A script reached a limit after it had written. Its writes remain, so its keys may be inconsistent. `message` names
   * the script, its first key and the limit. Every process that runs the script emits this within a second, also when
   * it replays the log. If there is no listener or `logger`, this becomes a `HOLDFAST_SCRIPT_STOPPED` process warning.
   */
  scriptStopped: [{ readonly shard: number; readonly code: string; readonly message: string }];
  /**
   * The Redis client at address `client` sent `SHUTDOWN`. The listener decides whether to close the store. Without a
   * listener, the command returns an error.
   */
  shutdown: [{ readonly client: string }];
  /**
   * The Redis client at address `client` hit a limit and was refused or disconnected. `code` is `BUSY` for too many
   * clients, and `OVERFLOW` for too much input, unread output or missed messages. `message` says what to do. Each thread
   * for Redis clients reports at most 10 per second.
   */
  clientDropped: [{ readonly client: string; readonly code: string; readonly message: string }];
  /**
   * An invariant was violated or the disk failed. All further calls reject with this error. Without a listener, an open store
   * throws it as an uncaught exception, unless the store comes from `openShared` or `health.isLive` is still true.
   */
  fault: [HoldfastError];
}

export const EVENTS = [
  'leader',
  'role',
  'failover',
  'quorum',
  'shardQuorum',
  'move',
  'tooFewMembers',
  'waiting',
  'voters',
  'unsafeClose',
  'rollCall',
  'unlisted',
  'listFailed',
  'peer',
  'refused',
  'disk',
  'repair',
  'directory',
  'directoryFailed',
  'optionsDiffer',
  'certificate',
  'certificateFailed',
  'follow',
  'followFailed',
  'backup',
  'backupFailed',
  'emptyArchive',
  'restore',
  'snapshotFailed',
  'slowEntry',
  'scriptStopped',
  'shutdown',
  'clientDropped',
  'fault',
] as const satisfies readonly (keyof StoreEvents)[];

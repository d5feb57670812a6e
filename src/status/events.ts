/** The events of a store. */

import type { HoldfastError } from '../base/errors.js';
import type { Shortage } from '../base/shortage.js';
import type { Role } from '../raft/types.js';
import type { CertificateStatus, PeerStatus } from './status.js';

/** Receives the events of a store. `fields` has `store`, `event` and the details. `console` and pino fit this type. */
export type Logger = Record<
  'info' | 'warn' | 'error',
  (fields: Record<string, unknown>, message: string) => unknown
>;

/** Events and the arguments of their listeners. */
export interface StoreEvents {
  /** A shard has a new leader, or none (`undefined`). */
  leader: [{ readonly shard: number; readonly leader: string | undefined; readonly term: number }];
  /** The role of this peer in a shard has changed. */
  role: [{ readonly shard: number; readonly role: Role; readonly term: number }];
  /**
   * A new leader serves a shard. `unavailableMs` is the time since this peer last received a message from the
   * previous leader.
   */
  failover: [
    {
      readonly shard: number;
      readonly leader: string;
      readonly term: number;
      readonly unavailableMs: number;
    },
  ];
  /**
   * A shard has had no leader for 2 s or three election timeouts (`lost: true`), or all shards have leaders again.
   * `missing`: the members that are not connected. With `copies`, another shard than 0 counts only while this
   * process is cut off from members that others reach.
   */
  quorum: [{ readonly lost: boolean; readonly missing: readonly PeerStatus[] }];
  /**
   * With `copies`: another shard than 0 has had no leader for the same time (`lost: true`), or has one again. Only the
   * calls that need this shard fail, and the process stays ready unless it is cut off. `members`: the names of the members that hold the
   * shard. `missing`: those of them that are not connected.
   */
  shardQuorum: [
    {
      readonly shard: number;
      readonly lost: boolean;
      readonly members: readonly string[];
      readonly missing: readonly PeerStatus[];
    },
  ];
  /**
   * With `copies`: the move of a shard has started or ended. The member `to` gains a copy, and `from` loses one. Either
   * is `undefined` if the number of copies changes. `left` is the number of moves that follow.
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
   * With `copies`: the cluster has fewer members than `copies`, so each shard has fewer copies and tolerates fewer failures.
   * `members`: the names of those that are not being removed. Emitted at the start, and when their number changes.
   */
  tooFewMembers: [{ readonly members: readonly string[]; readonly copies: number; readonly message: string }];
  /**
   * `open()` still waits. `missing`: the members that are not connected. `reason`: what it waits for, and what to do.
   * Emitted every 5 s until the store is open. If `peers` has no names, a process without a listener and without `logger`
   * gets the first one as a warning with the code `HOLDFAST_WAITING`.
   *
   * Also emitted once, in the same way, when `close()` begins to wait for a successor for the last copy of the data.
   */
  waiting: [{ readonly missing: readonly PeerStatus[]; readonly reason: string }];
  /**
   * The members have changed, or which of them have a vote. A write needs a majority of `voters`. They are fewer than
   * `members` from the `close()` of a peer without `dir` until its next process has joined.
   */
  voters: [{ readonly voters: readonly string[]; readonly members: readonly string[] }];
  /**
   * `close()` could not pass on the vote of this peer, so the cluster may lack a majority, has discarded the last copy of the
   * data of discovered peers, or could not send the last writes to the archive. Without a listener and without `logger`, the
   * process gets a warning with the code `HOLDFAST_UNSAFE_CLOSE`.
   */
  unsafeClose: [{ readonly message: string }];
  /**
   * A shard of a cluster without `dir` had lost the majority of its voters, and continues with the newest log among the
   * processes in `peers`. Writes that only the dead processes had acknowledged are lost. `message` says so.
   */
  rollCall: [{ readonly shard: number; readonly leader: string; readonly message: string }];
  /**
   * `open()` has resolved, but this process cannot get a vote because of the option `peers`. `message` has the reason and
   * the remedy. Without a listener and without `logger`, the process gets a warning with the code `HOLDFAST_UNLISTED`.
   */
  unlisted: [{ readonly message: string }];
  /**
   * The DNS name or the function in `peers` has given no list for 10 s. The cluster continues, but cannot replace processes
   * that die. Emitted once for each outage. Without a listener and without `logger`, the process gets a warning with the
   * code `HOLDFAST_LIST_FAILED`.
   */
  listFailed: [{ readonly message: string }];
  /** A peer is connected or disconnected. */
  peer: [{ readonly name: string; readonly up: boolean }];
  /**
   * A peer was refused, or refuses this one. Repeated while the reason exists. `name` is `undefined` if it is
   * unknown.
   */
  refused: [{ readonly name: string | undefined; readonly code: string; readonly message: string }];
  /**
   * The log cannot be written for the moment (`full: true`), or can be written again. Writes wait in between. Reads
   * continue. `lacks` is the reason: `space` on the disk, file `descriptors`, or `memory` of the kernel.
   */
  disk: [{ readonly full: boolean; readonly lacks?: Shortage }];
  /**
   * The data in the directory of this peer was damaged, or may have lacked acknowledged writes. The peer has moved
   * the old files to `path`, and copies the data from the others. `code` and `message` contain the reason.
   */
  repair: [{ readonly path: string; readonly code: string; readonly message: string }];
  /**
   * Several processes have the directory open. `hasLock: false`: another one has its lock, or this one gives it up,
   * because it is faulted or because another process sets more options of the store.
   * `hasLock: true`: this process has taken over, so it now has the vote, the port for Redis clients and the
   * uploads to the archive. A process that finds the directory unused emits nothing.
   */
  directory: [{ readonly hasLock: boolean }];
  /**
   * This process could not take over its directory, for example because the files are damaged or the disk is full, and continues
   * as a replica. Or it has taken over, but cannot listen on the address of `resp`. In both cases it tries again by itself.
   * Damaged files are repaired by the next process that opens the directory.
   */
  directoryFailed: [{ readonly code: string; readonly message: string }];
  /**
   * Processes that share a directory differ in `options` that describe the store, such as `backup`, `maxMemory` or `resp`. Those
   * of the process with the lock apply. Emitted in both processes, and when the lock passes to a process with other values.
   * Also emitted by a restart that drops an option, or whose new value can lose data.
   * Without a listener and without `logger`, the process gets a warning with the code `HOLDFAST_OPTIONS_DIFFER`.
   */
  optionsDiffer: [{ readonly options: readonly string[]; readonly message: string }];
  /** The files of a TLS option have changed, and new connections use them. */
  certificate: [CertificateStatus];
  /** The files of a TLS option cannot be used, or its certificate has expired. The previous content stays in use. */
  certificateFailed: [{ readonly option: string; readonly code: string; readonly message: string }];
  /**
   * This process has reached another state of following the Redis `server` (`host:port`), or has taken over.
   * `streaming` means that the copy is complete. `code` and `message` contain the reason for connecting again.
   * `moduleData` counts the records of modules that the copy has skipped, if there were any.
   */
  follow: [
    | {
        readonly state: 'connecting' | 'receiving' | 'loading' | 'streaming';
        readonly server: string;
        readonly code?: string;
        readonly message?: string;
        readonly moduleData?: number;
      }
    | { readonly state: 'takenOver'; readonly force: boolean },
  ];
  /** This process has stopped following a Redis server because of an error. See `Store.upstream`. */
  followFailed: [{ readonly code: string; readonly message: string }];
  /** With the option `backup`: uploads to the archive work, for the first time or after `backupFailed`. */
  backup: [{ readonly to: string; readonly timeline: number }];
  /**
   * Uploads to the archive fail. With the code `IO` it is away, and with `ARCHIVE` an operator has to act. The store continues
   * and keeps trying. Without a listener and without `logger`, the process gets a warning with the code `HOLDFAST_BACKUP_FAILED`.
   */
  backupFailed: [{ readonly code: string; readonly message: string }];
  /**
   * The cluster has found its archive empty, and begins a new one. That is right the first time, but a mistyped `backup.to` or
   * an unmounted volume looks the same. Without a listener and without `logger`, the process gets a warning with the code `HOLDFAST_EMPTY_ARCHIVE`.
   */
  emptyArchive: [{ readonly message: string }];
  /**
   * `open()` restores `shard` from `timeline` of the archive. It is emitted once a second, and with `isDone` at the end of each
   * shard. The sizes are uncompressed, and are sums over the shards that have begun. With `isDone`, `lastEntryAt` is the time of the shard's last restored
   * entry in ISO 8601 format, unless it has none. Without a listener and without `logger`, the process gets one warning with the code
   * `HOLDFAST_RESTORED` and that time. `skippedTimeline` is set if the newest timeline is not restored, because its store was lost
   * after a `recover` or `take-over`, before it had uploaded a first snapshot of every shard. The writes of that store are lost.
   */
  restore: [
    {
      readonly shard: number;
      readonly timeline: number;
      readonly doneBytes: number;
      readonly totalBytes: number;
      readonly isDone: boolean;
      readonly lastEntryAt?: string;
      readonly skippedTimeline?: number;
    },
  ];
  /**
   * A snapshot of a shard could not be written, for example because the disk is full. The store continues
   * with a longer log, and tries again after 10 s.
   */
  snapshotFailed: [{ readonly shard: number; readonly code: string; readonly message: string }];
  /**
   * This peer has been executing the log entry `index` for 5 s, and the writes of `shard` wait for it. If it does not
   * end, `holdfast recover --before` removes it.
   */
  slowEntry: [{ readonly shard: number; readonly index: number }];
  /**
   * The Redis client with the address `client` has sent `SHUTDOWN`. The listener decides whether to close the store.
   * Without a listener, the command returns an error.
   */
  shutdown: [{ readonly client: string }];
  /**
   * The store has refused or disconnected the Redis client with the address `client`, because of a limit. `code` is
   * `BUSY` for too many clients, and `OVERFLOW` for too much input or unread output. `message` names the setting to
   * change. Each thread for Redis clients reports at most 10 a second.
   */
  clientDropped: [{ readonly client: string; readonly code: string; readonly message: string }];
  /** An invariant is broken or the disk has failed. All further calls reject with this error. */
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
  'shutdown',
  'clientDropped',
  'fault',
] as const satisfies readonly (keyof StoreEvents)[];

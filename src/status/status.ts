/**
 * The status of a store. `store.status()` returns it, the metrics contain it, and a peer sends it to `holdfast status` and to
 * the console. A store with a log fills it in with `storeStatusOf` (`src/cluster/store-status.ts`) and `shardStatusOf`
 * (`src/cluster/worker/shard-status.ts`), and one without a log in `src/engine/memory-engine.ts`.
 */
import type { Shortage } from '../base/shortage.ts';
import type { Role } from '../raft/types.ts';
import type { PlacementStatus, ShardPlacement } from './partial.ts';

/** The state of a store on one peer. */
export interface StoreStatus {
  /** Name of this peer. */
  readonly name: string;
  /** The address that this process announces, or empty. During a rollout, two processes can have the same name. */
  readonly address: string;
  /**
   * Set while this process is a standby: another process holds the directory lock and represents this peer in the
   * cluster. `shards` then describes the standby's own copy, which is always a follower.
   */
  readonly isStandby?: true;
  /** All shards, ordered by number. Empty early in `open()`. */
  readonly shards: readonly ShardStatus[];
  /** All members and the connected replicas. The processes that share a directory are one peer. */
  readonly peers: readonly PeerStatus[];
  /** The cluster version, and any peers blocking an upgrade. */
  readonly version: VersionStatus;
  /** Backup status. Absent if `backup` is not configured or is `readOnly`. */
  readonly backup?: BackupStatus | undefined;
  /** Shard placement under partial replication. Absent without `copies`. */
  readonly placement?: PlacementStatus | undefined;
  /** Set if the `peers` option has no names. Spares are normal then, because the leader chooses the members. */
  readonly isDiscovered?: true;
  /**
   * Human-readable differences in store options between this process and others sharing its directory. Absent if they
   * agree.
   */
  readonly optionDifferences?: readonly string[] | undefined;
  /** The settings in force. Absent until this process has caught up, and on a peer whose release remembers no options. */
  readonly settings?: readonly SettingStatus[] | undefined;
  /** The options of this process that the store has not applied, by name, and how to apply them. Absent if there are none. */
  readonly pendingOptions?:
    | { readonly values: Readonly<Record<string, string>>; readonly remedy: string }
    | undefined;
  /** The store's archive, if this process is active but has no `backup` option, and so uploads nothing. */
  readonly unusedArchive?: string | undefined;
  /**
   * Early in `open()`: a human-readable description of the data that the process is loading, or of why it is waiting
   * for its peer list or for the listed processes.
   */
  readonly waitsFor?: string | undefined;
}

/** A limit, a policy or a backup setting of a store. */
export interface SettingStatus {
  /** The name of its option, such as `maxMemory`, or else its name in `CONFIG SET`. */
  readonly name: string;
  /** As `CONFIG GET` shows it: sizes are in bytes, and `0` or an empty string means none. */
  readonly value: string;
  /** What has last changed it. `option` includes the options of processes that have since exited. */
  readonly source: 'default' | 'option' | 'CONFIG SET';
}

/** The state of a shard on one peer. */
export interface ShardStatus extends ShardPlacement {
  /** Number of the shard, starting at 0. */
  readonly shard: number;
  /** This peer's Raft role. */
  readonly role: Role;
  /** The leader's name, or `undefined` if unknown. */
  readonly leader: string | undefined;
  /** Current Raft term. 0 before the first election, and in a store without a log. */
  readonly term: number;
  /** Index of the last entry known to be committed. */
  readonly commit: number;
  /** Index of the last entry applied to this peer's memory. */
  readonly applied: number;
  /** Index of the last entry in this peer's log. */
  readonly lastIndex: number;
  /** Whether this peer leads the shard and holds a valid lease, so that it may serve reads from memory. */
  readonly hasLeaderLease: boolean;
  /** Whether this peer is a follower with a read lease, which lets it read without contacting the leader. */
  readonly hasReadLease: boolean;
  /**
   * Whether this process shares a commit page with the other processes of its directory. The standbys then read from
   * memory without read leases, so no write waits for them. Needs Linux, and a store with one voter. Missing in the
   * status of a process whose release has no commit page.
   */
  readonly hasCommitPage?: boolean;
  /** On a standby without a commit page: the reason. Its reads are as consistent, but need a read lease or a round trip. */
  readonly whyNoCommitPage?: string;
  /** Whether this peer has caught up since it started. With `copies`, also true for shards it does not need to host. */
  readonly isReady: boolean;
  /** Milliseconds since the last message from the leader. 0 on the leader. */
  readonly silentMs: number;
  /** Size of the log after the last snapshot. */
  readonly logBytes: number;
  /** Index of the last entry in the last snapshot. */
  readonly snapshotIndex: number;
  /** With `backup`: index of the last entry that is known to be in the archive. */
  readonly archivedIndex?: number;
  /** Whether this peer is writing a snapshot to compact its log. Absent in a store without a log. */
  readonly isCompacting?: boolean;
  /** The snapshots that this peer has taken. Absent in a store without a log. */
  readonly snapshots?: SnapshotCounts | undefined;
  /** What is wrong with a snapshot or log file of this shard, until a new snapshot has replaced it. */
  readonly damage?: string | undefined;
  /**
   * Index of the last entry that each follower has stored, by name. The leader reports it to the other peers twice a
   * second. Absent in a store without a log.
   */
  readonly followers?: Readonly<Record<string, number>>;
  /**
   * Index of the last committed entry that each connected peer with `dir` and `fsync: 'always'` has synced, by name,
   * including this peer. The leader reports it twice a second. Absent in a store without a log.
   */
  readonly synced?: Readonly<Record<string, number>>;
  /** Cluster version of the last applied entry. */
  readonly version: number;
}

/** A peer's RESP server endpoint. */
export interface RespPort {
  /** Where clients reach it, as `host:port`. */
  readonly address: string;
  /** Whether it accepts only TLS. */
  readonly isTls: boolean;
}

/** One process's view of a peer. */
export interface PeerStatus {
  readonly name: string;
  /** Where it can be reached, as `host:port`. Empty if it accepts no connections. */
  readonly address: string;
  /**
   * Whether this entry describes a member. Otherwise it describes a running process without a vote: a replica, a spare,
   * or a process that will replace the member of the same name.
   */
  readonly isMember: boolean;
  /** Whether the peer is a voter. False for a member whose process has left, until a replacement joins. */
  readonly hasVote: boolean;
  /** Set for a running process with `replica: true`. Unlike a spare, it cannot become a member. */
  readonly isReplica?: true;
  /** The peer's `zone` option, if set. */
  readonly zone?: string;
  /** Set for a member that is being removed, while its shards move to the others. */
  readonly isLeaving?: true;
  /** Whether the reporting process is connected to the peer. Always true for its own entry. */
  readonly isConnected: boolean;
  /**
   * Set while a connected peer cannot write its log. It is out of disk `space`, file `descriptors` or kernel `memory`, or
   * its disk is `hung`, which means that no write has finished for 3 seconds.
   */
  readonly diskStall?: Shortage | 'hung' | undefined;
  /** For a disconnected peer: why the last connection attempt failed, if there was one. */
  readonly error?: string | undefined;
  /** Set if that attempt failed because the secrets differ, or only one side has a secret. */
  readonly hasOtherSecret?: boolean;
  /** Only in `members.list()`: a human-readable reason why a member's replacement process cannot vote yet. */
  readonly waitsFor?: string;
  /** The peer's RESP server, if other machines can use it. For a disconnected peer, the last known endpoint. */
  readonly resp?: RespPort;
  /**
   * The processes sharing the peer's directory, active process first. Only set if there are several and the peer is
   * connected.
   */
  readonly processes?: readonly DirectoryProcess[] | undefined;
}

/** One of the processes that share a directory, such as a PM2 worker. */
export interface DirectoryProcess {
  /** Its `process.pid`. Processes in different containers can have the same one. */
  readonly pid: number;
  /**
   * Whether this is the active process, which writes the files. Standbys keep the data in memory, and one is promoted
   * if the active process exits.
   */
  readonly hasLock: boolean;
}

/** The cluster version as one peer sees it. See docs/operations/members.md in the repository. */
export interface VersionStatus {
  /**
   * The version in use. Releases that do not support it cannot join the cluster. 0 until the peer has opened a shard.
   */
  readonly current: number;
  /** The newest version that this process or a connected one supports. */
  readonly available: number;
  /** The peers blocking the upgrade to `available`. Empty if that version is already in use. */
  readonly blockedBy: readonly { readonly name: string; readonly reason: string }[];
  /** Unix time in milliseconds at which the rollback window closes. Absent if the window has not started. */
  readonly rollbackUntilMs?: number;
}

/** Backup status, as seen by one process. */
export interface BackupStatus {
  /** The option `backup.archive`. */
  readonly archive: string;
  /** The `backup.intervalMs` option. */
  readonly intervalMs: number;
  /** The timeline the cluster uploads to. Undefined if the cluster owns none, or ownership is not known yet. */
  readonly timeline: number | undefined;
  /**
   * Backup lag in milliseconds (RPO): every write acknowledged longer ago than this is in the archive. At most two
   * intervals while uploads are healthy. Undefined until every shard has been archived since this process started.
   */
  readonly lagMs: number | undefined;
  /** Why uploads are failing: `IO` if the archive is unreachable, `ARCHIVE` if an operator must intervene. */
  readonly error: { readonly code: string; readonly message: string } | undefined;
}

/** Snapshot statistics for a shard since this peer was opened. */
export interface SnapshotCounts {
  /** Number of started snapshots. */
  readonly count: number;
  /** Number of failures since the last success. */
  readonly failures: number;
  /** Duration of the last snapshot, or -1. */
  readonly lastMs: number;
  /** Time since the running snapshot began, or -1. */
  readonly runningMs: number;
}

/** A certificate that this process uses for new connections. */
export interface CertificateStatus {
  /** The option that configures the certificate: `'tls'` or `'resp.tls'`. */
  readonly option: string;
  /** Absolute path of its `certFile`. */
  readonly path: string;
  /** The earliest expiry of the certificate or any CA in its chain, as Unix time in milliseconds. */
  readonly expiresAtMs: number;
}

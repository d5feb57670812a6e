/**
 * The status of a store. `store.status()` returns it, the metrics contain it, and a peer sends it to `holdfast status` and to
 * the console. A store with a log fills it in with `storeStatusOf` (`src/cluster/store-status.ts`) and `shardStatusOf`
 * (`src/cluster/worker/shard-status.ts`), and one without a log in `src/engine/memory-engine.ts`.
 */
import type { Role } from '../raft/types.js';
import type { ShardPlacement, SpreadStatus } from './spread.js';

/** The state of a store on one peer. */
export interface StoreStatus {
  /** Name of this peer. */
  readonly name: string;
  /** The address that this process announces, or empty. During a deployment, two processes can have the same name. */
  readonly address: string;
  /**
   * Set while another process has the lock of the directory, and so is this peer for the cluster. `shards` then describes the
   * copy in this process, which is always a follower.
   */
  readonly isStandby?: true;
  /** All shards, ordered by number. Empty early in `open()`. */
  readonly shards: readonly ShardStatus[];
  /** All members and the connected replicas. The processes that share a directory are one peer. */
  readonly peers: readonly PeerStatus[];
  /** The cluster version, and the peers that prevent a higher one. */
  readonly version: VersionStatus;
  /** The uploads to the archive. Missing without the option `backup`, and with `backup.readOnly`. */
  readonly backup?: BackupStatus | undefined;
  /** Missing without the option `copies`. */
  readonly spread?: SpreadStatus | undefined;
  /** Set if the option `peers` has no names. Spares are normal then, because the leader chooses the members. */
  readonly isDiscovered?: true;
  /** How the options of the store differ between this process and others of its directory, as text for people. Missing if they agree. */
  readonly optionDifferences?: readonly string[] | undefined;
  /** Early in `open()`: why the process waits for its list of peers or for the listed processes, as text for people. */
  readonly waitsFor?: string | undefined;
}

/** The state of a shard on one peer. */
export interface ShardStatus extends ShardPlacement {
  /** Number of the shard, starting at 0. */
  readonly shard: number;
  /** Role of this peer. */
  readonly role: Role;
  /** Name of the leader, or `undefined` if this peer knows none. */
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
  readonly leased: boolean;
  /** Whether this peer follows and holds a read lease, so that its reads need not ask the leader. */
  readonly hasReadLease: boolean;
  /** Whether this peer has caught up since it started. With `copies`, it is also true for a shard that the peer need not hold. */
  readonly ready: boolean;
  /** Milliseconds since the last message from the leader. 0 on the leader. */
  readonly silentMs: number;
  /** Size of the log after the last snapshot. */
  readonly logBytes: number;
  /** Index of the last entry in the last snapshot. */
  readonly snapshotIndex: number;
  /** With `backup`: index of the last entry that is known to be in the archive. */
  readonly archivedIndex?: number;
  /** Whether this peer is writing a snapshot that shortens its log. Missing in a store without a log. */
  readonly isCompacting?: boolean;
  /** The snapshots that this peer has taken. Missing in a store without a log. */
  readonly snapshots?: SnapshotCounts | undefined;
  /**
   * Index of the last entry that each follower has stored, by name. The leader reports it to the other peers twice a
   * second. Missing in a store without a log.
   */
  readonly followers?: Readonly<Record<string, number>>;
  /**
   * Index of the last committed entry that each connected peer with `dir` and `fsync: 'always'` has synced, by name,
   * including this peer. The leader reports it twice a second. Missing in a store without a log.
   */
  readonly synced?: Readonly<Record<string, number>>;
  /** Cluster version of the last applied entry. */
  readonly version: number;
}

/** The port of a peer for Redis clients. */
export interface RespPort {
  /** Where clients reach it, as `host:port`. */
  readonly address: string;
  /** Whether it accepts only TLS. */
  readonly isTls: boolean;
}

/** A process, as another one sees it. */
export interface PeerStatus {
  readonly name: string;
  /** Where it can be reached, as `host:port`. Empty if it accepts no connections. */
  readonly address: string;
  /**
   * Whether this entry describes a member. Otherwise it describes a running process without a vote: a replica, a spare, or
   * a process that will take over the member with its name.
   */
  readonly isMember: boolean;
  /** Whether its vote counts. False for a member after its process has left, until the next one has joined. */
  readonly hasVote: boolean;
  /** Set for a running process with `replica: true`. Unlike a spare, it cannot become a member. */
  readonly isReplica?: true;
  /** Its option `zone`, if it has one. */
  readonly zone?: string;
  /** Set for a member that is being removed, while its shards move to the others. */
  readonly isLeaving?: true;
  /** Whether this peer is connected to it. Always true for this peer itself. */
  readonly up: boolean;
  /** If it is not connected: why the last attempt failed, if there was one. */
  readonly error?: string | undefined;
  /** Only in `members.list()`, for the next process of a member: what it waits for before it votes, as text for people. */
  readonly waitsFor?: string;
  /** Its port for Redis clients, if other machines can use it. If the peer is not connected: the last known one. */
  readonly resp?: RespPort;
  /** Set if it is connected, and several processes share its directory. The one with the lock comes first. */
  readonly processes?: readonly DirectoryProcess[] | undefined;
}

/** One of the processes that share a directory, such as a worker of PM2. */
export interface DirectoryProcess {
  /** Its `process.pid`. Processes in different containers can have the same one. */
  readonly pid: number;
  /** Whether it writes the files. The other processes have the data in memory, and one of them takes over if it exits. */
  readonly hasLock: boolean;
}

/** The cluster version as one peer sees it. See docs/operations/members.md in the repository. */
export interface VersionStatus {
  /** The version in use. Releases without it cannot join the cluster. 0 while the peer has opened no shard. */
  readonly current: number;
  /** The newest version that this process or a connected one supports. */
  readonly available: number;
  /** The peers that prevent the upgrade to `available`. Empty if this version is in use. */
  readonly blockedBy: readonly { readonly name: string; readonly reason: string }[];
  /** Unix time in milliseconds at which the rollback window ends. Missing if no window has begun. */
  readonly rollbackUntilMs?: number;
}

/** The state of the uploads, as one process sees it. */
export interface BackupStatus {
  /** The option `backup.to`. */
  readonly to: string;
  /** The option `backup.intervalMs`. */
  readonly intervalMs: number;
  /** The timeline to which the cluster uploads. Undefined while it owns none, or has not found out yet. */
  readonly timeline: number | undefined;
  /**
   * The archive has every write that was acknowledged more than this many milliseconds ago. That is at most two intervals
   * while uploads work. Undefined until all shards have been archived since this process started.
   */
  readonly ageMs: number | undefined;
  /** Why uploads fail: `IO` if the archive cannot be reached, `ARCHIVE` if an operator has to act. */
  readonly error: { readonly code: string; readonly message: string } | undefined;
}

/** The snapshots of a shard since this peer was opened. */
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
  /** The option that names it: `'tls'` or `'resp.tls'`. */
  readonly option: string;
  /** Absolute path of its `certFile`. */
  readonly path: string;
  /** Unix time in milliseconds at which it expires, or an authority in its chain if that is earlier. */
  readonly expiresAtMs: number;
}

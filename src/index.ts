/**
 * holdfast: a highly available store with the Redis data model, inside a Node.js process.
 *
 * Result types and non-command option types are exported. Command options are documented in the command reference; to
 * name such a type, write `Parameters<Store['zrange']>[3]`.
 */

export { type ErrorCode, HoldfastError, hasErrorCode, type KnownErrorCode } from './base/errors.js';
export type { Histogram } from './base/histogram.js';
export type { Duration, Size } from './base/option-checks.js';
export type { AsyncCommands } from './commands/api/async.js';
export type { Lock, LockOptions } from './commands/api/lock.js';
export type { CommandTrace } from './commands/api/meter.js';
export type { OptimisticTransaction, TransactionOptions } from './commands/api/optimistic.js';
export type { ReadOnlyCommands, SyncCommands } from './commands/api/sync.js';
export type { Queued } from './commands/api/transaction.js';
export { type Transaction, TransactionError } from './commands/api/transaction.js';
export type { Bit } from './commands/families/bitmaps.js';
export type { PoppedItem, PoppedMember } from './commands/families/blocking.js';
export type { GeoMatch, GeoPosition } from './commands/families/geo.js';
export type { FieldValue } from './commands/families/hashes.js';
export type { KeyType } from './commands/families/keys.js';
export type { PoppedItems } from './commands/families/lists.js';
export type { FunctionInfo, LibraryInfo } from './commands/families/scripts.js';
export type { PoppedMembers, RankedScore, ScoredMember } from './commands/families/sorted-sets.js';
export type {
  Autoclaimed,
  ConsumerInfo,
  GroupInfo,
  PendingEntry,
  PendingSummary,
} from './commands/families/stream-groups.js';
export type { StreamEntries, StreamEntry, StreamInfo } from './commands/families/streams.js';
export type { Incremented, LcsMatch, LcsMatches } from './commands/families/strings.js';
export type { Change, ChangeFeed, Feed, Message } from './commands/feeds/feed.js';
export type { ChangesOptions, FeedOptions } from './commands/feeds/feeds.js';
export type { StandardSchema } from './commands/json/schema.js';
export type { ComputeOptions, JsonValues } from './commands/json/values.js';
export type { StoreReads } from './engine/engine.js';
export type { LoadOptions, LoadProgress, LoadResult } from './engine/load.js';
export type { Members, RecoveredShard, RecoverOptions, Recovery } from './engine/members.js';
export type { StoreSaveOptions, StoreSaveResult } from './engine/saves.js';
export type { SyncedCopies, WaitaofOptions } from './engine/server-commands.js';
export type { UpstreamStatus } from './engine/upstream-status.js';
export type { Argument, Bytes, MaxMemoryPolicy, ReplyValue } from './native/addon.js';
export type { CollectionLimits } from './native/collection-limits.js';
export type { BackupOptions } from './options/backup.js';
export type { ListPeers } from './options/discovery.js';
export { optionsFromEnv } from './options/environment.js';
export type { OpenOptions, StoreListeners } from './options/open.js';
export type { RespAddress, RespOptions } from './options/resp.js';
export type { StatefulSetOptions } from './options/stateful-set.js';
export type { TimerOptions } from './options/timer-rows.js';
export type { ClientTlsOptions, PeerTlsOptions, RespTlsOptions } from './options/tls.js';
export type { Role } from './raft/types.js';
export type { SaveOptions, SaveResult } from './rdb/index.js';
export type { UnsupportedKey, UnsupportedKeys } from './rdb/unsupported.js';
export type { Logger, StoreEvents } from './status/events.js';
export { Health, type HealthOptions, type HealthState, type ProbeHandler } from './status/health.js';
export type { ClusterMetrics, KeyspaceMetrics, ShardData, ShardMetrics } from './status/metrics.js';
export type { MoveProgress, MoveStatus, PlacementStatus } from './status/partial.js';
export type { DiagnosedStatus, Problem } from './status/problems.js';
export type {
  BackupStatus,
  CertificateStatus,
  DirectoryProcess,
  RespPort,
  ShardStatus,
  SnapshotCounts,
  StoreStatus,
  VersionStatus,
} from './status/status.js';
export { Keyspace, type KeyspaceMemory, type KeyspaceOptions } from './store/keyspace.js';
export type { EventMessage } from './store/monitoring/emitter.js';
export type { ClientMetrics, CommandMetrics, StoreMetrics } from './store/monitoring/metrics.js';
export { formatPrometheus } from './store/monitoring/prometheus.js';
export { open } from './store/open/open.js';
export { openShared } from './store/open/shared-store.js';
export { Store, type UpgradeOptions } from './store/store.js';
export type { CutOverOptions, FollowOptions, Upstream } from './store/upstream/index.js';

/**
 * holdfast: a highly available store with the Redis data model, inside a Node.js process.
 *
 * Result types and non-command option types are exported. Command options are documented in the command reference; to
 * name such a type, write `Parameters<Store['zrange']>[3]`.
 */

export { type ErrorCode, HoldfastError, hasErrorCode, type KnownErrorCode } from './base/errors.ts';
export type { Histogram } from './base/histogram.ts';
export type { Duration, Size } from './base/option-checks.ts';
export type { AsyncCommands } from './commands/api/async.ts';
export type { Lock, LockOptions } from './commands/api/lock.ts';
export type { CommandTrace } from './commands/api/meter.ts';
export type { OptimisticTransaction, TransactionOptions } from './commands/api/optimistic.ts';
export type { ReadOnlyCommands, SyncCommands } from './commands/api/sync.ts';
export type { Queued } from './commands/api/transaction.ts';
export { type Transaction, TransactionError } from './commands/api/transaction.ts';
export type { Bit } from './commands/families/bitmaps.ts';
export type { PoppedItem, PoppedMember } from './commands/families/blocking.ts';
export type { GeoMatch, GeoPosition } from './commands/families/geo.ts';
export type { FieldValue } from './commands/families/hashes.ts';
export type { KeyType } from './commands/families/keys.ts';
export type { PoppedItems } from './commands/families/lists.ts';
export type { FunctionInfo, LibraryInfo } from './commands/families/scripts.ts';
export type { PoppedMembers, RankedScore, ScoredMember } from './commands/families/sorted-sets.ts';
export type {
  Autoclaimed,
  ConsumerInfo,
  GroupInfo,
  PendingEntry,
  PendingSummary,
} from './commands/families/stream-groups.ts';
export type { StreamEntries, StreamEntry, StreamInfo } from './commands/families/streams.ts';
export type { Incremented, LcsMatch, LcsMatches } from './commands/families/strings.ts';
export type { Change, ChangeFeed, Feed, Message } from './commands/feeds/feed.ts';
export type { ChangesOptions, FeedOptions } from './commands/feeds/feeds.ts';
export type { StandardSchema } from './commands/json/schema.ts';
export type { ComputeOptions, JsonValues } from './commands/json/values.ts';
export type { StoreReads } from './engine/engine.ts';
export type { LoadOptions, LoadProgress, LoadResult } from './engine/load.ts';
export type { Members, RecoveredShard, RecoverOptions, Recovery } from './engine/members.ts';
export type { StoreSaveOptions, StoreSaveResult } from './engine/saves.ts';
export type { SyncedCopies, WaitaofOptions } from './engine/server-commands.ts';
export type { UpstreamStatus } from './engine/upstream-status.ts';
export type { Argument, Bytes, MaxMemoryPolicy, ReplyValue } from './native/addon.ts';
export type { CollectionLimits } from './native/collection-limits.ts';
export type { BackupOptions } from './options/backup.ts';
export type { ListPeers } from './options/discovery.ts';
export { optionsFromEnv } from './options/environment.ts';
export type { OpenOptions, StoreListeners } from './options/open.ts';
export type { RespAddress, RespOptions } from './options/resp.ts';
export type { StatefulSetOptions } from './options/stateful-set.ts';
export type { TimerOptions } from './options/timer-rows.ts';
export type { ClientTlsOptions, PeerTlsOptions, RespTlsOptions } from './options/tls.ts';
export type { Role } from './raft/types.ts';
export type { SaveOptions, SaveResult } from './rdb/index.ts';
export type { UnsupportedKey, UnsupportedKeys } from './rdb/unsupported.ts';
export type { Logger, StoreEvents } from './status/events.ts';
export { Health, type HealthOptions, type HealthState, type ProbeHandler } from './status/health.ts';
export type { ClusterMetrics, KeyspaceMetrics, ShardData, ShardMetrics } from './status/metrics.ts';
export type { MoveProgress, MoveStatus, PlacementStatus } from './status/partial.ts';
export type { DiagnosedStatus, Problem } from './status/problems.ts';
export type {
  BackupStatus,
  CertificateStatus,
  DirectoryProcess,
  RespPort,
  SettingStatus,
  ShardStatus,
  SnapshotCounts,
  StoreStatus,
  VersionStatus,
} from './status/status.ts';
export { Keyspace, type KeyspaceMemory, type KeyspaceOptions } from './store/keyspace.ts';
export type { EventMessage } from './store/monitoring/emitter.ts';
export type { ClientMetrics, CommandMetrics, StoreMetrics } from './store/monitoring/metrics.ts';
export { formatPrometheus } from './store/monitoring/prometheus.ts';
export { open } from './store/open/open.ts';
export { openShared } from './store/open/shared-store.ts';
export { Store, type UpgradeOptions } from './store/store.ts';
export type { CutOverOptions, FollowOptions, Upstream } from './store/upstream/index.ts';

/** holdfast: a highly available store with the Redis data model, inside a Node.js process. */

export type { BackupOptions, BackupStatus } from './archive/options.js';
export type { Histogram } from './base/histogram.js';
export { AsyncCommands } from './commands/api/async.js';
export type { Lock, LockOptions } from './commands/api/lock.js';
export type { CommandTrace } from './commands/api/meter.js';
export type {
  OptimisticTransaction,
  TransactionBody,
  TransactionOptions,
} from './commands/api/optimistic.js';
export { ReadOnlyCommands, SyncCommands } from './commands/api/sync.js';
export type { Queued } from './commands/api/transaction.js';
export { Transaction, TransactionError } from './commands/api/transaction.js';
export type {
  Bit,
  BitcountRange,
  BitfieldGet,
  BitfieldIncrement,
  BitfieldOffset,
  BitfieldOverflow,
  BitfieldSet,
  BitfieldStep,
  BitfieldType,
  BitOperation,
  BitposRange,
  BitUnit,
} from './commands/families/bitmaps.js';
export type {
  BlmpopOptions,
  BlockingCommands,
  BzmpopOptions,
  PoppedItem,
  PoppedMember,
  WaitOptions,
  XreadBlockingOptions,
  XreadgroupBlockingOptions,
} from './commands/families/blocking.js';
export type {
  GeoaddOptions,
  GeoFrom,
  GeoLimit,
  GeoMatch,
  GeoMatches,
  GeoMember,
  GeoPosition,
  GeoShape,
  GeosearchOptions,
  GeosearchstoreOptions,
  GeoUnit,
} from './commands/families/geo.js';
export type {
  FieldValue,
  HrandfieldOptions,
  HscanOptions,
  HsetexOptions,
} from './commands/families/hashes.js';
export type { CopyOptions, ExpireCondition, KeyScanOptions, KeyType } from './commands/families/keys.js';
export type { ListEnd, LmpopOptions, LposOptions, PoppedItems } from './commands/families/lists.js';
export type { Cursor, ScanOptions } from './commands/families/scan.js';
export type {
  FunctionInfo,
  FunctionListOptions,
  LibraryInfo,
  ScriptOptions,
} from './commands/families/scripts.js';
export type { SintercardOptions } from './commands/families/sets.js';
export type {
  ZdiffOptions,
  ZintercardOptions,
  ZunionOptions,
  ZunionstoreOptions,
} from './commands/families/sorted-set-algebra.js';
export type {
  PoppedMembers,
  RankedScore,
  ScoreBound,
  ScoredMember,
  ScoredMembers,
  ScoreEnd,
  ZaddOptions,
  ZincrbyOptions,
  ZmpopOptions,
  ZrandmemberOptions,
  ZrangeOptions,
  ZrangestoreOptions,
  ZrankOptions,
} from './commands/families/sorted-sets.js';
export type { Sorted, SortOptions, SortRoOptions } from './commands/families/sorting.js';
export type {
  Autoclaimed,
  ConsumerInfo,
  GroupInfo,
  PendingEntry,
  PendingRange,
  PendingSummary,
  XautoclaimOptions,
  XclaimOptions,
  XgroupCreateOptions,
  XgroupSetIdOptions,
  XreadgroupOptions,
} from './commands/families/stream-groups.js';
export type {
  DeletionPolicy,
  StreamDeleteOptions,
  StreamEntries,
  StreamEntry,
  StreamInfo,
  StreamTrimOptions,
  XaddOptions,
  XrangeOptions,
  XreadOptions,
  XsetidOptions,
} from './commands/families/streams.js';
export type {
  CompareAndSetOptions,
  ComparisonOptions,
  ExpiryOptions,
  GetexOptions,
  Incremented,
  IncrexOptions,
  LcsMatch,
  LcsMatches,
  LcsOptions,
  MsetexOptions,
  SetOptions,
} from './commands/families/strings.js';
export type { Commands, ReadCommands, ScanIterators, WriteCommands } from './commands/families/table.js';
export type { Parsed, SchemaIssue, SchemaResult, StandardSchema } from './commands/json/schema.js';
export type { ComputeOptions, JsonValues } from './commands/json/values.js';
export type {
  Async,
  Bulk,
  Deferred,
  Delivery,
  Fields,
  Iteration,
  OneOrMany,
  Reply,
  Sync,
  Variant,
} from './commands/variants.js';
export type {
  ClusterMetrics,
  MoveStatus,
  ShardData,
  ShardMetrics,
  SnapshotCounts,
  SpreadMetrics,
  VersionStatus,
} from './engine/cluster-status.js';
export { type ShardStatus, StoreReads, type StoreStatus } from './engine/engine.js';
export type { LoadOptions, LoadProgress, LoadResult } from './engine/load.js';
export type { Members, RecoveredShard, RecoverOptions, Recovery } from './engine/members.js';
export type { MoveProgress } from './engine/moves.js';
export type { StoreSaveOptions, StoreSaveResult } from './engine/saves.js';
export type { SyncedCopies, WaitaofOptions } from './engine/server-commands.js';
export type { UpstreamStatus } from './engine/upstream-status.js';
export { type ErrorCode, HoldfastError } from './errors.js';
export type { CertificateStatus, Logger, RespPort, StoreEvents } from './events.js';
export type { Change, ChangeFeed, Feed, Message } from './feeds/feed.js';
export type { ChangesOptions, FeedOptions } from './feeds/feeds.js';
export { Health, type HealthOptions, type HealthState, type ProbeHandler } from './health.js';
export { Keyspace, type KeyspaceMemory, type KeyspaceOptions } from './keyspace.js';
export type { EventMessage } from './monitoring/emitter.js';
export type {
  CallSource,
  ClientMetrics,
  CommandMetrics,
  KeyspaceMetrics,
  StoreMetrics,
} from './monitoring/metrics.js';
export { formatPrometheus } from './monitoring/prometheus.js';
export type { Argument, Bytes, MaxMemoryPolicy, ReplyMap, ReplyValue } from './native/addon.js';
export type { CollectionLimits } from './native/collection-limits.js';
export type { Clock } from './native/keyspace-clock.js';
export { open } from './open/open.js';
export { openShared } from './open/shared-store.js';
export type { Duration, Size } from './option-checks.js';
export type { ListPeers, PeersOption } from './options/discovery.js';
export { optionsFromEnv } from './options/environment.js';
export type { ClockOptions, MemoryOptions, NotificationOptions } from './options/keyspace.js';
export type { OpenOptions, StoreListeners } from './options/open.js';
export type { RespOptions } from './options/resp.js';
export type { StatefulSetOptions } from './options/stateful-set.js';
export type { ClientTlsOptions, PeerTlsOptions, RespTlsOptions } from './options/tls.js';
export type { Role, Timers } from './raft/types.js';
export type { Consistency } from './rdb/consistency.js';
export type { SaveOptions, SaveResult } from './rdb/index.js';
export type { SkipUnsupported, UnsupportedKey, UnsupportedKeys } from './rdb/unsupported.js';
export type { RespAddress } from './resp/server/endpoint.js';
export { Store, type UpgradeOptions } from './store.js';
export type { FollowOptions, TakeOverOptions, Upstream } from './upstream/index.js';

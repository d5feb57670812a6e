/**
 * The HTTP API between the page of the console and its server. The page imports this file, so it imports only types.
 *
 * Each request is `POST api/NAME`, relative to the page, so that any base path works. Its body is JSON with the type
 * `application/json`, and it has the header {@link TOKEN_HEADER}. The reply to one of {@link Calls} is JSON. The reply to
 * one of {@link Streams} has one JSON object per line, and ends early if the page aborts the request. A request that
 * fails has a status of 400 or above and a {@link Failure} as its body. A stream can also end with a {@link FailedLine}.
 */

import type { AskedPeer, ClusterStatus } from '../status/cluster.ts';
import type { Problem } from '../status/problems.ts';

/** The directory of the API, relative to the page. The server redirects `/base` to `/base/`. */
export const API_PATH = 'api/';

/**
 * The header with the token. A mounted handler has no token, but requires the header with any value, even an empty one:
 * a browser does not let another site send it.
 */
export const TOKEN_HEADER = 'x-holdfast-token';

/** The URL of the console ends with `#token=...`. */
export const TOKEN_PARAMETER = 'token';

/** The byte that separates the folders in the name of a key. */
export const DELIMITER = ':';

/** The time between two lines of the stream `state`. A page that receives none for several intervals should reconnect. */
export const STATE_EVERY_MS = 1_000;

/** The number of samples that the server keeps. It takes one in each interval, and fewer while no page is open. */
export const SAMPLES_MAX = 300;

/** The largest body of a request. It limits the size of a value that can be edited. */
export const REQUEST_BYTES_MAX = 1024 * 1024;

/** The number of elements on a page of a list or a sorted set. Pages of other types have about as many. */
export const PAGE_ROWS = 100;

/** The number of bytes on a page of a string or of one element. */
export const CHUNK_BYTES = 64 * 1024;

/** Bytes: a string if they are valid UTF-8, otherwise their hex digits. A string can contain control characters. */
export type Bytes = string | { readonly hex: string };

/** Bytes that may be too long to send. */
export interface Excerpt {
  readonly data: Bytes;
  /** The length of the whole in bytes. It is only set if `data` is not the whole. */
  readonly length?: number;
}

/**
 * Why a request has failed. `code` is `UNAUTHORIZED` (401: wrong token, or `authorize` has refused), `FORBIDDEN` (403:
 * `Host` or `Origin`), `READONLY` or `NOPERM` (403), `NOT_FOUND` (404, also for a missing key), `BAD_REQUEST` (400),
 * `TOO_LARGE` (413), `BUSY` (429), `NOT_READY` (503: the store is not open yet), or another code of the store (409 or 503).
 */
export interface Failure {
  readonly code: string;
  readonly message: string;
}

/** The last line of a stream that has failed after its start. */
export interface FailedLine extends Failure {
  readonly type: 'failed';
}

/** The requests with one reply. */
export interface Calls {
  /** Works in every state of the store. */
  readonly session: { request: Empty; reply: Session };
  /** The databases that contain keys, and always database 0. */
  readonly databases: { request: Empty; reply: { readonly databases: readonly Database[] } };
  readonly key: { request: KeyRequest; reply: KeyDetails };
  readonly value: { request: ValueRequest; reply: ValuePage };
  readonly element: { request: ElementRequest; reply: Chunk };
  /**
   * The result of `HPTTL` for each field of a hash, which is negative without an expiry. This request and `groups` send
   * commands, which need a majority. They are no part of `value`, so that a peer without a quorum still shows the elements.
   */
  readonly expiries: {
    request: KeyRequest & { readonly fields: readonly Bytes[] };
    reply: { readonly ttlsMs: readonly number[] };
  };
  readonly groups: { request: KeyRequest; reply: GroupList };
  readonly edit: { request: EditRequest; reply: Empty };
  /** The newest entries first. */
  readonly slowlog: { request: Empty; reply: SlowLog };
  readonly channels: { request: Empty; reply: ChannelList };
  /** All commands and subcommands, sorted by name. */
  readonly commands: { request: Empty; reply: { readonly commands: readonly CommandHelp[] } };
}

/**
 * The requests with a stream of lines. A browser has only six connections to a server, so abort unused streams. A mounted
 * handler ends each stream with the failure `TIMEOUT` after 15 minutes.
 */
export interface Streams {
  /** Ends by itself only after a line with the state `closing`. */
  readonly state: { request: Empty; line: StateLine };
  /** Any number of `progress` lines, then one `folder`. */
  readonly tree: { request: TreeRequest; line: TreeProgress | Folder };
  /** The commands that run from now on. Never ends by itself. */
  readonly monitor: { request: Empty; line: Batch<LiveCommand> };
  /** The messages of the channels that match a glob pattern. Never ends by itself. */
  readonly messages: { request: { readonly pattern: Bytes }; line: Batch<LiveMessage> };
  /** One line, or for `SUBSCRIBE` and `MONITOR` lines until the page aborts. Aborting also ends a blocking command. */
  readonly command: { request: CommandRequest; line: CommandLine };
}

export type Empty = Record<string, never>;

/** What the page may do. */
export interface Session {
  /** The release of holdfast. */
  readonly release: string;
  readonly isWritable: boolean;
  /** The ACL user of the console. */
  readonly user: string;
}

// Keys

export const KEY_TYPES = ['string', 'hash', 'list', 'set', 'zset', 'stream'] as const;

export type KeyType = (typeof KEY_TYPES)[number];

export interface Database {
  readonly db: number;
  /** Missing if the user may not read all keys. */
  readonly keys?: number;
}

/** Asks for one page of a folder. Each request reads all keys, so the counts are complete and current. */
export interface TreeRequest {
  readonly db: number;
  /** {@link Subfolder.prefix}. Default: the root. */
  readonly prefix?: Bytes;
  /** A glob pattern for the whole name. Only the keys that match it are listed and counted. */
  readonly match?: Bytes;
  readonly type?: KeyType;
  /** Lists all keys below `prefix`, without subfolders. */
  readonly isFlat?: boolean;
  /** {@link Folder.next} of the previous page. */
  readonly cursor?: string;
}

export interface TreeProgress {
  readonly type: 'progress';
  /** From 0 to 1. */
  readonly done: number;
}

/** Up to 500 entries of a folder. The pages list all subfolders and then all keys, each in natural order: 1, 2, 10. */
export interface Folder {
  readonly type: 'folder';
  /** The number and the memory of all keys below the folder, on all pages. */
  readonly count: number;
  readonly bytes: number;
  readonly folders: readonly Subfolder[];
  readonly keys: readonly KeyEntry[];
  /** Missing on the last page. */
  readonly next?: string;
}

export interface Subfolder {
  /** The whole prefix, including the delimiter at its end. */
  readonly prefix: Bytes;
  readonly count: number;
  readonly bytes: number;
}

export interface KeyEntry {
  /** The whole name. If it is longer than 4 KiB, this is only its start, and the key cannot be opened. */
  readonly key: Bytes;
  /** The length of the name, if `key` is only its start. */
  readonly keyLength?: number;
  /** A {@link KeyType}. Redis can also report the type of a module. */
  readonly type: string;
  /** The estimate of `MEMORY USAGE`. */
  readonly bytes: number;
  /** Missing if the key does not expire. */
  readonly ttlMs?: number;
}

export interface KeyRequest {
  readonly db: number;
  readonly key: Bytes;
}

export interface KeyDetails extends KeyEntry {
  readonly encoding: string;
  /** The bytes of a string, or the number of elements. */
  readonly length: number;
}

export interface ValueRequest extends KeyRequest {
  /** {@link ValuePage.next} of the previous page. For a string, a list and a sorted set, it is an offset in decimal. */
  readonly cursor?: string;
  /** Starts at the highest score of a sorted set, or at the newest entry of a stream. Other types ignore it. */
  readonly isReversed?: boolean;
  /**
   * Returns only the elements with these bytes in the first 64 KiB of a cell. One request reads a limited part of the
   * value, so a page can be empty although `next` is set.
   */
  readonly search?: Bytes;
}

/** A part of a value: up to 64 KiB of a string, or about 100 elements. `next` is missing on the last page. */
export type ValuePage =
  | { readonly type: 'string'; readonly chunk: Chunk; readonly next?: string }
  | {
      readonly type: Exclude<KeyType, 'string'>;
      readonly rows: readonly Row[];
      readonly next?: string;
      /** The number of elements that were read for this page, including those that `search` has not selected. */
      readonly searched: number;
    };

/** A part of a string or of an element. It does not end inside a character of UTF-8. */
export interface Chunk {
  readonly data: Bytes;
  readonly offset: number;
  /** The offset after `data`. It equals `length` in the last chunk. */
  readonly end: number;
  readonly length: number;
}

/**
 * An element, with up to 1 KiB of each cell. The cells are `[index, value]` for a list, `[member]` for a set,
 * `[member, score]` for a sorted set, `[field, value]` for a hash, and `[id, field, value, ...]` for a stream.
 */
export interface Row {
  readonly cells: readonly Excerpt[];
  /** The number of further cells of a stream entry with very many fields. */
  readonly omitted?: number;
  /** For a sorted set: the position of the member in the requested order, from 1. */
  readonly rank?: number;
  /** Where the request `element` finds this row. It is only set if a cell is cut. */
  readonly place?: RowPlace;
}

/** A page of a value, without a search, and the index of a row on that page. */
export interface RowPlace extends Pick<ValueRequest, 'cursor' | 'isReversed'> {
  readonly row: number;
}

/** The first consumer groups of a stream, and the number of further ones. */
export interface GroupList {
  readonly groups: readonly Group[];
  readonly omitted: number;
}

/** A consumer group, as `XINFO GROUPS` and `XPENDING` describe it. */
export interface Group {
  readonly name: Excerpt;
  readonly consumers: number;
  /** The number of entries that the group has not read. `null` if that is unknown, as after `XDEL`. */
  readonly lag: number | null;
  readonly lastDeliveredId: string;
  /** The number of entries that were delivered, but not acknowledged. */
  readonly pending: number;
  /** The first few of the pending entries. Empty if the user may not run `XPENDING`. */
  readonly oldest: readonly {
    readonly id: string;
    readonly consumer: Excerpt;
    readonly idleMs: number;
    readonly deliveries: number;
  }[];
}

/** Asks for up to 64 KiB of one cell. `cell` is its index in the row at {@link Row.place}. */
export interface ElementRequest extends KeyRequest, RowPlace {
  readonly cell: number;
  readonly offset: number;
}

export type EditRequest = KeyRequest & Edit & Expectation;

/** What the user has seen before an edit. If the key differs by now, the edit fails with `CONFLICT` and changes nothing. */
export interface Expectation {
  /** The present content of the string, field, item or score that the edit sets. */
  readonly old?: Bytes;
  /** What must not exist yet: the key, or the field or member that the edit sets. */
  readonly absent?: 'key' | 'element';
  /** Set if the key had an expiry. It must then still exist, because an addition would create it again without one. */
  readonly hadExpiry?: boolean;
}

/** A change of a key. Those that add something also create the key. */
export type Edit =
  | { readonly action: 'delete' }
  /** Fails if the new name exists. */
  | { readonly action: 'rename'; readonly to: Bytes }
  /** `null` removes the expiry. */
  | { readonly action: 'expire'; readonly ttlMs: number | null }
  /** Keeps the expiry. */
  | { readonly action: 'setString'; readonly value: Bytes }
  /** Keeps the expiry of the field. */
  | { readonly action: 'setField'; readonly field: Bytes; readonly value: Bytes }
  | { readonly action: 'deleteField'; readonly field: Bytes }
  | { readonly action: 'setItem'; readonly index: number; readonly value: Bytes }
  | { readonly action: 'pushItem'; readonly value: Bytes }
  /** Removes the first item with this value. An index could belong to another item by now. */
  | { readonly action: 'deleteItem'; readonly value: Bytes }
  | { readonly action: 'addMember' | 'deleteMember' | 'deleteScored'; readonly member: Bytes }
  | { readonly action: 'setScore'; readonly member: Bytes; readonly score: string }
  /** `fields` has names and values in turn. */
  | { readonly action: 'addEntry'; readonly fields: readonly Bytes[] }
  | { readonly action: 'deleteEntry'; readonly id: string };

// Cluster and activity

/** The first line has all samples and events that the server keeps. Later lines have only the new ones. */
export interface StateLine {
  readonly type: 'state';
  readonly cluster: ClusterView;
  readonly samples: readonly Sample[];
  readonly events: readonly ClusterEvent[];
}

/** The status of the cluster, and the state of the process of the console. A store on Redis has no peers and no shards. */
export interface ClusterView extends ClusterStatus<PeerView> {
  /** The name of the store of the console. Empty before `open()` has created it. */
  readonly name: string;
  readonly kind: 'memory' | 'member' | 'replica' | 'light-client' | 'redis' | 'unknown';
  readonly state:
    | 'opening'
    | 'ready'
    | 'no quorum'
    | 'loading'
    | 'stalled'
    | 'draining'
    | 'closing'
    | 'faulted';
  readonly uptimeMs: number;
  /** The process that serves the console. */
  readonly pid: number;
  /** What is wrong, with the worst first. Empty if the store is healthy. */
  readonly problems: readonly Problem[];
  /** The number of votes. It includes that of an ended process, for which `peers` lists the next process without a vote. */
  readonly voters: number;
  /** Set only for a store on one machine, and not on its light clients. */
  readonly storage?: StorageView | undefined;
}

/** The size of the files in a directory, and the free space on its volume. Unknown values are missing. */
export interface DiskUsage {
  readonly usedBytes?: number | undefined;
  readonly freeBytes?: number;
}

export interface StorageView extends DiskUsage {
  readonly hasDir: boolean;
  /** Missing unless the console's user may run `CONFIG GET dir`. */
  readonly dir?: string | undefined;
}

/** A member can have two processes during a deployment, so only `name` and `address` together are unique. */
export interface PeerView extends AskedPeer {
  readonly isSelf: boolean;
  /** Whether every shard would keep a majority without it. Missing if it has not replied. */
  readonly safeToStop?: { readonly isSafe: boolean; readonly reason?: string };
}

export interface ClusterEvent {
  /** Unix time in milliseconds, like all other `atMs`. */
  readonly atMs: number;
  readonly level: 'info' | 'warn' | 'error';
  /** The name of the event of the store, such as `failover`. */
  readonly event: string;
  readonly text: string;
}

/** The activity in one interval. A number is `null` if this kind of store lacks it, or if there was no call to time. */
export interface Sample {
  readonly atMs: number;
  readonly readsPerSecond: number;
  readonly writesPerSecond: number;
  readonly errorsPerSecond: number;
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
  readonly memoryBytes: number | null;
  /** 0 if there is no limit. */
  readonly maxMemory: number | null;
  readonly residentBytes: number | null;
  readonly keys: number | null;
  readonly clients: number | null;
}

export interface SlowLog {
  readonly entries: readonly (LiveCommand & { readonly id: number; readonly durationMs: number })[];
}

/** Items since the previous line. The first line is empty, and means that the stream has begun. */
export interface Batch<Item> {
  readonly type: 'batch';
  readonly items: readonly Item[];
  /** The number of items that were left out, because they arrived faster than a page can show them. */
  readonly dropped: number;
}

export interface LiveCommand {
  readonly atMs: number;
  /** Missing in the slow log. */
  readonly db?: number;
  readonly client: string;
  /** The name and the first arguments. Passwords are replaced. */
  readonly argv: readonly Excerpt[];
  /** The number of further arguments. */
  readonly omitted?: number;
}

export interface ChannelList {
  /** Up to 500 channels that have subscribers in this process, sorted by name. */
  readonly channels: readonly { readonly channel: Bytes; readonly subscribers: number }[];
  readonly omitted: number;
}

export interface LiveMessage {
  readonly atMs: number;
  readonly channel: Excerpt;
  readonly message: Excerpt;
}

// Command line

export interface CommandHelp {
  /** In upper case, such as `GET` or `CLIENT LIST`. */
  readonly name: string;
  /** The arguments after the name. */
  readonly syntax: string;
  readonly summary: string;
  readonly group: string;
  /** Whether a read-only console runs it. */
  readonly isReadOnly: boolean;
}

export interface CommandRequest {
  /** A random name of up to 64 characters. Requests with the same name share a connection, which `MULTI` needs. */
  readonly terminal: string;
  /** The `db` of the previous reply, or 0. */
  readonly db: number;
  /** That of the previous reply. If the server has lost this transaction, it refuses the command instead of running it. */
  readonly isInTransaction?: boolean;
  /** The command, with quotes as in `redis-cli`. */
  readonly line: string;
}

/** The refusal of a command, also by a read-only console, is a reply with the type `error`. */
export interface CommandLine {
  readonly type: 'reply';
  readonly reply: Reply;
  readonly durationMs: number;
  /** The state of the connection after the command. */
  readonly db: number;
  readonly isInTransaction: boolean;
  /** Set if the command may contain a password, so that the page must not store it. */
  readonly hasPassword?: true;
  /** Whether more lines follow until the page aborts the request. */
  readonly isStreaming: boolean;
}

/** A reply of RESP. The console uses RESP2, as `redis-cli` does. `omitted` counts the items that were left out. */
export type Reply =
  | { readonly type: 'status' | 'error' | 'integer'; readonly text: string }
  | { readonly type: 'null' }
  | ({ readonly type: 'bulk' } & Excerpt)
  | { readonly type: 'array'; readonly items: readonly Reply[]; readonly omitted?: number };

/** The state of a store that follows a Redis server. `upstream/` changes it, and `resp/` shows it. */
import { HoldfastError } from '../base/errors.ts';
import { native } from '../native/addon.ts';

/** A place in the replication stream of a server. */
export interface StreamPosition {
  readonly replicationId: string;
  /** Bytes of the stream up to this place. */
  readonly offset: number;
  /** The database that the stream has selected. */
  readonly database: number;
}

/** The record that a shard stores together with each batch of commands. */
export interface ShardPosition
  extends StreamPosition,
    Pick<UpstreamStatus, 'host' | 'port' | 'peer' | 'isComplete' | 'appliedAtMs'> {
  /** Distinguishes a repeated request from any other one. */
  readonly batchId: string;
}

/** The result of `store.upstream.status()`. */
export interface UpstreamStatus {
  /**
   * This process's replication state. `receiving` and `loading` are the phases of a full sync. `detached` means this
   * process is not connected: either `peer` holds the connection, or following has stopped.
   */
  readonly state: 'connecting' | 'receiving' | 'loading' | 'streaming' | 'detached';
  /** Address of the server. */
  readonly host: string;
  readonly port: number;
  /** Name of the peer that applied the most recent commands. */
  readonly peer: string;
  /** Whether the store refuses writes. */
  readonly isReadOnly: boolean;
  /** Whether the store has all data up to `offset`. False while it loads, and after a command has failed. */
  readonly isComplete: boolean;
  /** The replication offset that all shards have committed. */
  readonly offset: number;
  /** Unix time of the last batch in milliseconds, or 0. An idle server sends a `PING` every 10 seconds. */
  readonly appliedAtMs: number;
  /** While streaming: bytes that are not committed yet. The server's offset is polled once a second. Absent if unknown. */
  readonly lagBytes?: number;
  /** During a full sync: how many bytes of the RDB file have been received or loaded, and its size if known. */
  readonly progress?: { readonly bytes: number; readonly totalBytes: number | undefined };
  /** Number of module records, such as search indexes, skipped by this process's last full sync. Absent if none. */
  readonly moduleData?: number;
  /** Why this process is reconnecting or has stopped. */
  readonly error?: { readonly code: string; readonly message: string };
}

/** Precedes the position of a shard in which a command has failed (`native/src/command/upstream.rs`). */
export const FAILED = '!';

/** Decodes a position. Returns `undefined` if the shard follows no server. */
export function decodePosition(text: string): ShardPosition | undefined {
  if (text.startsWith(FAILED)) return { ...JSON.parse(text.slice(1)), isComplete: false };
  return text === '' ? undefined : JSON.parse(text);
}

/** Returns the earliest position. It is complete only if all shards have a complete copy of the same stream. */
export function earliestOf(positions: readonly (ShardPosition | undefined)[]): ShardPosition | undefined {
  const [first] = positions.filter((each) => each !== undefined).sort((a, b) => a.offset - b.offset);
  const isComplete = positions.every(
    (each) => each?.isComplete && each.replicationId === first?.replicationId,
  );
  return first && { ...first, isComplete };
}

/** Returns the status in this process's memory, or `undefined` if the keyspaces follow no server. */
export function storedStatus(keyspaces: readonly number[]): UpstreamStatus | undefined {
  const earliest = earliestOf(keyspaces.map((id) => decodePosition(native.upstreamPosition(id))));
  if (earliest === undefined) return undefined;
  const { host, port, peer, isComplete, offset, appliedAtMs } = earliest;
  return { state: 'detached', host, port, peer, isReadOnly: true, isComplete, offset, appliedAtMs };
}

/** Whether a full sync has yet to load all keys, so that reads fail with `LOADING` (`native/src/keyspace/upstream.rs`). */
export function isLoading(keyspaces: readonly number[]): boolean {
  return keyspaces.some((id) => native.upstreamPosition(id).includes('"isComplete":false'));
}

/** Throws `NOT_ALLOWED` if the keyspaces follow a server and lack a part of its keys. Their RDB file would look complete. */
export function checkCopyIsComplete(keyspaces: readonly number[]): void {
  if (storedStatus(keyspaces)?.isComplete !== false) return;
  const remedy =
    'Wait for the full sync, or follow the server again. To keep the keys that the store has, cut over with force, or, without `copies`, call store.save(path, { stale: true })';
  throw new HoldfastError(
    'NOT_ALLOWED',
    `the store follows a Redis server, and its copy is incomplete. ${remedy}`,
  );
}

/** The native functions for a cluster with spread data. See `native/src/binding/spread.rs`. */
import type { MaxMemoryPolicy } from './addon.js';

/** The memory of a shard in this process, with the settings that limit it. */
export interface ShardMemory {
  /** The bytes that count towards the limit. */
  readonly usedBytes: number;
  /** The part of `maxMemory` that this shard may use. */
  readonly budgetBytes: number;
  /** The limit of a whole process in bytes. */
  readonly maxMemory: number;
  readonly policy: MaxMemoryPolicy;
}

/** The place in a store at which a `SCAN` continues. */
export interface ScanPosition {
  readonly shard: number;
  /** The cursor for the keyspace of that shard alone. */
  readonly cursor: string;
}

/** `id` is that of a state machine. These functions also work while it executes an entry on another thread. */
export interface NativeSpread {
  /**
   * Limits a shard to one of `parts` equal parts of the memory limit, whatever the other shards use. The first call must
   * precede the first entry.
   */
  replicaDivideLimit(id: number, parts: number): void;
  /** Returns `null` before {@link replicaDivideLimit}, and without a memory limit. */
  replicaMemory(id: number): ShardMemory | null;
  /** Decodes a cursor of a store with several shards. Returns `null` if it is no valid number. */
  splitScanCursor(cursor: Uint8Array): ScanPosition | null;
  /** Returns the cursor of a store with several shards. */
  joinScanCursor(position: ScanPosition): string;
}

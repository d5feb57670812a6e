/** The interface of the targets of a restore. */
import type { RestoreKey, RestoreOutcome } from '../../net/codec/restore-codec.js';

/** A key with its hash slot. */
export interface SlottedKey extends RestoreKey {
  /** Hash slot, as in Redis Cluster. */
  readonly slot: number;
}

/** The result for a key. `code` and `message` are set if it was not restored. */
export interface Verdict {
  readonly outcome: RestoreOutcome;
  /** Whether the connection was lost before the reply, possibly because of this key. */
  readonly isCut?: true;
  readonly code?: string;
  readonly message?: string;
}

/** A running store, a Redis server or a Redis Cluster. */
export interface Target {
  /** Connects, and collects the properties below. */
  open(): Promise<void>;
  /** The newest RDB version that the target can read; `undefined`: any that holdfast reads. */
  readonly version: number | undefined;
  /** Whether the target may have Redis modules. */
  readonly hasModules: boolean;
  /** Number of databases that one restore can fill. */
  readonly databases: number;
  /** Maximum size of a key with its value. */
  readonly keyBytesMax: number;
  /**
   * Sends keys, and resolves to a result for each. It rejects only with errors that no retry can correct.
   * Closing the target completes the requests without a reply. A library is the only item of its call.
   *
   * @param isAlone - Use a connection without other requests, to find a key that breaks connections.
   */
  restore(keys: readonly SlottedKey[], replace: boolean, isAlone: boolean): Promise<readonly Verdict[]>;
  /** Closes all connections. Can be called several times. */
  close(): Promise<void>;
}

/** Where the objects of an archive are kept: a bucket of S3, or a directory. */

/** The name of the first object of every archive. In a directory, its owner is the owner of the archive. */
export const ARCHIVE_ID = 'archive-id';

/** The options that select a storage. They contain no credentials, which the SDK finds by itself. */
export interface StorageOptions {
  /** `s3://bucket/prefix`, or the absolute path of a directory. */
  readonly to: string;
  /** The URL of a server other than Amazon's, such as R2 or SeaweedFS. */
  readonly endpoint?: string | undefined;
  readonly region?: string | undefined;
}

/** An entry of a listing. */
export interface StoredObject {
  /** The name without the prefix of the archive. `/` separates its parts. */
  readonly name: string;
  readonly bytes: number;
  /** When the object was stored, in Unix milliseconds by the clock of the storage. S3 rounds it to seconds. */
  readonly storedAtMs: number;
}

/**
 * A flat collection of objects that are never changed.
 *
 * Each method ends within a limited time, and rejects with a `HoldfastError`. The code `IO` means that the storage is away,
 * slow or full, so that a later call can succeed. `ARCHIVE` means that an operator has to act, as for wrong credentials, a
 * missing bucket or a missing directory. Its message then has the remedy. No message contains credentials.
 */
export interface ObjectStorage {
  /**
   * Stores an object durably and atomically, unless one with this name exists. Resolves to whether the object now has these
   * bytes. So an existing object with equal content counts as success, because a request can be repeated after a lost reply.
   */
  put(name: string, bytes: Uint8Array): Promise<boolean>;
  /** Resolves to undefined if the object does not exist. */
  get(name: string): Promise<Buffer | undefined>;
  /**
   * Returns the objects in `folder` and its subfolders, in the order of their names. `folder` ends with `/`.
   *
   * @param after - Only objects with a greater name are returned.
   */
  list(folder: string, after?: string): Promise<StoredObject[]>;
  /** Deletes objects. A missing one is no error. */
  delete(names: readonly string[]): Promise<void>;
  /** Frees the connections. Running and later calls reject with the code `CLOSED`. */
  close(): void;
}

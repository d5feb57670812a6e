/** Where the objects of an archive are kept: a bucket of S3, or a directory. */

/** The name of the first object of every archive. In a directory, its owner is the owner of the archive. */
export const ARCHIVE_ID = 'archive-id';

/** The size limit of an object without user data. The largest one, the status of 64 shards, has about 12 KiB. */
export const METADATA_BYTES_MAX = 256 * 1024;

/** Our longest name has about 150 characters. The limit also bounds the depth of folders. */
const NAME_LENGTH_MAX = 200;

/**
 * Whether `name` stays inside the archive and is safe to print. Some S3 servers and proxies resolve `..` and `//` in a key,
 * and Windows treats a backslash as a separator. A leading dot also marks our temporary files and the `.nfs` files of NFS.
 */
export function isObjectName(name: string): boolean {
  return (
    name.length <= NAME_LENGTH_MAX && name.split('/').every((part) => /^(?!\.)[^\\\p{Cc}]+$/u.test(part))
  );
}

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
  /**
   * Resolves to undefined if the object does not exist.
   *
   * @param bytesMax - A larger object is refused with `ARCHIVE` before it is read. Default: {@link METADATA_BYTES_MAX}.
   */
  get(name: string, bytesMax?: number): Promise<Buffer | undefined>;
  /**
   * Returns the objects in `folder` and its subfolders, in the order of their names. `folder` ends with `/`. It omits
   * names that could lead out of the archive, and rejects with `ARCHIVE` above a limit (`listing.ts`).
   *
   * @param after - Only objects with a greater name are returned.
   */
  list(folder: string, after?: string): Promise<StoredObject[]>;
  /** Deletes objects. A missing one is no error. */
  delete(names: readonly string[]): Promise<void>;
  /** Frees the connections. Running and later calls reject with the code `CLOSED`. */
  close(): void;
}

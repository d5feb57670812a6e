/** The interface of the storage backends for an archive: an S3 bucket or a directory. */

/** The name of the first object of every archive. In a directory, the user who owns this file owns the archive. */
export const ARCHIVE_ID = 'archive-id';

/** The size limit of an object without user data. The largest one, the manifest for 64 shards, has about 12 KiB. */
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

/** An entry of a listing. */
export interface StoredObject {
  /** The name without the prefix of the archive. `/` separates its parts. */
  readonly name: string;
  readonly bytes: number;
  /** When the object was stored, in Unix milliseconds by the clock of the storage. S3 rounds it to seconds. */
  readonly storedAtMs: number;
}

/**
 * A flat collection of immutable objects.
 *
 * Every method has a timeout, and fails with a `HoldfastError`. `IO` means that the storage is unreachable, slow or
 * full, so a retry can succeed. `ARCHIVE` means that an operator has to act, for example on wrong credentials or a
 * missing bucket or directory; the message then includes the remedy. No message contains credentials.
 */
export interface ObjectStorage {
  /**
   * Stores an object durably and atomically, unless the name exists. Resolves to whether the object now has these
   * bytes. An existing object with equal content counts as success, so that a put can be retried after a lost reply.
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
  /** Deletes objects. Missing objects are ignored. */
  delete(names: readonly string[]): Promise<void>;
  /** Releases the connections. In-flight and later calls reject with `CLOSED`. */
  close(): void;
}

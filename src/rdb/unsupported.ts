/** The option and the result for keys of a valid RDB file that holdfast cannot store. */

/** The option of the functions that load or copy the keys of an RDB file. */
export interface SkipUnsupported {
  /**
   * Leave out the keys that holdfast cannot store, and list them in `unsupported` of the result. These are values of
   * modules, arrays, and streams with the state of `XNACK` or of `XADD` with `IDMP`. The whole key is left out.
   * Default: false, such a key is a `NOT_SUPPORTED` error.
   */
  skipUnsupported?: boolean | undefined;
}

/** A key that holdfast cannot store. */
export interface UnsupportedKey {
  /** The number of its database in the file. */
  readonly db: number;
  /** The first 256 bytes of the key as UTF-8. Invalid bytes are replaced. */
  readonly key: string;
  /** What the value is, such as `an array`. */
  readonly reason: string;
}

/** The keys of an RDB file that holdfast cannot store. */
export interface UnsupportedKeys {
  /** Number of all such keys. */
  readonly count: number;
  /** The first 100 of them, in the order of the file. */
  readonly keys: readonly UnsupportedKey[];
}

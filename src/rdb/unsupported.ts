/** The option and the result for keys of a valid RDB file that holdfast cannot store. */

export type { UnsupportedKey, UnsupportedKeys } from '../native/addon-rdb.js';

/** The option of the functions that load or copy the keys of an RDB file. */
export interface SkipUnsupported {
  /**
   * Leave out the keys that holdfast cannot store, and list them in `unsupported` of the result. These are values of
   * modules, arrays, and streams with the state of `XNACK` or of `XADD` with `IDMP`. The whole key is left out.
   * Default: false, such a key is a `NOT_SUPPORTED` error.
   */
  skipUnsupported?: boolean | undefined;
}

/** The option and the result for keys of a valid RDB file that holdfast cannot store. */

export type { UnsupportedKey, UnsupportedKeys } from '../native/addon.ts';

/** Shared option for functions that load or copy keys from an RDB file. */
export interface SkipUnsupported {
  /**
   * Skip keys that holdfast cannot store, and list them in the result's `unsupported` field. This covers module values,
   * arrays, and streams with `XNACK` or `XADD ... IDMP` state. The whole key is skipped. Default: false, which fails
   * with `NOT_SUPPORTED`.
   */
  skipUnsupported?: boolean | undefined;
}

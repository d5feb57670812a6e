/** The data that the application has, and that the question expects to see in its console. */

/** How much data the application has. */
export interface Sizes {
  /** The number of strings of 100 bytes. */
  readonly keys: number;
  /** The size of each of the {@link LARGE_KEYS}. */
  readonly valueBytes: number;
}

/** The strings are spread evenly over these folders, and the number of keys is a multiple of their number. */
export const FOLDERS = ['session', 'cache:page', 'cache:user', 'rate-limit'] as const;

/** The keys with large values, by their type. */
export const LARGE_KEYS = { string: 'large-string', hash: 'large-hash' } as const;

/** The data that the application has, and that the question expects to see in its console. */

/** How much data the application has. */
export interface Sizes {
  /** The number of strings of 100 bytes. */
  readonly keys: number;
  /** The size of each of the {@link LARGE_KEYS}. */
  readonly valueBytes: number;
}

/** Returns a string key's name. Half the keys share one folder, and the rest get a folder each. */
export const keyAt = (at: number): string => (at % 2 === 0 ? `session:${at}` : `user:${at}:profile`);

/** The keys with large values, by their type. */
export const LARGE_KEYS = { string: 'large-string', hash: 'large-hash' } as const;

/** The option for keyspace notifications. */

/** Enables keyspace notifications. */
export interface NotificationOptions {
  /**
   * The events that are published in the channels `__keyspace@0__:KEY` (`K`) and `__keyevent@0__:EVENT` (`E`).
   * `'KEA'` selects all usual events, `'Ex'` expired keys. `docs/guides/pubsub.md` lists the letters. Default: none.
   *
   * Redis: `notify-keyspace-events`.
   */
  notifyKeyspaceEvents?: string | undefined;
}

/** The letters of `notify-keyspace-events`. */
const EVENT_LETTERS = 'Ag$lshzxeKEtmdn';

/** Returns the letters of the option. Throws `TypeError` if a letter is unknown. */
export function checkKeyspaceEvents({ notifyKeyspaceEvents: letters = '' }: NotificationOptions): string {
  if (typeof letters === 'string' && [...letters].every((letter) => EVENT_LETTERS.includes(letter)))
    return letters;
  throw new TypeError(`notifyKeyspaceEvents must be a string of these letters: ${EVENT_LETTERS}`);
}

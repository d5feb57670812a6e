/** The arguments of a parsed request as text. */

/** Longer names do not exist. */
const NAME_BYTES_MAX = 32;

/** Returns the name of a command in upper case, or an empty string if it is too long. */
export function nameOf(argument: Buffer | undefined): string {
  if (argument === undefined || argument.length > NAME_BYTES_MAX) return '';
  return argument.toString('latin1').toUpperCase();
}

/** Returns the start of an argument, for the text of an error. */
export function excerpt(argument: Buffer | undefined): string {
  return argument?.toString('utf8', 0, 128) ?? '';
}

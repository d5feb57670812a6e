/** Strangers, servers and files choose some of the printed texts. They must not add a line or control the terminal. */

const escaped = (character: string): string =>
  character.replaceAll(/./gs, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

/** Replaces control characters and separators of lines by escapes, which are also valid in a string of JSON. */
export function printable(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Zl}\p{Zp}]/gu, escaped);
}

/** Like {@link printable}, for a value that an error quotes. Also escapes what has no width, or only looks like a space. */
export function visible(text: string): string {
  return text.replaceAll(/(?! )[\p{Cc}\p{Cf}\p{Z}]/gu, escaped);
}

/** Like {@link printable}, for output with several lines, such as a table or indented JSON. */
export function printableLines(text: string): string {
  return text.replaceAll(/[[\p{Cc}\p{Zl}\p{Zp}]--[\t\n]]/gv, escaped);
}

/** Returns a value as one line of JSON. `JSON.stringify` alone keeps U+007F to U+009F, which terminals obey. */
export function printableJson(value: unknown): string {
  return printable(JSON.stringify(value));
}

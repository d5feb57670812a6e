/** Strangers, servers and files choose some of the printed texts. They must not add a line or control the terminal. */

/** Replaces control characters and separators of lines by escapes, which are also valid in a string of JSON. */
export function printable(text: string): string {
  const escaped = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return text.replaceAll(/[\p{Cc}\p{Zl}\p{Zp}]/gu, escaped);
}

/** Returns a value as one line of JSON. `JSON.stringify` alone keeps U+007F to U+009F, which terminals obey. */
export function printableJson(value: unknown): string {
  return printable(JSON.stringify(value));
}

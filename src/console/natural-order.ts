/** The order in which the console lists the names of keys and channels. */

const isDigit = (code: number): boolean => code >= 0x30 && code <= 0x39;

function digitsFrom(name: string, start: number): number {
  let end = start;
  while (end < name.length && isDigit(name.charCodeAt(end))) end++;
  return end - start;
}

/**
 * Compares names by their characters, except that a number with fewer digits comes first: `mail:2` before `mail:10`.
 * Only equal names give 0, which the cursor of a folder depends on. `Intl.Collator` would also give 0 for `1` and `01`.
 */
export function compareNames(a: string, b: string): number {
  const shorter = Math.min(a.length, b.length);
  let at = 0;
  while (at < shorter && a.charCodeAt(at) === b.charCodeAt(at)) at++;
  if (at === shorter) return a.length - b.length;
  const inA = digitsFrom(a, at);
  const inB = digitsFrom(b, at);
  const areNumbers = (inA > 0 && inB > 0) || (at > 0 && isDigit(a.charCodeAt(at - 1)));
  return areNumbers && inA !== inB ? inA - inB : a.charCodeAt(at) - b.charCodeAt(at);
}

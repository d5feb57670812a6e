/**
 * Warns of an option that protects data or access, but is explicitly `undefined`, as with an unset environment variable.
 * That is not an error, because `isTest ? undefined : 'data'` is ordinary JavaScript.
 */
import { isSet, type Rows } from './rows.ts';

const CODE = 'HOLDFAST_UNDEFINED_OPTION';
const warnedOf = new Set<string>();

/** Checks each row that has `ifMissing`, also inside groups such as `resp`. */
export function warnOfMissingValues(rows: Rows, given: object, prefix = ''): void {
  for (const [name, { kind, ifMissing, alternatives = [] }] of Object.entries(rows)) {
    const value: unknown = Reflect.get(given, name);
    if (kind.rows !== undefined && isSet(value))
      warnOfMissingValues(kind.rows, value as object, `${prefix}${name}.`);
    if (ifMissing !== undefined && !alternatives.some((other) => isSet(Reflect.get(given, other))))
      warnIfMissing(given, name, ifMissing, prefix);
  }
}

/** Warns if `given` has the property `name`, but its value is `undefined`. */
export function warnIfMissing(given: object, name: string, consequence: string, prefix = ''): void {
  if (!(name in given) || Reflect.get(given, name) !== undefined) return;
  const problem = `the holdfast option ${prefix}${name} is undefined, so ${consequence}`;
  warn(problem, `omit the property, as in { ...(${name} && { ${name} }) }`);
}

/** Compose and shells expand an unset `$PASSWORD` to an empty string. */
export function warnIfEmpty(
  env: Readonly<Record<string, unknown>>,
  variable: string,
  consequence: string,
): void {
  if (env[variable] === '')
    warn(`${variable} is empty, so ${consequence}`, `run Node.js with --disable-warning=${CODE}`);
}

/** Warns once, however many stores a thread opens. */
function warn(problem: string, remedy: string): void {
  if (warnedOf.has(problem)) return;
  warnedOf.add(problem);
  const advice = `Check where its value comes from. If this is intended, silence the warning: ${remedy}`;
  process.emitWarning(`${problem}. ${advice}`, { code: CODE });
}

/**
 * Warns of an option that protects data or access, but is explicitly `undefined`, as with an unset environment variable.
 * That is not an error, because `isTest ? undefined : 'data'` is ordinary JavaScript.
 */
import { isSet, type Rows } from './rows.js';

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

/** Warns once per option, however many stores a thread opens. */
export function warnIfMissing(given: object, name: string, consequence: string, prefix = ''): void {
  const option = prefix + name;
  if (!(name in given) || Reflect.get(given, name) !== undefined || warnedOf.has(option)) return;
  warnedOf.add(option);
  const problem = `the holdfast option ${option} is undefined, so ${consequence}`;
  const remedy = `If that is intended, omit the property to silence this warning: { ...(${name} && { ${name} }) }`;
  process.emitWarning(`${problem}. Check where its value comes from. ${remedy}`, {
    code: 'HOLDFAST_UNDEFINED_OPTION',
  });
}

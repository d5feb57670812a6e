/**
 * The wall around the option `copies` in native code. `wall.ts` has the rule for TypeScript.
 *
 * What only spread data needs is in modules named `spread`. The default path may declare such a module, keep its state in a
 * field, call its functions, which do nothing by default, and point to it. It may not ask whether the data is spread, nor
 * explain what happens then. The rule matches words, so it cannot see a special case that avoids all of them.
 */
import type { SourceFile } from './tree.js';

/** The layers that know shards. In the lower ones, "spread" and "journal" have their ordinary meanings. */
const CHECKED = /^native\/src\/(?:keyspace|command|replica|log|binding)\/.*\.rs$/;
/** The modules behind the wall, and tests. */
const EXEMPT = /\/(?:spread|tests|testing)(?:\/|\.rs$)/;

/** The only file that may name a guest, and only in these words. */
export const RUST_CHOOSERS: Readonly<Record<string, { readonly words: RegExp; readonly reason: string }>> = {
  'native/src/binding/log/logs.rs': {
    words: /\bpub is_guest: bool\b|\bOutcomeSource::new\(options\.is_guest\)/g,
    reason:
      'JavaScript passes the options of a log as one object, and one of them chooses the source of outcomes',
  },
};

/** In code, the name of a module behind the wall, or of the field with its state. */
const MODULE = /\bspread\b/g;
/** In a comment, a pointer to such a module. */
const SIGNPOST = /`[\w/]*\bspread\b[\w/.]*`/g;
/** A call that only asks whether the extension is in use, so that the branch would be on the default path. */
const QUESTION = /\bspread(?:\.|::)is_/;
/** The words of spread data, the option, and the rules of `docs/consensus/spread-data.md`. */
const WORDS = /guest|spread|`copies`|`hold`|\blacks? (?:the|a|this) shard\b/i;
const RULES = /\bH\d+\b/;
/** Names that the default path could reach, although only code behind the wall needs them. */
const NAMES =
  /\b(?:[Jj]ournal|Outlet|Place|HeldSlots|is_divided|divide_limit|begin_drop|drop_data|Condition::Dropped)\b|\.drops\(/;

function isSpecialCase(line: string): boolean {
  const [code = '', ...comment] = line.split('//');
  const rest = `${code.replaceAll(MODULE, '')} ${comment.join('//').replaceAll(SIGNPOST, '')}`;
  return QUESTION.test(line) || [WORDS, RULES, NAMES].some((pattern) => pattern.test(rest));
}

/** Code and comments for spread data on the default path. */
export function rustWallBreaches({ path, text }: SourceFile): string[] {
  if (!CHECKED.test(path) || EXEMPT.test(path)) return [];
  const allowed = RUST_CHOOSERS[path]?.words;
  return (allowed === undefined ? text : text.replaceAll(allowed, ''))
    .split('\n')
    .filter(isSpecialCase)
    .map((line) => `${path}: ${line.trim()}: move it to a module named spread, and call that`);
}

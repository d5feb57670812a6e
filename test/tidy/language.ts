/**
 * Counts wording that is hard to understand, in comments and in the names of tests. `language.json` has the limit of each
 * folder. The limits only fall: `npx tsx test/tidy/language.ts` lists what is left in a folder, and lowers them.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { readTree, type SourceFile } from './tree.js';

const LIMITS = new URL('language.json', import.meta.url);
const WORDS_MAX = 25;
/** The checks themselves contain the words. */
const EXEMPT = /^test\/tidy/;

const WORDING: readonly (readonly [RegExp, string])[] = [
  [
    /\b(who|whoever|whom|whose|nobody|somebody|anybody|everybody|those who)\b/i,
    'name the subject: the writer, the caller',
  ],
  [/\b(gives?|says?|tells?|answers?)\b/i, 'functions return'],
  [/\bso (many|much|often|long|far)\b/i, 'name the parameter'],
  [/\bbehind\b/i, 'write after, except for followers that lag'],
  [/\b(and no worse|may be had|by the way|is to be had|for good)\b/i, 'write it plainly'],
];

/** A comment or the name of a test, with the line on which it starts. */
interface Passage {
  readonly line: number;
  readonly text: string;
}

const COMMENT = /^\s*(?:\/\/[/!]?|\/\*\*?|\*(?!\/))\s?(.*?)(?:\s*\*\/)?$/;
const TEST_NAME = /\b(?:describe|it|test)(?:\.each\([^)]*\))?\(\s*(['"`])(.*?)\1/;

/** The comments of a file, joined over their lines and split at empty ones, and the names of its tests. */
function passages(file: SourceFile): Passage[] {
  const found: Passage[] = [];
  let open: { line: number; lines: string[] } | undefined;
  const close = (): void => {
    if (open !== undefined) found.push({ line: open.line, text: open.lines.join(' ') });
    open = undefined;
  };
  file.text.split('\n').forEach((line, i) => {
    const comment = COMMENT.exec(line)?.[1];
    if (comment === undefined || comment === '') close();
    else if (open === undefined) open = { line: i + 1, lines: [comment] };
    else open.lines.push(comment);
    const name = TEST_NAME.exec(line)?.[2];
    if (name !== undefined) found.push({ line: i + 1, text: name });
  });
  close();
  return found;
}

/** The passages of a file that need other words. */
export function hardWording(file: SourceFile): string[] {
  if (!/\.(tsx?|css|rs)$/.test(file.path) || EXEMPT.test(file.path)) return [];
  return passages(file).flatMap(({ line, text }) => {
    const prose = text.replaceAll(/`[^`]*`/g, 'code');
    const found = WORDING.filter(([pattern]) => pattern.test(prose)).map(
      ([pattern, advice]) => `${pattern.exec(prose)?.[0]} (${advice})`,
    );
    const sentences = prose.split(/[.:;!?](?:\s|$)/);
    if (sentences.some((sentence) => sentence.split(/\s+/).length > WORDS_MAX)) found.push('a long sentence');
    return found.map((reason) => `${file.path}:${line}: ${reason}`);
  });
}

/** The folder whose limit counts for a file: two levels in `src` and `test`, three in `native`. */
function folderOf(path: string): string {
  const parts = path.split('/').slice(0, -1);
  return parts.slice(0, path.startsWith('native/') ? 3 : 2).join('/');
}

/** The number of findings in each folder. */
export function countWording(files: readonly SourceFile[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const file of files) {
    const found = hardWording(file).length;
    if (found > 0) counts[folderOf(file.path)] = (counts[folderOf(file.path)] ?? 0) + found;
  }
  return counts;
}

/** The limit of each folder. Other folders have none left. */
export function wordingLimits(): Record<string, number> {
  return JSON.parse(readFileSync(LIMITS, 'utf8'));
}

if (process.argv[1]?.endsWith('language.ts')) {
  const [, , folder] = process.argv;
  const tree = readTree();
  const shown = tree.filter(({ path }) => folder !== undefined && path.startsWith(folder));
  for (const finding of shown.flatMap(hardWording)) console.log(finding);
  const counts = countWording(tree);
  const limits = wordingLimits();
  const lowered = Object.entries(counts)
    .map(([name, count]) => [name, Math.min(count, limits[name] ?? 0)] as const)
    .sort(([a], [b]) => a.localeCompare(b));
  writeFileSync(LIMITS, `${JSON.stringify(Object.fromEntries(lowered), null, 2)}\n`);
  console.log(
    Object.values(counts).reduce((sum, count) => sum + count, 0),
    'in all folders',
  );
}

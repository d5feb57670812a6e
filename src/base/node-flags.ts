/** The flags that the application has given to Node.js. Our threads start without most of them, but can read them here. */

/** One flag in `NODE_OPTIONS`, with its value. Double quotes protect spaces. */
const FLAG = /(?:"(?:\\.|[^"\\])*"|\S|\s+(?=[^\s-]))+/g;
/** The variable in which our threads receive the flags. */
const SHARED = '_HOLDFAST_NODE_FLAGS';
/** The value of these flags is a whole program. */
const PROGRAM = /^(-e|-pe?|--eval|--print)\b/;

/**
 * Returns the flags of `NODE_OPTIONS` and then those of the command line, so a later one overrides an earlier one. Each is
 * a string with its value, in the syntax of `NODE_OPTIONS`.
 */
export function nodeFlags(): readonly string[] {
  const shared = process.env[SHARED];
  if (shared !== undefined) return JSON.parse(shared);
  const commandLine = process.execArgv.map((word) => (/[\s"]/.test(word) ? quoted(word) : word));
  const flags = [process.env.NODE_OPTIONS ?? '', ...commandLine].join(' ').match(FLAG) ?? [];
  // Node.js also accepts underscores in a name.
  return flags
    .filter((flag) => !PROGRAM.test(flag))
    .map((flag) => flag.trim().replace(/^[\w-]+/, (name) => name.replaceAll('_', '-')));
}

/** Quotes a word of the command line, but leaves the name of a flag outside the quotes. */
function quoted(word: string): string {
  const [name = ''] = /^--[\w-]+=/.exec(word) ?? [];
  return `${name}"${word.slice(name.length).replace(/["\\]/g, '\\$&')}"`;
}

/** Returns the environment variable that passes {@link nodeFlags} on to one of our threads. */
export function sharedNodeFlags(): Record<string, string> {
  return { [SHARED]: JSON.stringify(nodeFlags()) };
}

/** Returns the number that the flag `name` has set, if any. */
export function numberOfFlag(name: string): number | undefined {
  const words = nodeFlags().map((flag) => flag.split(/[=\s"]+/));
  return Number.parseFloat(words.findLast(([first]) => first === name)?.[1] ?? '') || undefined;
}

/** Errors for arguments in the style of Redis and ioredis, such as `set('k', 'v', 'EX', 60)`. */

const SEVERAL_VALUES = 'pass several values as an array, an object or a Map';

/** The names of the options that the method accepts, for each error of {@link optionsAreNoObject}. */
const knownOptions = new WeakMap<object, readonly string[]>();

/** Returns the error for `value` in the place of the options. `known` are the names that `owner` accepts. */
export function optionsAreNoObject(owner: string, value: unknown, known: readonly string[]): TypeError {
  const error = new TypeError(`options of ${owner} must be an object${hintFor([value], known)}`);
  knownOptions.set(error, known);
  return error;
}

/**
 * Returns the error for more than `most` arguments. `check` checks the arguments of the method, and has no effect.
 *
 * Only the method knows whether its last parameter takes options, and which. So `check` is called without the
 * surplus arguments. If it then refuses a word in the place of the options, the rest was meant as options too.
 */
export function tooManyArguments(
  name: string,
  most: number,
  args: readonly unknown[],
  check?: (...args: never) => unknown,
): TypeError {
  if (most === 0) return new TypeError(`${name} takes no arguments`);
  const takes = `${name} takes at most ${most} argument${most === 1 ? '' : 's'}`;
  try {
    check?.(...(args.slice(0, most) as never));
  } catch (error) {
    // Catch-all: the call is misuse anyway, and the check only improves the message.
    const known = knownOptions.get(error as object);
    if (known !== undefined) {
      const hint = hintFor(args.slice(most - 1), known);
      return new TypeError(`${takes}; pass options as an object${hint}`);
    }
  }
  return new TypeError(`${takes}; ${SEVERAL_VALUES}`);
}

/** The end of a message: the object that `words` stand for, or else the names of all options. */
function hintFor(words: readonly unknown[], known: readonly string[]): string {
  const options: { name: string; values: unknown[] }[] = [];
  for (const word of words) {
    const name = known.find((one) => typeof word === 'string' && one.toLowerCase() === word.toLowerCase());
    const current = options.at(-1);
    if (name !== undefined) options.push({ name, values: [] });
    else if (current !== undefined && current.values.length < (current.name === 'limit' ? 2 : 1))
      current.values.push(word);
    else return known.length === 0 ? '' : ` with any of: ${known.join(', ')}`;
  }
  return `: { ${options.map(({ name, values }) => `${name}: ${valueText(values)}`).join(', ')} }`;
}

/** Only numbers are repeated, because other values can be data that must not reach a log. */
function valueText(values: readonly unknown[]): string {
  const [first, second] = values.map((value) => (typeof value === 'number' ? String(value) : '...'));
  if (first === undefined) return 'true';
  return second === undefined ? first : `{ offset: ${first}, count: ${second} }`;
}

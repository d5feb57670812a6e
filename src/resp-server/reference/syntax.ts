/**
 * Parses the syntax of a command into the arguments of `COMMAND DOCS`. Words in lower case are values, and other
 * words are tokens. `[a]` is optional, `<a b>` is a group, `a|b` is a choice, and `a...` can be repeated.
 */

/** An argument, or a group of arguments. */
export interface Parameter {
  readonly name: string;
  /** `pure-token`, `oneof`, `block`, or the type of a value. */
  readonly type: string;
  /** The fixed word before the value. */
  readonly token?: string;
  readonly optional?: boolean;
  readonly multiple?: boolean;
  /** Whether each repetition starts with the token. */
  readonly multipleToken?: boolean;
  readonly children?: readonly Parameter[];
}

/** The name of a value determines its type. Other values are strings. */
const TYPES: readonly (readonly [string, RegExp])[] = [
  ['key', /^(key\d?|source|destination|shard-channel)$/],
  [
    'integer',
    /^(amount|bit|client-id|count|cursor|index|limit|offset|protocol|rank|replicas|slot|start|stop)$/,
  ],
  ['integer', /^(num\w+|seconds|milliseconds|min-idle-ms)$/],
  ['double', /^(increment|score|weight|timeout|longitude|latitude|radius|width|height)$/],
  ['unix-time', /^unix-/],
  ['pattern', /^pattern$/],
];

/** Returns the parameters of a syntax without the name of the command. */
export function parseSyntax(syntax: string): Parameter[] {
  return sequence(syntax.match(/\.{3}|[[\]<>|]|[^\s.[\]<>|]+/g) ?? []);
}

/** Removes the words up to the end of an alternative from `words`. */
function sequence(words: string[]): Parameter[] {
  const parameters: Parameter[] = [];
  while (words[0] !== undefined && !']>|'.includes(words[0])) {
    const parameter = single(words);
    const multiple = words[0] === '...';
    if (multiple) words.shift();
    parameters.push(multiple ? { ...parameter, multiple, multipleToken: 'token' in parameter } : parameter);
  }
  return parameters;
}

function single(words: string[]): Parameter {
  const word = words.shift() ?? '';
  if (/^[a-z]/.test(word))
    return { name: word, type: TYPES.find(([, names]) => names.test(word))?.[0] ?? 'string' };
  if (word !== '[' && word !== '<') return { name: word.toLowerCase(), type: 'pure-token', token: word };
  const alternatives = [alternative(words)];
  while (words.shift() === '|') alternatives.push(alternative(words));
  return { ...group('oneof', alternatives), optional: word === '[' };
}

/** A leading token belongs to the values after it. */
function alternative(words: string[]): Parameter {
  const parameters = sequence(words);
  const [first, ...rest] = parameters;
  if (first?.type !== 'pure-token' || rest.every(({ optional }) => optional))
    return group('block', parameters);
  return { ...group('block', rest), token: first.name.toUpperCase() };
}

function group(type: string, children: readonly Parameter[]): Parameter {
  const [only] = children;
  if (only !== undefined && children.length === 1) return only;
  return { name: children.map(({ name }) => name).join('-'), type, children };
}

/** Returns the smallest number of arguments for the parameters. */
export function fewestArguments(parameters: readonly Parameter[]): number {
  return parameters.reduce((sum, parameter) => sum + (parameter.optional ? 0 : shortest(parameter)), 0);
}

function shortest({ type, token, children = [] }: Parameter): number {
  const tokens = token === undefined ? 0 : 1;
  if (type === 'oneof') return tokens + Math.min(...children.map(shortest));
  return tokens + (type === 'block' || type === 'pure-token' ? fewestArguments(children) : 1);
}

/** Whether the number of arguments can vary. */
export function isVariadic(parameters: readonly Parameter[]): boolean {
  return parameters.some(
    ({ optional, multiple, children = [] }) => optional || multiple || isVariadic(children),
  );
}

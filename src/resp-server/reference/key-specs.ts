/** Key specifications: the rules with which clients and proxies find the keys of a request. */
import type { CommandFact, KeyFlag, KeyUse } from '../../native/addon-commands.ts';
import { fewestArguments, type Parameter } from './syntax.ts';

/** Where some keys of a command are. */
export interface KeySpec {
  /** How the command uses the keys, such as `RW` and `insert`. */
  readonly flags: readonly KeyFlag[];
  /** The position of the first key or of `numkeys`. With `keyword`, the position where the search starts. */
  readonly index: number;
  /** The token before the keys. */
  readonly keyword: string | undefined;
  /** Whether the keys follow their number. */
  readonly counted: boolean;
  /** 0 for a single key. Otherwise the position of the last key, where -1 is the last argument. */
  readonly last: number;
  readonly step: number;
  /** 2 if only the first half of the remaining arguments are keys, otherwise 0. */
  readonly limit: number;
}

/**
 * Returns a specification for each parameter with keys. `start` is the position of the first parameter. `uses`
 * has an item for each specification, and its last item applies to the remaining ones.
 */
export function keySpecsOf(
  parameters: readonly Parameter[],
  start: number,
  uses: readonly Pick<KeyUse, 'flags'>[],
): KeySpec[] {
  const specs: KeySpec[] = [];
  parameters.forEach((parameter, at) => {
    const { children = [parameter], multiple, token } = parameter;
    const [key] = children;
    if (key?.type !== 'key') return;
    const counted = parameters[at - 1]?.name === 'numkeys';
    specs.push({
      flags: (uses[specs.length] ?? uses.at(-1))?.flags ?? [],
      index: start + fewestArguments(parameters.slice(0, counted ? at - 1 : at)),
      keyword: token,
      counted,
      last: multiple || key.multiple ? -1 - fewestArguments(counted ? [] : parameters.slice(at + 1)) : 0,
      step: multiple ? children.length : 1,
      limit: key.multiple && !multiple ? children.length : 0,
    });
  });
  return specs;
}

const SINGLE = { keyword: undefined, counted: false, last: 0, step: 1, limit: 0 };
const COUNTED = { ...SINGLE, counted: true, last: -1 };

/** Returns the specifications of a native command. `uses` has an item for each of them. */
export function rowKeySpecs({ keys }: CommandFact, uses: readonly KeyUse[]): KeySpec[] {
  if (keys === 'all' || keys === 'none') return [];
  return uses.map((use, at) => {
    if (keys === 'found') return foundKeySpec(use);
    const { flags } = use;
    if ('counted' in keys) return { ...COUNTED, flags, index: keys.counted };
    const last = at === uses.length - 1 ? Math.min(keys.last, 0) : 0;
    return { ...SINGLE, flags, index: keys.first + at, last, step: keys.step };
  });
}

function foundKeySpec({ flags, index = 0, counted, step = 1, keyword }: KeyUse): KeySpec {
  if (counted) return { ...COUNTED, flags, index, step };
  // An id for each key follows the keys of streams.
  return { ...SINGLE, flags, index, keyword, ...(keyword === 'STREAMS' && { last: -1, limit: 2 }) };
}

/** Whether the positions of the keys depend on other arguments. */
export function isMovable({ keyword, counted }: KeySpec): boolean {
  return counted || keyword !== undefined;
}

/** Returns the keys with fixed positions in the form of Redis 6. */
export function keyRange(specs: readonly KeySpec[]): [first: number, last: number, step: number] {
  const fixed = specs.filter((spec) => !isMovable(spec));
  const first = fixed[0];
  const final = fixed.at(-1);
  if (first === undefined || final === undefined) return [0, 0, 0];
  return [first.index, final.last < 0 ? final.last : final.index, final.step];
}

/** Returns the keys of a request, or `undefined` if its `numkeys` is invalid. */
export function findKeys(spec: KeySpec, argv: readonly Buffer[]): Buffer[] | undefined {
  const rest = argv.slice(startOf(spec, argv));
  if (spec.counted) {
    const count = String(rest.shift());
    const keys = rest.filter((_, at) => at % spec.step === 0);
    return /^\d+$/.test(count) && Number(count) <= keys.length ? keys.slice(0, Number(count)) : undefined;
  }
  const length = spec.last === 0 ? 1 : rest.length / (spec.limit || 1) + spec.last + 1;
  return rest.slice(0, length).filter((_, at) => at % spec.step === 0);
}

function startOf({ index, keyword, last }: KeySpec, argv: readonly Buffer[]): number {
  if (keyword === undefined) return index;
  const isKeyword = (argument: Buffer, at: number) =>
    at >= index && argument.length === keyword.length && String(argument).toUpperCase() === keyword;
  // If an option such as STORE is repeated, the last one counts.
  const found = last === 0 ? argv.slice(0, -1).findLastIndex(isKeyword) : argv.findIndex(isKeyword);
  return found < 0 ? argv.length : found + 1;
}

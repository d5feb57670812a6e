/** What a row of the table of options consists of, and how options are checked against rows. */
import { object, unknownNames } from '../base/option-checks.ts';
import type { Syntax } from './syntax.ts';

/**
 * What options are passed to. `keyspace`: `new Keyspace()`. `data`: `open()` for a store in this process, with or
 * without a log. `connect` and `redis`: `open()` with the option of that name, so the data is in another process.
 */
export type StoreKind = 'keyspace' | 'data' | 'connect' | 'redis';

/** The values that an option accepts, including their range. `T` is the type of a checked value. */
export interface Kind<T> {
  /** Describes the values in the reference, as Markdown. */
  readonly description: string;
  /** Returns the value to use, or throws a `TypeError` or `RangeError` that starts with `name`. */
  check(value: unknown, name: string, store: StoreKind): T;
  /** How flags and environment variables spell a value. Missing for values without a text, such as functions. */
  readonly syntax?: Syntax<T>;
  /** Writes a default for the reference, as Markdown. Without this function, it appears as in a program. */
  format?(value: T): string;
  /** For an object of further options, such as `resp`: their rows. */
  readonly rows?: Rows;
}

/** A flag that needs more than a name. */
export interface FlagDetails<T> {
  readonly name: `--${string}`;
  /** Replaces the help text of the row, if the flag takes something else than the option. */
  readonly help?: string;
  /** Replaces the syntax of the kind. */
  readonly syntax?: Syntax<T>;
  /** The flag takes no value. It sets its option to true. */
  readonly isSwitch?: true;
  /**
   * False for a switch that lowers the security. A process can inherit a variable from an image or a shell. It would
   * then open its port without any sign of that in its command line.
   */
  readonly hasVariable?: false;
  /**
   * The value is a secret, which must not be an argument, because all users of a machine can see those. So the flag
   * names a file with the value. Without the flag, the value comes from this variable.
   */
  readonly secretVariable?: string;
}

/** What applies if an option is not set. */
type Fallback<T> =
  /** A fixed value. Help and reference show `defaultText` instead of it, if there is one. */
  | { readonly default: T; readonly defaultText?: string }
  /**
   * The checked option is `undefined`. The text describes what that means, such as `no limit`. With `isDerived`, the
   * option has a default value all the same, which the caller computes from other options.
   */
  | { readonly defaultText: string; readonly isDerived?: true }
  /** Leaving the option out is an error. */
  | { readonly required: true };

/** Everything that is known about an option, apart from its type and docstring. */
export type Row<T> = Fallback<T> & {
  readonly kind: Kind<T>;
  /** The kinds of store that accept the option. Inside of an object such as `resp`, the default is all of its kinds. */
  readonly stores?: readonly StoreKind[];
  /** The flag of `holdfast serve`, or false for none. `--max-memory` also reads `HOLDFAST_MAX_MEMORY`. */
  readonly flag: `--${string}` | FlagDetails<T> | false;
  /**
   * What the option does, with its unit and without its default, for `--help` and for the reference. In `--help`,
   * the name of another option in backticks becomes its flag.
   */
  readonly help: string;
  /** Further sentences that only the reference shows, as Markdown. Links are relative to `docs/reference`. */
  readonly details?: string;
  /** For an option that protects data or access: what happens without it. An explicit `undefined` is an error. */
  readonly ifMissing?: string;
  /** The options of the same group that can take this one's place, so that it may be `undefined`. */
  readonly alternatives?: readonly string[];
};

/** What a row of an option of `open()` says about processes that share a directory (rule I7). */
export interface Scoped {
  /**
   * - `store`: the value of the process with the lock applies to all of them, so a difference is reported.
   * - `fixed`: the directory records the value, and refuses a process with another one.
   * - `process`: the value only concerns its own process.
   */
  readonly scope: 'store' | 'fixed' | 'process';
  /** The store remembers the option (rule D8), so its processes need not agree on it. */
  readonly isRemembered?: true;
  /** Any new value can lose data. So the lock is handed over only for the value that was last in force in the directory. */
  readonly mayLoseData?: true;
  /** A restart with a new value is a normal step of operating the store, so it gets no warning despite `mayLoseData`. */
  readonly isRoutineChange?: true;
  /**
   * For an option whose lower values delete or refuse more: returns how much the store keeps with these checked options, in
   * any unit. The lock is not handed over to lower this amount. `{}` must give the amount of a store that never had the option.
   */
  readonly keeps?: (values: KeptValues) => number;
}

/** The options that {@link Scoped.keeps} reads. */
export interface KeptValues {
  readonly maxMemory?: number;
  readonly maxMemoryPolicy?: string;
  readonly rollbackWindowMs?: number;
  readonly backup?: { readonly retentionMs?: number } | false;
}

/** Rows by the name of their option. */
export type Rows = Readonly<Record<string, Row<unknown>>>;

/** A row for each property of `Options`, with a kind that fits its type. */
export type RowsOf<Options, Extra = unknown> = {
  readonly [Name in keyof Options]-?: Row<Exclude<Options[Name], undefined>> & Extra;
};

type Accepts<R, Store> = R extends { stores: readonly (infer Accepted)[] } ? Accepted & Store : Store;

/** The options of `R` that a kind of store accepts, after their check and with their defaults. */
export type Checked<R extends Rows, Store extends StoreKind = StoreKind> = {
  readonly [Name in keyof R as [Accepts<R[Name], Store>] extends [never] ? never : Name]:
    | ReturnType<R[Name]['kind']['check']>
    | (R[Name] extends { default: unknown } | { required: true } ? never : undefined);
};

/** Returns the names of the options that a kind of store accepts. */
export function namesFor(rows: Rows, store: StoreKind): string[] {
  return Object.keys(rows).filter((name) => rows[name]?.stores?.includes(store) ?? true);
}

/** Returns the properties of `given` that have a value, but that this kind of store does not accept. */
export function refusedNames(rows: Rows, given: object, store: StoreKind): string[] {
  const accepted = namesFor(rows, store);
  return Object.keys(given).filter((name) => !accepted.includes(name) && isSet(Reflect.get(given, name)));
}

/** Whether the application has given a value. JSON has no `undefined`, so files of configuration contain `null` instead. */
export function isSet(value: unknown): boolean {
  return value !== undefined && value !== null;
}

/**
 * Whether `value` selects the fallback of its row. `null` only does if the option has a default value. A failed lookup
 * also returns `null`, and as `dir`, `secret` or `tls` it would silently start a store without a disk or without protection.
 */
function selectsFallback(row: Row<unknown>, value: unknown): boolean {
  if ('default' in row || 'isDerived' in row) return !isSet(value);
  return value === undefined && !('required' in row);
}

/**
 * Checks each option that `store` accepts, and adds the defaults. Other properties of `given` are ignored, because the
 * callers have different advice for them. `prefix` precedes the names in errors, such as `resp.`.
 */
export function checkValues<R extends Rows, Store extends StoreKind>(
  rows: R,
  given: object,
  store: Store,
  prefix = '',
): Checked<R, Store> {
  const checked: Record<string, unknown> = {};
  const accepted = namesFor(rows, store);
  for (const [name, row] of Object.entries(rows).filter(([name]) => accepted.includes(name))) {
    const value: unknown = Reflect.get(given, name);
    if (selectsFallback(row, value)) checked[name] = 'default' in row ? row.default : undefined;
    else checked[name] = row.kind.check(value, prefix + name, store);
  }
  return checked as Checked<R, Store>;
}

/** How errors describe an option that is an object of further options. */
export interface GroupWording {
  /** The shortest useful value, such as `{ port: 6379 }`. */
  readonly example: string;
  /** What an unknown name is called, such as `timer`. Default: an option of the group. */
  readonly noun?: string;
}

/** Checks an option that is an object of further options. */
export function checkGroup<R extends Rows, Store extends StoreKind>(
  rows: R,
  given: unknown,
  name: string,
  store: Store,
  { example, noun }: GroupWording,
): Checked<R, Store> {
  const options = object(given, name, example);
  unknownNames(options, namesFor(rows, store), noun, noun === undefined ? name : undefined);
  return checkValues(rows, options, store, `${name}.`);
}

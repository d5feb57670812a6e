/**
 * Compiles only if the types in `src/native/` agree with the `#[napi]` exports of Rust. `main.mjs` generates the
 * types of these exports first.
 *
 * The types in `src/native/` are written by hand, because they are more exact than those of napi. They have the
 * possible words of a string, the length of a tuple, and `readonly`. They also cover the raw callbacks, which napi does not know.
 */
import type * as Generated from '../../../build/addon-types/generated.js';
import type { Native } from '../../../src/native/addon.ts';

/** Removes what only the types of `src/native/` can express. napi treats `null` and `undefined` alike. */
type Widened<T> = T extends null | undefined
  ? undefined
  : T extends string
    ? string
    : T extends number
      ? number
      : T extends boolean
        ? boolean
        : T extends Uint8Array
          ? Uint8Array
          : WidenedObject<T>;

type WidenedObject<T> =
  T extends Promise<unknown>
    ? Promise<unknown>
    : T extends readonly (infer Item)[]
      ? Widened<Item>[]
      : T extends new (
            ...args: infer Args
          ) => infer Instance
        ? Callable<Args, Instance>
        : T extends (...args: infer Args) => infer Result
          ? Callable<Args, Result>
          : { -readonly [Key in keyof T]: Widened<T[Key]> };

/** A function. Without `arity`, the compiler would accept an argument that Rust ignores. */
interface Callable<Args extends unknown[], Result> {
  arity: Required<Args>['length'];
  call: (...args: { [Position in keyof Args]: Widened<Args[Position]> }) => Widened<Result>;
}

/** Classes of which only Rust creates instances. They are compared as the results of functions. */
type Returned =
  | 'BacklogReader'
  | 'CommitPages'
  | 'Disk'
  | 'Forwarding'
  | 'Job'
  | 'LaneSocket'
  | 'LogCaller'
  | 'LogEntries'
  | 'LogFile'
  | 'LogQueue'
  | 'LogRead'
  | 'Logs'
  | 'PageRequest'
  | 'RdbNewFile'
  | 'RdbSnapshot'
  | 'ShardLog'
  | 'Subscriber';
type Exported = Exclude<keyof typeof Generated, Returned>;

/** The names of the exports that have no type in `src/native/`, or a different one. */
type Different = {
  [Name in Exported]: Name extends keyof Native
    ? Widened<(typeof Generated)[Name]> extends Widened<Native[Name]>
      ? never
      : Name
    : Name;
}[Exported];

// The error of the compiler lists the names as missing properties.
export const different: Record<Different, never> = {};

/** Definitions of typed methods: how arguments become a request, and how the reply becomes a result. */
import type { Argument, ReplyValue } from '../native/addon.ts';

/** A typed method, without the code that runs it. Both functions are pure. */
export interface Definition<A extends readonly unknown[], R> {
  /**
   * Returns the request: the command's name and its arguments. Throws `TypeError` or `RangeError` on misuse.
   *
   * The function must name every parameter and have no default values: `encode.length` is the number of
   * arguments that the method accepts.
   */
  encode(...args: A): Argument[];
  /** Converts the reply to the method's result. `bytes`: whether bulk strings are Buffers. */
  shape(reply: ReplyValue, args: A, bytes: boolean): R;
}

/** The definition of each method of an interface. */
export type Definitions<Api> = {
  readonly [Name in keyof Api]: Api[Name] extends (...args: infer A) => infer R ? Definition<A, R> : never;
};

/** A definition after its types were checked against its interface. */
export type AnyDefinition = Definition<never, unknown>;

/** A value: a string, or a Buffer in the `bytes` variants. */
export type Bulk = string | Buffer;

/** Whether methods return results (`now`) or promises. */
export type Delivery = 'now' | 'promised';

/** A variant of the client API. */
export interface Variant {
  /** Type of values, fields and members. */
  readonly bulk: Bulk;
  /** What methods return: the result, a promise, the transaction (`queued`), or nothing (`deferred`). */
  readonly reply: Delivery | 'queued' | 'deferred';
}

/** Methods return the result. */
export interface Sync<B extends Bulk> extends Variant {
  /** Type of values. */
  readonly bulk: B;
  /** Methods return the result. */
  readonly reply: 'now';
}

/** Methods return a promise. */
export interface Async<B extends Bulk> extends Variant {
  /** Type of values. */
  readonly bulk: B;
  /** Methods return a promise. */
  readonly reply: 'promised';
}

/** Methods return an object for the next call, and the type of that object depends on the result of the method. */
export interface Chained extends Variant {
  /** Results are returned by `exec`. */
  readonly reply: 'queued';
  /** A parameter of `next`, which {@link Reply} fills in with the result of a method. */
  readonly result: unknown;
  /** What the method returns. */
  readonly next: unknown;
}

/** Methods return nothing. The command runs at the commit of an optimistic transaction. */
export interface Deferred<B extends Bulk> extends Variant {
  /** Type of values. */
  readonly bulk: B;
  /** Methods return nothing. */
  readonly reply: 'deferred';
}

/** What a method with the result `T` returns in the variant `F`. */
export type Reply<F extends Variant, T> = F['reply'] extends 'now'
  ? T
  : F['reply'] extends 'promised'
    ? Promise<T>
    : F extends Chained
      ? (F & { readonly result: T })['next']
      : undefined;

/**
 * An optional count as the last parameter. It is a tuple because a type parameter for the count alone cannot
 * distinguish a missing count from a variable of type `number | undefined`.
 */
export type OptionalCount = [count?: number | undefined];

/** An array if a count is given; otherwise a single item, or `null` if there is none. */
export type OneOrMany<N extends number | undefined, B extends Bulk> = N extends number ? B[] : B | null;

/** An optional boolean option. */
export type Flag = boolean | undefined;

/** The type of the `Name` option in options of type `O`. */
export type Chosen<O, Name extends string> = O extends { [N in Name]?: infer Value } ? Value : false;

/**
 * All fields of a hash: a plain object, or a Map in the `bytes` variants, where fields can be
 * any bytes.
 */
export type Fields<B extends Bulk> = B extends string ? Record<string, B> : Map<B, B>;

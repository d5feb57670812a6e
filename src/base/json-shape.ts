/**
 * Checks the types in JSON that another process has sent. Each shape is tied to its TypeScript type, so a field that is
 * added to a message without a shape does not compile.
 */

/** Checks values of the type `T`. It is invariant in `T`, so that an optional field needs an {@link optional} shape. */
export interface Shape<in out T> {
  /** Returns undefined if `value` fits. Otherwise returns the path of its first invalid part, such as `.shards[2].term`. */
  (value: unknown): string | undefined;
  /** Never set. It only carries the type. */
  readonly type?: T;
}

/** Returns the shape of the values for which `fits` is true. */
export function shapeOf<T>(fits: (value: unknown) => boolean): Shape<T> {
  return (value) => (fits(value) ? undefined : '');
}

export const anything = shapeOf<unknown>(() => true);
export const boolean = shapeOf<boolean>((value) => typeof value === 'boolean');
export const string = shapeOf<string>((value) => typeof value === 'string');
export const number = shapeOf<number>(Number.isFinite);
/** A safe integer that is not negative. */
export const count = shapeOf<number>((value) => Number.isSafeInteger(value) && (value as number) >= 0);

/** Accepts only these values. */
export function oneOf<const T>(...values: readonly T[]): Shape<T> {
  return shapeOf((value) => values.includes(value as T));
}

/** Also accepts a missing value, but not `null`. */
export function optional<T>(shape: Shape<T>): Shape<T | undefined> {
  return (value) => (value === undefined ? undefined : shape(value));
}

/** Accepts the values of both shapes. If neither fits, the path is that of `second`. */
export function either<A, B>(first: Shape<A>, second: Shape<B>): Shape<A | B> {
  return (value) => (first(value) === undefined ? undefined : second(value));
}

export function listOf<T>(item: Shape<T>): Shape<readonly T[]> {
  return (value) => {
    if (!Array.isArray(value)) return '';
    const at = value.findIndex((one) => item(one) !== undefined);
    return at < 0 ? undefined : `[${at}]${item(value[at])}`;
  };
}

/** A list of exactly two items. */
export function pairOf<T>(item: Shape<T>): Shape<readonly [T, T]> {
  const list = listOf(item);
  return (value) => (Array.isArray(value) && value.length === 2 ? list(value) : '');
}

/** An object with any keys. The path omits the key, because the sender chooses it. */
export function recordOf<T>(item: Shape<T>): Shape<Readonly<Record<string, T>>> {
  return shapeOf((value) => isObject(value) && Object.values(value).every((one) => item(one) === undefined));
}

/** A shape for each field of `T`. */
export type Fields<T> = { readonly [Name in keyof Required<T>]: Shape<T[Name]> };

/** An object with these fields. Other fields pass unchecked, because a later release may add some. */
export function objectOf<T>(fields: NoInfer<Fields<T>>): Shape<T> {
  const shapes = Object.entries(fields as Record<string, Shape<unknown>>);
  return (value) => {
    if (!isObject(value)) return '';
    for (const [name, shape] of shapes) {
      const path = shape(value[name]);
      if (path !== undefined) return `.${name}${path}`;
    }
    return undefined;
  };
}

/** A union of objects, whose field `tag` selects the other fields. */
export function unionOf<T extends Record<Tag, string>, Tag extends string>(
  tag: Tag,
  variants: { readonly [Name in T[Tag]]: Fields<Omit<Extract<T, Record<Tag, Name>>, Tag>> },
): Shape<T> {
  const entries = Object.entries(variants as Record<string, Fields<object>>);
  const shapes = new Map<unknown, Shape<object>>(entries.map(([name, fields]) => [name, objectOf(fields)]));
  return (value) => {
    if (!isObject(value)) return '';
    const shape = shapes.get(value[tag]);
    return shape === undefined ? `.${tag}` : shape(value);
  };
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Returns the value of a JSON text, or undefined if the text is not valid JSON. */
// biome-ignore lint/suspicious/noExplicitAny: as the result of `JSON.parse`.
export function parseJson(text: string): any {
  try {
    return JSON.parse(text);
  } catch {
    // Catch-all: only the parser runs here.
    return undefined;
  }
}

/**
 * Converts the results of native reads that return several elements.
 *
 * Short strings arrive joined in a single string, each after a character that contains its length. Splitting
 * the string in JavaScript is faster than passing many strings from native code. Only strings of at most 12
 * characters are joined: V8 copies those when it slices. Longer slices would keep the whole joined string in
 * memory.
 */

/**
 * Called as plain functions. If a module of the process extends `String`, as Redis clients do, V8 looks up
 * string methods at each call. That doubles the time of the loops below.
 */
const { charCodeAt, slice } = String.prototype;

/** Short strings joined in a single string. */
export type Joined = string;

/** Returns the elements as an array. */
export function listed<B>(elements: B[] | Joined): B[];
export function listed<B>(elements: B[] | Joined | undefined): B[] | undefined;
export function listed<B>(elements: B[] | Joined | undefined): B[] | string[] | undefined {
  if (typeof elements !== 'string') return elements;
  const made: string[] = [];
  // Faster than `push`.
  let count = 0;
  for (let at = 0; at < elements.length;) {
    const start = at + 1;
    at = start + charCodeAt.call(elements, at);
    made[count++] = slice.call(elements, start, at);
  }
  return made;
}

/**
 * Adds an own property. For an inherited name, an assignment would not do so: it calls the setter of `__proto__`, and throws
 * for `constructor` if the application has frozen `Object.prototype`.
 */
function setField(record: Record<string, string>, name: string, value: string): void {
  if (name in Object.prototype)
    Object.defineProperty(record, name, { value, configurable: true, enumerable: true, writable: true });
  else record[name] = value;
}

/** Converts alternating names and values to an object. */
export function recorded(elements: readonly string[] | Joined): Record<string, string> {
  const made: Record<string, string> = {};
  if (typeof elements !== 'string') {
    for (let i = 0; i < elements.length; i += 2)
      setField(made, elements[i] as string, elements[i + 1] as string);
    return made;
  }
  for (let at = 0; at < elements.length;) {
    const start = at + 1;
    const end = start + charCodeAt.call(elements, at);
    at = end + 1 + charCodeAt.call(elements, end);
    setField(made, slice.call(elements, start, end), slice.call(elements, end + 1, at));
  }
  return made;
}

/** Converts alternating members and scores to objects. */
export function scored<B>(elements: readonly (B | number)[] | ''): { member: B; score: number }[] {
  const made: { member: B; score: number }[] = [];
  for (let i = 0; i < elements.length; i += 2)
    made.push({ member: elements[i] as B, score: elements[i + 1] as number });
  return made;
}

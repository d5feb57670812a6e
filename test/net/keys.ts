/** Returns one key for each name, for tests of connections that need not wait for scrypt. */
export function keysOf(first: string, ...others: string[]): [Buffer, ...Buffer[]] {
  const keyOf = (name: string) => Buffer.from(name.padEnd(32));
  return [keyOf(first), ...others.map(keyOf)];
}

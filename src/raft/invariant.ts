/** A protocol invariant was violated, by a bug or by storage that lost data. The driver faults the store. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

/** Throws an `InvariantError` with `rule` as its message if `holds` is false. */
export function invariant(holds: boolean, rule: string): asserts holds {
  if (!holds) throw new InvariantError(rule);
}

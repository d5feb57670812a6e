/** Returns the result of the synchronous `work`, or undefined if it throws. For operations that are allowed to fail. */
export function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

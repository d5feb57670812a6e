/** State that lives outside of the components, so that it survives a change of the screen. */
import { useLayoutEffect, useState } from 'preact/hooks';

/** A value that components can follow with {@link useWatched}. */
export class Watched<T> {
  #value: T;
  readonly #listeners = new Set<(value: T) => void>();

  constructor(value: T) {
    this.#value = value;
  }

  get value(): T {
    return this.#value;
  }

  set value(value: T) {
    this.#value = value;
    for (const listener of this.#listeners) listener(value);
  }

  /** Calls `listener` at each change, until the returned function is called. */
  listen(listener: (value: T) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

/** Returns the current value, and renders the component again when it changes. */
export function useWatched<T>(watched: Watched<T>): T {
  const [, setSeen] = useState(watched.value);
  useLayoutEffect(() => {
    setSeen(watched.value);
    return watched.listen(setSeen);
  }, [watched]);
  return watched.value;
}

/**
 * Values that survive a reload. A browser can forbid the storage, and even reading `localStorage` then throws. The page
 * works without it.
 */

/** A value in the storage of the browser. */
export interface Saved {
  read(): string | undefined;
  write(value: string): void;
}

/** `'sessionStorage'` ends with the tab. The path is part of the key, because an application can mount several consoles. */
export function saved(storage: 'localStorage' | 'sessionStorage', name: string): Saved {
  const key = `holdfast:${location.pathname}:${name}`;
  let fallback: string | undefined;
  return {
    read() {
      try {
        return fallback ?? window[storage].getItem(key) ?? undefined;
      } catch {
        return undefined;
      }
    },
    write(value) {
      fallback = value;
      try {
        window[storage].setItem(key, value);
      } catch {
        // `fallback` keeps the value until the page is closed.
      }
    },
  };
}

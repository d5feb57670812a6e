/** Never runs. oxlint reports a directive that suppresses nothing, so `npm run check` fails if it misses one of these mistakes. */
import * as fc from 'fast-check';
import type { Store } from 'holdfast';
import { expect, vi } from 'vitest';

export function forgetToAwait(store: Store): void {
  // oxlint-disable-next-line typescript/no-floating-promises
  store.set('key', 'value');
  // oxlint-disable-next-line typescript/no-floating-promises
  expect(store.get('key')).rejects.toThrow();
  // oxlint-disable-next-line typescript/no-floating-promises
  expect.poll(() => store.get('key')).toBe('value');
  // oxlint-disable-next-line typescript/no-floating-promises
  vi.waitFor(() => store.get('key'));
  // oxlint-disable-next-line typescript/no-floating-promises
  fc.assert(fc.property(fc.nat(), (number) => number >= 0));
}

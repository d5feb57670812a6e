/**
 * Comparisons of data that has passed through a cluster. A store shifts its expiries by whole seconds while its group clock
 * is off, as after an election on a busy machine. So its digest can differ from that of a file with the same keys.
 */
import type { Keyspace } from 'holdfast';
import { expect } from 'vitest';
import type { Sample } from './files.ts';

const SHIFT_MS_MAX = 60_000;

/** Whether an expiry is the expected one, apart from a shift of the group clock. */
export function isShiftOf(expectedMs: number, actualMs: number): boolean {
  const shiftMs = Math.abs(actualMs - expectedMs);
  return shiftMs % 1_000 === 0 && shiftMs < SHIFT_MS_MAX;
}

/** Checks that `keyspace` has exactly the keys of `sample`. Sets their expiries back to those of the sample. */
export function expectKeysOf(sample: Sample, keyspace: Keyspace): void {
  const expiries = [...sample.expiries];
  expect(expiries.filter(([key, atMs]) => !isShiftOf(atMs, keyspace.pexpiretime(key)))).toEqual([]);
  for (const [key, atMs] of expiries) keyspace.pexpireat(key, atMs);
  expect(keyspace.digest()).toBe(sample.digest);
}

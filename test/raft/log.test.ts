import { expect, it } from 'vitest';
import { ENTRY_BYTES } from '../support/log-messages.js';
import { configurationOf } from './cluster.js';
import { steppedLog } from './stepped-log.js';

it('a log finds the lowest index that fits a byte budget', () => {
  const entries = Array.from({ length: 10 }, (_, at) => {
    return { index: at + 4, term: 1, kind: 'normal', data: new Uint8Array(100) } as const;
  });
  const log = steppedLog({ baseIndex: 3, baseTerm: 1 }, configurationOf([1]), entries).log.native;
  const each = ENTRY_BYTES + 100;
  expect(log.lowestIndexWithin(13, 0)).toBe(13);
  expect(log.lowestIndexWithin(13, each - 1)).toBe(13);
  expect(log.lowestIndexWithin(13, 2 * each)).toBe(11);
  expect(log.lowestIndexWithin(10, 2 * each)).toBe(8);
  expect(log.lowestIndexWithin(13, 1e9)).toBe(3);
});

/** Keeps `npm test` and `.ci/run` quick: a slow new test has to make room for itself. */
import { expect, test } from 'vitest';
import {
  budgetProblems,
  DURATIONS,
  type Durations,
  FILE_SECONDS_MAX,
  IS_RECORDING,
  LONG_ONLY,
  TIER_SECONDS_MAX,
  testFiles,
} from '../support/tiers.js';

// While recording, the file is about to be replaced, and `DurationRecorder` checks the new durations instead.
test.skipIf(IS_RECORDING)('every test file is recorded, and the durations fit the budgets', () => {
  expect(budgetProblems(testFiles(), DURATIONS)).toEqual([]);
});

test('the files of the long tier exist', () => {
  expect(testFiles()).toEqual(expect.arrayContaining(Object.keys(LONG_ONLY)));
});

const problemsOf = (durations: Durations) => budgetProblems(Object.keys(durations), durations);

test('a missing record and an obsolete one are reported', () => {
  expect(budgetProblems(['test/new.test.ts', ...Object.keys(LONG_ONLY)], { 'test/old.test.ts': 1 })).toEqual([
    expect.stringContaining('test/old.test.ts is not in the fast or slow tier'),
    expect.stringContaining('npm run test:record -- test/new.test.ts'),
  ]);
});

test('a file that exceeds its budget is reported', () => {
  expect(problemsOf({ 'test/a.test.ts': FILE_SECONDS_MAX, 'test/b.test.ts': FILE_SECONDS_MAX + 1 })).toEqual([
    expect.stringContaining(`test/b.test.ts takes ${FILE_SECONDS_MAX + 1} s`),
  ]);
});

test.each([
  ['fast', 1],
  ['slow', 10],
] as const)('a %s tier that exceeds its budget is reported', (tier, seconds) => {
  const filesOf = (count: number) =>
    Object.fromEntries(Array.from({ length: count }, (_, n) => [`test/${n}.test.ts`, seconds]));
  const fitting = Math.floor(TIER_SECONDS_MAX[tier] / seconds);
  expect(problemsOf(filesOf(fitting))).toEqual([]);
  expect(problemsOf(filesOf(fitting + 1))).toEqual([expect.stringContaining(`the ${tier} tier takes`)]);
});

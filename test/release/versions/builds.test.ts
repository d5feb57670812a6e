/** Only the long run builds the next release, so a refactoring could break its patches unnoticed. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { PATCHES } from './builds.ts';

test('every patch of the next release finds its text', () => {
  const sourceOf = (file: string) => readFileSync(new URL(`../../../src/${file}`, import.meta.url), 'utf8');
  expect(PATCHES.filter(([file, text]) => !sourceOf(file).includes(text))).toEqual([]);
});

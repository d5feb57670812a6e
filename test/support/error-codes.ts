import { readFileSync } from 'node:fs';

const source = readFileSync(new URL('../../src/base/errors.ts', import.meta.url), 'utf8');

/** All codes that the type `StoreErrorCode` lists. Unlike the codes of Redis, each follows its docstring. */
export const ERROR_CODES: readonly string[] = Array.from(
  source.matchAll(/\*\/\n {2}\| '([A-Z_]+)';?$/gm),
  ([, code = '']) => code,
);

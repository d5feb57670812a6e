import { readFileSync } from 'node:fs';

const source = readFileSync(new URL('../../src/errors.ts', import.meta.url), 'utf8');

/** All codes that the type `ErrorCode` lists. */
export const ERROR_CODES: readonly string[] = Array.from(
  source.matchAll(/^ {2}\| '([A-Z_]+)'$/gm),
  ([, code = '']) => code,
);

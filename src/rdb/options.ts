/** Helpers of the tools: checks of options, and progress of tools that run on the calling thread. */

import { record, trueOrFalse, unknownNames } from '../base/option-checks.ts';
import type { Listener } from './source.ts';
import type { Watched } from './watched.ts';

/** Reports progress to the caller. Throws if the signal is aborted. */
export function listenerOf({ onProgress, signal }: Watched): Listener {
  return {
    progress(done, total) {
      signal?.throwIfAborted();
      onProgress?.(done, total ?? 0);
    },
  };
}

/** Types of options that accept a single one. Other options are checked where they are used. */
const KINDS: Readonly<Record<string, 'boolean' | 'function' | 'string'>> = {
  onProgress: 'function',
  password: 'string',
  tmpDir: 'string',
  canonical: 'boolean',
  compress: 'boolean',
  dropFunctions: 'boolean',
  skipUnsupported: 'boolean',
  slots: 'boolean',
  stripTtl: 'boolean',
  stale: 'boolean',
  strings: 'boolean',
};

/** Throws for unknown options and wrong types. */
export function checkOptions(options: object, known: readonly string[]): void {
  unknownNames(record(options, 'options', known.join(', ')), known);
  for (const [name, value] of Object.entries(options)) {
    const kind = KINDS[name];
    if (kind === undefined || value === undefined) continue;
    if (kind === 'boolean') trueOrFalse(value, name);
    else if (typeof value !== kind)
      throw new TypeError(`${name} must be a ${kind}, not ${value === null ? 'null' : typeof value}`);
  }
}

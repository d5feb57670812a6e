import type { NativeRdbConvertOptions } from '../../native/addon.ts';
import { checkOptions, listenerOf } from '../options.ts';
import { checkVersion, DEFAULT_RDB_VERSION } from '../save.ts';
import { openSource, pathOf, type RdbSource } from '../source.ts';
import type { SkipUnsupported, UnsupportedKeys } from '../unsupported.ts';
import { runWatched, type Watched } from '../watched.ts';
import { checkSelection, type KeySelection } from './selection.ts';
import { openTarget, type RdbTarget } from './target.ts';
import { toolWork } from './tasks.ts';
import { convertFrom } from './tools.ts';

/** Options for {@link convertRdb}. */
export interface ConvertOptions extends KeySelection, Watched, SkipUnsupported {
  /**
   * RDB version of the new file. 9: Redis 5 and later, 10: Redis 7.0, 11: Redis 7.2 and Valkey, 12: Redis
   * 7.4. Default: 10.
   */
  version?: number;
  /** Remove the expiry of keys and hash fields. Default: false. */
  stripTtl?: boolean;
  /** Remove function libraries. Default: false. */
  dropFunctions?: boolean;
  /**
   * Compress long strings (LZF) in values that are converted. Other values are copied unchanged. Default:
   * true.
   */
  compress?: boolean;
}

/** The result of {@link convertRdb}. */
export interface Converted {
  /** Number of written keys. */
  keys: number;
  /** Number of keys skipped because they were not selected or were empty collections. */
  keysLeftOut: number;
  /** The keys skipped by `skipUnsupported`. */
  unsupported: UnsupportedKeys;
  /** Size of the new file in bytes. */
  bytes: number;
}

const OPTIONS = [
  'version',
  'match',
  'types',
  'db',
  'prefix',
  'stripTtl',
  'dropFunctions',
  'skipUnsupported',
  'compress',
  'onProgress',
  'signal',
];

/**
 * Converts an RDB file to another version, or copies a subset of its keys, optionally renaming them. Each key stays in
 * its database. Values are copied unchanged if the new version supports their encoding. A target path is replaced when
 * the new file is complete and synced. A Writable is not ended.
 *
 * O(bytes). Holds at most one value in memory.
 *
 * @throws HoldfastError `NOT_SUPPORTED` for a key that the version cannot store (hash fields with an expiry need 12) or
 * a function library (needs 10); `NOT_SUPPORTED` for a selected key that holdfast cannot store, except for values of
 * modules, which are copied; `CORRUPT` (a `CorruptRdbError` with `offset` and `reason`); `IO`. RangeError or TypeError
 * for an invalid option.
 */
export async function convertRdb(
  source: RdbSource,
  target: RdbTarget,
  options: ConvertOptions = {},
): Promise<Converted> {
  const toolOptions = toolOptionsOf(options);
  const from = pathOf(source);
  const to = pathOf(target);
  if (from !== undefined && to !== undefined)
    return runWatched(toolWork({ tool: 'convert', from, to, toolOptions }), options);
  options.signal?.throwIfAborted();
  const opened = await openSource(source, options.signal);
  return convertFrom(opened, () => openTarget(target, options.signal), toolOptions, listenerOf(options));
}

/** @throws RangeError or TypeError for an invalid option. */
function toolOptionsOf(options: ConvertOptions): NativeRdbConvertOptions {
  checkOptions(options, OPTIONS);
  const { version = DEFAULT_RDB_VERSION } = options;
  checkVersion(version);
  return {
    ...checkSelection(options),
    version,
    compress: options.compress ?? true,
    stripTtl: options.stripTtl ?? false,
    dropFunctions: options.dropFunctions ?? false,
    skipUnsupported: options.skipUnsupported ?? false,
  };
}

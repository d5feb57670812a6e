import { tmpdir } from 'node:os';
import { checkOptions, listenerOf } from '../options.ts';
import { pieces } from '../pieces.ts';
import { openSource, pathOf, type RdbSource } from '../source.ts';
import type { Watched } from '../watched.ts';
import { toolWork } from './tasks.ts';
import { jsonFrom } from './tools.ts';

/** Options for {@link rdbJson}. */
export interface JsonOptions extends Watched {
  /**
   * Output everything in the file in sorted order, suitable for diffing. Default: false, an array with an object of
   * keys and values for each database.
   */
  canonical?: boolean;
  /** Directory for anonymous temporary files. Default: the system temp directory. */
  tmpDir?: string;
}

/**
 * Converts an RDB file to JSON text, in chunks. With `canonical`, output starts only after the whole file has been
 * read, and large inputs spill to temporary files.
 *
 * O(bytes), with `canonical` O(bytes + n log n) for n keys. Holds at most one value in memory.
 *
 * @throws HoldfastError `CORRUPT` (a `CorruptRdbError` with `offset` and `reason`); `IO`.
 */
export async function* rdbJson(
  source: RdbSource,
  options: JsonOptions = {},
): AsyncGenerator<string, void, undefined> {
  checkOptions(options, ['canonical', 'tmpDir', 'onProgress', 'signal']);
  const { canonical = false, tmpDir: folder = tmpdir(), signal, onProgress } = options;
  const path = pathOf(source);
  signal?.throwIfAborted();
  const text =
    path === undefined
      ? jsonFrom(await openSource(source, signal), canonical, folder, listenerOf(options))
      : pieces(toolWork({ tool: 'json', path, canonical, folder }), signal, onProgress);
  const decoder = new TextDecoder();
  for await (const piece of text) {
    yield decoder.decode(piece, { stream: true });
  }
  const rest = decoder.decode();
  if (rest !== '') yield rest;
}

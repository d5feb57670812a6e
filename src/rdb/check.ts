import { tmpdir } from 'node:os';
import { native, type RdbChecked } from '../native/addon.ts';
import { step } from './corrupt.ts';
import { rdbWork } from './jobs.ts';
import { checkOptions, listenerOf } from './options.ts';
import { feed, type Listener, type OpenSource, openSource, pathOf, type RdbSource } from './source.ts';
import { runWatched, type Watched } from './watched.ts';

type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

/** The result for an intact file. */
export interface Checked extends Writable<RdbChecked> {
  /** Size of the file up to the end of its checksum. */
  bytes: number;
}

/** Options for {@link checkRdb}. */
export interface CheckOptions extends Watched {
  /** Directory for anonymous temporary files. Default: the system temp directory. */
  tmpDir?: string;
}

/**
 * Reads an RDB file, and verifies its structure, all values and the checksum. It also finds duplicate keys, members and
 * fields, and data after the checksum, as in an append-only file. Paths are read by a worker thread, bytes and streams
 * incrementally by the calling thread.
 *
 * O(bytes) with constant memory. Above a million keys, it writes 24 bytes for each key to temporary files.
 *
 * @throws HoldfastError `CORRUPT` (a `CorruptRdbError` with `offset` and `reason`) for the first corruption found;
 * `NOT_SUPPORTED` for a newer RDB version; `IO`.
 */
export async function checkRdb(source: RdbSource, options: CheckOptions = {}): Promise<Checked> {
  checkOptions(options, ['tmpDir', 'onProgress', 'signal']);
  const { tmpDir: folder = tmpdir(), signal } = options;
  const path = pathOf(source);
  if (path !== undefined) return runWatched(rdbWork({ kind: 'check', path, folder }), options);
  signal?.throwIfAborted();
  return checkFrom(await openSource(source, signal), folder, listenerOf(options));
}

/** Verifies an opened file on this thread. */
export async function checkFrom(source: OpenSource, folder: string, listener: Listener): Promise<Checked> {
  const tool = new native.RdbCheck(folder);
  const push = (chunk: Uint8Array) => step(source.name, tool, () => tool.push(chunk));
  const { bytes } = await feed(source, push, listener);
  step(source.name, tool, () => tool.finish());
  return { bytes, ...tool.counts };
}

import { type KeyFilter, nativeFilter } from '../rdb/filter.js';
import { runWatched, type Watched } from '../rdb/watched.js';
import type { Report } from './inspect.js';
import { toolWork } from './tasks.js';

/** Options of {@link joinFiles}. */
export interface JoinOptions extends Watched {
  /** Metadata of the new file. That of the joined files is dropped. */
  aux?: readonly (readonly [string, string])[];
  /** The keys to copy. Default: all. */
  filter?: KeyFilter;
  /**
   * Whether the files are temporary ones with the shards of one store. Each is then emptied when it has been read, which
   * halves the need for disk space. Only the function libraries of the first one count. Default: false.
   */
  areShards?: boolean;
}

/**
 * Joins several RDB files. Values are copied unchanged. The file is written in place, without a sync.
 *
 * @param reports - The result of {@link inspectRdb} for each file.
 * @throws HoldfastError `CORRUPT` with the file, the reason and the offset, also if the files have different
 * formats; `IO`.
 */
export async function joinFiles(
  paths: readonly string[],
  reports: readonly Pick<Report, 'format' | 'version'>[],
  path: string,
  options: JoinOptions = {},
): Promise<{ keys: number; bytes: number }> {
  const version = Math.max(...reports.map((report) => report.version));
  const format = reports[0]?.format ?? 'REDIS';
  const { aux = [], filter, areShards = false } = options;
  const toolOptions = { format, version, aux, areShards, ...(filter && { filter: nativeFilter(filter) }) };
  return runWatched(toolWork({ tool: 'join', paths, path, toolOptions }), options);
}

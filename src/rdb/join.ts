import { type KeyFilter, nativeFilter } from './filter.ts';
import { rdbWork } from './jobs.ts';
import { runWatched, type Watched } from './watched.ts';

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
 * @param reports - The format and the RDB version of each file.
 * @throws HoldfastError `CORRUPT` with the file, the reason and the offset, also if the files have different
 * formats; `IO`.
 */
export async function joinFiles(
  paths: readonly string[],
  reports: readonly { readonly format: 'REDIS' | 'VALKEY'; readonly version: number }[],
  path: string,
  options: JoinOptions = {},
): Promise<{ keys: number; bytes: number }> {
  const version = Math.max(...reports.map((report) => report.version));
  const isValkey = reports[0]?.format === 'VALKEY';
  const { aux = [], filter, areShards = false } = options;
  const joiner = {
    isValkey,
    version,
    aux,
    onlyFirstLibraries: areShards,
    ...(filter && { filter: nativeFilter(filter) }),
  };
  return runWatched(
    rdbWork({ kind: 'join', paths, path, options: joiner, emptiesParts: areShards }),
    options,
  );
}

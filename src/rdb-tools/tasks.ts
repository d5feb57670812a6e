/** The tools as work for threads of the pool. Tasks must support structured clone. */
import { fileURLToPath } from 'node:url';
import type { NativeRdbConvertOptions, NativeRdbFilter } from '../native/addon.js';
import type { Work } from '../rdb/jobs.js';
import type { InspectToolOptions } from './tools.js';

/** Options of a join. */
export interface JoinToolOptions {
  format: 'REDIS' | 'VALKEY';
  /** The newest RDB version of the files. */
  version: number;
  /** Metadata of the joined file. That of the input files is dropped. */
  aux: readonly (readonly [string, string])[];
  /** The keys to copy. Default: all. */
  filter?: NativeRdbFilter;
  /** See `JoinOptions`. */
  areShards: boolean;
}

/** A tool and its files. */
export type Task =
  | { tool: 'inspect'; path: string; toolOptions: InspectToolOptions }
  | { tool: 'diff'; before: string; after: string; folder: string }
  | { tool: 'convert'; from: string; to: string; toolOptions: NativeRdbConvertOptions }
  | { tool: 'json'; path: string; canonical: boolean; folder: string }
  | { tool: 'join'; paths: readonly string[]; path: string; toolOptions: JoinToolOptions };

/** Work for `worker.ts`. */
export function toolWork(task: Task): Work<Task> {
  return { module: fileURLToPath(new URL('./worker.js', import.meta.url)), order: task };
}

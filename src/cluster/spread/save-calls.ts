/** What the two threads of a save tell each other. */
import type { SaveFormat } from '../../rdb/save.js';

/** A save of all shards at the same moment (rule H12). */
export interface SaveJob {
  /** For each shard, the existing file that receives its keys. */
  readonly paths: readonly string[];
  readonly format: SaveFormat;
}

/** The functions at the two ends of the port of a {@link SaveJob}. `done` is a fraction of 1. */
export interface SaveCalls {
  readonly worker: { save(job: SaveJob): Promise<void> };
  readonly application: { progress(done: number): void };
}

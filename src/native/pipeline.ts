/** The native functions for pipelines. See `native/src/binding/calls/pipeline.rs`. */
import type { Argument, Encoded } from './addon.ts';

/** The indexes in the Int32Array `state`. It holds the numeric arguments and results, so that a call creates no object. */
export const PipelineState = {
  /** Arguments: the position in the input, and the database and protocol of the client. */
  start: 0,
  database: 1,
  protocol: 2,
  /** Argument: 1 if a read needs the lease of the leader, because a follower has to redirect the client. */
  needsLeader: 3,
  /** Argument: 1 if the pipeline has to end before a push or script that names the key of a blocked client (rule D5). */
  awaitsPushes: 4,
  /** Results: the position after the pipeline, and the number of its requests, which can be 0. */
  end: 5,
  count: 6,
  /** Results: the row in the command table and the shard of the last request. */
  lastRow: 7,
  shard: 8,
  /** Result of `measurePipeline`: 1 if one of the requests writes. */
  writes: 9,
  /** The length of the array. */
  length: 10,
} as const;

/** Functions of a handle. `client` is the address and the name of the client, for the slow log. */
export interface PipelineFunctions {
  /** Runs the requests that the handle allows now, and returns their replies. */
  runPipeline(input: Buffer, state: Int32Array, client: string): Encoded;
  /** Counts as a read for which each shard needs a lease. Returns whether every readable shard has one now. */
  asksForLease(): boolean;
  /**
   * With a commit page, stores the intents of `argv` and of the requests in the first 64 KiB of `input`, without sending them
   * (rule F12). Both may be empty. Returns whether there were any.
   */
  announceWrites(argv: readonly Argument[], input: Buffer): boolean;
  /** Likewise, makes the next read barrier wait for the intents on the keys of these reads. */
  findIntents(argv: readonly Argument[], input: Buffer): boolean;
  /** Finds the requests for one shard that can wait together, and runs none of them. */
  measurePipeline(input: Buffer, state: Int32Array, takesOnlyWrites: boolean): void;
  /** Returns measured requests as a request chunk. It can end before the input does. */
  encodePipeline(input: Buffer, state: Int32Array): Encoded;
  /** Returns the present size of the values that a request reads completely. */
  expectedBytes(argv: readonly Argument[]): number;
  /**
   * Returns the facts of this process that the script of a request may ask for, such as the numbers of subscribers.
   * Returns `undefined` if there are none.
   */
  observeForScript(argv: readonly Argument[]): Buffer | undefined;
  /** Throws `LOADING` while a full sync from a Redis server has yet to load all keys. */
  checkLoaded(): void;
  /** Adds `count` requests to the statistics. `errors`: empty, or the start of each reply. */
  recordPipeline(
    input: Buffer,
    state: Int32Array,
    client: string,
    count: number,
    ms: number,
    errors: readonly string[],
  ): void;
}

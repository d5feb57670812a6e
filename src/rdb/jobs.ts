/** Messages between the caller and the worker threads of the pool. They must support structured clone. */

import { fileURLToPath } from 'node:url';
import type { MessagePort } from 'node:worker_threads';
import type { Shortage } from '../base/shortage.ts';
import type { Native, NativeRdbRequestOptions } from '../native/addon.ts';
import type { CorruptRdbError } from './corrupt.ts';

/**
 * Values of a job's `state`. Both threads change it with `Atomics.compareExchange`, so a job is either started or
 * cancelled.
 */
export const WAITING = 0;
export const BEGUN = 1;
export const CANCELLED = 2;

/** What a worker thread has to do, and the module that does it. */
export interface Work<O = unknown> {
  /** Path of a module. Its default export runs a {@link Job} with this `order`. */
  readonly module: string;
  readonly order: O;
  /** The files that the job reads and writes. The caller's thread checks the application's permission for them. */
  readonly reads: readonly string[];
  readonly writes: readonly string[];
}

/** A job for a worker thread. `port` carries a `ThreadLink` between {@link CallerCalls} and {@link JobCalls}. */
export interface Job<O = unknown> {
  readonly order: O;
  readonly port: MessagePort;
  readonly state: Int32Array;
}

type JoinerOptions = ConstructorParameters<Native['RdbJoin']>[0];

/** What `worker.ts` does. */
export type RdbOrder =
  | { kind: 'requests'; path: string; options: NativeRdbRequestOptions }
  | { kind: 'check'; path: string; folder: string }
  | { kind: 'join'; paths: readonly string[]; path: string; options: JoinerOptions; emptiesParts: boolean };

/** Work for `worker.ts`. */
export function rdbWork(order: RdbOrder): Work<RdbOrder> {
  const module = fileURLToPath(new URL('./worker.js', import.meta.url));
  // A join only reads and writes the temporary files of a save, which has checked its own path.
  return { module, order, reads: order.kind === 'join' ? [] : [order.path], writes: [] };
}

/** A defect of a file. */
type Fault = Pick<CorruptRdbError, 'path' | 'reason' | 'offset'>;

/** The result of a job. Errors lose their class between threads, so they are sent as data. */
export type Outcome =
  | { kind: 'done'; value: unknown }
  | { kind: 'failed'; code: string; message: string; fault?: Fault; shortage?: Shortage | undefined }
  | { kind: 'bug'; bug: unknown }
  | { kind: 'cancelled' };

/** What a job tells its caller. */
export interface CallerCalls {
  /** `total` is undefined if unknown. `note` contains details that depend on the job. */
  progress(done: number, total: number | undefined, note: unknown): void;
  /** A chunk of the result. After {@link PIECES_AHEAD} chunks, the thread waits for a `more` before each further one. */
  piece(bytes: Uint8Array): void;
  /** The last call. It uses the same port as the chunks, so it cannot overtake them. */
  end(outcome: Outcome): void;
}

/** What the caller tells its job. */
export interface JobCalls {
  /** Allows the thread to send one more chunk. */
  more(): void;
  /** Cancels the job at its next step. */
  cancel(): void;
}

/** Number of chunks that the thread sends before the receiver has read any. */
export const PIECES_AHEAD = 4;

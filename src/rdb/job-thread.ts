/** What the worker threads of the pool have in common: the connection to the caller, and reading files. */

import { once } from 'node:events';
import { readSync } from 'node:fs';
import { open } from 'node:fs/promises';
import type { MessagePort } from 'node:worker_threads';
import { isBug } from '../base/bugs.ts';
import { HoldfastError, postableBug } from '../base/errors.ts';
import { codeOf, isError } from '../base/kinds.ts';
import { shortageOf } from '../base/shortage.ts';
import { clearTimeout, nextTurn as immediate, setTimeout } from '../base/timers.ts';
import { ThreadLink } from '../native/thread-link.ts';
import { READ_WITHOUT_WAITING } from '../platform/files.ts';
import { CorruptRdbError, ownCode } from './corrupt.ts';
import {
  BEGUN,
  type CallerCalls,
  type Job,
  type JobCalls,
  type Outcome,
  PIECES_AHEAD,
  WAITING,
} from './jobs.ts';
import { type OpenSource, openFile } from './source.ts';

/** Size of a read. */
const READ_BYTES = 128 * 1024;
/** Bytes to read between two progress messages. Messages from the caller are only processed in between. */
const PROGRESS_BYTES = 4 * 1024 * 1024;
/**
 * How long a reader may leave a chunk unread before its job gives up its place in the pool. Every reader pauses briefly.
 * Without this delay, all queued jobs would soon be running, each with its file and its buffers.
 */
const STALLED_MS = 250;

/** Thrown at the next step after a job was cancelled. */
class Cancelled extends Error {}

/** The caller of the job. */
export class Client {
  readonly #port: MessagePort;
  readonly #link: ThreadLink<JobCalls, CallerCalls>;
  readonly #ending = new AbortController();
  readonly #released = Promise.withResolvers<void>();
  /** Number of chunks that may be sent before the next `more`. */
  #credit = PIECES_AHEAD;

  constructor(port: MessagePort) {
    this.#port = port;
    this.#link = ThreadLink.over<JobCalls, CallerCalls>(port, {
      more: () => this.#credit++,
      cancel: () => this.#cancel(),
    });
    port.on('close', () => this.#cancel());
  }

  /** Aborted when the caller cancels the job or disappears. */
  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  /** Resolves when the job ends, when its reader has stalled, or when it opens a pipe, whose writer may never come. */
  get released(): Promise<void> {
    return this.#released.promise;
  }

  /** Opens a source of the job. */
  async open(path: string): Promise<OpenSource> {
    const source = await openFile(path, { signal: this.signal });
    if (source.total === undefined) this.#released.resolve();
    return source;
  }

  #cancel(): void {
    this.#ending.abort(new Cancelled());
  }

  progress(done: number, total: number | undefined, note?: unknown): void {
    this.signal.throwIfAborted();
    this.#link.tell('progress', done, total, note);
  }

  async piece(bytes: Uint8Array): Promise<void> {
    if (bytes.length === 0) return;
    if (this.#credit === 0) await this.#waitForCredit();
    this.signal.throwIfAborted();
    this.#credit--;
    this.#link.tell('piece', bytes);
  }

  async #waitForCredit(): Promise<void> {
    const stalled = setTimeout(this.#released.resolve, STALLED_MS);
    while (this.#credit === 0 && !this.signal.aborted) await once(this.#port, 'message');
    clearTimeout(stalled);
  }

  end(outcome: Outcome): void {
    this.#link.tell('end', outcome);
    this.#port.close();
    this.#released.resolve();
  }
}

/**
 * Passes the file to `take` in chunks, and reports progress with `note`.
 *
 * Reads synchronously into a single buffer, which stays in the processor's cache. The operating system reads
 * ahead.
 */
export async function readAll(
  path: string,
  client: Client,
  take: (chunk: Uint8Array) => Promise<void>,
  note: () => unknown = () => undefined,
): Promise<void> {
  const buffer = Buffer.allocUnsafeSlow(READ_BYTES);
  // With other flags, opening a pipe blocks until there is a writer. Neither the signal nor
  // `process.exit` could end that.
  const file = await open(path, READ_WITHOUT_WAITING);
  try {
    const found = await file.stat();
    if (found.isFIFO()) throw new HoldfastError('IO', `${path}: it is a pipe`);
    let taken = 0;
    let reported = 0;
    for (let isOver = false; !isOver;) {
      const bytesRead = readSync(file.fd, buffer, 0, buffer.length, null);
      isOver = bytesRead === 0;
      if (!isOver) await take(buffer.subarray(0, bytesRead));
      taken += bytesRead;
      if (!isOver && taken - reported < PROGRESS_BYTES) continue;
      client.progress(taken, found.size, note());
      reported = taken;
      await immediate();
    }
  } finally {
    await file.close();
  }
}

function failure(error: unknown, path: string | undefined): Outcome {
  if (error instanceof Cancelled) return { kind: 'cancelled' };
  if (isBug(error) || !isError(error)) return { kind: 'bug', bug: postableBug(error) };
  const code = codeOf(error) ?? 'IO';
  if (error instanceof CorruptRdbError) {
    const { message, path, reason, offset } = error;
    return { kind: 'failed', code, message, fault: { path, reason, offset } };
  }
  const shortage = shortageOf(error);
  if (error instanceof HoldfastError) return { kind: 'failed', code, message: error.message, shortage };
  const place = path !== undefined && code !== 'CLOSED' ? `${path}: ` : '';
  return { kind: 'failed', code: ownCode(error) ?? 'IO', message: `${place}${error.message}`, shortage };
}

type Run<O> = (order: O, client: Client) => Promise<unknown>;

/**
 * Runs a job with `run`. Failures and bugs are sent to the caller as an {@link Outcome}.
 *
 * Resolves early if the job is {@link Client.released}, so that the pool gives this thread the next job as well. Otherwise a loop
 * over the chunks of one job that awaits another job would wait forever once all threads are taken.
 */
export async function serve<O extends object>(job: Job<O>, run: Run<O>): Promise<void> {
  if (Atomics.compareExchange(job.state, 0, WAITING, BEGUN) !== WAITING) return job.port.close();
  const client = new Client(job.port);
  void complete(job.order, client, run);
  await client.released;
}

async function complete<O extends object>(order: O, client: Client, run: Run<O>): Promise<void> {
  try {
    client.end({ kind: 'done', value: await run(order, client) });
  } catch (error) {
    // Catch-all: the job rejects with it on the caller's thread.
    client.end(failure(error, 'path' in order ? String(order.path) : undefined));
  }
}

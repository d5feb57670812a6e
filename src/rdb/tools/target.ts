/** Opens the targets of RDB files. */

import { open } from 'node:fs/promises';
import type { Writable } from 'node:stream';
import { logBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { writerWithHeadroom } from '../../disk/log-headroom.ts';
import { NewFile, ofFile } from '../../platform/new-file.ts';
import { asFailure } from '../corrupt.ts';
import { closedIfDropped } from '../dropped.ts';
import { pathOf } from '../source.ts';

/**
 * A path or a stream. The file at the path is replaced when the new one is complete and synced, and its permissions are
 * kept. A stream is not ended, and a stream error fails the operation.
 */
export type RdbTarget = string | URL | Writable;

/** An opened target. */
export interface OpenTarget {
  /** Whether a chunk may still be in use after `write` has resolved. */
  readonly keeps: boolean;
  write(chunk: Uint8Array): Promise<void>;
  /** Completes the file. */
  commit(): Promise<void>;
  /** Discards an incomplete file. */
  discard(): Promise<void>;
}

/** Opens a target. The signal aborts a wait for a stream's reader, and prevents a file's commit. */
export async function openTarget(target: RdbTarget, signal?: AbortSignal): Promise<OpenTarget> {
  const path = pathOf(target);
  if (path !== undefined) return openNewFile(path, signal);
  if (typeof target !== 'object' || !('write' in target)) {
    throw new TypeError('target must be a path or a Writable');
  }
  return new StreamTarget(target, signal);
}

/** Creates a file that appears under its path when it is complete, unless the signal has aborted by then. */
export async function openNewFile(path: string, signal: AbortSignal | undefined): Promise<OpenTarget> {
  const created = await NewFile.create(path);
  const file = await ofFile(path, () => open(created.temporary, 'r+')).catch(async (error) => {
    await created.remove();
    throw error;
  });
  const guard = closedIfDropped(file);
  const write = writerWithHeadroom(file, created.temporary, path);
  return {
    keeps: false,
    write: (chunk) => ofFile(path, () => write(chunk)),
    async commit() {
      await ofFile(path, () => guard.close());
      signal?.throwIfAborted();
      await created.commit();
    },
    async discard() {
      // The caller receives the original error, not one of these calls.
      await guard.close().catch(logBug);
      await created.remove();
    },
  };
}

class StreamTarget implements OpenTarget {
  readonly keeps = true;
  readonly #stream: Writable;
  readonly #signal: AbortSignal | undefined;
  #failure: Error | null = null;
  readonly #onError = (error: Error): void => {
    this.#failure ??= error;
  };

  constructor(stream: Writable, signal: AbortSignal | undefined) {
    this.#stream = stream;
    this.#signal = signal;
    stream.on('error', this.#onError);
  }

  async write(chunk: Uint8Array): Promise<void> {
    this.#check();
    if (chunk.length === 0) return;
    await this.#taken(chunk);
    this.#check();
  }

  /**
   * Waits until the stream has processed the chunk or failed. The return value of `write` does not show
   * failures.
   */
  #taken(chunk: Uint8Array): Promise<void> {
    const stream = this.#stream;
    const signal = this.#signal;
    return new Promise((resolve) => {
      const over = () => {
        // `process.stdout` resets this property immediately.
        this.#failure ??= stream.errored;
        stream.off('close', over);
        signal?.removeEventListener('abort', over);
        resolve();
      };
      // A stream that is destroyed during a write does not call its callback.
      stream.on('close', over);
      signal?.addEventListener('abort', over);
      stream.write(chunk, over);
    });
  }

  #check(): void {
    this.#signal?.throwIfAborted();
    if (this.#failure !== null) throw asFailure(this.#failure, '');
    if (this.#stream.destroyed) throw new HoldfastError('IO', 'the stream was closed');
  }

  /** What was written to a stream cannot be taken back. */
  discard(): Promise<void> {
    return this.commit();
  }

  /**
   * A stream can emit an error long after a failed write, so the listener stays. Otherwise the error would be
   * uncaught.
   */
  async commit(): Promise<void> {
    const { destroyed, writableLength } = this.#stream;
    if (this.#failure === null && !destroyed && writableLength === 0)
      this.#stream.off('error', this.#onError);
  }
}

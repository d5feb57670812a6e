/** Timeouts and cancellation for requests, shared by the S3 and directory backends. */

import { tagged } from '../../../base/error-tags.ts';
import { HoldfastError } from '../../../base/errors.ts';
import { clearTimeout, setTimeout } from '../../../base/timers.ts';
import { untilAborted } from '../../../base/wait.ts';
import { isObjectName } from './storage.ts';

/** Transferring this many bytes adds one base timeout to a request's time limit. */
const BYTES_PER_TIMEOUT = 4 * 1024 * 1024;

/** One in-flight request to a storage. */
export interface Call {
  /** Aborted when the request times out or `close()` is called. The caller has then received an error. */
  readonly signal: AbortSignal;
  /** Restarts the time limit, with enough time to transfer `bytes` over a slow connection. */
  allowTimeFor(bytes: number): void;
}

/** Tracks the in-flight requests of one storage. */
export class Calls {
  readonly #location: string;
  readonly #timeoutMs: number;
  readonly #running = new Set<AbortController>();
  #isClosed = false;

  /** @param location - Names the archive in errors. */
  constructor(location: string, timeoutMs: number) {
    this.#location = location;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Runs `work`, and rejects on timeout or `close()` even if `work` ignores its signal. Neither a system call on a hung
   * mount nor the SDK's credential lookup can be aborted.
   *
   * @param action - Such as "read log/1", for errors.
   */
  async run<T>(action: string, work: (call: Call) => Promise<T>): Promise<T> {
    if (this.#isClosed) throw this.#closedError();
    const controller = new AbortController();
    const { signal } = controller;
    let timer: NodeJS.Timeout | undefined;
    const allowTimeFor = (bytes: number): void => {
      if (signal.aborted) return;
      const limitMs = Math.round(this.#timeoutMs * (1 + bytes / BYTES_PER_TIMEOUT));
      const expire = () => controller.abort(this.error('IO', action, `no reply within ${limitMs} ms`));
      clearTimeout(timer);
      timer = setTimeout(expire, limitMs);
    };
    this.#running.add(controller);
    try {
      allowTimeFor(0);
      return await untilAborted(work({ signal, allowTimeFor }), signal);
    } finally {
      clearTimeout(timer);
      this.#running.delete(controller);
    }
  }

  /** Returns an error that names the action and the archive. */
  error(code: 'IO' | 'ARCHIVE', action: string, reason: string, cause?: unknown): HoldfastError {
    return new HoldfastError(code, `cannot ${action} in the archive ${this.#location}: ${reason}`, { cause });
  }

  /** Returns the error for an object that is too large to be one of ours. */
  tooLarge(name: string, bytesMax: number): HoldfastError {
    return tagged(
      'damaged',
      this.error('ARCHIVE', `read ${name}`, `it is damaged, because it has more than ${bytesMax} bytes`),
    );
  }

  /** @throws HoldfastError `ARCHIVE` if `name` could lead out of the archive. */
  checkName(name: string): void {
    if (!isObjectName(name))
      throw this.error('ARCHIVE', `use ${JSON.stringify(name)}`, 'it is not a valid object name');
  }

  /** Rejects all in-flight and future requests. */
  close(): void {
    this.#isClosed = true;
    for (const controller of this.#running) controller.abort(this.#closedError());
  }

  #closedError(): HoldfastError {
    return new HoldfastError('CLOSED', `the archive ${this.#location} is closed`);
  }
}

/**
 * Runs an `Archive` on a thread of its own. Loading the SDK, signing 8 MiB or sorting a long listing takes longer than
 * a heartbeat may wait.
 */
import type { Worker } from 'node:worker_threads';
import { codeOf } from '../base/kinds.js';
import { HoldfastError, storeClosed } from '../errors.js';
import { ThreadLink } from '../native/thread-link.js';
import { startThread } from '../native/threads.js';
import type { ArchiveCalls } from './archive.js';
import type { CheckedBackupOptions } from './options.js';

/** The calls of an archive, and the end of its use. */
export interface OpenArchive {
  readonly calls: ArchiveCalls;
  /** Rejects the pending calls, and frees the thread and the connections. */
  close(): Promise<void>;
}

/** The functions of the thread. */
export interface ArchiveThread {
  call(name: keyof ArchiveCalls, args: readonly unknown[]): Promise<unknown>;
}

/** Starts the thread with the first call, and again after it has failed. */
export function openArchive(options: CheckedBackupOptions): OpenArchive {
  let running: { worker: Worker; link: ThreadLink<object, ArchiveThread> } | undefined;
  let closed: HoldfastError | undefined;
  const start = () => {
    const worker = startThread(new URL('./worker.js', import.meta.url), {
      name: 'holdfast-archive',
      workerData: options,
    });
    const link = ThreadLink.over<object, ArchiveThread>(worker, {});
    worker.on('error', (cause: Error) => {
      running = undefined;
      const code = codeOf(cause) === 'ARCHIVE' ? 'ARCHIVE' : 'IO';
      link.refuse(
        new HoldfastError(code, `the thread of the archive has failed: ${cause.message}`, { cause }),
      );
    });
    return { worker, link };
  };
  const methodOf =
    (name: keyof ArchiveCalls) =>
    async (...args: unknown[]) => {
      if (closed !== undefined) throw closed;
      running ??= start();
      return running.link.call('call', name, args);
    };
  const calls = new Proxy({} as ArchiveCalls, { get: (_, name: keyof ArchiveCalls) => methodOf(name) });
  const close = async (): Promise<void> => {
    closed ??= storeClosed();
    running?.link.refuse(closed);
    await running?.worker.terminate();
  };
  return { calls, close };
}

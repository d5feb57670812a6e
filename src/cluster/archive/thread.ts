/**
 * Runs an `Archive` on a dedicated thread. Loading the SDK, signing 8 MiB or sorting a long listing would block the
 * shard worker for longer than a heartbeat can wait.
 */
import type { Worker } from 'node:worker_threads';
import { logBug } from '../../base/bugs.ts';
import { HoldfastError, storeClosed } from '../../base/errors.ts';
import { codeOf } from '../../base/kinds.ts';
import { ThreadLink } from '../../native/thread-link.ts';
import { startThread } from '../../native/threads.ts';
import type { CheckedBackupOptions } from '../../options/backup.ts';
import type { ArchiveCalls } from './archive.ts';

/** A handle to an archive that runs on its own thread. */
export interface OpenArchive {
  readonly calls: ArchiveCalls;
  /** Rejects the pending calls, and frees the thread and the connections. */
  close(): Promise<void>;
}

/** The functions that the archive thread exposes. */
export interface ArchiveThread {
  /** Loads the storage backend's modules, without making a request. */
  load(): Promise<void>;
  call(name: keyof ArchiveCalls, args: readonly unknown[]): Promise<unknown>;
}

/** The result of {@link preloadArchive}. Each store has its own shard worker, and thus its own copy of this variable. */
let preloaded: OpenArchive | undefined;

/**
 * W3: starts the thread for the next {@link openArchive} call in advance, because the packages may be missing from
 * disk by the time this process, which is waiting for a shared data directory's lock, acquires it. Never rejects:
 * after a failure, the first archive call starts a new thread.
 */
export async function preloadArchive(options: CheckedBackupOptions): Promise<void> {
  const archive = newArchive(options);
  preloaded = archive;
  await archive.load().catch(logBug);
}

/** Stops the thread of {@link preloadArchive} if it was never used. It would keep the shard worker alive. */
export function closePreloadedArchive(): void {
  void preloaded?.close();
}

/** Returns the preloaded archive, or one whose thread starts with the first call. */
export function openArchive(options: CheckedBackupOptions): OpenArchive {
  const archive = preloaded ?? newArchive(options);
  preloaded = undefined;
  return archive;
}

/** Returns an archive whose thread starts on the first call, and restarts on the next call after a failure. */
function newArchive(options: CheckedBackupOptions): OpenArchive & Pick<ArchiveThread, 'load'> {
  let running: { worker: Worker; link: ThreadLink<object, ArchiveThread> } | undefined;
  let closed: HoldfastError | undefined;
  const start = () => {
    const worker = startThread(new URL('./worker.js', import.meta.url), {
      name: 'holdfast-archive',
      workerData: options,
    });
    const link = ThreadLink.over<object, ArchiveThread>(worker, {});
    // A bug fails its own call with `INTERNAL`. An uncaught error can come from the SDK, so it must not fault the store.
    worker.on('error', (cause: Error) => {
      running = undefined;
      const code = codeOf(cause) === 'ARCHIVE' ? 'ARCHIVE' : 'IO';
      link.refuse(new HoldfastError(code, `the archive thread has failed: ${cause.message}`, { cause }));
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
  const load = async (): Promise<void> => {
    running ??= start();
    await running.link.call('load');
  };
  return { calls, close, load };
}

/** The entry point of the thread that executes the calls of an archive. */
import { parentPort, workerData } from 'node:worker_threads';
import { rethrowBug } from '../../base/bugs.ts';
import { queueMicrotask } from '../../base/timers.ts';
import { ThreadLink } from '../../native/thread-link.ts';
import type { CheckedBackupOptions } from '../../options/backup.ts';
import { Archive } from './archive.ts';
import { openStorage } from './storage/index.ts';
import type { ArchiveThread } from './thread.ts';

if (parentPort === null) throw new Error('this file is the entry point of a worker thread');
const options: CheckedBackupOptions = workerData;
let opening: Promise<Archive> | undefined;

function open(): Promise<Archive> {
  opening ??= openStorage(options).then((storage) => new Archive(storage, options));
  return opening.catch((error: unknown) => {
    rethrowBug(error);
    // Crash this thread, so that the next call gets a new one. A thread caches a failed import, even if the package was
    // missing or file descriptors ran out only briefly.
    queueMicrotask(() => {
      throw error;
    });
    throw error;
  });
}

ThreadLink.over<ArchiveThread, object>(parentPort, {
  load: async () => void (await open()),
  call: async (name, args) => {
    const archive = await open();
    return Reflect.apply(archive[name], archive, args);
  },
});

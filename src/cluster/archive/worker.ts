/** The entry point of the thread that executes the calls of an archive. */
import { parentPort, workerData } from 'node:worker_threads';
import { rethrowBug } from '../../base/bugs.js';
import { queueMicrotask } from '../../base/timers.js';
import { ThreadLink } from '../../native/thread-link.js';
import type { CheckedBackupOptions } from '../../options/backup.js';
import { Archive } from './archive.js';
import { openStorage } from './storage/index.js';
import type { ArchiveThread } from './thread.js';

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

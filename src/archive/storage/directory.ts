/** An archive in a directory, which is usually a volume that all peers have mounted. Each object is a file. */
import { randomUUID } from 'node:crypto';
import { link, lstat, readdir, readFile, rmdir, stat, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf, isError, messageOf } from '../../base/kinds.js';
import { HoldfastError } from '../../errors.js';
import { linkText, mayWriteBeside, otherOwnerText } from '../../files/ownership.js';
import { mkdirPrivate, writePrivate } from '../../files/private-files.js';
import { fsyncDirectory, NO_LINKS, retryWhileBusy, unlinkOpenFile } from '../../platform/files.js';
import { type Call, Calls } from './calls.js';
import { ARCHIVE_ID, type ObjectStorage, type StoredObject } from './storage.js';

/**
 * The most system calls that run at once. A call on a hanging mount keeps its thread until the mount returns, and the
 * application needs the same four threads of libuv for its files, DNS and crypto.
 */
const THREADS_MAX = 2;

/** Temporary files are directly in the archive's directory, so that one short listing finds those of killed processes. */
const TEMPORARY = '.holdfast-temporary-';
/** A younger temporary file may belong to a running put on another host. */
const TEMPORARY_AGE_MS_MAX = 3_600_000;
const PUTS_PER_SWEEP = 100;
/** How often a put starts again because a concurrent delete has removed its folder. */
const LINK_ATTEMPTS = 10;

const PERMISSION = 'Let the user of this process read and write the directory and all its files';
const HARD_LINKS = 'Use a file system that supports hard links, such as NFS, or a bucket';
const PATH = 'Correct the path of the archive';
/** The errors that do not pass by themselves. All others, such as a full disk or a stale handle of NFS, can. */
const REMEDIES: Readonly<Record<string, string>> = {
  EACCES: PERMISSION,
  EPERM: PERMISSION,
  EROFS: 'Mount the volume for writing',
  ENOTDIR: PATH,
  ELOOP: PATH,
  ENAMETOOLONG: PATH,
};

/**
 * The storage in a directory. It never creates this directory, and each method fails without it, because a volume that
 * is not mounted would otherwise look like an empty archive.
 */
export class DirectoryStorage implements ObjectStorage {
  readonly #root: string;
  readonly #calls: Calls;
  /** Starts the steps that wait for a thread, the oldest first. */
  readonly #waiting = new Set<() => void>();
  #busyThreads = 0;
  #puts = 0;

  constructor(root: string, timeoutMs: number) {
    this.#root = root;
    this.#calls = new Calls(root, timeoutMs);
  }

  put(name: string, bytes: Uint8Array): Promise<boolean> {
    return this.#step(`write ${name}`, async (call) => {
      call.allowTimeFor(bytes.length);
      await this.#removeLeftFiles();
      const temporary = this.#temporaryPath();
      try {
        await writePrivate(temporary, bytes);
        await this.#checkOwners(temporary, name);
        // The caller has got its error long ago if the mount has hung, and no longer expects the object to appear.
        call.signal.throwIfAborted();
        const isEqual = await this.#publish(temporary, name, bytes);
        // Folders and an equal object that exist are synced too: their creator may have been killed before its sync.
        for (const folder of [...foldersOf(name).reverse(), '']) await syncFolder(join(this.#root, folder));
        return isEqual;
      } finally {
        await unlink(temporary).catch(() => {});
      }
    });
  }

  get(name: string): Promise<Buffer | undefined> {
    return this.#step(`read ${name}`, (call) =>
      this.#unlessMissing(async () => {
        const path = join(this.#root, name);
        call.allowTimeFor((await stat(path)).size);
        return readFile(path);
      }),
    );
  }

  async list(folder: string, after = ''): Promise<StoredObject[]> {
    const objects: StoredObject[] = [];
    await this.#collect(folder, after, objects);
    return objects.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async delete(names: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.#step(`delete ${name}`, async () => {
        await this.#unlessMissing(() => unlinkOpenFile(join(this.#root, name), this.#temporaryPath()));
        try {
          for (const folder of foldersOf(name).reverse()) await rmdir(join(this.#root, folder));
        } catch {
          // The folder has other objects, or another process has removed it.
        }
      });
    }
  }

  close(): void {
    this.#calls.close();
  }

  #temporaryPath(): string {
    return join(this.#root, TEMPORARY + randomUUID());
  }

  /**
   * Rule I8: refuses an object that the owner of the archive could not read, and a path through a symbolic link. The owner of
   * the temporary file counts instead of the user of this process, because a network file system can assign another one.
   */
  async #checkOwners(temporary: string, name: string): Promise<void> {
    const refuse = (reason: string) => this.#calls.error('ARCHIVE', `write ${name}`, reason);
    const { uid: writer } = await stat(temporary);
    for (const entry of [ARCHIVE_ID, ...foldersOf(name)]) {
      const path = join(this.#root, entry);
      const found = await lstat(path).catch((error) =>
        codeOf(error) === 'ENOENT' ? undefined : Promise.reject(error),
      );
      if (found?.isSymbolicLink()) throw refuse(linkText(path));
      if (found && !mayWriteBeside(found.uid, writer)) throw refuse(otherOwnerText(path, found.uid));
    }
  }

  /** Gives the temporary file its name. Unlike `rename`, `link` fails if the name exists, also on NFS. */
  async #publish(temporary: string, name: string, bytes: Uint8Array): Promise<boolean> {
    const path = join(this.#root, name);
    for (let attempt = 1; ; attempt++) {
      try {
        for (const folder of foldersOf(name)) await isCreated(mkdirPrivate(join(this.#root, folder)));
        return (await isCreated(link(temporary, path))) || (await readFile(path)).equals(bytes);
      } catch (error) {
        if (codeOf(error) !== 'ENOENT' || attempt === LINK_ATTEMPTS) throw error;
      }
    }
  }

  /** Each system call is a step with its own time limit, so that a long listing of a slow volume succeeds. */
  async #collect(folder: string, after: string, objects: StoredObject[]): Promise<void> {
    const step = <T>(work: () => Promise<T>) => this.#step(`list ${folder}`, () => this.#unlessMissing(work));
    const entries = await step(() => readdir(join(this.#root, folder), { withFileTypes: true }));
    for (const entry of entries ?? []) {
      // Besides temporary files, this skips the `.nfs` files that NFS keeps for deleted files that are still open.
      if (entry.name.startsWith('.')) continue;
      const name = folder + entry.name;
      if (entry.isDirectory()) {
        const inner = `${name}/`;
        if (inner > after || after.startsWith(inner)) await this.#collect(inner, after, objects);
      } else if (name > after) {
        const file = await step(() => stat(join(this.#root, name)));
        if (file?.isFile()) objects.push({ name, bytes: file.size, storedAtMs: Math.floor(file.mtimeMs) });
      }
    }
  }

  /** Removes the old temporary files of killed processes. Only puts do this, so that a reader changes nothing. */
  async #removeLeftFiles(): Promise<void> {
    if (this.#puts++ % PUTS_PER_SWEEP !== 0) return;
    // Each put changes the directory, so this is a recent time by the same clock that has dated the files.
    const nowMs = (await stat(this.#root)).mtimeMs;
    for (const name of await readdir(this.#root)) {
      if (!name.startsWith(TEMPORARY)) continue;
      const path = join(this.#root, name);
      try {
        if ((await stat(path)).mtimeMs < nowMs - TEMPORARY_AGE_MS_MAX) await unlink(path);
      } catch {
        // Another process has removed the file, or it belongs to another user. Neither prevents the put.
      }
    }
  }

  /**
   * Resolves to undefined if the path that `work` uses is missing, but rejects if the whole directory is. It tries twice,
   * because a mount can return between the failure and the check, and the archive would then look empty.
   */
  async #unlessMissing<T>(work: () => Promise<T>): Promise<T | undefined> {
    for (let attempt = 0; attempt < 2; attempt++) {
      try {
        return await work();
      } catch (error) {
        if (codeOf(error) !== 'ENOENT') throw error;
        await stat(this.#root);
      }
    }
    return undefined;
  }

  /** Runs `work`, which makes one system call at a time, as soon as fewer than {@link THREADS_MAX} others run. */
  #step<T>(action: string, work: (call: Call) => Promise<T>): Promise<T> {
    return this.#calls.run(action, async (call) => {
      await this.#takeThread(call.signal);
      try {
        return await retryWhileBusy(() => work(call), call.signal);
      } catch (error) {
        throw await this.#explain(action, error);
      } finally {
        // The thread is free only now, even if the time limit has rejected the call earlier.
        this.#passOnThread();
      }
    });
  }

  async #takeThread(signal: AbortSignal): Promise<void> {
    if (this.#busyThreads < THREADS_MAX) {
      this.#busyThreads++;
      return;
    }
    await new Promise<void>((resolve, reject) => {
      this.#waiting.add(resolve);
      signal.addEventListener('abort', () => {
        if (this.#waiting.delete(resolve)) reject(signal.reason);
      });
    });
  }

  #passOnThread(): void {
    const [next] = this.#waiting;
    if (next === undefined) this.#busyThreads--;
    else {
      this.#waiting.delete(next);
      next();
    }
  }

  async #explain(action: string, error: unknown): Promise<HoldfastError> {
    if (error instanceof HoldfastError && error.code === 'ARCHIVE') return error;
    const code = codeOf(error) ?? '';
    if (code === 'ENOENT' && (await stat(this.#root).then(() => undefined, codeOf)) === 'ENOENT') {
      const reason = 'the directory does not exist. Mount its volume, or create it if this is a new archive';
      return this.#calls.error('ARCHIVE', action, reason, error);
    }
    const isLink = isError(error) && 'syscall' in error && error.syscall === 'link';
    const remedy = isLink && NO_LINKS.includes(code) ? HARD_LINKS : REMEDIES[code];
    if (remedy === undefined) return this.#calls.error('IO', action, messageOf(error), error);
    return this.#calls.error('ARCHIVE', action, `${messageOf(error)}. ${remedy}`, error);
  }
}

/** Returns `a` and `a/b` for the name `a/b/c`. */
function foldersOf(name: string): string[] {
  const parts = name.split('/');
  return parts.slice(1).map((_, index) => parts.slice(0, index + 1).join('/'));
}

/** Resolves to false if `creation` fails because its path exists. */
async function isCreated(creation: Promise<void>): Promise<boolean> {
  try {
    await creation;
    return true;
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false;
    throw error;
  }
}

async function syncFolder(path: string): Promise<void> {
  try {
    await fsyncDirectory(path);
  } catch (error) {
    // Some network file systems cannot sync a folder. Their server has stored the entry before it replied.
    if (codeOf(error) !== 'EINVAL') throw error;
  }
}

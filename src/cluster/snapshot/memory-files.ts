/**
 * Snapshot files of a peer without a directory. They are in memory, and exist only while a snapshot is sent
 * or loaded.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { native } from '../../native/addon.js';
import type { SnapshotMark } from '../../raft/types.js';
import { systemError } from '../../system-error.js';

/** Files without a directory entry. On systems without such files, they are in a temporary directory. */
export class MemoryFiles {
  /** The function that frees each file, by path. */
  readonly #files = new Map<string, () => void>();
  #published: { readonly path: string; readonly mark: SnapshotMark } | undefined;

  /** Creates an empty file and returns its path. Throws the error of the system. */
  create(): string {
    const fd = native.memoryFile();
    if (fd === null) return this.#createTemporary();
    if (fd < 0) throw systemError(fd, 'create a file in memory');
    // The file has no name, but this path opens it like any other file, also from native code.
    const path = `/proc/self/fd/${fd}`;
    this.#files.set(path, () => native.closeMemoryFile(fd));
    return path;
  }

  #createTemporary(): string {
    const dir = mkdtempSync(join(tmpdir(), 'holdfast-'));
    const clean = (): void => rmSync(dir, { recursive: true, force: true });
    process.once('exit', clean);
    const path = join(dir, 'snapshot.rdb');
    this.#files.set(path, () => {
      process.off('exit', clean);
      clean();
    });
    return path;
  }

  /** Records that the file at `path` is the snapshot at `mark`, and frees the previous one. */
  publish(path: string, mark: SnapshotMark): void {
    if (this.#published !== undefined) this.remove(this.#published.path);
    this.#published = { path, mark };
  }

  /** Returns the path of the snapshot at `mark`, or undefined. */
  pathOf({ index, term }: SnapshotMark): string | undefined {
    const published = this.#published;
    return published?.mark.index === index && published.mark.term === term ? published.path : undefined;
  }

  /** Frees a file. */
  remove(path: string): void {
    if (this.#published?.path === path) this.#published = undefined;
    this.#files.get(path)?.();
    this.#files.delete(path);
  }

  /** Frees all files. */
  clear(): void {
    for (const path of [...this.#files.keys()]) this.remove(path);
  }
}

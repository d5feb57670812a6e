import { randomUUID } from 'node:crypto';
import { readdirSync, rmSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { removeLeftover, renameSync } from '../platform/files.js';
import type { SnapshotMark } from '../raft/types.js';
import { fileError, makeDirectory, syncDirectory, syncFile } from './durable-file.js';

/** A complete and durable snapshot file. */
export interface SnapshotFile {
  readonly path: string;
  readonly mark: SnapshotMark;
  readonly sizeBytes: number;
}

const published = /^snapshot-([0-9]{1,16})-([0-9]{1,16})\.rdb$/;
const draftSuffix = '.tmp';
const draft = /^snapshot-[0-9]{1,16}-[0-9]{1,16}\.rdb\.[0-9]+\.tmp$/;
/** A draft, or the temporary file that replaces it once it is complete. */
const leftOver = /^snapshot-[0-9]{1,16}-[0-9]{1,16}\.rdb\.[0-9]+\.tmp(\.[0-9a-zA-Z-]{36}\.tmp)?$/;

/** Returns a unique name for a snapshot or draft that is being removed. The next start takes it for a draft that was left. */
export function removedPath(path: string): string {
  return join(dirname(path), `snapshot-0-0.rdb.0.tmp.${randomUUID()}.tmp`);
}

/**
 * The snapshot files of one shard (rule S2). A snapshot is written to a draft and renamed when it is durable.
 * Older snapshots are then removed. A crash never damages the newest published snapshot.
 */
export class SnapshotFiles {
  readonly #dir: string;
  #drafts = 0;

  private constructor(dir: string) {
    this.#dir = dir;
  }

  /**
   * Creates the directory if needed, and removes drafts that remain after a crash. Only one process may use
   * it.
   */
  static open(dir: string): SnapshotFiles {
    makeDirectory(dir);
    try {
      for (const name of readdirSync(dir)) if (leftOver.test(name)) removeLeftover(join(dir, name));
    } catch (error) {
      throw fileError('open', dir, error);
    }
    return new SnapshotFiles(dir);
  }

  /** Returns all snapshots, the newest first. */
  list(): SnapshotFile[] {
    try {
      return readdirSync(this.#dir)
        .flatMap((name) => this.#describe(name))
        .sort((a, b) => b.mark.index - a.mark.index || b.mark.term - a.mark.term);
    } catch (error) {
      throw fileError('list', this.#dir, error);
    }
  }

  #describe(name: string): SnapshotFile[] {
    const [, term, index] = published.exec(name) ?? [];
    if (term === undefined || index === undefined) return [];
    const path = join(this.#dir, name);
    return [{ path, mark: { index: Number(index), term: Number(term) }, sizeBytes: statSync(path).size }];
  }

  /** Returns a path for a new snapshot. Several drafts can be written at the same time. */
  draftPath(mark: SnapshotMark): string {
    this.#drafts += 1;
    return `${this.path(mark)}.${this.#drafts}${draftSuffix}`;
  }

  /**
   * Makes a complete draft durable and renames it. Blocks until this is done. Can be called on any thread.
   *
   * @throws HoldfastError `IO`. The draft still exists.
   */
  static publish(draftPath: string): SnapshotFile {
    if (!draft.test(basename(draftPath))) throw new TypeError(`${draftPath} is not a draft of a snapshot`);
    const path = draftPath.replace(/\.[0-9]+\.tmp$/, '');
    const [, term, index] = published.exec(basename(path)) ?? [];
    try {
      syncFile(draftPath);
      renameSync(draftPath, path);
      syncDirectory(dirname(path));
      return { path, mark: { index: Number(index), term: Number(term) }, sizeBytes: statSync(path).size };
    } catch (error) {
      throw fileError('publish', draftPath, error);
    }
  }

  /** Removes an incomplete draft. */
  discard(draftPath: string): void {
    if (!draft.test(basename(draftPath))) throw new TypeError(`${draftPath} is not a draft of a snapshot`);
    rmSync(draftPath, { force: true });
  }

  /**
   * Removes the snapshots older than the one at `mark`.
   *
   * @returns the number of removed files
   * @throws Error if there is no snapshot at `mark`, so that the last one is never removed.
   */
  removeOlder(mark: SnapshotMark): number {
    const all = this.list();
    if (!all.some((file) => file.mark.index === mark.index && file.mark.term === mark.term)) {
      throw new Error(`no snapshot at ${mark.index} of term ${mark.term} in ${this.#dir}`);
    }
    const older = all.filter((file) => file.mark.index < mark.index);
    try {
      for (const { path } of older) rmSync(path, { force: true });
      if (older.length > 0) syncDirectory(this.#dir);
    } catch (error) {
      throw fileError('remove old snapshots in', this.#dir, error);
    }
    return older.length;
  }

  /** Returns the path of the published snapshot with this mark. */
  path({ index, term }: SnapshotMark): string {
    return join(this.#dir, `snapshot-${term}-${index}.rdb`);
  }
}

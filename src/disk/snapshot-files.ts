import { randomUUID } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { removeLeftover } from '../platform/files.js';
import type { EntryId } from '../raft/types.js';
import { fileError, makeDirectory } from './durable-file.js';

/** A complete and durable snapshot file. */
export interface SnapshotFile {
  readonly path: string;
  readonly entryId: EntryId;
}

const published = /^snapshot-([0-9]{1,16})-([0-9]{1,16})\.rdb$/;
/** A draft, or the temporary file that replaces it once it is complete. */
const leftOver = /^snapshot-[0-9]{1,16}-[0-9]{1,16}\.rdb\.[0-9]+\.tmp(\.[0-9a-zA-Z-]{36}\.tmp)?$/;

/** Returns the path of the published snapshot with this entry id, in the directory of a shard. */
export function snapshotPath(dir: string, { index, term }: EntryId): string {
  return join(dir, `snapshot-${term}-${index}.rdb`);
}

/** Returns a unique name for a snapshot or draft that is being removed. The next start takes it for a draft that was left. */
export function removedPath(path: string): string {
  return join(dirname(path), `snapshot-0-0.rdb.0.tmp.${randomUUID()}.tmp`);
}

/** Returns all snapshots in the directory of a shard, the newest first. Needs no lock. */
export function listSnapshots(dir: string): SnapshotFile[] {
  try {
    return readdirSync(dir)
      .flatMap((name) => describe(dir, name))
      .sort((a, b) => b.entryId.index - a.entryId.index || b.entryId.term - a.entryId.term);
  } catch (error) {
    throw fileError('list', dir, error);
  }
}

function describe(dir: string, name: string): SnapshotFile[] {
  const [, term, index] = published.exec(name) ?? [];
  if (term === undefined || index === undefined) return [];
  return [{ path: join(dir, name), entryId: { index: Number(index), term: Number(term) } }];
}

/**
 * The names of the snapshot files of one shard (rule S2). `SnapshotStore` writes a snapshot to a draft, and renames it when
 * it is durable, so a crash never damages the newest snapshot.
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
    return listSnapshots(this.#dir);
  }

  /** Returns a path for a new snapshot. Several drafts can be written at the same time. */
  draftPath(entryId: EntryId): string {
    this.#drafts += 1;
    const path = `${this.path(entryId)}.${this.#drafts}.tmp`;
    // A save would follow a symbolic link of this name (rule I8).
    removeLeftover(path);
    return path;
  }

  /** Returns the path of the published snapshot with this entry id. */
  path(entryId: EntryId): string {
    return snapshotPath(this.#dir, entryId);
  }
}

import { randomUUID } from 'node:crypto';
import { closeSync, existsSync, readdirSync, readSync, type Stats, statSync, utimesSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { attempt } from '../base/bugs.ts';
import { removeLeftover, statIfPresent } from '../platform/files.ts';
import { openPrivateSync } from '../platform/private-files.ts';
import type { EntryId } from '../raft/types.ts';
import { fileError, KnownDirectory, makeDirectory } from './durable-file.ts';
import { NEEDED_FILES, namePattern } from './needed-files.ts';

/** A complete and durable snapshot file. */
export interface SnapshotFile {
  readonly path: string;
  readonly entryId: EntryId;
}

const published = namePattern(NEEDED_FILES.snapshot);
/** A draft, or the temporary file that replaces it once it is complete. */
const leftOver = namePattern(NEEDED_FILES.snapshot, '\\.[0-9]+\\.tmp(\\.[0-9a-zA-Z-]{36}\\.tmp)?');

/** Exists while the snapshot may be damaged, to tell the next active process. It is empty, so it fits on a full disk. */
const SUSPECT_FILE = 'snapshot-suspect';
/** An RDB file ends with this opcode and a checksum of eight bytes. */
const TRAILER = { opcode: 0xff, bytes: 9 } as const;

/** Returns the path of the published snapshot with this entry id, in the directory of a shard. */
export function snapshotPath(dir: string, { index, term }: EntryId): string {
  return join(dir, `snapshot-${term}-${index}${NEEDED_FILES.snapshot.suffix}`);
}

/** Returns a unique name for a snapshot or draft that is being removed. The next start takes it for a draft that was left. */
export function removedPath(path: string): string {
  return `${snapshotPath(dirname(path), { index: 0, term: 0 })}.0.tmp.${randomUUID()}.tmp`;
}

/** Returns all snapshots in the directory of a shard, the newest first. Needs no lock. */
export function listSnapshots(dir: string): SnapshotFile[] {
  try {
    return readdirSync(dir)
      .flatMap((name) => describeSnapshot(dir, name) ?? [])
      .sort((a, b) => b.entryId.index - a.entryId.index || b.entryId.term - a.entryId.term);
  } catch (error) {
    throw fileError('list', dir, error);
  }
}

/** Returns undefined if `name` is not that of a published snapshot. */
export function describeSnapshot(dir: string, name: string): SnapshotFile | undefined {
  const [, term, index] = published.exec(name) ?? [];
  if (term === undefined || index === undefined) return undefined;
  return { path: join(dir, name), entryId: { index: Number(index), term: Number(term) } };
}

/** Whether `name` is that of an unfinished snapshot. */
export function isSnapshotDraft(name: string): boolean {
  return leftOver.test(name);
}

const isStamped = ({ mtimeMs }: Stats): boolean => mtimeMs % 1_000 === 0;

/**
 * Rounds the modification time of an intact snapshot down to a whole second. A later write almost certainly leaves a
 * fraction, so even a promoted standby, which has never seen the file, can tell that it was modified. A failure only
 * costs that process a verification.
 */
export function stampAsIntact(path: string): void {
  attempt(() => {
    const stats = statSync(path);
    if (!isStamped(stats)) utimesSync(path, stats.atime, Math.floor(stats.mtimeMs / 1_000));
  });
}

function hasTrailer(path: string, size: number): boolean {
  if (size < TRAILER.bytes) return false;
  const fd = openPrivateSync(path, 'r');
  const byte = Buffer.alloc(1);
  try {
    readSync(fd, byte, 0, 1, size - TRAILER.bytes);
    return byte[0] === TRAILER.opcode;
  } finally {
    closeSync(fd);
  }
}

/**
 * The names of the snapshot files of one shard (rule S2). `SnapshotStore` writes a snapshot to a draft, and renames it when
 * it is durable, so a crash never damages the newest snapshot.
 */
export class SnapshotFiles {
  readonly #dir: string;
  readonly #directory: KnownDirectory;
  #drafts = 0;
  /** The snapshot file as it was when this process wrote, verified or first saw it stamped as intact. */
  #known: { readonly path: string; readonly stats: Stats } | undefined;

  private constructor(dir: string) {
    this.#dir = dir;
    this.#directory = new KnownDirectory(dir);
  }

  /**
   * Creates the directory if needed, and removes drafts that remain after a crash. Only one process may use
   * it.
   */
  static open(dir: string): SnapshotFiles {
    makeDirectory(dir);
    try {
      for (const name of readdirSync(dir)) if (isSnapshotDraft(name)) removeLeftover(join(dir, name));
      return new SnapshotFiles(dir);
    } catch (error) {
      throw fileError('open', dir, error);
    }
  }

  /** Returns all snapshots, the newest first. */
  list(): SnapshotFile[] {
    return listSnapshots(this.#dir);
  }

  /** Returns a path for a new snapshot. Several drafts can be written at the same time. */
  draftPath(entryId: EntryId): string {
    this.checkDirectory();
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

  /** Throws if the directory was moved, deleted or replaced. Its paths may then lead to another store's files (rule I8). */
  checkDirectory(): void {
    this.#directory.check();
  }

  /** Whether {@link checkDirectory} succeeds. */
  get isInPlace(): boolean {
    const check = () => {
      this.checkDirectory();
      return true;
    };
    return attempt(check) === true;
  }

  /** Returns why a snapshot may be damaged, without reading its keys. A failed lookup proves nothing (rule S9). */
  signOfDamage(entryId: EntryId): { reason: string; isCertain: boolean } | undefined {
    const path = this.path(entryId);
    const sign = (text: string, isCertain: boolean) => ({ reason: `${path} ${text}`, isCertain });
    return attempt(() => {
      const stats = statIfPresent(path);
      if (stats === undefined) return sign('is missing', true);
      if (this.#known?.path !== path) this.#known = isStamped(stats) ? { path, stats } : undefined;
      const { size = 0, mtimeMs } = this.#known?.stats ?? {};
      if (stats.size < size || !hasTrailer(path, stats.size)) return sign('is truncated', true);
      if (stats.size !== size || stats.mtimeMs !== mtimeMs) return sign('was modified', false);
      return existsSync(join(this.#dir, SUSPECT_FILE)) ? sign('is marked as suspect', false) : undefined;
    });
  }

  markSuspect(): void {
    attempt(() => closeSync(openPrivateSync(join(this.#dir, SUSPECT_FILE), 'w')));
  }

  /** Called when the snapshot that the log refers to has just been written or verified. */
  markIntact(entryId: EntryId): void {
    const path = this.path(entryId);
    stampAsIntact(path);
    this.#known = attempt(() => ({ path, stats: statSync(path) }));
    attempt(() => removeLeftover(join(this.#dir, SUSPECT_FILE)));
  }
}

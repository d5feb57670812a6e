/**
 * Opens the data directories of earlier releases (rule V8). No other module knows their names. Each step is one rename,
 * so the next start continues a migration that was interrupted.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { attempt, rethrowBug } from '../base/bugs.ts';
import { HoldfastError } from '../base/errors.ts';
import { parseJson } from '../base/json-shape.ts';
import { shortageOf } from '../base/shortage.ts';
import { removeLeftover, renameSync } from '../platform/files.ts';
import { fileError, syncDirectory, unlessCorrupt } from './durable-file.ts';
import { hasSnapshot, type LogLocation } from './log-content.ts';
import { LogFile } from './log-file.ts';
import { NEEDED_FILES, type NeededFile, namePattern } from './needed-files.ts';
import { describeSnapshot, isSnapshotDraft, listSnapshots, snapshotPath } from './snapshot-files.ts';

const { segment, snapshot } = NEEDED_FILES;
/** Format 1. */
const EARLIER_SEGMENT: NeededFile = { ...segment, suffix: '.log' };
/** Formats 1 and 2. */
const EARLIER_SNAPSHOT: NeededFile = { ...snapshot, suffix: '.rdb' };
/** Builds with this file had other layouts of snapshots and log entries, under the same version numbers. */
const UNREADABLE_IDENTITY = 'identity.json';

/**
 * Returns undefined for a path that is missing or unreadable, which a later step reports if it matters. A shortage
 * throws `IO`, because it may be over by then, and the files of an earlier release would be taken for damage.
 */
function tryRead<T>(path: string, read: (path: string) => T): T | undefined {
  try {
    return read(path);
  } catch (error) {
    if (shortageOf(error) !== undefined) throw fileError('read', path, error);
    return rethrowBug(error);
  }
}

const namesIn = (folder: string): string[] => tryRead(folder, (path) => readdirSync(path).sort()) ?? [];

/** Replaces the earlier suffix in the name of a segment or a snapshot, or of its draft or copy. */
function currentName(name: string): string {
  const has = (file: NeededFile) => namePattern(file, '(\\W.*)?').test(name);
  if (has(EARLIER_SEGMENT)) return name.replace(EARLIER_SEGMENT.suffix, segment.suffix);
  if (has(EARLIER_SNAPSHOT)) return name.replace(EARLIER_SNAPSHOT.suffix, snapshot.suffix);
  return name;
}

/**
 * Splits the segments with the earlier suffix. They are renamed oldest first, so the `pending` ones follow all current
 * segments. The `stray` ones belong to a second log, as after unpacking an old backup over the directory.
 */
function earlierSegments(names: readonly string[]): { pending?: string[]; stray?: string[] } {
  const newest = names.findLast((name) => namePattern(segment).test(name)) ?? '';
  const earlier = names.filter((name) => namePattern(EARLIER_SEGMENT).test(name));
  return Object.groupBy(earlier, (name) => (currentName(name) > newest ? 'pending' : 'stray'));
}

/** Maps each name in the folder of a shard that an earlier release would have accepted to its current form. */
export function namesAfterMigration(folder: string): string[] {
  const names = namesIn(folder);
  const { stray = [] } = earlierSegments(names);
  return names.map((name) => (stray.includes(name) ? name : currentName(name)));
}

/** Whether the log in the folder of a shard can only be read after {@link migrateSegments}. */
export function hasEarlierSegments(folder: string): boolean {
  return earlierSegments(namesIn(folder)).pending !== undefined;
}

/** Renames the segments in the folder of a shard. The caller must have locked the data directory. */
export function migrateSegments(folder: string): void {
  for (const name of earlierSegments(namesIn(folder)).pending ?? []) rename(folder, name);
}

/**
 * Renames the segments of a shard and the snapshot that it needs, and removes the drafts of killed processes. The caller
 * must have locked the data directory.
 */
export function migrateShard(location: LogLocation): void {
  const { dir } = location;
  migrateSegments(dir);
  const names = namesIn(dir);
  const earlier = names.filter((name) => !names.includes(currentName(name)));
  for (const name of earlier)
    if (isSnapshotDraft(currentName(name))) attempt(() => removeLeftover(join(dir, name)));
  const candidates = earlier.filter((name) => namePattern(EARLIER_SNAPSHOT).test(name));
  if (candidates.length > 0) for (const name of ownSnapshots(location, candidates)) rename(dir, name);
}

/**
 * Tells the store's snapshots from backups with such a name. Only the log can: after a rollback, the folder has a stale
 * snapshot with the current suffix, and the log continues a newer one with the earlier suffix.
 */
function ownSnapshots(location: LogLocation, candidates: readonly string[]): string[] {
  const { dir } = location;
  const base = unlessCorrupt(() => LogFile.read(location, undefined).base);
  if (base !== undefined && hasSnapshot(dir, base)) return [];
  const continued =
    base && candidates.find((name) => join(dir, currentName(name)) === snapshotPath(dir, base));
  if (continued !== undefined) return [continued];
  // The shard is damaged. `holdfast recover` starts from the newest intact snapshot, so it must see the newer ones.
  const newestIndex = listSnapshots(dir)[0]?.entryId.index ?? 0;
  return candidates.filter(
    (name) => (describeSnapshot(dir, currentName(name))?.entryId.index ?? 0) > newestIndex,
  );
}

/** Each rename is synced before the next, because a power failure could otherwise keep a later one and lose an earlier one. */
function rename(folder: string, name: string): void {
  const path = join(folder, name);
  try {
    renameSync(path, join(folder, currentName(name)));
  } catch (error) {
    throw fileError('rename', path, error);
  }
  syncDirectory(folder);
}

/** Returns the record of an identity file with the current names of its fields. The next write stores them. */
export function migrateIdentity(record: object): object {
  if (!('founding' in record)) return record;
  const { founding, ...rest } = record;
  if (founding === null) return { ...rest, bootstrap: null };
  const { foundedAtMs, ...bootstrap } = founding as { foundedAtMs?: number };
  return { ...rest, bootstrap: { ...bootstrap, bootstrappedAtMs: foundedAtMs } };
}

/** Throws `VERSION` if `dir`, which has no identity file, has a store that is too old for a migration. */
export function refuseUnreadableStore(dir: string): void {
  const text = tryRead(join(dir, UNREADABLE_IDENTITY), (path) => readFileSync(path, 'utf8'));
  // The application may have a file of that name too.
  const file: { identity?: { founding?: unknown } } | null | undefined = parseJson(text ?? '');
  if (file?.identity?.founding === undefined) return;
  const reason = `${dir} has a store of a development build that this release cannot read; its data was not changed`;
  const save = "Open it with the build that wrote it, and call store.save('dump.rdb', { version: 12 })";
  const restore =
    'Then run `holdfast rdb restore dump.rdb --dir NEW_DIR` with this release, or `holdfast recover NEW_DIR --rdb dump.rdb` for peers';
  throw new HoldfastError('VERSION', `${reason}. ${save}. ${restore}`);
}

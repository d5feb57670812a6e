/**
 * Opens the data directories of earlier releases (rule V8). The rest of the store knows only today's names. Each step is atomic,
 * so the next start continues a migration that was interrupted.
 */
import { linkSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { attempt, rethrowBug } from '../base/bugs.ts';
import { HoldfastError } from '../base/errors.ts';
import { parseJson } from '../base/json-shape.ts';
import { shortageOf } from '../base/shortage.ts';
import { removeLeftover, renameSync } from '../platform/files.ts';
import { fileError, syncDirectory, unlessCorrupt } from './durable-file.ts';
import type { LogLocation } from './log-content.ts';
import { LogFile, readWatermark } from './log-file.ts';
import { NEEDED_FILES, type NeededFile, namePattern } from './needed-files.ts';
import { describeSnapshot, isSnapshotDraft, type SnapshotFile, snapshotPath } from './snapshot-files.ts';

const { segment, snapshot } = NEEDED_FILES;
/** Format 1. */
const EARLIER_SEGMENT: NeededFile = { ...segment, suffix: '.log' };
/** Formats 1 and 2. */
const EARLIER_SNAPSHOT: NeededFile = { ...snapshot, suffix: '.rdb' };
/** The fields of `identity` in development builds before format 1. */
const RENAMED_FIELDS = new Map([
  ['founding', 'bootstrap'],
  ['foundedAtMs', 'bootstrappedAtMs'],
  ['afterStatus', 'afterManifest'],
]);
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
 * Returns the segments to rename, in order. The one that the watermark refers to comes last, so a folder with both suffixes
 * is either in the middle of a migration, or has a complete log and some other files, as after unpacking an old backup.
 */
function pendingSegments(folder: string, names: readonly string[]): string[] {
  const earlier = names.filter((name) => namePattern(EARLIER_SEGMENT).test(name));
  if (earlier.length === 0 || earlier.some((name) => names.includes(currentName(name)))) return [];
  const sequence = unlessCorrupt(() => readWatermark(folder))?.position.sequence;
  const last = earlier.find((name) => Number.parseInt(name, 10) === sequence);
  if (last !== undefined) return [...earlier.filter((name) => name !== last), last];
  return names.some((name) => namePattern(segment).test(name)) ? [] : earlier;
}

/** Maps each name in the folder of a shard to its current form, except for segments that do not belong to its log. */
export function namesAfterMigration(folder: string): string[] {
  const names = namesIn(folder);
  const pending = pendingSegments(folder, names);
  const isStray = (name: string) => namePattern(EARLIER_SEGMENT).test(name) && !pending.includes(name);
  return names.map((name) => (isStray(name) ? name : currentName(name)));
}

/** Whether the log in the folder of a shard can only be read after {@link migrateSegments}. */
export function hasEarlierSegments(folder: string): boolean {
  return pendingSegments(folder, namesIn(folder)).length > 0;
}

/** Renames the segments in the folder of a shard. The caller must have locked the data directory. */
export function migrateSegments(folder: string): void {
  for (const name of pendingSegments(folder, namesIn(folder))) rename(folder, name);
}

/**
 * Renames the segments of a shard and the snapshot that they continue, and removes the drafts of killed processes. The
 * caller must have locked the data directory.
 *
 * Only the log can tell that snapshot from a backup with such a name. After a rollback, for example, the folder has a stale
 * snapshot with the current suffix, and the log continues a newer one with the earlier suffix.
 */
export function migrateShard(location: LogLocation): void {
  const { dir } = location;
  migrateSegments(dir);
  for (const name of namesIn(dir))
    if (name !== currentName(name) && isSnapshotDraft(currentName(name)))
      attempt(() => removeLeftover(join(dir, name)));
  const snapshots = earlierSnapshots(dir);
  const base = snapshots.length > 0 ? unlessCorrupt(() => LogFile.read(location, undefined).base) : undefined;
  const continued = snapshots.find(
    ({ entryId }) => entryId.index === base?.index && entryId.term === base.term,
  );
  if (continued !== undefined) rename(dir, basename(continued.path));
}

/**
 * Gives the other snapshots of a damaged shard their current names too, because `holdfast recover` starts from the newest
 * intact one. These are hard links, because such a file may be somebody's backup, and the store deletes its older
 * snapshots. The caller must have locked the data directory.
 *
 * @param isOwn - Whether the contents of the file prove that this shard wrote it.
 */
export async function linkOtherSnapshots(
  folder: string,
  isOwn: (file: SnapshotFile) => Promise<boolean>,
): Promise<void> {
  for (const file of earlierSnapshots(folder)) {
    // Without a link, the file still counts as a copy, and `holdfast recover` stops and names it.
    if (await isOwn(file)) attempt(() => linkSync(file.path, snapshotPath(folder, file.entryId)));
  }
}

/** Returns the files that have the earlier name of a snapshot, unless its current name is taken. */
function earlierSnapshots(folder: string): SnapshotFile[] {
  const names = namesIn(folder);
  return names.flatMap((name) => {
    const current = currentName(name);
    const entryId = names.includes(current) ? undefined : describeSnapshot(folder, current)?.entryId;
    return entryId === undefined ? [] : { path: join(folder, name), entryId };
  });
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
export function migrateIdentity(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  const fields = Object.entries(value).map(([name, field]) => [
    RENAMED_FIELDS.get(name) ?? name,
    migrateIdentity(field),
  ]);
  return Object.fromEntries(fields);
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
    'Then run `holdfast rdb restore dump.rdb --dir NEW_DIR` with this release, or for peers `holdfast recover NEW_DIR --rdb dump.rdb --name a --peers a=HOST:PORT,b=...`';
  const options = 'Add --shards and --limits if the application sets these options';
  throw new HoldfastError('VERSION', `${reason}. ${save}. ${restore}. ${options}`);
}

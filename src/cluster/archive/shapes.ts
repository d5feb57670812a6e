/**
 * Validates the JSON objects of an archive. Their checksums only detect accidents, so the content is untrusted input.
 * `Objects` is the only code that parses them, and it requires one of these shapes.
 */
import {
  boolean,
  count,
  either,
  type Fields,
  listOf,
  number,
  objectOf,
  oneOf,
  optional,
  parseJson as parseJsonText,
  recordOf,
  type Shape,
  shapeOf,
  string,
} from '../../base/json-shape.ts';
import { limits } from '../../base/limits.ts';
import { RESTORED_START } from '../../disk/archive-origin.ts';
import { ENTRY_ID } from '../../disk/entry-id-shape.ts';
import type { Manifest, ShardProgress, Timeline, Writer } from './layout.ts';

/**
 * Nesting limit. Unknown fields from later releases are not validated, and copying a deeply nested value to another
 * thread would overflow the stack.
 */
const DEPTH_MAX = 16;

const between = (min: number, max: number) =>
  shapeOf<number>((value) => typeof value === 'number' && value >= min && value <= max);

/** Ids are restricted because they appear in messages, object names, and commands that are pasted into a shell. */
const ID = shapeOf<string>((value) => typeof value === 'string' && /^[\w-]{1,64}$/.test(value));
/** The upload interval. Bounded because the next cluster waits several intervals for the write lease to expire. */
const INTERVAL = between(0, limits.backupIntervalMsMax);
const TIME = between(0, limits.dateMsMax);

const WRITER: Fields<Writer> = {
  name: string,
  intervalMs: INTERVAL,
  runId: string,
  directoryId: optional(string),
};

/** The last committed entry of a shard, as it appears in manifests and reports. */
export const APPLIED = objectOf<ShardProgress['applied']>({
  index: count,
  term: count,
  termCrc: optional(count),
});

/** The content of `archive-id`. */
export interface ArchiveIdentity {
  readonly format: number;
  readonly id: string;
}

/** The shape of an {@link ArchiveIdentity}. */
export const ARCHIVE_IDENTITY = objectOf<ArchiveIdentity>({ format: count, id: ID });

/** The part of a timeline's record that stands in for a lost `archive-id`. */
export const WITH_IDENTITY = objectOf<{ archive: ArchiveIdentity }>({ archive: ARCHIVE_IDENTITY });

/** The content of a manifest. */
export const MANIFEST = objectOf<Manifest>({
  ...WRITER,
  atMs: TIME,
  renewedAtMs: optional(TIME),
  hasLostProgress: optional(boolean),
  leaderlessMs: count,
  isClosed: boolean,
  shards: listOf(objectOf<ShardProgress>({ applied: APPLIED, archived: ENTRY_ID, due: APPLIED })),
});

export const TIMELINE = objectOf<Timeline>({
  number: count,
  owner: optional(objectOf<NonNullable<Timeline['owner']>>({ ...WRITER, clusterId: ID })),
  formerOwners: optional(listOf(ID)),
  start: either(oneOf('empty', 'snapshots'), RESTORED_START),
  term: optional(count),
  shards: count,
  limits: recordOf(number),
  version: count,
  hashSecret: ID,
  logId: ID,
});

/**
 * Returns the validator for the record `timelines/<stored>`. The backups that its cluster was restored from must have
 * lower numbers, which rules out cycles.
 */
export function timelineShape(stored: number): Shape<Timeline> {
  return (value) => {
    const path = TIMELINE(value);
    if (path !== undefined) return path;
    const { number, shards, start } = value as Timeline;
    if (number !== stored) return '.number';
    if (shards < 1 || shards > limits.shardsMax) return '.shards';
    if (typeof start === 'string') return undefined;
    const hasParents =
      start.points.length === shards && start.points.every(({ timeline }) => timeline < stored);
    return hasParents ? undefined : '.start.points';
  };
}

/** Returns the value in `content`, or why it does not have this shape. The reason never quotes the content. */
export function parseJson<T>(
  content: Buffer,
  shape: Shape<T>,
): { readonly value: T } | { readonly reason: string } {
  const value: unknown = parseJsonText(content.toString());
  if (value === undefined) return { reason: 'it is not valid JSON' };
  if (isDeeperThan(value, DEPTH_MAX)) return { reason: 'it is nested too deeply' };
  const path = shape(value);
  if (path === undefined) return { value: value as T };
  return { reason: path === '' ? 'it has the wrong type' : `its field ${path.slice(1)} is invalid` };
}

function isDeeperThan(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return depth === 0 || Object.values(value).some((inner) => isDeeperThan(inner, depth - 1));
}

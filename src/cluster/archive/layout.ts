/**
 * The objects of an archive and their names. Names encode the links between objects, so a listing is enough to find
 * what a restore needs. Each restore, rewind or takeover starts a new timeline N.
 *
 *     archive-id                                   the format and the random id
 *     timelines/N                                  a Timeline, with the format and the id
 *     timelines/N-NUMBER-TIME                      a copy of it; TIME is when the timeline began
 *     grants/N-CLUSTER                             the operator allows this cluster to begin timeline N
 *     history/N/manifest/NUMBER                    a Manifest
 *     history/N/shard-S/log/END-FROM-TIME-…        the entries after FROM up to END, as one LZ4 block
 *     history/N/shard-S/snapshots/END-TIME-…       a snapshot at END, stored after its parts
 *     history/N/shard-S/parts/ID-NUMBER            8 MiB of the RDB file of a snapshot
 */

import { limits } from '../../base/limits.ts';
import { type RestoredStart, restoredEntryId } from '../../disk/archive-origin.ts';
import type { BootstrapRecord } from '../../disk/identity.ts';
import type { HistoryPoint } from '../../disk/log-history.ts';
import type { EntryId } from '../../raft/types.ts';
import { ARCHIVE_ID, METADATA_BYTES_MAX, type StoredObject } from './storage/storage.ts';

/** The version of this layout. */
export const FORMAT = 1;
/** How many former owners a timeline lists. */
const FORMER_OWNERS_MAX = 100;

/** The target size of a log object, and the size of a snapshot part. */
export const OBJECT_BYTES = 8 * 1024 * 1024;
/** The maximum uncompressed size of a log object. Its last entry may cross {@link OBJECT_BYTES}. */
const LOG_BYTES_MAX = OBJECT_BYTES + limits.frameBytesMax;
/** Limit on the snapshot parts (8 TiB) of one shard in one timeline. It bounds the part names we generate. */
const PARTS_MAX = 2 ** 20;
/** A cluster stores a manifest, its heartbeat and progress report, once per this many upload intervals. */
export const MANIFEST_INTERVALS = 3;

/** The entry id before the first entry of a log. */
export const NO_ENTRY: EntryId = { index: 0, term: 0 };

/** Identifies the process that acquired or renewed the exclusive lease to upload to the archive. */
export interface Writer {
  /** The name of the peer, and its option `backup.intervalMs`. */
  readonly name: string;
  readonly intervalMs: number;
  /**
   * A random id that the process draws at each start. A new cluster puts its cluster id here instead when it revokes
   * the previous uploader's lease.
   */
  readonly runId: string;
  /**
   * Identifies the data directory until the machine reboots or, except on Linux, until the process exits. A copy has a
   * different id. Missing exactly if the process has no `dir`.
   */
  readonly directoryId?: string | undefined;
}

/**
 * Describes one numbered branch of the archive's history, with the settings on which its replay depends. Each restore,
 * rewind or takeover starts a new timeline, as does `holdfast recover`.
 */
export interface Timeline
  extends Pick<BootstrapRecord, 'shards' | 'limits' | 'version' | 'hashSecret' | 'logId'> {
  /** Starts at 1, and increases with each restore, rewind or takeover. New uploads go to the highest number. */
  readonly number: number;
  /**
   * The cluster that uploads this timeline. Absent after `holdfast backups rewind`, so that the next cluster can
   * restore without waiting for a lease to expire.
   */
  readonly owner?: Writer & { readonly clusterId: string };
  /** The ids of the clusters that owned the most recent earlier timelines, oldest first. */
  readonly formerOwners?: readonly string[] | undefined;
  /** The initial state: no keys, existing data that must first be uploaded as snapshots, or a restore point. */
  readonly start: 'empty' | 'snapshots' | RestoredStart;
  /**
   * The cluster's highest Raft term when it began this timeline, if it already had data (`start` is `snapshots`).
   * Nothing else records that term until the cluster stores its first manifest.
   */
  readonly term?: number | undefined;
}

/** A shard's commit and upload progress at the time of a manifest. */
export interface ShardProgress {
  /** The last committed entry. */
  readonly applied: HistoryPoint;
  /** The last entry that was uploaded. */
  readonly archived: EntryId;
  /** The entry that was committed one manifest earlier. Continuing from an older state needs an operator's consent. */
  readonly due: HistoryPoint;
}

/**
 * The heartbeat and progress report of the cluster that uploads to the archive. Manifests are numbered and never
 * overwritten, so only one process can store the next one, which makes them a write lease too (rule B4).
 */
export interface Manifest extends Writer {
  /** The wall-clock time of the process that stored this manifest. */
  readonly atMs: number;
  /**
   * When the previous uploader last renewed its lease. Set only on the copy of that uploader's last manifest that a new
   * cluster stores to revoke the lease.
   */
  readonly renewedAtMs?: number | undefined;
  /**
   * Set if a new cluster revoked the previous uploader's lease, but could not read that uploader's last manifest. An
   * empty `shards` then means "unknown", not "nothing uploaded".
   */
  readonly hasLostProgress?: boolean | undefined;
  /** How long the process that stored this manifest had been without a known leader of shard 0. */
  readonly leaderlessMs: number;
  /**
   * Whether the whole cluster closed cleanly. The next cluster then need not wait for the archive's write lease to
   * expire, unless the closed cluster may only be restarting (`hasStopped` in `one-writer.ts`).
   */
  readonly isClosed: boolean;
  readonly shards: readonly ShardProgress[];
}

/** Identifies one shard's objects within one timeline. */
export interface Place {
  readonly timeline: number;
  readonly shard: number;
}

/** The metadata encoded in a log object's name. */
export interface LogFacts {
  /** `from` is the entry before the object's first entry, and `end` is its last entry. */
  readonly from: EntryId;
  readonly end: EntryId;
  /** The highest wall-clock time in its entries. */
  readonly wallMs: number;
  /** The CRC-32 of its last entry (rule B3). */
  readonly endCrc: number;
  /** The uncompressed size of its entries. `bytes` in a listing is the stored size. */
  readonly sizeBytes: number;
  /** The cluster version at `end`. */
  readonly version: number;
}

/** The metadata encoded in a snapshot's name. */
export interface SnapshotFacts {
  /** The snapshot's last entry, and that entry's wall-clock timestamp. */
  readonly end: EntryId;
  readonly wallMs: number;
  /** The CRC-32 of the snapshot's last entry, or 0 if that entry was already compacted (rule B3). */
  readonly endCrc: number;
  /** Identifies the upload attempt. Random, because two snapshots at the same entry can have different bytes. */
  readonly id: number;
  readonly parts: number;
  /** The size of all parts. */
  readonly sizeBytes: number;
  /** The cluster version at `end`. */
  readonly version: number;
}

/** A stored log object. */
export interface LogObject extends StoredObject, Place, LogFacts {
  readonly kind: 'log';
}

/** A complete snapshot. */
export interface SnapshotObject extends StoredObject, Place, SnapshotFacts {
  readonly kind: 'snapshot';
}

/** Orders entry ids as elections order logs: by term, and then by index. The greater one belongs to the newer history. */
export function compareEntryIds(left: EntryId, right: EntryId): number {
  return left.term - right.term || left.index - right.index;
}

/** Returns the greatest of the entry ids, or {@link NO_ENTRY}. */
export function newestEntryId(...ids: (EntryId | undefined)[]): EntryId {
  return ids.reduce<EntryId>(
    (best, entryId) => (entryId && compareEntryIds(entryId, best) > 0 ? entryId : best),
    NO_ENTRY,
  );
}

/**
 * Returns the entry id that precedes a shard's first log object in this timeline. Undefined if the cluster already had
 * data when its backups began, so that the shard must upload a snapshot first.
 */
export function startOf({ start }: Pick<Timeline, 'start'>, shard: number): EntryId | undefined {
  if (start === 'snapshots') return undefined;
  return start === 'empty' ? NO_ENTRY : restoredEntryId(start, shard);
}

/** Returns the Raft term in which a cluster began this timeline, or 0 if the cluster started empty. */
export function firstTermOf({ start, term = 0 }: Timeline): number {
  return typeof start === 'string' ? term : start.term;
}

/** Returns {@link Timeline.formerOwners} for the timeline after `previous`. */
export function ownersUpTo(previous: Timeline | undefined): string[] {
  const { formerOwners = [], owner } = previous ?? {};
  return formerOwners.concat(owner?.clusterId ?? []).slice(-FORMER_OWNERS_MAX);
}

/** Pads numbers to a fixed width, so that names sort in numeric order. */
const padded = (value: number, digits = 16): string => String(value).padStart(digits, '0');
const entryIdText = ({ term, index }: EntryId): string => `${padded(term)}-${padded(index)}`;
const historyOf = (timeline: number): string => `history/${padded(timeline, 8)}/`;
const shardOf = ({ timeline, shard }: Place): string => `${historyOf(timeline)}shard-${shard}/`;

/** The folders, each with the final `/`. */
export const folders = {
  timelines: 'timelines/',
  probes: 'probes/',
  histories: 'history/',
  history: historyOf,
  manifest: (timeline: number) => `${historyOf(timeline)}manifest/`,
  log: (place: Place) => `${shardOf(place)}log/`,
  snapshots: (place: Place) => `${shardOf(place)}snapshots/`,
  parts: (place: Place) => `${shardOf(place)}parts/`,
} as const;

/** The names of the objects. */
export const names = {
  archive: ARCHIVE_ID,
  timeline: (number: number) => `${folders.timelines}${padded(number, 8)}`,
  timelineCopy: (timeline: number, number: number, beganAtMs: number) =>
    `${folders.timelines}${padded(timeline, 8)}-${padded(number, 8)}-${beganAtMs}`,
  grant: (timeline: number, clusterId: string) => `grants/${padded(timeline, 8)}-${clusterId}`,
  manifest: (timeline: number, number: number) => `${folders.manifest(timeline)}${padded(number)}`,
  /** A name that sorts after everything under `history/N/`, so that a listing can start at the next number. */
  afterHistory: (timeline: number) => `${historyOf(timeline)}~~`,
  /** Sorts just before the log objects that end at `entryId`. */
  beforeLog: (place: Place, entryId: EntryId) => `${folders.log(place)}${entryIdText(entryId)}`,
  log: (place: Place, { from, end, wallMs, endCrc, sizeBytes, version }: LogFacts) =>
    `${folders.log(place)}${entryIdText(end)}-${from.term}-${from.index}-${wallMs}-${endCrc}-${sizeBytes}-${version}`,
  snapshot: (place: Place, { end, wallMs, endCrc, id, parts, sizeBytes, version }: SnapshotFacts) =>
    `${folders.snapshots(place)}${entryIdText(end)}-${wallMs}-${endCrc}-${id}-${parts}-${sizeBytes}-${version}`,
  part: (place: Place, id: number, number: number) => `${folders.parts(place)}${id}-${padded(number, 8)}`,
} as const;

/** Returns the names of the parts of a snapshot. */
export function partsOf(snapshot: SnapshotObject): string[] {
  return Array.from({ length: snapshot.parts }, (_, number) => names.part(snapshot, snapshot.id, number));
}

/** Returns the uncompressed size of a log object, or undefined if `name` is not a valid name for one. */
export function logSizeOf(name: string): number | undefined {
  const [object] = objectsIn([{ name, bytes: 0, storedAtMs: 0 }]);
  return object?.kind === 'log' ? object.sizeBytes : undefined;
}

/** Returns the limit for the stored size of an object, without its checksum. */
export function bytesMaxOf(name: string): number {
  const logBytes = logSizeOf(name);
  // Incompressible data grows by at most this much (`LZ4_COMPRESSBOUND`).
  if (logBytes !== undefined) return logBytes + Math.floor(logBytes / 255) + 16;
  return /^history\/\d+\/shard-\d+\/parts\//.test(name) ? OBJECT_BYTES : METADATA_BYTES_MAX;
}

/** Returns the numbers in the last part of a name, or undefined if it does not consist of `count` safe integers. */
function numbersOf({ name }: StoredObject, count: number): number[] | undefined {
  const fields = name.slice(name.lastIndexOf('/') + 1).split('-');
  const numbers = fields.map((field) => (/^\d+$/.test(field) ? Number(field) : Number.NaN));
  return numbers.length === count && numbers.every(Number.isSafeInteger) ? numbers : undefined;
}

/**
 * Returns the manifests in a listing, each with its number. Accepts only zero-padded names, exactly as {@link names}
 * writes them. A stray `manifest/1` sorts last, and would otherwise be mistaken for the newest.
 */
export function numbered(listing: readonly StoredObject[]): (StoredObject & { readonly number: number })[] {
  return listing
    .filter(({ name }) => /^history\/\d{8}\/manifest\/\d{16}$/.test(name))
    .flatMap((object) => numbersOf(object, 1)?.map((number) => ({ ...object, number })) ?? []);
}

/** What a listing shows of one timeline. */
export interface ListedTimeline {
  readonly number: number;
  /** By the storage's clock. */
  readonly beganAtMs: number;
  /** The objects that contain its record, oldest first. The original, `timelines/N`, has the number 0. */
  readonly records: (StoredObject & { readonly number: number })[];
}

/** Returns the timelines in a listing of `timelines/`, oldest first. */
export function timelinesIn(listing: readonly StoredObject[]): ListedTimeline[] {
  const timelines: ListedTimeline[] = [];
  for (const object of listing) {
    const [, timeline, copy = 0, beganAtMs = object.storedAtMs] =
      /^timelines\/(\d{8})(?:-(\d{8})-(\d{1,15}))?$/.exec(object.name) ?? [];
    if (timeline === undefined) continue;
    const number = Number(timeline);
    if (timelines.at(-1)?.number !== number)
      timelines.push({ number, beganAtMs: Number(beganAtMs), records: [] });
    timelines.at(-1)?.records.push({ ...object, number: Number(copy) });
  }
  return timelines;
}

/** Returns the parts in a listing, each with the id of its snapshot. */
export function partsIn(listing: readonly StoredObject[]): (StoredObject & { readonly id: number })[] {
  return listing.flatMap((object) => {
    const [id] = (/\/parts\/\d+-\d{8}$/.test(object.name) && numbersOf(object, 2)) || [];
    return id === undefined ? [] : { ...object, id };
  });
}

/** Returns the N of each `history/N/…` object in a listing, ignoring snapshot parts and the placeholder manifest 0. */
export function historiesIn(listing: readonly StoredObject[]): number[] {
  const pattern = /^history\/(\d{8})\/(?:manifest\/0*[1-9]|shard-\d+\/(?:log|snapshots)\/\d)/;
  return listing.flatMap(({ name }) => pattern.exec(name)?.slice(1).map(Number) ?? []);
}

/** Returns the log objects of one shard in a listing. */
export function logsIn(listing: readonly StoredObject[], { timeline, shard }: Place): LogObject[] {
  return listing.flatMap((object) => {
    const numbers = numbersOf(object, 8);
    const [
      term = 0,
      index = 0,
      fromTerm = 0,
      fromIndex = 0,
      wallMs = 0,
      endCrc = 0,
      sizeBytes = 0,
      version = 0,
    ] = numbers ?? [];
    // An object without entries would be its own predecessor.
    if (numbers === undefined || fromIndex >= index || wallMs > limits.dateMsMax) return [];
    if (sizeBytes > LOG_BYTES_MAX) return [];
    const from = { term: fromTerm, index: fromIndex };
    const log: LogObject = {
      ...object,
      kind: 'log',
      timeline,
      shard,
      from,
      end: { term, index },
      wallMs,
      endCrc,
      sizeBytes,
      version,
    };
    return names.log(log, log) === object.name ? log : [];
  });
}

/**
 * Returns the snapshots of one shard in a listing. Callers build the names of all their parts, so snapshots beyond
 * {@link PARTS_MAX} are ignored, those with the most parts first.
 */
export function snapshotsIn(listing: readonly StoredObject[], place: Place): SnapshotObject[] {
  const snapshots = listing.flatMap((object) => snapshotOf(object, place) ?? []);
  const accepted = new Set<SnapshotObject>();
  let parts = 0;
  for (const snapshot of snapshots.toSorted((left, right) => left.parts - right.parts)) {
    parts += snapshot.parts;
    if (parts <= PARTS_MAX) accepted.add(snapshot);
  }
  return snapshots.filter((snapshot) => accepted.has(snapshot));
}

function snapshotOf(object: StoredObject, { timeline, shard }: Place): SnapshotObject | undefined {
  const numbers = numbersOf(object, 8);
  const [term = 0, index = 0, wallMs = 0, endCrc = 0, id = 0, parts = 0, sizeBytes = 0, version = 0] =
    numbers ?? [];
  if (numbers === undefined || wallMs > limits.dateMsMax || sizeBytes > parts * OBJECT_BYTES)
    return undefined;
  const facts = { end: { term, index }, wallMs, endCrc, id, parts, sizeBytes, version };
  const snapshot: SnapshotObject = { ...object, ...facts, kind: 'snapshot', timeline, shard };
  return names.snapshot(snapshot, snapshot) === object.name ? snapshot : undefined;
}

/** Returns all log objects and snapshots in a listing, whichever cluster and shard uploaded them. */
export function objectsIn(listing: readonly StoredObject[]): (LogObject | SnapshotObject)[] {
  return listing.flatMap((object) => {
    const [, timeline, shard] = /^history\/(\d{8})\/shard-(\d+)\//.exec(object.name) ?? [];
    const place = { timeline: Number(timeline), shard: Number(shard) };
    return [...logsIn([object], place), ...snapshotsIn([object], place)];
  });
}

/** Stores and reads the objects of one archive, each with a checksum. Log objects are compressed. */
import { crc32 } from 'node:zlib';
import { rethrowBug } from '../../base/bugs.ts';
import { tagged, tagOf } from '../../base/error-tags.ts';
import { HoldfastError } from '../../base/errors.ts';
import type { Shape } from '../../base/json-shape.ts';
import { messageOf } from '../../base/kinds.ts';
import { native } from '../../native/addon.ts';
import { refuseEarlierLayout } from './earlier-layout.ts';
import {
  bytesMaxOf,
  FORMAT,
  folders,
  historiesIn,
  type ListedTimeline,
  logSizeOf,
  type Manifest,
  names,
  type Timeline,
  timelinesIn,
} from './layout.ts';
import { listManifests } from './manifest-listing.ts';
import {
  ARCHIVE_IDENTITY,
  type ArchiveIdentity,
  MANIFEST,
  parseJson,
  timelineShape,
  WITH_IDENTITY,
} from './shapes.ts';
import type { ObjectStorage } from './storage/storage.ts';

/** Each object ends with a line of eight hexadecimal digits, so that the small ones remain readable text. */
export const CHECKSUM_BYTES = 10;

/** How many copies of a record are tried. A timeline has three at most, but a forged archive can list millions. */
const COPIES_MAX = 4;

/** A manifest as read from the archive, with its sequence number and the storage's timestamp. */
export interface StoredManifest extends Manifest {
  readonly number: number;
  readonly storedAtMs: number;
}

/** Returns the error for an archive that cannot be used until an operator acts. */
export function archiveError(message: string): HoldfastError {
  return new HoldfastError('ARCHIVE', message);
}

/** Returns the error for an object that is known to be missing or invalid, as opposed to unreadable. */
export function archiveDamage(message: string): HoldfastError {
  return tagged('damaged', archiveError(message));
}

/** B10: whether an error is an {@link archiveDamage}. Nothing else may lead to a repair, a fallback or advice to give up data. */
export function isDamage(error: unknown): boolean {
  return tagOf(error) === 'damaged';
}

/**
 * Appends `remedy` to an {@link archiveDamage}, and returns any other error unchanged. Remedies give up data, which would
 * be wrong if the storage has merely denied access to an intact object.
 */
export function withRemedy(error: unknown, remedy: string): unknown {
  if (!isDamage(error)) return error;
  return Object.assign(archiveDamage(`${messageOf(error)}. ${remedy}`), { problem: problemOf(error) });
}

/** Returns the message of an error without what {@link withRemedy} has appended on this thread. */
export function problemOf(error: unknown): string {
  return (error as { problem?: string }).problem ?? messageOf(error);
}

/** For `catch`: turns the error for a damaged object into undefined. */
export function unlessDamaged(error: unknown): undefined {
  if (!isDamage(error)) throw error;
}

/** The remedy for an object that a restore needs, and that is missing or damaged. */
export const PUT_BACK_OR_REWIND =
  'Put the files back, or accept the loss with `holdfast backups rewind --latest`';

/**
 * Returns the error for when the newest timeline's metadata record is damaged or lost. Suggests `rewind` only if there
 * is an earlier timeline to go back to.
 */
export function timelineError(error: unknown, hasEarlier: boolean): unknown {
  return withRemedy(
    error,
    hasEarlier ? PUT_BACK_OR_REWIND : 'Put it back, or keep this archive and use an empty archive elsewhere',
  );
}

/** Returns the first intact one of several copies. If there is none, rejects if one is damaged. */
async function firstIntact<T>(reads: readonly (() => Promise<T | undefined>)[]): Promise<T | undefined> {
  let damage: unknown;
  for (const read of reads) {
    const value = await read().catch((error) => {
      damage ??= error;
      return unlessDamaged(error);
    });
    if (value !== undefined) return value;
  }
  if (damage !== undefined) throw damage;
  return undefined;
}

/** The objects of the archive with the id `id`. */
export class Objects {
  readonly storage: ObjectStorage;
  /** The location of the archive, for errors. */
  readonly location: string;
  readonly id: string;

  constructor(storage: ObjectStorage, location: string, id: string) {
    this.storage = storage;
    this.location = location;
    this.id = id;
  }

  /** The checksum also covers the archive id and the name, to detect renamed objects and those of other archives. */
  #checksum(name: string, content: Uint8Array): Buffer {
    const sum = crc32(content, crc32(`${this.id}/${name}`));
    return Buffer.from(`\n${sum.toString(16).padStart(8, '0')}\n`);
  }

  /** Stores an object. Resolves to false if the name already exists with different content. */
  async put(name: string, content: Uint8Array): Promise<boolean> {
    const logBytes = logSizeOf(name);
    // Reject a size that a restore would refuse, so that the failure shows at upload time.
    if (logBytes === undefined ? content.length > bytesMaxOf(name) : content.length !== logBytes)
      throw archiveError(
        `${this.location}/${name} would have ${content.length} bytes, which a restore would refuse`,
      );
    if (logBytes === undefined) return this.#putStored(name, content);
    if (await this.#putStored(name, native.lz4Compress(content))) return true;
    // A peer on another platform or release may have compressed the same entries to different bytes.
    return (await this.find(name).catch(unlessDamaged))?.equals(content) ?? false;
  }

  #putStored(name: string, stored: Uint8Array): Promise<boolean> {
    return this.storage.put(name, Buffer.concat([stored, this.#checksum(name, stored)]));
  }

  /** Resolves to the uncompressed content, or undefined if the object does not exist. Rejects with `ARCHIVE` if it is damaged. */
  async find(name: string): Promise<Buffer | undefined> {
    const stored = await this.#findStored(name);
    const logBytes = logSizeOf(name);
    if (stored === undefined || logBytes === undefined) return stored;
    const content = native.lz4Decompress(stored, logBytes);
    if (content !== null) return content;
    throw archiveDamage(`${this.location}/${name} is damaged: it does not decompress to ${logBytes} bytes`);
  }

  async #findStored(name: string): Promise<Buffer | undefined> {
    const bytes = await this.storage.get(name, bytesMaxOf(name) + CHECKSUM_BYTES);
    if (bytes === undefined) return undefined;
    const content = bytes.subarray(0, Math.max(0, bytes.length - CHECKSUM_BYTES));
    if (this.#checksum(name, content).equals(bytes.subarray(content.length))) return content;
    throw archiveDamage(`${this.location}/${name} is damaged, or belongs to another archive`);
  }

  /** Rejects with `ARCHIVE` if the object is missing or damaged. */
  async get(name: string): Promise<Buffer> {
    const content = await this.find(name);
    if (content === undefined) throw archiveDamage(`${this.location}/${name} is missing`);
    return content;
  }

  putJson(name: string, value: unknown): Promise<boolean> {
    return this.put(name, Buffer.from(JSON.stringify(value)));
  }

  /** Like {@link find}. An object that does not have this shape counts as damaged. */
  async findJson<T>(name: string, shape: Shape<T>): Promise<T | undefined> {
    const content = await this.find(name);
    if (content === undefined) return undefined;
    const parsed = parseJson(content, shape);
    if ('value' in parsed) return parsed.value;
    throw archiveDamage(`${this.location}/${name} is damaged: ${parsed.reason}`);
  }

  /** B11: reads `archive-id`, or else its copy in a timeline. Call it on objects with an empty id. */
  findIdentity(): Promise<ArchiveIdentity | undefined> {
    const read = async (name: string) => {
      const bytes = await this.storage.get(name);
      const parsed = bytes && parseJson(bytes.subarray(0, -CHECKSUM_BYTES), WITH_IDENTITY);
      // The checksum covers the id, so it can only be verified with the id that the record claims.
      const id = parsed && 'value' in parsed ? parsed.value.archive.id : '';
      return (await new Objects(this.storage, this.location, id).findJson(name, WITH_IDENTITY))?.archive;
    };
    return firstIntact([
      () => this.findJson(names.archive, ARCHIVE_IDENTITY),
      () => this.#readAnyRecord(read),
    ]);
  }

  /** Lists the timelines, oldest first. */
  async timelines(): Promise<ListedTimeline[]> {
    return timelinesIn(await this.storage.list(folders.timelines));
  }

  /** B11: reads `timelines/N`, or else a copy. Resolves to undefined if all are missing; rejects if all are damaged. */
  async findTimeline(number: number): Promise<Timeline | undefined> {
    const read = (name: string) => this.findJson(name, timelineShape(number));
    try {
      return await firstIntact([() => read(names.timeline(number)), () => this.#readAnyRecord(read, number)]);
    } catch (error) {
      // The record of a development build has other fields.
      if (isDamage(error)) refuseEarlierLayout(await this.storage.list(folders.history(number)));
      throw error;
    }
  }

  /** Reads the newest intact record of the timeline `number`, or of any timeline. */
  async #readAnyRecord<T>(
    read: (name: string) => Promise<T | undefined>,
    number?: number,
  ): Promise<T | undefined> {
    const timelines = (await this.timelines()).filter((one) => number === undefined || one.number === number);
    const listed = timelines.flatMap(({ records }) => records.map(({ name }) => name)).reverse();
    const value = await firstIntact(listed.slice(0, COPIES_MAX).map((name) => () => read(name)));
    if (value === undefined && listed[0] !== undefined) throw this.#replaced(listed[0]);
    return value;
  }

  /** Returns the error for an object that the writer has replaced since it was listed. `IO` marks that as retryable. */
  #replaced(name: string): HoldfastError {
    return new HoldfastError('IO', `${this.location}/${name} was just replaced`);
  }

  /** Like {@link findTimeline}, but a missing timeline counts as damage. */
  async timeline(number: number): Promise<Timeline> {
    const timeline = await this.findTimeline(number);
    if (timeline === undefined) throw archiveDamage(`${this.location}/${names.timeline(number)} is missing`);
    return timeline;
  }

  /** Returns the newest timeline's metadata and when it was stored, or undefined if the archive is empty. */
  async newestTimeline(): Promise<{ readonly timeline: Timeline; readonly storedAtMs: number } | undefined> {
    const all = await this.timelines();
    const newest = all.at(-1);
    if (newest === undefined) return undefined;
    const timeline = await this.timeline(newest.number).catch((error) => {
      rethrowBug(error);
      throw timelineError(error, all.length > 1);
    });
    return { timeline, storedAtMs: newest.beganAtMs };
  }

  /**
   * Returns the highest N above `present` that has backups in `history/N/` but no metadata record `timelines/N`, if
   * any. Either the record was lost, or the archive was emptied and a cluster kept uploading briefly before it noticed.
   */
  async lostTimeline(present: number): Promise<number | undefined> {
    const last = historiesIn(await this.storage.list(folders.histories, names.afterHistory(present))).at(-1);
    if (last === undefined) return undefined;
    // Backup objects without a `timelines/N` record may belong to a cluster that started after the caller's read. A
    // cluster stores that record before any upload, so list the records again: if there is no new one, it really is
    // lost.
    const begun = (await this.timelines()).at(-1)?.number ?? 0;
    return begun > present ? undefined : last;
  }

  /** Returns the error for timeline `number`, whose objects exist but whose `timelines/N` record is missing. */
  lostTimelineError(number: number, present: number): unknown {
    const text = `${this.location}/${names.timeline(number)} is missing, although the backups that it describes exist`;
    return timelineError(archiveDamage(text), present > 0);
  }

  /**
   * Creates a new timeline. Resolves to false if the number is taken. An empty manifest 0 is stored first, so that a
   * timeline with no manifest at all is known to have lost objects, while one with only manifest 0 is merely new (rule
   * B6).
   */
  async putTimeline(timeline: Timeline): Promise<boolean> {
    await this.put(names.manifest(timeline.number, 0), new Uint8Array());
    const record = { ...timeline, archive: { format: FORMAT, id: this.id } };
    if (!(await this.putJson(names.timeline(timeline.number), record))) return false;
    // The timeline exists now, so the caller must not see a failure. The writer's upkeep retries the copy.
    await this.renewTimeline(timeline.number, 0).catch(rethrowBug);
    return true;
  }

  /**
   * B11: stores a copy of a timeline's record, unless two intact ones were stored at `sinceMs` or later. Then deletes
   * the surplus copies. The original stays, because its name keeps other clusters from claiming the number.
   */
  async renewTimeline(timeline: number, sinceMs: number): Promise<void> {
    const { beganAtMs = 0, records = [] } =
      (await this.timelines()).find(({ number }) => number === timeline) ?? {};
    const intact = [];
    for (const record of records.slice(-COPIES_MAX)) {
      const content = await this.find(record.name).catch(unlessDamaged);
      if (content !== undefined) intact.push({ ...record, content });
    }
    const kept = intact.at(-1);
    if (kept === undefined || intact.filter(({ storedAtMs }) => storedAtMs >= sinceMs).length >= 2) return;
    await this.put(names.timelineCopy(timeline, (records.at(-1)?.number ?? 0) + 1, beganAtMs), kept.content);
    const surplus = records.filter(({ number }) => number !== 0 && number !== kept.number);
    if (surplus.length > 0) await this.storage.delete(surplus.map(({ name }) => name));
  }

  /** Like {@link newestManifest}, but resolves to the error if the manifest is lost or damaged. */
  async manifestOrDamage(
    timeline: number,
  ): Promise<{ readonly manifest?: StoredManifest | undefined; readonly damage?: unknown }> {
    const read = () => this.newestManifest(timeline);
    try {
      // Retry once: a running cluster replaces its manifest periodically, which can happen between our listing and our
      // download, but not twice in a row.
      return {
        manifest: await read().catch((error) => {
          rethrowBug(error);
          return read();
        }),
      };
    } catch (damage) {
      return unlessDamaged(damage) ?? { damage };
    }
  }

  /**
   * Reads the latest manifest in a timeline. Resolves to undefined if no cluster has stored one there yet. Rejects with
   * `ARCHIVE` if it is lost or damaged.
   */
  async newestManifest(timeline: number): Promise<StoredManifest | undefined> {
    const folder = folders.manifest(timeline);
    // List twice if needed: a directory listing is not atomic, and can miss both a manifest and its replacement.
    const last = async () => (await listManifests(this, timeline)).at(-1);
    const newest = (await last()) ?? (await last());
    if (newest === undefined)
      throw withRemedy(
        archiveDamage(
          `${this.location}/${folder} is missing, so the backups of timeline ${timeline} may be incomplete`,
        ),
        PUT_BACK_OR_REWIND,
      );
    if (newest.number === 0) return undefined;
    const manifest = await this.findJson(newest.name, MANIFEST).catch((error) => {
      throw withRemedy(error, PUT_BACK_OR_REWIND);
    });
    if (manifest === undefined) throw this.#replaced(newest.name);
    return { ...manifest, number: newest.number, storedAtMs: newest.storedAtMs };
  }
}

/** Stores and reads the objects of one archive, each with a checksum. Log objects are compressed. */
import { crc32 } from 'node:zlib';
import { tagged, tagOf } from '../../base/error-tags.js';
import { HoldfastError } from '../../base/errors.js';
import type { Shape } from '../../base/json-shape.js';
import { codeOf, messageOf } from '../../base/kinds.js';
import { native } from '../../native/addon.js';
import {
  bytesMaxOf,
  folders,
  logSizeOf,
  type Manifest,
  names,
  numbered,
  type Timeline,
  timelinesIn,
} from './layout.js';
import { MANIFEST, parseJson, timelineShape } from './shapes.js';
import type { ObjectStorage } from './storage/storage.js';

/** Each object ends with a line of eight hexadecimal digits, so that the small ones remain readable text. */
export const CHECKSUM_BYTES = 10;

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

/**
 * Appends `remedy` to an {@link archiveDamage}, and returns any other error unchanged. Remedies give up data, which would
 * be wrong if the storage has merely denied access to an intact object.
 */
export function withRemedy(error: unknown, remedy: string): unknown {
  if (tagOf(error) !== 'damaged') return error;
  return Object.assign(archiveDamage(`${messageOf(error)}. ${remedy}`), { problem: problemOf(error) });
}

/** Returns the message of an error without what {@link withRemedy} has appended on this thread. */
export function problemOf(error: unknown): string {
  return (error as { problem?: string }).problem ?? messageOf(error);
}

/** For `catch`: turns the error for a damaged object into undefined. */
export function unlessDamaged(error: unknown): undefined {
  if (codeOf(error) !== 'ARCHIVE') throw error;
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

  /** Reads the metadata record of timeline `number`. Rejects with `ARCHIVE` if it is missing or damaged. */
  async timeline(number: number): Promise<Timeline> {
    const timeline = await this.findJson(names.timeline(number), timelineShape(number));
    if (timeline === undefined) throw archiveDamage(`${this.location}/${names.timeline(number)} is missing`);
    return timeline;
  }

  /** Returns the newest timeline's metadata and when it was stored, or undefined if the archive is empty. */
  async newestTimeline(): Promise<{ readonly timeline: Timeline; readonly storedAtMs: number } | undefined> {
    const all = numbered(await this.storage.list(folders.timelines));
    const newest = all.at(-1);
    if (newest === undefined) return undefined;
    const timeline = await this.timeline(newest.number).catch((error) => {
      throw timelineError(error, all.length > 1);
    });
    return { timeline, storedAtMs: newest.storedAtMs };
  }

  /**
   * Returns the highest N above `present` that has backups in `history/N/` but no metadata record `timelines/N`, if
   * any. Either the record was lost, or the archive was emptied and a cluster kept uploading briefly before it noticed.
   */
  async lostTimeline(present: number): Promise<number | undefined> {
    const last = timelinesIn(await this.storage.list(folders.histories, names.afterHistory(present))).at(-1);
    if (last === undefined) return undefined;
    // Backup objects without a `timelines/N` record may belong to a cluster that started after the caller's read. A
    // cluster stores that record before any upload, so list the records again: if there is no new one, it really is
    // lost.
    const begun = numbered(await this.storage.list(folders.timelines)).at(-1)?.number ?? 0;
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
    return this.putJson(names.timeline(timeline.number), timeline);
  }

  /**
   * Reads the latest manifest in a timeline. Resolves to undefined if no cluster has stored one there yet. Rejects with
   * `ARCHIVE` if it is lost or damaged.
   */
  async newestManifest(timeline: number): Promise<StoredManifest | undefined> {
    const folder = folders.manifest(timeline);
    // List twice if needed: a directory listing is not atomic, and can miss both a manifest and its replacement.
    const last = async () => numbered(await this.storage.list(folder)).at(-1);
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
    // The uploading cluster has replaced this manifest with a newer one since the listing. `IO` marks that as
    // retryable.
    if (manifest === undefined)
      throw new HoldfastError('IO', `${this.location}/${newest.name} was just replaced`);
    return { ...manifest, number: newest.number, storedAtMs: newest.storedAtMs };
  }
}

/** Encodes and stores one shard's snapshots: their AUX fields, and their files in the data directory. */
import { dirname } from 'node:path';
import { HoldfastError } from '../../base/errors.ts';
import { boolean, number, objectOf, type Shape } from '../../base/json-shape.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { retryDuringShortage } from '../../base/shortage.ts';
import { damaged, freeBytesOf } from '../../disk/durable-file.ts';
import { SnapshotFiles, stampAsIntact } from '../../disk/snapshot-files.ts';
import type { NativeRdbSnapshot } from '../../native/addon.ts';
import { inspect } from '../../native/inspection.ts';
import { CONFIGURATION } from '../../net/configuration-shapes.ts';
import type { Configuration } from '../../raft/configuration.ts';
import type { EntryId } from '../../raft/types.ts';
import { takeSnapshot, type Watched } from '../../rdb/index.ts';
import type { SnapshotIo } from '../shard/platform.ts';
import type { MachineState } from '../shard/state-machine.ts';
import { DROPPED_FIELD, MEMBERS_FIELD, parseField, TERM_STARTS, TERMS_FIELD } from '../snapshot-fields.ts';
import type { TakenSnapshot } from './shared-stream.ts';

/** Callers retry every few milliseconds, so these attempts outlast a read-only script with the default limits. */
const REFUSALS_MAX = 5_000;

/** Identifies a snapshot's cluster and shard in its AUX fields, so that foreign snapshots are rejected. */
export interface SnapshotOwner {
  readonly clusterId: string;
  readonly shard: number;
}

/** The content of a snapshot besides the keys. */
export interface SnapshotState extends MachineState {
  /** The members at the snapshot's index. */
  readonly configuration: Configuration;
  /** Set if this process has dropped the shard: the snapshot has no keys, and only marks the log's start (H7). */
  readonly isDropped?: boolean;
}

const SESSIONS = 'holdfast-sessions';
/** All fields of this release. A snapshot with another `holdfast-` field has state that would be lost (rule V3). */
const FIELDS: ReadonlySet<string> = new Set([
  'holdfast-exact',
  'holdfast-upstream',
  'holdfast-version',
  'holdfast-cluster',
  'holdfast-shard',
  'holdfast-index',
  'holdfast-term',
  TERMS_FIELD,
  'holdfast-clock',
  MEMBERS_FIELD,
  DROPPED_FIELD,
  SESSIONS,
]);
/** Sessions are split into fields of this size, because large cached replies could exceed the string size limit. */
const SESSIONS_FIELD_BYTES = 16 * 1024 * 1024;

export const GROUP_TIME = objectOf<MachineState['time']>({
  groupMs: number,
  wallMs: number,
  trustedMs: number,
  addedMs: number,
  outagePending: boolean,
});

/** The snapshots of one shard. Without a directory, they have no files, and exist only as streams. */
export class SnapshotStore {
  readonly #owner: SnapshotOwner;
  readonly #dir: string | undefined;
  /** Undefined without a directory. */
  readonly files?: SnapshotFiles | undefined;
  readonly io: SnapshotIo;
  /** How often locked keys have prevented a snapshot since the last one was taken. */
  #refusals = 0;

  /** @param dir - The directory of the shard, or undefined for a peer without one. */
  constructor(owner: SnapshotOwner, dir: string | undefined, io: SnapshotIo) {
    this.#owner = owner;
    this.io = io;
    this.#dir = dir;
    this.files = dir === undefined ? undefined : SnapshotFiles.open(dir);
  }

  /** Whether snapshots survive a restart. */
  get isDurable(): boolean {
    return this.files !== undefined;
  }

  get #durableFiles(): SnapshotFiles {
    if (this.files === undefined) throw new TypeError('a peer without a directory has no snapshot files');
    return this.files;
  }

  /** Returns the free space for snapshot files. Without a directory, there is no limit. */
  freeBytes(): number {
    return this.#dir === undefined ? Number.POSITIVE_INFINITY : freeBytesOf(this.#dir);
  }

  /** Returns the path of the snapshot at `entryId`, or undefined. */
  pathOf(entryId: EntryId): string | undefined {
    return this.files
      ?.list()
      .find((file) => file.entryId.index === entryId.index && file.entryId.term === entryId.term)?.path;
  }

  /** Returns a path for a snapshot that is being received. */
  draftPath(entryId: EntryId): string {
    return this.#durableFiles.draftPath(entryId);
  }

  /**
   * Writes and publishes a snapshot. Returns its entry id and path.
   *
   * @param describe - Returns the entry id and state of the keyspace when the snapshot is taken. Called again if
   * it returns undefined.
   */
  async save(
    keyspace: number,
    describe: () => { entryId: EntryId; state: SnapshotState } | undefined,
    signal: AbortSignal,
    onProgress: Watched['onProgress'] = () => {},
  ): Promise<{ entryId: EntryId; path: string; memoryBytes: number }> {
    let saved: { entryId: EntryId; draft: string; memoryBytes: number } | undefined;
    const take = () => {
      const described = describe();
      if (described === undefined) return undefined;
      const { entryId, state } = described;
      const draft = this.draftPath(entryId);
      const snapshot = this.#take(keyspace, entryId, state);
      if (snapshot === undefined) return undefined;
      saved = { entryId, draft, memoryBytes: snapshot.memoryBytes };
      return { snapshot, path: draft, isEssential: true };
    };
    try {
      await this.io.save([keyspace], take, { signal, onProgress });
    } catch (error) {
      if (saved !== undefined) await this.remove(saved.draft);
      throw error;
    }
    if (saved === undefined) throw new TypeError('the snapshot was saved but never taken');
    const { entryId, draft, memoryBytes } = saved;
    return { entryId, path: await this.publish(draft, entryId), memoryBytes };
  }

  /** Takes a snapshot that is encoded while it is read. Returns undefined during another snapshot or a slow read. */
  stream(keyspace: number, entryId: EntryId, state: SnapshotState): TakenSnapshot | undefined {
    const snapshot = this.#take(keyspace, entryId, state);
    if (snapshot === undefined) return undefined;
    return { entryId, sizeBytes: Math.max(1, snapshot.memoryBytes), stream: this.io.saveStream(snapshot) };
  }

  #take(keyspace: number, entryId: EntryId, state: SnapshotState): NativeRdbSnapshot | undefined {
    const options = { aux: this.#aux(entryId, state), exact: true };
    const snapshot = this.unlessLocked(() => takeSnapshot([keyspace], options));
    if (snapshot !== undefined || this.io.isSaving(keyspace)) this.#refusals = 0;
    return snapshot;
  }

  /**
   * Runs a step of taking a snapshot, or returns undefined if a slow read has locked keys, because waiting would stop the
   * heartbeats (rule G4). Back-to-back slow reads must not prevent compaction forever, so it waits after
   * `REFUSALS_MAX` refusals, even though that can cause an election.
   */
  unlessLocked<R>(step: () => R): R | undefined {
    const result = this.#refusals < REFUSALS_MAX ? inspect(step) : step();
    if (result === undefined) this.#refusals++;
    return result;
  }

  #aux(entryId: EntryId, state: SnapshotState): [string, string][] {
    const { clusterId, shard } = this.#owner;
    return [
      // The version comes first, so that a release that does not support it stops before reading any key (rule V3).
      ['holdfast-version', `${state.version}/${state.version}`],
      ['holdfast-cluster', clusterId],
      ['holdfast-shard', String(shard)],
      ['holdfast-index', String(entryId.index)],
      ['holdfast-term', String(entryId.term)],
      [TERMS_FIELD, JSON.stringify(state.terms)],
      ['holdfast-clock', JSON.stringify(state.time)],
      [MEMBERS_FIELD, JSON.stringify(state.configuration)],
      ...(state.isDropped ? [[DROPPED_FIELD, '1'] as [string, string]] : []),
      ...sessionFields(state.sessions),
    ];
  }

  /** Loads the snapshot that a log refers to. */
  async loadAt(entryId: EntryId, keyspace: number, watched?: Watched): Promise<SnapshotState> {
    const path = this.pathOf(entryId);
    if (path !== undefined) {
      return this.load(path, keyspace, entryId, undefined, watched).catch((error: unknown) => {
        throw codeOf(error) === 'CORRUPT' ? damaged(messageOf(error)) : error;
      });
    }
    const text = `${this.#dir}: the snapshot at entry ${entryId.index} of term ${entryId.term} is missing`;
    throw damaged(`${text}, and the log starts after it`);
  }

  /**
   * Replaces the content of the keyspace by a snapshot. A damaged file changes nothing. Rejects with `VERSION` if
   * this release does not support the snapshot.
   *
   * @param onReplaced - Called when the keys are replaced. The fields of the file are checked only after that.
   */
  async load(
    path: string,
    keyspace: number,
    entryId: EntryId,
    onReplaced = (): void => {},
    watched?: Watched,
  ): Promise<SnapshotState> {
    const { aux } = await this.io.load(path, keyspace, watched);
    onReplaced();
    return this.stateOf(path, aux, entryId);
  }

  /**
   * Validates the AUX fields of the snapshot at `entryId` and parses its state. `source` names the snapshot in errors.
   */
  stateOf(source: string, aux: readonly (readonly [string, string])[], entryId: EntryId): SnapshotState {
    const fields = new Map<string, string>(aux);
    const unknown = aux.find(([name]) => name.startsWith('holdfast-') && !FIELDS.has(name));
    if (unknown !== undefined) {
      const text = `${source} has the unknown field ${unknown[0]}; start this peer with the release that wrote it`;
      throw new HoldfastError('VERSION', text);
    }
    const { clusterId, shard } = this.#owner;
    const owner = {
      'holdfast-cluster': clusterId,
      'holdfast-shard': `${shard}`,
      'holdfast-index': `${entryId.index}`,
    };
    for (const [name, value] of Object.entries(owner)) {
      if (fields.get(name) === value) continue;
      throw new HoldfastError(
        'CORRUPT',
        `${source}: ${name} is ${fields.get(name) ?? 'missing'}, not ${value}`,
      );
    }
    const version = Number.parseInt(fields.get('holdfast-version') ?? '', 10);
    if (Number.isNaN(version)) throw new HoldfastError('CORRUPT', `${source}: holdfast-version is missing`);
    const json = <T>(name: string, shape: Shape<T>, fallback = '') =>
      parseField(source, name, fields.get(name) ?? fallback, shape);
    const sessions = aux.filter(([name]) => name === SESSIONS).map(([, text]) => Buffer.from(text, 'base64'));
    return {
      version,
      time: json('holdfast-clock', GROUP_TIME),
      terms: json(TERMS_FIELD, TERM_STARTS, '[]'),
      configuration: json(MEMBERS_FIELD, CONFIGURATION),
      sessions: Buffer.concat(sessions),
      ...(fields.has(DROPPED_FIELD) && { isDropped: true }),
    };
  }

  /**
   * Renames a synced temporary file to its final name, and returns that path.
   *
   * @param wait - Called when a resource is exhausted. Waits, then resolves to whether to retry. Default: no retry.
   */
  async publish(draft: string, entryId: EntryId, wait = async () => false): Promise<string> {
    const files = this.#durableFiles;
    const path = files.path(entryId);
    const rename = async () => {
      files.checkDirectory();
      await this.io.rename(draft, path);
    };
    stampAsIntact(draft);
    await retryDuringShortage(rename, wait);
    await retryDuringShortage(() => this.io.syncDirectory(dirname(path)), wait);
    return path;
  }

  /** Removes all snapshots except the one at `entryId`, which has just been written or loaded. */
  async keepOnly(entryId: EntryId): Promise<void> {
    this.files?.checkDirectory();
    this.files?.markIntact(entryId);
    const kept = this.pathOf(entryId);
    for (const { path } of this.files?.list() ?? []) if (path !== kept) await this.io.remove(path);
  }

  /** Removes a temporary snapshot file. */
  remove(path: string): Promise<void> {
    return this.io.remove(path);
  }
}

function sessionFields(sessions: Buffer): [string, string][] {
  const fields: [string, string][] = [];
  for (let from = 0; from < sessions.length; from += SESSIONS_FIELD_BYTES) {
    fields.push([SESSIONS, sessions.toString('base64', from, from + SESSIONS_FIELD_BYTES)]);
  }
  return fields;
}

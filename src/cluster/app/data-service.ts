/**
 * Serves clients that restore and back up, on the application's thread. Keys are written like all others:
 * through the log of their shard. A backup is sent from a temporary file of this peer.
 */
import { randomUUID } from 'node:crypto';
import { type FileHandle, open, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { shardOfSlot } from '../../engine/router.js';
import { HoldfastError, isProtocolError, protocolError } from '../../errors.js';
import { messageOf } from '../../kinds.js';
import { limits } from '../../limits.js';
import { ByteReader } from '../../log/byte-cursor.js';
import { native } from '../../native/addon.js';
import { encodeFrame, FrameKind, noShard } from '../../net/codec/frame.js';
import { decodeJson, encodeJson } from '../../net/codec/json-body.js';
import {
  argvOfKey,
  combined,
  decodeRestoreBatch,
  encodeRestoreReply,
  isConflict,
  type RestoreKey,
  RestoreOutcome,
  type RestoreRefusal,
} from '../../net/codec/restore-codec.js';
import type { BackupRequest } from '../../net/data-client.js';
import type { DataClientId } from '../../net/data-server.js';
import { performance } from '../../timers.js';
import { asBuffer } from '../entry-payload.js';
import type { Failure, FromData, ToData } from '../protocol.js';
import { decodeText, type ShardClient } from './client.js';

/** Writes all shards as one RDB file, with the state at a single point in time. */
export type Snapshot = (
  path: string,
  options: {
    readonly version?: number;
    readonly onProgress: (part: number) => void;
    readonly signal: AbortSignal;
  },
) => Promise<{ readonly keys: number; readonly bytes: number }>;

/** Dependencies of a {@link DataService}. */
export interface DataServiceDeps {
  readonly clients: readonly ShardClient[];
  /** The directory for the temporary files of backups. */
  readonly temporary: string;
  readonly snapshot: Snapshot;
  /** Returns the greatest possible age of this peer's data in milliseconds, or Infinity if it has not caught up. */
  readonly staleness: () => number;
  /** Sends a message to the thread with the sockets. */
  post(message: ToData): void;
}

const BACKUP = 'holdfast-backup-';

/** Returns a new path that {@link removeLeftBackups} recognizes. */
export function temporaryBackupPath(dir: string): string {
  return join(dir, `${BACKUP}${randomUUID()}.rdb`);
}

/** Removes the temporary files of backups that an earlier process has left. */
export function removeLeftBackups(dir: string): Promise<void> {
  return removeLeftFiles(dir, (name) => name.startsWith(BACKUP));
}

/** Removes the temporary files that an earlier process has left. Newer files belong to this process. */
export async function removeLeftFiles(dir: string, isTemporary: (name: string) => boolean): Promise<void> {
  for (const name of await readdir(dir)) {
    const path = join(dir, name);
    if (isTemporary(name) && (await stat(path)).mtimeMs < performance.timeOrigin)
      await rm(path, { force: true });
  }
}

/** Handles the requests of all these clients. */
export class DataService {
  readonly #deps: DataServiceDeps;
  /** Backups in progress, by client. Only one can run at a time. */
  readonly #backups = new Map<DataClientId, Backup>();

  constructor(deps: DataServiceDeps) {
    this.#deps = deps;
  }

  /** Handles an event of a client. */
  receive(message: FromData): void {
    const { client } = message;
    if (message.event === 'closed') this.#backups.get(client)?.cancel();
    if (message.event !== 'frame') return;
    try {
      this.#frame(client, message.kind, asBuffer(message.body));
    } catch (error) {
      if (!isProtocolError(error)) throw error;
      const frame = encodeJson(FrameKind.bye, { code: error.code, message: error.message });
      this.#deps.post({ type: 'data', client, frame, answers: undefined, last: true });
    }
  }

  /** Cancels all backups. Resolves when their files are removed. */
  async close(): Promise<void> {
    const backups = [...this.#backups.values()];
    for (const backup of backups) backup.cancel();
    await Promise.all(backups.map(({ done }) => done));
  }

  #frame(client: DataClientId, kind: FrameKind, body: Buffer): void {
    if (kind === FrameKind.restore) void this.#restore(client, body);
    else if (kind === FrameKind.backup) this.#backup(client, body);
    else this.#backups.get(client)?.credit(new ByteReader(body).u32());
  }

  #restore(client: DataClientId, body: Buffer): Promise<void> {
    const { number, replace, keys } = decodeRestoreBatch(body);
    const refusals: RestoreRefusal[] = [];
    const each = keys.map(async (key, at) => {
      const { outcome, code, message } = await this.#request(key, replace);
      if (outcome !== RestoreOutcome.restored && outcome !== RestoreOutcome.exists)
        refusals.push({ at, code, message });
      return outcome;
    });
    return Promise.all(each).then((outcomes) => {
      const frame = encodeRestoreReply({ number, outcomes, refusals });
      this.#deps.post({ type: 'data', client, frame, answers: number, last: false });
    });
  }

  async #request(key: RestoreKey, replace: boolean): Promise<KeyResult> {
    const { clients } = this.#deps;
    const shard = shardOfSlot(native.slotOf(key.key), clients.length);
    const results = (key.isLibrary ? clients : clients.slice(shard, shard + 1)).map(async (client) => {
      try {
        await client.request(argvOfKey(key, replace), decodeText);
        return RESTORED;
      } catch (error) {
        return outcomeOf(error);
      }
    });
    return combined(await Promise.all(results));
  }

  #backup(client: DataClientId, body: Buffer): void {
    const send = (frame: Buffer): void =>
      this.#deps.post({ type: 'data', client, frame, answers: undefined, last: false });
    if (this.#backups.size > 0) {
      const failed = { code: 'BUSY', message: 'this peer is already sending a backup' };
      send(encodeJson(FrameKind.backupNotice, { failed }));
      return;
    }
    const backup = new Backup(this.#deps, backupRequestOf(body), send);
    this.#backups.set(client, backup);
    void backup.done.then(() => this.#backups.delete(client));
  }
}

function backupRequestOf(body: Buffer): BackupRequest {
  const { version, stale } = (decodeJson(body) ?? {}) as Record<string, unknown>;
  const isKnown = typeof version === 'number' && version >= 9 && version <= 12 && Number.isInteger(version);
  if (version !== undefined && !isKnown) throw protocolError('a backup with an unsupported RDB version');
  return { version, stale: stale === true };
}

/** Waits until this peer has every write that was acknowledged before the call. Resolves to the age of its data, 0. */
async function catchUp({ clients }: DataServiceDeps): Promise<number> {
  try {
    await Promise.all(clients.map((client) => client.barrier()));
    return 0;
  } catch (error) {
    if (!(error instanceof HoldfastError) || error.code !== 'NO_QUORUM') throw error;
    const step = 'To save the data that this peer has, which can lack the last writes, set stale (--stale)';
    throw new HoldfastError(error.code, `${error.message}. ${step}`);
  }
}

/** A peer that has never caught up has only a part of the keys, and its backup would look complete. */
function knownStaleness({ staleness }: DataServiceDeps): number {
  const stalenessMs = staleness();
  if (Number.isFinite(stalenessMs)) return Math.ceil(stalenessMs);
  throw new HoldfastError('NOT_READY', 'this peer has not caught up since its start; back up another one');
}

/** The same request can succeed later after these errors. */
const RETRYABLE: ReadonlySet<string> = new Set([
  'NO_QUORUM',
  'TIMEOUT',
  'SESSION_EXPIRED',
  'BUSY',
  'CLOSED',
  'FAULTED',
]);

interface KeyResult extends Failure {
  readonly outcome: RestoreOutcome;
}

const RESTORED: KeyResult = { outcome: RestoreOutcome.restored, code: '', message: '' };

function outcomeOf(error: unknown): KeyResult {
  if (!(error instanceof HoldfastError))
    return { outcome: RestoreOutcome.refused, code: 'FAULTED', message: String(error) };
  const { code, message, mayTakeEffect } = error;
  if (isConflict(message)) return { outcome: RestoreOutcome.exists, code, message };
  if (mayTakeEffect) return { outcome: RestoreOutcome.unknown, code, message };
  return {
    outcome: RETRYABLE.has(code) ? RestoreOutcome.notRestored : RestoreOutcome.refused,
    code,
    message,
  };
}

/** A backup in progress. */
class Backup {
  /** Resolves when the backup has ended and its file is removed. Never rejects. */
  readonly done: Promise<void>;
  readonly #send: (frame: Buffer) => void;
  readonly #abort = new AbortController();
  #credit: number = limits.dataChunksMax;
  #wake: () => void = () => {};

  constructor(deps: DataServiceDeps, request: BackupRequest, send: (frame: Buffer) => void) {
    this.#send = send;
    const path = temporaryBackupPath(deps.temporary);
    this.done = this.#run(deps, path, request)
      .catch((error) => this.#failed(error))
      .then(() => rm(path, { force: true }))
      .catch(() => {});
  }

  /** The client can receive more chunks. */
  credit(pieces: number): void {
    this.#credit = Math.min(this.#credit + pieces, limits.dataChunksMax);
    this.#wake();
  }

  /** The client is gone. */
  cancel(): void {
    this.#abort.abort(new HoldfastError('CLOSED', 'the backup was cancelled'));
    this.#wake();
  }

  async #run(deps: DataServiceDeps, path: string, { version, stale }: BackupRequest): Promise<void> {
    const stalenessMs = stale ? knownStaleness(deps) : await catchUp(deps);
    let percent = 0;
    const onProgress = (part: number): void => {
      if (Math.floor(part * 100) > percent) this.#notice({ progress: part });
      percent = Math.max(percent, Math.floor(part * 100));
    };
    const { signal } = this.#abort;
    const { keys, bytes } = await deps.snapshot(path, { ...(version && { version }), onProgress, signal });
    const file = await open(path, 'r');
    try {
      // Where the system allows it, an open file is removed now, so it disappears even if the process
      // crashes.
      await rm(path).catch(() => {});
      this.#notice({ ready: { keys, bytes, stalenessMs } });
      await this.#stream(file, bytes);
    } finally {
      await file.close();
    }
  }

  async #stream(file: FileHandle, bytes: number): Promise<void> {
    for (let at = 0; at < bytes; ) {
      await this.#waitForCredit();
      const piece = Buffer.allocUnsafe(Math.min(limits.dataChunkBytes, bytes - at));
      const { bytesRead } = await file.read(piece, 0, piece.length, at);
      if (bytesRead === 0) throw new HoldfastError('IO', 'the snapshot has become shorter');
      this.#credit--;
      at += bytesRead;
      this.#send(encodeFrame(FrameKind.backupChunk, noShard, piece.subarray(0, bytesRead)));
    }
  }

  async #waitForCredit(): Promise<void> {
    for (;;) {
      this.#abort.signal.throwIfAborted();
      if (this.#credit > 0) return;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  #notice(notice: object): void {
    this.#send(encodeJson(FrameKind.backupNotice, notice));
  }

  #failed(error: unknown): void {
    if (this.#abort.signal.aborted) return;
    const code = error instanceof HoldfastError ? error.code : 'IO';
    this.#notice({ failed: { code, message: messageOf(error) } });
  }
}

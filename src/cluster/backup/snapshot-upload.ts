/** Streams a snapshot of a shard to the archive, without a file and without a second copy in memory (rule B2). */

import { logBug, rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { codeOf } from '../../base/kinds.ts';
import { delay } from '../../base/wait.ts';
import { versionOf } from '../../raft/configuration.ts';
import type { EntryId, LogIndex, Milliseconds } from '../../raft/types.ts';
import type { SaveStream } from '../../rdb/streams.ts';
import { ABANDONED_MS } from '../archive/abandoned-parts.ts';
import { OBJECT_BYTES, type SnapshotFacts } from '../archive/layout.ts';
import { ApplyPause } from '../snapshot/apply-pause.ts';
import type { TakenSnapshot } from '../snapshot/shared-stream.ts';
import { describeApplied, type SnapshotsDeps } from '../snapshot/snapshot-deps.ts';

/** The maximum size of one read from the snapshot stream. */
const READ_BYTES = 2 * 1024 * 1024;
/** How many parts are uploaded at the same time. */
const PARTS_IN_FLIGHT = 2;
/** How many times the upload of a part is attempted before the snapshot fails. */
const PART_ATTEMPTS = 3;
/** Old values of changed keys are buffered in memory until uploaded. Above this size, the snapshot is cancelled. */
const BUFFERED_BYTES_MAX = 256 * 1024 * 1024;
/** How often to check whether the snapshot can be taken. */
const POLL_MS = 5;

/** Dependencies of a {@link SnapshotUpload}. */
export interface SnapshotUploadDeps extends SnapshotsDeps {
  /** Returns false while a snapshot from the leader is being installed, because the keys then match no log index. */
  readonly mayTake: () => boolean;
  /** Returns the CRC-32 of a log entry, or 0 if the log no longer has the entry. */
  readonly crcAt: (index: LogIndex) => number;
  readonly nameOfPart: (id: number, number: number) => string;
  readonly put: (name: string, bytes: Uint8Array) => Promise<void>;
  readonly discard: (names: readonly string[]) => Promise<void>;
}

type Taken = TakenSnapshot & Pick<SnapshotFacts, 'wallMs' | 'endCrc' | 'version'>;

/** Takes one snapshot and uploads its parts. The caller publishes the snapshot afterwards. */
export class SnapshotUpload {
  readonly #deps: SnapshotUploadDeps;
  #taken: Taken | undefined;
  #isCancelled = false;
  #isEncoded = false;
  /** The upload of each part that {@link discard} would delete, by its name. These promises never reject. */
  readonly #puts = new Map<string, Promise<void>>();
  /** When the upload of the newest stored part started: a lower bound on when the archive last received a part. */
  #renewedAtMs: Milliseconds | undefined;

  constructor(deps: SnapshotUploadDeps) {
    this.#deps = deps;
  }

  /** The last entry of the snapshot, once it is taken. */
  get entryId(): EntryId | undefined {
    return this.#taken?.entryId;
  }

  /** Whether this upload holds, or is waiting for, the keyspace's single snapshot slot. */
  get usesKeyspace(): boolean {
    return !this.#isEncoded && !this.#isCancelled;
  }

  /** Whether the old values kept in memory for keys that clients changed during the upload exceed their size limit. */
  get isTooLarge(): boolean {
    return (this.#taken?.stream.bufferedBytes() ?? 0) > BUFFERED_BYTES_MAX;
  }

  /** B9: whether no part was stored for so long that the retention may soon delete the parts as abandoned. */
  get isExpired(): boolean {
    return this.#renewedAtMs !== undefined && this.#deps.clock.now() - this.#renewedAtMs > ABANDONED_MS / 2;
  }

  /** Call before publishing, so that {@link discard} keeps the parts: even a failed publish request can take effect. */
  keep(): void {
    this.#puts.clear();
  }

  /** B9: deletes the uploaded parts after {@link run} has finished. Never rejects: retention deletes any leftovers. */
  async discard(): Promise<void> {
    const puts = new Map(this.#puts);
    this.#puts.clear();
    await Promise.all(puts.values());
    if (puts.size > 0) await this.#deps.discard([...puts.keys()]).catch(logBug);
  }

  /**
   * Releases the snapshot immediately, even if a part's upload hangs. Resolves when no thread is using the snapshot.
   */
  async cancel(): Promise<void> {
    this.#isCancelled = true;
    await this.#taken?.stream.close();
  }

  /** Takes the snapshot and stores its parts. Resolves to undefined after {@link cancel}. */
  async run(): Promise<SnapshotFacts | undefined> {
    const { clock } = this.#deps;
    const taken = await this.#take();
    if (taken === undefined) return undefined;
    const id = clock.random32() * 2 ** 16 + (clock.random32() % 2 ** 16);
    const inFlight: Promise<void>[] = [];
    let parts = 0;
    let sizeBytes = 0;
    try {
      for (let part = await readPart(taken.stream); part.length > 0; part = await readPart(taken.stream)) {
        if (inFlight.length === PARTS_IN_FLIGHT) await inFlight.shift();
        if (this.#isCancelled) return undefined;
        const name = this.#deps.nameOfPart(id, parts++);
        const put = this.#putPart(name, part);
        // After a cancellation or another failure, nothing else awaits this put.
        this.#puts.set(name, put.catch(logBug));
        inFlight.push(put);
        sizeBytes += part.length;
      }
      // A cancelled stream can end like a complete one.
      if (this.#isCancelled) return undefined;
      this.#isEncoded = true;
      await Promise.all(inFlight);
      const { entryId: end, wallMs, endCrc, version } = taken;
      return { end, wallMs, endCrc, id, parts, sizeBytes, version };
    } catch (error) {
      if (this.#isCancelled) return rethrowBug(error);
      throw error;
    } finally {
      await taken.stream.close();
    }
  }

  async #putPart(name: string, bytes: Uint8Array): Promise<void> {
    const beganAtMs = this.#deps.clock.now();
    await this.#persist(() => this.#deps.put(name, bytes));
    if (this.isExpired)
      throw new HoldfastError(
        'IO',
        `a snapshot upload has stalled for too long at ${name}, and is restarting`,
      );
    this.#renewedAtMs = Math.max(beganAtMs, this.#renewedAtMs ?? 0);
  }

  /** Retries a failed put. Otherwise a large snapshot would never complete over a link that drops some requests. */
  async #persist(put: () => Promise<void>): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await put();
      } catch (error) {
        if (codeOf(error) !== 'IO' || attempt === PART_ATTEMPTS || this.#isCancelled) throw error;
      }
    }
  }

  /** Waits until no other snapshot of the keyspace is running, then takes one between two entries (rule S1). */
  async #take(): Promise<Taken | undefined> {
    const { store, machine, clock, guardAndMaintain } = this.#deps;
    let pause: ApplyPause | undefined;
    try {
      while (!this.#isCancelled) {
        if (store.io.isSaving(machine.id)) {
          // The other snapshot can take a long time, so resume applying entries while waiting for it.
          pause?.end();
          pause = undefined;
        } else {
          pause ??= new ApplyPause(this.#deps, guardAndMaintain);
          if (pause.tryPause()) this.#start();
          if (this.#taken !== undefined) return this.#taken;
        }
        await delay(clock, POLL_MS);
      }
      return undefined;
    } finally {
      pause?.end();
    }
  }

  #start(): void {
    const { store, machine, driver } = this.#deps;
    if (!this.#deps.mayTake() || !driver.hooks.hasKeys) return;
    const applied = describeApplied(this.#deps);
    if (applied === undefined) return;
    const { entryId, state } = applied;
    const taken = store.stream(machine.id, entryId, state);
    this.#taken = taken && {
      ...taken,
      wallMs: state.time.wallMs,
      endCrc: this.#deps.crcAt(entryId.index),
      version: versionOf(state.configuration),
    };
  }
}

/** Reads the next snapshot part from `stream`. The last part may be short, and an empty buffer means end of stream. */
async function readPart(stream: SaveStream): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for (let bytes = 0; bytes < OBJECT_BYTES;) {
    const chunk = await stream.read(Math.min(READ_BYTES, OBJECT_BYTES - bytes));
    if (chunk.length === 0) break;
    chunks.push(chunk);
    bytes += chunk.length;
  }
  return Buffer.concat(chunks);
}

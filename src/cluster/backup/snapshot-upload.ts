/** Streams a snapshot of a shard to the archive, without a file and without a second copy in memory (rule B2). */

import { ABANDONED_MS } from '../../archive/abandoned-parts.js';
import { OBJECT_BYTES, type SnapshotFacts } from '../../archive/layout.js';
import { codeOf } from '../../base/kinds.js';
import { delay } from '../../base/wait.js';
import { HoldfastError } from '../../errors.js';
import type { LogIndex, Milliseconds, SnapshotMark } from '../../raft/types.js';
import type { SaveStream } from '../../rdb/streams.js';
import { ApplyPause } from '../snapshot/apply-pause.js';
import type { TakenSnapshot } from '../snapshot/shared-stream.js';
import { describeApplied, type SnapshotsDeps } from '../snapshot/snapshot-deps.js';

/** The most that a stream returns at once. */
const READ_BYTES = 2 * 1024 * 1024;
/** How many parts are uploaded at the same time. */
const PARTS_IN_FLIGHT = 2;
/** How often a part is sent before the snapshot fails. */
const PART_ATTEMPTS = 3;
/** The old values of changed keys wait in memory until they are uploaded. Above this size, the snapshot is given up. */
const BUFFERED_BYTES_MAX = 256 * 1024 * 1024;
/** How often to check whether the snapshot can be taken. */
const POLL_MS = 5;

/** Dependencies of a {@link SnapshotUpload}. */
export interface SnapshotUploadDeps extends SnapshotsDeps {
  /** Returns false while the snapshot of a leader is installed, so that the keys belong to no known index. */
  readonly mayTake: () => boolean;
  /** Returns the CRC-32 of an entry, or 0. */
  readonly crcAt: (index: LogIndex) => number;
  readonly nameOfPart: (id: number, number: number) => string;
  readonly put: (name: string, bytes: Uint8Array) => Promise<void>;
  readonly discard: (names: readonly string[]) => Promise<void>;
}

type Taken = TakenSnapshot & Pick<SnapshotFacts, 'wallMs' | 'endCrc'>;

/** The parts of one snapshot, from the moment in which it is taken. */
export class SnapshotUpload {
  readonly #deps: SnapshotUploadDeps;
  #taken: Taken | undefined;
  #isCancelled = false;
  #isEncoded = false;
  /** The upload of each part that {@link discard} would delete, by its name. */
  readonly #puts = new Map<string, Promise<void>>();
  /** The archive has a part that was stored at this time or later. */
  #renewedAtMs: Milliseconds | undefined;

  constructor(deps: SnapshotUploadDeps) {
    this.#deps = deps;
  }

  /** The last entry of the snapshot, once it is taken. */
  get mark(): SnapshotMark | undefined {
    return this.#taken?.mark;
  }

  /** Whether it occupies the only snapshot that a keyspace can have, or waits for it. */
  get usesKeyspace(): boolean {
    return !this.#isEncoded && !this.#isCancelled;
  }

  /** Whether writers change keys so much faster than the archive receives them that the snapshot has to be given up. */
  get isTooLarge(): boolean {
    return (this.#taken?.stream.bufferedBytes() ?? 0) > BUFFERED_BYTES_MAX;
  }

  /** B9: whether no part was stored for so long that the retention may soon delete the parts as abandoned. */
  get isExpired(): boolean {
    return this.#renewedAtMs !== undefined && this.#deps.clock.now() - this.#renewedAtMs > ABANDONED_MS / 2;
  }

  /** The snapshot is about to be published. That request can take effect even if it fails, so the parts have to stay. */
  keep(): void {
    this.#puts.clear();
  }

  /** B9: deletes the parts after {@link run} has ended. Never rejects, because the retention deletes what is left. */
  async discard(): Promise<void> {
    const puts = new Map(this.#puts);
    this.#puts.clear();
    await Promise.allSettled(puts.values());
    if (puts.size > 0) await this.#deps.discard([...puts.keys()]).catch(() => {});
  }

  /** Frees the snapshot at once, even while the upload of a part hangs. Resolves when no thread works for it. */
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
        put.catch(() => {});
        this.#puts.set(name, put);
        inFlight.push(put);
        sizeBytes += part.length;
      }
      // A cancelled stream can end like a complete one.
      if (this.#isCancelled) return undefined;
      this.#isEncoded = true;
      await Promise.all(inFlight);
      return { end: taken.mark, wallMs: taken.wallMs, endCrc: taken.endCrc, id, parts, sizeBytes };
    } catch (error) {
      if (this.#isCancelled) return undefined;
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
        `the upload of a snapshot has stalled for too long at ${name}, and starts again`,
      );
    this.#renewedAtMs = Math.max(beganAtMs, this.#renewedAtMs ?? 0);
  }

  /** Repeats a failed request. Otherwise a large snapshot would never be complete on a link that loses one now and then. */
  async #persist(put: () => Promise<void>): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await put();
      } catch (error) {
        if (codeOf(error) !== 'IO' || attempt === PART_ATTEMPTS || this.#isCancelled) throw error;
      }
    }
  }

  /** Waits for a moment between two entries in which no other snapshot exists (rule S1). */
  async #take(): Promise<Taken | undefined> {
    const { store, machine, clock, guard } = this.#deps;
    let pause: ApplyPause | undefined;
    try {
      while (!this.#isCancelled) {
        if (store.io.isSaving(machine.id)) {
          // The wait can be long, so entries must not be held back meanwhile.
          pause?.end();
          pause = undefined;
        } else {
          pause ??= new ApplyPause(this.#deps, guard);
          if (pause.reached()) this.#start();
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
    const { store, machine, host } = this.#deps;
    if (!this.#deps.mayTake() || !host.role.hasKeys) return;
    const { mark, state } = describeApplied(this.#deps);
    const taken = store.stream(machine.id, mark, state);
    this.#taken = taken && { ...taken, wallMs: state.time.wallMs, endCrc: this.#deps.crcAt(mark.index) };
  }
}

/** Returns the next part, which is shorter at the end, and empty after it. */
async function readPart(stream: SaveStream): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for (let bytes = 0; bytes < OBJECT_BYTES; ) {
    const chunk = await stream.read(Math.min(READ_BYTES, OBJECT_BYTES - bytes));
    if (chunk.length === 0) break;
    chunks.push(chunk);
    bytes += chunk.length;
  }
  return Buffer.concat(chunks);
}

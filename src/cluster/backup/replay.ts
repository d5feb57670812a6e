/** Rebuilds the state of one shard from the objects of an archive: a snapshot, and the entries after it. */

import { rethrowBug } from '../../base/bugs.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { limits } from '../../base/limits.ts';
import { viewOf } from '../../disk/byte-cursor.ts';
import { native } from '../../native/addon.ts';
import type { EntryId, LogIndex, Term } from '../../raft/types.ts';
import type { Step } from '../archive/history.ts';
import { type LogObject, NO_ENTRY, OBJECT_BYTES, partsOf } from '../archive/layout.ts';
import { archiveDamage, withRemedy } from '../archive/objects.ts';
import type { Clock } from '../clock.ts';
import { timeOf } from '../entry-payload.ts';
import type { SnapshotIo } from '../shard/platform.ts';
import type { MachineState, StateMachine } from '../shard/state-machine.ts';
import { SnapshotStore } from '../snapshot/snapshot-store.ts';

const ENTRY_HEADER_BYTES = 12;
/** Prefetch limits: uncompressed bytes, and a number of objects because each small object costs a request. */
const AHEAD = { bytes: 4 * OBJECT_BYTES, objects: 16 } as const;
/** How long replay runs before it yields to the event loop, so that the thread can serve its connections. */
const SLICE_MS = 20;
/** P5: the number of terms whose first entries a snapshot lists. */
const TERMS_MAX = 1_024;

/** An entry of a log object. `payload` is empty for a configuration. */
export interface ArchivedEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly payload: Uint8Array;
}

/** Yields the entries of a log object that begins after `from`. `native/src/log/excerpt.rs` has the layout. */
export function* entriesOf(content: Uint8Array, from: EntryId): Generator<ArchivedEntry> {
  const view = viewOf(content);
  // Only the last entry crosses `OBJECT_BYTES`. Without this bound, a forged object could yield 46 million empty entries.
  const lastStart = Math.min(content.length - ENTRY_HEADER_BYTES, OBJECT_BYTES);
  for (let at = 0, index = from.index + 1; at <= lastStart; index++) {
    const term = view.getUint32(at + 4, true) * 2 ** 32 + view.getUint32(at, true);
    const start = at + ENTRY_HEADER_BYTES;
    at = start + view.getUint32(at + 8, true);
    yield { index, term, payload: content.subarray(start, at) };
  }
}

/** Returns the error for an entry that no peer could have written, although its object's checksum is valid. */
export function damagedEntry({ name, shard }: LogObject, index: LogIndex, reason: string): Error {
  return archiveDamage(`${name} is damaged at entry ${shard}:${index}: ${reason}`);
}

/** Throws `ARCHIVE` if an entry's term or timestamps are out of range. Its requests are validated when decoded. */
export function checkEntry(log: LogObject, { index, term, payload }: ArchivedEntry): void {
  const { groupMs = 0, wallMs = 0, trustedMs = 0, addedMs = 0 } = timeOf(payload) ?? {};
  if (term > log.end.term) throw damagedEntry(log, index, 'its term is higher than that of the last entry');
  if (Math.max(groupMs, wallMs, trustedMs, addedMs) > limits.dateMsMax)
    throw damagedEntry(log, index, 'its time is not a valid date');
}

/** Dependencies of a {@link Replay}. */
export interface ReplayDeps {
  /** A state machine that has applied nothing yet, and uses the `hashSecret` of the cluster that made the backup. */
  readonly machine: Pick<StateMachine, 'id' | 'replay' | 'save' | 'restore' | 'compact'>;
  readonly io: SnapshotIo;
  readonly clock: Pick<Clock, 'now' | 'defer'>;
  /** Returns the content of an object, with its checksum verified. */
  readonly get: (name: string) => Promise<Uint8Array>;
  /** Called with the size of each downloaded object. Throwing aborts the replay. */
  readonly onProgress: (bytes: number) => void;
}

/** Returns how many uncompressed bytes the replay of these steps reads. */
export function bytesOf(steps: readonly Step[]): number {
  return objectsOf(steps).reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Returns the objects that the replay of these steps downloads, in their order, with their uncompressed sizes. */
export function objectsOf(steps: readonly Step[]): { readonly name: string; readonly bytes: number }[] {
  return steps.flatMap((step) => {
    if (step.kind !== 'snapshot')
      return step.kind === 'log' ? [{ name: step.name, bytes: step.sizeBytes }] : [];
    return partsOf(step).map((name, at) => ({
      name,
      bytes: Math.min(OBJECT_BYTES, step.sizeBytes - at * OBJECT_BYTES),
    }));
  });
}

/** Returns the error for a snapshot that cannot be loaded because of `cause`. */
export function damagedSnapshot({ name }: { readonly name: string }, cause: unknown): unknown {
  const remedy = `Put it back. Or, if \`holdfast backups list\` shows an earlier restore point, move ${name} out of the archive and keep it, to restore from the previous snapshot and the log`;
  return withRemedy(cause, remedy);
}

/** One replay of the steps that `ShardHistory.stepsTo` has found. */
export class Replay {
  readonly #deps: ReplayDeps;
  readonly #steps: readonly Step[];
  readonly #objects: ReturnType<typeof objectsOf>;
  /** The prefetched downloads, in replay order. */
  readonly #ahead: { readonly bytes: number; readonly content: Promise<Uint8Array> }[] = [];
  #requested = 0;
  /**
   * The last replayed entry, and the first entry of each term. Tracked here because the state machine normally learns
   * terms from a log, and replay has none.
   */
  #last = NO_ENTRY;
  #terms: EntryId[] = [];

  constructor(steps: readonly Step[], deps: ReplayDeps) {
    this.#steps = steps;
    this.#objects = objectsOf(steps);
    this.#deps = deps;
  }

  /**
   * Executes all steps, and returns the state machine's metadata (everything except the keys). After a failure, the
   * keys do not correspond to any known log index.
   */
  async run(): Promise<MachineState> {
    for (const step of this.#steps) {
      if (step.kind === 'snapshot') await this.#load(step);
      else if (step.kind === 'log') await this.#replayLog(step, await this.#next());
      else if (step.kind === 'start') this.#continueAt(step.end, this.#state());
    }
    return this.#state();
  }

  #state(): MachineState {
    return { ...this.#deps.machine.save(), terms: this.#terms.slice(-TERMS_MAX) };
  }

  #continueAt(entryId: EntryId, state: MachineState): void {
    this.#deps.machine.restore(entryId, state);
    this.#last = entryId;
    this.#terms = [...this.#deps.machine.save().terms];
  }

  async #next(): Promise<Uint8Array> {
    const aheadBytes = () => this.#ahead.reduce((sum, { bytes }) => sum + bytes, 0);
    while (this.#ahead.length < AHEAD.objects && aheadBytes() < AHEAD.bytes) {
      const object = this.#objects[this.#requested++];
      if (object === undefined) break;
      const content = this.#deps.get(object.name);
      // Catch-all: a prefetch is awaited when its turn comes, but the replay may fail first.
      content.catch(() => {});
      this.#ahead.push({ bytes: object.bytes, content });
    }
    const { bytes = 0, content } = this.#ahead.shift() ?? {};
    const result = (await content) ?? new Uint8Array();
    this.#deps.onProgress(bytes);
    return result;
  }

  async #load(snapshot: Step & { kind: 'snapshot' }): Promise<void> {
    const { io, machine } = this.#deps;
    const { name, end, shard, logId } = snapshot;
    const stream = io.loadStream(machine.id, snapshot.sizeBytes, name);
    try {
      for (let part = 0; part < snapshot.parts; part++) await stream.write(await this.#next());
      stream.commit();
      const { aux } = await stream.ended;
      this.#continueAt(
        end,
        new SnapshotStore({ clusterId: logId, shard }, undefined, io).stateOf(name, aux, end),
      );
    } catch (error) {
      rethrowBug(error);
      // Report `CORRUPT` as `ARCHIVE`. Otherwise `open()` would treat the local directory as damaged and try to repair
      // it.
      throw damagedSnapshot(snapshot, codeOf(error) === 'CORRUPT' ? archiveDamage(messageOf(error)) : error);
    } finally {
      await stream.close();
    }
  }

  async #replayLog(log: Step & { kind: 'log' }, content: Uint8Array): Promise<void> {
    await this.#execute(log, content).catch((error) => {
      if (codeOf(error) !== 'FAULTED') throw error;
      // The addon reports an entry that it cannot decode as `FAULTED`. A panic has the same code but does not mean that
      // the archive is damaged. Only a panic faults the keyspace.
      native.checkNotFaulted(this.#deps.machine.id);
      throw damagedEntry(log, this.#last.index, messageOf(error));
    });
    // No change feed can resume at a replayed entry, so the names of the changed keys would only take memory.
    this.#deps.machine.compact(this.#last.index);
  }

  async #execute(log: Step & { kind: 'log' }, content: Uint8Array): Promise<void> {
    const { machine, clock } = this.#deps;
    let sliceEndsAtMs = clock.now() + SLICE_MS;
    for (const entry of entriesOf(content, log.from)) {
      const { index, term, payload } = entry;
      if (index > log.untilIndex) break;
      checkEntry(log, entry);
      if (term > this.#last.term) this.#terms.push({ index, term });
      this.#last = { index, term };
      const running = machine.replay(index, payload);
      if (running === undefined && (index % 64 !== 0 || clock.now() < sliceEndsAtMs)) continue;
      await (running ?? new Promise<void>((resolve) => clock.defer(resolve)));
      sliceEndsAtMs = clock.now() + SLICE_MS;
    }
    if (this.#last.index < log.untilIndex)
      throw archiveDamage(`${log.name} ends before entry ${log.untilIndex}`);
  }
}

/** Restores a new cluster's shards from the archive on its initial voters, before the shards open (rule B7). */

import { logBug, rethrowBug } from '../../base/bugs.ts';
import { tagged, tagOf } from '../../base/error-tags.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { limits } from '../../base/limits.ts';
import { deferred, within } from '../../base/wait.ts';
import { type RestoredStart, type RestorePoint, restoredEntryId } from '../../disk/archive-origin.ts';
import type { BootstrapRecord } from '../../disk/identity.ts';
import { firstConfiguration, hasVote } from '../../raft/configuration.ts';
import type { MemberId, Milliseconds } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { Work } from '../../status/progress.ts';
import type { ArchiveCalls } from '../archive/archive.ts';
import type { Step } from '../archive/history.ts';
import { archiveError, withRemedy } from '../archive/objects.ts';
import type { Clock } from '../clock.ts';
import type { ArchiveWait, WorkerEvent } from '../protocol.ts';
import type { StoredLog } from '../shard/log-storage.ts';
import type { MachineState, StateMachine } from '../shard/state-machine.ts';
import type { SnapshotState, SnapshotStore } from '../snapshot/snapshot-store.ts';
import { bytesOf, Replay } from './replay.ts';

/** The delay before a request to an unreachable archive is retried. */
const RETRY_MS = 1_000;
/** How often the progress is reported. */
const PROGRESS_MS = 1_000;
/** How long a process that cannot start on its own waits to hear a leader. Leaders report twice a second. */
export const LISTEN_MS = 2_000;

type RestoreEvent = Extract<WorkerEvent, { event: 'restore' }>;

/** Dependencies of a {@link Restore}. */
export interface RestoreDeps {
  /** Undefined if this process has no `backup` option. */
  readonly archive: { readonly calls: ArchiveCalls; readonly location: string } | undefined;
  readonly clock: Clock;
  readonly emit: (event: WorkerEvent) => void;
  /** Called when {@link Restore.wait} has changed. */
  readonly onChange: () => void;
  /** Aborted when the store closes. */
  readonly signal: AbortSignal;
}

/** The shard that is being opened. */
export interface EmptyShard {
  readonly shard: ShardId;
  readonly bootstrap: BootstrapRecord;
  readonly self: MemberId;
  readonly stored: StoredLog;
  readonly store: SnapshotStore;
  readonly machine: StateMachine;
  /** Receives the progress of the shard's first snapshot. */
  readonly onSaving: (done: number, total: number) => void;
  /** Whether a leader of the shard has been heard, which can send a snapshot instead. */
  readonly hasLeader: () => boolean;
}

/** A shard's stored log and in-memory state after a restore, or after acquiring a shared directory's lock. */
export interface Restored {
  readonly stored: StoredLog;
  /** The state in memory. Undefined if none was loaded, or if the snapshot on the disk is newer and has to be loaded. */
  readonly state: SnapshotState | undefined;
}

/** Restores the shards of one process, and reports their combined progress. */
export class Restore {
  readonly #deps: RestoreDeps;
  /** The shards being restored, each with the error message of its last request if that request failed. */
  readonly #running = new Map<ShardId, string | undefined>();
  /** Prefetched restore steps. A failed prefetch resolves to undefined, and the shard then requests its steps again. */
  readonly #stepsAhead = new WeakMap<RestorePoint, Promise<Step[] | undefined>>();
  #doneBytes = 0;
  #totalBytes = 0;
  #reportedAtMs: Milliseconds = Number.NEGATIVE_INFINITY;

  constructor(deps: RestoreDeps) {
    this.#deps = deps;
  }

  /** Undefined unless a restore is running. The total grows whenever another shard begins. */
  get work(): Work | undefined {
    const done = this.#doneBytes;
    const total = this.#totalBytes;
    const { wait } = this;
    return wait && { step: 'restore', done, total, position: done, endsByItself: wait.endsByItself };
  }

  /** Why `open()` waits for the restore. Undefined if none runs. */
  get wait(): ArchiveWait | undefined {
    if (this.#running.size === 0) return undefined;
    const failure = [...this.#running.values()].find((one) => one !== undefined);
    const reason = `the data is being restored from ${this.#deps.archive?.location}`;
    return failure === undefined
      ? { reason, endsByItself: true }
      : { reason: `${reason}, but ${failure}`, endsByItself: false };
  }

  /**
   * Prepares a shard whose log is empty. Does nothing unless the cluster was bootstrapped from an archive.
   *
   * Every process first persists the restore's term. With an empty log in that term it never campaigns (rule L4), so
   * the shard cannot start without its data. An initial voter then loads the restore point and saves it as its first
   * snapshot. If it crashes before that, its log is still empty and it starts over. All other processes get a snapshot
   * from the leader.
   */
  async prepare(empty: EmptyShard): Promise<Restored> {
    const { shard, bootstrap, self } = empty;
    const restored = bootstrap.origin?.restored;
    if (restored === undefined) return { stored: empty.stored, state: undefined };
    const stored = await this.fence(empty.stored, restored);
    if (!hasVote(firstConfiguration(bootstrap, shard), self)) return { stored, state: undefined };
    this.#set(shard, undefined);
    try {
      return await this.#restore({ ...empty, stored }, restored);
    } finally {
      this.#running.delete(shard);
      this.#deps.onChange();
    }
  }

  async #restore(empty: EmptyShard, restored: RestoredStart): Promise<Restored> {
    const { shard, bootstrap, stored, store, machine, onSaving } = empty;
    const loaded = await this.#loadUnlessLed(empty, restored);
    if (loaded === undefined) return { stored, state: undefined };
    const entryId = restoredEntryId(restored, shard);
    machine.restore(entryId, loaded);
    const state = { ...machine.save(), configuration: firstConfiguration(bootstrap, shard) };
    if (store.isDurable)
      await store.save(machine.id, () => ({ entryId, state }), this.#deps.signal, onSaving);
    await stored.log.setBase(entryId);
    return { stored: { ...stored, base: entryId }, state };
  }

  /** Persists the restore's term. A method only so that the simulator can override it to inject a bug. */
  async fence(stored: StoredLog, { term }: RestoredStart): Promise<StoredLog> {
    if (stored.hardState.term >= term) return stored;
    const hardState = { term, vote: 0 };
    stored.log.append([{ type: 'hardState', hardState }]);
    await stored.log.drained();
    return { ...stored, hardState };
  }

  /**
   * Loads the shard from the archive. If that fails but the shard already has a leader, returns undefined so that the
   * leader can send a snapshot instead. This also covers an initial voter that returns after weeks, when retention has
   * deleted the restore point.
   */
  async #loadUnlessLed(empty: EmptyShard, restored: RestoredStart): Promise<MachineState | undefined> {
    const { shard, machine, hasLeader } = empty;
    try {
      return await this.#load(empty, restored);
    } catch (error) {
      rethrowBug(error);
      this.#deps.signal.throwIfAborted();
      if (!hasLeader() && empty.bootstrap.members.length > 1) await this.#pause(LISTEN_MS);
      if (!hasLeader()) throw refusalOf(error, shard);
      machine.drop();
      return undefined;
    }
  }

  async #load(empty: EmptyShard, start: RestoredStart): Promise<MachineState> {
    const { points, skippedTimeline, isComplete = false } = start;
    const { shard, bootstrap, machine, store } = empty;
    const { archive, clock, signal } = this.#deps;
    const point = points[shard];
    const archiveId = bootstrap.origin?.archiveId ?? '';
    if (archive === undefined || point === undefined) throw archiveError('this process has no backup option');
    this.#listAhead(empty, points, archive.calls);
    const steps =
      (await this.#stepsAhead.get(point)) ??
      (await this.#persist(empty, () => archive.calls.stepsTo(archiveId, shard, point)));
    this.#totalBytes += bytesOf(steps);
    const get = (name: string) => this.#persist(empty, () => archive.calls.get(archiveId, name));
    const source = {
      shard,
      timeline: point.timeline,
      isComplete,
      ...(skippedTimeline && { skippedTimeline }),
    };
    const onProgress = (bytes: number) => {
      signal.throwIfAborted();
      this.#doneBytes += bytes;
      if (clock.now() - this.#reportedAtMs >= PROGRESS_MS) this.#report(source, false);
    };
    const state = await new Replay(steps, { machine, io: store.io, clock, get, onProgress }).run();
    this.#report(source, true, state.time.wallMs);
    return state;
  }

  /**
   * Prefetches the list of objects to restore for each later shard. Only a few shards load at a time, and finding a
   * shard's snapshot and log objects takes several round trips.
   */
  #listAhead(
    { shard, bootstrap, self }: EmptyShard,
    points: readonly RestorePoint[],
    calls: ArchiveCalls,
  ): void {
    for (const [later, point] of points.entries()) {
      if (
        later <= shard ||
        this.#stepsAhead.has(point) ||
        !hasVote(firstConfiguration(bootstrap, later), self)
      )
        continue;
      const steps = calls.stepsTo(bootstrap.origin?.archiveId ?? '', later, point);
      this.#stepsAhead.set(point, steps.catch(logBug));
    }
  }

  /** Retries a request while the archive is unreachable, unless a leader appears that can send a snapshot instead. */
  async #persist<T>({ shard, hasLeader }: EmptyShard, request: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        const result = await request();
        if (this.#running.get(shard) !== undefined) this.#set(shard, undefined);
        return result;
      } catch (error) {
        // Prefetches outlive a failed replay, so also stop retrying once the shard is no longer being restored.
        if (codeOf(error) !== 'IO' || hasLeader() || !this.#running.has(shard)) throw error;
        this.#set(shard, messageOf(error));
        await this.#pause(RETRY_MS);
      }
    }
  }

  #set(shard: ShardId, failure: string | undefined): void {
    this.#running.set(shard, failure);
    this.#deps.onChange();
  }

  #report(
    source: Pick<RestoreEvent, 'shard' | 'timeline' | 'isComplete' | 'skippedTimeline'>,
    isDone: boolean,
    wallMs = 0,
  ): void {
    this.#reportedAtMs = this.#deps.clock.now();
    this.#deps.emit({
      event: 'restore',
      ...source,
      isDone,
      doneBytes: this.#doneBytes,
      totalBytes: this.#totalBytes,
      ...(wallMs > 0 && wallMs <= limits.dateMsMax && { lastEntryAt: new Date(wallMs).toISOString() }),
    });
  }

  async #pause(ms: Milliseconds): Promise<void> {
    const { clock, signal } = this.#deps;
    signal.throwIfAborted();
    return within(deferred().promise, ms, { clock, signal });
  }
}

function refusalOf(error: unknown, shard: ShardId): unknown {
  if (codeOf(error) !== 'ARCHIVE') return error;
  const remedy =
    'Other peers may have finished their restore, so check `holdfast status`. If none has, and you accept the loss, run `holdfast backups rewind --latest`, move the directories of all peers aside, and start them again';
  const text = `shard ${shard} cannot be restored: ${messageOf(error)}`;
  return withRemedy(tagged(tagOf(error), archiveError(text)), remedy);
}

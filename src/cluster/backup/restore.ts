/** Loads the restore point of a new cluster into the shards of a founder, before they are opened (rule B7). */

import type { ArchiveCalls } from '../../archive/archive.js';
import type { Step } from '../../archive/history.js';
import { archiveError } from '../../archive/objects.js';
import { codeOf, messageOf } from '../../base/kinds.js';
import { deferred, within } from '../../base/wait.js';
import type { ShardId } from '../../engine/router.js';
import { HoldfastError } from '../../errors.js';
import { limits } from '../../limits.js';
import { type RestoredStart, type RestorePoint, restoredMark } from '../../log/archive-origin.js';
import type { FoundingRecord } from '../../log/identity.js';
import { firstConfiguration, hasVote } from '../../raft/configuration.js';
import type { MemberId, Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { ArchiveWait, HostEvent } from '../protocol.js';
import type { StoredLog } from '../shard/log-storage.js';
import type { MachineState, StateMachine } from '../shard/state-machine.js';
import type { SnapshotState, SnapshotStore } from '../snapshot/snapshot-store.js';
import { bytesOf, Replay } from './replay.js';

/** The pause before a request to an archive that is away is repeated. */
const RETRY_MS = 1_000;
/** How often the progress is reported. */
const PROGRESS_MS = 1_000;
/** How long a process that cannot start by itself listens for a leader before it gives up. Leaders report twice a second. */
export const LISTEN_MS = 2_000;

type RestoreEvent = Extract<HostEvent, { event: 'restore' }>;

/** Dependencies of a {@link Restore}. */
export interface RestoreDeps {
  /** Undefined if this process lacks the option `backup`. */
  readonly archive: { readonly calls: ArchiveCalls; readonly to: string } | undefined;
  readonly clock: Clock;
  readonly emit: (event: HostEvent) => void;
  /** Called when {@link Restore.wait} has changed. */
  readonly onChange: () => void;
  /** Aborted when the store ends. */
  readonly signal: AbortSignal;
}

/** The shard that is being opened. */
export interface EmptyShard {
  readonly shard: ShardId;
  readonly founding: FoundingRecord;
  readonly self: MemberId;
  readonly stored: StoredLog;
  readonly store: SnapshotStore;
  readonly machine: StateMachine;
  /** Whether a leader of the shard has been heard, which can send a snapshot instead. */
  readonly hasLeader: () => boolean;
}

/** The content of the storage after a restore or a take-over. */
export interface Restored {
  readonly stored: StoredLog;
  /** The state in memory. Undefined if none was loaded, or if the snapshot on the disk is newer and has to be loaded. */
  readonly state: SnapshotState | undefined;
}

/** The restores of all shards of a process. */
export class Restore {
  readonly #deps: RestoreDeps;
  /** For each shard that is being restored, why its last request has failed. */
  readonly #running = new Map<ShardId, string | undefined>();
  /** The steps that were requested in advance. A failed request gives undefined, and its shard asks again. */
  readonly #stepsAhead = new WeakMap<RestorePoint, Promise<Step[] | undefined>>();
  #doneBytes = 0;
  #totalBytes = 0;
  #reportedAtMs: Milliseconds = Number.NEGATIVE_INFINITY;

  constructor(deps: RestoreDeps) {
    this.#deps = deps;
  }

  /** Why `open()` waits for the restore. Undefined if none runs. */
  get wait(): ArchiveWait | undefined {
    if (this.#running.size === 0) return undefined;
    const failure = [...this.#running.values()].find((one) => one !== undefined);
    const reason = `the data is being restored from ${this.#deps.archive?.to}`;
    return failure === undefined
      ? { reason, endsByItself: true }
      : { reason: `${reason}, but ${failure}`, endsByItself: false };
  }

  /**
   * Prepares a shard without any entry. Does nothing unless the cluster was founded from an archive.
   *
   * Each process first enters the term of the restore. With its empty log, it then never campaigns (rule L4), so the shard
   * cannot start empty. A founder then loads the restore point, and stores it as its first snapshot. After a crash before
   * that, its log is still empty, and it begins again. All other processes get a snapshot from the leader.
   */
  async prepare(empty: EmptyShard): Promise<Restored> {
    const { shard, founding, self } = empty;
    const restored = founding.origin?.restored;
    if (restored === undefined) return { stored: empty.stored, state: undefined };
    const stored = await this.fence(empty.stored, restored);
    if (!hasVote(firstConfiguration(founding, shard), self)) return { stored, state: undefined };
    this.#set(shard, undefined);
    try {
      return await this.#restore({ ...empty, stored }, restored);
    } finally {
      this.#running.delete(shard);
      this.#deps.onChange();
    }
  }

  async #restore(empty: EmptyShard, restored: RestoredStart): Promise<Restored> {
    const { shard, founding, stored, store, machine } = empty;
    const loaded = await this.#loadUnlessLed(empty, restored);
    if (loaded === undefined) return { stored, state: undefined };
    const mark = restoredMark(restored, shard);
    machine.restore(mark, loaded);
    const state = { ...machine.save(), configuration: firstConfiguration(founding, shard) };
    if (store.isDurable) await store.save(machine.id, () => ({ mark, state }), this.#deps.signal);
    await stored.log.setMark(mark);
    return { stored: { ...stored, mark }, state };
  }

  /** Enters the term of the restore. It is a method, so that the simulator can break it. */
  async fence(stored: StoredLog, { term }: RestoredStart): Promise<StoredLog> {
    if (stored.hardState.term >= term) return stored;
    const hardState = { term, vote: 0 };
    stored.log.append([{ type: 'hardState', hardState }]);
    await stored.log.drained();
    return { ...stored, hardState };
  }

  /**
   * Returns undefined if the load fails while the other founders already work. That also covers a founder which returns
   * after weeks, when the retention has deleted the restore point.
   */
  async #loadUnlessLed(empty: EmptyShard, restored: RestoredStart): Promise<MachineState | undefined> {
    const { shard, machine, hasLeader } = empty;
    try {
      return await this.#load(empty, restored);
    } catch (error) {
      this.#deps.signal.throwIfAborted();
      if (!hasLeader() && empty.founding.members.length > 1) await this.#pause(LISTEN_MS);
      if (!hasLeader()) throw refusalOf(error, shard);
      machine.drop();
      return undefined;
    }
  }

  async #load(empty: EmptyShard, { points, skippedTimeline }: RestoredStart): Promise<MachineState> {
    const { shard, founding, machine, store } = empty;
    const { archive, clock, signal } = this.#deps;
    const [point, archiveId] = [points[shard], founding.origin?.archiveId ?? ''];
    if (archive === undefined || point === undefined) throw archiveError('this process has no backup option');
    this.#listAhead(empty, points, archive.calls);
    const steps =
      (await this.#stepsAhead.get(point)) ??
      (await this.#persist(empty, () => archive.calls.stepsTo(archiveId, shard, point)));
    this.#totalBytes += bytesOf(steps);
    const get = (name: string) => this.#persist(empty, () => archive.calls.get(archiveId, name));
    const source = { shard, timeline: point.timeline, ...(skippedTimeline && { skippedTimeline }) };
    const onProgress = (bytes: number) => {
      signal.throwIfAborted();
      this.#doneBytes += bytes;
      if (clock.now() - this.#reportedAtMs >= PROGRESS_MS) this.#report(source, false);
    };
    const state = await new Replay(steps, { machine, io: store.io, clock, get, onProgress }).run();
    this.#report(source, true, state.time.wallMs);
    return state;
  }

  /** Only a few shards load at a time. The later ones follow their chains meanwhile, which takes several round trips. */
  #listAhead(
    { shard, founding, self }: EmptyShard,
    points: readonly RestorePoint[],
    calls: ArchiveCalls,
  ): void {
    for (const [later, point] of points.entries()) {
      if (
        later <= shard ||
        this.#stepsAhead.has(point) ||
        !hasVote(firstConfiguration(founding, later), self)
      )
        continue;
      const steps = calls.stepsTo(founding.origin?.archiveId ?? '', later, point);
      this.#stepsAhead.set(
        point,
        steps.catch(() => undefined),
      );
    }
  }

  /** Repeats a request while the archive is away, as long as no leader can help. */
  async #persist<T>({ shard, hasLeader }: EmptyShard, request: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        const result = await request();
        if (this.#running.get(shard) !== undefined) this.#set(shard, undefined);
        return result;
      } catch (error) {
        // The downloads in advance outlive a replay that has failed.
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
    source: Pick<RestoreEvent, 'shard' | 'timeline' | 'skippedTimeline'>,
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
    'To accept the loss instead, run `holdfast backups rewind --latest`, and start all peers with empty directories';
  return new HoldfastError('ARCHIVE', `shard ${shard} cannot be restored: ${messageOf(error)}. ${remedy}`);
}

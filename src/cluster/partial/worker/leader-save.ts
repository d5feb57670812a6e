import { logBug } from '../../../base/bugs.ts';
import { HoldfastError, toHoldfastError } from '../../../base/errors.ts';
import { deferred } from '../../../base/wait.ts';
import { checkCopyIsComplete } from '../../../engine/upstream-status.ts';
import { type NativeRdbSnapshot, native } from '../../../native/addon.ts';
import { inspect } from '../../../native/inspection.ts';
import type { Milliseconds, ReadState, Term } from '../../../raft/types.ts';
import type { SaveFormat } from '../../../rdb/partial-files.ts';
import { takeSnapshot, writeSnapshot } from '../../../rdb/save.ts';
import type { ShardId } from '../../../requests/route.ts';
import type { Clock } from '../../clock.ts';
import type { ShardDriver } from '../../shard/shard-driver.ts';
import type { StateMachine } from '../../shard/state-machine.ts';
import { openFileSource, type SnapshotSource } from '../../snapshot/snapshot-source.ts';
import type { SnapshotStore } from '../../snapshot/snapshot-store.ts';
import type { PartialModeSnapshots } from './partial-snapshots.ts';
import { POSTPONED_MS_MAX, pauseMsMax, replyOf, type SaveReply } from './save-frames.ts';

/** Disk space that a save must leave free for the log, which shares the disk and keeps growing. */
const SPARE_BYTES = 16 * 1024 * 1024;

/** The parts of a shard that a {@link LeaderSave} uses. */
export interface LeaderSaveDeps {
  readonly shard: ShardId;
  /** The disk space that this shard still expects to need for a running `store.save()`, and the total of all shards. */
  readonly unsaved: { bytes: number; total(): number };
  readonly driver: Pick<
    ShardDriver,
    'raft' | 'leads' | 'applyingMs' | 'holdApply' | 'releaseApply' | 'flush'
  >;
  readonly machine: Pick<StateMachine, 'id' | 'applied' | 'appliedTerm'>;
  readonly store: Pick<SnapshotStore, 'io' | 'freeBytes' | 'draftPath' | 'remove'>;
  readonly snapshots: Pick<PartialModeSnapshots, 'isCompacting' | 'postponedUntilMs'>;
  readonly clock: Clock;
  /** Runs a callback. An exception faults the store. */
  readonly guardAndMaintain: (work: () => void) => void;
}

/**
 * One leader's part in one attempt at a point-in-time save of all shards (rule H12). The saving process drives the
 * steps in order.
 *
 * A leader announces only commits that it has applied (rule R6). So while applying is paused, no process can
 * acknowledge a write that is missing from the snapshot, unless another process has become leader.
 */
export class LeaderSave {
  readonly #deps: LeaderSaveDeps;
  readonly #term: Term;
  readonly #beganAtMs: Milliseconds;
  readonly #ending = new AbortController();
  /** Set while applying entries is paused for the save. Cancels the timeout that would resume applying. */
  #cancelPauseTimer: (() => void) | undefined;
  /** The read barrier that {@link resume} is waiting for. */
  #barrier: { readonly id: number; readonly resolve: (isConfirmed: boolean) => void } | undefined;
  /** Set when the snapshot is taken. Resolves when {@link #file} is set. */
  #writing: Promise<void> | undefined;
  /** The complete file, or the reply that says why there is none. */
  #file: SnapshotSource | SaveReply | undefined;

  constructor(deps: LeaderSaveDeps) {
    this.#deps = deps;
    this.#term = deps.driver.raft.term;
    this.#beganAtMs = deps.clock.now();
  }

  /** Whether this process has been leader since the first step, and has applied all entries from earlier terms. */
  get leads(): boolean {
    const { driver, machine } = this.#deps;
    return driver.leads && driver.raft.term === this.#term && machine.appliedTerm === this.#term;
  }

  get hasSnapshot(): boolean {
    return this.#writing !== undefined;
  }

  /**
   * Replies whether the snapshot could be taken right now. A keyspace supports one snapshot at a time, and writes must
   * not be paused while the save waits for that slot. With many busy shards, one is always compacting, so this also
   * postpones new compactions. Throws `IO` if the disk has no room for this process's save files.
   */
  prepare(): SaveReply {
    const { driver, machine, store, snapshots, clock } = this.#deps;
    if (!this.leads) return replyOf('refused', 'it is not the leader');
    // The snapshot must wait for the running command. Client writes to all other shards would be paused meanwhile, and
    // this attempt would probably fail anyway.
    if (driver.applyingMs > pauseMsMax(driver.raft))
      return replyOf('refused', 'it is running a long command');
    this.#checkSpace();
    const now = clock.now();
    if (now - this.#beganAtMs < POSTPONED_MS_MAX) snapshots.postponedUntilMs = now + pauseMsMax(driver.raft);
    return replyOf(snapshots.isCompacting || store.io.isSaving(machine.id) ? 'wait' : 'done');
  }

  /** Stops applying entries and takes the snapshot. The pause times out if {@link resume} does not follow. */
  async pause(format: SaveFormat): Promise<SaveReply> {
    const { unsaved, driver, machine, snapshots, clock } = this.#deps;
    if (this.#cancelPauseTimer !== undefined || this.hasSnapshot)
      return replyOf('refused', 'it was asked twice for the same snapshot');
    this.#cancelPauseTimer = clock.after(pauseMsMax(driver.raft), () => this.#endPause());
    await driver.holdApply();
    snapshots.postponedUntilMs = 0;
    const refusal = this.#refusal();
    if (refusal !== undefined) return refusal;
    checkCopyIsComplete([machine.id]);
    const snapshot = inspect(() => takeSnapshot([machine.id], format));
    if (snapshot === undefined) return replyOf('refused', 'it has started another snapshot or a slow read');
    this.#writing = this.#write(snapshot)
      .finally(() => snapshot.drop())
      .catch(failureReplyOf)
      .then((file) => {
        this.#file = file;
        unsaved.bytes = 0;
      });
    return replyOf('done');
  }

  /**
   * Resumes applying entries. A `done` reply confirms that the shard acknowledged no write between the snapshot and
   * this call. That requires a ReadIndex check, because a partitioned leader does not know that it has been replaced.
   */
  async resume(): Promise<SaveReply> {
    const { driver, clock, guardAndMaintain } = this.#deps;
    const refusal = this.#refusal();
    this.#endPause();
    if (refusal !== undefined) return refusal;
    // This shard's other barrier ids count up from multiples of 2^16. An id just below such a multiple is the least
    // likely to collide. A collision would let the reply to an earlier barrier confirm this one.
    const id = (clock.random32() + 1) * 2 ** 16 - 1;
    const { promise: isConfirmed, resolve } = deferred<boolean>();
    this.#barrier = { id, resolve };
    guardAndMaintain(() => {
      driver.raft.readIndex(clock.now(), id);
      driver.flush();
    });
    return (await isConfirmed) ? replyOf('done') : replyOf('refused', 'it no longer leads the shard');
  }

  /** Handles the replies of the Raft core to read barriers. */
  advanced(reads: readonly ReadState[]): void {
    const reply = reads.find(({ id }) => id === this.#barrier?.id);
    if (reply !== undefined) this.#barrier?.resolve(reply.index >= 0);
  }

  /** Replies with the next chunk of the file. This process need not lead the shard any more. */
  async read(): Promise<SaveReply> {
    const file = this.#file;
    if (file === undefined || 'state' in file) return file ?? replyOf('wait');
    const chunk = await file.next();
    if (chunk === undefined) return replyOf('refused', 'its snapshot is truncated');
    return { state: 'done', sizeBytes: file.sizeBytes, bytes: chunk.data };
  }

  /** Ends the save and resumes applying entries. Resolves once the keyspace is no longer read and the file is gone. */
  async end(): Promise<void> {
    const { unsaved, snapshots } = this.#deps;
    if (!this.hasSnapshot) {
      // Allow log compaction until the next attempt postpones it again.
      snapshots.postponedUntilMs = 0;
      unsaved.bytes = 0;
    }
    this.#endPause();
    this.#barrier?.resolve(false);
    this.#ending.abort();
    await this.#writing;
    if (this.#file !== undefined && 'close' in this.#file) await this.#file.close().catch(logBug);
  }

  /**
   * Throws `IO` unless the save fits on the disk, because a full disk would stall the log. All shards led by this
   * process write to the same disk concurrently, so the last one to be prepared checks their total. A file's size is
   * estimated by the keyspace's memory usage.
   */
  #checkSpace(): void {
    const { unsaved, machine, store } = this.#deps;
    unsaved.bytes = native.statistics(machine.id).memoryBytes;
    const free = store.freeBytes();
    const needed = unsaved.total() + SPARE_BYTES;
    if (free >= needed) return;
    throw new HoldfastError('IO', `its disk has ${free} free bytes, and the save needs ${needed}`);
  }

  #refusal(): SaveReply | undefined {
    if (!this.leads) return replyOf('refused', 'it no longer leads the shard');
    if (this.#cancelPauseTimer !== undefined) return undefined;
    return replyOf('refused', 'it has resumed its writes, because the other shards took too long to pause');
  }

  #endPause(): void {
    if (this.#cancelPauseTimer === undefined) return;
    this.#cancelPauseTimer();
    this.#cancelPauseTimer = undefined;
    this.#deps.guardAndMaintain(() => this.#deps.driver.releaseApply());
  }

  /**
   * Writes the snapshot to the local disk, so that a slow saving process costs this leader no memory. The file is
   * unlinked as soon as it is complete and open, but competes with the log for disk space until the save ends. Until
   * it is unlinked, it is a temporary file, which the next start removes after a crash.
   */
  async #write(snapshot: NativeRdbSnapshot): Promise<SnapshotSource | SaveReply> {
    const { machine, store } = this.#deps;
    const entryId = { index: machine.applied, term: machine.appliedTerm };
    const path = store.draftPath(entryId);
    try {
      // Until the snapshot is written, it keeps the old value of each changed key, and client writes block if too many
      // pile up. This job therefore must not queue behind other shards' jobs. It uses no extra threads, because all
      // shards led by this process are written concurrently.
      await writeSnapshot({ snapshot, path }, 0, { signal: this.#ending.signal });
      return (await openFileSource(store.io, path, entryId)) ?? replyOf('refused', 'its file was removed');
    } finally {
      await store.remove(path).catch(logBug);
    }
  }
}

/** Converts a step's exception to a `failed` reply. The store keeps running, because its keys are intact. */
export function failureReplyOf(error: unknown): SaveReply {
  // The reply has no stack, so a bug is also reported here.
  logBug(error);
  const { code, message } = toHoldfastError(error);
  return replyOf('failed', `${code} ${message}`);
}

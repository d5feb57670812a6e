import { messageOf } from '../../../base/kinds.js';
import { deferred } from '../../../base/wait.js';
import type { ShardId } from '../../../engine/router.js';
import { checkCopyIsComplete } from '../../../engine/upstream-status.js';
import { HoldfastError } from '../../../errors.js';
import { type NativeSnapshot, native } from '../../../native/addon.js';
import type { Milliseconds, ReadState, Term } from '../../../raft/types.js';
import { resultOf, translated } from '../../../rdb/native-jobs.js';
import { takeSnapshot } from '../../../rdb/save.js';
import type { SaveFormat } from '../../../rdb/spread-files.js';
import type { Clock } from '../../clock.js';
import type { ShardHost } from '../../shard/shard-host.js';
import type { StateMachine } from '../../shard/state-machine.js';
import { openFileSource, type SnapshotSource } from '../../snapshot/snapshot-source.js';
import type { SnapshotStore } from '../../snapshot/snapshot-store.js';
import { POSTPONED_MS_MAX, pauseMsMax, replyOf, type SaveReply } from './save-frames.js';
import type { SpreadSnapshots } from './spread-snapshots.js';

/** The space that the file of a save must leave for the log, which is on the same disk and grows meanwhile. */
const SPARE_BYTES = 16 * 1024 * 1024;

/** The parts of a shard that a {@link LeaderSave} uses. */
export interface LeaderSaveDeps {
  readonly shard: ShardId;
  /** The expected size of the file that a save has prepared and not completed yet, and its sum over all shards. */
  readonly unsaved: { bytes: number; total(): number };
  readonly host: Pick<ShardHost, 'raft' | 'leads' | 'applyingMs' | 'holdApply' | 'releaseApply' | 'flush'>;
  readonly machine: Pick<StateMachine, 'id' | 'applied' | 'appliedTerm'>;
  readonly store: Pick<SnapshotStore, 'io' | 'freeBytes' | 'draftPath' | 'remove'>;
  readonly snapshots: Pick<SpreadSnapshots, 'isCompacting' | 'postponedUntilMs'>;
  readonly clock: Clock;
  /** Runs a callback. An exception faults the store. */
  readonly guard: (work: () => void) => void;
}

/**
 * The part of one leader in one attempt to save all shards at the same moment (rule H12). The saver calls its steps in order.
 *
 * A leader announces only the commits that it has applied (rule R6). So while it applies nothing, no process can
 * acknowledge a write that its snapshot lacks, unless another process has become the leader.
 */
export class LeaderSave {
  readonly #deps: LeaderSaveDeps;
  readonly #term: Term;
  readonly #beganAtMs: Milliseconds;
  readonly #ending = new AbortController();
  /** Set during the pause. Cancels the timer that ends it. */
  #cancelPauseTimer: (() => void) | undefined;
  /** The read barrier of {@link resume}, while it has no reply. */
  #barrier: { readonly id: number; readonly resolve: (isConfirmed: boolean) => void } | undefined;
  /** Set when the snapshot is taken. Resolves when {@link #file} is set. */
  #writing: Promise<void> | undefined;
  /** The complete file, or the reply that says why there is none. */
  #file: SnapshotSource | SaveReply | undefined;

  constructor(deps: LeaderSaveDeps) {
    this.#deps = deps;
    this.#term = deps.host.raft.term;
    this.#beganAtMs = deps.clock.now();
  }

  /** Whether this process has led since the first step, and has applied all entries of earlier leaders. */
  get leads(): boolean {
    const { host, machine } = this.#deps;
    return host.leads && host.raft.term === this.#term && machine.appliedTerm === this.#term;
  }

  get hasSnapshot(): boolean {
    return this.#writing !== undefined;
  }

  /**
   * Replies whether the snapshot could be taken now. A keyspace has one snapshot at a time, and writes must not pause
   * while a save waits for that. Among many busy shards, one is always compacting its log, so no further one begins.
   * Throws `IO` if the disk has no room for the files of this process.
   */
  prepare(): SaveReply {
    const { host, machine, store, snapshots, clock } = this.#deps;
    if (!this.leads) return replyOf('refused', 'it is not the leader');
    // All other shards would pause until this entry ends, and probably in vain.
    if (host.applyingMs > pauseMsMax(host.raft)) return replyOf('refused', 'it is running a long command');
    this.#checkSpace();
    const now = clock.now();
    if (now - this.#beganAtMs < POSTPONED_MS_MAX) snapshots.postponedUntilMs = now + pauseMsMax(host.raft);
    return replyOf(snapshots.isCompacting || store.io.isSaving(machine.id) ? 'wait' : 'done');
  }

  /** Stops applying entries, and takes the snapshot. The pause ends by itself if {@link resume} does not follow. */
  async pause(format: SaveFormat): Promise<SaveReply> {
    const { unsaved, host, machine, snapshots, clock } = this.#deps;
    if (this.#cancelPauseTimer !== undefined || this.hasSnapshot)
      return replyOf('refused', 'it was asked twice for the same snapshot');
    this.#cancelPauseTimer = clock.after(pauseMsMax(host.raft), () => this.#endPause());
    await host.holdApply();
    snapshots.postponedUntilMs = 0;
    const refusal = this.#refusal();
    if (refusal !== undefined) return refusal;
    checkCopyIsComplete([machine.id]);
    const snapshot = takeSnapshot([machine.id], format);
    if (snapshot === undefined) return replyOf('refused', 'it has begun another snapshot');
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
   * Ends the pause. The reply confirms that the shard has acknowledged no write between the snapshot and this call. A
   * leader that is cut off does not know that it has been replaced, so that needs a read barrier.
   */
  async resume(): Promise<SaveReply> {
    const { host, clock, guard } = this.#deps;
    const refusal = this.#refusal();
    this.#endPause();
    if (refusal !== undefined) return refusal;
    // The other barriers of this shard count upwards from multiples of 2^16. So the id just below such a multiple is
    // the least likely to be in use, and the reply to an earlier barrier is not taken for this one.
    const id = (clock.random32() + 1) * 2 ** 16 - 1;
    const { promise: isConfirmed, resolve } = deferred<boolean>();
    this.#barrier = { id, resolve };
    guard(() => {
      host.raft.readIndex(clock.now(), id);
      host.flush();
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

  /** Ends the pause at once. Resolves when the keys are no longer read, and the file is gone. */
  async end(): Promise<void> {
    const { unsaved, snapshots } = this.#deps;
    if (!this.hasSnapshot) {
      // The log may be compacted before the next attempt postpones that again.
      snapshots.postponedUntilMs = 0;
      unsaved.bytes = 0;
    }
    this.#endPause();
    this.#barrier?.resolve(false);
    this.#ending.abort();
    await this.#writing;
    if (this.#file !== undefined && 'close' in this.#file) await this.#file.close().catch(() => {});
  }

  /**
   * A full disk would stop the writes of the log. All shards that this process leads write their files to the same disk at
   * the same time, so the last one to be prepared checks their sum. The memory of the keys stands for the size of a file.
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
    this.#deps.guard(() => this.#deps.host.releaseApply());
  }

  /**
   * Writes the snapshot to the disk of this process, so that a slow saver costs it no memory. The file takes space from
   * the log until the save ends. It loses its name as soon as it is complete and open. Until then it is a draft, which the
   * next start removes after a crash.
   */
  async #write(snapshot: NativeSnapshot): Promise<SnapshotSource | SaveReply> {
    const { machine, store } = this.#deps;
    const mark = { index: machine.applied, term: machine.appliedTerm };
    const path = store.draftPath(mark);
    try {
      // Writers wait when a snapshot has too many old values. So this job does not queue behind those of other shards.
      // It has no further threads instead, because all shards that this process leads are written at the same time.
      const job = translated(() => snapshot.save(path, 0, false), path);
      await resultOf(job, path, { signal: this.#ending.signal });
      return (await openFileSource(store.io, path, mark)) ?? replyOf('refused', 'its file was removed');
    } finally {
      await store.remove(path).catch(() => {});
    }
  }
}

/** Returns the reply for a step that has thrown. The store continues: its keys are intact, and the file is removed. */
export function failureReplyOf(error: unknown): SaveReply {
  return replyOf('failed', `${error instanceof HoldfastError ? error.code : 'IO'} ${messageOf(error)}`);
}

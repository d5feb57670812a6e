/** Writes the memory of a faulted store into its rescue file (rule S11). Runs on the shard worker, while `rescue.ts` waits. */

import { attempt, logBug } from '../../base/bugs.ts';
import { storeClosed } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import { delay } from '../../base/wait.ts';
import { movedError } from '../../disk/durable-file.ts';
import { readBootstrap } from '../../disk/identity.ts';
import { endOf, includes, type LogHistory } from '../../disk/log-history.ts';
import { native } from '../../native/addon.ts';
import type { Configuration } from '../../raft/configuration.ts';
import { invariant } from '../../raft/invariant.ts';
import { Field } from '../../raft/native-log.ts';
import type { EntryId } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { Clock } from '../clock.ts';
import type { RescueProgress, WorkerSetup } from '../protocol.ts';
import type { Platform } from '../shard/platform.ts';
import type { ReplicatedLog } from '../shard/replicated-log.ts';
import type { MachineState } from '../shard/state-machine.ts';
import {
  CHUNK_BYTES,
  type RescuedShard,
  type RescueRecord,
  readRescue,
  readRescued,
  type ShardSnapshot,
  writeRescue,
} from './rescue-file.ts';
import { rescuedHistory } from './snapshot-history.ts';

const POLL_MS = 5;

type Shard = WorkerSetup['shards'][number];

/** An encoded snapshot that is being read. */
interface SnapshotBytes {
  read(bytesMax: number): Promise<Uint8Array>;
  close(): Promise<void>;
}

/** The faulted store whose memory is saved. */
export interface RescueSource {
  readonly machineOf: Platform['machine'];
  readonly shards: readonly Shard[];
  /** Describes the member that the directory belongs to. */
  readonly member: Omit<RescueRecord, 'shards'>;
  logOf(shard: ShardId): ReplicatedLog | undefined;
  /** Starts a snapshot, or returns undefined while keys are locked. */
  encode(
    shard: Shard,
    entryId: EntryId,
    state: MachineState & { readonly configuration: Configuration },
  ): SnapshotBytes | undefined;
}

interface OwnSnapshot extends ShardSnapshot {
  readonly history: LogHistory;
}

/** The snapshot that goes into the rescue file. */
interface ChosenSnapshot extends ShardSnapshot {
  readonly isOwn: boolean;
  /** Whether it has all entries that the existing rescue file has for its shard. */
  readonly includesSaved: boolean;
}

/**
 * Prefers the `saved` shard only if it includes all that this process has applied. Its index is not enough (rule P6): the
 * file may be that of an earlier fault, which someone has put back after the store had continued without it.
 */
async function newerOf(
  dir: string,
  own: OwnSnapshot,
  saved: RescuedShard | undefined,
): Promise<ChosenSnapshot> {
  const history = saved && (await rescuedHistory(dir, saved));
  if (saved && history && includes(history, endOf(own.history)))
    return { entryId: saved.entryId, chunks: readRescued(dir, saved), isOwn: false, includesSaved: true };
  return {
    ...own,
    isOwn: true,
    includesSaved: history !== undefined && includes(own.history, endOf(history)),
  };
}

export class RescueWriter {
  progress: RescueProgress = { bytes: 0 };
  readonly #clock: Clock;
  readonly #done: Promise<void>;
  #isClosed = false;

  /**
   * Starts the rescue. The store must have faulted, and this process must hold the lock of `dir`.
   *
   * @param prepare - Throws if the keys in memory cannot be trusted.
   */
  constructor(dir: string, clock: Clock, prepare: () => RescueSource) {
    this.#clock = clock;
    this.#done = this.#save(dir, prepare)
      .then(() => undefined)
      .catch((error) => {
        logBug(error);
        return messageOf(error);
      })
      .then((failure) => {
        this.progress = { ...this.progress, outcome: { failure } };
      });
  }

  /** Aborts the rescue, and resolves when it no longer uses the directory or the keys. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#done;
  }

  async #save(dir: string, prepare: () => RescueSource): Promise<void> {
    const source = prepare();
    const { bootstrap } = source.member;
    const own = await Promise.all(source.shards.map((shard) => this.#snapshotOf(source, shard)));
    // The standbys get the lock in turn, and each may have applied more or less of a shard than the previous one.
    const previous = readRescue(dir);
    const saved = previous?.bootstrap.clusterId === bootstrap.clusterId ? previous.shards : [];
    const snapshots = await Promise.all(own.map((snapshot, shard) => newerOf(dir, snapshot, saved[shard])));
    if (!snapshots.some(({ isOwn }) => isOwn)) return;
    // The directory may have been emptied and filled with another store, which a rescue file would keep from starting
    // (rule I8). A backup of this store has the same `logId`, even if it predates a recovery.
    const found = attempt(() => readBootstrap(dir));
    if (found !== undefined && found.logId !== bootstrap.logId) throw movedError(dir);
    await writeRescue(dir, source.member, snapshots, {
      includesEarlier: snapshots.every(({ includesSaved }) => includesSaved),
      onProgress: (bytes) => {
        if (this.#isClosed) throw storeClosed();
        this.progress = { bytes };
      },
    });
  }

  async #snapshotOf(source: RescueSource, { shard, keyspace }: Shard): Promise<OwnSnapshot> {
    const log = source.logOf(shard);
    const machine = source.machineOf(keyspace);
    invariant(log !== undefined, 'S11: a process that has the data has a log');
    machine.follow(log);
    // The fault does not stop an entry that is running on another thread, and the keys match no index until it has finished.
    if (log.get(Field.executing) >= 0) {
      while (native.machineIsExecuting(keyspace, false)) await this.#pause();
      machine.finishEntry(this.#clock.now());
    }
    native.checkNotFaulted(keyspace);
    const entryId: EntryId = { index: machine.applied, term: machine.appliedTerm };
    const state = { ...machine.save(), configuration: log.configurations.at(entryId.index) };
    const history = { terms: state.terms, last: entryId };
    const chunks = this.#chunksOf(() => source.encode({ shard, keyspace }, entryId, state));
    return { entryId, history, chunks };
  }

  async *#chunksOf(take: () => SnapshotBytes | undefined): AsyncGenerator<Uint8Array> {
    let taken = take();
    for (; taken === undefined; taken = take()) await this.#pause();
    const { read, close } = taken;
    try {
      for (let chunk = await read(CHUNK_BYTES); chunk.length > 0; chunk = await read(CHUNK_BYTES))
        yield chunk;
    } finally {
      await close();
    }
  }

  async #pause(): Promise<void> {
    await delay(this.#clock, POLL_MS);
    if (this.#isClosed) throw storeClosed();
  }
}

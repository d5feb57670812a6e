/** Writes the memory of a faulted store into its rescue file (rule S11). `app/rescue.ts` decides whether to, and waits. */
import { storeClosed } from '../../base/errors.js';
import { messageOf } from '../../base/kinds.js';
import { delay } from '../../base/wait.js';
import { endOf, includes, type LogHistory } from '../../disk/log-history.js';
import {
  CHUNK_BYTES,
  type RescuedShard,
  readRescue,
  readRescued,
  type ShardSnapshot,
  writeRescue,
} from '../../disk/rescue-file.js';
import { native } from '../../native/addon.js';
import { invariant } from '../../raft/invariant.js';
import { Field } from '../../raft/native-log.js';
import type { EntryId } from '../../raft/types.js';
import type { RescueProgress, WorkerSetup } from '../protocol.js';
import { rescuedHistory } from '../snapshot/snapshot-history.js';
import { SnapshotStore } from '../snapshot/snapshot-store.js';
import type { Run } from './run.js';

const POLL_MS = 5;

interface OwnSnapshot extends ShardSnapshot {
  readonly history: LogHistory;
}

/**
 * Prefers the `saved` shard only if it includes all that this process has applied. Its index is not enough (rule P6): the
 * file may be that of an earlier fault, which someone has put back after the store had continued without it.
 */
async function newerOf(
  dir: string,
  own: OwnSnapshot,
  saved: RescuedShard | undefined,
): Promise<ShardSnapshot> {
  if (saved === undefined) return own;
  const history = await rescuedHistory(dir, saved);
  if (history === undefined || !includes(history, endOf(own.history))) return own;
  return { entryId: saved.entryId, chunks: readRescued(dir, saved) };
}

export class Rescue {
  progress: RescueProgress = { bytes: 0 };
  readonly #run: Run;
  readonly #done: Promise<void>;
  #isClosed = false;

  /** Starts the rescue. `run` must have faulted, and this process must hold the lock of `dir`. */
  constructor(run: Run, dir: string) {
    this.#run = run;
    this.#done = this.#save(dir)
      .then(() => undefined, messageOf)
      .then((failure) => {
        this.progress = { ...this.progress, outcome: { failure } };
      });
  }

  /** Aborts the rescue, and resolves when it no longer uses the directory or the keys. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#done;
  }

  async #save(dir: string): Promise<void> {
    const { worker, setup, membership, identity } = this.#run;
    worker.prepareRescue();
    const { bootstrap } = membership;
    invariant(bootstrap !== undefined, 'S11: a process that has the data belongs to a cluster');
    const own = await Promise.all(setup.shards.map((parts) => this.#snapshotOf(parts, bootstrap.logId)));
    // The standbys get the lock in turn, and each may have applied more or less of a shard than the previous one.
    const previous = readRescue(dir);
    const saved = previous?.bootstrap.clusterId === bootstrap.clusterId ? previous.shards : [];
    const snapshots = await Promise.all(own.map((snapshot, shard) => newerOf(dir, snapshot, saved[shard])));
    if (snapshots.every((snapshot, shard) => snapshot !== own[shard])) return;
    const member = setup.joined?.identity ?? {
      name: setup.settings.self.name,
      members: identity?.members ?? [],
    };
    await writeRescue(dir, { ...member, bootstrap }, snapshots, (bytes) => {
      if (this.#isClosed) throw storeClosed();
      this.progress = { bytes };
    });
  }

  async #snapshotOf(
    { shard, keyspace }: WorkerSetup['shards'][number],
    clusterId: string,
  ): Promise<OwnSnapshot> {
    const { platform } = this.#run;
    const log = this.#run.logOf(shard);
    const machine = platform.machine(keyspace);
    invariant(log !== undefined, 'S11: a process that has the data has a log');
    machine.follow(log);
    // The fault does not stop an entry that is running on another thread, and the keys match no index until it has finished.
    if (log.get(Field.executing) >= 0) {
      while (native.machineIsExecuting(keyspace, false)) await this.#pause();
      machine.finishEntry(platform.clock.now());
    }
    native.checkNotFaulted(keyspace);
    const entryId: EntryId = { index: machine.applied, term: machine.appliedTerm };
    const state = { ...machine.save(), configuration: log.configurations.at(entryId.index) };
    const store = new SnapshotStore({ clusterId, shard }, undefined, platform.io);
    const history = { terms: state.terms, last: entryId };
    return { entryId, history, chunks: this.#encode(() => store.stream(keyspace, entryId, state)) };
  }

  async *#encode(take: () => ReturnType<SnapshotStore['stream']>): AsyncGenerator<Uint8Array> {
    let taken = take();
    for (; taken === undefined; taken = take()) await this.#pause();
    const { read, close } = taken.stream;
    try {
      for (let chunk = await read(CHUNK_BYTES); chunk.length > 0; chunk = await read(CHUNK_BYTES))
        yield chunk;
    } finally {
      await close();
    }
  }

  async #pause(): Promise<void> {
    await delay(this.#run.platform.clock, POLL_MS);
    if (this.#isClosed) throw storeClosed();
  }
}

/** Temporary storage for an incoming snapshot until the Raft core accepts it. */
import { existsSync } from 'node:fs';
import { attempt, logBug } from '../../base/bugs.ts';
import { within } from '../../base/wait.ts';
import { listSnapshots, type SnapshotFile } from '../../disk/snapshot-files.ts';
import type { SnapshotOffer } from '../../net/codec/snapshot-codec.ts';
import type { Watched } from '../../rdb/index.ts';
import type { SnapshotsDeps } from './snapshot-deps.ts';
import type { SnapshotState } from './snapshot-store.ts';

/** What error messages call a snapshot that has no file. */
const RECEIVED = "the leader's snapshot";
/** A sync of the log queues behind the snapshot's bytes on the same disk, so the file is synced in small steps. */
const SYNC_BYTES = 2 * 1024 * 1024;
/** Where even small syncs are slow, the steps grow rather than holding the transfer below this rate, about 50 MB/s. */
const BYTES_PER_MS_MIN = 50_000;
/** The largest step, because a sync shows no progress (rule S7). */
const SYNC_BYTES_MAX = 32 * 1024 * 1024;

type DraftDeps = Pick<SnapshotsDeps, 'store' | 'machine' | 'clock'>;

/** A snapshot that is being received. Only {@link Draft.load} changes the keyspace. */
export interface Draft {
  /** Appends the next bytes. The caller reuses their memory when the promise has resolved. */
  write(bytes: Uint8Array): Promise<void>;
  /** Called after the last bytes. Makes them durable. */
  sync(): Promise<void>;
  /** Replaces the keys, as `SnapshotStore.load` does. */
  load(onReplaced: () => void, watched: Watched): Promise<SnapshotState>;
  /** Keeps the loaded snapshot for the next start, as `SnapshotStore.publish` does. */
  publish(wait: () => Promise<boolean>): Promise<unknown>;
  /** Whether the active process has deleted the file, as it does after each newer snapshot. That is not a failure. */
  isGone?(): boolean;
  /** Frees everything that was written. */
  remove(): Promise<void>;
}

/** Creates the draft for an offered snapshot. Throws if the thread that it needs cannot be started. */
export function createDraft(deps: DraftDeps, offer: SnapshotOffer): Draft {
  return (deps.store.isDurable ? fileDraft : stagedDraft)(deps, offer);
}

/**
 * Returns a snapshot in a standby's own directory that can take the place of the offered one (rule S4).
 *
 * If the active process is a follower, its snapshots have other indexes than the leader's. An older one is useless, because
 * the leader may have dropped the entries after it. A newer one is certain to be in the leader's history only if it ends in
 * the leader's term (rule P4).
 */
export function findSharedFile(
  dir: string,
  { entryId: offered, term }: SnapshotOffer,
): SnapshotFile | undefined {
  return attempt(() => listSnapshots(dir))?.find(
    ({ entryId }) =>
      entryId.index >= offered.index &&
      entryId.term === (entryId.index === offered.index ? offered.term : term),
  );
}

/** Loads a file that belongs to the active process. Once the loader has opened it, that process can safely delete it. */
export function sharedDraft({ store, machine }: DraftDeps, { path, entryId }: SnapshotFile): Draft {
  const nothing = async () => {};
  const load: Draft['load'] = (...how) => store.load(path, machine.id, entryId, ...how);
  const isGone = () => !existsSync(path);
  return { load, isGone, write: nothing, sync: nothing, publish: nothing, remove: nothing };
}

/** Receives a snapshot into a temporary file and loads it once complete. A durable peer needs that file anyway. */
function fileDraft({ store, machine, clock }: DraftDeps, { entryId }: SnapshotOffer): Draft {
  const path = store.draftPath(entryId);
  const opening = store.io.open(path, 'w');
  // Catch-all: each step awaits `opening`.
  opening.catch(() => {});
  let unsyncedBytes = 0;
  // The latest background sync. It is replaced only after it has succeeded, because a later sync would not repeat its error.
  let synced = Promise.resolve(true);
  return {
    write: async (bytes) => {
      const file = await opening;
      await file.writeFile(bytes);
      unsyncedBytes += bytes.length;
      if (unsyncedBytes < SYNC_BYTES) return;
      const mayRunAhead = unsyncedBytes < SYNC_BYTES_MAX;
      const graceMs = bytes.length / BYTES_PER_MS_MIN;
      const isLastSyncDone = await (mayRunAhead ? within(synced, graceMs, { clock }) : synced);
      if (!isLastSyncDone) return;
      unsyncedBytes = 0;
      synced = file.sync().then(() => true);
      // Catch-all: `sync` or `remove` awaits `synced`.
      synced.catch(() => {});
    },
    sync: async () => {
      const file = await opening;
      await synced;
      await file.sync();
      await file.close();
    },
    load: (...how) => store.load(path, machine.id, entryId, ...how),
    publish: (wait) => store.publish(path, entryId, wait),
    remove: async () => {
      await synced.catch(logBug);
      await (await opening).close().catch(logBug);
      await store.remove(path);
    },
  };
}

/**
 * Without a directory, each chunk is loaded into staging tables when it arrives. Readers cannot see these
 * tables, so rule S3 holds whether the keyspace has keys or not.
 */
function stagedDraft({ store, machine }: DraftDeps, offer: SnapshotOffer): Draft {
  const stream = store.io.loadStream(machine.id, offer.sizeBytes, RECEIVED);
  return {
    write: stream.write,
    sync: async () => {},
    load: async (onReplaced) => {
      stream.commit();
      const { aux } = await stream.ended;
      onReplaced();
      return store.stateOf(RECEIVED, aux, offer.entryId);
    },
    publish: async () => {},
    remove: stream.close,
  };
}

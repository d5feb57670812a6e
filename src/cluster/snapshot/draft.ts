/** Temporary storage for an incoming snapshot until the Raft core accepts it. */
import type { SnapshotOffer } from '../../net/codec/snapshot-codec.js';
import { writeAll } from '../../platform/new-file.js';
import type { SnapshotsDeps } from './snapshot-deps.js';
import type { SnapshotState } from './snapshot-store.js';

/** What error messages call a snapshot that has no file. */
const RECEIVED = "the leader's snapshot";

/** A snapshot that is being received. Only {@link Draft.load} changes the keyspace. */
export interface Draft {
  /** Appends the next bytes. The caller reuses their memory when the promise has resolved. */
  write(bytes: Uint8Array): Promise<void>;
  /** Called after the last bytes. Makes them durable. */
  sync(): Promise<void>;
  /** Replaces the keys, as `SnapshotStore.load` does. */
  load(onReplaced: () => void): Promise<SnapshotState>;
  /** Keeps the loaded snapshot for the next start, as `SnapshotStore.publish` does. */
  publish(wait: () => Promise<boolean>): Promise<unknown>;
  /** Frees everything that was written. */
  remove(): Promise<void>;
}

/** Creates the draft for an offered snapshot. Throws if the thread that it needs cannot be started. */
export function createDraft(deps: Pick<SnapshotsDeps, 'store' | 'machine'>, offer: SnapshotOffer): Draft {
  return (deps.store.isDurable ? fileDraft : stagedDraft)(deps.store, deps.machine.id, offer);
}

/** Receives a snapshot into a temporary file and loads it once complete. A durable peer needs that file anyway. */
function fileDraft(store: SnapshotsDeps['store'], keyspace: number, { entryId }: SnapshotOffer): Draft {
  const path = store.draftPath(entryId);
  const opening = store.io.open(path, 'w');
  opening.catch(() => {});
  return {
    write: async (bytes) => writeAll(await opening, bytes),
    sync: async () => {
      const file = await opening;
      await file.sync();
      await file.close();
    },
    load: (onReplaced) => store.load(path, keyspace, entryId, onReplaced),
    publish: (wait) => store.publish(path, entryId, wait),
    remove: async () => {
      await (await opening).close().catch(() => {});
      await store.remove(path);
    },
  };
}

/**
 * Without a directory, each chunk is loaded into staging tables when it arrives. Readers cannot see these
 * tables, so rule S3 holds whether the keyspace has keys or not.
 */
function stagedDraft(store: SnapshotsDeps['store'], keyspace: number, offer: SnapshotOffer): Draft {
  const stream = store.io.loadStream(keyspace, offer.sizeBytes, RECEIVED);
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

/**
 * The first phase of a take-over, which runs while the process is still a replica (rule W3). It contains the steps that
 * can fail on a damaged directory, exhausted resources or a wrong address. Stopping the replica is irreversible, so a
 * later failure would fault this process, and then every other process that acquires the lock in turn.
 */
import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import { HoldfastError } from '../../base/errors.js';
import type { DiskThread } from '../../disk/disk-thread.js';
import { fileError, freeBytesOf } from '../../disk/durable-file.js';
import { Identity, shardDirectory } from '../../disk/identity.js';
import { native } from '../../native/addon.js';
import { checkCanListen, retryWhileInUse } from '../../net/address-in-use.js';
import type { WorkerSetup } from '../protocol.js';
import { type BytesAfter, DiskLog, type StoredLog } from '../shard/log-storage.js';
import type { ReplicatedLog } from '../shard/replicated-log.js';
import { type KeptShard, TakeOver } from './take-over.js';

/** Room for the headers of the files, and for the entries that the replica applies until it stops. */
const SPARE_BYTES = 256 * 1024;
/** File descriptors reserved for the snapshots, listeners and identity that the take-over's second phase opens. */
const SPARE_DESCRIPTORS = 8;

/** The opened files with which the process starts as the member. */
export interface Prepared {
  readonly identity: Identity;
  /** Indexed by shard. */
  readonly logs: readonly NonNullable<KeptShard['opened']>[];
}

/** What {@link prepareTakeOver} needs from the running replica. */
export interface RunningReplica {
  readonly disk: DiskThread;
  /** Returns the in-memory log, which is still changing. */
  logOf(shard: number): ReplicatedLog | undefined;
  /** Receives the error of a log that has failed after it was opened. */
  onLogError(error: HoldfastError): void;
}

/**
 * Opens the identity and the logs in `dir`, and checks the address, the free space and the descriptors. After a rejection, the replica is
 * unchanged, and the caller has to close the logs on `replica.disk`.
 *
 * @throws HoldfastError The errors of `Identity.open` and `LogFile.open`. `IO` for the other checks.
 */
export async function prepareTakeOver(
  dir: string,
  setup: WorkerSetup,
  replica: RunningReplica,
): Promise<Prepared> {
  const { self, isUnnamed, shards, copies, limits, listen } = setup.settings;
  const expected = { shards, copies, limits: { ...limits } };
  const identity = Identity.open(dir, { name: self.name, isUnnamed, expected });
  const opened = await Promise.all(
    setup.shards.map((parts) => openLog(dir, parts, identity.founding?.logId, replica)),
  );
  if (listen !== undefined) await retryWhileInUse(() => checkCanListen(listen), true);
  const neededBytes = opened.reduce((sum, log) => sum + log.missingBytes(), 0);
  checkSpace(dir, neededBytes);
  checkDescriptors(dir);
  return { identity, logs: opened.map(({ use }) => use) };
}

async function openLog(
  dir: string,
  { shard, keyspace }: WorkerSetup['shards'][number],
  clusterId: string | undefined,
  replica: RunningReplica,
) {
  if (clusterId === undefined)
    throw new HoldfastError('FOREIGN', `${dir} belongs to no cluster; open the store again`);
  let bytesAfter: BytesAfter = () => 0;
  const location = { dir: shardDirectory(dir, shard), shard, clusterId, versions: native.clusterVersions };
  const { writer, content } = await replica.disk.open(location, replica.onLogError);
  const stored = { ...content, log: new DiskLog(writer, content.mark, (index) => bytesAfter(index)) };
  return {
    missingBytes: () => missingBytes(replica.logOf(shard), stored, keyspace),
    use(ofNewLog: BytesAfter): StoredLog {
      bytesAfter = ofNewLog;
      return stored;
    },
  };
}

/** Estimates the bytes that `TakeOver.storeApplied` will write, using the keyspace's memory usage for a snapshot. */
function missingBytes(replicated: ReplicatedLog | undefined, stored: StoredLog, keyspace: number): number {
  if (replicated === undefined || stored.mark.index > replicated.applied) return 0;
  const missing = new TakeOver().missingEntries(replicated, stored);
  if (missing === undefined) return Math.max(1, native.statistics(keyspace).memoryBytes);
  return missing.reduce((sum, { data }) => sum + Math.max(1, data.length), 0);
}

/**
 * Checks the free disk space. A process with nothing to write may take over on a full disk, like any normal start. That
 * is always the case in a store without peers, where no other member could serve reads.
 */
function checkSpace(dir: string, neededBytes: number): void {
  if (neededBytes === 0) return;
  const freeBytes = freeBytesOf(dir);
  const wantedBytes = neededBytes + SPARE_BYTES;
  if (freeBytes >= wantedBytes) return;
  const text = `${dir} has ${freeBytes} free bytes, but this process needs ${wantedBytes} to take it over`;
  throw new HoldfastError('IO', `${text}; free or enlarge the disk`);
}

/** The logs may have used the last file descriptors, and running out in the second phase would fault this process. */
function checkDescriptors(dir: string): void {
  const spare: number[] = [];
  try {
    while (spare.length < SPARE_DESCRIPTORS) spare.push(openSync(devNull, 'r'));
  } catch (error) {
    throw fileError('take over', dir, error);
  } finally {
    for (const fd of spare) closeSync(fd);
  }
}

/** The steps of commands on a process that lacks some shards. Their leaders take its place. */
import { createReadStream, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { logBug } from '../../base/bugs.ts';
import { LeaderPages, PartialModeReader } from '../../cluster/partial/app/leader-pages.ts';
import type { PartialModeSaveServices } from '../../cluster/partial/app/partial-saves.ts';
import type { LeaderReads } from '../../commands/partial-reads.ts';
import { RUNS_SCRIPT } from '../../commands/script-caller.ts';
import { largestShardOf } from '../../engine/partial/shard-memory.ts';
import { checkCopyIsComplete } from '../../engine/upstream-status.ts';
import { temporaryRdbPath } from '../../platform/temporary-files.ts';
import { error, integer } from '../../resp/codec/encode.ts';
import type { StoreStatus } from '../../status/status.ts';
import type { Client, ServerContext, StoreServices } from '../client.ts';
import { fieldsOf, type ShardSizes } from '../commands/keyspace-info.ts';
import { ALMOST_FULL, human, size } from '../commands/memory.ts';
import type { Distribution, MemoryScope, SnapshotFile, SnapshotOptions } from '../distribution.ts';
import { DECLARED, startLink } from '../replication/commands.ts';
import { PIECE_BYTES } from '../replication/snapshot-file.ts';
import { confirmedInTime, lacksMajority, readableShards, topologyOf } from '../topology/view.ts';
import { isTrackedRead } from '../tracking.ts';
import { type CLUSTER_STEPS, confirmsLeaders, votesOf, withSubstitutes } from './topology.ts';
import { awaitedIndexes, awaitedStatus, disksWith, followersWith } from './wait.ts';

/** The stream consists of the writes that one process applies. With partial replication, these are only those of some shards. */
const NO_REPLICAS =
  'ERR a cluster with the copies option cannot have Redis replicas, because no process applies all writes; ' +
  'use holdfast rdb save and holdfast rdb restore';

export function partialModeDistribution(reads: LeaderReads, nodeSteps: typeof CLUSTER_STEPS): Distribution {
  /** A leader may reply only after the page that has asked it, so the next request of the client takes that reply. */
  const pagesOf = new WeakMap<Client, LeaderPages>();
  const recentSizes = sizesCache(reads);
  return {
    ...nodeSteps,
    // It counts the same keys as `DBSIZE` for this client. Clients send `INFO` when they connect, and a failed shard must not keep
    // them from the other shards. So the section is omitted if a leader does not reply in time. If the client has asked for it by
    // name, the command waits as a read does, and fails with the error of that shard.
    async keyspaceFields(server, status, client, wanted) {
      const topology = topologyOf(server, status);
      const isNamed = wanted.includes('keyspace');
      const shards = client.cluster.isEnabled
        ? readableShards(topology, client)
        : status.shards.map(({ shard }) => shard);
      if (!isNamed && shards.some((shard) => lacksMajority(topology, shard))) return undefined;
      const sizesOf = (shard: number) =>
        isNamed ? sizesAtLeader(reads, shard) : recentSizes(shard, server.nowMs());
      const fields = Promise.all(shards.map(sizesOf)).then(fieldsOf);
      return isNamed ? fields : confirmedInTime(fields);
    },
    memoryScope,
    changesReader(client, { keyspaces }) {
      const pages = pagesOf.getOrInsertComputed(client, () => new LeaderPages(reads.requestBytes));
      return new PartialModeReader(keyspaces, pages);
    },
    // A script may run in another process, so its declared keys count too.
    isTrackedRead: (name) => RUNS_SCRIPT.test(name.toLowerCase()) || isTrackedRead(name),
    awaitedStatus,
    awaitedIndexes: (goal, status, signal) => awaitedIndexes(reads, goal, status, signal),
    followersWith,
    disksWith,
    startLink: (client, ...rest) =>
      DECLARED.get(client)?.isRdbOnly ? startLink(client, ...rest) : error(NO_REPLICAS),
    waitForReplicas: () => error(NO_REPLICAS),
    // The save itself waits for each shard, and its error names the one that has no majority.
    prepareSnapshot: async ({ keyspaces }) => checkCopyIsComplete(keyspaces.slice(0, 1)),
    saveSnapshot: saveAllShardsToFile,
    // A shard fails alone, as in Redis with `cluster-require-full-coverage no`. ioredis does not connect while the state is `fail`.
    slotsMin: 1,
    confirmsLeaders: (before) => confirmsLeaders(reads, before),
    votesOf,
    forClients: withSubstitutes,
    isReplicaOf: (shard, { shards }) => shards[shard]?.isHosted !== false,
  };
}

function memoryScope({ keyspaces }: ServerContext, { shards }: StoreStatus): MemoryScope {
  const held = shards.filter(({ isHosted }) => isHosted).length;
  const total = shards.length;
  const info = { holdfast_hosted_shards: held, holdfast_total_shards: total };
  const stats = { 'shards.hosted': integer(held), 'shards.total': integer(total) };
  const doctor = [`These are the keys of the ${held} of ${total} shards that this process hosts.`];
  const largest = largestShardOf(keyspaces);
  if (largest === undefined) return { info, stats, doctor };
  const { usedBytes, budgetBytes } = largest;
  const isNear = usedBytes > budgetBytes * ALMOST_FULL;
  const nearLimit = isNear
    ? `A shard is near or at ${human(budgetBytes)}, its share of the limit`
    : undefined;
  const sizes = {
    ...size('maxmemory_per_shard', budgetBytes),
    ...size('used_memory_largest_shard', usedBytes),
  };
  return { info: { ...info, ...sizes }, stats, doctor, nearLimit };
}

async function sizesAtLeader(reads: LeaderReads, shard: number): Promise<ShardSizes> {
  return (await reads.request(shard, ['HOLDFAST.SIZES'])) as [number, number, number][];
}

/** A leader locks all its keys to count them, and clients send `INFO` whenever they connect. */
const REUSE_MS = 1_000;

/** Returns a function that reuses the last request to the leader of each shard. */
function sizesCache(reads: LeaderReads): (shard: number, nowMs: number) => Promise<ShardSizes> {
  const recent: { readonly atMs: number; readonly sizes: Promise<ShardSizes> }[] = [];
  return (shard, nowMs) => {
    const last = recent[shard];
    if (last !== undefined && nowMs - last.atMs < REUSE_MS) return last.sizes;
    const sizes = sizesAtLeader(reads, shard);
    recent[shard] = { atMs: nowMs, sizes };
    return sizes;
  };
}

/**
 * Saves a cluster with partial replication as an RDB file. The application's thread does it, so that this save takes turns with
 * its others. With `stale`, the result has the greatest possible age of the data.
 */
async function saveAllShardsToFile(
  { store, settings }: ServerContext,
  { rdbVersion, freshness }: SnapshotOptions,
  signal: AbortSignal,
): Promise<SnapshotFile> {
  const path = temporaryRdbPath(settings.get('dir') || tmpdir());
  const saves = store as StoreServices & PartialModeSaveServices;
  const abort = (): void => void saves.abortSave(path).catch(logBug);
  signal.addEventListener('abort', abort);
  try {
    const options = {
      stale: freshness === 'stale',
      ...(rdbVersion !== undefined && { version: rdbVersion }),
    };
    const { bytes, stalenessMs } = await saves.saveForClient(path, options);
    const content = createReadStream(path, { fd: openSync(path, 'r'), highWaterMark: PIECE_BYTES });
    return { offset: 0, bytes, content, stalenessMs };
  } finally {
    signal.removeEventListener('abort', abort);
    // The call is synchronous, because this thread may end directly after its last connection.
    rmSync(path, { force: true });
  }
}

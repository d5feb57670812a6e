/** Takes a backup of a Redis server, or of all masters of a Redis Cluster as a single file. */
import { HoldfastError } from '../../errors.js';
import type { Output } from '../../rdb/output.js';
import type { ReachOptions } from '../../redis-client/byte-source.js';
import { type RedisAddress, redisLabel, serverAt } from '../../redis-client/redis-address.js';
import { mastersOf, type SlotRange, slotRanges } from '../../redis-client/redis-slots.js';
import { ask, connectedTo, type DumpOptions, patiently, takeDump } from '../../redis-client/replica.js';
import { inspectRdb, type Report } from '../inspect.js';
import { joinFiles } from '../join.js';

/** Writes the backup to `output`. */
export async function dumpRedis(
  address: RedisAddress,
  output: Output,
  options: DumpOptions,
): Promise<{ report: Report; sources: number }> {
  const { signal } = options;
  const watched = signal === undefined ? {} : { signal };
  const before = await clusterOf(address, options);
  if (before.length === 0 && address.db === undefined) {
    await takeDump(address, output.temporary, options);
    return { report: await inspectRdb(output.temporary, watched), sources: 1 };
  }
  const servers = before.length === 0 ? [redisLabel(address)] : mastersOf(before);
  const totals = servers.map(() => 0);
  const parts = await Promise.all(
    servers.map(async (server, i) => {
      const path = output.part();
      const onProgress = (done: number): void => {
        totals[i] = done;
        options.onProgress(
          totals.reduce((sum, bytes) => sum + bytes, 0),
          undefined,
        );
      };
      await takeDump(serverAt(address, server), path, { ...options, onProgress });
      return path;
    }),
  );
  await unchanged(address, before, options);
  const reports = await Promise.all(parts.map((part) => inspectRdb(part, watched)));
  const filter = address.db === undefined ? {} : { db: address.db };
  await joinFiles(parts, reports, output.temporary, { ...watched, filter, aux: auxOf(reports) });
  return { report: await inspectRdb(output.temporary, watched), sources: parts.length };
}

/** Returns the metadata that is equal in all files. */
function auxOf(reports: readonly Report[]): [string, string][] {
  const [first, ...others] = reports.map(({ aux }) => aux.filter(([name]) => KEPT_AUX.has(name)));
  return (first ?? []).filter(([name, value]) =>
    others.every((aux) => aux.some(([other, also]) => other === name && also === value)),
  );
}

const KEPT_AUX: ReadonlySet<string> = new Set(['redis-ver', 'valkey-ver', 'redis-bits', 'aof-base']);

/** Throws if slots have moved during the backup. Their keys could be in two files or in none. */
async function unchanged(
  address: RedisAddress,
  before: readonly SlotRange[],
  options: DumpOptions,
): Promise<void> {
  if (before.length === 0) return;
  const text = (ranges: readonly SlotRange[]): string =>
    ranges
      .map(({ first, last, master }) => `${first}-${last} ${master}`)
      .sort()
      .join();
  const after = await clusterOf(address, options);
  if (text(after) === text(before)) return;
  throw new HoldfastError('TRYAGAIN', `${redisLabel(address)}: slots moved during the backup`);
}

/** Returns the masters and their slots, or an empty array if the server has all keys. */
function clusterOf(address: RedisAddress, options: DumpOptions): Promise<SlotRange[]> {
  return patiently(options, async () => {
    const source = await connectedTo(address, options);
    try {
      const ranges = await slotRanges((...argv) => ask(source, argv), address);
      if (ranges.some(({ hasAllSlots }) => hasAllSlots)) return [];
      for (const master of mastersOf(ranges)) await settled(serverAt(address, master), options);
      return ranges;
    } finally {
      source.close();
    }
  });
}

/** Throws if the master is importing or migrating slots. */
async function settled(address: RedisAddress, options: ReachOptions): Promise<void> {
  const source = await connectedTo(address, options);
  try {
    const nodes = String(await ask(source, ['CLUSTER', 'NODES']));
    const own = nodes.split('\n').find((line) => line.includes('myself'));
    if (own?.includes('[') !== true) return;
    throw new HoldfastError('TRYAGAIN', `${source.label}: slots are being moved`);
  } finally {
    source.close();
  }
}

/** Saves the data of a holdfast peer, of a Redis server, or of all masters of a Redis Cluster as a single file. */
import { isAbsolute } from 'node:path';
import { HoldfastError } from '../../../base/errors.ts';
import { keepHeadroom } from '../../../disk/log-headroom.ts';
import type { NewFile } from '../../../platform/new-file.ts';
import { isDataDirectory } from '../../../platform/ownership.ts';
import { type RedisAddress, redisLabel, serverAt } from '../../../resp/client/redis-address.ts';
import { type ReachOptions, RedisConnection } from '../../../resp/client/redis-connection.ts';
import { mastersOf, type SlotRange, slotRanges } from '../../../resp/client/redis-slots.ts';
import { type DumpOptions, patiently, takeDump } from '../../../resp/client/replica.ts';
import { MISSING_SHARDS, PER_SHARD_FIELD } from '../../consistency.ts';
import { joinFiles } from '../../join.ts';
import { inspectRdb, type Report } from '../inspect.ts';
import { type Addresses, firstContact } from './first-contact.ts';

/** Options of a save. */
export interface PsyncOptions extends DumpOptions {
  /** The RDB version of the file. Only holdfast lets the client choose it. */
  readonly version: number | undefined;
  /** Whether a holdfast peer sends its data without asking a majority. */
  readonly stale: boolean;
}

/** What a save has written. */
export interface Dump {
  readonly report: Report;
  /** Number of servers that the data comes from. */
  readonly sources: number;
  /** The greatest possible age of the data in milliseconds. 0 unless the save is stale. */
  readonly stalenessMs: number;
}

const SURVIVOR_ADVICE =
  '. Without that port, call store.save(path, { stale: true }) in the process of the peer, or continue with holdfast recover --peer';

/** Writes the data of the first server that replies to `output`. */
export async function dumpRedis(addresses: Addresses, output: NewFile, options: PsyncOptions): Promise<Dump> {
  const { timeoutMs, retryMs, signal = new AbortController().signal, version, stale } = options;
  // A server that runs a slow command must not make the save fail, unless there is another one to ask.
  const replyMs = addresses.length > 1 ? timeoutMs : Math.max(timeoutMs, retryMs);
  const { address, connection, isHoldfast } = await patiently(options, () =>
    firstContact(addresses, { timeoutMs, replyMs, signal }, stale ? SURVIVOR_ADVICE : ''),
  );
  try {
    if (isHoldfast) await protectLocalLog(connection);
  } finally {
    connection.close();
  }
  if (isHoldfast) {
    // Each peer sends all shards. It is not asked for its slots, which it names only with a majority.
    const declarations = [['holdfast-save', stale ? 'stale' : 'fresh']];
    if (version !== undefined) declarations.push(['holdfast-rdb-version', String(version)]);
    return dumpMasters(address, [], output, { ...options, declarations });
  }
  if (version !== undefined)
    throw new TypeError("option 'version' needs a holdfast store: Redis writes its own version");
  if (stale) throw new TypeError("option 'stale' needs a holdfast store");
  return dumpMasters(address, await clusterOf(address, options), output, options);
}

/** S14: the peer may run on this machine, with its log on the file system of the output. */
async function protectLocalLog(peer: RedisConnection): Promise<void> {
  const reply = await peer.call('CONFIG', 'GET', 'dir').catch((error) => {
    // The user may not be allowed to run `CONFIG`. But after a broken connection, the save would run unprotected.
    if (!(error instanceof HoldfastError) || error.code === 'IO') throw error;
  });
  const dir = Array.isArray(reply) ? String(reply[1]) : '';
  if (isAbsolute(dir) && (await isDataDirectory(dir))) keepHeadroom(dir);
}

/** `before`: the slots of a Redis Cluster, or an empty array if the server at `address` has all keys. */
async function dumpMasters(
  address: RedisAddress,
  before: readonly SlotRange[],
  output: NewFile,
  options: DumpOptions,
): Promise<Dump> {
  const { signal } = options;
  const watched = signal === undefined ? {} : { signal };
  let stalenessMs = 0;
  const dump = async (server: RedisAddress, path: string, onProgress: DumpOptions['onProgress']) => {
    // The reply is `FULLRESYNC id offset`. A peer appends the age of its data for a stale save.
    const [, , , age = 0] = await takeDump(server, path, { ...options, onProgress });
    stalenessMs = Number(age);
  };
  if (before.length === 0 && address.db === undefined) {
    await dump(address, output.temporary, options.onProgress);
    return { report: await inspectRdb(output.temporary, watched), sources: 1, stalenessMs };
  }
  const servers = before.length === 0 ? [redisLabel(address)] : mastersOf(before);
  const totals = servers.map(() => 0);
  const parts = await Promise.all(
    servers.map(async (server, i) => {
      const path = output.part();
      const onProgress = (done: number): void => {
        totals[i] = done;
        const doneByAll = totals.reduce((sum, bytes) => sum + bytes, 0);
        options.onProgress(doneByAll, undefined);
      };
      await dump(serverAt(address, server), path, onProgress);
      return path;
    }),
  );
  await unchanged(address, before, options);
  const reports = await Promise.all(parts.map((part) => inspectRdb(part, watched)));
  const filter = address.db === undefined ? {} : { db: address.db };
  await joinFiles(parts, reports, output.temporary, { ...watched, filter, aux: auxOf(reports) });
  return { report: await inspectRdb(output.temporary, watched), sources: parts.length, stalenessMs };
}

/** Returns the metadata that is equal in all files. */
function auxOf(reports: readonly Report[]): [string, string][] {
  const [first, ...others] = reports.map(({ aux }) => aux.filter(([name]) => KEPT_AUX.has(name)));
  return (first ?? []).filter(([name, value]) =>
    others.every((aux) => aux.some(([other, also]) => other === name && also === value)),
  );
}

const KEPT_AUX: ReadonlySet<string> = new Set([
  'redis-ver',
  'valkey-ver',
  'redis-bits',
  'aof-base',
  PER_SHARD_FIELD[0],
  MISSING_SHARDS,
]);

/** Throws if slots have moved during the save. Their keys could be in two files or in none. */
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
  throw new HoldfastError('TRYAGAIN', `${redisLabel(address)}: slots moved during the save; try again`);
}

/** Returns the masters and their slots, or an empty array if the server has all keys. */
function clusterOf(address: RedisAddress, options: DumpOptions): Promise<SlotRange[]> {
  return patiently(options, async () => {
    const source = await RedisConnection.connect(address, options);
    try {
      const ranges = await slotRanges((...argv) => source.call(...argv), address);
      for (const master of mastersOf(ranges)) await settled(serverAt(address, master), options);
      return ranges;
    } finally {
      source.close();
    }
  });
}

/** Throws if the master is importing or migrating slots. */
async function settled(address: RedisAddress, options: ReachOptions): Promise<void> {
  const source = await RedisConnection.connect(address, options);
  try {
    const nodes = String(await source.call('CLUSTER', 'NODES'));
    const own = nodes.split('\n').find((line) => line.includes('myself'));
    if (own?.includes('[') !== true) return;
    throw new HoldfastError('TRYAGAIN', `${source.label}: slots are being moved; try again later`);
  } finally {
    source.close();
  }
}

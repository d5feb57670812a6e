/** `WAIT` and `WAITAOF`. A majority already has each acknowledged write, so `WAIT` only adds safety for larger numbers. */

import { sleep } from '../../base/timers.js';
import { within } from '../../base/wait.js';
import type { LeaderReads } from '../../commands/executor.js';
import { limits } from '../../limits.js';
import * as encode from '../../resp-codec/encode.js';
import type { ShardStatus, StoreStatus } from '../../status/status.js';
import type { Client, ServerContext } from '../client.js';
import { integerOf, NOT_INTEGER, timeoutOf } from '../command.js';

const POLL_MS_MAX = 100;

/**
 * Returns the names of the connected processes with the data of a shard. During a deployment, two processes can have the
 * same name. With spread data only the voters count, because another follower can drop the shard at any time.
 */
function copiesOf({ peers }: StoreStatus, { voters }: ShardStatus): string[] {
  const names = new Set(peers.filter(({ up }) => up).map(({ name }) => name));
  return [...names].filter((name) => voters?.includes(name) ?? true);
}

/** Returns how many followers have the log of each shard up to its index. */
function followersWith(indexes: readonly number[], status: StoreStatus): number {
  const counts = status.shards.map((own) => {
    const { shard, leader = status.name, followers, applied, isHeld = true } = own;
    const indexOf = (name: string) => (name === status.name && isHeld ? applied : (followers?.[name] ?? -1));
    return copiesOf(status, own).filter((name) => name !== leader && indexOf(name) >= (indexes[shard] ?? 0))
      .length;
  });
  return Math.min(...counts);
}

/**
 * Returns whether this peer has synced the log of each shard up to its index, as 0 or 1, and how many others have. With
 * spread data, the others differ between the shards, and any synced copy stands for this peer if that has none. Waiting
 * for a certain one, such as the leader, would never end if it has `fsync: 'everysec'`.
 */
function disksWith(indexes: readonly number[], status: StoreStatus): [local: number, others: number] {
  const disks = status.shards.map((own) => {
    const { shard, synced, voters } = own;
    const names = copiesOf(status, own).filter((name) => (synced?.[name] ?? -1) >= (indexes[shard] ?? 0));
    const local = voters === undefined || voters.includes(status.name) ? status.name : names[0];
    return { isLocal: names.some((name) => name === local), others: names.filter((name) => name !== local) };
  });
  // Without spread data, a peer only counts if it has synced all shards.
  const counts = (name: string) =>
    status.spread !== undefined || disks.every(({ others }) => others.includes(name));
  const fewest = Math.min(...disks.map(({ others }) => others.filter(counts).length));
  return [Number(disks.every(({ isLocal }) => isLocal)), fewest];
}

/** What a client waits for. `T` is the progress, which the command returns. */
interface Goal<T> {
  /** 0 for no limit. */
  readonly timeoutMs: number;
  /** `indexes` are the entries that include the earlier writes, by shard. */
  progressOf(indexes: readonly number[], status: StoreStatus): T;
  isEnough(progress: T): boolean;
}

/**
 * With spread data, this peer may not have applied the writes of its client, so it asks each leader for its last entry.
 * Resolves to `undefined` if the wait ends first, and rejects with the error of a shard that is unavailable.
 */
async function leaderIndexes(
  reads: LeaderReads,
  { shards }: StoreStatus,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<number[] | undefined> {
  const byShard: number[] = [];
  const ask = async ({ shard }: ShardStatus): Promise<void> => {
    byShard[shard] = Number(await reads.request(shard, ['HOLDFAST.APPLIED']));
  };
  const indexes = Promise.all(shards.map(ask)).then(() => byShard);
  const delayMs = Math.min(timeoutMs || limits.timerMsMax, limits.timerMsMax);
  return within(indexes, delayMs, { signal }).catch((error) => {
    if (!signal.aborted) throw error;
    return undefined;
  });
}

/**
 * Returns the status of the shards that the client has written to. A connection without writes waits for all shards,
 * because `store.waitaof` and pools send the command on a connection of its own.
 */
async function statusFor({ writtenShards }: Client, server: ServerContext): Promise<StoreStatus> {
  const status = await server.status();
  return { ...status, shards: status.shards.filter(({ shard }) => writtenShards?.has(shard) ?? true) };
}

/** Resolves to the progress as soon as the wait has ended. Without `signal`, as in a transaction, it does not wait. */
async function awaitGoal<T>(
  goal: Goal<T>,
  client: Client,
  server: ServerContext,
  signal?: AbortSignal,
): Promise<T> {
  const deadlineMs = server.nowMs() + (goal.timeoutMs || Number.POSITIVE_INFINITY);
  const { leaderReads } = server.executor;
  let status = await statusFor(client, server);
  let indexes: number[] | undefined = status.shards.map(({ applied }) => applied);
  if (leaderReads !== undefined) {
    // A leader can be unavailable. Without its index, no copy is known to have the writes.
    const unreached = server.keyspaces.map(() => Number.POSITIVE_INFINITY);
    const none = goal.progressOf(unreached, status);
    if (signal === undefined || goal.isEnough(none)) return none;
    indexes = await leaderIndexes(leaderReads, status, goal.timeoutMs, signal);
    if (indexes === undefined) return none;
  }
  for (let pollMs = 1; ; pollMs = Math.min(2 * pollMs, POLL_MS_MAX)) {
    const progress = goal.progressOf(indexes, status);
    const remainingMs = deadlineMs - server.nowMs();
    if (goal.isEnough(progress) || remainingMs <= 0 || signal === undefined || signal.aborted)
      return progress;
    await sleep(Math.min(pollMs, remainingMs), undefined, { signal }).catch(() => {});
    status = await statusFor(client, server);
  }
}

/** Runs `WAIT`. The earlier writes of the client must have their replies. */
export async function wait(
  argv: readonly Buffer[],
  client: Client,
  server: ServerContext,
  signal?: AbortSignal,
): Promise<string> {
  const [wanted, timeoutMs] = [integerOf(argv[1]), timeoutOf(argv[2])];
  if (wanted === undefined) return encode.error(NOT_INTEGER);
  if (typeof timeoutMs === 'string') return timeoutMs;
  const isEnough = (count: number) => count >= wanted;
  return encode.integer(
    await awaitGoal({ timeoutMs, progressOf: followersWith, isEnough }, client, server, signal),
  );
}

/** Runs `WAITAOF`. As in Redis, the first number is about the disk of this peer, and the second counts the other peers. */
export async function waitAof(
  argv: readonly Buffer[],
  client: Client,
  server: ServerContext,
  signal?: AbortSignal,
): Promise<string> {
  const [local, wanted, timeoutMs] = [integerOf(argv[1]), integerOf(argv[2]), timeoutOf(argv[3])];
  if (local === undefined) return encode.error(NOT_INTEGER);
  if (local < 0 || local > 1) return encode.error('ERR value is out of range, value must between 0 and 1');
  if (wanted === undefined || wanted < 0) return encode.error('ERR value is out of range, must be positive');
  if (typeof timeoutMs === 'string') return timeoutMs;
  if (server.settings.get('appendfsync') === 'everysec')
    return encode.error(
      "ERR WAITAOF cannot be used with fsync: 'everysec'. Start this peer with fsync: 'always' (--fsync always)",
    );
  if (local > 0 && server.settings.get('appendonly') === 'no')
    return encode.error('ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.');
  const isEnough = ([own, others]: [number, number]) => own >= local && others >= wanted;
  const counts = await awaitGoal({ timeoutMs, progressOf: disksWith, isEnough }, client, server, signal);
  return encode.array(counts.map((count) => encode.integer(count)));
}

/** `WAIT` and `WAITAOF`. A majority already has each acknowledged write, so `WAIT` only adds safety for larger numbers. */
import type { ShardStatus, StoreStatus } from '../../engine/engine.js';
import * as encode from '../../resp-codec/encode.js';
import { sleep } from '../../timers.js';
import type { Client, ServerContext } from '../client.js';
import { integerOf, NOT_INTEGER, timeoutOf } from '../command.js';

const POLL_MS_MAX = 100;

/** Returns the names of the connected processes with data. During a deployment, two processes can have the same name. */
function copiesOf({ peers }: StoreStatus): string[] {
  return [...new Set(peers.filter(({ up, isWitness }) => up && !isWitness).map(({ name }) => name))];
}

/** Returns how many followers have the log of each shard up to its index. */
function followersWith(indexes: readonly number[], status: StoreStatus): number {
  const counts = status.shards.map(({ shard, leader = status.name, followers }) => {
    const hasWrites = (name: string) =>
      name === status.name || (followers?.[name] ?? -1) >= (indexes[shard] ?? 0);
    return copiesOf(status).filter((name) => name !== leader && hasWrites(name)).length;
  });
  return Math.min(...counts);
}

/** Returns whether this peer has synced the log of each shard up to its index, as 0 or 1, and how many others have. */
function disksWith(indexes: readonly number[], status: StoreStatus): [local: number, others: number] {
  const hasSynced = (name: string, { shard, synced }: ShardStatus) =>
    (synced?.[name] ?? -1) >= (indexes[shard] ?? 0);
  const names = copiesOf(status).filter((name) => status.shards.every((shard) => hasSynced(name, shard)));
  const local = Number(names.includes(status.name));
  return [local, names.length - local];
}

/** What a client waits for. `T` is the progress, which the command returns. */
interface Goal<T> {
  /** 0 for no limit. */
  readonly timeoutMs: number;
  /** `indexes` are the entries that this peer had applied at the start, by shard. */
  progressOf(indexes: readonly number[], status: StoreStatus): T;
  isEnough(progress: T): boolean;
}

/** Resolves to the progress as soon as the wait has ended. Without `signal`, as in a transaction, it does not wait. */
async function awaitGoal<T>(goal: Goal<T>, server: ServerContext, signal?: AbortSignal): Promise<T> {
  const deadlineMs = server.nowMs() + (goal.timeoutMs || Number.POSITIVE_INFINITY);
  let status = await server.status();
  const indexes = status.shards.map(({ applied }) => applied);
  for (let pollMs = 1; ; pollMs = Math.min(2 * pollMs, POLL_MS_MAX)) {
    const progress = goal.progressOf(indexes, status);
    const remainingMs = deadlineMs - server.nowMs();
    if (goal.isEnough(progress) || remainingMs <= 0 || signal === undefined || signal.aborted)
      return progress;
    await sleep(Math.min(pollMs, remainingMs), undefined, { signal }).catch(() => {});
    status = await server.status();
  }
}

/** Runs `WAIT`. This peer must have applied the earlier writes of the client. */
export async function wait(
  argv: readonly Buffer[],
  _: Client,
  server: ServerContext,
  signal?: AbortSignal,
): Promise<string> {
  const [wanted, timeoutMs] = [integerOf(argv[1]), timeoutOf(argv[2])];
  if (wanted === undefined) return encode.error(NOT_INTEGER);
  if (typeof timeoutMs === 'string') return timeoutMs;
  const isEnough = (count: number) => count >= wanted;
  return encode.integer(await awaitGoal({ timeoutMs, progressOf: followersWith, isEnough }, server, signal));
}

/** Runs `WAITAOF`. As in Redis, the first number is about the disk of this peer, and the second counts the other peers. */
export async function waitAof(
  argv: readonly Buffer[],
  _: Client,
  server: ServerContext,
  signal?: AbortSignal,
): Promise<string> {
  const [local, wanted, timeoutMs] = [integerOf(argv[1]), integerOf(argv[2]), timeoutOf(argv[3])];
  if (local === undefined) return encode.error(NOT_INTEGER);
  if (local < 0 || local > 1) return encode.error('ERR value is out of range, value must between 0 and 1');
  if (wanted === undefined || wanted < 0) return encode.error('ERR value is out of range, must be positive');
  if (typeof timeoutMs === 'string') return timeoutMs;
  if (local > 0 && server.settings.get('appendonly') === 'no')
    return encode.error('ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.');
  const isEnough = ([own, others]: [number, number]) => own >= local && others >= wanted;
  const counts = await awaitGoal({ timeoutMs, progressOf: disksWith, isEnough }, server, signal);
  return encode.array(counts.map((count) => encode.integer(count)));
}

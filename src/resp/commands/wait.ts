/** `WAIT` and `WAITAOF`. A majority already has each acknowledged write, so they only add safety for larger numbers. */
import type { StoreStatus } from '../../engine/engine.js';
import * as encode from '../../resp-codec/encode.js';
import { sleep } from '../../timers.js';
import type { Client, ServerContext } from '../client.js';
import { integerOf, NOT_INTEGER, timeoutOf } from '../command.js';

const POLL_MS_MAX = 100;

/** What a client waits for. */
interface Goal {
  /** The number of followers. */
  readonly wanted: bigint;
  /** 0 for no limit. */
  readonly timeoutMs: number;
  /** Whether the writes must be on the disk of a follower, and not only in its memory. */
  readonly needsDisk: boolean;
}

/** Returns how many connected followers have the log of each shard up to its index. Witnesses have no data. */
function followersWith(indexes: readonly number[], status: StoreStatus, needsDisk: boolean): number {
  const { name: self, shards, peers } = status;
  // A process that is no member can run without a directory.
  const counted = peers.filter(({ up, isWitness, isMember }) => up && !isWitness && (isMember || !needsDisk));
  const counts = shards.map(({ shard, leader = self, followers }) => {
    // This peer has applied the writes, but it can do so before its own disk has synced them.
    const hasWrites = (name: string) =>
      (name === self && !needsDisk) || (followers?.[name] ?? -1) >= (indexes[shard] ?? 0);
    return counted.filter(({ name }) => name !== leader && hasWrites(name)).length;
  });
  return Math.min(...counts);
}

/** Resolves to the number of followers with the writes that this peer has applied, as soon as the wait has ended. */
async function awaitFollowers(goal: Goal, server: ServerContext, signal?: AbortSignal): Promise<number> {
  const deadlineMs = server.nowMs() + (goal.timeoutMs || Number.POSITIVE_INFINITY);
  let status = await server.status();
  const indexes = status.shards.map(({ applied }) => applied);
  for (let pollMs = 1; ; pollMs = Math.min(2 * pollMs, POLL_MS_MAX)) {
    const count = followersWith(indexes, status, goal.needsDisk);
    const remainingMs = deadlineMs - server.nowMs();
    if (count >= goal.wanted || remainingMs <= 0 || signal === undefined || signal.aborted) return count;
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
  return encode.integer(await awaitFollowers({ wanted, timeoutMs, needsDisk: false }, server, signal));
}

/**
 * Runs `WAITAOF`. With `fsync: 'always'`, a majority has synced each acknowledged write, so the local count is 1 at
 * once. In the other modes no peer reports its syncs. A count would then be a guess, so a request that needs one fails.
 * A peer knows only its own mode, and relies on the other members having the same.
 */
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
  const fsync = server.settings.get('appendfsync');
  if (fsync === 'always') {
    const followers = await awaitFollowers({ wanted, timeoutMs, needsDisk: true }, server, signal);
    return encode.array([encode.integer(1), encode.integer(followers)]);
  }
  if (local + wanted === 0n) return encode.array([encode.integer(0), encode.integer(0)]);
  if (fsync === 'no' && local > 0)
    return encode.error('ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.');
  return encode.error(
    "ERR WAITAOF needs a store with the option dir and with fsync: 'always' on all members",
  );
}

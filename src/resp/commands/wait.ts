/** `WAIT`. A majority already has each acknowledged write, so it only adds safety for larger numbers. */
import type { StoreStatus } from '../../engine/engine.js';
import * as encode from '../../resp-codec/encode.js';
import { sleep } from '../../timers.js';
import type { Client, ServerContext } from '../client.js';
import { integerOf, NOT_INTEGER, timeoutOf } from '../command.js';

const POLL_MS_MAX = 100;

/** Returns how many connected followers have the log of each shard up to its index. Witnesses have no data. */
function followersWith(indexes: readonly number[], { name: self, shards, peers }: StoreStatus): number {
  const names = peers.filter(({ up, isWitness }) => up && !isWitness).map(({ name }) => name);
  const counts = shards.map(({ shard, leader = self, followers }) => {
    const hasWrites = (name: string) => name === self || (followers?.[name] ?? -1) >= (indexes[shard] ?? 0);
    return names.filter((name) => name !== leader && hasWrites(name)).length;
  });
  return Math.min(...counts);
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
  const deadlineMs = server.nowMs() + (timeoutMs || Number.POSITIVE_INFINITY);
  let status = await server.status();
  const indexes = status.shards.map(({ applied }) => applied);
  for (let pollMs = 1; ; pollMs = Math.min(2 * pollMs, POLL_MS_MAX)) {
    const count = followersWith(indexes, status);
    const remainingMs = deadlineMs - server.nowMs();
    if (count >= wanted || remainingMs <= 0 || signal === undefined || signal.aborted)
      return encode.integer(count);
    await sleep(Math.min(pollMs, remainingMs), undefined, { signal }).catch(() => {});
    status = await server.status();
  }
}

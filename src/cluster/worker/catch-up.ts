/** Keeps `open()` waiting while this process applies the writes that arrived during its start (rule C13). */

import { delay } from '../../base/wait.ts';
import type { LogIndex, Milliseconds } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import { ProgressWatch, type Work } from '../../status/progress.ts';
import type { Clock } from '../clock.ts';

const POLL_MS = 10;
/** A backlog that is applied within this time is short enough for a call to wait for. */
const ROUND_MS = 1_000;
const STALL_MS_MAX = 5_000;

/** The committed entries that this process has yet to apply in one shard. */
export interface Backlog {
  readonly shard: ShardId;
  readonly applied: LogIndex;
  readonly commit: LogIndex;
}

/** Dependencies of {@link catchUp}. */
export interface CatchUpDeps {
  readonly clock: Pick<Clock, 'now' | 'after'>;
  readonly openTimeoutMs: Milliseconds;
  /** Omits the shards that have no backlog. Rejects if the store has faulted or closed. */
  backlogs(): Promise<readonly Backlog[]>;
  /** The latest samples of this process's work (rule S7). */
  work(): readonly Work[];
}

/**
 * Resolves once this process applies its whole backlog within a second, or has stopped gaining on the leaders.
 *
 * A worker may need a minute to load a large store, and the other workers keep writing meanwhile. If it opened right
 * after the load, its first calls would wait for that minute of writes, and could time out. A process that does not gain
 * on the leader stops waiting, because it has the data, and its backlog would not get any shorter.
 */
export async function catchUp(deps: CatchUpDeps): Promise<void> {
  const { clock } = deps;
  const watch = new ProgressWatch();
  const stallMsMax = Math.min(STALL_MS_MAX, deps.openTimeoutMs / 4);
  for (let gainedAtMs = clock.now(); clock.now() - gainedAtMs < stallMsMax;) {
    const late = await lateShards(deps, Math.min(ROUND_MS, stallMsMax));
    if (late.length === 0) return;
    const work = deps.work().filter(({ shard }) => shard !== undefined && late.includes(shard));
    if (watch.advancing(work).length > 0) gainedAtMs = clock.now();
  }
}

/** Waits up to `roundMs` for the entries that are committed now. Returns the shards that have not applied them. */
async function lateShards({ clock, backlogs }: CatchUpDeps, roundMs: Milliseconds): Promise<ShardId[]> {
  const endMs = clock.now() + roundMs;
  const targets = new Map((await backlogs()).map(({ shard, commit }) => [shard, commit]));
  for (; ; await delay(clock, POLL_MS)) {
    const late = (await backlogs()).filter(({ shard, applied }) => applied < (targets.get(shard) ?? 0));
    if (late.length === 0 || clock.now() >= endMs) return late.map(({ shard }) => shard);
  }
}

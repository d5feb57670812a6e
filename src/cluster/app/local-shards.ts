import { native } from '../../native/addon.ts';
import type { CheckedOptions } from '../../options/open.ts';
import type { MemberId } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { Clock } from '../clock.ts';
import { limitFreshness, stalenessOf } from '../freshness.ts';
import { newTimings, type ShardTimings } from '../timings.ts';

/** Creates the keyspace of each shard, and returns their ids. */
export function createKeyspaces({ shards, memoryLimit, limits }: CheckedOptions): readonly number[] {
  const ids: number[] = [];
  while (ids.length < shards) ids.push(native.machineCreate(memoryLimit, ids[0], limits));
  for (const [shard, id] of ids.entries()) native.machineSetShard(id, shard, shards);
  return ids;
}

/** The local shards, and the state that the application thread can read without asking the shard worker. */
export class LocalShards {
  /** The id of each shard's keyspace, which is also that of its state machine. */
  readonly keyspaces: readonly number[];
  /** The shared memory in which the shard worker records durations. */
  readonly timings: readonly ShardTimings[];
  /** For each shard, the time (since boot) before which every acknowledged write is known to be applied locally. */
  readonly freshness: Float64Array;
  /** Shared with the shard worker: 1 once the application has called `staleness()`, so that no shard rests (rule E16). */
  readonly watchesStaleness = new Uint8Array(new SharedArrayBuffer(1));
  /** The leader of each shard, or 0 while none is known. */
  readonly leaders: MemberId[];
  /** The shards in which this process has caught up, and with `copies` also those that it does not host. */
  readonly ready = new Set<ShardId>();
  readonly #clock: Clock;
  readonly #createdAtMs: number;

  constructor(keyspaces: readonly number[], clock: Clock) {
    this.keyspaces = keyspaces;
    this.#clock = clock;
    this.#createdAtMs = clock.now();
    this.timings = keyspaces.map(newTimings);
    this.freshness = new Float64Array(new SharedArrayBuffer(8 * keyspaces.length));
    this.leaders = keyspaces.map(() => 0);
  }

  /** Whether this process has caught up in all shards. */
  get isReady(): boolean {
    return this.ready.size === this.keyspaces.length;
  }

  /**
   * Returns an upper bound on the staleness of `shards` in milliseconds, or Infinity if it is unknown. The result is
   * meaningless for a shard that this process does not host.
   */
  staleness(shards: readonly ShardId[]): number {
    const freshMs = Math.min(...shards.map((shard) => this.#freshAtMs(shard)));
    return stalenessOf(freshMs, this.#clock.now()) ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Returns the time before which every acknowledged write to `shard` is applied locally, or 0 if it is unknown.
   * A follower can catch up on its first heartbeat, but `freshness` stays 0 until a later heartbeat echoes the
   * follower's timestamp. Meanwhile, being ready proves that it has every write acknowledged before `open()` was called.
   */
  #freshAtMs(shard: ShardId): number {
    return Math.max(this.freshness[shard] ?? 0, this.ready.has(shard) ? this.#createdAtMs : 0);
  }

  /** Blocks all further local and leased reads. A crashed worker may not have revoked its leases itself. */
  revokeLeases(): void {
    for (const [shard, id] of this.keyspaces.entries()) {
      native.machineSetLease(id, 0);
      limitFreshness(this.freshness, shard, this.#clock.now());
      native.machineSetReady(id, false);
    }
  }

  close(): void {
    for (const id of this.keyspaces) native.machineClose(id);
  }
}

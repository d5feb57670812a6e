import { shardOfFrame } from './codec/frame.js';

/** A frame, and a function that is called when it is written or lost. */
export interface QueuedFrame {
  readonly frame: Uint8Array;
  readonly done: () => void;
}

/**
 * A queue of frames for one connection, in which the shards take turns. So a shard never waits until all frames
 * of another one are sent (rule G3).
 */
export class RoundRobinQueue {
  /** The frames of each shard, in the order of their turns. Shards without frames are removed. */
  readonly #shards = new Map<number, QueuedFrame[]>();
  #bytes = 0;

  /** Size of all frames. */
  get bytes(): number {
    return this.#bytes;
  }

  add(queued: QueuedFrame): void {
    const { frame } = queued;
    const shard = shardOfFrame(frame);
    const waiting = this.#shards.get(shard);
    if (waiting === undefined) this.#shards.set(shard, [queued]);
    else waiting.push(queued);
    this.#bytes += frame.length;
  }

  /** Removes the next frame of the shard that has its turn. */
  take(): QueuedFrame | undefined {
    const [next] = this.#shards;
    if (next === undefined) return undefined;
    const [shard, waiting] = next;
    const queued = waiting.shift();
    this.#bytes -= queued?.frame.length ?? 0;
    this.#shards.delete(shard);
    if (waiting.length > 0) this.#shards.set(shard, waiting);
    return queued;
  }

  /** Removes all frames. */
  clear(): void {
    const lost = [...this.#shards.values()].flat();
    this.#shards.clear();
    this.#bytes = 0;
    for (const { done } of lost) done();
  }
}

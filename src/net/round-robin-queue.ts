import { shardOfFrame } from './codec/frame.ts';

/**
 * A queue of frames for one connection, in which the shards take turns. So a shard never waits until all frames
 * of another one are sent (rule G3).
 */
export class RoundRobinQueue {
  /** The frames of each shard, in the order of their turns. Shards without frames are removed. */
  readonly #shards = new Map<number, Uint8Array[]>();
  #bytes = 0;

  /** Size of all frames. */
  get bytes(): number {
    return this.#bytes;
  }

  add(frame: Uint8Array): void {
    const shard = shardOfFrame(frame);
    const waiting = this.#shards.get(shard);
    if (waiting === undefined) this.#shards.set(shard, [frame]);
    else waiting.push(frame);
    this.#bytes += frame.length;
  }

  /** Removes the next frame of the shard that has its turn. */
  take(): Uint8Array | undefined {
    const [next] = this.#shards;
    if (next === undefined) return undefined;
    const [shard, waiting] = next;
    const frame = waiting.shift();
    this.#bytes -= frame?.length ?? 0;
    this.#shards.delete(shard);
    if (waiting.length > 0) this.#shards.set(shard, waiting);
    return frame;
  }

  /** Removes all frames. */
  clear(): void {
    this.#shards.clear();
    this.#bytes = 0;
  }
}

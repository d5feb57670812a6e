/**
 * Keeps the memory limit of a leader's process. Before the leader appends requests, it checks its own memory.
 * It then names the keys to evict in the same entry, before the requests. If that is not sufficient, it marks
 * the entry, and all peers refuse the requests that need memory.
 *
 * A check before the entry is not sufficient, because a short script or a few `COPY` can add gigabytes. So the
 * entry also contains the bytes that its requests may add (rule D4).
 */
import type { LogIndex } from '../../raft/types.js';
import { encodeControl, encodeControlResp, encodePayload } from '../entry-payload.js';
import type { GroupTime } from './group-clock.js';
import type { StateMachine } from './state-machine.js';

/** An entry payload, and the number of the given session runs that it contains. */
interface Encoded {
  readonly data: Buffer;
  readonly taken: number;
}

/** The evictions of one shard. */
export class Evictions {
  readonly #machine: StateMachine;
  /** Whether the last encoded entry evicts keys. */
  #evicts = false;
  /** The newest proposed entry of this term that evicts keys. */
  #index: LogIndex = 0;

  constructor(machine: StateMachine) {
    this.#machine = machine;
  }

  /**
   * Whether an entry with evictions is not applied yet. Requests wait for it. Until then the memory still
   * looks full, so the leader would plan evictions for the same excess again.
   */
  get inProgress(): boolean {
    return this.#index > this.#machine.applied;
  }

  /**
   * Encodes an entry with these session runs. It contains none of them if more keys must be evicted first.
   */
  encode(
    version: number,
    time: GroupTime,
    seed: readonly [number, number],
    runs: readonly Uint8Array[],
  ): Encoded {
    const room = runs.length > 0 ? this.#machine.planEviction() : undefined;
    this.#evicts = room?.eviction !== undefined;
    if (room === undefined) return { data: encodePayload(version, time, seed, runs), taken: runs.length };
    // Entries that are appended but not applied will add memory that `room` does not include yet. With the
    // applied index, each peer can subtract their growth, and all refuse the same commands (rule D4).
    const controls = [encodeControl('HOLDFAST.ROOM', room.bytes, this.#machine.applied)];
    if (room.eviction !== undefined) controls.push(encodeControlResp(room.eviction));
    const included = room.more ? [] : runs;
    const data = encodePayload(version, time, seed, [...controls, ...included], room.full);
    return { data, taken: included.length };
  }

  /** The last encoded entry was appended at this index. */
  proposed(index: LogIndex): void {
    if (this.#evicts) this.#index = index;
  }

  /**
   * Called when the leader changes. The entry with the evictions may have been replaced, so requests stop
   * waiting for it.
   */
  clear(): void {
    this.#index = 0;
  }
}

/** What a state machine and its platform can do in addition with spread data. */
import { native } from '../../../native/addon.js';
import type { ShardMemory } from '../../../native/addon-spread.js';
import { type WakeUps, wakeUpSocket } from '../../../native/wake-up-socket.js';
import { Field } from '../../../raft/native-log.js';
import { type Platform, processPlatform } from '../../shard/platform.js';
import { StateMachine } from '../../shard/state-machine.js';

/** Encoded outcomes of reads, or undefined if there are none. */
export type Outcomes = Buffer | undefined;

export class SpreadMachine extends StateMachine {
  /** How long {@link read} waits for another thread before it returns `pending`. Most reads take less. */
  protected readonly readWaitMs: number = 1;

  /**
   * H2: executes the first reads of a request chunk, and returns their outcomes with numbers from `firstSeq` on. If they take
   * long, it returns `pending`, and calls `onRead` later. {@link collectRead} must then be called before the next read.
   */
  read(requests: Uint8Array, firstSeq: number, onRead: () => void): Outcomes | 'pending' {
    // An entry on the other thread could lock a key for seconds, just after this thread has found it free.
    const mayInline = (this.log?.get(Field.executing) ?? -1) < 0;
    const outcomes = native.replicaRead(this.id, requests, firstSeq, mayInline, this.readWaitMs);
    if (outcomes !== false) return outcomes ?? undefined;
    this.awaitEnd(true, onRead);
    return 'pending';
  }

  collectRead(): Outcomes {
    return native.replicaCollect(this.id, true) ?? undefined;
  }

  /** H10: returns the size and the limit of the shard, or null without a memory limit. */
  memory(): ShardMemory | null {
    return native.replicaMemory(this.id);
  }
}

export interface SpreadPlatform extends Platform {
  /** Reports that native code has events or subscriptions to send. Without it, shards exchange no events (rule H9). */
  readonly wakeUps?: WakeUps | undefined;
}

export const spreadPlatform: SpreadPlatform = {
  ...processPlatform,
  wakeUps: wakeUpSocket,
  machine: (keyspace) => new SpreadMachine(keyspace),
};

/** Extends the state machine and its platform for partial replication. */
import { native, type ShardMemory } from '../../../native/addon.ts';
import { type WakeUps, wakeUpSocket } from '../../../native/wake-up-socket.ts';
import { Field } from '../../../raft/native-log.ts';
import { type Platform, processPlatform } from '../../shard/platform.ts';
import { StateMachine } from '../../shard/state-machine.ts';

/** Encoded outcomes of reads, or undefined if there are none. */
export type Outcomes = Buffer | undefined;

export class PartialModeMachine extends StateMachine {
  /** How long {@link read} waits for another thread before it returns `pending`. Most reads take less. */
  protected readonly readWaitMs: number = 1;

  /**
   * Executes a prefix of a request chunk's reads, and returns their outcomes numbered from `firstSeq` (H2). If they are
   * slow, returns `pending` and calls `onRead` later. {@link collectRead} must then be called before the next read.
   */
  read(requests: Uint8Array, firstSeq: number, onRead: () => void): Outcomes | 'pending' {
    // Do not read inline while the background thread executes an entry. It could lock a key for seconds, just after
    // this thread has found the key unlocked.
    const mayInline = (this.log?.get(Field.executing) ?? -1) < 0;
    const outcomes = native.machineRead(this.id, requests, firstSeq, mayInline, this.readWaitMs);
    if (outcomes !== false) return outcomes ?? undefined;
    this.awaitEnd(true, onRead);
    return 'pending';
  }

  collectRead(): Outcomes {
    return native.machineCollect(this.id, true) ?? undefined;
  }

  /** Returns the shard's memory usage and limit, or null without a memory limit (H10). */
  memory(): ShardMemory | null {
    return native.machineMemory(this.id);
  }
}

export interface PartialModePlatform extends Platform {
  /** Signals that native code has events or subscriptions to send. If absent, shards forward no events (rule H9). */
  readonly wakeUps?: WakeUps | undefined;
}

export const partialModePlatform: PartialModePlatform = {
  ...processPlatform,
  lendsLogs: false,
  wakeUps: wakeUpSocket,
  machine: (keyspace) => new PartialModeMachine(keyspace),
};

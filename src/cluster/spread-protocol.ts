/** What the option `copies` adds to the messages in `protocol.ts`. Without it, these messages and fields never occur. */

import type { MessagePort } from 'node:worker_threads';
import type { ShardId } from '../engine/router.js';
import type { LogEnd } from '../engine/spread-requests.js';
import type { ShardMemory } from '../native/addon-spread.js';
import type { MemberId } from '../raft/types.js';
import type { SaveFormat } from '../rdb/spread-files.js';
import type { MoveProgress, MoveStatus, SpreadStatus } from '../status/spread.js';

export type SpreadRequest =
  /** A request chunk with reads that the leader executes (rule H2). Their request ids count separately. */
  | { readonly type: 'reads'; readonly shard: ShardId; readonly count: number; readonly requests: Uint8Array }
  /** A caller begins or ceases to need this shard in the memory of this process. */
  | { readonly type: 'borrow'; readonly shard: ShardId; readonly change: 1 | -1 }
  /** Offers {@link SaveCalls} on `port`. Closing the port aborts the save. */
  | { readonly type: 'save'; readonly shard: 0; readonly port: MessagePort };

export type SpreadNotice =
  /** The outcomes of reads. */
  | {
      readonly type: 'outcomes';
      readonly shard: ShardId;
      /** The difference between request ids and sequence numbers. */
      readonly base: number;
      readonly outcomes: Uint8Array;
    }
  /** This process has caught up with a shard, or ceases to follow it. */
  | { readonly type: 'holds'; readonly shard: ShardId; readonly isHeld: boolean };

/** Whether another process reaches more members than this one. */
export type SpreadEvent = { readonly event: 'cutOff'; readonly isCutOff: boolean };

/** A save of all shards at the same moment (rule H12). */
export interface SaveJob {
  /** For each shard, the existing file that receives its keys. */
  readonly paths: readonly string[];
  readonly format: SaveFormat;
}

/** The functions at the two ends of the port of a {@link SaveJob}. `done` is a fraction of 1. */
export interface SaveCalls {
  readonly worker: { save(job: SaveJob): Promise<void> };
  readonly application: { progress(done: number): void };
}

export interface SpreadReport {
  /**
   * How many members of shard 0 the process reaches, including itself if it is one. Unlike `reach`, it omits spares. Only
   * members connect to a spare, so each replica would otherwise appear to be cut off.
   */
  readonly voters?: number | undefined;
}

export interface SpreadStanding {
  /** Whether this process has the keys and has caught up. */
  readonly isHeld?: boolean;
  /**
   * Whether the shard may need the vote of this process. That holds until its removal is committed (rule C5).
   * It also holds while the process has the log and reaches the leader, which could make it a voter.
   */
  readonly isEligible?: boolean;
  /** The names of the voters. */
  readonly copies?: readonly string[] | undefined;
  /** Whether a running process still copies the shard, to receive a vote. */
  readonly awaitsVoter?: boolean;
  /**
   * Whether the shard moves away from this member, and still counts the vote of its previous process. Also
   * true on a new process during the last step of any change that replaces a lost vote.
   */
  readonly awaitsMove?: boolean;
  /** In shard 0: the moves that run or are planned. Empty until this process has caught up. */
  readonly moves?: readonly MoveStatus[];
  /** The snapshots that this process has begun to receive. */
  readonly attempts?: TransferAttempts | undefined;
}

export interface SpreadState extends Pick<SpreadStatus, 'storedTable'> {
  /** What this process could contribute to a recovery (rule H11). */
  readonly logEnd?: LogEnd;
  /** The memory limit of a shard that this process holds. `CONFIG SET` changes it in each shard by itself. */
  readonly memoryLimit?: Pick<ShardMemory, 'maxMemory' | 'policy'> | undefined;
  /** On the leader: the followers without a vote, which may receive one. */
  readonly copying?: readonly Copying[] | undefined;
}

/** How often a process has begun to receive a snapshot of a shard, or the leader could not take one. */
export interface TransferAttempts {
  readonly count: number;
  /** Why the last failed attempt has ended. */
  readonly refusal: string | undefined;
}

/** How far a follower without a vote has come. */
export interface Copying extends MoveProgress {
  readonly id: MemberId;
  /** The number of the transfer that sends it a snapshot now. */
  readonly transfer?: number;
}

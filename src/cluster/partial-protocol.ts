/** Extends `protocol.ts` for partial replication. These messages and fields only occur with the `copies` option. */

import type { MessagePort } from 'node:worker_threads';
import type { LogEnd } from '../engine/partial-requests.ts';
import type { ShardMemory } from '../native/addon.ts';
import type { MemberId } from '../raft/types.ts';
import type { SaveFormat } from '../rdb/partial-files.ts';
import type { ShardId } from '../requests/route.ts';
import type { MoveProgress, MoveStatus, PlacementStatus } from '../status/partial.ts';

export type PartialModeRequest =
  /** A chunk of reads to forward to the leader (rule H2). Reads have their own sequence of request ids. */
  | { readonly type: 'reads'; readonly shard: ShardId; readonly count: number; readonly requests: Uint8Array }
  /** A caller starts (1) or stops (-1) needing a temporary local copy of this shard. */
  | { readonly type: 'borrow'; readonly shard: ShardId; readonly change: 1 | -1 }
  /** Offers {@link SaveCalls} on `port`. Closing the port aborts the save. */
  | { readonly type: 'save'; readonly shard: 0; readonly port: MessagePort };

export type PartialModeNotice =
  /** The replies to reads that were forwarded to the leader. */
  | {
      readonly type: 'outcomes';
      readonly shard: ShardId;
      /** Added to the sequence number of each reply in `outcomes` to get the caller's request id. */
      readonly base: number;
      readonly outcomes: Uint8Array;
    }
  /** This process has caught up with a shard, or has stopped replicating it. */
  | { readonly type: 'hosting'; readonly shard: ShardId; readonly isHosted: boolean };

/** Reports whether this process is partly partitioned: another process can reach more members than it can. */
export type PartialModeEvent = { readonly event: 'cutOff'; readonly isCutOff: boolean };

/** A save of all shards at one consistent point in time (rule H12). */
export interface SaveJob {
  /** For each shard, the existing file that receives its keys. */
  readonly paths: readonly string[];
  readonly format: SaveFormat;
}

/** The functions on either side of the message port of a {@link SaveJob}. `done` ranges from 0 to 1. */
export interface SaveCalls {
  readonly worker: { save(job: SaveJob): Promise<void> };
  readonly application: { progress(done: number): void };
}

export interface PartialModeReport {
  /**
   * How many members of shard 0 the process can reach, including itself if it is a member. Unlike `reach`, this omits
   * spares (non-members that could become voters): only members connect to a spare, so every replica would otherwise
   * look partitioned.
   */
  readonly voters?: number | undefined;
}

export interface PartialModeVoteState {
  /** Whether this process hosts the shard and has caught up. */
  readonly isHosted?: boolean;
  /**
   * Whether the shard may need this process as a voter. True until its removal is committed (rule C5), and also while
   * the process has the log and can reach the leader, which could promote it.
   */
  readonly isEligible?: boolean;
  /** The names of the voters. */
  readonly copies?: readonly string[] | undefined;
  /** Whether a running process is still copying the shard in order to become a voter. */
  readonly awaitsVoter?: boolean;
  /**
   * Whether `open()` must wait until the shard has replaced a lost voter. Usually that voter is this member's previous
   * process, and its copy is being moved to another member. On a new process, also true during the last step of any
   * membership change that replaces a lost voter.
   */
  readonly awaitsMove?: boolean;
  /** In shard 0: the running and planned shard moves. Empty until this process has caught up. */
  readonly moves?: readonly MoveStatus[];
  /** The attempts to transfer a snapshot to this process. */
  readonly attempts?: TransferAttempts | undefined;
}

export interface PartialModeState extends Pick<PlacementStatus, 'storedTable'> {
  /**
   * The end of the local log. After quorum loss, it is used to choose the copy from which the shard restarts (rule
   * H11).
   */
  readonly logEnd?: LogEnd;
  /** The memory limit of a shard that this process hosts. `CONFIG SET` changes it separately in each shard. */
  readonly memoryLimit?: Pick<ShardMemory, 'maxMemory' | 'policy'> | undefined;
  /** On the leader: the non-voting followers that may be promoted. */
  readonly copying?: readonly Copying[] | undefined;
}

/** Counts the snapshot transfers started to a process, including attempts in which the leader could not take one. */
export interface TransferAttempts {
  readonly count: number;
  /** Why the last unsuccessful snapshot transfer failed. */
  readonly refusal: string | undefined;
}

/** The catch-up progress of a non-voting follower. */
export interface Copying extends MoveProgress {
  readonly id: MemberId;
  /** The number of the snapshot transfer in flight to this follower, if any. */
  readonly transfer?: number;
}

/** What `store.members` and the command line can ask of a cluster, and the replies. */
import type { Departure } from '../raft/configuration.js';
import type { ShardRecovery } from '../raft/generation.js';
import type { MemberId, SnapshotMark } from '../raft/types.js';
import type { PendingMoves } from '../status/spread.js';

/** A request to the leader of shard 0. */
export type MemberRequest =
  | MemberChange
  | LeaveRequest
  | RecoverRequest
  | SurveyRequest
  | RecoverShardsRequest
  | UpgradeRequest
  | TransferRequest;

/** Asks whether a process that closes may end now, and starts to pass its vote on (rule C12). */
export interface LeaveRequest extends Departure {
  readonly action: 'leave';
  /** The processes to which the closing one is connected. One of them may be its successor. */
  readonly connected: readonly MemberId[];
}

/**
 * Makes the peer that receives it the only voter of a new cluster (section 2.17). It needs no leader.
 *
 * With spread data, the request changes nothing if shard 0 has its majority. Its reply contains the `plan` for a
 * {@link RecoverShardsRequest}. Otherwise it recovers only shard 0 (rule H13). Its reply then has that recovery as the `plan`,
 * and the `survivors` for a second request, which returns the plan for the other shards.
 */
export interface RecoverRequest {
  readonly action: 'recover';
  /** The shards without a copy that may start again without keys. */
  readonly emptyShards?: readonly number[] | undefined;
  /** Whether to continue although the archive has newer writes (rule B6). */
  readonly ignoreArchive?: boolean | undefined;
  /** The processes that were connected before the recovery of shard 0. The request waits until they are connected again. */
  readonly survivors?: readonly Connections[];
}

/** A process, and those to which it is connected. */
export type Connections = Pick<Survey, 'id' | 'name' | 'connected'>;

/** Asks a process what it has of each shard (rule H11). It needs no leader. */
interface SurveyRequest {
  readonly action: 'survey';
}

/** The requests that the receiving process handles by itself. */
export type LeaderlessRequest = RecoverRequest | SurveyRequest;

/** Records the recoveries of single shards in shard 0 (rule H11). It is done when these shards have leaders. */
export interface RecoverShardsRequest {
  readonly action: 'recoverShards';
  readonly plan: readonly PlannedRecovery[];
}

/** The recovery of a shard, with the greatest possible age of the survivor's data in milliseconds if it is known. */
export interface PlannedRecovery extends ShardRecovery {
  readonly stalenessMs?: number | undefined;
  /** Why the survivor may lack more than the last writes. */
  readonly warning?: string;
  /** The generation in the record of the shard that the planner has seen, or 0. The plan is void if that has changed. */
  readonly replaces: number;
}

/** The end of the log of a shard in one process. */
export interface LogEnd {
  /** Whether the process has the data up to the end of its log, and keeps it. */
  readonly hasCopy: boolean;
  /** Whether it is a voter or has caught up. Any other process may have received only the first entries. */
  readonly isComplete: boolean;
  /** Whether it leads the shard, and has recent replies from a quorum. */
  readonly isInContact: boolean;
  readonly last: SnapshotMark;
  /** The voters in the newest configuration of this log, and those before a change that is in progress. */
  readonly voters: readonly MemberId[];
  readonly outgoing: readonly MemberId[];
}

/** What a process has of one shard. */
export interface ShardCopy extends LogEnd, Pick<PlannedRecovery, 'shard' | 'stalenessMs'> {
  readonly term: number;
}

/** The reply to a {@link SurveyRequest}. */
export interface Survey {
  readonly id: MemberId;
  readonly name: string;
  /** False for a process with `replica: true`. */
  readonly mayVote: boolean;
  /** The connected processes of the cluster, except replicas. */
  readonly connected: readonly MemberId[];
  readonly shards: readonly ShardCopy[];
}

/** Transfers the leadership of shard 0 to the member `name`. It is done when the transfer has begun. */
interface TransferRequest {
  readonly action: 'transfer';
  readonly name: string;
}

/**
 * A change that an operator requests. It can be repeated. `hasBegun`: a reply has shown that the change is committed. The
 * leader then only observes it, because it would otherwise undo a later change that cancels this one.
 */
export type MemberChange = MemberAction & { readonly hasBegun?: boolean };

type MemberAction =
  /** Adds a member. The process with this name gets the vote as soon as it has the data. */
  | { readonly action: 'add'; readonly name: string; readonly address?: string | undefined }
  /** Like `add`, but changes nothing until the process is connected and has the data. */
  | { readonly action: 'promote'; readonly name: string }
  /** Removes a member. If its process runs, it continues as a spare. */
  | { readonly action: 'remove'; readonly name: string }
  /** Passes the vote of a member to the replica with another name, in a single step. */
  | { readonly action: 'replace'; readonly name: string; readonly by: string }
  /**
   * Changes no member: asks whether all shards keep a majority when the peer stops. `isStopping`: the peer itself asks, has
   * finished its work, and stays only as long as another process needs its vote.
   */
  | { readonly action: 'stop'; readonly name: string; readonly isStopping?: boolean };

/**
 * The state of a requested change. `reason`: why it has not been made yet. `version`: the result of an upgrade.
 * `revision`: the change is complete when all shards have this revision of the members. `stalenessMs`: the greatest
 * possible age of the data with which a recovery continues. `moves`: set while the change waits for moves of shards.
 * `hasBegun`: see {@link MemberChange}.
 */
export type MemberReply =
  | {
      readonly done: true;
      readonly version?: number;
      readonly revision?: number;
      readonly stalenessMs?: number;
      readonly plan?: readonly PlannedRecovery[];
      readonly survivors?: readonly Connections[];
      readonly recorded?: readonly ShardRecovery[];
      readonly survey?: Survey;
    }
  | {
      readonly done: false;
      readonly reason: string;
      readonly moves?: PendingMoves;
      readonly hasBegun?: boolean;
    };

/** Ends the rollback window. `without`: names of members that need not be connected. */
export interface UpgradeRequest {
  readonly action: 'upgrade';
  readonly without: readonly string[];
}

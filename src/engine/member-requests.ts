/** What `store.members` and the command line can ask of a cluster, and the replies. */
import type { Departure } from '../raft/configuration.js';
import type { MemberId } from '../raft/types.js';
import type { PendingMoves } from './moves.js';

/** A request to the leader of shard 0. */
export type MemberRequest = MemberChange | LeaveRequest | RecoverRequest | UpgradeRequest | TransferRequest;

/** Asks whether a process that closes may end now, and starts to pass its vote on (rule C12). */
export interface LeaveRequest extends Departure {
  readonly action: 'leave';
  /** The processes to which the closing one is connected. One of them may be its successor. */
  readonly connected: readonly MemberId[];
}

/** Makes the peer that receives it the only voter of a new cluster (section 2.17). It needs no leader. */
interface RecoverRequest {
  readonly action: 'recover';
}

/** Transfers the leadership of shard 0 to the member `name`. It is done when the transfer has begun. */
interface TransferRequest {
  readonly action: 'transfer';
  readonly name: string;
}

/** A change that an operator requests. It can be repeated. */
export type MemberChange =
  /** Adds a member. The process with this name gets the vote as soon as it has the data. */
  | { readonly action: 'add'; readonly name: string; readonly address?: string | undefined }
  /** Like `add`, but changes nothing until the process is connected and has the data. */
  | { readonly action: 'promote'; readonly name: string }
  /** Removes a member. If its process runs, it continues as a replica. */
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
 */
export type MemberReply =
  | {
      readonly done: true;
      readonly version?: number;
      readonly revision?: number;
      readonly stalenessMs?: number;
    }
  | { readonly done: false; readonly reason: string; readonly moves?: PendingMoves };

/** Ends the rollback window. `without`: names of members that need not be connected. */
export interface UpgradeRequest {
  readonly action: 'upgrade';
  readonly without: readonly string[];
}

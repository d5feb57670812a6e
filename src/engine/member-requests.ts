/** What `store.members` and the command line can ask of a cluster, and the replies. */

import type { Departure } from '../raft/configuration.ts';
import type { MemberId } from '../raft/types.ts';
import type { Work } from '../status/progress.ts';
import type {
  PartialModeDone,
  PartialModeRecovery,
  PartialModeWaiting,
  RecoverShardsRequest,
  SurveyRequest,
} from './partial-requests.ts';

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

/** Makes the peer that receives it the only voter of a new cluster (section 2.17). It needs no leader. */
export interface RecoverRequest extends PartialModeRecovery {
  readonly action: 'recover';
  /** Whether to continue although the archive has newer writes (rule B6). */
  readonly ignoreArchive?: boolean | undefined;
}

/** The requests that the receiving process handles by itself. */
export type LeaderlessRequest = RecoverRequest | SurveyRequest;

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
   * Changes no member: asks whether all shards keep a connected majority when the peer stops. `isStopping`: the peer itself asks, has
   * finished its work, and stays only as long as another process needs its vote. `reserves`: the caller stops the peer after
   * a yes, so no other peer may get one meanwhile.
   */
  | {
      readonly action: 'stop';
      readonly name: string;
      readonly isStopping?: boolean;
      readonly reserves?: boolean;
    };

/** The reply to a request that is complete. */
export interface Done extends PartialModeDone {
  readonly done: true;
  /** The result of an upgrade. */
  readonly version?: number;
  /** The change is complete when all shards have this revision of the members. */
  readonly revision?: number;
  /** The greatest possible age of the data with which a recovery continues. */
  readonly stalenessMs?: number;
}

/** The state of a requested change. `reason`: why it has not been made yet. `hasBegun`: see {@link MemberChange}. */
export type MemberReply =
  | Done
  | ({
      readonly done: false;
      readonly reason: string;
      readonly hasBegun?: boolean;
      /** What the processes that the request depends on are busy with. */
      readonly work?: readonly Work[];
    } & PartialModeWaiting);

/** Ends the rollback window. `without`: names of members that need not be connected. */
export interface UpgradeRequest {
  readonly action: 'upgrade';
  readonly without: readonly string[];
}

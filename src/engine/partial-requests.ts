/** What the option `copies` adds to `member-requests.ts`. Without it, these requests and fields never occur. */
import type { ShardRecovery } from '../raft/configuration.ts';
import type { EntryId, MemberId } from '../raft/types.ts';
import type { PendingMoves } from '../status/partial.ts';
import type { Done, MemberRequest, RecoverRequest } from './member-requests.ts';

/**
 * A request for a recovery changes nothing if shard 0 has its majority. Its reply contains the `plan` for a
 * {@link RecoverShardsRequest}. Otherwise it recovers only shard 0 (rule H13). Its reply then has that recovery as the `plan`,
 * and the `survivors` for a second request, which returns the plan for the other shards.
 */
export interface PartialModeRecovery {
  /** The shards without a copy that may start again without keys. */
  readonly emptyShards?: readonly number[] | undefined;
  /** The processes that were connected before the recovery of shard 0. The request waits until they are connected again. */
  readonly survivors?: readonly Connections[];
}

export interface PartialModeDone {
  readonly plan?: readonly PlannedRecovery[];
  readonly survivors?: readonly Connections[];
  readonly recorded?: readonly ShardRecovery[];
  readonly survey?: Survey;
}

export interface PartialModeWaiting {
  /** Set while the change waits for moves of shards. */
  readonly moves?: PendingMoves;
}

/** A process, and those to which it is connected. */
export type Connections = Pick<Survey, 'id' | 'name' | 'connected'>;

/** Asks a process what it has of each shard (rule H11). It needs no leader. */
export interface SurveyRequest {
  readonly action: 'survey';
}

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
  readonly last: EntryId;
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

/** Carries out the plan in the reply to `request`, and returns the result of `Members.recover` (rules H11 and H13). */
export async function recoverShards(
  request: RecoverRequest,
  { plan: planned = [], survivors }: Done,
  complete: (request: MemberRequest) => Promise<Done>,
) {
  // With `survivors`, only shard 0 was planned, and its recovery has begun.
  const first = survivors === undefined ? [] : planned;
  const { plan = planned } = survivors ? await complete({ ...request, survivors }) : {};
  const { recorded = [] } = await complete({ action: 'recoverShards', plan });
  const shards = [...first, ...recorded].map(({ shard, id, name: survivor, isEmpty }) => {
    const { stalenessMs = Number.POSITIVE_INFINITY, warning } =
      [...first, ...plan].find((one) => one.shard === shard && one.id === id) ?? {};
    return { shard, survivor, isEmpty, stalenessMs, ...(warning && { warning }) };
  });
  shards.sort((a, b) => a.shard - b.shard);
  return { stalenessMs: Math.max(...shards.map((shard) => shard.stalenessMs)), shards };
}

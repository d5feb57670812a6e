/**
 * The conditions that `open()` and `close()` wait for, so that a rollout needs no signal besides readiness and process
 * exit (rules C12 to C14, C17 and C19). Both waits run on the shard worker.
 */

import { delay, within } from '../../base/wait.ts';
import type { LeaveRequest, MemberReply } from '../../engine/member-requests.ts';
import type { Departure } from '../../raft/configuration.ts';
import type { MemberId, Milliseconds } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';
import type { PeerInfo, ShardVoteState, UnsafeClose, VoteState } from '../protocol.ts';
import { describeSplit, type Mesh } from './mesh.ts';

const ASK_EVERY_MS = 10;
const NO_REPLY: MemberReply = { done: false, reason: 'the leader has not replied' };

/** C19: the result of {@link leave} if no other process is known to have the data. */
const lastCopy = (cause?: string): UnsafeClose => ({
  reason: `no successor has taken over the data${cause ? `: ${cause}` : ''}`,
  isLastCopy: true,
});

/** Access to the shards of this process. The promises reject if the store has faulted or closed. */
export interface JoinAndLeaveDeps {
  readonly clock: Pick<Clock, 'now' | 'after'>;
  /** Returns the state of all shards. */
  status(): Promise<readonly ShardVoteState[]>;
  /** Returns the members and the running processes, including this one. */
  peers(): readonly PeerInfo[];
  /** Returns the connections among the processes. */
  mesh(): Pick<Mesh, 'splitAmong' | 'blocksNextStop'>;
  /**
   * Whether the peers are discovered rather than named, so any eligible non-member can replace this voter. Default:
   * false.
   */
  readonly isDiscovered?: boolean;
  /**
   * C19: whether {@link leave} reports that the last voter exits without handing its data to another process. Default:
   * false.
   */
  readonly guardsLastCopy?: boolean;
  /** Default: {@link ALL_SHARDS}. */
  readonly rules?: VoteRules | undefined;
  /** Sends a request to the leader of shard 0. */
  ask(request: LeaveRequest): Promise<MemberReply>;
}

/** Defines in which shards a process must become a voter when it opens, and hand over its vote when it closes. */
export interface VoteRules {
  /** Returns the per-shard `VoteState` values that `open()` must consider. */
  voteStates(shards: readonly ShardVoteState[]): VoteState[];
  /** Whether the process `id` is a voter in the shard, or may become one. */
  concerns(shard: ShardVoteState, id: MemberId): boolean;
  /**
   * Whether the vote of `id` in the shard reflects membership change number `revision`, with no change to that vote in
   * progress.
   */
  isSettled(shard: ShardVoteState, id: MemberId, revision: number | undefined): boolean;
  /**
   * Returns the shards that still need the process `id` after shard 0 has committed membership change number
   * `revision`. `close()` uses the first of them to check whether a majority is still reachable.
   */
  waiting(shards: readonly ShardVoteState[], id: MemberId, revision: number): ShardVoteState[];
}

/** The rules for full replication, where every member votes in every shard. */
const ALL_SHARDS: VoteRules = {
  voteStates: (shards) => shards.map(({ voteState }) => voteState),
  concerns: () => true,
  isSettled: (shard, _, revision) => shard.voteState === 'voter' && shard.revision === revision,
  waiting: (shards, _, revision) => shards.filter((shard) => shard.revision < revision),
};

/** The time limits of {@link leave}. */
export interface LeaveLimits {
  readonly timeoutMs: Milliseconds;
  /** How long the process may be cut off from the majority before it stops waiting. */
  readonly isolatedMs: Milliseconds;
  /**
   * C19: called once when the last voter starts waiting for a new process to take over its data. If unset, the last
   * voter does not wait.
   */
  readonly onAwaitingSuccessor?: (() => void) | undefined;
  /**
   * C19: whether an operator has rewound the archive. The last voter then stops waiting, because a successor would inherit
   * the data that the operator wants to be rid of, instead of restoring the archive.
   */
  readonly isRewound?: () => boolean;
}

/**
 * C13: resolves once this process is a committed voter in every shard, or is a non-voter that is not about to become
 * one. Having the data is not enough: a rollout stops the next peer as soon as this process is ready, and the remaining
 * voters must then form a connected majority.
 */
export async function waitUntilJoined(deps: JoinAndLeaveDeps): Promise<void> {
  for (;;) {
    const shards = await deps.status();
    const voteStates = new Set((deps.rules ?? ALL_SHARDS).voteStates(shards));
    // `peers()` is updated shortly after the commit. The application may read the member list right after `open()`, and
    // must see this process as a voter there.
    const isListed = deps.peers().some(({ id, hasVote }) => hasVote && id === shards[0]?.id);
    const isVoter = voteStates.has('voter') && isListed;
    const hasJoined = voteStates.size === 1 && (voteStates.has('spare') || isVoter);
    if (hasJoined && !shards.some((shard) => deps.mesh().blocksNextStop(shard))) return;
    await delay(deps.clock, ASK_EVERY_MS);
  }
}

/**
 * C12: waits until the cluster no longer needs this process. Resolves to undefined if exiting is safe, and otherwise to
 * the reason why it is not.
 */
export async function leave(
  deps: JoinAndLeaveDeps,
  self: Departure,
  limits: LeaveLimits,
): Promise<UnsafeClose | undefined> {
  const { timeoutMs } = limits;
  const deadlineMs = deps.clock.now() + timeoutMs;
  if (self.isDurable) {
    const unsafe = await passVoteOn(deps, self, limits, deadlineMs);
    if (unsafe !== undefined) return unsafe;
    const split = await othersConnected(deps, self, deadlineMs);
    return split === undefined ? undefined : { reason: `${split} after ${timeoutMs} ms` };
  }
  // When a voter without a directory leaves, the leader may also demote the voters that it cannot reach. So wait for
  // the other voters to connect to each other first, reserving half of the timeout for the departure itself.
  await othersConnected(deps, self, deadlineMs - timeoutMs / 2);
  return (deps.guardsLastCopy ? passLastVoteOn : passVoteOn)(deps, self, limits, deadlineMs);
}

/**
 * C17: waits while the other running voters are numerous enough for a majority, but cannot form one without this
 * process because they are not connected to each other. Returns a description of that problem if it persists at the
 * deadline. Does not count or wait for voters that are down or cannot store entries, so a whole cluster can be stopped one
 * process at a time.
 */
async function othersConnected(
  deps: JoinAndLeaveDeps,
  self: Departure,
  deadlineMs: Milliseconds,
): Promise<string | undefined> {
  for (; ; await delay(deps.clock, ASK_EVERY_MS)) {
    const others = deps
      .peers()
      .filter(({ id, isConnected, diskStall }) => isConnected && !diskStall && id !== self.id);
    if (others.length < 2) return undefined;
    const shards = (await deps.status()).filter(({ voters }) => voters.includes(self.id));
    const remains = (voter: MemberId) => others.some(({ id }) => id === voter);
    const split = shards.flatMap((shard) => deps.mesh().splitAmong(shard, shard.voters.filter(remains)));
    if (split.length === 0 || deps.clock.now() >= deadlineMs) return describeSplit(split, others);
  }
}

/**
 * C19: keeps trying to hand over our vote. A process that is still a voter after {@link passVoteOn} is the last one.
 * When all pods of a Deployment are deleted together, this wait gives their replacements time to start and copy the
 * data.
 */
async function passLastVoteOn(
  deps: JoinAndLeaveDeps,
  self: Departure,
  limits: LeaveLimits,
  deadlineMs: Milliseconds,
): Promise<UnsafeClose | undefined> {
  for (let isFirst = true; ; isFirst = false) {
    const unsafe = await passVoteOn(deps, self, limits, deadlineMs);
    const own = (await deps.status()).filter(({ voters }) => voters.includes(self.id));
    if (unsafe !== undefined)
      return own.some(({ voters }) => voters.length === 1) ? lastCopy(unsafe.reason) : unsafe;
    // A process that is still replaying its log may only appear to be a voter, in an old configuration.
    if (!own.some(({ isReady }) => isReady)) return undefined;
    if (limits.onAwaitingSuccessor === undefined || deps.clock.now() >= deadlineMs) return lastCopy();
    if (limits.isRewound?.()) return lastCopy('the archive was rewound');
    if (isFirst) limits.onAwaitingSuccessor();
    await delay(deps.clock, ASK_EVERY_MS);
  }
}

/**
 * Asks the leader to log that we are closing, and waits until a replacement process, if there is one, has taken over
 * our vote. Returns undefined if exiting is safe, and otherwise the reason why it is not.
 */
async function passVoteOn(
  deps: JoinAndLeaveDeps,
  self: Departure,
  { timeoutMs, isolatedMs }: LeaveLimits,
  deadlineMs: Milliseconds,
): Promise<UnsafeClose | undefined> {
  const { clock, rules = ALL_SHARDS } = deps;
  let reachedAtMs = clock.now();
  let reply: MemberReply = NO_REPLY;
  for (; ; await delay(deps.clock, ASK_EVERY_MS)) {
    const shards = (await deps.status()).filter((shard) => rules.concerns(shard, self.id));
    const peers = deps.peers();
    const isWaitedFor = hasSuccessor(peers, deps.isDiscovered ?? false);
    // A voter with a directory keeps its vote across restarts, so it has nothing to hand over unless a replacement
    // process is waiting. Checking that needs no leader, so all such peers can stop together without waiting for
    // elections.
    const keepsVote =
      self.isDurable && shards.every((shard) => rules.isSettled(shard, self.id, shards[0]?.revision));
    if (shards.length === 0 || peers.length === 1 || (keepsVote && !isWaitedFor)) return undefined;
    const revision = reply.done ? (reply.revision ?? 0) : Number.POSITIVE_INFINITY;
    const waiting = rules.waiting(shards, self.id, revision);
    const [late] = waiting;
    const hasVote = shards.some(({ voters }) => voters.includes(self.id));
    if (late === undefined) {
      if (hasVote && !self.isDurable) await othersInformed(deps, shards, deadlineMs);
      return undefined;
    }
    // Without a majority the departure cannot commit, so waiting is pointless. But a process that has just started has
    // not heard from a leader yet, and could be made a voter at any moment. So give up only after `isolatedMs`, or if
    // no other process is connected.
    if (late.hasMajority || waiting.some(mayAbort)) reachedAtMs = clock.now();
    else if (
      clock.now() - reachedAtMs >= isolatedMs ||
      peers.every(({ id, isConnected }) => id === self.id || !isConnected)
    )
      return self.isDurable ? undefined : lossWithoutMajority(deps, late, hasVote);
    if (clock.now() >= deadlineMs) {
      const reason = reply.done ? `shard ${late.shard} has a membership change in progress` : reply.reason;
      return hasVote ? { reason: `${reason} after ${timeoutMs} ms` } : undefined;
    }
    if (!reply.done) reply = (await askUntil(deps, self, deadlineMs)) ?? reply;
  }
}

/**
 * Returns why it is unsafe for a process without a directory to exit while it cannot reach a majority, or undefined if
 * it is safe. Even a non-voter matters: if the voters have died, it may hold the last copy from which the cluster could
 * resume.
 */
function lossWithoutMajority(
  deps: JoinAndLeaveDeps,
  { isReady }: ShardVoteState,
  hasVote: boolean,
): UnsafeClose | undefined {
  const reason = 'no majority of the voters is connected';
  if (hasVote) return { reason };
  return deps.guardsLastCopy && isReady ? lastCopy(reason) : undefined;
}

/**
 * Makes the last voter wait until the other processes have replicated the entries committed in `shards`. When all
 * voters close together, the leader commits their removal with the help of one follower, and then on its own. If the
 * leader exited immediately, a slower follower would still be a voter according to its own log, would have nobody left
 * to ask, and would report an unsafe close.
 */
async function othersInformed(
  deps: JoinAndLeaveDeps,
  shards: readonly ShardVoteState[],
  deadlineMs: Milliseconds,
): Promise<void> {
  const commits = new Map(shards.map(({ shard, commit }) => [shard, commit]));
  const isWaitedFor = (id: MemberId) =>
    deps.peers().some((peer) => peer.id === id && peer.isConnected && !peer.isReplica);
  const lags = ({ shard, role, matches = [] }: ShardVoteState) =>
    role === 'leader' && matches.some(([id, match]) => match < (commits.get(shard) ?? 0) && isWaitedFor(id));
  let latest = shards;
  while (latest.some(lags) && deps.clock.now() < deadlineMs) {
    await delay(deps.clock, ASK_EVERY_MS);
    latest = await deps.status();
  }
}

/**
 * Whether this process leads a shard that is in a joint configuration. If the new voters are lost, the leader soon
 * aborts the change and regains its majority (rule C11), or else resigns. A later leader is not allowed to abort the
 * change, so this process must not exit before then.
 */
function mayAbort({ role, joint }: ShardVoteState): boolean {
  return role === 'leader' && joint !== undefined;
}

/** Sends the leave request. Resolves to undefined at the deadline, so the caller reports the last reply's reason. */
function askUntil(
  { clock, ask, peers }: JoinAndLeaveDeps,
  self: Departure,
  deadlineMs: Milliseconds,
): Promise<MemberReply | undefined> {
  const connected = peers().flatMap(({ id, isConnected }) => (isConnected && id !== self.id ? [id] : []));
  const reply = ask({ action: 'leave', ...self, connected });
  // On the leader, `ask` runs synchronously, so the deadline may have passed. Node.js warns about negative delays.
  return within(reply, Math.max(0, deadlineMs - clock.now()), { clock });
}

/**
 * Whether a running process is waiting to replace a voter: one with the same name or, with discovery, any non-member
 * other than a replica.
 */
export function hasSuccessor(peers: readonly PeerInfo[], isDiscovered: boolean): boolean {
  if (isDiscovered && peers.some(({ isMember, isReplica }) => !isMember && !isReplica)) return true;
  return new Set(peers.map(({ name }) => name)).size < peers.length;
}

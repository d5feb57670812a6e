/**
 * What `open()` and `close()` wait for, so that a deployment needs no other signal (rules C12 to C14, C17 and C19).
 * The shard worker runs both. They only look at the shards and wait, so the simulator runs the same code.
 */

import { delay, within } from '../../base/wait.js';
import type { LeaveRequest, MemberReply } from '../../engine/member-requests.js';
import type { Departure } from '../../raft/configuration.js';
import type { MemberId, Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { PeerInfo, ShardStanding, Standing } from '../protocol.js';
import { describeSplit, type Mesh } from './mesh.js';

const ASK_EVERY_MS = 10;
const NO_REPLY: MemberReply = { done: false, reason: 'the leader has not replied' };

/** C19: the result of {@link leave} begins with this if no other process is known to have the data. */
export const LAST_COPY = 'no successor has taken over the data';

/** The access to the shards of this process. Its promises reject if the store is faulted or has ended. */
export interface LifeCycleDeps {
  readonly clock: Pick<Clock, 'now' | 'after'>;
  /** Returns the state of all shards. */
  status(): Promise<readonly ShardStanding[]>;
  /** Returns the members and the running processes, including this one. */
  peers(): readonly PeerInfo[];
  /** Returns the connections among the processes. */
  mesh(): Pick<Mesh, 'splitAmong' | 'blocksNextStop'>;
  /** Whether the peers have no names, so that any spare can take the vote of this process. Default: false. */
  readonly isDiscovered?: boolean;
  /** C19: whether {@link leave} reports that the last voter exits without a successor. Default: false. */
  readonly guardsLastCopy?: boolean;
  /** Default: {@link ALL_SHARDS}. */
  readonly rules?: VoteRules | undefined;
  /** Sends a request to the leader of shard 0. */
  ask(request: LeaveRequest): Promise<MemberReply>;
}

/** In which shards a process has to gain or pass on a vote. */
export interface VoteRules {
  /** Returns the standings that count for `open()`. */
  standings(shards: readonly ShardStanding[]): Standing[];
  /** Whether the process `id` has a vote in a shard, or can receive one. */
  concerns(shard: ShardStanding, id: MemberId): boolean;
  /** Whether its vote in a shard is that of `revision`, and no change of it is under way. */
  isSettled(shard: ShardStanding, id: MemberId, revision: number | undefined): boolean;
  /** Returns the shards that still need the process after shard 0 has decided `revision`. The first one decides whether to wait. */
  waiting(shards: readonly ShardStanding[], id: MemberId, revision: number): ShardStanding[];
}

/** Each member votes in all shards. */
const ALL_SHARDS: VoteRules = {
  standings: (shards) => shards.map(({ standing }) => standing),
  concerns: () => true,
  isSettled: (shard, _, revision) => shard.standing === 'voter' && shard.revision === revision,
  waiting: (shards, _, revision) => shards.filter((shard) => shard.revision < revision),
};

/** A process that closes. */
export interface Leaving extends Departure {
  /** Whether another process has its directory open. That one continues as the member, so the vote stays on the disk (rule W7). */
  readonly isShared?: boolean;
}

/** The time limits of {@link leave}. */
export interface LeaveLimits {
  readonly timeoutMs: Milliseconds;
  /** How long the process may be cut off from the majority before it stops waiting. */
  readonly isolatedMs: Milliseconds;
  /** C19: called once when the last voter begins to wait for a successor. Without it, the last voter does not wait. */
  readonly onAwaitingSuccessor?: (() => void) | undefined;
}

/**
 * C13: resolves when this process has a committed vote in all shards, or when none is due to it. The data alone is not
 * sufficient: a deployment stops the next peer as soon as this one is open, and the rest must then be a connected majority.
 */
export async function joined(deps: LifeCycleDeps): Promise<void> {
  for (;;) {
    const shards = await deps.status();
    const standings = new Set((deps.rules ?? ALL_SHARDS).standings(shards));
    // The list of the members is updated a moment after the commit. The application may read it right after
    // `open()`, and must find its own vote there.
    const isListed = deps.peers().some(({ id, hasVote }) => hasVote && id === shards[0]?.id);
    const isVoter = standings.has('voter') && isListed;
    const hasJoined = standings.size === 1 && (standings.has('spare') || isVoter);
    if (hasJoined && !shards.some((shard) => deps.mesh().blocksNextStop(shard))) return;
    await delay(deps.clock, ASK_EVERY_MS);
  }
}

/**
 * C12: waits until the cluster can do without this process. Returns undefined then. Otherwise returns why the process
 * exits although the cluster needs it.
 */
export async function leave(
  deps: LifeCycleDeps,
  { isShared = false, ...self }: Leaving,
  limits: LeaveLimits,
): Promise<string | undefined> {
  if (isShared) return undefined;
  const { timeoutMs } = limits;
  const deadlineMs = deps.clock.now() + timeoutMs;
  if (self.isDurable) {
    const unsafe = await passVoteOn(deps, self, limits, deadlineMs);
    if (unsafe !== undefined) return unsafe;
    const split = await othersConnected(deps, self, deadlineMs);
    return split && `${split} after ${timeoutMs} ms`;
  }
  // When a voter without a directory departs, the leader also drops the voters that it cannot reach. So this process waits
  // for their connections first, and keeps half of its time for the departure.
  await othersConnected(deps, self, deadlineMs - timeoutMs / 2);
  return (deps.guardsLastCopy ? passLastVoteOn : passVoteOn)(deps, self, limits, deadlineMs);
}

/**
 * C17: waits while the other voters are a majority, but depend on this process because they are not connected to each other.
 * Returns that reason at the deadline. Voters that are down are not waited for, so a whole cluster can stop one by one.
 */
async function othersConnected(
  deps: LifeCycleDeps,
  self: Departure,
  deadlineMs: Milliseconds,
): Promise<string | undefined> {
  for (; ; await delay(deps.clock, ASK_EVERY_MS)) {
    const others = deps.peers().filter(({ id, up }) => up && id !== self.id);
    if (others.length < 2) return undefined;
    const shards = (await deps.status()).filter(({ voters }) => voters.includes(self.id));
    const remains = (voter: MemberId) => others.some(({ id }) => id === voter);
    const split = shards.flatMap((shard) => deps.mesh().splitAmong(shard, shard.voters.filter(remains)));
    if (split.length === 0 || deps.clock.now() >= deadlineMs) return describeSplit(split, others);
  }
}

/**
 * C19: repeats {@link passVoteOn} for as long as this process still has a vote, which only the last voter does.
 * When all pods of a Deployment are deleted together, their replacements start while this one waits.
 */
async function passLastVoteOn(
  deps: LifeCycleDeps,
  self: Departure,
  limits: LeaveLimits,
  deadlineMs: Milliseconds,
): Promise<string | undefined> {
  for (let isFirst = true; ; isFirst = false) {
    const unsafe = await passVoteOn(deps, self, limits, deadlineMs);
    const own = (await deps.status()).filter(({ voters }) => voters.includes(self.id));
    if (unsafe !== undefined)
      return own.some(({ voters }) => voters.length === 1) ? `${LAST_COPY}: ${unsafe}` : unsafe;
    // A process that still replays the log can find itself in an old configuration.
    if (!own.some(({ ready }) => ready)) return undefined;
    if (limits.onAwaitingSuccessor === undefined || deps.clock.now() >= deadlineMs) return LAST_COPY;
    if (isFirst) limits.onAwaitingSuccessor();
    await delay(deps.clock, ASK_EVERY_MS);
  }
}

/** Logs the departure, and waits until a successor has the vote, if there is one. Returns why that has failed. */
async function passVoteOn(
  deps: LifeCycleDeps,
  self: Departure,
  { timeoutMs, isolatedMs }: LeaveLimits,
  deadlineMs: Milliseconds,
): Promise<string | undefined> {
  const { clock, rules = ALL_SHARDS } = deps;
  let reachedAtMs = clock.now();
  let reply: MemberReply = NO_REPLY;
  for (; ; await delay(deps.clock, ASK_EVERY_MS)) {
    const shards = (await deps.status()).filter((shard) => rules.concerns(shard, self.id));
    const peers = deps.peers();
    const isWaitedFor = hasSuccessor(peers, deps.isDiscovered ?? false);
    // A process with its vote on disk has nothing to pass on, unless a new process waits for a vote. It needs no leader to
    // know this, so all peers with directories can stop at once, without waiting for elections.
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
    // Without a majority, no departure can be recorded, so waiting is useless. But a process that has just
    // started has not heard a leader yet, and could receive a vote right then. So it stops only after
    // `isolatedMs`, or if no other process is connected.
    if (late.hasMajority || waiting.some(mayAbort)) reachedAtMs = clock.now();
    else if (clock.now() - reachedAtMs >= isolatedMs || peers.every(({ id, up }) => id === self.id || !up))
      return self.isDurable ? undefined : lossWithoutMajority(deps, late, hasVote);
    if (clock.now() >= deadlineMs) {
      const reason = reply.done ? `shard ${late.shard} is still changing its members` : reply.reason;
      return hasVote ? `${reason} after ${timeoutMs} ms` : undefined;
    }
    if (!reply.done) reply = (await askUntil(deps, self, deadlineMs)) ?? reply;
  }
}

/**
 * Returns what is lost with a process without a directory that reaches no majority. If the voters have died, a
 * spare may have the last copy, with which a roll call would have continued.
 */
function lossWithoutMajority(
  deps: LifeCycleDeps,
  { ready }: ShardStanding,
  hasVote: boolean,
): string | undefined {
  if (hasVote) return 'no majority of the voters is connected';
  const reason = `${LAST_COPY}: no majority of the voters is connected`;
  return deps.guardsLastCopy && ready ? reason : undefined;
}

/**
 * Lets the last voter wait until the other processes have the entries that were committed in `shards`. When all voters close
 * at once, the leader commits the end of their votes with the help of one of them, and then by itself. If it ended right away,
 * a slower one would still find its vote in its log, with nobody left to ask, and would report an unsafe close.
 */
async function othersInformed(
  deps: LifeCycleDeps,
  shards: readonly ShardStanding[],
  deadlineMs: Milliseconds,
): Promise<void> {
  const commits = new Map(shards.map(({ shard, commit }) => [shard, commit]));
  const isWaitedFor = (id: MemberId) =>
    deps.peers().some((peer) => peer.id === id && peer.up && !peer.isReplica);
  const lags = ({ shard, role, matches = [] }: ShardStanding) =>
    role === 'leader' && matches.some(([id, match]) => match < (commits.get(shard) ?? 0) && isWaitedFor(id));
  for (let now = shards; now.some(lags) && deps.clock.now() < deadlineMs; now = await deps.status())
    await delay(deps.clock, ASK_EVERY_MS);
}

/**
 * Whether the process leads a shard in the middle of a change. If the new voters are lost, it soon aborts the change and has its
 * majority back (rule C11), or else resigns. A later leader may not abort the change, so this one must not end before that.
 */
function mayAbort({ role, joint }: ShardStanding): boolean {
  return role === 'leader' && joint !== undefined;
}

/** Resolves to undefined at the deadline, so that the caller reports the reason in the last reply. */
function askUntil(
  { clock, ask, peers }: LifeCycleDeps,
  self: Departure,
  deadlineMs: Milliseconds,
): Promise<MemberReply | undefined> {
  const connected = peers().flatMap(({ id, up }) => (up && id !== self.id ? [id] : []));
  const reply = ask({ action: 'leave', ...self, connected });
  // On the leader, `ask` does its work at once, and the deadline can pass meanwhile. Node.js warns of a negative delay.
  return within(reply, Math.max(0, deadlineMs - clock.now()), { clock });
}

/** Whether a running process waits for the vote of another one: one of the same name, or with discovery any spare. */
export function hasSuccessor(peers: readonly PeerInfo[], isDiscovered: boolean): boolean {
  if (isDiscovered && peers.some(({ isMember, isReplica }) => !isMember && !isReplica)) return true;
  return new Set(peers.map(({ name }) => name)).size < peers.length;
}

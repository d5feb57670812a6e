import { invariant } from './invariant.ts';
import type { Limits, Timers } from './types.ts';

/** Default limits of all queues of the Raft core. */
export const LIMITS: Limits = {
  appendBytesMax: 256 * 1024,
  inflightBytesMax: 8 * 1024 * 1024,
  inflightMessagesMax: 256,
  uncommittedBytesMax: 64 * 1024 * 1024,
  memoryBytesMax: 32 * 1024 * 1024,
  replayBytesMax: 1024 * 1024,
  joinReplayBytesMin: 1024 * 1024,
  readsMax: 65_536,
};

/**
 * Default timers. A new leader waits for the previous leader's lease to expire, so `leaseMs` bounds the outage after a
 * crash. A process may pause for `electionTimeoutMs - heartbeatMs` without causing an election.
 */
export const TIMERS: Timers = {
  heartbeatMs: 50,
  leaseMs: 150,
  electionTimeoutMs: 300,
  stepDownMs: 600,
  drift: 0.1,
};

/**
 * The lowest expected throughput of disks and networks, in bytes per millisecond. Timeouts grow with the uncommitted
 * bytes at this rate, so that replicating a large value does not time out on every attempt.
 */
export const MIN_BYTES_PER_MS = 16 * 1024;

/**
 * The range of the random delay before a campaign when the connections to the leader close. Two followers
 * seldom choose the same delay.
 */
export const CAMPAIGN_DELAY_MS = { min: 5, max: 60 } as const;

/**
 * Limits of the adaptive timeouts (rule E13). The election timeout grows to at most `growthMax` times its configured
 * value. The measured delay decays with `halfLifeMs`, which is long because a CPU-starved process runs normally between
 * stalls.
 */
export const DELAY = { growthMax: 16, halfLifeMs: 10_000 } as const;

/** A timer that fires more than this many milliseconds late indicates that the thread was paused (rule G4). */
export const LATE_MS = 10;

/**
 * How long a follower is denied a read lease after delaying a write (rule F7). The backoff doubles if the follower
 * delays another write within `forgotten` milliseconds of the backoff's end, so one that keeps stalling only delays
 * writes for a small fraction of the time.
 */
export const GRANT_PAUSE_MS = { first: 1_000, max: 32_000, forgotten: 5_000 } as const;

/**
 * How many leaderless election timeouts a peer waits before it votes, and before it campaigns, if a power failure may
 * have cost it acknowledged entries (rules P2 and P3).
 */
export const RECOVERY_TIMEOUTS = { vote: 10, campaign: 20 } as const;

/** Throws if the timers contradict each other. */
export function checkTimers(timers: Timers): void {
  invariant(timers.drift >= 0 && timers.drift < 0.5, 'timers: drift is at least 0 and less than 0.5');
  invariant(
    timers.heartbeatMs > 0 && timers.leaseMs >= 3 * timers.heartbeatMs,
    'timers: leaseMs is at least three times heartbeatMs',
  );
  invariant(timers.electionTimeoutMs >= timers.leaseMs, 'timers: electionTimeoutMs is at least leaseMs');
  invariant(timers.stepDownMs > 0, 'timers: stepDownMs is positive');
}

/** How much a leader without followers delays its ticks and extends its lease (rule E14). */
export const ALONE_MS = { tick: 1_000, lease: 2_000 } as const;

/** A sole voter with standbys rests after this long without work (rule E16). */
export const REST_AFTER_MS = 1_000;
/** Keeps a resting leader's heartbeats well within its long lease, whatever the election timeout is. */
export const REST_HEARTBEAT_MS_MAX = 400;

/**
 * Returns the heartbeat interval of a resting leader, a multiple of `heartbeatMs` (rule E16). Its standbys wait two election
 * timeouts instead of at least one, so a heartbeat can be as late as an ordinary one before they give up.
 */
export function restHeartbeatMs({ heartbeatMs, electionTimeoutMs }: Timers): number {
  const extraMs = Math.min(electionTimeoutMs, REST_HEARTBEAT_MS_MAX - heartbeatMs);
  return heartbeatMs * (1 + Math.max(0, Math.floor(extraMs / heartbeatMs)));
}

/** A member that has not stored an entry this long after its commit no longer counts as caught up (rule C20). */
export const STORE_WITHIN_MS = 3_000;

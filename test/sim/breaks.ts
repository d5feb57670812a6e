import { MemberChanges } from '../../src/cluster/members/member-changes.ts';
import { VersionChanges } from '../../src/cluster/members/version-changes.ts';
import { Alarm } from '../../src/cluster/shard/alarm.ts';
import { StateMachine } from '../../src/cluster/shard/state-machine.ts';
import { ShardSet } from '../../src/cluster/worker/shard-set.ts';
import { LogWriter } from '../../src/disk/disk-thread.ts';
import { native } from '../../src/native/addon.ts';
import { ConfigurationHistory } from '../../src/raft/configuration.ts';
import { Delay } from '../../src/raft/delay.ts';
import { Lease } from '../../src/raft/lease.ts';
import { TIMERS } from '../../src/raft/limits.ts';
import { Output } from '../../src/raft/output.ts';
import { Progress } from '../../src/raft/progress.ts';
import { quorumValue } from '../../src/raft/quorum.ts';
import { Raft } from '../../src/raft/raft.ts';
import { type LeaseState, Rules } from '../../src/raft/rules.ts';
import type { Milliseconds, Timers } from '../../src/raft/types.ts';
import { encodeTime } from '../support/payloads.ts';
import { ARCHIVE_DEFECTS } from './archive/breaks.ts';
import { COMMIT_PAGE_DEFECTS } from './commit-page-breaks.ts';
import { CONNECTION_DEFECTS } from './connections/breaks.ts';
import { type Defect, receives, replace, replaceGetter, rules } from './defect.ts';
import { EVENT_DEFECTS } from './events/breaks.ts';
import { LIFECYCLE_DEFECTS } from './lifecycle-breaks.ts';
import { LIST_DEFECTS } from './lists/breaks.ts';
import { LOAN_DEFECTS } from './loan-breaks.ts';
import { LOG_DEFECTS } from './log-breaks.ts';
import { PARTIAL_MODE_DEFECTS } from './partial-breaks.ts';
import { READ_LEASE_DEFECTS } from './read-lease-breaks.ts';
import { REPLAY_DEFECTS } from './replay-breaks.ts';
import { SCENARIOS } from './scenarios.ts';
import { SHARING_DEFECTS } from './sharing-breaks.ts';
import { switchOn } from './switches.ts';
import { TURN_DEFECTS } from './turns/breaks.ts';

/** Replies to heartbeats are sent before the disk has their term. */
function earlyHeartbeatReplies(): () => void {
  return replace(Output.prototype, 'send', (original) => {
    return function (this: Output, message) {
      if (message.type === 'heartbeatReply') this.sendNow(message);
      else original.call(this, message);
    };
  });
}

const standard = new Rules();

const defects = {
  'lease-from-newest-ack': {
    text: 'E8: the lease counts from the newest single ack instead of a majority',
    symptom: /lease exclusivity/,
    rules: rules({
      leaseBase: (sendTimes: readonly Milliseconds[]) =>
        sendTimes.length === 1 ? quorumValue(sendTimes) : Math.max(...sendTimes.slice(1)),
    }),
    scenario: SCENARIOS.loyalMinority,
  },
  'lease-from-ack-arrival': {
    text: 'E8: the lease counts from the arrival of acks instead of the sending of frames',
    symptom: /lease exclusivity/,
    install: receives((message, _, now) => {
      const isAck = message.type === 'heartbeatReply' || (message.type === 'appendReply' && message.ok);
      return isAck ? { ...message, sentAt: now } : message;
    }),
    scenario: SCENARIOS.lateReplies,
  },
  'lease-too-long': {
    text: 'E8: the lease lasts as long as the promise, without regard to clock rates',
    symptom: /lease exclusivity/,
    rules: rules({ leaseLength: (timers: Timers) => timers.leaseMs }),
    scenario: SCENARIOS.slowLeader,
  },
  'no-commit-barrier': {
    text: 'E6: a new leader does not wait for what its voters promised',
    symptom: /lease exclusivity/,
    rules: rules({ barrierEnd: () => Number.NEGATIVE_INFINITY }),
    scenario: SCENARIOS.loyalMinority,
  },
  'restart-forgets-promise': {
    text: 'E5: a restarted voter reports no promise',
    symptom: /lease exclusivity/,
    rules: rules({
      promiseRemaining: (until: Milliseconds, _forgotten: Milliseconds, now: Milliseconds) =>
        Math.max(0, until - now),
    }),
    scenario: SCENARIOS.restartedVoters,
  },
  'vote-not-durable': {
    text: 'E2: a restarted voter has forgotten its vote',
    symptom: /one vote per term/,
    install: () =>
      replace(LogWriter.prototype, 'start', (original) => {
        return async function (this: LogWriter, location, onError) {
          const content = await original.call(this, location, onError);
          return { ...content, hardState: { ...content.hardState, vote: 0 } };
        };
      }),
    scenario: SCENARIOS.twoCandidates,
  },
  'term-not-durable': {
    text: '2.11: replies leave in a term that is not on disk',
    symptom: /durable term/,
    install: earlyHeartbeatReplies,
    flavour: 'competingCandidates',
  },
  'read-before-noop': {
    text: 'E8: a lease serves reads before the no-op of its term is applied',
    symptom: /fresh leased read/,
    rules: rules({
      leaseServes: (view: LeaseState, now: Milliseconds) =>
        standard.leaseServes({ ...view, applied: view.noopIndex }, now),
    }),
    scenario: SCENARIOS.laggingSuccessor,
  },
  'lease-after-transfer': {
    text: 'E9: the lease goes on after leadership was handed over',
    symptom: /lease exclusivity/,
    rules: rules({
      leaseServes: (view: LeaseState, now: Milliseconds) =>
        standard.leaseServes({ ...view, relinquished: false }, now),
    }),
    scenario: SCENARIOS.deafPredecessor,
  },
  'transfer-before-barrier': {
    text: 'E9: leadership is handed over before the own barrier ends',
    symptom: /lease exclusivity/,
    rules: rules({ mayTransfer: () => true }),
    scenario: SCENARIOS.earlyHandOver,
  },
  'snapshot-without-sessions': {
    text: 'X5: a snapshot does not contain the sessions',
    symptom: /equal states/,
    install: () =>
      replace(StateMachine.prototype, 'save', (original) => {
        // A machine saves its state in the format of the cluster version that it has last applied.
        const empty = native.machineCreate();
        const time = { groupMs: 1, wallMs: 1, trustedMs: 1, addedMs: 0, outagePending: false };
        native.machineApply(empty, 1, encodeTime(native.clusterVersions.newest, time), 0, 60_000);
        const { sessions } = native.machineSave(empty);
        native.machineClose(empty);
        return function (this: StateMachine) {
          return { ...original.call(this), sessions };
        };
      }),
    scenario: SCENARIOS.changeInSnapshot,
  },
  'snapshot-keeps-conflict': {
    text: 'S3: a snapshot is published without dropping the log that contradicts it',
    symptom: /log on disk/,
    install: switchOn('baseKeepsConflict'),
    scenario: SCENARIOS.snapshotWithinLog,
  },
  'install-refused-snapshot': {
    text: 'S3: a host loads a snapshot that is behind what it has applied',
    symptom: /S3: only an accepted snapshot/,
    install: () =>
      replace(Raft.prototype, 'installSnapshot', (original) => {
        return function (this: Raft, now, entryId) {
          const verdict = original.call(this, now, entryId);
          return verdict === 'refused' ? 'keepLog' : verdict;
        };
      }),
    scenario: SCENARIOS.needlessSnapshot,
  },
  'vote-without-log-check': {
    text: 'E2: votes are given to candidates with a shorter log',
    symptom: /leader completeness/,
    rules: rules({ upToDate: () => true }),
    scenario: SCENARIOS.laggingCandidate,
  },
  'read-index-unconfirmed': {
    text: '2.10: any echo confirms a round of reads',
    symptom: /fresh barrier read|linearizability/,
    install: receives((message) =>
      message.type === 'heartbeatReply' ? { ...message, readRound: 2 ** 32 - 1 } : message,
    ),
    flavour: 'busyDeposedLeaders',
  },
  'echo-unconfirmed': {
    text: '2.6.4: a leader without a lease tells its followers that their data is current',
    symptom: /fresh local read/,
    install: () =>
      replace(Progress.prototype, 'echo', (original) => {
        return function (this: Progress, confirmedAt) {
          // An echo before the no-op entry is committed would end most schedules with another violation first.
          return confirmedAt === Number.NEGATIVE_INFINITY ? original.call(this, confirmedAt) : this.repliedAt;
        };
      }),
    scenario: SCENARIOS.loyalMinority,
  },
  'ready-needs-lease': {
    text: '2.10: a peer becomes ready only while its leader has a lease',
    symptom: /progress/,
    install: () => replaceGetter(Lease.prototype, 'confirmedAt', () => Number.NEGATIVE_INFINITY),
    flavour: 'slowNetwork',
    swarm: { roundTripMs: 140, peers: 3, shards: 1 },
  },
  'abort-without-lease': {
    text: 'C11: a change of the members is aborted as soon as the lease has ended',
    symptom: /progress/,
    install: () =>
      replaceGetter(Lease.prototype, 'overdueMs', (ms) => (ms > 0 ? Math.max(ms, TIMERS.stepDownMs) : ms)),
    flavour: 'slowNetwork',
    swarm: { roundTripMs: 140, peers: 3, shards: 1 },
  },
  'timeouts-never-grow': {
    text: 'E13: timeouts keep their configured values, however late the messages are',
    symptom: /progress/,
    install: () => replace(Delay.prototype, 'observe', () => () => {}),
    flavour: 'slowNetwork',
    swarm: { roundTripMs: 1_300, peers: 3, shards: 1 },
  },
  'timeouts-never-shrink': {
    text: 'E13: timeouts stay long when the network is fast again',
    symptom: /progress/,
    install: () => {
      const longest = new WeakMap<Delay, Milliseconds>();
      return replaceGetter(Delay.prototype, 'ms', (ms, delay) => {
        longest.set(delay, Math.max(ms, longest.get(delay) ?? 0));
        return longest.get(delay) ?? ms;
      });
    },
    flavour: 'slowNetwork',
    swarm: { roundTripMs: 140, peers: 3, shards: 1 },
  },
  'ready-too-early': {
    text: '2.10: a restarted peer serves local reads before it has caught up',
    symptom: /fresh local read/,
    install: () =>
      replace(StateMachine.prototype, 'hashBy', (original) => {
        return function (this: StateMachine, secret) {
          original.call(this, secret);
          this.publishReady(true);
        };
      }),
    scenario: SCENARIOS.lonelyRestart,
  },
  'truncation-keeps-members': {
    text: 'C1: the members stay changed when the entry of the change is truncated',
    symptom: /a change of the members does not end/,
    install: () => replace(ConfigurationHistory.prototype, 'truncate', () => () => {}),
    scenario: SCENARIOS.lostChange,
  },
  'overlapping-changes': {
    text: 'C2: a leader changes the members before the previous change is committed',
    symptom: /durable on a quorum/,
    rules: rules({ mayChange: () => true }),
    install: () => replaceGetter(Raft.prototype, 'members', (members) => ({ ...members, committed: true })),
    scenario: SCENARIOS.onlyNewMajority,
  },
  'snapshot-without-members': {
    text: 'C1: a process that loads a snapshot keeps the members that it knew before',
    symptom: /a change of the members does not end/,
    install: () =>
      replace(Raft.prototype, 'snapshotInstalled', (original) => {
        return function (this: Raft, now, entryId) {
          original.call(this, now, entryId, this.members.configuration);
        };
      }),
    scenario: SCENARIOS.changeInSnapshot,
  },
  'rise-without-all-members': {
    text: 'V4: the cluster version rises while a member is not connected',
    symptom: /cluster version/,
    install: () => replace(VersionChanges.prototype, 'absentMembers', () => () => []),
    scenario: SCENARIOS.absentRelease,
  },
  'no-rollback-window': {
    text: 'V4: the cluster version rises as soon as all members support it',
    symptom: /rollback window/,
    install: () =>
      replace(VersionChanges.prototype, 'tick', () => {
        return function (this: VersionChanges) {
          this.upgrade([]);
        };
      }),
    flavour: 'upgrades',
  },
  'close-keeps-vote': {
    text: 'C12: a process without a directory ends with its vote',
    symptom: /liveness/,
    install: () =>
      replace(MemberChanges.prototype, 'request', (original) => {
        return function (this: MemberChanges, request) {
          return original.call(this, request.action === 'leave' ? { ...request, isDurable: true } : request);
        };
      }),
    flavour: 'opensAndCloses',
  },
  'vote-for-closing-process': {
    text: 'C12: a process without a vote ends without a departure, so it can still receive a vote',
    symptom: /liveness/,
    install: () =>
      replace(ShardSet.prototype, 'change', (original) => {
        return function (this: ShardSet, request) {
          const isExempt =
            request.action === 'leave' && !this.driver(0)?.status().voters.includes(request.id);
          return isExempt ? { done: true } : original.call(this, request);
        };
      }),
    flavour: 'opensAndCloses',
  },
  'missed-wake-up': {
    text: '2.5: a sleeping thread ignores an earlier timer',
    symptom: /wake-up/,
    install: () =>
      replace(Alarm.prototype, 'set', (original) => {
        return function (this: Alarm, atMs) {
          if (this.atMs === Number.POSITIVE_INFINITY) original.call(this, atMs);
        };
      }),
  },
  ...LOG_DEFECTS,
  ...READ_LEASE_DEFECTS,
  ...COMMIT_PAGE_DEFECTS,
  ...LOAN_DEFECTS,
  ...REPLAY_DEFECTS,
  ...SHARING_DEFECTS,
  ...LIFECYCLE_DEFECTS,
  ...PARTIAL_MODE_DEFECTS,
  ...EVENT_DEFECTS,
  ...TURN_DEFECTS,
  ...CONNECTION_DEFECTS,
  ...LIST_DEFECTS,
  ...ARCHIVE_DEFECTS,
} as const satisfies Readonly<Record<string, Defect>>;

export type Break = keyof typeof defects;
export const BREAKS: Readonly<Record<Break, Defect>> = defects;

export function isBreak(name: string): name is Break {
  return Object.hasOwn(BREAKS, name);
}

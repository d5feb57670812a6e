import { MemberChanges } from '../../src/cluster/members/member-changes.js';
import { VersionChanges } from '../../src/cluster/members/version-changes.js';
import { ShardHost } from '../../src/cluster/shard/shard-host.js';
import { Replica } from '../../src/cluster/shard/state-machine.js';
import { Alarm } from '../../src/cluster/worker/alarm.js';
import { ShardWorker } from '../../src/cluster/worker/shard-worker.js';
import { LogFile } from '../../src/log/log-file.js';
import { LogState } from '../../src/log/log-state.js';
import { native } from '../../src/native/addon.js';
import { ConfigurationHistory } from '../../src/raft/configuration.js';
import { Delay } from '../../src/raft/delay.js';
import { Lease } from '../../src/raft/lease.js';
import { TIMERS } from '../../src/raft/limits.js';
import { Progress } from '../../src/raft/progress.js';
import { quorumValue } from '../../src/raft/quorum.js';
import { Raft } from '../../src/raft/raft.js';
import { type LeaseState, Rules } from '../../src/raft/rules.js';
import type {
  LogIndex,
  Message,
  Milliseconds,
  Ready,
  SnapshotMark,
  Term,
  Timers,
} from '../../src/raft/types.js';
import { encodeControl } from '../support/payloads.js';
import { type Defect, replace, replaceGetter, rules } from './defect.js';
import { EVENT_DEFECTS } from './events/breaks.js';
import { READ_LEASE_DEFECTS } from './read-lease-breaks.js';
import { REPLAY_DEFECTS } from './replay-breaks.js';
import { SPREAD_DEFECTS } from './spread-breaks.js';

/** Changes what the Raft core asks of its host. */
function afterReady(change: (ready: Ready, raft: Raft, now: Milliseconds) => Ready): () => () => void {
  return () =>
    replace(Raft.prototype, 'ready', (original) => {
      return function (this: Raft, now) {
        const ready = original.call(this, now);
        return ready && change(ready, this, now);
      };
    });
}

/** Messages of this type are sent before the disk has what they depend on. */
function sentEarly(type: Message['type']): () => () => void {
  return afterReady((ready) => {
    const { persist } = ready;
    if (persist === undefined) return ready;
    const early = persist.messages.filter((message) => message.type === type);
    const messages = persist.messages.filter((message) => message.type !== type);
    return { ...ready, messages: [...ready.messages, ...early], persist: { ...persist, messages } };
  });
}

/** The leader assigns a new session to a repeated session run, so it is executed again. */
function forgetfulLeader(): () => void {
  const seen = new WeakMap<ShardHost, Set<string>>();
  return replace(ShardHost.prototype, 'proposal', (original) => {
    return function (this: ShardHost, from, runs) {
      const known = seen.get(this) ?? new Set();
      seen.set(this, known);
      const changed = runs.flatMap((run) => {
        const bytes = Buffer.from(run);
        const key = bytes.toString('hex', 0, 16);
        if (!known.has(key) || bytes.readUInt32LE(0) === 0) {
          known.add(key);
          return [run];
        }
        const session = known.size + 1;
        bytes.writeBigUInt64LE(BigInt(session), 0);
        bytes.writeBigUInt64LE(1n, 8);
        return [encodeControl('HOLDFAST.SESSION', 'OPEN', session, 0), bytes];
      });
      original.call(this, from, changed);
    };
  });
}

const standard = new Rules();

const defects = {
  'lease-from-newest-ack': {
    text: 'E8: the lease counts from the newest single ack instead of a majority',
    seed: 19,
    rules: rules({
      leaseBase: (sendTimes: readonly Milliseconds[]) =>
        sendTimes.length === 1 ? quorumValue(sendTimes) : Math.max(...sendTimes.slice(1)),
    }),
    flavour: 'usurpers',
  },
  'lease-from-ack-arrival': {
    text: 'E8: the lease counts from the arrival of acks instead of the sending of frames',
    seed: 651,
    install: () =>
      replace(Raft.prototype, 'step', (original) => {
        return function (this: Raft, now, message) {
          const isAck = message.type === 'heartbeatReply' || (message.type === 'appendReply' && message.ok);
          original.call(this, now, isAck ? { ...message, sentAt: now } : message);
        };
      }),
    flavour: 'lateUsurpers',
  },
  'lease-too-long': {
    text: 'E8: the lease lasts as long as the promise, without regard to clock rates',
    seed: 92,
    rules: rules({ leaseLength: (timers: Timers) => timers.leaseMs }),
    flavour: 'usurpers',
  },
  'no-commit-barrier': {
    text: 'E6: a new leader does not wait for what its voters promised',
    seed: 5,
    rules: rules({ barrierEnd: () => Number.NEGATIVE_INFINITY }),
  },
  'restart-forgets-promise': {
    text: 'E5: a restarted voter reports no promise',
    seed: 213,
    rules: rules({
      promiseRemaining: (until: Milliseconds, _forgotten: Milliseconds, now: Milliseconds) =>
        Math.max(0, until - now),
    }),
    flavour: 'usurpers',
  },
  'vote-not-durable': {
    text: 'E2: a restarted voter has forgotten its vote',
    seed: 44,
    install: () =>
      replace(LogFile, 'open', (original) => (dir, options) => {
        const opened = original.call(LogFile, dir, options);
        return { ...opened, hardState: { ...opened.hardState, vote: 0 } };
      }),
    flavour: 'duels',
  },
  'term-not-durable': {
    text: '2.11: replies leave in a term that is not on disk',
    seed: 39,
    install: sentEarly('heartbeatReply'),
    flavour: 'duels',
  },
  'ack-before-fsync': {
    text: 'R7: a follower acknowledges entries that are not on disk',
    seed: 1,
    install: sentEarly('appendReply'),
  },
  'self-ack-before-fsync': {
    text: 'R4: a leader counts its own entries before they are on disk',
    seed: 1,
    install: afterReady((ready, raft, now) => {
      const { persist } = ready;
      if (persist?.hardState === undefined && persist !== undefined && raft.status().role === 'leader')
        raft.persisted(now, persist.seq);
      return ready;
    }),
  },
  'read-before-noop': {
    text: 'E8: a lease serves reads before the no-op of its term is applied',
    seed: 10,
    rules: rules({
      leaseServes: (view: LeaseState, now: Milliseconds) =>
        standard.leaseServes({ ...view, applied: view.noopIndex }, now),
    }),
    flavour: 'handOvers',
  },
  'lease-after-transfer': {
    text: 'E9: the lease goes on after leadership was handed over',
    seed: 11,
    rules: rules({
      leaseServes: (view: LeaseState, now: Milliseconds) =>
        standard.leaseServes({ ...view, relinquished: false }, now),
    }),
    flavour: 'handOvers',
  },
  'transfer-before-barrier': {
    text: 'E9: leadership is handed over before the own barrier ends',
    seed: 331,
    rules: rules({ mayTransfer: () => true }),
    flavour: 'usurpers',
  },
  'commit-without-match': {
    text: 'R5: a follower takes the commit index of a heartbeat for entries that may be others',
    seed: 44,
    rules: rules({
      knownCommit: (commit: LogIndex, _matched: LogIndex, last: LogIndex) => Math.min(commit, last),
    }),
  },
  'commit-old-term': {
    text: 'R5: entries of an earlier term commit by count',
    seed: 6142,
    rules: rules({
      mayCommit: (_entry: Term, _term: Term, barrierUntil: Milliseconds, now: Milliseconds) =>
        now >= barrierUntil,
    }),
    flavour: 'tugOfWar',
  },
  'announce-before-apply': {
    text: 'R6: the leader announces a commit that it has not applied',
    seed: 6,
    install: afterReady((ready, raft, now) => {
      const last = ready.committed.at(-1);
      if (last !== undefined) raft.applied(now, last.index);
      return ready;
    }),
  },
  'no-session-dedup': {
    text: 'X2: a request that comes twice is executed twice',
    seed: 5,
    install: forgetfulLeader,
  },
  'snapshot-without-sessions': {
    text: 'X5: a snapshot does not contain the sessions',
    seed: 5,
    install: () =>
      replace(Replica.prototype, 'save', (original) => {
        const sessions = native.replicaSave(native.replicaCreate()).sessions;
        return function (this: Replica) {
          return { ...original.call(this), sessions };
        };
      }),
  },
  'snapshot-keeps-conflict': {
    text: 'S3: a snapshot is published without dropping the log that contradicts it',
    seed: 1112,
    install: () =>
      replace(LogState.prototype, 'matchTerm', () => {
        return function (this: LogState, mark: SnapshotMark) {
          return mark.index <= this.lastIndex;
        };
      }),
    flavour: 'stragglers',
  },
  'install-refused-snapshot': {
    text: 'S3: a host loads a snapshot that is behind what it has applied',
    seed: 281,
    install: () =>
      replace(Raft.prototype, 'installSnapshot', (original) => {
        return function (this: Raft, now, mark) {
          const verdict = original.call(this, now, mark);
          return verdict === 'refused' ? 'keepLog' : verdict;
        };
      }),
    flavour: 'stragglers',
  },
  'truncate-without-compare': {
    text: 'R1: an append truncates what it overlaps, equal or not',
    seed: 15,
    rules: rules({ sameEntry: () => false }),
  },
  'vote-without-log-check': {
    text: 'E2: votes are given to candidates with a shorter log',
    seed: 25,
    rules: rules({ upToDate: () => true }),
  },
  'read-index-unconfirmed': {
    text: '2.10: any echo confirms a round of reads',
    seed: 1,
    install: () =>
      replace(Raft.prototype, 'step', (original) => {
        return function (this: Raft, now, message) {
          const changed =
            message.type === 'heartbeatReply' ? { ...message, readRound: Number.MAX_SAFE_INTEGER } : message;
          original.call(this, now, changed);
        };
      }),
    flavour: 'busyUsurpers',
  },
  'echo-unconfirmed': {
    text: '2.6.4: a leader without a lease tells its followers that their data is current',
    seed: 1,
    install: () =>
      replace(Progress.prototype, 'echo', () => {
        return function (this: Progress) {
          return this.repliedAt;
        };
      }),
    flavour: 'busyUsurpers',
  },
  'ready-needs-lease': {
    text: '2.10: a peer becomes ready only while its leader has a lease',
    seed: 1,
    install: () => replaceGetter(Lease.prototype, 'confirmedAt', () => Number.NEGATIVE_INFINITY),
    flavour: 'slowNetwork',
  },
  'abort-without-lease': {
    text: 'C11: a change of the members is aborted as soon as the lease has ended',
    seed: 1,
    install: () =>
      replaceGetter(Lease.prototype, 'overdueMs', (ms) => (ms > 0 ? Math.max(ms, TIMERS.stepDownMs) : ms)),
    flavour: 'slowNetwork',
  },
  'timeouts-never-grow': {
    text: 'E13: timeouts keep their configured values, however late the messages are',
    seed: 2,
    install: () => replace(Delay.prototype, 'observe', () => () => {}),
    flavour: 'slowNetwork',
  },
  'timeouts-never-shrink': {
    text: 'E13: timeouts stay long when the network is fast again',
    seed: 1,
    install: () => {
      const longest = new WeakMap<Delay, Milliseconds>();
      return replaceGetter(Delay.prototype, 'ms', (ms, delay) => {
        longest.set(delay, Math.max(ms, longest.get(delay) ?? 0));
        return longest.get(delay) ?? ms;
      });
    },
    flavour: 'slowNetwork',
  },
  'ready-too-early': {
    text: '2.10: a restarted peer serves local reads before it has caught up',
    seed: 5,
    install: () =>
      replace(Replica.prototype, 'hashBy', (original) => {
        return function (this: Replica, secret) {
          original.call(this, secret);
          this.publishReady(true);
        };
      }),
  },
  'quorum-of-new-voters': {
    text: 'C1: during a change of the members, a majority of the new voters is sufficient',
    seed: 1,
    rules: rules({
      quorum: (configuration, reachedBy) => standard.quorum({ ...configuration, outgoing: [] }, reachedBy),
    }),
    flavour: 'replacements',
  },
  'shared-vote': {
    text: 'C4: the old and the new process of a member share a vote, without a joint step',
    seed: 1,
    rules: rules({
      quorum: ({ members, outgoing }, reachedBy) =>
        quorumValue(members.map(({ id }, at) => Math.max(reachedBy(id), reachedBy(outgoing[at] ?? id)))),
    }),
    flavour: 'replacements',
  },
  'truncation-keeps-members': {
    text: 'C1: the members stay changed when the entry of the change is truncated',
    seed: 144,
    install: () => replace(ConfigurationHistory.prototype, 'truncate', () => () => {}),
    flavour: 'memberChanges',
  },
  'overlapping-changes': {
    text: 'C2: a leader changes the members before the previous change is committed',
    seed: 1002,
    rules: rules({ mayChange: () => true }),
    install: () => replaceGetter(Raft.prototype, 'members', (members) => ({ ...members, committed: true })),
    flavour: 'replacements',
  },
  'snapshot-without-members': {
    text: 'C1: a process that loads a snapshot keeps the members that it knew before',
    seed: 428,
    install: () =>
      replace(Raft.prototype, 'snapshotInstalled', (original) => {
        return function (this: Raft, now, mark) {
          original.call(this, now, mark, this.members.configuration);
        };
      }),
    flavour: 'memberChanges',
  },
  'rise-without-all-members': {
    text: 'V4: the cluster version rises while a member is not connected',
    seed: 38,
    install: () => replace(VersionChanges.prototype, 'absentMembers', () => () => []),
    flavour: 'deployments',
  },
  'no-rollback-window': {
    text: 'V4: the cluster version rises as soon as all members support it',
    seed: 1,
    install: () =>
      replace(VersionChanges.prototype, 'tick', () => {
        return function (this: VersionChanges) {
          this.upgrade([]);
        };
      }),
    flavour: 'deployments',
  },
  'close-keeps-vote': {
    text: 'C12: a process without a directory ends with its vote',
    seed: 2,
    install: () =>
      replace(MemberChanges.prototype, 'request', (original) => {
        return function (this: MemberChanges, request) {
          return original.call(this, request.action === 'leave' ? { ...request, isDurable: true } : request);
        };
      }),
    flavour: 'lifeCycles',
  },
  'vote-for-closing-process': {
    text: 'C12: a process without a vote ends without a departure, so it can still receive a vote',
    seed: 1,
    install: () =>
      replace(ShardWorker.prototype, 'change', (original) => {
        return function (this: ShardWorker, request) {
          const isExempt = request.action === 'leave' && !this.host(0)?.status().voters.includes(request.id);
          return isExempt ? { done: true } : original.call(this, request);
        };
      }),
    flavour: 'lifeCycles',
  },
  'missed-wake-up': {
    text: '2.5: a sleeping thread ignores an earlier timer',
    seed: 1,
    install: () =>
      replace(Alarm.prototype, 'set', (original) => {
        return function (this: Alarm, atMs) {
          if (this.atMs === Number.POSITIVE_INFINITY) original.call(this, atMs);
        };
      }),
  },
  ...READ_LEASE_DEFECTS,
  ...REPLAY_DEFECTS,
  ...SPREAD_DEFECTS,
  ...EVENT_DEFECTS,
} as const satisfies Readonly<Record<string, Defect>>;

export type Break = keyof typeof defects;
export const BREAKS: Readonly<Record<Break, Defect>> = defects;

export function isBreak(name: string): name is Break {
  return Object.hasOwn(BREAKS, name);
}

/** Deliberate defects in rule G9, one for each place in which a leader chooses its successor. */
import { MemberChanges } from '../../src/cluster/members/member-changes.ts';
import { LeaderBalancer } from '../../src/cluster/reports/leader-balancer.ts';
import { ShardSet } from '../../src/cluster/worker/shard-set.ts';
import { Raft } from '../../src/raft/raft.ts';
import { type Defect, replace } from './defect.ts';

/** Runs `work` as if no follower had reported a backlog. */
function withoutBacklogs<T>(work: () => T): T {
  const restore = replace(Raft.prototype, 'followers', (original) => {
    return function (this: Raft) {
      return original.call(this).map((follower) => ({ ...follower, isReplaying: false }));
    };
  });
  try {
    return work();
  } finally {
    restore();
  }
}

export const REPLAY_DEFECTS = {
  'balance-ignores-replay': {
    text: 'G9: the balance transfers a shard to a follower that replays it',
    symptom: /no wait for a replay/,
    install: () =>
      replace(LeaderBalancer.prototype, 'moves', (original) => {
        return function (this: LeaderBalancer, self, shards, nowMs) {
          return original.call(
            this,
            self,
            shards.map((status) => ({ ...status, replaying: [] })),
            nowMs,
          );
        };
      }),
    flavour: 'replayingFollower',
    swarm: { replayDuring: 'balance' },
  },
  'close-ignores-replay': {
    text: 'G9: a process that closes chooses its successor only by the length of the log',
    symptom: /no wait for a replay/,
    install: () =>
      replace(ShardSet.prototype, 'drain', (original) => {
        // The first transfers begin before `drain` returns its promise.
        return function (this: ShardSet) {
          return withoutBacklogs(() => original.call(this));
        };
      }),
    flavour: 'replayingFollower',
    swarm: { replayDuring: 'close' },
  },
  'removal-ignores-replay': {
    text: 'G9: a leader that is removed passes its shard to a follower that replays it',
    symptom: /no wait for a replay/,
    install: () =>
      replace(MemberChanges.prototype, 'tick', (original) => {
        return function (this: MemberChanges) {
          withoutBacklogs(() => original.call(this));
        };
      }),
    flavour: 'replayingFollower',
    swarm: { replayDuring: 'removal' },
  },
} as const satisfies Readonly<Record<string, Defect>>;

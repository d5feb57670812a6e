/** Deliberate defects in the rules for partial replication. */

import { LeaderReports } from '../../src/cluster/leader-reports.ts';
import { MemberChanges } from '../../src/cluster/members/member-changes.ts';
import { partsOf } from '../../src/cluster/partial/budgets.ts';
import { Moves } from '../../src/cluster/partial/moves.ts';
import { withMove } from '../../src/cluster/partial/placement-table.ts';
import { LeaderReads } from '../../src/cluster/partial/worker/leader-reads.ts';
import { OwnReads } from '../../src/cluster/partial/worker/own-reads.ts';
import { PartialModeShard } from '../../src/cluster/partial/worker/partial-shard.ts';
import { Barriers } from '../../src/cluster/shard/barriers.ts';
import { ShardDriver } from '../../src/cluster/shard/shard-driver.ts';
import { type Configuration, withoutVote } from '../../src/raft/configuration.ts';
import { Hosting } from '../../src/raft/hosting.ts';
import { hostingOf, PartialHosting } from '../../src/raft/partial/partial-hosting.ts';
import { Raft } from '../../src/raft/raft.ts';
import { plannedMoves } from '../support/planned-moves.ts';
import { type Defect, receives, replace, replaceGetter, together } from './defect.ts';
import type { PartialModeSwarm } from './partial.ts';
import { FAULTLESS } from './stage.ts';
import { only, type Swarm } from './swarm.ts';
import { switchOn } from './switches.ts';

/** Reads count as confirmed when they arrive at a peer that takes itself for the leader. */
function unconfirmedReads(): () => void {
  return replace(LeaderReads.prototype, 'advance', (original) => {
    return function (this: LeaderReads, replies) {
      const restore = replace(Barriers.prototype, 'takePassed', (takePassed) => {
        return function (this: Barriers, applied) {
          this.onReply(this.nextRequest() ?? this.requested ?? -1, 0);
          return takePassed.call(this, applied);
        };
      });
      try {
        original.call(this, replies);
      } finally {
        restore();
      }
    };
  });
}

/** A non-host ignores in which order the leader has executed its reads. */
function unorderedReads(): () => void {
  return replace(OwnReads.prototype, 'received', (original) => {
    return function (this: OwnReads, sent) {
      original.call(this, { ...sent, index: 0 });
    };
  });
}

/** Changes the configurations that the leader appends. */
function beforeChange(change: (next: Configuration, driver: ShardDriver) => Configuration): () => () => void {
  return () =>
    replace(ShardDriver.prototype, 'change', (original) => {
      return function (this: ShardDriver, next) {
        original.call(this, change(next, this));
      };
    });
}

/** Moves the fence into the step that only the survivor makes. */
function fenceOfSurvivor(): () => void {
  const fences = new WeakMap<Hosting, () => void>();
  return together(
    replace(Raft.prototype, 'endGenerations', (original) => {
      return function (this: Raft, now, generation) {
        fences.set(this.hosting, () => original.call(this, now, generation));
      };
    }),
    replace(PartialHosting.prototype, 'commitOwnLog', (original) => {
      return function (this: PartialHosting) {
        fences.get(this)?.();
        original.call(this);
      };
    }),
  );
}

/** Runs `work` as if all leaders had reported empty shards. */
function withoutSizes<T>(work: () => T): T {
  const restore = replace(LeaderReports.prototype, 'get', (original) => {
    return function (this: LeaderReports, shard) {
      const report = original.call(this, shard);
      return report && { ...report, usedBytes: 0 };
    };
  });
  try {
    return work();
  } finally {
    restore();
  }
}

/** Four members with two copies of four shards are full, so that no member has room for a further one. */
const FULL = { policy: 'noeviction', partsMax: 3 } as const;

/** Only `p3` has room for the shard of `p4`, but holds it already. So another member must pass a shard to `p3` first. */
const CHAIN = {
  table: [[], ['p1', 'p2'], ['p1', 'p2'], ['p3', 'p4']],
  request: { action: 'remove', name: 'p4' },
} as const;

/** Returns a small cluster without faults, in which only the members change. */
function small(partialMode: Partial<PartialModeSwarm> & Pick<PartialModeSwarm, 'copies'>): Partial<Swarm> {
  return {
    partialMode: { zones: 0, membersMax: 4, isFaultless: true, ...partialMode },
    peers: 3,
    shards: 3,
    thinkMs: 200,
    faultEveryMs: 100,
    weights: only({ reshard: 1 }),
  };
}

export const PARTIAL_MODE_DEFECTS = {
  'log-for-all': {
    text: 'H1: each process follows each log',
    symptom: /liveness/,
    install: () => replaceGetter(PartialHosting.prototype, 'needsLog', () => true),
    flavour: 'movesWithoutFaults',
    swarm: { ...small({ copies: 1 }), shards: 2, faultsMs: 300, weights: only({}) },
  },
  'drop-as-voter': {
    text: 'H1: a process drops a shard as soon as the table omits it, although it still votes',
    symptom: /drop without a vote/,
    install: () => replaceGetter(Hosting.prototype, 'mayVote', () => false),
    flavour: 'stalledMoves',
  },
  'non-host-read-without-barrier': {
    text: 'H2: a leader executes the reads of non-hosts without a lease or a read barrier',
    symptom: /fresh leader read/,
    install: unconfirmedReads,
    flavour: 'busyDeposedLeaders',
    swarm: { partialMode: { copies: 3, zones: 0, membersMax: 0 }, peers: 3, shards: 2 },
  },
  'non-host-reads-out-of-order': {
    text: 'H2: the reply to a read counts although an earlier read is executed after it',
    symptom: /order of reads/,
    // Three frames must overtake each other around a write, which happens in about one of ten of these short schedules.
    install: unorderedReads,
    flavour: 'reorderedNonHostCalls',
  },
  'outcome-after-a-gap': {
    text: 'H3: a non-host accepts an outcome although an earlier one is missing',
    symptom: /which does not end/,
    install: switchOn('outcomeAfterGap'),
    flavour: 'reorderedNonHostCalls',
  },
  'table-without-zones': {
    text: 'H4: the placement table ignores the zones',
    symptom: /liveness/,
    install: () =>
      replace(Moves.prototype, 'next', (original) => {
        return function (this: Moves, current, isAvailable) {
          const members = current.members.map(({ zone: _, ...member }) => member);
          const next = original.call(this, { ...current, members }, isAvailable);
          const kept = current.members.filter(({ name }) =>
            next?.members.some((member) => member.name === name),
          );
          return next && { ...next, members: kept };
        };
      }),
    flavour: 'movesWithoutFaults',
    swarm: { ...small({ copies: 2, zones: 2 }), shards: 4, faultsMs: 300, weights: only({}) },
  },
  'all-moves-at-once': {
    text: 'H5: the next move begins while a shard is being copied',
    symptom: /one move at a time/,
    install: () =>
      replace(Moves.prototype, 'next', (original) => {
        return function (this: Moves, current, isAvailable) {
          const [move] = plannedMoves(current);
          if (move === undefined) return original.call(this, current, isAvailable);
          return { ...current, placement: withMove(current.placement ?? [], move) };
        };
      }),
    flavour: 'movesWithoutFaults',
    swarm: { ...small({ copies: 3 }), peers: 4, shards: 5 },
  },
  'removal-before-moves': {
    text: 'H5: a member is removed while it still votes in other shards',
    symptom: /removal after the moves/,
    install: () =>
      replace(Moves.prototype, 'next', (original) => {
        return function (this: Moves, current, isAvailable) {
          const members = current.members.filter(({ isLeaving }) => !isLeaving);
          return members.length < current.members.length
            ? { ...current, members }
            : original.call(this, current, isAvailable);
        };
      }),
    flavour: 'movesWithoutFaults',
    swarm: small({ copies: 2, membersMax: 3 }),
  },
  'source-leaves-first': {
    text: 'H6: the source of a move loses its vote before the target has the data',
    symptom: /copies during a move/,
    install: beforeChange((next, driver) => {
      const { members } = driver.raft.members.configuration;
      const source = next.members.find(({ id }) => id !== 0 && id !== driver.raft.status().id);
      const isWaiting =
        driver.shard > 0 && next.outgoing.length === 0 && next.members.some(({ id }) => id === 0);
      if (!isWaiting || source === undefined || members.some(({ id }) => id === 0)) return next;
      const outgoing = next.members.map(({ id }) => id).filter((id) => id !== 0);
      return {
        ...next,
        outgoing,
        members: next.members.map((one) => (one === source ? withoutVote(one) : one)),
      };
    }),
    flavour: 'movesWithoutFaults',
    swarm: { ...small({ copies: 3 }), peers: 4 },
  },
  'drop-forgets-log': {
    text: 'H7: a process that has dropped a shard judges candidates as if its log were empty',
    symptom: /leader completeness/,
    install: receives((message, raft) => {
      const isRequest = message.type === 'vote' || message.type === 'preVote';
      return isRequest && hostingOf(raft).isDropped
        ? { ...message, lastTerm: message.term, lastIndex: 1e9 }
        : message;
    }),
    flavour: 'missedMoves',
  },
  'entries-after-drop': {
    text: 'H7: a process continues its log after a drop, without a snapshot',
    symptom: /exactly once|equal states|fresh \w+ read/,
    install: receives((message, raft) => {
      const hosting = hostingOf(raft);
      if (hosting.isWanted && hosting.isDropped) hosting.restore();
      return message;
    }),
    flavour: 'movesWithoutFaults',
    swarm: {
      ...small({ copies: 1 }),
      snapshotLogBytes: 1e9,
      faultsMs: 10_000,
      faultEveryMs: 400,
      weights: only({ borrow: 1 }),
    },
  },
  'close-before-successor': {
    text: 'C12: the only copy of a shard ends before the leader knows its successor',
    symptom: /copies after open/,
    install: () =>
      replace(MemberChanges.prototype, 'request', (original) => {
        return function (this: MemberChanges, request) {
          return original.call(this, request.action === 'leave' ? { ...request, connected: [] } : request);
        };
      }),
    flavour: 'movesDuringRollout',
    swarm: {
      partialMode: { copies: 1, zones: 0, membersMax: 0 },
      peers: 4,
      shards: 5,
      thinkMs: 1_000,
      // The next leader must not be connected to the successor yet.
      network: { ...FAULTLESS.network, reconnectMs: 300 },
    },
  },
  'removal-ignores-memory': {
    text: 'H10: a member is removed although a shard will not fit into the others',
    symptom: /memory after a removal/,
    install: () =>
      replace(MemberChanges.prototype, 'request', (original) => {
        return function (this: MemberChanges, request) {
          return withoutSizes(() => original.call(this, request));
        };
      }),
    flavour: 'movesAtMemoryLimit',
    swarm: { ...small({ copies: 2, memory: FULL }), peers: 4, shards: 5 },
  },
  'move-ignores-memory': {
    text: 'H10: a member in a new zone receives all shards, although they do not fit',
    symptom: /memory after a move/,
    install: () =>
      replace(Moves.prototype, 'next', (original) => {
        return function (this: Moves, current, isAvailable) {
          return withoutSizes(() => original.call(this, current, isAvailable));
        };
      }),
    flavour: 'movesAtMemoryLimit',
    swarm: {
      ...small({ copies: 2, membersMax: 5, hasNewZone: true, memory: FULL }),
      peers: 4,
      shards: 5,
      faultsMs: 10_000,
      faultEveryMs: 1_000,
    },
  },
  'fullest-member-first': {
    text: 'H10: a full member receives a shard before it has passed one on',
    symptom: /order of the moves/,
    install: () =>
      replace(Moves.prototype, 'next', (original) => {
        return function (this: Moves, current, isAvailable) {
          const next = original.call(this, current, isAvailable);
          if (next?.placement === current.placement) return next;
          const tables = plannedMoves(current).map((move) => withMove(current.placement ?? [], move));
          const [placement] = tables.sort((a, b) => partsOf(b) - partsOf(a));
          return next && placement ? { ...next, placement } : next;
        };
      }),
    flavour: 'movesWithoutFaults',
    swarm: { ...small({ copies: 2, scripted: CHAIN }), peers: 4, shards: 4 },
  },
  'open-before-move': {
    text: 'C13: open() resolves while a shard that moves away still counts the vote of the previous process',
    symptom: /copies after open/,
    install: () => replaceGetter(PartialModeShard.prototype, 'awaitsMove', () => false),
    flavour: 'movesDuringRollout',
  },
  'open-during-joint-step': {
    text: 'C13: open() resolves while the joint step of such a move still needs the lost vote',
    symptom: /copies after open/,
    install: () =>
      replace(LeaderReports.prototype, 'get', (original) => {
        return function (this: LeaderReports, shard) {
          const report = original.call(this, shard);
          return report && { ...report, joint: undefined };
        };
      }),
    flavour: 'movesDuringRollout',
    // On slow disks, the step lasts long enough for a report.
    swarm: {
      disk: { syncMs: 120, bytesPerMs: 100_000 },
      partialMode: { copies: 3, zones: 0, membersMax: 5, stallMs: 3_500 },
      peers: 5,
      shards: 3,
      clients: 0,
      faultsMs: 2_000,
    },
  },
  'no-fence': {
    text: 'H11: only the survivor ends the previous generation of a shard',
    symptom: /fence/,
    install: fenceOfSurvivor,
    flavour: 'shardRecoveries',
  },
} as const satisfies Readonly<Record<string, Defect>>;

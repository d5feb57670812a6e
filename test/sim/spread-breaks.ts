/** Deliberate defects in the rules for spread data. */
import { MemberChanges } from '../../src/cluster/members/member-changes.js';
import { Barriers } from '../../src/cluster/shard/barriers.js';
import { OwnRequests } from '../../src/cluster/shard/own-requests.js';
import { Session } from '../../src/cluster/shard/session.js';
import { ShardHost } from '../../src/cluster/shard/shard-host.js';
import { LeaderReads } from '../../src/cluster/spread/leader-reads.js';
import { Moves } from '../../src/cluster/spread/moves.js';
import { OwnReads } from '../../src/cluster/spread/own-reads.js';
import { plannedMoves, withMove } from '../../src/cluster/spread/placement-table.js';
import { type Configuration, withoutVote } from '../../src/raft/configuration.js';
import { Holding } from '../../src/raft/holding.js';
import { Raft } from '../../src/raft/raft.js';
import type { Message } from '../../src/raft/types.js';
import { type Defect, replace, replaceGetter } from './defect.js';

/** Changes the messages that a Raft core receives. */
function beforeStep(change: (message: Message, raft: Raft) => Message): () => () => void {
  return () =>
    replace(Raft.prototype, 'step', (original) => {
      return function (this: Raft, now, message) {
        original.call(this, now, change(message, this));
      };
    });
}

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

/** A guest ignores in which order the leader has executed its reads. */
function unorderedReads(): () => void {
  return replace(OwnReads.prototype, 'received', (original) => {
    return function (this: OwnReads, sent) {
      original.call(this, { ...sent, index: 0 });
    };
  });
}

/** A guest takes each reply for the next one that it awaits. */
function unorderedOutcomes(): () => void {
  return replace(OwnRequests.prototype, 'received', (original) => {
    return function (this: OwnRequests, id, index, outcomes) {
      const first = outcomes.length > 0 ? Number(outcomes.readBigUInt64LE(1)) : 0;
      const restore = replaceGetter(Session.prototype, 'firstPendingSeq', (seq) => {
        restore();
        return Math.max(seq, first);
      });
      original.call(this, id, index, outcomes);
      restore();
    };
  });
}

/** Changes the configurations that the leader appends. */
function beforeChange(change: (next: Configuration, host: ShardHost) => Configuration): () => () => void {
  return () =>
    replace(ShardHost.prototype, 'change', (original) => {
      return function (this: ShardHost, next) {
        original.call(this, change(next, this));
      };
    });
}

/** Moves the fence into the step that only the survivor makes. */
function fenceOfSurvivor(): () => void {
  const fences = new WeakMap<Raft, () => void>();
  const restores = [
    replace(Raft.prototype, 'endGenerations', (original) => {
      return function (this: Raft, now, generation) {
        fences.set(this, () => original.call(this, now, generation));
      };
    }),
    replace(Raft.prototype, 'commitOwnLog', (original) => {
      return function (this: Raft) {
        fences.get(this)?.();
        original.call(this);
      };
    }),
  ];
  return () => {
    for (const restore of restores) restore();
  };
}

export const SPREAD_DEFECTS = {
  'log-for-all': {
    text: 'H1: each process follows each log',
    seed: 1,
    install: () => replaceGetter(Holding.prototype, 'needsLog', () => true),
    flavour: 'moves',
  },
  'drop-as-voter': {
    text: 'H1: a process drops a shard as soon as the table omits it, although it still votes',
    seed: 2,
    install: () => replaceGetter(Holding.prototype, 'mayVote', () => false),
    flavour: 'moves',
  },
  'guest-read-without-barrier': {
    text: 'H2: a leader executes the reads of guests without a lease or a read barrier',
    seed: 5,
    install: unconfirmedReads,
    flavour: 'guests',
  },
  'guest-reads-out-of-order': {
    text: 'H2: the reply to a read counts although an earlier read is executed after it',
    seed: 8,
    install: unorderedReads,
    flavour: 'unrulyGuests',
  },
  'outcome-after-a-gap': {
    text: 'H3: a guest accepts an outcome although an earlier one is missing',
    seed: 4,
    install: unorderedOutcomes,
    flavour: 'guests',
  },
  'table-without-zones': {
    text: 'H4: the placement table ignores the zones',
    seed: 1,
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
    flavour: 'moves',
  },
  'all-moves-at-once': {
    text: 'H5: the next move begins while a shard is being copied',
    seed: 1,
    install: () =>
      replace(Moves.prototype, 'next', (original) => {
        return function (this: Moves, current, isAvailable) {
          const [move] = plannedMoves(current);
          if (move === undefined) return original.call(this, current, isAvailable);
          return { ...current, placement: withMove(current.placement ?? [], move) };
        };
      }),
    flavour: 'calmMoves',
  },
  'removal-before-moves': {
    text: 'H5: a member is removed while it still votes in other shards',
    seed: 1,
    install: () =>
      replace(Moves.prototype, 'next', (original) => {
        return function (this: Moves, current, isAvailable) {
          const members = current.members.filter(({ isLeaving }) => !isLeaving);
          return members.length < current.members.length
            ? { ...current, members }
            : original.call(this, current, isAvailable);
        };
      }),
    flavour: 'moves',
  },
  'source-leaves-first': {
    text: 'H6: the source of a move loses its vote before the target has the data',
    seed: 1,
    install: beforeChange((next, host) => {
      const { members } = host.raft.members.configuration;
      const source = next.members.find(({ id }) => id !== 0 && id !== host.raft.status().id);
      const isWaiting =
        host.shard > 0 && next.outgoing.length === 0 && next.members.some(({ id }) => id === 0);
      if (!isWaiting || source === undefined || members.some(({ id }) => id === 0)) return next;
      const outgoing = next.members.map(({ id }) => id).filter((id) => id !== 0);
      return {
        ...next,
        outgoing,
        members: next.members.map((one) => (one === source ? withoutVote(one) : one)),
      };
    }),
    flavour: 'moves',
  },
  'drop-forgets-log': {
    text: 'H7: a process that has dropped a shard judges candidates as if its log were empty',
    seed: 1,
    install: beforeStep((message, { holding }) => {
      const isRequest = message.type === 'vote' || message.type === 'preVote';
      return isRequest && holding.isDropped
        ? { ...message, lastTerm: message.term, lastIndex: 1e9 }
        : message;
    }),
    flavour: 'exiles',
  },
  'entries-after-drop': {
    text: 'H7: a process continues its log after a drop, without a snapshot',
    seed: 3,
    install: beforeStep((message, { holding }) => {
      if (holding.isWanted) holding.isDropped = false;
      return message;
    }),
    flavour: 'moves',
  },
  'last-copy-ends': {
    text: 'H8: the last copy of a shard ends with its process',
    seed: 1,
    install: () =>
      replace(MemberChanges.prototype, 'status', (original) => {
        return function (this: MemberChanges) {
          return { ...original.call(this), awaitsVoter: false };
        };
      }),
    flavour: 'lastCopies',
  },
  'no-fence': {
    text: 'H11: only the survivor ends the previous generation of a shard',
    seed: 6,
    install: fenceOfSurvivor,
    flavour: 'shardRecoveries',
  },
} as const satisfies Readonly<Record<string, Defect>>;

/** Every kind of schedule, and how often a search draws it. A seed and a flavour determine a schedule. */
import { backups } from './archive/swarm.ts';
import { withConnections } from './connections/swarm.ts';
import * as events from './events/flavours.ts';
import { harmlessFaults } from './harmless.ts';
import * as lists from './lists/swarm.ts';
import { withLoans } from './loans.ts';
import * as partial from './partial-swarm.ts';
import { Random } from './random.ts';
import { replayingFollower } from './replays.ts';
import {
  busySharedDirectory,
  growingSharedDirectory,
  idleSharedDirectory,
  sharedDirectory,
} from './sharing.ts';
import { slowNetwork } from './slow-network.ts';
import type { Swarm } from './swarm.ts';
import * as core from './swarm.ts';
import { turns } from './turns/run.ts';

interface Row {
  /** The flavour's line in `--help`. */
  readonly help: string;
  /** The flavour's relative share of the schedules, at least 1. What most people deploy weighs most. */
  readonly weight: number;
  /** Draws the differences from `randomFaults`. */
  readonly draw: (random: Random) => Partial<Swarm>;
  /** Whether its schedules also get host faults, and sometimes `failFast`. */
  readonly hasHostFaults?: true;
}

/** The order and the weights decide which flavour a seed selects. */
export const FLAVOURS = {
  // Workers on one directory.
  sharedDirectory: {
    help: 'workers on one directory are killed and reloaded',
    weight: 40,
    draw: sharedDirectory,
  },
  busySharedDirectory: {
    help: 'rare faults meet a sole voter with loans and lanes',
    weight: 20,
    draw: busySharedDirectory,
  },
  idleSharedDirectory: {
    help: 'rare calls and faults meet a resting leader',
    weight: 10,
    draw: idleSharedDirectory,
  },
  growingSharedDirectory: {
    help: 'a sole voter with standbys gains and loses voters',
    weight: 4,
    draw: growingSharedDirectory,
  },
  // Peers with directories.
  randomFaults: {
    help: 'crashes, partitions, pauses and slow disks',
    weight: 40,
    draw: () => ({}),
    hasHostFaults: true,
  },
  opensAndCloses: {
    help: 'peers open, close and change members; no faults',
    weight: 6,
    draw: core.opensAndCloses,
  },
  rollouts: { help: 'two orderly rollouts, in which no call may fail', weight: 6, draw: lists.rollouts },
  discoveryWithDirectories: {
    help: 'discovered peers return at other addresses',
    weight: 4,
    draw: lists.discoveryWithDirectories,
  },
  upgrades: { help: 'peers upgrade to the next release, and roll back', weight: 2, draw: core.upgrades },
  memberChanges: {
    help: 'the membership changes while connections fail',
    weight: 2,
    draw: core.memberChanges,
  },
  replacements: { help: 'peers lose their data and are replaced', weight: 1, draw: core.replacements },
  // Backups.
  backups: { help: 'backups and restores with an unreliable archive', weight: 20, draw: backups },
  // Peers that mostly have no directories.
  disklessRestarts: {
    help: 'named peers without directories crash and restart',
    weight: 3,
    draw: lists.disklessRestarts,
  },
  discovery: { help: 'unnamed diskless peers crash while DNS lags', weight: 3, draw: lists.discovery },
  streamedSnapshots: {
    help: 'diskless peers load snapshots as they are encoded',
    weight: 2,
    draw: core.streamedSnapshots,
  },
  reusedAddresses: {
    help: 'two clusters share a secret and reuse addresses',
    weight: 1,
    draw: lists.reusedAddresses,
  },
  clonedDirectories: {
    help: 'processes start from copies of one directory',
    weight: 1,
    draw: lists.clonedDirectories,
  },
  // Interleavings that undirected faults rarely hit.
  rapidElections: {
    help: 'elections come faster than the logs converge',
    weight: 2,
    draw: core.rapidElections,
    hasHostFaults: true,
  },
  alternatingLeaders: {
    help: 'two peers take turns as leader, on slow disks',
    weight: 2,
    draw: core.alternatingLeaders,
    hasHostFaults: true,
  },
  deposedLeaders: {
    help: 'a leader is deposed while it still has its lease',
    weight: 2,
    draw: core.deposedLeaders,
    hasHostFaults: true,
  },
  pausedDeposedLeaders: {
    help: 'deposedLeaders with pauses and late replies',
    weight: 2,
    draw: core.pausedDeposedLeaders,
    hasHostFaults: true,
  },
  leaderTransfers: {
    help: 'leaders transfer leadership, and miss the outcome',
    weight: 2,
    draw: core.leaderTransfers,
    hasHostFaults: true,
  },
  laggingFollowers: {
    help: 'followers lag so far that they need snapshots',
    weight: 2,
    draw: core.laggingFollowers,
    hasHostFaults: true,
  },
  competingCandidates: {
    help: 'voters restart between two candidates of one term',
    weight: 2,
    draw: core.competingCandidates,
    hasHostFaults: true,
  },
  busyDeposedLeaders: {
    help: 'deposedLeaders with reads while writes wait',
    weight: 1,
    draw: core.busyDeposedLeaders,
  },
  laggingLeaseholders: {
    help: 'followers with read leases lag and disconnect',
    weight: 3,
    draw: core.laggingLeaseholders,
  },
  returnedReadLeases: {
    help: 'lease grants and returns are reordered or lost',
    weight: 2,
    draw: core.returnedReadLeases,
  },
  bypassedLeaseholders: {
    help: 'followers with read leases miss a leader change',
    weight: 2,
    draw: core.bypassedLeaseholders,
  },
  // Trouble that must not stop the cluster.
  harmlessFaults: { help: 'minor faults that must not cause an election', weight: 1, draw: harmlessFaults },
  slowNetwork: { help: 'every round trip exceeds one of the timers', weight: 1, draw: slowNetwork },
  replayingFollower: {
    help: 'a leader steps down while a follower cannot apply',
    weight: 1,
    draw: replayingFollower,
  },
  // Blocked clients.
  turns: { help: 'blocked clients take turns, despite pauses and kills', weight: 3, draw: turns },
  // Partial replication, whose schedules are long.
  moves: { help: 'copies: shards move under crashes and partitions', weight: 1, draw: partial.moves },
  movesWithoutFaults: {
    help: 'copies: shards move, and no call may fail',
    weight: 1,
    draw: partial.movesWithoutFaults,
  },
  movesAtMemoryLimit: {
    help: 'copies: a full shard makes moves wait',
    weight: 1,
    draw: partial.movesAtMemoryLimit,
  },
  stalledMoves: { help: 'copies: the target of each move stalls', weight: 1, draw: partial.stalledMoves },
  missedMoves: {
    help: 'copies: a voter misses a move, then campaigns',
    weight: 1,
    draw: partial.missedMoves,
  },
  shardRecoveries: {
    help: 'copies: a shard without a majority is recovered',
    weight: 1,
    draw: partial.shardRecoveries,
  },
  nonHostCalls: {
    help: 'copies: non-hosts forward calls under faults',
    weight: 1,
    draw: partial.nonHostCalls,
  },
  reorderedNonHostCalls: {
    help: 'copies: forwarded calls overtake each other',
    weight: 1,
    draw: partial.reorderedNonHostCalls,
  },
  movesDuringRollout: {
    help: 'copies: peers are replaced while shards move',
    weight: 1,
    draw: partial.movesDuringRollout,
  },
  opensAndClosesWithCopies: {
    help: 'copies: a closing peer may have the only copy',
    weight: 1,
    draw: partial.opensAndClosesWithCopies,
  },
  pubSubDuringMoves: {
    help: 'copies: pub/sub under moves and faults',
    weight: 1,
    draw: events.pubSubDuringMoves,
  },
  pubSubOnBorrowedShards: {
    help: 'copies: subscribers briefly gain a shard',
    weight: 1,
    draw: events.pubSubOnBorrowedShards,
  },
  pubSubWithDisconnects: {
    help: 'copies: event streams break, and new leaders lag',
    weight: 1,
    draw: events.pubSubWithDisconnects,
  },
} satisfies Record<string, Row>;

export type Flavour = keyof typeof FLAVOURS;
export const FLAVOUR_NAMES = Object.keys(FLAVOURS) as readonly Flavour[];

export function isFlavour(name: string): name is Flavour {
  return Object.hasOwn(FLAVOURS, name);
}

/** Selects a flavour by weight. It has its own generator, so that naming the flavour gives the same schedule. */
export function flavourOf(seed: number): Flavour {
  const tickets = FLAVOUR_NAMES.flatMap((name) => Array<Flavour>(FLAVOURS[name].weight).fill(name));
  return new Random(seed ^ 0x1b873593).pick(tickets);
}

export function drawSwarm(random: Random, flavour: Flavour): Swarm {
  const ordinary = core.drawOrdinary(random);
  // These numbers are unused, but every seed that a test names would select another schedule without them.
  if (random.chance(0.2)) random.next();
  return { ...ordinary, ...FLAVOURS[flavour].draw(random) };
}

/** Adds the variations that flavours have in common. */
export function vary(drawn: Swarm, flavour: Flavour, seed: number): Swarm {
  const { hasHostFaults }: Row = FLAVOURS[flavour];
  let swarm = drawn;
  if (hasHostFaults) swarm = { ...core.addHostFaults(swarm, new Random(~seed)), failFast: seed % 4 === 0 };
  // A paused leaseholder would delay every commit.
  if (!swarm.partialMode?.losesMajority && !swarm.lists && !swarm.hasTurns)
    swarm = core.withReaders(swarm, new Random(seed ^ 0x5bd1e995));
  swarm = withLoans(swarm, new Random(seed ^ 0x165667b1));
  swarm = withConnections(swarm, new Random(seed ^ 0x510e527f));
  return seed % 3 === 0 ? swarm : core.withSmallMemory(swarm, new Random(seed ^ 0x2545f491));
}

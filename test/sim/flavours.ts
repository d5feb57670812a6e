/** Every kind of schedule, and how often a search draws it. A seed and a flavour determine a schedule. */
import { archive } from './archive/swarm.js';
import * as events from './events/flavours.js';
import { harmless } from './harmless.js';
import * as lists from './lists/swarm.js';
import * as partial from './partial-swarm.js';
import { Random } from './random.js';
import { replays } from './replays.js';
import { rests, sharing } from './sharing.js';
import { slowNetwork } from './slow-network.js';
import type { Swarm } from './swarm.js';
import * as core from './swarm.js';

interface Row {
  /** The flavour's relative share of the schedules, at least 1. What most people deploy weighs most. */
  readonly weight: number;
  /** Draws the differences from an ordinary schedule. */
  readonly draw: (random: Random) => Partial<Swarm>;
  /** Whether its schedules also get host faults, and sometimes `failFast`. */
  readonly hasHostFaults?: true;
}

const FLAVOURS = {
  // Workers on one directory.
  sharing: { weight: 40, draw: sharing },
  rests: { weight: 10, draw: rests },
  // Peers with directories.
  ordinary: { weight: 40, draw: () => ({}), hasHostFaults: true },
  lifeCycles: { weight: 6, draw: core.lifeCycles },
  rollouts: { weight: 6, draw: lists.rollouts },
  discoveredDirectories: { weight: 4, draw: lists.discoveredDirectories },
  deployments: { weight: 2, draw: core.deployments },
  memberChanges: { weight: 2, draw: core.memberChanges },
  replacements: { weight: 1, draw: core.replacements },
  // Backups.
  archive: { weight: 20, draw: archive },
  // Peers that mostly have no directories.
  fixedList: { weight: 3, draw: lists.fixedList },
  discovery: { weight: 3, draw: lists.discovery },
  streams: { weight: 2, draw: core.streams },
  neighbours: { weight: 1, draw: lists.neighbours },
  clones: { weight: 1, draw: lists.clones },
  // Interleavings that undirected faults rarely hit.
  storm: { weight: 2, draw: core.storm, hasHostFaults: true },
  tugOfWar: { weight: 2, draw: core.tugOfWar, hasHostFaults: true },
  usurpers: { weight: 2, draw: core.usurpers, hasHostFaults: true },
  lateUsurpers: { weight: 2, draw: core.lateUsurpers, hasHostFaults: true },
  handOvers: { weight: 2, draw: core.handOvers, hasHostFaults: true },
  stragglers: { weight: 2, draw: core.stragglers, hasHostFaults: true },
  duels: { weight: 2, draw: core.duels, hasHostFaults: true },
  busyUsurpers: { weight: 1, draw: core.busyUsurpers },
  leaseholders: { weight: 3, draw: core.leaseholders },
  returningLeaseholders: { weight: 2, draw: core.returningLeaseholders },
  bypassedLeaseholders: { weight: 2, draw: core.bypassedLeaseholders },
  // Trouble that must not stop the cluster.
  harmless: { weight: 1, draw: harmless },
  slowNetwork: { weight: 1, draw: slowNetwork },
  replays: { weight: 1, draw: replays },
  // Partial replication, whose schedules are long.
  moves: { weight: 1, draw: partial.moves },
  calmMoves: { weight: 1, draw: partial.calmMoves },
  fullMoves: { weight: 1, draw: partial.fullMoves },
  stalledMoves: { weight: 1, draw: partial.stalledMoves },
  exiles: { weight: 1, draw: partial.exiles },
  shardRecoveries: { weight: 1, draw: partial.shardRecoveries },
  nonHosts: { weight: 1, draw: partial.nonHosts },
  unrulyNonHosts: { weight: 1, draw: partial.unrulyNonHosts },
  deployedMoves: { weight: 1, draw: partial.deployedMoves },
  partialModeLifeCycles: { weight: 1, draw: partial.partialModeLifeCycles },
  events: { weight: 1, draw: events.events },
  borrowedEvents: { weight: 1, draw: events.borrowedEvents },
  unrulyEvents: { weight: 1, draw: events.unrulyEvents },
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
  if (!swarm.partialMode?.losesMajority && !swarm.lists)
    swarm = core.withReaders(swarm, new Random(seed ^ 0x5bd1e995));
  return seed % 3 === 0 ? swarm : core.withSmallMemory(swarm, new Random(seed ^ 0x2545f491));
}

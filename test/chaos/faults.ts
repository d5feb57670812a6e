/** What happens to the machines of a run. Each fault ends by itself. */
import { setTimeout as sleep } from 'node:timers/promises';
import { TIMERS } from '../../src/raft/limits.ts';
import type { SeededRandom } from '../support/random.ts';
import type { Machines } from './machines.ts';
import type { System } from './system.ts';

/** The system of a run, with its surroundings. */
export interface Target {
  readonly system: System;
  /** The names of the machines. */
  readonly names: readonly string[];
  readonly machines: Machines | undefined;
  readonly isHoldfast: boolean;
  /** Whether the only fault is the replacement of one peer after another. */
  readonly rolling: boolean;
  /** Whether no fault justifies an election. */
  readonly harmless: boolean;
  /** Whether the processes are workers on one machine, which share a directory. */
  readonly workers: boolean;
  /** Ends with the last replacement that has begun. */
  replaced: Promise<void>;
  /** Starts the processes of a machine and its callers again. */
  readonly restart: (name: string) => Promise<void>;
}

/** `ms` is a random number below 900, from which the fault derives its duration. A fault resolves to false if it did nothing. */
export type Fault = (target: Target, name: string, ms: number) => Promise<unknown>;

const othersOf = ({ names }: Target, name: string): string[] => names.filter((other) => other !== name);

const kill: Fault = async ({ system, restart }, name, ms) => {
  await system.kill(name);
  await sleep(ms);
  await restart(name);
};

const close: Fault = async ({ system, restart }, name, ms) => {
  await system.close(name);
  await sleep(ms);
  await restart(name);
};

/**
 * A peer loses its data. M4: the others must have a majority without it, so replacements run one by one. With partial replication
 * this applies to each shard. `destroy` waits for `safeToStop()`, which examines all of them.
 */
const replace: Fault = (target, name, ms) => {
  target.replaced = target.replaced.then(async () => {
    await target.system.destroy?.(name);
    await sleep(ms % 100);
    await target.restart(name);
  });
  return target.replaced;
};

const pause: Fault = async ({ system }, name, ms) => {
  system.signal(name, 'SIGSTOP');
  await sleep(ms);
  system.signal(name, 'SIGCONT');
};

const transfer: Fault = ({ system }, name) => system.transfer(name);

/** Drops the packets of each pair of sender and receiver for a time. */
async function cut({ machines }: Target, ways: readonly [string, string][], ms: number): Promise<void> {
  for (const [from, to] of ways) await machines?.cut(from, to);
  await sleep(ms);
  for (const [from, to] of ways) await machines?.restore(from, to);
}

export const cutOff: Fault = (target, name, ms) => {
  const ways = othersOf(target, name).flatMap((other): [string, string][] => [
    [name, other],
    [other, name],
  ]);
  return cut(target, ways, ms);
};

const mute: Fault = (target, name, ms) =>
  cut(
    target,
    othersOf(target, name).map((other) => [name, other]),
    ms,
  );

const deafen: Fault = (target, name, ms) =>
  cut(
    target,
    othersOf(target, name).map((other) => [other, name]),
    ms,
  );

/** Two peers do not reach each other, but both reach all others. */
const cutOneLink: Fault = async (target, name, ms) => {
  const others = othersOf(target, name);
  const other = others[ms % others.length] ?? '';
  const ways: [string, string][] = [
    [name, other],
    [other, name],
  ];
  await cut(target, ways, ms);
};

const slowDisk: Fault = async ({ machines }, name, ms) => {
  machines?.slowDisk(name, 1 + (ms % 200));
  await sleep(ms);
  machines?.slowDisk(name, 0);
};

const fullDisk: Fault = async ({ machines }, name, ms) => {
  await machines?.fill(name);
  await sleep(ms);
  await machines?.free(name);
};

/** The clock stays wrong. The next fault of this kind can correct it. */
const wrongClock: Fault = async ({ machines }, name, ms) => {
  machines?.setClock(name, [-3_600, -5, 0, 5, 3_600][ms % 5] ?? 0);
};

const long =
  (fault: Fault): Fault =>
  (target, name, ms) =>
    fault(target, name, 1_000 + 3 * ms);

/** A kind of fault. */
interface Kind {
  readonly fault: Fault;
  /** How often it is picked, compared with the others. */
  readonly weight: number;
  /** Whether the peer must have a directory. */
  readonly durable?: boolean;
  /** Whether the peer must have a machine of its own. */
  readonly machine?: boolean;
  /** Whether Redis is spared, because it does not claim to continue after this fault. */
  readonly holdfastOnly?: boolean;
}

/** All faults by name. */
const KINDS: Readonly<Record<string, Kind>> = {
  kill: { fault: kill, weight: 6, durable: true },
  close: { fault: close, weight: 2, durable: true },
  replace: { fault: replace, weight: 4, holdfastOnly: true },
  pause: { fault: pause, weight: 3 },
  'long pause': { fault: long(pause), weight: 3 },
  transfer: { fault: transfer, weight: 8 },
  'cut off': { fault: long(cutOff), weight: 4, machine: true },
  mute: { fault: long(mute), weight: 2, machine: true },
  deafen: { fault: long(deafen), weight: 3, machine: true },
  'cut one link': { fault: long(cutOneLink), weight: 2, machine: true },
  'slow disk': { fault: long(slowDisk), weight: 2, durable: true, machine: true },
  'full disk': { fault: long(fullDisk), weight: 2, durable: true, machine: true, holdfastOnly: true },
  'wrong clock': { fault: wrongClock, weight: 2, machine: true, holdfastOnly: true },
};

/** Faults after which the leader must still lead. */
const HARMLESS: Readonly<Record<string, Kind>> = {
  'short pause': {
    fault: (target, name, ms) => pause(target, name, ms % (TIMERS.electionTimeoutMs / 2)),
    weight: 1,
  },
  'slow disk': { fault: long(slowDisk), weight: 1, durable: true, machine: true },
  'wrong clock': { fault: wrongClock, weight: 1, machine: true },
};

/** All workers have the disk and the clock of the first machine. */
const onSharedMachine =
  (fault: Fault): Fault =>
  (target, name, ms) =>
    fault(target, target.names[0] ?? name, ms);

/** The faults of workers. They hit the active process and the standbys alike. */
const OF_WORKERS: Readonly<Record<string, Kind>> = {
  kill: { fault: kill, weight: 6 },
  close: { fault: close, weight: 4 },
  pause: { fault: pause, weight: 4 },
  'long pause': { fault: long(pause), weight: 3 },
  'slow disk': { fault: onSharedMachine(long(slowDisk)), weight: 2, machine: true },
  'wrong clock': { fault: onSharedMachine(wrongClock), weight: 1, machine: true },
};

/** Picks a fault that is possible for `target`. Returns its name and the fault. */
export function pickFault(
  { system, isHoldfast, rolling, harmless, workers, machines }: Target,
  random: SeededRandom,
): [string, Fault] {
  if (rolling) return ['replace', replace];
  const possible = Object.entries(harmless ? HARMLESS : workers ? OF_WORKERS : KINDS).filter(
    ([, kind]) =>
      (system.durable || !kind.durable) &&
      (machines !== undefined || !kind.machine) &&
      (isHoldfast || !kind.holdfastOnly),
  );
  const [name, { fault }] = random.pick(
    possible.flatMap((entry) => Array<(typeof possible)[number]>(entry[1].weight).fill(entry)),
  );
  return [name, fault];
}

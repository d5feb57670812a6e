/** What happens to the peers of a chaos run. Each fault ends by itself. */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { TIMERS } from '../../src/raft/limits.js';
import type { ProcessCluster } from '../support/processes.js';
import type { SeededRandom } from '../support/random.js';
import type { Machines } from './machines.js';

/** The cluster of a run. */
export interface Target {
  readonly cluster: ProcessCluster;
  readonly machines: Machines | undefined;
  readonly shards: number;
  readonly durable: boolean;
  /** Whether the only fault is the replacement of one peer after another. */
  readonly rolling: boolean;
  /** Whether no fault justifies an election. */
  readonly harmless: boolean;
  /** Ends with the last replacement that has begun. */
  replaced: Promise<void>;
  /** Starts a peer and its clients again. */
  readonly restart: (name: string) => Promise<void>;
}

type Fault = (target: Target, name: string, ms: number) => Promise<void>;

const othersOf = ({ cluster }: Target, name: string): string[] =>
  cluster.names.filter((other) => other !== name);

const kill: Fault = async ({ cluster, restart }, name, ms) => {
  await cluster.peer(name).kill();
  await sleep(ms);
  await restart(name);
};

const close: Fault = async ({ cluster, restart }, name, ms) => {
  await cluster.peer(name).ask('close');
  await cluster.peer(name).kill();
  await sleep(ms);
  await restart(name);
};

/** A peer loses its data. M4: the others must have a majority without it, so replacements run one by one. */
const replace: Fault = (target, name, ms) => {
  target.replaced = target.replaced.then(async () => {
    const { cluster, machines, durable, restart } = target;
    while (!(await cluster.peer(name).ask<boolean>('safeToStop'))) await sleep(20);
    await cluster.peer(name).kill();
    if (machines !== undefined) await machines.loseDisk(name);
    else if (durable) rmSync(cluster.dir(name), { recursive: true });
    await sleep(ms % 100);
    await restart(name);
  });
  return target.replaced;
};

const pause: Fault = async ({ cluster }, name, ms) => {
  const peer = cluster.peer(name);
  peer.signal('SIGSTOP');
  await sleep(ms);
  peer.signal('SIGCONT');
};

const transfer: Fault = async ({ cluster, shards }, name) => {
  for (let shard = 0; shard < shards; shard++) await cluster.peer(name).ask('transfer', shard);
};

/** Cuts the ways between machines for a time. */
async function cut({ machines }: Target, ways: readonly [string, string][], ms: number): Promise<void> {
  for (const [from, to] of ways) await machines?.cut(from, to);
  await sleep(ms);
  for (const [from, to] of ways) await machines?.restore(from, to);
}

const cutOff: Fault = (target, name, ms) => {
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

/** Two of three peers do not reach each other, but both reach the third. */
const cutOneLink: Fault = async (target, name, ms) => {
  const [other = ''] = othersOf(target, name);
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
    fault(target, name, 1_000 + 2 * ms);

/** A kind of fault. */
interface Kind {
  readonly fault: Fault;
  /** How often it is picked, compared with the others. */
  readonly weight: number;
  /** Whether the peer must have a directory. */
  readonly durable?: boolean;
  /** Whether the peer must have a machine of its own. */
  readonly machine?: boolean;
}

/** All faults by name. */
const KINDS: Readonly<Record<string, Kind>> = {
  kill: { fault: kill, weight: 6, durable: true },
  close: { fault: close, weight: 2, durable: true },
  replace: { fault: replace, weight: 4 },
  pause: { fault: pause, weight: 3 },
  'long pause': { fault: long(pause), weight: 3 },
  transfer: { fault: transfer, weight: 2 },
  'cut off': { fault: long(cutOff), weight: 2, machine: true },
  mute: { fault: long(mute), weight: 2, machine: true },
  deafen: { fault: long(deafen), weight: 2, machine: true },
  'cut one link': { fault: long(cutOneLink), weight: 2, machine: true },
  'slow disk': { fault: long(slowDisk), weight: 2, durable: true, machine: true },
  'full disk': { fault: long(fullDisk), weight: 2, durable: true, machine: true },
  'wrong clock': { fault: wrongClock, weight: 2, machine: true },
};

/** Faults after which the leader must still lead. */
const HARMLESS: readonly [string, Fault][] = [
  ['short pause', (target, name, ms) => pause(target, name, ms % (TIMERS.electionTimeoutMs / 2))],
  ['slow disk', long(slowDisk)],
  ['wrong clock', wrongClock],
];

/** Picks a fault that is possible for `target`. Returns its name and the fault. */
export function pickFault(
  { durable, rolling, harmless, machines }: Target,
  random: SeededRandom,
): [string, Fault] {
  if (harmless) return random.pick(HARMLESS);
  if (rolling) return ['replace', replace];
  const possible = Object.entries(KINDS).filter(
    ([, kind]) => (durable || !kind.durable) && (machines !== undefined || !kind.machine),
  );
  const [name, { fault }] = random.pick(
    possible.flatMap((entry) => Array<(typeof possible)[number]>(entry[1].weight).fill(entry)),
  );
  return [name, fault];
}

import { codeOf } from '../../src/base/kinds.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { decodeText } from '../../src/requests/reply-format.ts';
import { runArchived } from './archive/run.ts';
import { check } from './checkers/violation.ts';
import { Faults } from './faults.ts';
import type { Flavour } from './flavours.ts';
import { runHarmless } from './harmless.ts';
import { LifeCycles, type Storage } from './life-cycles.ts';
import type { Deployment } from './lists/deployment.ts';
import { runDeployment } from './lists/run.ts';
import type { Peer } from './peer.ts';
import { TIMEOUT_MS } from './process.ts';
import { runReplay } from './replays.ts';
import { requireProgress } from './slow-network.ts';
import { Stage } from './stage.ts';
import { runTurns } from './turns/run.ts';
import { World, type WorldOptions } from './world.ts';

/** In a settled cluster, a subscription reaches the leaders within this time. */
const SUBSCRIBE_MS = 1_500;

/** What one schedule did, and what it found. */
export interface Report {
  readonly seed: number;
  readonly flavour: Flavour;
  readonly simulatedMs: number;
  readonly events: number;
  readonly elections: number;
  readonly calls: number;
  /** Acknowledged writes. Faults can prevent all of them, and the schedule then says nothing about losses. */
  readonly writes: number;
  /** Reads that were served under a read lease. */
  readonly leaseReads: number;
  /** Reads that were served through a commit page. */
  readonly pageReads: number;
  /** Commands of Redis clients that have succeeded. */
  readonly pipelined: number;
  /** Entries that were applied during a loan. */
  readonly lentEntries: number;
  /** How often a lane has woken a disk thread. */
  readonly laneEvents: number;
  /** Voters that lost their data and were replaced. */
  readonly replaced: number;
  /** Waiting processes that have continued as the member of their directory. */
  readonly promotions: number;
  readonly handOvers: number;
  /** Copies of shards that were placed on another member. */
  readonly moves: number;
  /** Generations of shards that operators have begun. With an archive, the successful calls of `recover()`. */
  readonly recoveries: number;
  /** Roll calls that were won, in all shards. */
  readonly rollCalls: number;
  /** Clusters that were bootstrapped with the data of an archive. */
  readonly restores: number;
  /** Messages that subscribers have received from shards that their process lacked. */
  readonly forwarded: number;
  /** Equal for equal seeds. */
  readonly hash: number;
  /** The first broken promise; undefined if all were kept. */
  readonly failure: Error | undefined;
}

/** Runs one cluster from its first start, through faults, to the state that it must reach after them. */
export function runSchedule(seed: number, options: WorldOptions = {}): Promise<Report> {
  const world = new World(seed, options);
  if (world.swarm.isHarmless) return reportOf(seed, world, () => runHarmless(world));
  if (world.swarm.hasTurns) return reportOf(seed, world, () => runTurns(world));
  if (world.swarm.roundTripMs !== undefined)
    return reportOf(seed, world, async () => checkLists(world, await requireProgress(world)));
  const { storage, replayDuring, scenario } = world.swarm;
  if (replayDuring !== undefined)
    return reportOf(seed, world, async () => checkFaultless(world, await runReplay(world, replayDuring)));
  if (storage !== undefined) return reportOf(seed, world, () => runLifeCycles(world, storage));
  const { deployment, archive } = world;
  if (deployment !== undefined && archive !== undefined)
    return reportOf(seed, world, () => runArchived(world, deployment, archive));
  if (deployment !== undefined) return reportOf(seed, world, () => runListed(world, deployment));
  const faults = new Faults(world);
  return reportOf(seed, world, async () => {
    for (const peer of world.peers) world.start(peer);
    faults.start();
    if (scenario === undefined) world.sharing?.start();
    if (scenario !== undefined) await new Stage(world).play(scenario);
    else await (world.recoveries?.run() ?? world.run(world.swarm.faultsMs));
    await world.sharing?.settle();
    const healthy = heal(world, faults);
    await finishMoves(world, healthy);
    await settle(world, healthy);
    await finishMessages(world, healthy);
    await checkLists(world, healthy);
    if (world.swarm.partialMode?.isFaultless || world.swarm.sharing?.isGentle) checkNoFailure(world);
  });
}

/** Without faults, each `open()` and `close()` must end in time, and no call may fail. */
async function runLifeCycles(world: World, storage: Storage): Promise<void> {
  const lifeCycles = new LifeCycles(world, storage);
  for (const peer of world.peers) world.start(peer);
  lifeCycles.start();
  await world.run(world.swarm.faultsMs);
  world.isCalm = true;
  const { pending } = lifeCycles;
  await runUntil(world, world.scheduler.now + 2 * TIMEOUT_MS, () => pending.size === 0);
  check(
    pending.size === 0,
    'liveness',
    () => `no end of: ${[...pending].map(({ what }) => what).join(', ')}`,
  );
  await checkFaultless(
    world,
    world.peers.filter(({ isAlive }) => isAlive),
  );
}

async function runListed(world: World, deployment: Deployment): Promise<void> {
  const running = await runDeployment(world, deployment);
  await settle(world, running);
  await checkLists(world, running);
  if (deployment.swarm.isFaultless) checkNoFailure(world);
}

async function checkFaultless(world: World, running: readonly Peer[]): Promise<void> {
  await settle(world, running);
  await checkLists(world, running);
  checkNoFailure(world);
}

/** When all members run, each move ends, the table fits them, and the sources free their data (rules H4 to H7). */
export async function finishMoves(world: World, healthy: readonly Peer[]): Promise<void> {
  const { partialMode, swarm, scheduler } = world;
  if (partialMode === undefined || healthy.length < world.ids.length) return;
  // A change that a leader has appended can still commit.
  const left = () =>
    partialMode.unfinished ??
    partialMode.surplus(healthy) ??
    (world.isSettled ? undefined : 'a change does not end');
  const patienceMs = (swarm.partialMode?.isFaultless ? 0 : 3 * TIMEOUT_MS) + swarm.shards * 3_000;
  await runUntil(world, scheduler.now + patienceMs, () => left() === undefined);
  check(left() === undefined, 'liveness', () => `${left()}`);
  partialMode.checkTable();
  const mayMove = swarm.weights.reshard + swarm.weights.exile > 0 || world.recoveries !== undefined;
  check(mayMove || partialMode.moves === 0, 'no move after a restart', () => `${partialMode.moves} moves`);
}

/**
 * Each subscriber receives the remaining messages (rule H9). A subscription that was made without a leader may begin late,
 * and so could pass without receiving anything. Therefore some last messages are published, which all must receive.
 */
export async function finishMessages(world: World, healthy: readonly Peer[]): Promise<void> {
  if (world.messages === undefined) return;
  await world.run(world.scheduler.now + SUBSCRIBE_MS);
  for (const { process } of healthy) process?.events?.requireStarts();
  let isPublished = false;
  void healthy[0]?.process?.events?.publishEverywhere().then(
    () => {
      isPublished = true;
    },
    (error) => world.failed(error),
  );
  await runUntil(world, world.scheduler.now + 2 * TIMEOUT_MS, () => isPublished);
  check(isPublished, 'liveness', () => 'the last messages are not published');
  const missing = () => healthy.map(({ process }) => process?.events?.missing).find(Boolean);
  await runUntil(world, world.scheduler.now + TIMEOUT_MS, () => missing() === undefined);
  check(missing() === undefined, 'no lost message', () => `${missing()}`);
}

function checkNoFailure(world: World): void {
  const { failure } = world.clients.find((client) => client.failure !== undefined) ?? {};
  check(failure === undefined, 'no failed call', () => `${failure?.code}: ${failure?.message}`);
}

/** Runs `schedule`, and closes the world. */
export async function reportOf(seed: number, world: World, schedule: () => Promise<void>): Promise<Report> {
  let failure: Error | undefined;
  world.trace(() => JSON.stringify(world.swarm));
  try {
    await schedule();
  } catch (error) {
    failure = error instanceof Error ? error : new Error(String(error));
  } finally {
    world.close();
  }
  // The schedule was a single turn of the event loop.
  await new Promise((resolve) => setImmediate(resolve));
  return {
    seed,
    flavour: world.flavour,
    simulatedMs: world.scheduler.now,
    events: world.scheduler.events,
    elections: world.truths.reduce((sum, { elections }) => sum + elections.count, 0),
    calls: world.clients.reduce((sum, client) => sum + client.finished, 0),
    writes: world.writes,
    leaseReads: world.leaseReads,
    pageReads: world.pageReads,
    pipelined: world.connections?.order.answered ?? 0,
    lentEntries: world.loans?.counts.applied ?? 0,
    laneEvents: world.loans?.counts.laneEvents ?? 0,
    replaced: world.replaced,
    promotions: world.sharing?.promotions ?? 0,
    handOvers: world.sharing?.handOvers ?? 0,
    moves: world.partialMode?.moves ?? 0,
    recoveries: world.archive?.recoveries ?? world.recoveries?.count ?? 0,
    rollCalls: (world.archive ?? world.deployment?.lineage)?.rollCalls ?? 0,
    restores: world.archive?.restores ?? 0,
    forwarded: world.messages?.forwarded ?? 0,
    hash: world.hash,
    failure,
  };
}

/** Every peer runs, connections work and disks are fast, but a minority may stay in trouble. Returns the others. */
function heal(world: World, faults: Faults): Peer[] {
  world.trace(() => 'heal');
  world.isCalm = true;
  world.network.calm(world.random.pick([5, 1e9]));
  for (const peer of world.peers) {
    peer.disk.syncMs = Math.min(1, world.swarm.disk.syncMs);
    peer.disk.trouble = undefined;
    peer.process?.resume();
    faults.restart(peer);
  }
  world.network.heal();
  const lost = world.peers.filter(({ hasLostLog, isGone }) => hasLostLog && !isGone);
  for (const { name } of lost) world.join(name);
  const peers = world.peers.filter(({ isGone }) => !isGone);
  // The cluster version only rises with all members.
  if (world.swarm.rollbackWindowMs !== undefined) return peers;
  if (lost.length > 0 || !world.isSettled || world.voters < 3) return peers;
  if (
    world.partialMode?.unfinished !== undefined ||
    (world.swarm.partialMode?.copies ?? 3) < 3 ||
    world.swarm.sharing?.isGentle ||
    world.swarm.partialMode?.isFaultless
  )
    return peers;
  // A peer in trouble would not learn that an added member gets its vote.
  if (peers.some((peer) => peer.members(0)?.configuration.members.some(({ id }) => id === 0))) return peers;
  if (!world.random.chance(0.3)) return peers;
  const lame = cripple(world, world.random.pick(peers));
  return peers.filter((peer) => !lame.includes(peer.id));
}

/** One peer stays dead, deaf, mute, or without a connection to one other. Returns the peers that need not catch up. */
function cripple(world: World, victim: Peer): MemberId[] {
  const { network, random, ids } = world;
  const how = random.pick(['dead', 'deaf', 'mute', 'pair'] as const);
  world.trace(() => `${victim.id} stays ${how}`);
  if (how === 'dead') {
    // A surviving standby would take the victim's place.
    const dead = world.peers.filter((peer) => peer === victim || peer.sharesWith === victim);
    for (const peer of dead) {
      peer.end('kill');
      network.ended(peer.id);
    }
    return dead.map(({ id }) => id);
  }
  const others = how === 'pair' ? [random.pick(ids)] : ids;
  for (const other of others) {
    if (how !== 'mute') network.cut(other, victim.id);
    if (how !== 'deaf') network.cut(victim.id, other);
  }
  return how === 'pair' ? [victim.id, ...others] : [victim.id];
}

/** Invariant 8 of section 2.20: a leader exists in time, every call ends, and all peers catch up. */
async function settle(world: World, healthy: readonly Peer[]): Promise<void> {
  const { scheduler, swarm } = world;
  const began = scheduler.now;
  const shards = world.truths.map((_, shard) => shard);
  // Processes that were paused make the calls of their clients now.
  await world.run(began + 1);
  const hasLeaders = () => shards.every((shard) => world.leader(shard) !== undefined);
  await runUntil(world, began + 40 * Math.max(swarm.timers.electionTimeoutMs, 300), hasLeaders);
  check(hasLeaders(), 'liveness', () => 'no leader');
  const call = () => world.clients.map((client) => client.overdueCall(healthy)).find(Boolean);
  const lagging = () =>
    healthy.find((peer) =>
      world.truths.some(
        ({ logs }, shard) => world.holds(peer, shard) && peer.driver(shard)?.applied !== logs.committed,
      ),
    );
  // A read waits for the one before it, and then as long itself.
  await runUntil(
    world,
    scheduler.now + 2.5 * TIMEOUT_MS,
    () => call() === undefined && lagging() === undefined,
  );
  check(call() === undefined, 'liveness', () => `${call()}, which does not end`);
  check(lagging() === undefined, 'liveness', () => `${lagging()?.id} does not catch up`);
  const refusing = () =>
    healthy.find(({ process }) => process?.clients.some((client) => client.isOutOfSpace));
  await runUntil(world, scheduler.now + TIMEOUT_MS, () => refusing() === undefined);
  check(refusing() === undefined, 'liveness', () => `${refusing()?.id} still refuses writes`);
  // A restarted peer that stays in trouble cannot learn that its configuration is committed.
  const isSettled = () => world.isSettledAmong(healthy);
  await runUntil(world, scheduler.now + TIMEOUT_MS, isSettled);
  check(isSettled(), 'liveness', () => 'a change of the members does not end');
  await runUntil(world, scheduler.now + TIMEOUT_MS, () => !world.releases.mustRise);
  check(!world.releases.mustRise, 'liveness', () => 'the cluster version does not rise');
}

/** Runs until `reached` returns true, or until the time has come. */
async function runUntil(world: World, until: number, reached: () => boolean): Promise<void> {
  while (world.scheduler.now < until && !world.peek(reached))
    await world.run(Math.min(until, world.scheduler.now + 50));
}

/** Returns the elements of a list, the error of the read, or undefined if it does not end. */
async function readList(world: World, peer: Peer | undefined, shard: number, key: string): Promise<unknown> {
  let result: unknown;
  const settled = (outcome: unknown) => {
    result = outcome;
  };
  void peer?.process?.clients[shard]?.request(['LRANGE', key, '0', '-1'], decodeText).then(settled, settled);
  await runUntil(world, world.scheduler.now + 10_000, () => result !== undefined);
  return result;
}

/** Reads all lists through the log and compares them with what the clients saw. */
export async function checkLists(world: World, healthy: readonly Peer[]): Promise<void> {
  const [reader] = healthy;
  const lists = new Map<string, string[]>();
  world.connections?.disconnect();
  for (const [name, list] of world.lists) {
    const [shard = '', key = ''] = name.split('/');
    const peer = reader ?? world.leader(Number(shard));
    // A short schedule can be settled before the connections are back. Until then, `failFast` rightly rejects the read.
    const isConnected = () => peer?.driver(Number(shard))?.hooks.isIsolated === false;
    await runUntil(world, world.scheduler.now + TIMEOUT_MS, isConnected);
    const read = () => readList(world, peer, Number(shard), key);
    const machine = peer?.process?.machines[Number(shard)];
    const restores = machine?.restores;
    let elements = await read();
    // A lagging peer can receive its own read inside a snapshot, which has only the replies to writes (rule X2).
    if (machine?.restores !== restores && codeOf(elements) === 'TIMEOUT') elements = await read();
    // The session can have expired in a suspension. If the leader then changes during the read, it rightly fails (rule X4).
    const { suspend, suspendAll } = world.swarm.weights;
    if (suspend + suspendAll > 0 && codeOf(elements) === 'SESSION_EXPIRED') elements = await read();
    check(Array.isArray(elements), 'liveness', () => `${name} cannot be read: ${elements}`);
    list.check(elements.map(String));
    lists.set(name, elements.map(String));
  }
  world.connections?.order.check(lists);
}

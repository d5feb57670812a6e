/** Prints what partial replication costs and gains for clusters that are too large for one test machine. */
import { TIMERS } from '../../src/raft/limits.ts';
import { check } from './checkers/violation.ts';
import { finishMoves } from './schedule.ts';
import { World } from './world.ts';

/** The numbers of members and shards. */
const SIZES = [
  [3, 16],
  [6, 16],
  [9, 32],
  [15, 64],
  [30, 64],
] as const;
const COPIES = 3;
const MEASURED_MS = 1_000;

const percent = (share: number) => `${Math.round(100 * share)} %`;

/** Returns the number of entries that each process has applied. */
function appliedBy({ peers, truths }: World): number[] {
  return peers.map((peer) => truths.reduce((sum, _, shard) => sum + (peer.driver(shard)?.applied ?? 0), 0));
}

/** Runs a cluster under an even load, and then adds a member. Returns its row of the table. */
async function measure(world: World): Promise<(string | number)[]> {
  const { peers, shards } = world.swarm;
  const entries = () => world.truths.reduce((sum, { logs }) => sum + logs.committed, 0);
  for (const peer of world.peers) world.start(peer);
  await world.run(500);
  const [appliedBefore, entriesBefore] = [appliedBy(world), entries()];
  await world.run(500 + MEASURED_MS);
  const applied = Math.max(...appliedBy(world).map((count, at) => count - (appliedBefore[at] ?? 0)));
  const held = world.peers.map(
    (peer) => world.truths.filter((_, shard) => peer.driver(shard)?.isReady).length,
  );
  const shares = [percent(Math.max(...held) / shards), percent(applied / (entries() - entriesBefore))];
  const { name } = world.join(`p${peers + 1}`);
  world.leader(0)?.process?.worker.change({ action: 'add', name });
  await world.run(world.scheduler.now + 500);
  world.isCalm = true;
  await finishMoves(world, world.peers);
  const { failure } = world.clients.find((client) => client.failure !== undefined) ?? {};
  check(failure === undefined, 'no failed call', () => `${failure?.message}`);
  return [peers, shards, ...shares, world.partialMode?.moves ?? 0];
}

console.log(
  '| Members | Shards | Data on the fullest member | Writes that it applies | Moves for one more member |',
);
console.log('|---|---|---|---|---|');
for (const [peers, shards] of SIZES) {
  const partialMode = { copies: COPIES, zones: 0, membersMax: peers + 1, isFaultless: true };
  const load = { clients: 1, keys: 1, thinkMs: peers / 3, pendingMax: 50, snapshotLogBytes: 1e9 };
  const world = new World(1, {
    flavour: 'movesWithoutFaults',
    swarm: { peers, shards, partialMode, timers: TIMERS, ...load },
  });
  try {
    console.log(`| ${(await measure(world)).join(' | ')} |`);
  } finally {
    world.close();
  }
}

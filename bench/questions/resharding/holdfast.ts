/** holdfast with partial replication. `store.members` moves the shards. */
import { holdfastVersion } from '../../harness/machine.ts';
import { majorityOf } from '../../systems/contender.ts';
import { SECRET } from '../../systems/holdfast.ts';
import type { Site } from '../../systems/site.ts';
import {
  type Cluster,
  COPIES,
  JOINING,
  type Processes,
  type Resizable,
  STAYING,
  untilStepEnds,
} from './cluster.ts';

const SHARDS = 16;

async function start(site: Site, processes: Processes): Promise<Cluster> {
  const address = await site.newAddresses();
  const open = (name: string) => {
    const known = [...STAYING, name].map((one) => [one, `${address(one).host}:${address(one).port}`]);
    const options = { name, peers: Object.fromEntries(known), shards: SHARDS, copies: COPIES };
    const storage = { dir: site.newDirectory(), fsync: 'everysec' } as const;
    return processes.start(name, { kind: 'holdfast', options: { ...options, ...storage, secret: SECRET } });
  };
  const heldOn = async (machine: string) =>
    (await processes.on(machine).call('status')).shards
      .filter(({ isHosted }) => isHosted)
      .map(({ shard }) => shard);
  const isSettled = async () => {
    const { placement } = await processes.on('a').call('status');
    if (placement?.moves.length) return false;
    // Every process hosts shard 0. Extra copies of any other shard mean that a process has yet to drop it.
    const held = await Promise.all(site.names.map(heldOn));
    return held.flat().filter((shard) => shard !== 0).length === COPIES * (SHARDS - 1);
  };
  // Change all three members together, or a shard could move to one member and then on to the next.
  const change = async (method: 'add' | 'remove') => {
    const call = (name: string) => processes.on('a').call('changeMember', method, name);
    await Promise.all(JOINING.map((name) => untilStepEnds(`members.${method} resolves`, () => call(name))));
    await untilStepEnds('all shards have moved', isSettled);
  };
  await Promise.all(STAYING.map(open));
  return {
    async join() {
      await Promise.all(JOINING.map(open));
    },
    grow: () => change('add'),
    shrink: () => change('remove'),
    async leave() {
      await Promise.all(JOINING.map((name) => processes.close(name)));
    },
    pids: (machine) => processes.pids(machine),
    shareOf: async (machine) => (await heldOn(machine)).length / SHARDS,
    async holds(machine) {
      // Import lazily: every question's process loads this file, and most don't need the addon.
      const { native } = await import('../../../src/native/addon.ts');
      const { shardOfSlot } = await import('../../../src/requests/route.ts');
      const held = await heldOn(machine);
      return (tag) => held.includes(shardOfSlot(native.slotOf(tag), SHARDS));
    },
  };
}

/** holdfast with a log that is synced once a second. */
export const holdfast: Resizable = {
  describe: () => ({
    name: `holdfast, ${COPIES} copies`,
    version: holdfastVersion(),
    setup: `a peer in each application process and on each added machine, with secret, shards: ${SHARDS}, copies: ${COPIES}, dir and fsync: 'everysec'`,
    acknowledged: `on ${majorityOf(COPIES)} of ${COPIES} copies, synced within a second`,
    persistence: 'everysec',
  }),
  unavailable: () => undefined,
  start,
};

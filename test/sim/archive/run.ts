/** Runs sites with one archive through their disasters. At the end all of them are lost, and have to come back. */

import { compareEntryIds, newestEntryId } from '../../../src/cluster/archive/layout.ts';
import type { Argument } from '../../../src/native/addon.ts';
import { decodeText } from '../../../src/requests/reply-format.ts';
import { check } from '../checkers/violation.ts';
import type { Deployment } from '../lists/deployment.ts';
import { Script } from '../lists/script.ts';
import { Troubles } from '../lists/troubles.ts';
import type { Peer } from '../peer.ts';
import type { World } from '../world.ts';
import { Disasters } from './disasters.ts';
import { textOf } from './histories.ts';
import { clusterOf, storeOf } from './stores.ts';
import type { ArchiveWatch } from './watch.ts';

/** The list shows each lost or repeated entry in the digest. The effect of the others depends on the time of their entry. */
const WRITES: readonly ((value: string) => Argument[])[] = [
  (value) => ['RPUSH', 'list', value],
  (value) => ['RPUSH', 'list', value],
  (value) => ['SET', 'lock', value, 'NX', 'PX', 300],
  (value) => ['XADD', 'stream', 'MAXLEN', 3, '*', 'value', value],
];

/** Requires that the archive catches up after the faults, and that a restore then has everything. */
export async function runArchived(world: World, deployment: Deployment, watch: ArchiveWatch): Promise<void> {
  const script = new Script(world, deployment);
  const troubles = new Troubles(world, deployment);
  const disasters = new Disasters(world, deployment, watch, troubles);
  const sites = [...Array(watch.swarm.sites).keys()];
  const first = disasters.deploy(0);
  write(world, deployment);
  // Most schedules should have data before the first fault. In the others, two sites race for an empty archive.
  if (world.random.chance(0.75) || watch.swarm.expiry === 'before') await script.opened(first);
  if (watch.swarm.expiry === 'before') await expire(script, watch);
  for (const site of sites.slice(1)) disasters.deploy(site);
  troubles.start();
  disasters.start();
  await script.wait(world.swarm.faultsMs);
  world.trace(() => 'heal');
  world.isCalm = true;
  deployment.heal();
  const unsettled = () =>
    troubles.missing + disasters.pending > 0
      ? 'a process does not close, or the operator is not done'
      : unarchived(world, deployment, watch, disasters);
  await script.require(unsettled);
  if (watch.swarm.expiry === 'after') {
    await expire(script, watch);
    await script.require(unsettled);
  }
  const tips = watch.audit.newest?.tips ?? [];
  for (const site of new Set(world.peers.map((peer) => disasters.siteOf(peer)))) disasters.lose(site);
  await script.require(unsettled);
  const { points = [] } =
    ownersOf(deployment, watch)[0]?.process?.run?.network.bootstrap?.origin?.restored ?? {};
  for (const [shard, tip] of tips.entries()) {
    const [end, wanted] = [newestEntryId(points[shard]?.end), newestEntryId(tip?.end)];
    const text = () => `shard ${shard} comes back with ${textOf(end)}, not ${textOf(wanted)}`;
    check(compareEntryIds(end, wanted) >= 0, 'archived writes', text);
  }
}

/** B11: lets the store run until all present objects are well beyond a short retention, and then expires them. */
async function expire(script: Script, { swarm, audit }: ArchiveWatch): Promise<void> {
  if (swarm.retentionMs > 4_000) return;
  // The addition covers the storage's whole seconds and the upkeep period, which are negligible against a real retention.
  const ageMs = 3 * swarm.retentionMs + 4_000;
  await script.wait(ageMs + 1_000);
  await audit.expire(ageMs);
}

/** Lets any open process write, until the world is calm. The checkers look at the entries, and not at the replies. */
function write(world: World, deployment: Deployment): void {
  const { random, scheduler, swarm } = world;
  scheduler.after(random.around(swarm.thinkMs), () => {
    if (world.isCalm) return;
    write(world, deployment);
    const { process } = random.shuffle(deployment.running).find((peer) => peer.process?.isOpen) ?? {};
    const request = random.pick(WRITES)(String(Math.floor(scheduler.now)));
    const client = process?.isClosing ? undefined : process?.clients[random.int(0, swarm.shards - 1)];
    process?.enter(
      'io',
      () =>
        void client?.request(request, decodeText).then(
          () => world.writes++,
          () => {},
        ),
    );
  });
}

/** Returns the running processes of the store that owns the archive. */
function ownersOf(deployment: Deployment, { audit }: ArchiveWatch): Peer[] {
  const store = audit.newest?.writer;
  return deployment.running.filter((peer) => store !== undefined && storeOf(peer) === store);
}

/**
 * Returns what is not as it should be yet. One cluster has to own the archive and have all of its entries there. Another
 * site waits for that one, or reports that it uploads nothing. If the owner is dead, the operator lets such a cluster take over.
 */
function unarchived(world: World, deployment: Deployment, watch: ArchiveWatch, disasters: Disasters) {
  const owners = ownersOf(deployment, watch);
  const [owner] = owners;
  for (const peer of deployment.running) {
    const { id, process } = peer;
    const clusterId = clusterOf(peer);
    if (process?.isClosing || process?.isPaused) return `${id} is closing or paused`;
    if (clusterId === undefined && owner && disasters.siteOf(owner) !== disasters.siteOf(peer)) continue;
    if (clusterId === undefined || !process?.isOpen) return `${id} does not open`;
    const { error, lagMs = Number.POSITIVE_INFINITY } = process.worker.backups.uploads?.status() ?? {};
    // A power failure or a roll call has removed writes that were due. The operator accepts that loss.
    if (owners.includes(peer) && /has newer writes than this store, from peer/.test(error?.message ?? ''))
      disasters.grant(clusterId).catch((error) => world.failed(error));
    if (owners.includes(peer)) {
      // A follower adds the time since the last report of the leader.
      if (error !== undefined || lagMs > 2 * watch.swarm.intervalMs + 500)
        return `${id} reports an age of ${lagMs} ms: ${error?.message}`;
    } else if (error?.code !== 'ARCHIVE') return `${id} does not report that it uploads nothing`;
    else if (owner === undefined) disasters.grant(clusterId).catch((error) => world.failed(error));
  }
  const { tips = [], isShort = true } = watch.audit.newest ?? {};
  if (owner === undefined || isShort) return 'the archive has no owner, or lacks writes that are due';
  const shard = tips.findIndex((tip, at) => {
    const leader = owners.find((peer) => peer.driver(at)?.isReady && peer.driver(at)?.leads);
    return leader === undefined || leader.driver(at)?.applied !== tip?.index;
  });
  return shard < 0 ? undefined : `shard ${shard} has no leader, or the archive does not catch up with it`;
}

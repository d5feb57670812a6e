import type { Run } from '../../../src/cluster/worker/run.ts';
import type { Peer } from '../peer.ts';
import type { World } from '../world.ts';
import type { Deployment } from './deployment.ts';

/** Shows the checkers when a process bootstraps, joins or recovers a cluster, and when it votes in a roll call or wins one. */
export function watchLineage(world: World, deployment: Deployment, peer: Peer, run: Run): void {
  const { archive } = world;
  const { network, shards } = run;
  const [create, store] = [run.newBootstrap.bind(run), run.storeBootstrap.bind(run)];
  const [recovered, rollCallShard] = [network.recovered.bind(network), shards.rollCallShard.bind(shards)];
  run.newBootstrap = (...args) => {
    const bootstrap = create(...args);
    if (archive !== undefined) world.checked(() => archive.bootstraps(peer, bootstrap));
    else if (!peer.isNeighbour) world.checked(() => deployment.lineage.bootstraps(peer, bootstrap.clusterId));
    deployment.onRare(peer);
    return bootstrap;
  };
  run.storeBootstrap = (bootstrap) => {
    world.trace(() => `${peer.id} joins cluster ${bootstrap.clusterId.slice(0, 6)}`);
    world.checked(() => deployment.joins(peer, bootstrap.clusterId));
    store(bootstrap);
  };
  network.recovered = (bootstrap, members) => {
    archive?.recovers(peer, bootstrap.clusterId);
    recovered(bootstrap, members);
  };
  const lineage = archive ?? deployment.lineage;
  shards.rollCallShard = (shard) => {
    const real = rollCallShard(shard);
    if (real === undefined || peer.isNeighbour) return real;
    return {
      ...real,
      vote: (term) => {
        world.checked(() => lineage.votes(peer, shard, term));
        real.vote(term);
        deployment.onRare(peer);
      },
      win: () => {
        world.checked(() => lineage.continues(peer, shard));
        real.win();
        deployment.onRare(peer);
      },
    };
  };
}

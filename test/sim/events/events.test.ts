/** Subscribers in simulated clusters with partial replication (rule H9). */
import { expect, it } from 'vitest';
import { variants } from '../../support/effort.ts';
import type { Peer } from '../peer.ts';
import { finishMessages, reportOf, runSchedule } from '../schedule.ts';
import { repeatable, UNTIMED } from '../search.ts';
import { World } from '../world.ts';

it.each(variants(['pubSubWithDisconnects'], ['pubSubDuringMoves', 'pubSubOnBorrowedShards']))(
  'delivers each message once and in order: %s',
  UNTIMED,
  async (flavour) => {
    const { failure, forwarded } = await runSchedule(1, { flavour });
    expect(failure).toBeUndefined();
    expect(forwarded).toBeGreaterThan(20);
  },
);

it('replays a schedule with events exactly', UNTIMED, async () => {
  const run = () => runSchedule(2, { flavour: 'pubSubDuringMoves', swarm: { faultsMs: 1_000 } });
  const first = await run();
  expect(first.failure).toBeUndefined();
  expect(repeatable(await run())).toEqual(repeatable(first));
});

/** Three processes without faults, after a second of messages. Two of them hold shard 1. */
class Scene {
  readonly world = new World(1, {
    flavour: 'pubSubOnBorrowedShards',
    swarm: {
      partialMode: { copies: 2, zones: 0, membersMax: 0, hasEvents: true },
      peers: 3,
      shards: 2,
      snapshotLogBytes: 5_000,
      apply: { slowChance: 0, slowMs: 0 },
    },
  });

  /** Runs `play`, and then requires that all subscribers receive their messages. Returns the first violation. */
  async run(
    play: (leader: Peer, follower: Peer, nonHost: Peer) => Promise<void>,
  ): Promise<Error | undefined> {
    const { world } = this;
    const { failure } = await reportOf(1, world, async () => {
      world.network.calm(1e9);
      for (const peer of world.peers) world.start(peer);
      await this.pass(1_000);
      const leader = world.leader(1) as Peer;
      const follower = world.peers.find((peer) => peer !== leader && world.holds(peer, 1)) as Peer;
      await play(leader, follower, world.peers.find((peer) => !world.holds(peer, 1)) as Peer);
      await this.pass(500);
      world.isCalm = true;
      await finishMessages(world, world.peers);
    });
    return failure;
  }

  pass(ms: number): Promise<void> {
    return this.world.run(this.world.scheduler.now + ms);
  }

  async transfer(from: Peer, to: Peer): Promise<void> {
    from.run(1, (driver) => driver.transfer(to.id));
    await this.pass(150);
    expect(this.world.leader(1)?.id).toBe(to.id);
  }
}

it('loses no message of a new subscription while a leader lags and is replaced', UNTIMED, async () => {
  const scene = new Scene();
  const { network } = scene.world;
  const failure = await scene.run(async (leader, follower, nonHost) => {
    follower.run(1, (driver) => void driver.holdApply());
    // The first leader never receives the new subscriptions, but its events for the older ones still arrive.
    network.cut(nonHost.id, leader.id);
    for (let count = 0; count < 20; count++) nonHost.process?.events?.subscribe(1e9);
    await scene.pass(200);
    await scene.transfer(leader, follower);
    network.heal();
    await scene.transfer(follower, leader);
    follower.run(1, (driver) => driver.releaseApply());
  });
  expect(failure).toBeUndefined();
});

it('delivers no old message while a restarted leader applies its log again', UNTIMED, async () => {
  const scene = new Scene();
  const { world } = scene;
  const failure = await scene.run(async () => {
    for (const peer of world.peers) peer.end('kill');
    for (const peer of world.peers) world.start(peer);
    for (const peer of world.peers) world.network.started(peer.id);
    const [first, second] = world.peers.filter((peer) => world.holds(peer, 1)) as [Peer, Peer];
    await world.run(world.scheduler.now + 1_000, () =>
      [first, second].every((peer) => peer.driver(1) !== undefined),
    );
    // The snapshot has the index that the leader reports until it has applied the rest of its log.
    for (const peer of [first, second]) peer.run(1, (driver) => void driver.holdApply());
    await scene.pass(1_500);
    expect(world.leader(1)?.driver(1)?.applied).toBeGreaterThan(0);
    for (const peer of [first, second]) peer.run(1, (driver) => driver.releaseApply());
  });
  expect(failure).toBeUndefined();
});

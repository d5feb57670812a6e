/** A cluster without random faults, in which a scenario decides who campaigns and which messages arrive. */

import { TIMERS } from '../../src/raft/limits.ts';
import { decodeText } from '../../src/requests/reply-format.ts';
import { type FullMessage, unpackMessage } from '../support/log-messages.ts';
import type { Peer } from './peer.ts';
import { only, type Swarm } from './swarm.ts';
import type { World } from './world.ts';

export const LIGHT = { clients: 1, pendingMax: 1, thinkMs: 50, snapshotLogBytes: 1e9 } as const;

/** Enables read leases, but leaves all reads to the test. */
export const SILENT_READERS = { readers: { thinkMs: 1e12, writeShare: 0 } } as const;

export const FAULTLESS = {
  peers: 3,
  shards: 1,
  timers: TIMERS,
  limits: {},
  weights: only({}),
  ...LIGHT,
  faultEveryMs: 1e9,
  buggify: 0,
  apply: { slowChance: 0, slowMs: 0 },
  network: {
    loss: 0,
    duplication: 0,
    delayMs: 0.3,
    bytesPerMs: 100_000,
    reorder: false,
    queueBytesMax: 1e7,
    reconnectMs: 20,
    noticeMs: 5,
    resets: true,
  },
  disk: { syncMs: 1, bytesPerMs: 100_000 },
} satisfies Partial<Swarm>;

/** A fixed order of faults. It meets a rare interleaving with almost any seed, so it survives changes of the timing. */
export interface Scenario {
  /** The differences from {@link FAULTLESS} without callers. */
  readonly swarm?: Partial<Swarm>;
  /** `peers` are in the order of their ids, and the first one leads shard 0. The usual final checks follow. */
  readonly play: (stage: Stage, ...peers: Peer[]) => Promise<void>;
}

/** Returns the schedule in which a scenario is played. */
export function swarmOf(scenario: Scenario): Partial<Swarm> {
  return { ...FAULTLESS, clients: 0, clockSpread: 0, ...scenario.swarm, scenario };
}

/** The steps of scenarios. None of them insists on its effect, because the intact protocol may refuse it. */
export class Stage {
  readonly world: World;

  constructor(world: World) {
    this.world = world;
  }

  async play({ play }: Scenario): Promise<void> {
    await this.wait(500);
    await this.elect(this.world.peer(1));
    await this.wait(this.world.random.between(500, 600));
    await play(this, ...this.world.peers);
    this.world.extraDelayMs = undefined;
  }

  wait(ms: number, stop?: () => boolean): Promise<void> {
    return this.world.run(this.world.scheduler.now + ms, stop);
  }

  /** From now on, all other Raft messages are lost. So are pre-votes, because only {@link elect} may change the leader. */
  allow(arrives: (message: FullMessage) => boolean): void {
    this.world.extraDelayMs = (message) =>
      message.type !== 'preVote' && arrives(unpackMessage(message)) ? 0 : Number.POSITIVE_INFINITY;
  }

  /** Lets a peer campaign until it leads. Its first terms may be taken already. */
  async elect(peer: Peer): Promise<void> {
    const leads = () => this.world.leader(0) === peer;
    for (let round = 0; round < 4 && !leads(); round++) {
      peer.run(0, (driver) => driver.stepDown());
      peer.run(0, (driver) => driver.campaign());
      await this.wait(20, leads);
    }
  }

  /** Begins writes, with enough time between them for one entry each. */
  async write({ process }: Peer, count: number, bytes = 1, shard = 0): Promise<void> {
    const request = ['RPUSH', 'filler', 'x'.repeat(bytes)];
    for (let i = 0; i < count; i++) {
      process?.after(
        0,
        'io',
        () => void process.clients[shard]?.request(request, decodeText).catch(() => {}),
      );
      await this.wait(10);
    }
  }

  /** Restarts processes, and waits for their connections. */
  async restart(...peers: Peer[]): Promise<void> {
    for (const peer of peers) {
      peer.end('kill');
      this.world.start(peer);
      this.world.network.started(peer.id, 1);
    }
    await this.wait(10);
  }

  remove(leader: Peer, { name }: Peer): void {
    leader.run(0, () => leader.process?.worker.change({ action: 'remove', name }));
  }
}

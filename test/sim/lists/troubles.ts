/** The random faults of a deployment. The platform replaces each process that ends. */
import { limits } from '../../../src/base/limits.ts';
import type { Death } from '../disk.ts';
import type { Peer } from '../peer.ts';
import type { World } from '../world.ts';
import type { Deployment } from './deployment.ts';

const PROCESSES_MAX = 6;

export const TROUBLES = [
  'crash',
  'crashTwo',
  'crashVoters',
  'crashAll',
  'crashAhead',
  'close',
  'closeAndCrash',
  'pause',
  'isolate',
  'halve',
  'cutPair',
  'stall',
  'heal',
  'failDns',
  'grow',
  'shrink',
  'destroy',
] as const;
export type Trouble = (typeof TROUBLES)[number];

/** What goes wrong, and when. */
export class Troubles {
  /** The number of processes that have ended and are not replaced yet. */
  missing = 0;
  readonly #world: World;
  readonly #deployment: Deployment;

  readonly #acts: Readonly<Record<Trouble, (peer: Peer) => void>> = {
    crash: (peer) => this.crash([peer]),
    crashTwo: () => this.crash(this.#voters.slice(0, 2)),
    crashVoters: () => this.crash(this.#voters),
    crashAll: () => this.crash(this.#deployment.listed),
    crashAhead: (survivor) => this.#crashAhead(survivor),
    close: (peer) => this.close(peer, true),
    closeAndCrash: (peer) => {
      this.close(peer, true);
      this.#soon(30, () => this.crash(this.#voters.slice(0, 1)));
    },
    pause: (peer) => this.#pause(peer),
    isolate: (peer) => this.#deployment.isolate(peer),
    halve: () => this.#deployment.isolate(...this.#anyOrder.slice(0, this.#world.random.int(2, 3))),
    cutPair: (peer) => this.#deployment.cut(peer, this.#anyOrder[0] ?? peer),
    stall: (peer) => this.#stall(peer),
    heal: () => this.#deployment.heal(),
    failDns: (peer) => {
      const ms = this.#world.random.around(3_000);
      for (const one of this.#world.random.chance(0.5) ? [peer] : this.#anyOrder)
        this.#deployment.names.fail(one, ms);
    },
    grow: () => {
      if (this.#deployment.listed.length + this.missing < PROCESSES_MAX && this.#mayAdd)
        this.#deployment.add();
    },
    shrink: (peer) => {
      const staying = this.#deployment.listed.filter(({ process }) => !process?.isClosing);
      if (staying.length > this.#deployment.swarm.voters && staying.includes(peer)) this.close(peer, false);
    },
    destroy: (peer) => {
      if (!this.#mayAdd || !this.#world.isSettled || !this.#world.canLose(peer) || this.missing > 0) return;
      this.crash([peer]);
      peer.isGone = true;
    },
  };

  constructor(world: World, deployment: Deployment) {
    this.#world = world;
    this.#deployment = deployment;
  }

  start(): void {
    this.#deployment.onRare = (peer) => this.#buggify(peer);
    this.#next();
  }

  #next(): void {
    const { random, swarm } = this.#world;
    const { weights } = this.#deployment.swarm;
    this.#soon(swarm.faultEveryMs, () => {
      const kind = random.weighted(TROUBLES, weights);
      const peer = (random.chance(0.3) ? this.#world.leader(0) : undefined) ?? this.#anyOrder[0];
      this.#world.trace(() => `fault ${kind} at ${peer?.id}`);
      if (kind !== undefined && peer !== undefined) this.#acts[kind](peer);
      this.#next();
    });
  }

  /** Runs `work` after about `ms`, unless the faults have ended by then. */
  #soon(ms: number, work: () => void): void {
    this.#world.scheduler.after(this.#world.random.around(ms), () => this.#world.isCalm || work());
  }

  get #anyOrder(): Peer[] {
    return this.#world.random.shuffle(this.#deployment.running);
  }

  get #voters(): Peer[] {
    return this.#anyOrder.filter((peer) => peer.votes(0));
  }

  /**
   * Whether a further empty process may start. With directories, enough empty processes would rightly bootstrap a second cluster
   * while the others are stopped. That is the stated exception, and no checker could say anything afterwards.
   */
  get #mayAdd(): boolean {
    const empty = this.#world.peers.filter((peer) => peer.hasDirectory && !peer.isGone && !peer.members(0));
    return empty.length + 1 < Math.max(2, this.#deployment.swarm.voters);
  }

  /** Disturbs a roll call or a bootstrap, within the few round trips that it takes. */
  #buggify(peer: Peer): void {
    const { random, swarm } = this.#world;
    if (!random.chance(swarm.buggify)) return;
    this.#soon(random.pick([0, 1, 5, 100]) * swarm.network.delayMs, () => {
      const victim = random.chance(0.5) ? peer : (this.#anyOrder[0] ?? peer);
      if (victim.isAlive)
        this.#acts[random.pick(['crash', 'crash', 'pause', 'isolate', 'stall'] as const)](victim);
    });
  }

  /** Ends those of `peers` that run, and replaces them. Without `death`, each one has its own. */
  crash(peers: readonly Peer[], death?: Death): void {
    for (const peer of peers.filter(({ isAlive }) => isAlive)) {
      // A process that closes is replaced already.
      const isClosing = peer.process?.isClosing;
      this.#deployment.crash(peer, death ?? this.#world.random.pick(['kill', 'powerFailure'] as const));
      if (!isClosing) this.#replace(peer);
    }
  }

  /** The voters commit entries that `survivor` is missing, and then die. Their last messages can still be in flight. */
  #crashAhead(survivor: Peer): void {
    const { random, network } = this.#world;
    const others = this.#voters.filter((peer) => peer !== survivor);
    const ms = random.between(0, limits.linkSilenceMs);
    for (const { id } of others) network.stall(id, survivor.id, ms);
    this.#soon(300, () => this.crash(others));
  }

  /** Closes a process in an orderly way. */
  close(peer: Peer, isReplaced: boolean): void {
    const { process } = peer;
    if (process === undefined || process.isClosing) return;
    process.enter('io', () => {
      if (process.isClosing) return;
      this.#deployment.close(peer).catch((error) => this.#world.failed(error));
      if (isReplaced) this.#replace(peer, () => process.hasEnded);
    });
  }

  #replace(peer: Peer, hasEnded = () => true): void {
    const { random, scheduler } = this.#world;
    const start = () => {
      if (!hasEnded()) return void scheduler.after(50, start);
      this.missing--;
      this.#deployment.replace(peer);
    };
    this.missing++;
    scheduler.after(random.between(0, random.pick([20, 500, 4_000])), start);
  }

  /** The others close their connections to a process that is silent for too long. */
  #pause(peer: Peer): void {
    const { random, network } = this.#world;
    const ms = random.between(0, random.pick([100, 1_000, 6_000]));
    peer.pause(ms);
    if (ms < limits.linkSilenceMs) return;
    for (const { id } of this.#anyOrder) network.closeAfter(peer.id, id, limits.linkSilenceMs);
  }

  /** The frames of a process arrive late, on connections that stay open. */
  #stall(peer: Peer): void {
    const { random, network } = this.#world;
    for (const { id } of this.#anyOrder)
      if (random.chance(0.7)) network.stall(peer.id, id, random.between(0, limits.linkSilenceMs));
  }
}

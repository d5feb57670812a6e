/** Processes that share the directory of a peer, and take over when its process has ended (rules W1 to W7). */
import type { Death } from './disk.js';
import { Peer } from './peer.js';
import type { Process } from './process.js';
import type { Random } from './random.js';
import type { FaultKind, Swarm } from './swarm.js';
import type { World } from './world.js';

/** How the directories of a schedule are shared. */
export interface SharingSwarm {
  /** The number of processes that wait for the lock of each directory. */
  readonly waiting: number;
  /** Mean time until a waiting process notices that the lock is free. */
  readonly noticeMs: number;
  /** Whether the faults are so short that no call of a surviving process may fail. */
  readonly isGentle: boolean;
}

/** Returns the flavour `sharing`. `only` creates the weights of the faults. */
export function sharing(
  random: Random,
  only: (chosen: Partial<Record<FaultKind, number>>) => Swarm['weights'],
): Partial<Swarm> {
  const isGentle = random.chance(0.3);
  const harsh = {
    powerFailure: 0.3,
    isolate: 1,
    cutPair: 1,
    heal: 2,
    slowDisk: 0.5,
    campaign: 0.5,
    tug: 0.3,
    transfer: 0.3,
  };
  return {
    peers: random.pick([1, 1, 3, 3, 3]),
    shards: random.pick([1, 1, 2]),
    limits: random.chance(0.5) ? { joinReplayBytesMin: 200 } : {},
    clients: 1,
    thinkMs: random.pick([5, 20]),
    snapshotLogBytes: random.pick([1_500, 5_000, 1e9]),
    apply: { slowChance: random.pick([0, 0, 0.1]), slowMs: 3 },
    readers: { thinkMs: 30, writeShare: 0.3 },
    faultsMs: 3_000,
    faultEveryMs: random.pick([40, 150]),
    buggify: isGentle ? 0 : random.pick([0, 0.3]),
    weights: only({ kill: 2, pause: isGentle ? 0.3 : 1, ...(!isGentle && harsh) }),
    sharing: { waiting: random.pick([1, 2]), noticeMs: random.pick([1, 5, 50]), isGentle },
  };
}

/** Mean time until a member hands its lock to a waiting process. */
const HAND_OVER_EVERY_MS = 700;

/** The kernel's locks of all directories, and the process manager that keeps some processes waiting for each. */
export class Sharing {
  promotions = 0;
  handOvers = 0;
  readonly #world: World;
  readonly #swarm: SharingSwarm;
  /** By member: the process that has the lock, but still ends its run as a replica. */
  readonly #switching = new Map<Peer, Process>();

  /** The members that have closed their connections, and still end their run in order to hand over the lock. */
  readonly handingOver = new Set<Peer>();

  constructor(world: World, swarm: SharingSwarm) {
    this.#world = world;
    this.#swarm = swarm;
  }

  /** Called when the first processes have started. */
  start(): void {
    for (const member of [...this.#world.peers]) this.#watch(member);
  }

  /** Whether a waiting process has got the lock of `member`, so that no new process can start with its directory. */
  isLocked(member: Peer): boolean {
    return this.#switching.has(member);
  }

  /** The process of `peer` ends. A power failure ends all processes of its host. */
  ended(peer: Peer, death: Death): void {
    this.#switching.get(peer)?.end();
    this.#switching.delete(peer);
    this.handingOver.delete(peer);
    if (death === 'kill') return;
    for (const waiting of this.#waitingFor(peer)) {
      waiting.end('kill');
      this.#world.network.ended(waiting.id);
    }
  }

  #waitingFor(member: Peer): Peer[] {
    return this.#world.peers.filter((peer) => peer.sharesWith === member && !peer.isGone);
  }

  #watch(member: Peer): void {
    const { scheduler, random } = this.#world;
    scheduler.after(random.around(this.#swarm.noticeMs), () => {
      if (this.#world.isCalm) return;
      this.#watch(member);
      const waiting = this.#waitingFor(member);
      if (member.isAlive && waiting.length < this.#swarm.waiting) this.#launch(this.#addWaiting(member));
      else if (!member.isAlive && waiting.length > 0) {
        const peer = random.pick(waiting);
        peer.process?.enter('timers', () => this.#tryLock(peer, member));
      } else if (random.chance(this.#swarm.noticeMs / HAND_OVER_EVERY_MS))
        member.process?.enter('timers', () => this.#handOver(member));
    });
  }

  #launch(peer: Peer): void {
    if (peer.isAlive) return;
    this.#world.start(peer);
    this.#world.network.started(peer.id);
  }

  #addWaiting(member: Peer): Peer {
    const { peers } = this.#world;
    const peer = new Peer(this.#world, peers.length + 1, `${member.name}-${peers.length + 1}`, member);
    peers.push(peer);
    return peer;
  }

  #hasData(peer: Peer): boolean {
    return this.#world.truths.every((_, shard) => peer.driver(shard)?.ready);
  }

  /** W7: the process of `member` continues as a replica. Leadership is not transferred first, as if that had timed out. */
  #handOver(member: Peer): void {
    const { process } = member;
    if (this.#world.isCalm || process === undefined || !this.#hasData(member) || this.handingOver.has(member))
      return;
    this.#world.trace(() => `${member.id} hands its lock over`);
    this.handingOver.add(member);
    this.#world.network.started(member.id);
    const switched = process.continueAs(() => {
      this.handOvers++;
      this.handingOver.delete(member);
      member.detach();
      // A slow sync can delay the handover until the faults have stopped. By then `heal` has already restarted the
      // dead members, and `#watch` promotes nobody, so the directory would stay unused.
      if (this.#world.isCalm) this.#world.scheduler.after(0, () => this.#launch(member));
      return this.#addWaiting(member);
    });
    switched.catch((error) => this.#world.failed(error));
  }

  /** Does what `src/cluster/app/peer.ts` and `src/cluster/worker/worker.ts` do around the real promotion of the shards. */
  #tryLock(replica: Peer, member: Peer): void {
    const { network, isCalm } = this.#world;
    const { process } = replica;
    const hasData = this.#hasData(replica);
    if (isCalm || process === undefined || !hasData || member.isAlive || this.isLocked(member)) return;
    this.#world.trace(() => `${replica.id} takes over from ${member.id}`);
    this.promotions++;
    this.#switching.set(member, process);
    process.worker.endReadLeases();
    // Both ends notice at once that the connections are closed. They do not return, because the replica is gone.
    network.started(replica.id);
    replica.process = undefined;
    replica.isGone = true;
    const switched = process.continueAs(() => {
      this.#switching.delete(member);
      return member;
    });
    switched.catch((error) => this.#world.failed(error));
  }
}

import { HoldfastError } from '../../src/base/errors.ts';
import type { MemberRequest } from '../../src/engine/member-requests.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { type Death, DISK_TROUBLES } from './disk.ts';
import type { Peer } from './peer.ts';
import type { Random } from './random.ts';
import { FAULTS, type FaultKind } from './swarm.ts';
import type { World } from './world.ts';

/** What goes wrong, and when. */
export class Faults {
  readonly #world: World;
  #isExiling = false;
  readonly counts = new Map<FaultKind, number>();

  readonly #acts: Readonly<Record<FaultKind, (peer: Peer) => void>> = {
    kill: (peer) => this.#end(peer, 'kill'),
    powerFailure: (peer) => this.#end(peer, 'powerFailure'),
    endAll: () => {
      const death = this.#random.pick(['kill', 'powerFailure'] as const);
      for (const peer of this.#world.peers) this.#end(peer, death);
    },
    pause: (peer) => {
      const { loans } = this.#world;
      const ms = this.#random.around(this.#random.pick([30, 300, 2_000]));
      peer.pause(ms, loans?.disturbs(loans.swarm.stallShare));
    },
    suspend: (peer) => {
      const ms = this.#random.pick([300, 2_000]);
      peer.clocks.suspend(ms);
      peer.pause(ms);
    },
    suspendAll: () => {
      // Longer than the peers remember a session.
      for (const { clocks } of this.#world.peers) clocks.jump(this.#world.scheduler.now, 11 * 60_000);
    },
    setClock: ({ clocks }) => {
      clocks.wallErrorMs += this.#random.pick([-1, 1]) * this.#random.pick([1_000, 3_600_000, 1e10]);
      clocks.isWallAccepted = this.#random.chance(0.5);
    },
    loseLog: (peer) => {
      if (peer.hasLostLog || !this.#world.canLose(peer)) return;
      this.#end(peer, 'kill');
      if (!peer.isAlive) peer.loseLog(this.#shard);
    },
    replace: (peer) => {
      // Mostly a voter, and sometimes a process that still copies the data.
      if (!this.#world.canLose(peer) || !(peer.votes(0) || this.#random.chance(0.2))) return;
      this.#end(peer, 'kill');
      if (!peer.isAlive) this.#world.join(peer.name);
    },
    add: () => {
      const { peers, voters, replica } = this.#world;
      if (voters > this.#world.swarm.peers + 1) return;
      const name = replica?.name ?? `p${peers.length + 1}`;
      if (replica === undefined) this.#world.join(name);
      this.#change({ action: 'add', name });
    },
    remove: ({ host: { name } }) => {
      if (this.#world.isSettled && this.#world.voters > 1) this.#change({ action: 'remove', name });
    },
    isolate: (peer) => this.#isolate(peer.id),
    halve: () => this.#halve(),
    oneWay: (peer) => this.#world.network.cut(peer.id, this.#random.pick(this.#world.ids)),
    cutPair: (peer) => this.#cut(peer.id, this.#random.pick(this.#world.ids)),
    heal: () => this.#world.network.heal(),
    slowDisk: (peer) => {
      const syncMs = this.#world.swarm.disk.syncMs * this.#random.pick([1, 1, 30, 300]);
      // A sync that is in flight at the end of the faults delays the leader that must exist then.
      peer.disk.syncMs = Math.min(3_000, syncMs);
    },
    badDisk: ({ disk, hasDirectory }) => {
      if (!hasDirectory) return;
      disk.trouble = this.#random.pick(DISK_TROUBLES);
      this.#world.scheduler.after(this.#random.around(this.#random.pick([300, 5_000])), () => {
        disk.trouble = undefined;
      });
    },
    transfer: (peer) => this.#transfer(peer, this.#random.pick(this.#world.ids)),
    campaign: (peer) => peer.run(this.#shard, (driver) => driver.campaign()),
    stepDown: (peer) => peer.run(this.#shard, (driver) => driver.stepDown()),
    usurp: () => this.#usurp(),
    bypass: () => this.#bypass(),
    transferPast: (leaseholder) => {
      // The leaseholder receives neither the recall of its lease nor the votes of the next term (rule F6).
      const leader = this.#world.leader(this.#shard);
      this.#isolate(leaseholder.id);
      if (leader !== undefined) this.#transfer(leader, this.#random.pick(this.#world.ids));
    },
    returnLease: (peer) =>
      peer.run(this.#shard, (driver) => {
        driver.raft.wantReadLease(peer.process?.now ?? 0, false);
        driver.tick();
      }),
    reshard: () => {
      const request = this.#world.partialMode?.nextRequest();
      if (request !== undefined) this.#change(request);
    },
    borrow: (peer) => this.#world.partialMode?.borrow(peer, this.#shard),
    exile: () => this.#exile(),
    duel: () => this.#duel(this.#random.shuffle(this.#world.peers)),
    tug: () => this.#tug(this.#random.shuffle(this.#world.peers).slice(0, 2), this.#random.int(3, 8)),
  };

  constructor(world: World) {
    this.#world = world;
    world.onRare = (peer) => this.#buggify(peer);
    world.onHandOver = (peer) => this.#deafen(peer);
  }

  get #random(): Random {
    return this.#world.random;
  }

  /** Requests a change of the members from a leader of shard 0. */
  #change(request: MemberRequest): void {
    this.#world.leader(0)?.process?.enter('io', () => {
      try {
        this.#world.leader(0)?.process?.worker.change(request);
      } catch (error) {
        // It cannot be made now, for example because the name belongs to no member.
        if (!(error instanceof HoldfastError)) throw error;
      }
    });
  }

  /** The shard that a fault concerns. */
  get #shard(): number {
    return this.#random.int(0, this.#world.swarm.shards - 1);
  }

  start(): void {
    const { scheduler, random, swarm } = this.#world;
    scheduler.after(random.around(swarm.faultEveryMs), () => {
      if (this.#world.isCalm) return;
      this.#inject(this.#draw());
      this.start();
    });
  }

  #draw(): FaultKind {
    const { random, swarm } = this.#world;
    return random.weighted(FAULTS, swarm.weights) ?? 'heal';
  }

  /** The middle of a rare action is where trouble is most likely to matter. */
  #buggify(peer: Peer): void {
    const { random, swarm, scheduler, network, isCalm, ids } = this.#world;
    if (isCalm || !random.chance(swarm.buggify)) return;
    const { runs } = peer;
    scheduler.after(random.around(random.pick([0, 1, 20, 200])), () => {
      if (this.#world.isCalm || runs !== peer.runs) return;
      const what = random.next();
      if (what < 0.3) this.#isolate(peer.id);
      else if (what < 0.5) this.#end(peer, 'kill');
      else if (what < 0.65) peer.pause(random.around(500));
      else if (what < 0.85) this.#transfer(peer, random.pick(ids));
      else network.cut(peer.id, random.pick(ids));
    });
  }

  /** The old leader hands over and hears nothing of what comes of it. */
  #deafen(peer: Peer): void {
    const { random, swarm, network, ids, isCalm } = this.#world;
    if (isCalm || !random.chance(swarm.buggify)) return;
    for (const id of ids) network.cut(id, peer.id);
  }

  #inject(kind: FaultKind): void {
    const { random, peers } = this.#world;
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    const leader = random.chance(0.4) ? this.#world.leader(this.#shard) : undefined;
    const peer = leader ?? random.pick(peers.filter(({ isGone }) => !isGone));
    this.#world.trace(() => `fault ${kind} at ${peer.id}`);
    this.#acts[kind](peer);
  }

  #end(peer: Peer, death: Death): void {
    const { random, scheduler, network } = this.#world;
    if (!peer.isAlive) return;
    peer.end(death);
    network.ended(peer.id);
    scheduler.after(random.around(random.pick([5, 100, 2_000])), () => this.restart(peer));
  }

  restart(peer: Peer): void {
    if (peer.isAlive || peer.isGone) return;
    this.#world.start(peer);
    this.#world.network.started(peer.id);
    this.#buggify(peer);
  }

  #cut(a: MemberId, b: MemberId): void {
    this.#world.network.cut(a, b);
    this.#world.network.cut(b, a);
  }

  /**
   * Another peer campaigns while an isolated leader still has its lease. Voters may have restarted just
   * before.
   */
  #usurp(): void {
    const { peers, scheduler, swarm, ids } = this.#world;
    const shard = this.#shard;
    const leader = this.#world.leader(shard);
    const rivals = peers.filter((peer) => peer !== leader);
    if (leader === undefined || rivals.length === 0) return;
    this.#strand(leader, ids.length >= 5 && this.#random.chance(0.4) ? rivals.splice(0, 1) : []);
    if (this.#random.chance(0.5)) {
      for (const peer of rivals) if (this.#random.chance(0.5)) this.#bounce(peer);
    }
    const rival = this.#random.pick(rivals);
    const delay = this.#random.between(this.#random.pick([0, 0.8]), 1.2) * swarm.timers.leaseMs;
    scheduler.after(delay, () => rival.run(shard, (driver) => driver.campaign()));
    const trip = swarm.network.delayMs + swarm.disk.syncMs;
    const handOver = this.#random.chance(0.3) ? this.#random.between(3, 20) * trip : undefined;
    if (handOver !== undefined)
      scheduler.after(delay + handOver, () => this.#transfer(rival, this.#random.pick(ids)));
  }

  /**
   * A peer that has promised nothing for a while campaigns, and reaches only the leader. The vote of the leader is then
   * the only one that can report the read leases of the other followers (rule F5).
   */
  #bypass(): void {
    const { peers, scheduler, network, swarm } = this.#world;
    const shard = this.#shard;
    const leader = this.#world.leader(shard);
    const others = peers.filter((peer) => peer !== leader && !peer.isGone);
    if (leader === undefined || others.length === 0) return;
    const rival = this.#random.pick(others);
    this.#isolate(rival.id);
    scheduler.after(1.2 * swarm.timers.leaseMs, () => {
      if (this.#world.isCalm) return;
      network.heal();
      for (const { id } of others) this.#cut(rival.id, id);
      scheduler.after(3 * swarm.network.reconnectMs, () => rival.run(shard, (driver) => driver.campaign()));
    });
  }

  /**
   * A voter is cut off while another one leaves the shard. Then it campaigns with its old configuration, and reaches
   * only the process that has dropped the shard (rule H7).
   */
  #exile(): void {
    const { scheduler, network, swarm, ids } = this.#world;
    const shard = this.#random.int(1, swarm.shards - 1);
    const [exile, source] = this.#random.shuffle(
      this.#world.peers.filter((peer) => this.#world.holds(peer, shard)),
    );
    if (exile === undefined || source === undefined || this.#isExiling) return;
    const later = (ms: number, work: () => void) => scheduler.after(ms, () => this.#world.isCalm || work());
    this.#isExiling = true;
    this.#isolate(exile.id);
    for (const ms of [100, 1_000]) later(ms, () => this.#change({ action: 'remove', name: source.name }));
    later(4_000, () => {
      network.heal();
      for (const id of ids) if (id !== source.id) this.#cut(exile.id, id);
      if (this.#random.chance(0.5)) this.#bounce(source);
      for (const ms of [20, 100, 200]) later(ms, () => exile.run(shard, (driver) => driver.campaign()));
    });
    later(5_000, () => {
      network.heal();
      this.#isExiling = false;
      this.#change({ action: 'add', name: source.name });
    });
  }

  /** Isolates a leader, with the followers in `loyal`, from all other peers. */
  #strand(leader: Peer, loyal: readonly Peer[]): void {
    const { network, ids } = this.#world;
    const stranded = [leader, ...loyal].map((peer) => peer.id);
    const deafOnly = this.#random.chance(0.5);
    for (const inside of stranded) {
      for (const outside of ids) {
        if (stranded.includes(outside)) continue;
        network.cut(outside, inside);
        if (!deafOnly) network.cut(inside, outside);
      }
    }
  }

  /** Two peers take turns: one is cut off with what it has not committed, the other campaigns. */
  #tug(pair: readonly Peer[], turns: number): void {
    const { scheduler, network, isCalm, swarm } = this.#world;
    const [active, passive] = pair;
    if (isCalm || turns === 0 || active === undefined || passive === undefined) return;
    network.heal();
    this.#isolate(passive.id);
    const trip = swarm.network.delayMs + swarm.disk.syncMs;
    const shard = this.#shard;
    for (const campaign of [2, 6]) {
      scheduler.after(campaign * trip, () => {
        active.run(shard, (driver) => {
          if (driver.raft.status().role === 'follower') driver.campaign();
        });
      });
    }
    const turnMs = this.#random.between(4, 20) * trip + this.#random.pick([0, 1, 2]) * swarm.timers.leaseMs;
    scheduler.after(turnMs, () => this.#tug([passive, active], turns - 1));
  }

  /** Two campaign for the same term, and voters forget what is not on disk between the two requests. */
  #duel(peers: readonly Peer[]): void {
    const { scheduler, swarm } = this.#world;
    const trip = swarm.network.delayMs + swarm.disk.syncMs;
    const shard = this.#shard;
    peers.forEach((peer, at) => {
      const delay = this.#random.between(0, 8) * trip;
      if (at < 2) scheduler.after(delay, () => peer.run(shard, (driver) => driver.campaign()));
      else if (this.#random.chance(0.5)) scheduler.after(delay, () => this.#bounce(peer));
    });
  }

  /** A restart that takes no time, with connections that are back at once. */
  #bounce(peer: Peer): void {
    if (!peer.isAlive || this.#world.isCalm) return;
    peer.end('kill');
    this.#world.start(peer);
    this.#world.network.started(peer.id, 1);
  }

  #isolate(id: MemberId): void {
    for (const other of this.#world.ids) this.#cut(id, other);
  }

  #halve(): void {
    const { random, ids } = this.#world;
    const mixed = random.shuffle(ids);
    const half = random.int(1, mixed.length);
    for (const a of mixed.slice(0, half)) for (const b of mixed.slice(half)) this.#cut(a, b);
  }

  #transfer(from: Peer, to: MemberId): void {
    from.run(this.#shard, (driver) => {
      if (driver.transfer(to)) this.#buggify(from);
    });
  }
}

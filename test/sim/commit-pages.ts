/** The commit pages of a schedule, and the socket over which standbys ask for them (rules F9 to F12). */
import { HoldfastError } from '../../src/base/errors.ts';
import type { PageOffer } from '../../src/cluster/sharing/commit-pages.ts';
import type { NativeCommitPages, NativePageRequest } from '../../src/native/addon.ts';
import { check } from './checkers/violation.ts';
import type { Clocks } from './clocks.ts';
import type { LaneEnd } from './loans.ts';
import type { Peer } from './peer.ts';
import type { Process } from './process.ts';
import type { Random } from './random.ts';
import type { World } from './world.ts';

/** How the standbys of a schedule use commit pages. */
export interface PageSwarm {
  /** The share of the processes that can attach. The others keep their read leases. */
  readonly share: number;
  /** Mean time that a request takes, and its reply. */
  readonly delayMs: number;
  /** The chance that a request is lost, and that it is refused. */
  readonly failureChance: number;
  /** Whether all write intents are lost. A read that yields to an intent would hide a missing mark from the checkers. */
  readonly losesIntents: boolean;
}

/** Every standby attaches immediately. */
export const RELIABLE_PAGES: PageSwarm = { share: 1, delayMs: 0.1, failureChance: 0, losesIntents: true };

/** Draws pages for all, some or none of the standbys. */
export function drawPages(random: Random): PageSwarm {
  return {
    share: random.pick([0, 0.5, 1, 1]),
    delayMs: random.pick([0.1, 0.1, 5, 50]),
    failureChance: random.pick([0, 0, 0.1]),
    losesIntents: random.chance(0.5),
  };
}

/** What the checkers know of one page. It outlives a killed voter, as the memory does. */
export interface Page {
  readonly shard: number;
  readonly term: number;
  readonly clocks: Clocks;
  /** A power failure ends the page. */
  readonly bootId: string;
  /** On the lease clock. 0 once the page is closed. */
  aliveUntil: number;
}

/** All pages of a schedule. */
export class Pages {
  readonly swarm: PageSwarm;
  readonly #world: World;
  readonly #byName = new Map<string, Page>();
  readonly #canAttach = new WeakMap<Process, boolean>();

  constructor(world: World, swarm: PageSwarm) {
    this.#world = world;
    this.swarm = swarm;
  }

  /** Called when a voter opens a page. */
  opened({ peer }: Process, shard: number, name: string): Page {
    const { clocks } = peer;
    const term = peer.driver(shard)?.raft.term ?? 0;
    const page = { shard, term, clocks, bootId: clocks.bootId, aliveUntil: 0 };
    this.#byName.set(name, page);
    return page;
  }

  /** A page is never alive without the lease of its voter. */
  checkRenewal({ peer, machines }: Process, shard: number, untilMs: number): void {
    const excessMs = untilMs - (machines[shard]?.leaseUntil ?? 0);
    check(
      excessMs <= 0,
      'length of a commit page',
      () => `the page of ${peer.id}/${shard} outlasts its lease by ${excessMs} ms`,
    );
  }

  /** Called when `leader` is the first to apply an entry, which was committed in `term`. */
  checkCommit(leader: Peer, shard: number, term: number): void {
    // No read would reveal this, because the page still follows the leader lease.
    check(
      leader.process?.machines[shard]?.page === undefined || leader.driver(shard)?.raft.hasSoleVoter === true,
      'commit page of a sole voter',
      () => `${leader.id}/${shard} keeps its page beside another voter`,
    );
    this.#checkExclusive(leader.id, shard, term);
  }

  /** While a leader commits, no page of an earlier term is alive. Even an unused one may be on its way to a standby. */
  #checkExclusive(leader: number, shard: number, term: number): void {
    const { now } = this.#world.scheduler;
    for (const page of this.#byName.values()) {
      const isAlive = page.bootId === page.clocks.bootId && page.clocks.lease(now) < page.aliveUntil;
      check(
        !isAlive || page.shard !== shard || page.term >= term,
        'lease exclusivity',
        () => `${leader} commits in term ${term} while a commit page of term ${page.term} is alive`,
      );
    }
  }

  /** Asks the active process, which replies in a later step of its own, unless it is paused or ends before. */
  request(standby: Process): NativePageRequest {
    const { random, scheduler } = this.#world;
    const { host } = standby.peer;
    const active = host.process;
    if (!this.#canAttach.has(standby)) this.#canAttach.set(standby, random.chance(this.swarm.share));
    if (active === undefined || !this.#canAttach.get(standby) || this.#fails())
      throw new HoldfastError('IO', 'the request is refused');
    let offer: PageOffer | undefined;
    let arrivesAt = Number.POSITIVE_INFINITY;
    let isClosed = false;
    let lane: LaneEnd | undefined;
    const close = () => {
      isClosed = true;
      offer?.pages.close();
      lane?.close();
    };
    // The active process cannot tell that the standby has given up, so it still opens its pages.
    const reply = () => {
      offer = active.peer === host ? active.run?.shards.offerPages() : undefined;
      arrivesAt = scheduler.now + random.around(this.swarm.delayMs);
      if (offer !== undefined) lane = this.#offerLane(active, standby);
      if (isClosed) close();
    };
    if (!this.#fails()) active.after(random.around(this.swarm.delayMs), 'io', reply);
    return {
      receive: () => {
        if (scheduler.now < arrivesAt) return null;
        if (offer?.refusal !== '') throw new HoldfastError('IO', offer?.refusal ?? 'the socket has closed');
        return this.#watched(standby, offer.pages);
      },
      laneSocket() {
        if (lane === undefined) throw new HoldfastError('IO', 'this schedule has no lanes');
        return lane.take();
      },
      close,
    };
  }

  /** Lets the active process keep its end of the connection, and returns the standby's end (rule G13). */
  #offerLane(active: Process, standby: Process): LaneEnd | undefined {
    const [own, other] = this.#world.loans?.connect(active, standby) ?? [];
    if (own !== undefined) active.worker.acceptLane(own.take);
    own?.close();
    return other;
  }

  #fails(): boolean {
    return !this.#world.isCalm && this.#world.random.chance(this.swarm.failureChance);
  }

  /** Compares each standby with the newest state as soon as it attaches. */
  #watched(standby: Process, pages: NativeCommitPages): NativeCommitPages {
    return {
      send() {},
      close: () => pages.close(),
      attach: (id, name) => {
        const machine = standby.machines.find((one) => one.id === id);
        if (machine === undefined || !pages.attach(id, name)) return false;
        machine.attachedAt = standby.now;
        this.#world.checkLocalReads(standby.peer, standby.machines.indexOf(machine));
        return true;
      },
    };
  }
}

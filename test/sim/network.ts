import { limits } from '../../src/base/limits.ts';
import type { PeerConnection } from '../../src/net/peer-link.ts';
import type { MemberId } from '../../src/raft/types.ts';
import type { Random } from './random.ts';
import type { Scheduler } from './scheduler.ts';
import type { Swarm } from './swarm.ts';

/** The longest time for which a real link keeps a silent connection. */
const SILENCE_MS_MAX = limits.linkSilenceMs + limits.linkPingMs;

/** The processes at the ends of the links. */
export interface Ends {
  readonly ids: readonly MemberId[];
  /** Whether the processes dial each other and call {@link Network.open}. Otherwise all of them connect by themselves. */
  readonly isDialed?: boolean;
  alive(id: MemberId): boolean;
  down(id: MemberId, peer: MemberId): void;
  up(id: MemberId, peer: MemberId): void;
}

/** The connections between two peers. They open and close together. */
interface Link {
  /** A frame of an earlier connection never arrives on a later one. */
  epoch: number;
  open: boolean;
  /** Whether a frame was lost that TCP would have repeated. The connection closes instead. */
  isBroken: boolean;
}

/** One direction of one connection. */
interface Lane {
  /** When its newest frame arrives. Later frames arrive after it unless reordering is on. */
  arrivesAt: number;
  /** When the last byte has left the sender. */
  busyUntil: number;
}

/** Names the direction from one peer to another. */
function directionOf(from: MemberId, to: MemberId): number {
  return from * 4_096 + to;
}

/** Connections that open and close, and frames that are lost, repeated, delayed and reordered. */
export class Network {
  /** Is added to the random delay of each frame. */
  latencyMs = 0;
  readonly #scheduler: Scheduler;
  readonly #random: Random;
  readonly #ends: Ends;
  #swarm: Swarm['network'];
  readonly #cut = new Set<number>();
  readonly #links = new Map<number, Link>();
  readonly #lanes = new Map<string, Lane>();
  /** For each connection to an ended process that the other end has not noticed yet, the function that closes it. */
  readonly #unnoticed = new Set<() => void>();

  constructor(scheduler: Scheduler, random: Random, swarm: Swarm['network'], ends: Ends) {
    this.#scheduler = scheduler;
    this.#random = random;
    this.#swarm = swarm;
    this.#ends = ends;
    for (const a of ends.ids) for (const b of ends.ids) if (a < b) this.#link(a, b).open = true;
  }

  #link(a: MemberId, b: MemberId): Link {
    const direction = a < b ? directionOf(a, b) : directionOf(b, a);
    const known = this.#links.get(direction);
    if (known !== undefined) return known;
    const link = { epoch: 0, open: false, isBroken: false };
    this.#links.set(direction, link);
    return link;
  }

  /**
   * From now on the network loses, repeats and reorders nothing. Cut connections stay cut.
   *
   * Connections to ended processes close no later than a real link would. The delay that {@link ended} draws has no bound,
   * and a leader replaces a member only after its connection has closed (rule C4). So the check of liveness could wait in vain.
   */
  calm(noticeMs: number): void {
    const well = { loss: 0, duplication: 0, reorder: false, delayMs: 0.2, reconnectMs: 1, noticeMs };
    this.#swarm = { ...this.#swarm, ...well };
    for (const close of this.#unnoticed) this.#scheduler.after(SILENCE_MS_MAX, close);
  }

  /** Whether the sender believes that it is connected. */
  isUp(a: MemberId, b: MemberId): boolean {
    return this.#link(a, b).open;
  }

  /** Bytes that wait at the sender. */
  backlog(from: MemberId, to: MemberId, connection: PeerConnection): number {
    const { busyUntil } = this.#lane(from, to, connection);
    return Math.max(0, busyUntil - this.#scheduler.now) * this.#swarm.bytesPerMs;
  }

  /** Calls `deliver` at the other end unless the connection closes before. */
  sendReliably(
    from: MemberId,
    to: MemberId,
    connection: PeerConnection,
    bytes: number,
    deliver: () => void,
  ): void {
    this.#carry(from, to, connection, bytes, deliver);
    if (this.#cut.has(directionOf(from, to))) this.#link(from, to).isBroken = true;
  }

  /** Calls `deliver` at the other end, perhaps late, twice or never (M1). */
  send(from: MemberId, to: MemberId, connection: PeerConnection, bytes: number, deliver: () => void): void {
    const { loss, duplication } = this.#swarm;
    if (loss > 0 && this.#random.chance(loss)) return;
    this.#carry(from, to, connection, bytes, deliver);
    if (duplication > 0 && this.#random.chance(duplication)) this.#carry(from, to, connection, 0, deliver);
  }

  #lane(from: MemberId, to: MemberId, connection: PeerConnection): Lane {
    const key = `${connection}${directionOf(from, to)}`;
    const known = this.#lanes.get(key);
    if (known !== undefined) return known;
    const lane = { arrivesAt: 0, busyUntil: 0 };
    this.#lanes.set(key, lane);
    return lane;
  }

  #carry(from: MemberId, to: MemberId, connection: PeerConnection, bytes: number, deliver: () => void): void {
    const link = this.#link(from, to);
    const { epoch } = link;
    if (!link.open || this.#cut.has(directionOf(from, to))) return;
    const { now } = this.#scheduler;
    const lane = this.#lane(from, to, connection);
    lane.busyUntil = Math.max(now, lane.busyUntil) + bytes / this.#swarm.bytesPerMs;
    let at = lane.busyUntil + this.latencyMs + this.#delay();
    if (!this.#swarm.reorder) {
      at = Math.max(at, lane.arrivesAt);
      lane.arrivesAt = at;
    }
    this.#scheduler.after(at - now, () => {
      if (link.epoch !== epoch || !link.open) return;
      if (this.#cut.has(directionOf(from, to))) link.isBroken = true;
      else deliver();
    });
  }

  #delay(): number {
    return this.#swarm.delayMs * 0.3 + this.#random.around(this.#swarm.delayMs * 0.7);
  }

  /** Frames from `from` no longer reach `to`. Both ends notice it later. */
  cut(from: MemberId, to: MemberId): void {
    if (from === to || this.#cut.has(directionOf(from, to))) return;
    this.#cut.add(directionOf(from, to));
    this.#scheduler.after(this.#random.around(this.#swarm.noticeMs), () => {
      if (this.#cut.has(directionOf(from, to))) this.close(from, to);
    });
  }

  heal(): void {
    this.#cut.clear();
    for (const a of this.#ends.ids) {
      for (const b of this.#ends.ids) {
        if (a >= b) continue;
        if (this.#link(a, b).isBroken) this.close(a, b);
        this.#reconnect(a, b);
      }
    }
  }

  /** Whether frames are lost in either direction. */
  isCut(a: MemberId, b: MemberId): boolean {
    return this.#cut.has(directionOf(a, b)) || this.#cut.has(directionOf(b, a));
  }

  /** The frames that `from` sends to `to` within the next `ms` arrive only after that time. */
  stall(from: MemberId, to: MemberId, ms: number): void {
    for (const connection of ['control', 'bulk'] as const) {
      const lane = this.#lane(from, to, connection);
      lane.arrivesAt = Math.max(lane.arrivesAt, this.#scheduler.now + ms);
    }
  }

  /** Opens the connections between two peers. The caller informs both. */
  open(a: MemberId, b: MemberId): void {
    const link = this.#link(a, b);
    link.open = true;
    link.epoch++;
  }

  /** Closes the present connections between two peers after `ms`. Until then, their frames still arrive. */
  closeAfter(a: MemberId, b: MemberId, ms: number): void {
    const link = this.#link(a, b);
    const { epoch } = link;
    this.#scheduler.after(ms, () => link.epoch === epoch && this.close(a, b));
  }

  /** Closes the connections between two peers, and informs both. */
  close(a: MemberId, b: MemberId): void {
    const link = this.#link(a, b);
    if (!link.open) return;
    link.open = false;
    this.#drop(link, a, b);
    this.#ends.down(a, b);
    this.#ends.down(b, a);
  }

  /** What is on its way is lost. */
  #drop(link: Link, a: MemberId, b: MemberId): void {
    link.epoch++;
    link.isBroken = false;
    for (const connection of ['control', 'bulk'] as const) {
      this.#lanes.delete(`${connection}${directionOf(a, b)}`);
      this.#lanes.delete(`${connection}${directionOf(b, a)}`);
    }
  }

  /** A process ended. Its connections close at once, or, if the host died, when the other ends notice it. */
  ended(id: MemberId): void {
    const { resets, noticeMs } = this.#swarm;
    for (const peer of this.#ends.ids) {
      if (peer === id) continue;
      const link = this.#link(id, peer);
      this.#drop(link, id, peer);
      const { epoch } = link;
      const delay = resets ? this.#random.between(0, 2) : this.#random.around(noticeMs);
      const close = () => {
        this.#unnoticed.delete(close);
        if (link.epoch === epoch) this.close(id, peer);
      };
      this.#unnoticed.add(close);
      this.#scheduler.after(delay, close);
    }
  }

  /** A process started, and connects to the others. */
  started(id: MemberId, reconnectMs = this.#swarm.reconnectMs): void {
    for (const peer of this.#ends.ids) {
      if (peer === id) continue;
      this.close(peer, id);
      this.#drop(this.#link(id, peer), id, peer);
      this.#reconnect(id, peer, reconnectMs);
    }
  }

  #reconnect(a: MemberId, b: MemberId, meanMs = this.#swarm.reconnectMs): void {
    if (this.#ends.isDialed) return;
    this.#scheduler.after(this.#random.around(meanMs), () => {
      if (this.isUp(a, b) || this.isCut(a, b) || !this.#ends.alive(a) || !this.#ends.alive(b)) return;
      this.open(a, b);
      this.#ends.up(a, b);
      this.#ends.up(b, a);
    });
  }
}

/**
 * Decides which shard leaderships this peer should transfer (rules G5 and G7). A leader first transfers a shard to a
 * better-connected peer, so that a single broken connection does not cut a member off. Otherwise it balances load, by
 * transferring a shard to a peer that leads at least two fewer. The caller performs the transfers, and supplies times
 * from the lease clock.
 */

import type { MemberId, Milliseconds } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { DriverStatus } from '../protocol.ts';
import type { ConnectedPeer, Network } from '../transport.ts';

/** How long a peer must have been connected before it receives a shard for load balancing. */
const SETTLED_MS = 10_000;
/** Minimum interval between load-balancing transfers. */
const BALANCE_EVERY_MS = 5_000;
/**
 * How long another member must be better connected before shards move to it. A restarting peer connects to the members
 * one after another, and that brief difference must not move any leader.
 */
const DETOUR_AFTER_MS = 1_500;
/** How long reports announce a transfer. If this process still leads the shard by then, the transfer has failed. */
const RESIGNING_MS = 3_000;

/** A shard to transfer, and the member that should lead it. */
export interface LeaderTransfer {
  readonly shard: ShardId;
  readonly to: MemberId;
  readonly reason: string;
}

/** Picks the leadership transfers for this process. */
export class LeaderBalancer {
  /**
   * Set when this process is about to close, which makes it report 0 connected members. Having handed over its shards,
   * it would otherwise look like the best target for the next transfer.
   */
  isClosing = false;
  readonly #connected: Network['connected'];
  /** When a better-connected member was first seen. Undefined while there is none. */
  #detourSinceMs: Milliseconds | undefined;
  #balancedAtMs = 0;
  /** The shards that {@link moves} has recently returned, and when. */
  readonly #movedAtMs = new Map<ShardId, Milliseconds>();

  constructor(connected: Network['connected']) {
    this.#connected = connected;
  }

  get #members(): ConnectedPeer[] {
    return [...this.#connected.values()].filter(({ peerKind }) => peerKind !== 'replica');
  }

  /** How many other members this process reaches. */
  get reach(): number {
    return this.isClosing ? 0 : this.#members.length;
  }

  /** Whether this process is about to give up a shard that it leads. */
  isResigning(shard: ShardId): boolean {
    return this.isClosing || this.#movedAtMs.has(shard);
  }

  /**
   * Returns the shards to transfer now, given the status of all shards.
   *
   * Suppose that the connection between the leader and one follower fails, while both reach the third peer.
   * No election starts, but that follower cannot write. The third peer reaches more members, so it receives
   * the shards (rule G7).
   */
  moves(self: MemberId, shards: readonly DriverStatus[], nowMs: Milliseconds): readonly LeaderTransfer[] {
    if (this.isClosing) return [];
    for (const [shard, atMs] of this.#movedAtMs)
      if (nowMs - atMs >= RESIGNING_MS) this.#movedAtMs.delete(shard);
    const moves = this.#pickMoves(self, shards, nowMs);
    for (const { shard } of moves) this.#movedAtMs.set(shard, nowMs);
    return moves;
  }

  #pickMoves(
    self: MemberId,
    shards: readonly DriverStatus[],
    nowMs: Milliseconds,
  ): readonly LeaderTransfer[] {
    const led = shards.filter(({ role, barrierUntil }) => role === 'leader' && nowMs >= barrierUntil);
    const { reach } = this;
    const better = this.#members
      .filter((peer) => reachOf(peer) > reach)
      .sort((a, b) => reachOf(b) - reachOf(a));
    const detours = led.flatMap(({ shard, voters }) => {
      const [best] = better.filter(({ id }) => voters.includes(id) && !this.#isLeaving(id, shards));
      if (best === undefined) return [];
      return {
        shard,
        to: best.id,
        reason: `the target reaches ${reachOf(best)} members, and this peer ${reach} (G7)`,
      };
    });
    if (detours.length === 0) {
      this.#detourSinceMs = undefined;
      return this.#balance(self, led, shards, nowMs);
    }
    this.#detourSinceMs ??= nowMs;
    return nowMs - this.#detourSinceMs < DETOUR_AFTER_MS ? [] : detours;
  }

  #balance(
    self: MemberId,
    led: readonly DriverStatus[],
    shards: readonly DriverStatus[],
    nowMs: Milliseconds,
  ): readonly LeaderTransfer[] {
    if (nowMs - this.#balancedAtMs < BALANCE_EVERY_MS) return [];
    const leads = (peer: MemberId): number => shards.filter(({ leader }) => leader === peer).length;
    // With a difference of one, the transfer would only swap the two counts, and the shard would move back
    // and forth.
    const targets = this.#members
      .filter((peer) => nowMs - peer.sinceMs >= SETTLED_MS && reachOf(peer) === this.reach)
      .map(({ id }) => id)
      .filter((peer) => leads(peer) <= leads(self) - 2)
      .sort((a, b) => leads(a) - leads(b));
    // Move the highest-numbered shard. Shard 0 stays, because Sentinel clients reconnect when its leader changes. The
    // target must be a voter in the shard, and must not be replaying its log: the shard would stall until the replay
    // finished (rule G9).
    const descending = led
      .filter(({ shard, voters }) => shard > 0 && !voters.some((id) => this.#isLeaving(id, shards)))
      .sort((a, b) => b.shard - a.shard);
    for (const to of targets) {
      const found = descending.find(
        ({ voters, replaying }) => voters.includes(to) && !replaying?.includes(to),
      );
      if (found === undefined) continue;
      this.#balancedAtMs = nowMs;
      const reason = `this peer leads ${leads(self)} shards, and the target ${leads(to)} (G5)`;
      return [{ shard: found.shard, to, reason }];
    }
    return [];
  }

  /**
   * Whether shard 0 has removed this connected member, so that the other shards are about to follow (rule C7). The member
   * would have to pass a shard straight back (rule C6), and a transfer to any other peer would delay the removal.
   */
  #isLeaving(id: MemberId, shards: readonly DriverStatus[]): boolean {
    return this.#connected.has(id) && shards.some(({ shard, voters }) => shard === 0 && !voters.includes(id));
  }
}

/** Like a closing member, a member that is waiting for its disk must not be handed any shards. */
const reachOf = ({ report }: ConnectedPeer): number => (report?.diskWait ? 0 : (report?.reach ?? 0));

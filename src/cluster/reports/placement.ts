/**
 * Decides which shards this peer should transfer (rules G5 and G7). A leader transfers a shard to a peer that
 * reaches more members, so that a single failed connection does not exclude a member. Otherwise it transfers
 * a shard to a peer that leads at least two fewer. The caller makes the transfers, and passes the time of the
 * lease clock.
 */

import type { ShardId } from '../../engine/router.js';
import type { MemberId, Milliseconds } from '../../raft/types.js';
import type { HostStatus } from '../protocol.js';

/** A connection must have lasted this long before its peer receives a shard for balance. */
const SETTLED_MS = 10_000;
/** Time between two transfers for balance. */
const BALANCE_EVERY_MS = 5_000;
/**
 * How long another member must reach more members before the shards move there. A peer that restarts connects
 * to one member before the next, and that short difference must not move any leader.
 */
const DETOUR_AFTER_MS = 1_500;

/** A shard to transfer, and the member that should lead it. */
export interface Move {
  readonly shard: ShardId;
  readonly to: MemberId;
}

/** The view of one process. */
export class Placement {
  /**
   * Set when this process will close soon. It then reports that it reaches no member. It has handed over its shards,
   * and would otherwise look like the best target for the next transfer.
   */
  isLeaving = false;
  /** Connected members, and since when. */
  readonly #up = new Map<MemberId, Milliseconds>();
  /** How many members each connected member reaches, as it reported. */
  readonly #reach = new Map<MemberId, number>();
  /** Since when another member has reached more members than this one. */
  #detourSinceMs: Milliseconds | undefined;
  #balancedAtMs = 0;

  /** How many other members this process reaches. */
  get reach(): number {
    return this.isLeaving ? 0 : this.#up.size;
  }

  /** A member is connected. */
  up(peer: MemberId, nowMs: Milliseconds): void {
    this.#up.set(peer, nowMs);
  }

  /** A member is no longer connected. */
  down(peer: MemberId): void {
    this.#up.delete(peer);
    this.#reach.delete(peer);
  }

  /** A connected member reports how many others it reaches. A closing member reports 0. */
  reported(peer: MemberId, reach: number): void {
    if (this.#up.has(peer)) this.#reach.set(peer, reach);
  }

  /**
   * Returns the shards to transfer now, given the status of all shards.
   *
   * Suppose that the connection between the leader and one follower fails, while both reach the third peer.
   * No election starts, but that follower cannot write. The third peer reaches more members, so it receives
   * the shards (rule G7).
   */
  moves(self: MemberId, shards: readonly HostStatus[], nowMs: Milliseconds): readonly Move[] {
    const led = shards.filter(({ role, barrierUntil }) => role === 'leader' && nowMs >= barrierUntil);
    const detours = led.flatMap(({ shard, voters }) => {
      const [best] = [...this.#reach]
        .filter(([peer]) => voters.includes(peer))
        .sort(([, left], [, right]) => right - left);
      return best === undefined || best[1] <= this.reach ? [] : { shard, to: best[0] };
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
    led: readonly HostStatus[],
    shards: readonly HostStatus[],
    nowMs: Milliseconds,
  ): readonly Move[] {
    if (nowMs - this.#balancedAtMs < BALANCE_EVERY_MS) return [];
    const leads = (peer: MemberId): number => shards.filter(({ leader }) => leader === peer).length;
    // With a difference of one, the transfer would only swap the two counts, and the shard would move back
    // and forth.
    const targets = [...this.#up]
      .filter(([peer, sinceMs]) => nowMs - sinceMs >= SETTLED_MS && this.#reach.get(peer) === this.reach)
      .map(([peer]) => peer)
      .filter((peer) => leads(peer) <= leads(self) - 2)
      .sort((a, b) => leads(a) - leads(b));
    // The shard with the highest number moves. Shard 0 stays, because Sentinel clients reconnect when its
    // leader changes. A target can take only the shards in which it votes.
    // A shard that the target still replays would stop until that has ended (rule G9).
    const descending = led.filter(({ shard }) => shard > 0).sort((a, b) => b.shard - a.shard);
    for (const to of targets) {
      const found = descending.find(
        ({ voters, replaying }) => voters.includes(to) && !replaying?.includes(to),
      );
      if (found === undefined) continue;
      this.#balancedAtMs = nowMs;
      return [{ shard: found.shard, to }];
    }
    return [];
  }
}

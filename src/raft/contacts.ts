import type { Core } from './core.ts';
import type { MemberId, Milliseconds } from './types.ts';

/** The oldest heartbeat or pre-vote sent to a peer since we last heard from it. */
interface Unanswered {
  readonly sentAt: Milliseconds;
  /** When the peer becomes unreachable. Infinity if it already is. */
  dueAt: Milliseconds;
}

/**
 * Tracks unresponsive peers (rule E12, section 2.17). Silence is measured from the moment a request is sent, so a pause
 * of this process is not mistaken for an unresponsive peer.
 */
export class Contacts {
  readonly #core: Core;
  readonly #unanswered = new Map<MemberId, Unanswered>();

  constructor(core: Core) {
    this.#core = core;
  }

  /**
   * Records that a message which needs a reply was sent to `id`. Only the oldest such message counts, or each
   * heartbeat would move the deadline. The deadline allows for two syncs, because a reply in a new term waits
   * for the disk (rule E2).
   */
  asked(id: MemberId): void {
    const { now, delay, output, connected } = this.#core;
    if (this.#unanswered.has(id) || !connected.has(id)) return;
    this.#unanswered.set(id, { sentAt: now, dueAt: now + delay.electionTimeoutMs + 2 * output.syncMs(now) });
  }

  /** Stops waiting for `id`, because a message from that peer arrived or its connection closed. */
  reset(id: MemberId): void {
    this.#unanswered.delete(id);
  }

  /** Stops waiting for all peers. Called when an election ends, because its requests no longer need replies. */
  clear(): void {
    this.#unanswered.clear();
  }

  /** Returns how long we have been waiting for a reply from `id`, or 0 if none is outstanding. */
  silentMs(id: MemberId): Milliseconds {
    const { now } = this.#core;
    return now - (this.#unanswered.get(id)?.sentAt ?? now);
  }

  /** When the next peer becomes unreachable, unless a message from it arrives first. */
  get wakeAt(): Milliseconds {
    let at = Number.POSITIVE_INFINITY;
    for (const { dueAt } of this.#unanswered.values()) at = Math.min(at, dueAt);
    return at;
  }

  /**
   * Marks peers with overdue replies as unreachable. This happens here and not in `isolated`, because after a pause of
   * this thread an overdue reply may be sitting unread in the socket. The driver drains the sockets before it calls
   * `tick` (rule G4).
   */
  tick(): void {
    for (const request of this.#unanswered.values()) {
      if (this.#core.now >= request.dueAt) request.dueAt = Number.POSITIVE_INFINITY;
    }
  }

  /** Whether this peer can reach neither a leader nor a quorum. */
  get isolated(): boolean {
    const { id, leader, connected, rules, configuration } = this.#core;
    const reaches = (peer: MemberId) =>
      connected.has(peer) && this.#unanswered.get(peer)?.dueAt !== Number.POSITIVE_INFINITY;
    if (reaches(leader)) return false;
    return rules.quorum(configuration, (voter) => Number(voter === id || reaches(voter))) === 0;
  }
}

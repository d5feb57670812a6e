/** Elections after a power failure, if entries are acknowledged before they are synced (rules P1 to P4). */
import type { Core } from './core.js';
import { RECOVERY_TIMEOUTS } from './limits.js';
import type { MemberId, Milliseconds } from './types.js';

/** Keeps a peer that may have lost acknowledged entries out of elections, as long as others may have them. */
export class Recovery {
  readonly #core: Core;
  #incomplete: boolean;
  /** Since when a quorum has been connected without a leader, or undefined. */
  #leaderlessSince: Milliseconds | undefined;

  constructor(core: Core, incomplete: boolean) {
    this.#core = core;
    this.#incomplete = incomplete && core.peers.length > 0;
    this.#leaderlessSince = core.now;
  }

  /** P2: peers with complete logs first have time to elect a leader among themselves. */
  get mayVote(): boolean {
    return !this.#incomplete || this.#waited(RECOVERY_TIMEOUTS.vote);
  }

  /** P3: a single peer with a complete log still has time to win, so that it keeps its entries. */
  get mayCampaign(): boolean {
    return !this.#incomplete || this.#waited(RECOVERY_TIMEOUTS.campaign);
  }

  /** Called after each input. */
  update(): void {
    const core = this.#core;
    if (!core.unsynced) return;
    const { id, servingLeader: leader, log, commit, term, rules, configuration, connected } = core;
    if (leader !== 0 && log.term(commit) === term && commit >= core.reportedCommit) this.#incomplete = false;
    const isConnected = (voter: MemberId) => Number(voter === id || connected.has(voter));
    const isLeaderless = leader === 0 && rules.quorum(configuration, isConnected) > 0;
    this.#leaderlessSince = isLeaderless ? (this.#leaderlessSince ?? core.now) : undefined;
    // I4 would wait for ever for entries that all other peers have lost.
    if (this.#waited(RECOVERY_TIMEOUTS.vote)) core.reportedCommit = 0;
  }

  #waited(timeouts: number): boolean {
    const { now, timers } = this.#core;
    return now - (this.#leaderlessSince ?? now) >= timeouts * timers.electionTimeoutMs;
  }
}

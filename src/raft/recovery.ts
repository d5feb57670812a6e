/** Elections after a power failure, if entries are acknowledged before they are synced (rules P1 to P4). */
import type { Core } from './core.js';
import { RECOVERY_TIMEOUTS } from './limits.js';
import { Field } from './native-log.js';
import type { MemberId, Milliseconds, RaftOptions } from './types.js';

/**
 * Keeps a peer that may have lost acknowledged entries out of elections, as long as others may have them.
 *
 * With `fsync: 'everysec'`, a follower can acknowledge an entry and lose it in a power failure. If it voted
 * at once, it could help to elect a peer without that entry, although a third peer still has it. But if a
 * majority has lost power, waiting for ever would stop the shard. So the peer takes part after a quorum has
 * been connected without a leader for some time.
 */
export class Recovery {
  readonly #core: Core;
  /** P1: whether a power failure can remove acknowledged entries. */
  readonly #unsynced: boolean;
  #incomplete: boolean;
  /** Since when a quorum has been connected without a leader, or undefined. */
  #leaderlessSince: Milliseconds | undefined;

  constructor(core: Core, { unsynced = false, incomplete = false }: RaftOptions) {
    this.#core = core;
    this.#unsynced = unsynced || incomplete;
    this.#incomplete = incomplete && core.peers.length > 0;
    this.#leaderlessSince = core.now;
  }

  /**
   * Whether this peer may vote. Peers with complete logs first get time to elect a leader among themselves
   * (rule P2).
   */
  get mayVote(): boolean {
    return !this.#incomplete || this.#waited(RECOVERY_TIMEOUTS.vote);
  }

  /**
   * Whether this peer may campaign. That begins later than voting (rule P3). A single peer with a complete
   * log can thus win with the votes of the others, and keeps its entries.
   */
  get mayCampaign(): boolean {
    return !this.#incomplete || this.#waited(RECOVERY_TIMEOUTS.campaign);
  }

  /** Updates the state from `Core`. Called for each tick and each `ready()`. */
  update(): void {
    const core = this.#core;
    if (!this.#unsynced) return;
    const { id, leader, log, commit, term, rules, configuration, connected } = core;
    // A committed entry of the current term comes after all entries that earlier terms have kept. With it and
    // with every reported commit, the log is complete again.
    if (leader !== 0 && log.get(Field.commitTerm) === term && commit >= core.reportedCommit)
      this.#incomplete = false;
    const isConnected = (voter: MemberId) => Number(voter === id || connected.has(voter));
    const isLeaderless = leader === 0 && rules.quorum(configuration, isConnected) > 0;
    this.#leaderlessSince = isLeaderless ? (this.#leaderlessSince ?? core.now) : undefined;
    // This peer may have heard of a commit that the power failure has removed from all logs. Rule I4 would
    // then refuse every candidate for ever, so the reported index is dropped (rule P3).
    if (this.#waited(RECOVERY_TIMEOUTS.vote)) log.native.forgetReportedCommit();
  }

  #waited(timeouts: number): boolean {
    const { now, timers } = this.#core;
    return now - (this.#leaderlessSince ?? now) >= timeouts * timers.electionTimeoutMs;
  }
}

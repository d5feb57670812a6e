/** Elections after a power failure, if entries are acknowledged before they are synced (rules P1 to P4). */
import type { Core } from './core.ts';
import { RECOVERY_TIMEOUTS } from './limits.ts';
import { Field } from './native-log.ts';
import type { MemberId, Milliseconds, RaftOptions } from './types.ts';

/**
 * Keeps a peer that may have lost acknowledged entries out of elections while other peers may still have them.
 *
 * With `fsync: 'everysec'`, a follower can acknowledge an entry and then lose it in a power failure. If it voted
 * immediately, it could help elect a peer without that entry, although a third peer still has it. But if a majority has
 * lost power, waiting forever would stall the shard. So the peer takes part once a quorum has been connected without a
 * leader for some time.
 */
export class Recovery {
  readonly #core: Core;
  /** P1: whether a power failure can remove acknowledged entries. */
  readonly #unsynced: boolean;
  #incomplete: boolean;
  /** When a quorum was first seen connected without a leader. Undefined while there is a leader or no quorum. */
  #leaderlessSince: Milliseconds | undefined;

  constructor(core: Core, { unsynced = false, incomplete = false }: RaftOptions) {
    this.#core = core;
    this.#unsynced = unsynced || incomplete;
    this.#incomplete = incomplete && core.peers.length > 0;
    this.#leaderlessSince = core.now;
  }

  /**
   * Whether this peer may vote. If a power failure may have cost it entries, it first gives the peers with intact logs
   * time to elect a leader among themselves (rule P2).
   */
  get mayVote(): boolean {
    return !this.#incomplete || this.#waited(RECOVERY_TIMEOUTS.vote);
  }

  /**
   * Whether this peer may campaign. If a power failure may have cost it entries, it waits longer to campaign than to
   * vote (rule P3). That lets a single peer with an intact log win with the votes of such peers, and keep its entries.
   */
  get mayCampaign(): boolean {
    return !this.#incomplete || this.#waited(RECOVERY_TIMEOUTS.campaign);
  }

  /**
   * Tracks whether the log has caught up after a power failure, and how long a connected quorum has had no leader.
   * Called for each tick and each `ready()`.
   */
  update(): void {
    const core = this.#core;
    if (!this.#unsynced) return;
    const { id, leader, log, commit, term, rules, configuration, connected } = core;
    // A committed entry of the current term follows every entry that survived from earlier terms. Once this peer has
    // such an entry and has reached the reported commit index, its log is complete again.
    if (leader !== 0 && log.get(Field.commitTerm) === term && commit >= core.reportedCommit)
      this.#incomplete = false;
    const isConnected = (voter: MemberId) => Number(voter === id || connected.has(voter));
    const isLeaderless = leader === 0 && rules.quorum(configuration, isConnected) > 0;
    this.#leaderlessSince = isLeaderless ? (this.#leaderlessSince ?? core.now) : undefined;
    // This peer may have heard of a commit that the power failure erased from every log. It would then reject every
    // candidate forever (rule I4), so it forgets the reported index (rule P3).
    if (this.#waited(RECOVERY_TIMEOUTS.vote)) log.native.forgetReportedCommit();
  }

  #waited(timeouts: number): boolean {
    const { now, timers } = this.#core;
    return now - (this.#leaderlessSince ?? now) >= timeouts * timers.electionTimeoutMs;
  }
}

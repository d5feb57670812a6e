import type { NativeCommitPages } from '../../native/addon.ts';
import type { EntryId, Milliseconds, Term } from '../../raft/types.ts';
import type { ShardDriverDeps } from './shard-driver.ts';

type Deps = Pick<ShardDriverDeps, 'shard' | 'raft' | 'machine' | 'clock' | 'readLeases'>;

/**
 * Decides when one shard may have a commit page (rule F9). A sole voter opens and renews the page, and its standbys
 * attach to it. The native log marks the entries, and `CommitPages` carries the page from one process to the other.
 */
export class CommitPageDriver {
  readonly #deps: Deps;
  /** The term of the page that this process has opened or attached to. */
  #term: Term | undefined;
  /** On a standby: the run of the voter whose page it has last attached to. */
  #voterRunId: string | undefined;
  #leaseUntilMs: Milliseconds = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Whether this process has opened a page, or is attached to one. */
  get exists(): boolean {
    return this.#term !== undefined;
  }

  /**
   * Whether this process may open a page. Its lease shows that it has applied the term's no-op entry, so that its commit
   * index covers the writes of earlier leaders.
   */
  get mayOpen(): boolean {
    const { raft } = this.#deps;
    return raft.leads && raft.hasSoleVoter && raft.members.committed && this.#leaseUntilMs > 0;
  }

  /** On a standby: why it cannot attach now, if it cannot. */
  get obstacle(): string | undefined {
    const { raft, machine, readLeases } = this.#deps;
    if (!readLeases) return 'the option readLeases is false';
    if (!raft.hasSoleVoter) return 'the store has several voters';
    // The indexes in the page say nothing about this process's keys until its log is known to match the voter's.
    const hasCaughtUp = raft.leader !== 0 && machine.appliedTerm === raft.term;
    return hasCaughtUp ? undefined : 'this process has not caught up with the active process';
  }

  /** Opens the page if that is allowed. `runId` is that of this process. Throws `IO` if the system refuses. */
  open(runId: string): void {
    if (this.exists || !this.mayOpen) return;
    const { raft, machine } = this.#deps;
    machine.openPage(this.#nameOf(runId), raft.status().commit);
    this.#term = raft.term;
    this.renew(this.#leaseUntilMs);
    raft.debug?.('opens a commit page: it is the sole voter, and a standby has asked (F9)');
  }

  /** Attaches to this shard's page among `pages`, if the voter with `runId` has opened one in the current term. */
  attach(pages: NativeCommitPages, runId: string): void {
    const { raft, machine } = this.#deps;
    if (this.exists || this.obstacle !== undefined || !pages.attach(machine.id, this.#nameOf(runId))) return;
    this.#term = raft.term;
    this.#voterRunId = runId;
    raft.debug?.('attaches to the commit page, and needs no read lease (F9)');
  }

  /**
   * On a standby: returns an entry that covers every write that the voter with `runId` has acknowledged, however far this
   * process lags (rule F10). Returns undefined unless this process has that voter's page, and the page is still open.
   */
  acknowledgedBy(runId: string): EntryId | undefined {
    if (this.#term === undefined || runId !== this.#voterRunId) return undefined;
    const index = this.#deps.machine.newestInPage;
    return index === undefined ? undefined : { index, term: this.#term };
  }

  #nameOf(runId: string): string {
    return `${runId}/${this.#deps.shard}/${this.#deps.raft.term}`;
  }

  /**
   * Called with each change of the leader lease. The page never follows the long lease of rules E14 and E16, because it
   * outlives a killed voter, whose successor waits only for an ordinary lease (rule W3).
   */
  renew(leaseUntilMs: Milliseconds): void {
    const { raft, machine, clock } = this.#deps;
    this.#leaseUntilMs = leaseUntilMs;
    if (this.exists) machine.renewPage(Math.min(leaseUntilMs, clock.now() + raft.ordinaryLeaseMs));
  }

  /** Drops the page if its term has ended, or if the store has gained a voter and so returns to read leases. */
  check(): void {
    if (!this.exists) return;
    const { raft } = this.#deps;
    if (raft.term !== this.#term) this.drop('the term has ended');
    else if (!raft.hasSoleVoter) this.drop('the store has several voters');
  }

  /** Closes the page for good on the voter, and detaches from it on a standby. */
  drop(reason: string): void {
    if (!this.exists) return;
    this.#term = undefined;
    this.#deps.machine.dropPage();
    this.#deps.raft.debug?.(`drops the commit page: ${reason} (F9)`);
  }

  /** On a standby: detaches from a page that the voter has closed, so that it asks for another. */
  dropIfClosed(): void {
    if (this.exists && !this.#deps.machine.hasOpenPage) this.drop('the active process has closed it');
  }
}

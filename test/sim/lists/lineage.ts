/** Checks the promise of a roll call (rule L6), and tells the other checkers which entries it has given up. */
import type { Failure } from '../../../src/cluster/protocol.ts';
import { votersOf } from '../../../src/raft/configuration.ts';
import type { Entry, LogIndex, Term } from '../../../src/raft/types.ts';
import { check } from '../checkers/violation.ts';
import type { Peer } from '../peer.ts';
import type { Process } from '../process.ts';
import type { World } from '../world.ts';
import type { Deployment } from './deployment.ts';

/** A roll call waits for this number of election timeouts, so it must notice a leader that is older (rule L2). */
const ELECTION_TIMEOUTS = 10;

/** An entry that was applied, with the lengths of the lists of the clients after it. */
interface Step {
  readonly term: Term;
  readonly lengths: readonly number[];
}

/** The history of one shard that counts now. */
interface History {
  /** The entry with index 1 comes first. */
  readonly steps: Step[];
  /** The term of the last roll call that was won, or 0. */
  sinceTerm: Term;
  /** When the newest leader was elected. */
  electedAtMs: number;
}

/** A process without a directory that has ended. */
interface Ended {
  readonly peer: Peer;
  /** False if `close()` has reported that the cluster can do without it. */
  readonly isCrash: boolean;
  /** By shard: whether it could commit alone. */
  readonly wasAlone: readonly boolean[];
}

/**
 * At each time, one cluster and one history of each shard count. A bootstrap or a roll call replaces them, which is only
 * allowed if no listed process has seen what is given up. From then on, the earlier history must not grow.
 */
export class Lineage {
  /** The number of roll calls that were won, in all shards. */
  rollCalls = 0;
  readonly #world: World;
  readonly #deployment: Deployment;
  #clusterId: string | undefined;
  #histories: readonly History[] = [];
  #ended: Ended[] = [];
  /** The unlisted processes that have applied lost entries, and so must be faulted. */
  readonly #outdated = new Set<Process | undefined>();

  constructor(world: World, deployment: Deployment) {
    this.#world = world;
    this.#deployment = deployment;
  }

  /** Whether a process has data that the cluster has given up. Its callers see another history than all others. */
  isOutdated(process: Process | undefined): boolean {
    const clusterId = process?.run?.membership.bootstrap?.clusterId ?? this.#clusterId;
    return clusterId !== this.#clusterId || this.#outdated.has(process);
  }

  /** Whether the promise covers a process. A voter is always covered, because no unlisted process may get a vote (rule C8). */
  #isCovered(peer: Peer): boolean {
    return this.#deployment.isListed(peer) || this.#world.truths.some((_, shard) => peer.votes(shard));
  }

  /** The running processes of the cluster that counts. */
  get #current(): Peer[] {
    return this.#deployment.running.filter(({ process }) => {
      return process?.run?.membership.hasCluster && !this.isOutdated(process);
    });
  }

  /** A process creates a bootstrap record. */
  bootstraps(bootstrapper: Peer, clusterId: string): void {
    this.#world.trace(() => `${bootstrapper.id} bootstraps cluster ${clusterId.slice(0, 6)}`);
    const rival = this.#current.find((peer) => this.#isCovered(peer));
    check(
      rival === undefined && (this.#clusterId === undefined || !bootstrapper.hasDirectory),
      'one cluster',
      () =>
        `${bootstrapper.id} bootstraps a second cluster, while ${rival?.id ?? 'a directory'} has the first`,
    );
    for (const shard of this.#histories.keys()) this.#giveUp(shard, 0, bootstrapper);
    for (const { elections } of this.#world.truths) elections.clear();
    this.#clusterId = clusterId;
    this.#ended = [];
    this.#histories = this.#world.truths.map(() => ({ steps: [], sinceTerm: 0, electedAtMs: 0 }));
  }

  /** A process has become the leader of a shard. */
  elected(shard: number): void {
    const history = this.#histories[shard];
    if (history !== undefined) history.electedAtMs = this.#world.scheduler.now;
  }

  /** A process is about to vote in a roll call. The next message with that term would depose any leader. */
  votes(voter: Peer, shard: number, term: Term): void {
    const { scheduler, swarm } = this.#world;
    this.#world.trace(() => `${voter.id}/${shard} votes in the roll call of term ${term}`);
    const ledMs = scheduler.now - (this.#histories[shard]?.electedAtMs ?? 0);
    const leader = this.#current.find(({ process }) => {
      return process !== undefined && process.now < (process.machines[shard]?.leaseUntil ?? 0);
    });
    const works = leader !== undefined && ledMs > ELECTION_TIMEOUTS * swarm.timers.electionTimeoutMs;
    check(
      !works && !voter.hasDirectory && !this.#deployment.swarm.isFaultless,
      'no needless roll call',
      () => `${voter.id} votes in shard ${shard}, while ${leader?.id ?? 'an orderly deployment'} serves it`,
    );
  }

  /** A process has won a roll call, so its log is the history from now on. */
  continues(winner: Peer, shard: number): void {
    const history = this.#histories[shard];
    check(
      history !== undefined && !this.isOutdated(winner.process),
      'one lineage',
      () => `${winner.id} continues with data that was given up`,
    );
    const kept = history.steps.findLastIndex(({ term }, at) => winner.holds(shard, at + 1, term)) + 1;
    this.#world.trace(
      () => `${winner.id}/${shard} continues with ${kept} of ${history.steps.length} entries`,
    );
    this.#giveUp(shard, kept, winner);
    history.sinceTerm = winner.driver(shard)?.raft.term ?? 0;
    this.rollCalls++;
  }

  /** Removes the entries after `kept` from the history, and from the memory of all checkers. */
  #giveUp(shard: number, kept: LogIndex, winner: Peer): void {
    const { steps } = this.#histories[shard] as History;
    for (const peer of this.#current) {
      const applied = peer.driver(shard)?.applied ?? 0;
      if (applied <= kept) continue;
      check(
        !this.#isCovered(peer),
        'no loss for a survivor',
        () =>
          `${winner.id} continues shard ${shard} after entry ${kept}, but ${peer.id} has applied ${applied}`,
      );
      this.#outdated.add(peer.process);
    }
    if (kept < steps.length) this.#checkCause(shard, steps.length, (steps.at(-1) as Step).term);
    steps.length = kept;
    this.#world.truths[shard]?.logs.truncate(kept);
    for (const [at, key] of this.#keys.entries())
      this.#world.lists.get(`${shard}/${key}`)?.truncate(steps.at(-1)?.lengths[at] ?? 0);
  }

  /** A committed entry can only be lost by two crashes, or with the only voter. */
  #checkCause(shard: number, index: LogIndex, term: Term): void {
    const holders = this.#ended.filter(({ peer }) => peer.holds(shard, index, term));
    check(
      holders.filter(({ isCrash }) => isCrash).length > 1 || holders.some(({ wasAlone }) => wasAlone[shard]),
      'no loss by one crash',
      () => `entry ${index} of shard ${shard} is lost with ${holders.map(({ peer }) => peer.id).join(', ')}`,
    );
  }

  get #keys(): string[] {
    return Array.from({ length: this.#world.swarm.keys }, (_, at) => `k${at + 1}`);
  }

  /** Called before a process ends. */
  ends(peer: Peer, isCrash: boolean): void {
    if (peer.hasDirectory || !this.#current.includes(peer)) return;
    const wasAlone = this.#world.truths.map((_, shard) => {
      const raft = peer.driver(shard)?.raft;
      const known = raft ? [raft.members.configuration, raft.configurationAt(raft.status().commit)] : [];
      const sets = known.flatMap((configuration) => [votersOf(configuration), configuration.outgoing]);
      return sets.some((ids) => ids.length === 1 && ids[0] === peer.id);
    });
    this.#ended.push({ peer, isCrash, wasAlone });
  }

  /**
   * A process has applied an entry, which it knows to be committed in `commitTerm`. Returns whether the entry belongs to the
   * history that counts, so that the other checkers apply.
   */
  applies(peer: Peer, shard: number, { index, term }: Entry, commitTerm: Term): boolean {
    const { steps, sinceTerm } = this.#histories[shard] as History;
    const { process } = peer;
    const isKnown = steps[index - 1]?.term === term;
    if (!this.isOutdated(process) && (isKnown || commitTerm >= sinceTerm)) {
      const lengthOf = (key: string) => process?.plain[shard]?.llen(key) ?? 0;
      if (index === steps.length + 1) steps.push({ term, lengths: this.#keys.map(lengthOf) });
      return true;
    }
    check(
      !this.#isCovered(peer),
      'one lineage',
      () => `${peer.id} applies entry ${index} of term ${term} in shard ${shard}, which was given up`,
    );
    this.#outdated.add(process);
    return false;
  }

  /** Whether the winner of a roll call has committed an entry of this term, which then needs no other quorum. */
  isInherited(shard: number, term: Term): boolean {
    return term < (this.#histories[shard]?.sinceTerm ?? 0);
  }

  /** Whether a fault is the right end of a process: it has lost entries, or its cluster has ended. */
  expects({ process }: Peer, { code }: Failure): boolean {
    const hasEnded = process?.run?.membership.clusterId !== this.#clusterId;
    return this.isOutdated(process) && code === (hasEnded ? 'FOREIGN' : 'LOST_STATE');
  }
}

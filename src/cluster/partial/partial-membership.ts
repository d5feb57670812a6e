/**
 * Cluster membership under partial replication. Recovering shard 0 from quorum loss gives the cluster a new id, but
 * keeps all Raft logs (rule H13). A process that still has the old id can therefore rejoin with its data, instead of
 * being rejected as part of a different cluster.
 */
import type { BootstrapRecord } from '../../disk/identity.ts';
import type { Hello } from '../../net/handshake.ts';
import type { Refusal } from '../../net/link.ts';
import type { Milliseconds } from '../../raft/types.ts';
import { Membership, type MembershipRun } from '../members/membership.ts';
import type { ConnectedPeer } from '../transport.ts';

/** Rejects a handshake in which one side sent the previous cluster id. The code `IO` makes both reconnect soon. */
const RECOVERED: Refusal = { code: 'IO', message: 'the cluster was recovered', isMutual: true };
/** The time that the processes get to connect again after a recovery of shard 0. */
const SETTLE_MS = 3_000;

interface Deps {
  /**
   * Persists the record in place of the previous one, and raises shard 0's term to fence off its old leaders. Throws
   * on failure.
   */
  readonly storeContinued: (bootstrap: BootstrapRecord) => void;
  /**
   * Returns the generation (the range of terms that a recovery starts) of this process's term in each shard, or
   * undefined until all shards are open.
   */
  readonly generations: () => readonly number[] | undefined;
  readonly now: () => Milliseconds;
}

export class PartialModeMembership extends Membership {
  readonly #deps: Deps;
  #unsettledAtMs: Milliseconds = Number.NEGATIVE_INFINITY;

  constructor(run: MembershipRun, bootstrap: BootstrapRecord | undefined, deps: Deps) {
    super(run, bootstrap);
    this.#deps = deps;
  }

  /**
   * Whether `SETTLE_MS` has passed since this process last switched clusters or lost a connection within its cluster.
   * Recovering shard 0 closes all connections, so a second recovery planned right then would mistake running processes
   * for lost ones.
   */
  get isSettled(): boolean {
    return this.#deps.now() - this.#unsettledAtMs >= SETTLE_MS;
  }

  override down({ clusterId }: ConnectedPeer): void {
    if (clusterId === this.bootstrap?.clusterId) this.#unsettledAtMs = this.#deps.now();
  }

  /** Switches to the cluster created by a recovery of shard 0, keeping all data. */
  continueAs(bootstrap: BootstrapRecord): void {
    this.#deps.storeContinued(bootstrap);
    this.#unsettledAtMs = this.#deps.now();
    this.rebootstrap(bootstrap);
  }

  protected override meetRival(rival: Hello): Refusal {
    const own = this.hello();
    const isContinued = continuationOf(rival, own) !== undefined || this.#tryToJoin(own, rival);
    return isContinued ? RECOVERED : super.meetRival(rival);
  }

  /**
   * Adopts the cluster id in the remote handshake `rival`, keeping all data, if that cluster was recovered from this
   * process's cluster and this process may join it. Returns false if the usual handling of mismatched cluster ids (rule
   * C16) applies instead.
   */
  #tryToJoin(own: Hello, rival: Hello): boolean {
    const continuation = continuationOf(own, rival);
    if (continuation === undefined || this.bootstrap === undefined) return false;
    const generations = this.#deps.generations();
    // This process has not read its logs yet. Leave the decision to a later handshake.
    if (generations === undefined) return true;
    if (isAheadOf(continuation, generations)) return false;
    try {
      this.continueAs({ ...this.bootstrap, ...continuation });
    } catch (error) {
      this.run.failSoon(error);
    }
    return true;
  }
}

/** The fields of the bootstrap record that change when shard 0 is recovered from quorum loss. */
type Continuation = Required<Pick<BootstrapRecord, 'clusterId' | 'ancestors' | 'recovery'>>;

/**
 * Returns the cluster named in the second handshake if it was recovered from the cluster of `process`, and `process`
 * may join it with its existing logs. Otherwise returns undefined.
 */
function continuationOf(process: Hello, { clusterId, cluster }: Hello): Continuation | undefined {
  const { ancestors = [], recovery } = cluster ?? {};
  if (recovery === undefined) return undefined;
  const isJoinable = ancestors.slice(0, recovery.joinable).includes(process.clusterId);
  return isJoinable ? { clusterId, ancestors, recovery } : undefined;
}

/**
 * Whether a process has seen a shard recovery unknown to those that recovered shard 0. Each recovery starts a higher
 * range of terms, called a generation. Suppose c, d and e recover a shard hosted on a, b and c, and are then lost. Now
 * a and b return and recover shard 0. They form a majority of the other shard, so it continues in its previous
 * generation. If c joined weeks later, its higher term would overwrite all writes since then.
 *
 * @param generations - The generation of the process's term in each shard.
 */
function isAheadOf({ recovery }: Continuation, generations: readonly number[]): boolean {
  return generations.some((generation, shard) => shard > 0 && generation > (recovery.surveyed[shard] ?? 0));
}

/**
 * Cluster membership under partial replication. Recovering shard 0 creates a new cluster that continues the previous
 * cluster's logs (rule H13). A process of the previous cluster is therefore not rejected as a rival, but joins with all
 * its data.
 */
import type { HoldfastError } from '../../base/errors.js';
import type { FoundingRecord } from '../../disk/identity.js';
import type { Hello } from '../../net/handshake.js';
import type { Refusal } from '../../net/link.js';
import type { MemberId, Milliseconds } from '../../raft/types.js';
import { Membership, type MembershipDeps } from '../members/membership.js';

/** Rejects a handshake in which one side sent the previous cluster id. The code `IO` makes both reconnect soon. */
const RECOVERED: Refusal = { code: 'IO', message: 'the cluster was recovered', isMutual: true };
/** The time that the processes get to connect again after a recovery of shard 0. */
const SETTLE_MS = 3_000;

interface Deps extends MembershipDeps {
  /** Persists the record in place of the previous one, and ends shard 0's current generation. Throws on failure. */
  readonly storeContinued: (founding: FoundingRecord) => void;
  /** Returns the generation of this process's term in each shard, or undefined until all shards are open. */
  readonly generations: () => readonly number[] | undefined;
  readonly now: () => Milliseconds;
}

export class SpreadMembership extends Membership {
  readonly #deps: Deps;
  #unsettledAtMs: Milliseconds = Number.NEGATIVE_INFINITY;

  constructor(deps: Deps) {
    super(deps);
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

  override down(peer: MemberId): void {
    if (this.sharesCluster(peer)) this.#unsettledAtMs = this.#deps.now();
    super.down(peer);
  }

  /** Switches to the cluster created by a recovery of shard 0, keeping all data. */
  continueAs(founding: FoundingRecord): void {
    this.#deps.storeContinued(founding);
    this.#unsettledAtMs = this.#deps.now();
    this.refound(founding);
  }

  protected override meetRival(rival: Hello): Refusal {
    const own = this.hello();
    const isContinued = continuationOf(rival, own) !== undefined || this.#tryToJoin(own, rival);
    return isContinued ? RECOVERED : super.meetRival(rival);
  }

  /**
   * Joins the cluster of `rival` and keeps all data, if allowed. Returns false if the ordinary handling of rival
   * clusters (rule C16) applies instead.
   */
  #tryToJoin(own: Hello, rival: Hello): boolean {
    const continuation = continuationOf(own, rival);
    if (continuation === undefined || this.founding === undefined) return false;
    const generations = this.#deps.generations();
    // This process has not read its logs yet. Leave the decision to a later handshake.
    if (generations === undefined) return true;
    if (isAheadOf(continuation, generations)) return false;
    try {
      this.continueAs({ ...this.founding, ...continuation });
    } catch (error) {
      this.#deps.fail(error as HoldfastError);
    }
    return true;
  }
}

/** The fields in which a recovered cluster's bootstrap record differs from those of its ancestors. */
type Continuation = Required<Pick<FoundingRecord, 'clusterId' | 'ancestors' | 'recovery'>>;

/** Returns the cluster of `rival` if it has continued the logs of the cluster of `process`, and otherwise undefined. */
function continuationOf(process: Hello, { clusterId, cluster }: Hello): Continuation | undefined {
  const { ancestors = [], recovery } = cluster ?? {};
  if (recovery === undefined) return undefined;
  const isJoinable = ancestors.slice(0, recovery.joinable).includes(process.clusterId);
  return isJoinable ? { clusterId, ancestors, recovery } : undefined;
}

/**
 * Whether a process has reached a generation that the survivors did not know about. Suppose c, d and e recover a shard
 * hosted on a, b and c, and are then lost. Now a and b return and recover shard 0. They form a majority of the other
 * shard, so it continues in its previous generation. If c joined weeks later, its higher term would overwrite all
 * writes since then.
 *
 * @param generations - The generation of the process's term in each shard.
 */
function isAheadOf({ recovery }: Continuation, generations: readonly number[]): boolean {
  return generations.some((generation, shard) => shard > 0 && generation > (recovery.surveyed[shard] ?? 0));
}

/**
 * Rule H13: a recovery of shard 0 creates a new cluster, which continues the logs of the previous one. So a process of the
 * previous cluster is not refused as a rival. It joins with all its data.
 */
import type { HoldfastError } from '../../errors.js';
import type { FoundingRecord } from '../../log/identity.js';
import type { Hello } from '../../net/handshake.js';
import type { Refusal } from '../../net/link.js';
import type { MemberId, Milliseconds } from '../../raft/types.js';
import { Membership, type MembershipDeps } from '../members/membership.js';

/** One of the two processes has sent the previous cluster id. With the code `IO`, they soon connect again. */
const RECOVERED: Refusal = { code: 'IO', message: 'the cluster was recovered', isMutual: true };
/** The time that the processes get to connect again after a recovery of shard 0. */
const SETTLE_MS = 3_000;

interface Deps extends MembershipDeps {
  /** Makes the record durable instead of the previous one, and ends the generation of shard 0. Throws if it cannot. */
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
   * Whether this process has neither changed its cluster nor lost a connection in it during the last seconds. A recovery
   * of shard 0 closes all connections. A second one that was planned just then would take running survivors for lost.
   */
  get isSettled(): boolean {
    return this.#deps.now() - this.#unsettledAtMs >= SETTLE_MS;
  }

  override down(peer: MemberId): void {
    if (this.sharesCluster(peer)) this.#unsettledAtMs = this.#deps.now();
    super.down(peer);
  }

  /** Continues with all data in the cluster that a recovery of shard 0 has created. */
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

  /** Joins the cluster of `rival` with all data, if that is allowed. Returns false if rule C16 applies instead. */
  #tryToJoin(own: Hello, rival: Hello): boolean {
    const continuation = continuationOf(own, rival);
    if (continuation === undefined || this.founding === undefined) return false;
    const generations = this.#deps.generations();
    // A process connects before it has read its logs. A later handshake decides.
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

/** The fields in which the founding record of a cluster differs from those of its ancestors. */
type Continuation = Required<Pick<FoundingRecord, 'clusterId' | 'ancestors' | 'recovery'>>;

/** Returns the cluster of `rival` if it has continued the logs of the cluster of `process`, and otherwise undefined. */
function continuationOf(process: Hello, { clusterId, cluster }: Hello): Continuation | undefined {
  const { ancestors = [], recovery } = cluster ?? {};
  if (recovery === undefined) return undefined;
  const isJoinable = ancestors.slice(0, recovery.joinable).includes(process.clusterId);
  return isJoinable ? { clusterId, ancestors, recovery } : undefined;
}

/**
 * Whether a process has reached a generation of which the survivors knew nothing. Suppose that c, d and e recover a shard
 * of a, b and c, and are then lost. Now a and b return and recover shard 0. They are a majority of the other shard, so it
 * continues in its previous generation. If c joined weeks later, its higher term would replace all writes since then.
 *
 * @param generations - Those of the terms of the process, by shard.
 */
function isAheadOf({ recovery }: Continuation, generations: readonly number[]): boolean {
  return generations.some((generation, shard) => shard > 0 && generation > (recovery.surveyed[shard] ?? 0));
}

/** The reports between processes, and the requests about members that depend on them, where each shard has its own voters. */
import type { ShardId } from '../../../engine/router.js';
import { rowOf } from '../../../raft/configuration.js';
import type { MemberId } from '../../../raft/types.js';
import type { ShardReport } from '../../protocol.js';
import { MemberService } from '../../reports/member-service.js';
import { type Report, Reports } from '../../reports/reports.js';

export class SpreadMemberService extends MemberService {
  /** Only shard 0 counts. Otherwise one shard without a majority would keep all new processes out of the cluster. */
  override isServing(): boolean {
    return super.isServing((shard) => shard === 0);
  }

  /** Only if one of the members has a copy of the shard, or is due one. */
  protected override concerns(shard: ShardId, names: readonly string[]): boolean {
    const { members } = this.deps.network;
    if (shard === 0 || members === undefined) return true;
    const copies = [...rowOf(members, shard), ...(this.reports.get(shard)?.copies ?? [])];
    return copies.some((name) => names.includes(name));
  }
}

export class SpreadReports extends Reports {
  /** What each connected process has reported as {@link Report.voters}. */
  readonly #votersOf = new Map<MemberId, number>();
  #isCutOff = false;

  protected override ownFields(): Pick<Report, 'voters'> {
    const { self, connected, known } = this.deps;
    return { voters: known.committed?.members.filter(({ id }) => id === self || connected.has(id)).length };
  }

  /** The leader of shard 0 also needs the voters of the shards that its own process leads (rule H5). */
  protected override sent(shards: readonly ShardReport[]): void {
    super.sent(shards);
    if (this.deps.known.committed !== undefined) this.deps.owner.reported(shards);
  }

  protected override heard(from: MemberId, { voters }: Report): void {
    if (voters !== undefined) this.#votersOf.set(from, voters);
  }

  override down(id: MemberId): void {
    this.#votersOf.delete(id);
  }

  /** Tells the application when another process begins or ceases to reach more members than this one. */
  override tick(): void {
    const { voters } = this.ownFields();
    const isCutOff = [...this.#votersOf.values()].some((count) => count > (voters ?? count));
    if (isCutOff !== this.#isCutOff) this.deps.owner.emit({ event: 'cutOff', isCutOff });
    this.#isCutOff = isCutOff;
  }
}

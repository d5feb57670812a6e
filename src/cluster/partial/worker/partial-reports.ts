/** Reports between processes, and the membership requests that rely on them, when each shard has its own voters. */

import type { MemberReply, MemberRequest } from '../../../engine/member-requests.ts';
import { type Configuration, membersOfRow, rowOf, votersOf } from '../../../raft/configuration.ts';
import { generationOf } from '../../../raft/partial/generation.ts';
import type { MemberId } from '../../../raft/types.ts';
import type { ShardId } from '../../../requests/route.ts';
import { waiting } from '../../members/member-changes.ts';
import type { ShardReport } from '../../protocol.ts';
import { MemberService } from '../../reports/member-service.ts';
import { Reports } from '../../reports/reports.ts';
import type { Report } from '../../transport.ts';

export class PartialModeMemberService extends MemberService {
  /** A recovery of shards is complete when each has a leader in the new range of terms (generation) assigned to it. */
  override async request(request: MemberRequest): Promise<MemberReply> {
    if (request.action !== 'recoverShards') return super.request(request);
    const reply = await this.ask(request);
    const late = (reply.done ? reply.recorded : [])?.find(
      ({ shard, generation }) => generationOf(this.reports.get(shard)?.term ?? 0) < generation,
    );
    return late === undefined ? reply : waiting(`${late.name} does not lead shard ${late.shard} yet`);
  }

  protected override replyTo(request: MemberRequest): unknown {
    return request.action === 'survey' ? this.deps.recover(request) : super.replyTo(request);
  }

  protected override dueVoters(decided: Configuration, shard: ShardId): readonly MemberId[] {
    return votersOf({ ...decided, members: membersOfRow(decided, shard) });
  }

  /**
   * Judges the cluster's availability by shard 0 alone. Otherwise any shard without a majority would keep all new
   * processes from joining.
   */
  override isServing(): boolean {
    return super.isServing((shard) => shard === 0);
  }

  /** Whether any of `names` has a copy of the shard, or is assigned one by the placement table. */
  protected override concerns(shard: ShardId, names: readonly string[]): boolean {
    const { members } = this.deps.network;
    if (shard === 0 || members === undefined) return true;
    const copies = [...rowOf(members, shard), ...(this.reports.get(shard)?.copies ?? [])];
    return copies.some((name) => names.includes(name));
  }
}

export class PartialModeReports extends Reports {
  #isCutOff = false;

  protected override ownFields(): Pick<Report, 'voters'> {
    const { run, connected, known } = this.deps;
    const reached = known.committed?.members.filter(({ id }) => id === run.self.id || connected.has(id));
    return { voters: reached?.length };
  }

  /**
   * Also delivers outgoing shard status reports locally. This process may lead shard 0, which needs to know every
   * shard's voters to schedule shard moves (rule H5).
   */
  protected override sent(shards: readonly ShardReport[]): void {
    super.sent(shards);
    if (this.deps.known.committed !== undefined) this.deps.run.shards.reported(shards);
  }

  /** Emits `cutOff` when another process starts or stops reaching more members than this process does. */
  override tick(): void {
    const { voters = Number.POSITIVE_INFINITY } = this.ownFields();
    const isCutOff = [...this.deps.connected.values()].some(({ report }) => (report?.voters ?? 0) > voters);
    if (isCutOff !== this.#isCutOff) this.deps.run.emit({ event: 'cutOff', isCutOff });
    this.#isCutOff = isCutOff;
  }
}

/** The status reports that each process sends to all connected peers: its shards, known members and RESP address. */

import { isDeepStrictEqual } from 'node:util';
import { FrameKind } from '../../net/codec/frame.ts';
import { decodeJson, encodeJson } from '../../net/codec/json-body.ts';
import type { Member } from '../../raft/configuration.ts';
import type { MemberId } from '../../raft/types.ts';
import type { Work } from '../../status/progress.ts';
import type { Backups } from '../backup/backups.ts';
import type { KnownMembers } from '../members/known-members.ts';
import type { Membership } from '../members/membership.ts';
import type { Mesh } from '../members/mesh.ts';
import { refersTo } from '../members/own-cluster.ts';
import type { DriverStatus, ShardReport, WorkerEvent } from '../protocol.ts';
import { REPORTED_FIELDS } from '../protocol.ts';
import type { Listing, Network, Report } from '../transport.ts';
import type { LeaderBalancer } from './leader-balancer.ts';
import type { MemberService } from './member-service.ts';
import { REPORT } from './report-shape.ts';
import type { Roster } from './roster.ts';

/** The components that supply the content of outgoing reports and consume incoming ones. */
export interface ReportsDeps extends Pick<Network, 'send' | 'connected'> {
  readonly run: {
    readonly self: Member;
    readonly membership: Membership;
    readonly processState: { readonly hasJoined: boolean };
    readonly shards: { readonly backups: Backups; reported(shards: readonly ShardReport[]): void };
    emit(event: WorkerEvent): void;
    noteFeeds(reported?: number): number | undefined;
  };
  readonly sockets: { dial(): void };
  readonly listed: { readonly listing: Listing };
  readonly known: KnownMembers;
  readonly mesh: Mesh;
  readonly service: MemberService;
  readonly balancer: LeaderBalancer;
  readonly roster: Roster;
  readonly work: readonly Work[];
  changed(report: 'none'): void;
}

/** Sends the reports of this process, and dispatches the reports that it receives. */
export class Reports {
  protected readonly deps: ReportsDeps;
  /** The serialized state last sent to all peers, for change detection. Undefined forces a complete report. */
  #sentState: string | undefined;
  #sentListing: Listing | undefined;

  constructor(deps: ReportsDeps) {
    this.deps = deps;
  }

  /**
   * Sends this process's report to all connected peers. A process that leads a shard sends on every call, because
   * leader reports expire. Other processes send only after a change, or if a full connection dropped the last report.
   */
  send(statuses: readonly DriverStatus[], isComplete: boolean): void {
    const { run, connected, listed, known, service, balancer, roster } = this.deps;
    if (isComplete) this.#sentState = undefined;
    const led = statuses.filter(({ role }) => role === 'leader').map(shardReportOf);
    const shards = led.map((report) => {
      const isResigning = balancer.isResigning(report.shard);
      return isResigning ? { ...report, isResigning } : report;
    });
    roster.diskWait = statuses[0]?.diskWait;
    const own = {
      diskWait: roster.diskWait,
      feedReadAtMs: run.noteFeeds(),
      processes: roster.processes,
      liveStandbys: roster.liveStandbys || undefined,
      reach: balancer.reach,
      ...(balancer.isClosing && { isClosing: true }),
      links: this.deps.mesh.ownLinks,
      ...this.ownFields(),
      isStopping: service.isStopping,
      backup: run.shards.backups.report,
      listedEmpty: this.#listedEmpty(),
      givenUp: statuses[0]?.givenUp,
      hasJoined: run.processState.hasJoined,
      ...(this.deps.work.length > 0 && { work: this.deps.work }),
    };
    const { listing } = listed;
    if (!isDeepStrictEqual(listing, this.#sentListing)) this.#sentState = undefined;
    this.#sentListing = listing;
    const state = JSON.stringify(own);
    if (shards.length === 0 && state === this.#sentState) return;
    const frame = encodeJson(FrameKind.report, {
      ...own,
      clusterId: run.membership.clusterId,
      historyId: run.membership.bootstrap?.historyId,
      shards,
      resp: roster.resp,
      ...(this.#sentState === undefined && { members: known.newest, listing }),
    } satisfies Report);
    this.#sentState = state;
    for (const peer of connected.keys())
      if (!this.deps.send(peer, 'control', frame)) this.#sentState = undefined;
    this.sent(shards);
  }

  #listedEmpty(): MemberId[] | undefined {
    const { connected, run, known } = this.deps;
    const empty = [...connected.values()].filter(({ id }) => !run.membership.sharesCluster(id));
    if (empty.length === 0) return undefined;
    const targets = known.targets(true);
    return empty.filter((peer) => targets.some((target) => refersTo(target, peer))).map(({ id }) => id);
  }

  /** Hook for subclasses to add fields to outgoing reports. */
  protected ownFields(): Partial<Report> {
    return {};
  }

  /** Called after sending a report, with the shards that this process leads. */
  protected sent(shards: readonly ShardReport[]): void {
    this.deps.service.reports.add(shards);
  }

  /** Handles the report of another process. Throws `PROTOCOL` if it is malformed. */
  received(from: MemberId, body: Buffer): void {
    const { connected, run, known, service, sockets } = this.deps;
    const { membership } = run;
    const report = decodeJson(body, REPORT, 'report');
    const { clusterId, shards, members, listing } = report;
    const hasNewCluster = connected.get(from)?.clusterId !== clusterId;
    membership.onClusterReported(from, report);
    const sender = connected.get(from);
    if (sender === undefined) return;
    const before = sender.report;
    const isNew = (field: keyof Report) => !isDeepStrictEqual(report[field], before?.[field]);
    sender.report = report;
    sender.members = members ?? sender.members;
    sender.listing = listing ?? sender.listing;
    sender.address = listing?.address ?? sender.address;
    run.shards.backups.heard(from, report.backup);
    // A process without a cluster only trusts members reported by a voter or by a working cluster. If a replica is all
    // that remains of a dead cluster, its member list is outdated.
    const { isVoter, isServing } = sender.cluster ?? {};
    const isOwn = !membership.bootstrap && (isVoter || isServing) && membership.isOwnCluster(clusterId);
    // Not every report includes the member list. We may have ignored the sender's list before we recognized its cluster
    // as ours, so fall back on the list from its earlier report.
    const heard = isOwn ? sender.members : members;
    if (heard !== undefined && (isOwn || membership.sharesCluster(from))) {
      known.heard(from, heard);
      sockets.dial();
    }
    if (isNew('links')) sockets.dial();
    if (isNew('resp') || isNew('processes') || isNew('diskWait') || listing || hasNewCluster)
      this.deps.changed('none');
    // A process may have ignored our members until it joined the cluster, so resend them in the next report.
    if (hasNewCluster) this.#sentState = undefined;
    if (!membership.sharesCluster(from)) return;
    if (report.feedReadAtMs !== undefined) run.noteFeeds(report.feedReadAtMs);
    service.reports.add(shards);
    run.shards.reported(shards);
    membership.admit();
  }

  /** Hook for subclasses, called periodically. */
  tick(): void {}
}

/** Returns what the leader of a shard reports. */
export function shardReportOf(status: DriverStatus): ShardReport {
  const fields = Object.fromEntries(REPORTED_FIELDS.map((name) => [name, status[name]]));
  return { ...fields, version: { current: status.version.current } } as ShardReport;
}

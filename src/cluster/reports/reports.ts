/** The reports that each process sends to all connected ones: its shards, the members that it knows, and its ports. */

import { isDeepStrictEqual } from 'node:util';
import { FrameKind } from '../../net/codec/frame.js';
import { decodeJson, encodeJson } from '../../net/codec/json-body.js';
import type { Configuration } from '../../raft/configuration.js';
import type { MemberId } from '../../raft/types.js';
import type { RespPort } from '../../status/status.js';
import type { Backups } from '../backup/backups.js';
import type { KnownMembers } from '../members/known-members.js';
import type { Membership } from '../members/membership.js';
import type { Mesh } from '../members/mesh.js';
import { refersTo } from '../members/own-cluster.js';
import type { BackupReport, HostEvent, HostStatus, ShardReport } from '../protocol.js';
import { REPORTED_FIELDS } from '../protocol.js';
import type { SpreadReport } from '../spread-protocol.js';
import type { ConnectedPeer, Listing, Network, ReportedLink } from '../transport.js';
import type { MemberService } from './member-service.js';
import type { Placement } from './placement.js';
import { REPORT } from './report-shape.js';
import type { Roster } from './roster.js';

/** What a process reports about itself to all connected ones. */
export interface Report extends SpreadReport {
  /** The cluster that it belongs to now. It may have joined or founded one after the handshake. */
  readonly clusterId: string;
  readonly historyId?: string | undefined;
  /** See `ConnectedPeer.hasJoined`. */
  readonly hasJoined?: boolean;
  /** How many other members it reaches. A process that is closing reports 0. */
  readonly reach: number;
  /** Its connections to the processes that may vote (rules C17 and C18). */
  readonly links?: readonly ReportedLink[];
  /** The shards that it leads. */
  readonly shards: readonly ShardReport[];
  /** Its port for Redis clients. */
  readonly resp: RespPort | undefined;
  /** See {@link MemberService.isStopping}. */
  readonly isStopping?: boolean;
  /** The newest members that it knows. Only in the first report of a connection, and after a change. */
  readonly members?: Configuration | undefined;
  /** Its address and its list of peers. It is sent together with `members`. */
  readonly listing?: Listing | undefined;
  /** The connected processes without a cluster that its option `peers` or its members contain (rule I5). */
  readonly listedEmpty?: readonly MemberId[] | undefined;
  /** On the leader of shard 0: the names of the members that it has given up (rule C8). */
  readonly givenUp?: readonly string[] | undefined;
  /** Missing if it lacks the option `backup`. */
  readonly backup?: BackupReport | undefined;
  /** See {@link Roster.processes}. */
  readonly processes?: ConnectedPeer['processes'];
  /** See {@link Reports.feedReadAtMs}. */
  readonly feedReadAtMs?: number | undefined;
}

/** What {@link Reports} needs of the shards and the application. */
export interface ReportsOwner {
  /** Returns the state of all shards. */
  status(): readonly HostStatus[];
  /** C13: whether `open()` has finished waiting for the cluster. */
  hasJoined(): boolean;
  /** Another peer has reported the shards that it leads. */
  reported(shards: readonly ShardReport[]): void;
  backups(): Pick<Backups, 'rollCall' | 'report' | 'heard'>;
  emit(event: HostEvent): void;
  /** Merges a `reported` time with what this process knows, and returns {@link Reports.feedReadAtMs}. */
  noteFeeds(reported?: number): number | undefined;
}

/** The parts of a process that a report is made from, and that learn from the reports of others. */
export interface ReportsDeps {
  readonly self: MemberId;
  readonly network: Pick<Network, 'send' | 'listing'>;
  readonly connected: Map<MemberId, ConnectedPeer>;
  readonly owner: ReportsOwner;
  readonly membership: Membership;
  readonly known: KnownMembers;
  readonly mesh: Mesh;
  readonly service: MemberService;
  readonly placement: Placement;
  readonly roster: Roster;
  /** Connects to the members that `known` has now. */
  readonly dialMembers: () => void;
}

/** Sends the reports of this process, and passes on the content of those that it receives. */
export class Reports {
  protected readonly deps: ReportsDeps;
  /** What all connected processes have received. Undefined if the next report must be complete. */
  #sentState: string | undefined;
  /** Rule S6: when a process of the cluster last had a change feed, if that is recent. Each process passes this on. */
  feedReadAtMs: number | undefined;

  constructor(deps: ReportsDeps) {
    this.deps = deps;
  }

  /** Sends a report that also has the members and the listing. */
  sendComplete(): void {
    this.#sentState = undefined;
    this.send();
  }

  /**
   * Sends this process's report to all connected ones. A leader sends it regularly, because receivers discard
   * an old one. Any other process sends it only after a change, or if a connection was too full for the last
   * one.
   */
  send(statuses = this.deps.owner.status()): void {
    const { self, network, connected, owner, membership, known, service, placement, roster } = this.deps;
    const shards = statuses.filter(({ role }) => role === 'leader').map(shardReportOf);
    this.feedReadAtMs = owner.noteFeeds();
    const own = {
      feedReadAtMs: this.feedReadAtMs,
      processes: roster.processes,
      reach: placement.reach,
      links: this.deps.mesh.ownLinks,
      ...this.ownFields(),
      isStopping: service.isStopping,
      backup: owner.backups().report,
      listedEmpty: this.#listedEmpty(),
      givenUp: statuses[0]?.givenUp,
      hasJoined: owner.hasJoined(),
    };
    const state = JSON.stringify(own);
    if (shards.length === 0 && state === this.#sentState) return;
    const frame = encodeJson(FrameKind.report, {
      ...own,
      clusterId: membership.clusterId,
      historyId: membership.founding?.historyId,
      shards,
      resp: roster.respPorts.of(self),
      ...(this.#sentState === undefined && { members: known.newest, listing: network.listing }),
    } satisfies Report);
    this.#sentState = state;
    for (const peer of connected.keys())
      if (!network.send(peer, 'control', frame)) this.#sentState = undefined;
    this.sent(shards);
  }

  #listedEmpty(): MemberId[] | undefined {
    const { connected, membership, known } = this.deps;
    const empty = [...connected.values()].filter(({ id }) => !membership.sharesCluster(id));
    if (empty.length === 0) return undefined;
    const targets = known.targets(true);
    return empty.filter((peer) => targets.some((target) => refersTo(target, peer))).map(({ id }) => id);
  }

  /** Returns further fields for the report of this process. */
  protected ownFields(): Partial<Report> {
    return {};
  }

  /** This process has reported the shards that it leads. */
  protected sent(shards: readonly ShardReport[]): void {
    this.deps.service.reports.add(shards);
  }

  /** Handles the report of another process. Throws `PROTOCOL` if it is malformed. */
  received(from: MemberId, body: Buffer): void {
    const { connected, owner, membership, known, service, placement, roster } = this.deps;
    const report = decodeJson(body, REPORT, 'report');
    const { clusterId, reach, shards, resp, isStopping, members, listing, backup, processes } = report;
    const before = membership.helloOf(from)?.clusterId;
    membership.stated(from, report);
    const sender = connected.get(from);
    if (sender === undefined) return;
    const hasNewProcesses = !isDeepStrictEqual(processes, sender.processes);
    const hasNewLinks = !isDeepStrictEqual(report.links, sender.links);
    connected.set(from, {
      ...sender,
      links: report.links,
      isClosing: reach === 0,
      processes,
      ...(listing && { address: listing.address, listing }),
      members: members ?? sender.members,
      givenUp: report.givenUp,
      hasJoined: report.hasJoined === true,
      listsUs: report.listedEmpty?.includes(this.deps.self) === true,
    });
    owner.backups().heard(from, backup);
    const hasNewPort = roster.respPorts.set(sender, resp);
    placement.reported(from, reach);
    this.heard(from, report);
    if (isStopping === true) service.stopping.add(from);
    // A process without a cluster uses the members of a voter or of a working cluster. If only a replica is
    // left of a cluster that has ended, its members are outdated, and are ignored.
    const { isVoter, isServing } = membership.helloOf(from)?.cluster ?? {};
    const isOwn = !membership.founding && (isVoter || isServing) && membership.isOwnCluster(clusterId);
    // The evidence for a cluster can come later than its members, so an empty process also uses those of earlier reports.
    const heard = isOwn ? (members ?? sender.members) : members;
    if (heard !== undefined && (isOwn || membership.sharesCluster(from))) {
      known.heard(from, heard);
      this.deps.dialMembers();
    }
    if (hasNewLinks) this.deps.dialMembers();
    if (hasNewPort || hasNewProcesses || listing !== undefined || before !== clusterId) roster.announce();
    // A process can ignore the members in a report until it belongs to the cluster, so the next report repeats them.
    if (before !== clusterId) this.#sentState = undefined;
    if (!membership.sharesCluster(from)) return;
    if (report.feedReadAtMs !== undefined) this.feedReadAtMs = owner.noteFeeds(report.feedReadAtMs);
    service.reports.add(shards);
    owner.reported(shards);
    membership.admit();
  }

  /** Called with each report of a connected process. */
  protected heard(_from: MemberId, _report: Report): void {}
  /** A process is no longer connected. */
  down(_id: MemberId): void {}
  /** Called regularly. */
  tick(): void {}
}

/** Returns what the leader of a shard reports. */
export function shardReportOf(status: HostStatus): ShardReport {
  const fields = Object.fromEntries(REPORTED_FIELDS.map((name) => [name, status[name]]));
  return { ...fields, version: { current: status.version.current } } as ShardReport;
}

/** The status reports that each process sends to all connected peers: its shards, known members and RESP address. */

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
import type { PartialModeReport } from '../partial-protocol.js';
import type { BackupReport, DriverStatus, ShardReport, WorkerEvent } from '../protocol.js';
import { REPORTED_FIELDS } from '../protocol.js';
import type { ConnectedPeer, Listing, Network, ReportedLink } from '../transport.js';
import type { MemberService } from './member-service.js';
import type { Placement } from './placement.js';
import { REPORT } from './report-shape.js';
import type { Roster } from './roster.js';

/** What a process reports about itself to all connected ones. */
export interface Report extends PartialModeReport {
  /** The sender's current cluster. It may have joined or bootstrapped one since the handshake. */
  readonly clusterId: string;
  readonly historyId?: string | undefined;
  /** See `ConnectedPeer.hasJoined`. */
  readonly hasJoined?: boolean;
  /** How many other members the sender is connected to. A closing process reports 0. */
  readonly reach: number;
  /** See `ConnectedPeer.isClosing`. `reach` cannot tell, because a sole member always reports 0. */
  readonly isClosing?: boolean;
  readonly diskWait?: ConnectedPeer['diskWait'];
  /** The sender's connections to non-replica processes (rules C17 and C18). */
  readonly links?: readonly ReportedLink[];
  /** The shards that the sender leads. */
  readonly shards: readonly ShardReport[];
  /** The address of the sender's RESP server. */
  readonly resp: RespPort | undefined;
  /** See {@link MemberService.isStopping}. */
  readonly isStopping?: boolean;
  /** The newest members known to the sender. Only in the first report of a connection, and after a change. */
  readonly members?: Configuration | undefined;
  /** The sender's address and peer list. Sent together with `members`. */
  readonly listing?: Listing | undefined;
  /** I5: connected processes outside the sender's cluster that appear in its `peers` option or among its members. */
  readonly listedEmpty?: readonly MemberId[] | undefined;
  /** C8: from the leader of shard 0, the members that have been disconnected for long enough to be replaced. */
  readonly givenUp?: readonly string[] | undefined;
  /** Undefined if the sender does not have the `backup` option. */
  readonly backup?: BackupReport | undefined;
  /** See {@link Roster.processes}. */
  readonly processes?: ConnectedPeer['processes'];
  /** See {@link Reports.feedReadAtMs}. */
  readonly feedReadAtMs?: number | undefined;
}

/** What {@link Reports} needs of the shards and the application. */
export interface ReportsOwner {
  /** Returns the state of all shards. */
  status(): readonly DriverStatus[];
  /** C13: whether `open()` has finished waiting for the cluster. */
  hasJoined(): boolean;
  /** Called when another peer reports the shards that it leads. */
  reported(shards: readonly ShardReport[]): void;
  backups(): Pick<Backups, 'rollCall' | 'report' | 'heard'>;
  emit(event: WorkerEvent): void;
  /** Returns when any process last had a subscriber to key changes, after merging in the time `reported` by a peer. */
  noteFeeds(reported?: number): number | undefined;
}

/** The components that supply the content of outgoing reports and consume incoming ones. */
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
  /** Dials the currently known members. */
  readonly dialMembers: () => void;
}

/** Sends the reports of this process, and dispatches the reports that it receives. */
export class Reports {
  protected readonly deps: ReportsDeps;
  /** The serialized state last sent to all peers, for change detection. Undefined forces a complete report. */
  #sentState: string | undefined;
  /**
   * S6: the last wall-clock time at which any process had a subscriber to key changes, or undefined if none had one
   * recently. Every process gossips this value.
   */
  feedReadAtMs: number | undefined;

  constructor(deps: ReportsDeps) {
    this.deps = deps;
  }

  /** Sends a complete report, which includes `members` and `listing`. */
  sendComplete(): void {
    this.#sentState = undefined;
    this.send();
  }

  /**
   * Sends this process's report to all connected peers. A process that leads a shard sends on every call, because
   * leader reports expire. Other processes send only after a change, or if a full connection dropped the last report.
   */
  send(statuses = this.deps.owner.status()): void {
    const { self, network, connected, owner, membership, known, service, placement, roster } = this.deps;
    const led = statuses.filter(({ role }) => role === 'leader').map(shardReportOf);
    const shards = led.map((report) => {
      const isResigning = placement.isResigning(report.shard);
      return isResigning ? { ...report, isResigning } : report;
    });
    this.feedReadAtMs = owner.noteFeeds();
    roster.setDiskWait(statuses[0]?.diskWait);
    const own = {
      diskWait: statuses[0]?.diskWait,
      feedReadAtMs: this.feedReadAtMs,
      processes: roster.processes,
      reach: placement.reach,
      ...(placement.isLeaving && { isClosing: true }),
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
      historyId: membership.bootstrap?.historyId,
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
    const { connected, owner, membership, known, service, placement, roster } = this.deps;
    const report = decodeJson(body, REPORT, 'report');
    const { clusterId, reach, shards, resp, isStopping, members, listing, backup, processes } = report;
    const before = membership.helloOf(from)?.clusterId;
    membership.stated(from, report);
    const sender = connected.get(from);
    if (sender === undefined) return;
    const hasNewTraits =
      !isDeepStrictEqual(processes, sender.processes) || report.diskWait !== sender.diskWait;
    const hasNewLinks = !isDeepStrictEqual(report.links, sender.links);
    connected.set(from, {
      ...sender,
      links: report.links,
      isClosing: report.isClosing,
      diskWait: report.diskWait,
      processes,
      ...(listing && { address: listing.address, listing }),
      members: members ?? sender.members,
      givenUp: report.givenUp,
      hasJoined: report.hasJoined === true,
      listsUs: report.listedEmpty?.includes(this.deps.self) === true,
    });
    owner.backups().heard(from, backup);
    const hasNewPort = roster.respPorts.set(sender, resp);
    // Like a closing member, a member that is waiting for its disk must not be handed any shards.
    placement.reported(from, report.diskWait ? 0 : reach);
    this.heard(from, report);
    if (isStopping === true) service.stopping.add(from);
    // A process without a cluster only trusts members reported by a voter or by a working cluster. If a replica is all
    // that remains of a dead cluster, its member list is outdated.
    const { isVoter, isServing } = membership.helloOf(from)?.cluster ?? {};
    const isOwn = !membership.bootstrap && (isVoter || isServing) && membership.isOwnCluster(clusterId);
    // Not every report includes the member list. We may have ignored the sender's list before we recognized its cluster
    // as ours, so fall back on the list from its earlier report.
    const heard = isOwn ? (members ?? sender.members) : members;
    if (heard !== undefined && (isOwn || membership.sharesCluster(from))) {
      known.heard(from, heard);
      this.deps.dialMembers();
    }
    if (hasNewLinks) this.deps.dialMembers();
    if (hasNewPort || hasNewTraits || listing !== undefined || before !== clusterId) roster.announce();
    // A process may have ignored our members until it joined the cluster, so resend them in the next report.
    if (before !== clusterId) this.#sentState = undefined;
    if (!membership.sharesCluster(from)) return;
    if (report.feedReadAtMs !== undefined) this.feedReadAtMs = owner.noteFeeds(report.feedReadAtMs);
    service.reports.add(shards);
    owner.reported(shards);
    membership.admit();
  }

  /** Called with each report of a connected process. */
  protected heard(_from: MemberId, _report: Report): void {}
  /** Hook for subclasses, called when a process disconnects. */
  down(_id: MemberId): void {}
  /** Hook for subclasses, called periodically. */
  tick(): void {}
}

/** Returns what the leader of a shard reports. */
export function shardReportOf(status: DriverStatus): ShardReport {
  const fields = Object.fromEntries(REPORTED_FIELDS.map((name) => [name, status[name]]));
  return { ...fields, version: { current: status.version.current } } as ShardReport;
}

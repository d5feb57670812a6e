/** Tracks the backup state that the other processes report. */

import { votersOf } from '../../raft/configuration.js';
import type { MemberId } from '../../raft/types.js';
import type { Target } from '../archive/archive.js';
import type { BackupReport } from '../protocol.js';
import type { Network } from '../transport.js';

type PeersNetwork = Pick<Network, 'connected' | 'members' | 'founding'>;

/** Cluster ids by run id. */
export type KnownRuns = ReadonlyMap<string, string>;

/** How many run ids are remembered. A status names only the run that stored it, so only recent runs matter. */
const RUNS_MAX = 64;

/** The reports of the other processes. */
export class BackupPeers {
  /** The id of this process, once it belongs to a cluster. */
  self: MemberId = 0;
  /** The run that has stored the newest status, if this process knows that it belongs to its cluster. */
  writer: string | undefined;
  /** The cluster id of each known run, ordered from least to most recently heard. */
  readonly #runs: Map<string, string>;
  readonly #network: PeersNetwork;
  /** The latest report of each peer. The value is undefined for a peer without the `backup` option. */
  readonly #reports = new Map<MemberId, BackupReport | undefined>();

  constructor(network: PeersNetwork, known: KnownRuns = new Map()) {
    this.#network = network;
    this.#runs = new Map(known);
  }

  /** B4: the runs known to belong to this process's current cluster: peers it has heard, and writers they reported. */
  get runs(): string[] {
    return [...this.#runs].flatMap(([run, clusterId]) =>
      clusterId === this.#network.founding?.clusterId ? run : [],
    );
  }

  /** All known runs, to be passed on to this process's next run after a standby takeover. */
  get known(): KnownRuns {
    return this.#runs;
  }

  /** Records a peer's report. Drops the reports of disconnected peers, except for voters that were closing. */
  heard(from: MemberId, report: BackupReport | undefined): void {
    this.#reports.set(from, report);
    if (report?.clusterId !== undefined)
      for (const run of [report.runId, report.writer])
        if (run !== undefined) this.#remember(run, report.clusterId);
    for (const [id, known] of this.#reports)
      if (!this.#network.connected.has(id) && !(known?.closing && this.otherVoters?.includes(id)))
        this.#reports.delete(id);
  }

  #remember(run: string, clusterId: string): void {
    this.#runs.delete(run);
    this.#runs.set(run, clusterId);
    for (const oldest of this.#runs.keys()) if (this.#runs.size > RUNS_MAX) this.#runs.delete(oldest);
  }

  /** Undefined until the members are known. */
  get otherVoters(): MemberId[] | undefined {
    const { members } = this.#network;
    return members && votersOf(members).filter((id) => id !== this.self);
  }

  /** Whether all other voters are closing or have closed, so that none outlives this process. */
  get areAllClosing(): boolean {
    return this.otherVoters?.every((id) => this.isClosing(id)) ?? false;
  }

  /** Whether a standby with the `backup` option is waiting for a directory lock, and will replace its member. */
  get hasStandby(): boolean {
    return [...this.#network.connected].some(
      ([id, { waiting }]) => waiting && this.#reports.get(id) !== undefined && !this.isClosing(id),
    );
  }

  isClosing(id: MemberId): boolean {
    return this.#reports.get(id)?.closing !== undefined;
  }

  /** Whether another voter is connected and in one of these steps of its `close()`. */
  isAnyAt(...steps: BackupReport['closing'][]): boolean {
    const isAt = (id: MemberId) =>
      this.#network.connected.has(id) && steps.includes(this.#reports.get(id)?.closing);
    return this.otherVoters?.some(isAt) ?? false;
  }

  /** Returns the report of a connected process that passes `test`, with its name. */
  find(test: (report: BackupReport) => boolean): (BackupReport & { readonly name: string }) | undefined {
    for (const [id, report] of this.#reports) {
      const peer = this.#network.connected.get(id);
      if (peer !== undefined && report !== undefined && test(report)) return { ...report, name: peer.name };
    }
    return undefined;
  }

  /** B1: returns a connected peer that has read a status of `target` with a higher number than `number`. */
  aheadOf(target: Target | undefined, number: number | undefined): ReturnType<BackupPeers['find']> {
    if (target === undefined || number === undefined) return undefined;
    return this.find(
      ({ archiveId, timeline, statusNumber = 0 }) =>
        archiveId === target.archiveId && timeline === target.timeline && statusNumber > number,
    );
  }

  /**
   * B1: checks that the peers in `ids` use the archive `archiveId`. Returns true if all do, a description of the
   * mismatch if one does not, and otherwise false while some peer has not reported an archive yet.
   */
  agreement(ids: readonly MemberId[], archiveId: string): boolean | string {
    let isKnown = true;
    for (const id of ids) {
      const name = this.#network.connected.get(id)?.name;
      const report = this.#reports.get(id);
      if (name === undefined || !this.#reports.has(id)) isKnown = false;
      else if (report === undefined) return `peer ${name} has no backup option`;
      else if (report.archiveId === undefined) isKnown = false;
      else if (report.archiveId !== archiveId) return `peer ${name} finds another archive at its backup.to`;
    }
    return isKnown;
  }
}

/** The remedy for a mismatch that {@link BackupPeers.agreement} reports. */
export const SAME_ARCHIVE =
  'Give all peers the same bucket, or a directory that they all share. A local directory on each host would get only part of the data';

/** Tracks the backup state that the other processes report. */

import { votersOf } from '../../raft/configuration.ts';
import type { MemberId } from '../../raft/types.ts';
import type { Target } from '../archive/archive.ts';
import type { BackupReport } from '../protocol.ts';
import type { Network } from '../transport.ts';

type PeersNetwork = Pick<Network, 'connected' | 'members' | 'bootstrap'>;

/** Maps each known `runId` (a random id per process start) to that process's cluster id. */
export type KnownRuns = ReadonlyMap<string, string>;

/**
 * How many process ids (`runId`) are remembered. They serve to tell whether a member of this cluster made the latest
 * renewal of the archive's write lease, so only recent ones matter.
 */
const RUNS_MAX = 64;

/** The reports of the other processes. */
export class BackupPeers {
  /** The id of this process, once it belongs to a cluster. */
  self: MemberId = 0;
  /** The `runId` of the process that stored the archive's newest manifest, if it is known to be in this cluster. */
  writer: string | undefined;
  /** The cluster id of each known process, keyed by `runId` and ordered from least to most recently heard. */
  readonly #runs: Map<string, string>;
  readonly #network: PeersNetwork;
  /** The peers whose latest report said that they are closing. A voter stays in here after it disconnects. */
  readonly #closing = new Set<MemberId>();

  constructor(network: PeersNetwork, known: KnownRuns = new Map()) {
    this.#network = network;
    this.#runs = new Map(known);
  }

  /**
   * The `runId` (a random id per process start) of every process known to be in this cluster: the peers heard from, and
   * the holders of the archive's write lease that they vouched for. A manifest from any other process may come from a
   * copy of this store (rule B4).
   */
  get runs(): string[] {
    return [...this.#runs].flatMap(([run, clusterId]) =>
      clusterId === this.#network.bootstrap?.clusterId ? run : [],
    );
  }

  /** All known processes. Carried over when this process acquires a shared directory's lock and reopens its shards. */
  get known(): KnownRuns {
    return this.#runs;
  }

  /** Records the parts of a peer's report that must outlast its connection. */
  heard(from: MemberId, report: BackupReport | undefined): void {
    if (report?.closing === undefined) this.#closing.delete(from);
    else this.#closing.add(from);
    if (report?.clusterId !== undefined)
      for (const run of [report.runId, report.writer])
        if (run !== undefined) this.#remember(run, report.clusterId);
    for (const id of this.#closing)
      if (!this.#network.connected.has(id) && !this.otherVoters?.includes(id)) this.#closing.delete(id);
  }

  #remember(run: string, clusterId: string): void {
    this.#runs.delete(run);
    this.#runs.set(run, clusterId);
    for (const oldest of this.#runs.keys()) if (this.#runs.size > RUNS_MAX) this.#runs.delete(oldest);
  }

  /** The ids of all voters except this process. Undefined until the membership is known. */
  get otherVoters(): MemberId[] | undefined {
    const { members } = this.#network;
    return members && votersOf(members).filter((id) => id !== this.self);
  }

  /** Whether all other voters are closing or have closed, so that none outlives this process. */
  get areAllClosing(): boolean {
    return this.otherVoters?.every((id) => this.isClosing(id)) ?? false;
  }

  /**
   * Whether a peer is waiting for a data directory's lock, and so will replace the member that has the lock when it
   * exits. One without the `backup` option counts too, because its writes are uploaded later.
   */
  get hasStandby(): boolean {
    return [...this.#network.connected.values()].some(
      ({ id, waiting, report }) => waiting && !report?.isClosing && !this.isClosing(id),
    );
  }

  isClosing(id: MemberId): boolean {
    return this.#closing.has(id);
  }

  /** Whether another voter is connected and in one of these steps of its `close()`. */
  isAnyAt(...steps: BackupReport['closing'][]): boolean {
    const voters = this.otherVoters?.flatMap((id) => this.#network.connected.get(id) ?? []) ?? [];
    return voters.some(({ report }) => steps.includes(report?.backup?.closing));
  }

  /** Returns the report of a connected process that passes `test`, with its name. */
  find(test: (report: BackupReport) => boolean): (BackupReport & { readonly name: string }) | undefined {
    for (const { name, report } of this.#network.connected.values())
      if (report?.backup !== undefined && test(report.backup)) return { ...report.backup, name };
    return undefined;
  }

  /** B1: returns a connected peer that has read a manifest of `target` with a higher number than `number`. */
  aheadOf(target: Target | undefined, number: number | undefined): ReturnType<BackupPeers['find']> {
    if (target === undefined || number === undefined) return undefined;
    return this.find(
      ({ archiveId, timeline, manifestNumber = 0 }) =>
        archiveId === target.archiveId && timeline === target.timeline && manifestNumber > number,
    );
  }

  /**
   * B1: checks that the peers in `ids` use the archive `archiveId`. Returns true if all do, a description of the
   * mismatch if one does not, and otherwise false while some peer has not reported an archive yet.
   */
  agreement(ids: readonly MemberId[], archiveId: string): boolean | string {
    let isKnown = true;
    for (const id of ids) {
      const { name, report } = this.#network.connected.get(id) ?? {};
      if (report === undefined) isKnown = false;
      else if (report.backup === undefined) return `peer ${name} has no backup option`;
      else if (report.backup.archiveId === undefined) isKnown = false;
      else if (report.backup.archiveId !== archiveId)
        return `peer ${name} finds another archive at its backup.archive`;
    }
    return isKnown;
  }
}

/** The remedy for a mismatch that {@link BackupPeers.agreement} reports. */
export const SAME_ARCHIVE =
  'Give all peers the same bucket, or a directory that they all share. A local directory on each host would get only part of the data';

/** Finds out whether the cluster owns its archive, and begins its timeline (rule B4). */
import type { ArchiveCalls, Look, Target } from '../../archive/archive.js';
import { STATUS_INTERVALS, type Timeline } from '../../archive/layout.js';
import { archiveArguments, type CheckedBackupOptions } from '../../archive/options.js';
import type { FoundingRecord } from '../../log/identity.js';
import { versionOf } from '../../raft/configuration.js';
import type { Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { Failure } from '../protocol.js';
import type { Network } from '../transport.js';
import { type BackupPeers, SAME_ARCHIVE } from './peers.js';
import { Task } from './task.js';

/** Dependencies of an {@link Ownership}. */
export interface OwnershipDeps {
  readonly archive: ArchiveCalls;
  readonly options: CheckedBackupOptions;
  /** The name of this process. */
  readonly name: string;
  readonly clock: Pick<Clock, 'now'>;
  readonly network: Pick<Network, 'founding' | 'members'>;
  readonly peers: BackupPeers;
  /** Whether each shard has had a leader. Until then the restore can fail, and must have changed nothing in the archive. */
  readonly isRestored: () => boolean;
  /** A cluster with data has begun in an empty archive. A mistyped prefix or an unmounted volume looks like that. */
  readonly onEmpty: () => void;
  readonly onChange: () => void;
}

/** A timeline that the cluster may begin now. */
interface Claim {
  readonly start: Timeline['start'];
  readonly afterStatus?: number;
}

/** The id of the archive and its present owner, as this process has read them last. */
export class Ownership {
  readonly #deps: OwnershipDeps;
  readonly #task: Task;
  #look: Look | undefined;
  #lookedAtMs: Milliseconds = Number.NEGATIVE_INFINITY;
  /** The value of `#situation` after the last look. */
  #lookedIn = '';
  #refusal: Failure | undefined;
  #owned: { readonly target: Target; readonly clusterId: string } | undefined;

  constructor(deps: OwnershipDeps) {
    this.#deps = deps;
    this.#task = new Task(deps.clock, deps.options.intervalMs, deps.onChange);
  }

  get archiveId(): string | undefined {
    return this.#look?.archiveId;
  }

  /** The timeline of this cluster. It remains the same object as long as it is the present one. */
  get target(): Target | undefined {
    return this.#owned?.clusterId === this.#deps.network.founding?.clusterId
      ? this.#owned?.target
      : undefined;
  }

  /** Why the archive cannot be read. */
  get failure(): Failure | undefined {
    return this.#task.failure;
  }

  /** Why the cluster uploads nothing, or cannot check that it may. */
  get problem(): Failure | undefined {
    return this.#task.problem ?? this.#refusal;
  }

  /** A change of these facts is a reason to look at once. */
  get #situation(): string {
    const { network, isRestored } = this.#deps;
    return [network.founding?.clusterId, isRestored(), this.#claim() !== undefined].join();
  }

  /** Reads the archive again if that is due, and begins a timeline as soon as the cluster may. */
  tick(): void {
    const { clock, options, peers } = this.#deps;
    const { archiveId, newest } = this.#look ?? {};
    const isOutdated = peers.find(
      (report) => report.archiveId === archiveId && (report.timeline ?? 0) > (newest?.number ?? 0),
    );
    const periodMs = (this.target === undefined ? 1 : STATUS_INTERVALS) * options.intervalMs;
    const isDue = clock.now() - this.#lookedAtMs >= (isOutdated ? Math.min(periodMs, 500) : periodMs);
    if (isDue || this.#situation !== this.#lookedIn) this.#task.start(() => this.#refresh());
  }

  async #refresh(): Promise<void> {
    const look = await this.#read();
    const claim = this.#claim();
    const { founding } = this.#deps.network;
    if (claim !== undefined && founding !== undefined) await this.#begin(look, claim, founding);
    const message = this.target === undefined ? this.#whyNotOwner() : undefined;
    this.#refusal = message === undefined ? undefined : { code: 'ARCHIVE', message };
    this.#lookedIn = this.#situation;
  }

  async #begin(look: Look, claim: Claim, founding: FoundingRecord): Promise<void> {
    const { archive, network, options, name } = this.#deps;
    const { members } = network;
    const { clusterId, shards, limits, hashSecret, logId } = founding;
    const timeline: Timeline = {
      number: (look.newest?.number ?? 0) + 1,
      owner: { clusterId, name, intervalMs: options.intervalMs },
      start: claim.start,
      version: members === undefined ? founding.version : versionOf(members),
      shards,
      limits,
      hashSecret,
      logId,
    };
    await archive.begin(look.archiveId, timeline, claim.afterStatus);
    await this.#read();
    if (look.newest === undefined && claim.start === 'snapshots') this.#deps.onEmpty();
  }

  async #read(): Promise<Look> {
    const { archive, network, clock } = this.#deps;
    const { founding } = network;
    const look = await archive.look(
      founding && { clusterId: founding.clusterId, ancestors: founding.ancestors ?? [] },
    );
    this.#look = look;
    this.#lookedAtMs = clock.now();
    const { archiveId, newest } = look;
    const isSame =
      this.#owned?.target.archiveId === archiveId && this.#owned.target.timeline === newest?.number;
    const clusterId = newest?.owner?.clusterId;
    if (!isSame)
      this.#owned =
        newest && clusterId ? { clusterId, target: { archiveId, timeline: newest.number } } : undefined;
    return look;
  }

  /** Returns undefined if the cluster may not begin the next timeline, or need not. */
  #claim(): Claim | undefined {
    const { founding } = this.#deps.network;
    if (this.#look === undefined || founding === undefined || !this.#deps.isRestored()) return undefined;
    return this.claimOf(this.#look, founding);
  }

  /** The rule for beginning a timeline. It is a method, so that the simulator can break it. */
  claimOf(
    { archiveId, newest, isGranted, isInherited }: Look,
    { origin }: FoundingRecord,
  ): Claim | undefined {
    if (isGranted || isInherited) return { start: 'snapshots' };
    if (origin?.archiveId === archiveId && origin.claim?.timeline === (newest?.number ?? 0) + 1)
      return { start: origin.restored ?? 'empty', afterStatus: origin.claim.afterStatus };
    return newest === undefined && this.#agreement(archiveId) === true ? { start: 'snapshots' } : undefined;
  }

  #agreement(archiveId: string): boolean | string {
    const { peers } = this.#deps;
    const voters = peers.otherVoters;
    return voters !== undefined && peers.agreement(voters, archiveId);
  }

  /** A process cannot tell a deployment that changes the option from a lasting difference, so the message has to fit both. */
  #whyNotBegun(archiveId: string): string | undefined {
    const { options, peers } = this.#deps;
    const agreement = this.#agreement(archiveId);
    if (typeof agreement !== 'string') return undefined;
    const owner = peers.find(({ timeline }) => timeline !== undefined);
    const meanwhile =
      owner === undefined ? '' : ` Until then, peer ${owner.name} keeps uploading to its archive.`;
    const text = `the uploads to ${options.to} begin when all members use that archive, but ${agreement}.${meanwhile}`;
    return `${text} This is expected during a deployment that changes backup.to, and ends with it. If none is under way: ${SAME_ARCHIVE}`;
  }

  /** Returns undefined while the cluster can still expect to get a timeline. */
  #whyNotOwner(): string | undefined {
    const { options, network, isRestored } = this.#deps;
    const clusterId = network.founding?.clusterId;
    if (this.#look === undefined || clusterId === undefined || !isRestored()) return undefined;
    const { archiveId, newest } = this.#look;
    if (newest === undefined) return this.#whyNotBegun(archiveId);
    const text = `nothing is uploaded to ${options.to}`;
    if (newest.owner !== undefined && network.founding?.ancestors?.includes(newest.owner.clusterId))
      return `${text} until the cluster from before the recovery has uploaded nothing for six upload intervals`;
    const takeOver = `run \`holdfast backups take-over ${archiveArguments(options)} --cluster ${clusterId}\``;
    return newest.owner === undefined
      ? `${text}, because it was rewound. To get that state, stop all peers and start them with empty directories. To keep the present data, ${takeOver}`
      : `${text}, because it belongs to another cluster, that of peer ${newest.owner.name}. If that cluster is not needed, stop it and ${takeOver}`;
  }
}

/** Reads who owns the archive, and acts on the verdict of rule B4. */
import type { ArchiveCalls, Target } from '../../archive/archive.js';
import { names, STATUS_INTERVALS, type Timeline, type Writer } from '../../archive/layout.js';
import { unlessDamaged } from '../../archive/objects.js';
import {
  type Claimant,
  grantIdOf,
  judge,
  type Look,
  SILENT_INTERVALS,
  type Verdict,
  writerOf,
} from '../../archive/one-writer.js';
import type { CheckedBackupOptions } from '../../archive/options.js';
import { codeOf } from '../../base/kinds.js';
import type { FoundingRecord } from '../../log/identity.js';
import { versionOf } from '../../raft/configuration.js';
import type { Milliseconds, Term } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { Failure } from '../protocol.js';
import type { Network } from '../transport.js';
import { whyNotBegun, whyNotShared, whyNotWriter } from './ownership-messages.js';
import type { BackupPeers } from './peers.js';
import { Task } from './task.js';
import { WriterWatch } from './writer-watch.js';

/** A process that is not the writer reads the archive again after this time, and doubles it up to one interval. */
const FIRST_PAUSE_MS = 500;
/** With a short interval and a slow archive, each read would otherwise be outdated when it ends. */
const DOUBT_MS_MIN = 30_000;

/** What an {@link Ownership} needs to know about the shards of its process. */
export interface OwnShards {
  /** Whether all shards are loaded. Until then the restore can fail, and must have changed nothing in the archive. */
  readonly areLoaded: boolean;
  /** Whether each shard has had a leader. */
  readonly haveBeenLed: boolean;
  /** The highest term of any shard. */
  readonly term: Term;
  descendsFrom: Claimant['descendsFrom'];
  /** Stores the status that follows the one with the number `after`, whoever has written that one. */
  resume(target: Target, after: number): Promise<unknown>;
}

/** Dependencies of an {@link Ownership}. */
export interface OwnershipDeps {
  readonly archive: ArchiveCalls;
  readonly options: CheckedBackupOptions;
  /** This process. */
  readonly writer: Writer;
  readonly clock: Pick<Clock, 'now'>;
  readonly network: Pick<Network, 'founding' | 'members'>;
  readonly peers: BackupPeers;
  /** Returns undefined with `backup.readOnly`. */
  readonly shards: () => OwnShards | undefined;
  /** A cluster with data has begun in an empty archive. A mistyped prefix or an unmounted volume looks like that. */
  readonly onEmpty: () => void;
  readonly onChange: () => void;
}

/** The owner of the archive as this process has read it last, and what follows from that. */
export class Ownership {
  readonly watch: WriterWatch;
  readonly #deps: OwnershipDeps;
  readonly #task: Task;
  #look: Look | undefined;
  /** The cluster for which `#look` was read. It has checked the grants of only that one. */
  #lookedFor: string | undefined;
  #lookedAtMs: Milliseconds = Number.NEGATIVE_INFINITY;
  #pauseMs: Milliseconds = FIRST_PAUSE_MS;
  /** When this process last tried to become the writer. */
  #triedAtMs: Milliseconds = Number.NEGATIVE_INFINITY;
  #verdict: Verdict | undefined;
  #target: Target | undefined;
  /** Whether the last read has missed a status that a peer had seen before that read began. */
  #hasMissedStatus = false;
  /** Whether a repair of the timeline's object has begun and not finished. */
  #isRepairing = false;

  constructor(deps: OwnershipDeps) {
    this.#deps = deps;
    this.#task = new Task(deps.clock, deps.options.intervalMs, deps.onChange);
    this.watch = new WriterWatch(deps.clock);
  }

  get look(): Look | undefined {
    return this.#look;
  }

  get archiveId(): string | undefined {
    return this.#look?.archiveId;
  }

  /** Undefined until the archive has been read for the present cluster of this process. */
  get verdict(): Verdict | undefined {
    return this.#lookedFor === this.#deps.network.founding?.clusterId ? this.#verdict : undefined;
  }

  /** The timeline that this cluster writes to. It remains the same object for as long as that is so. */
  get target(): Target | undefined {
    return this.verdict?.kind === 'write' ? this.#target : undefined;
  }

  /** B6: whether a restore skips the present timeline until each shard has a snapshot in it. */
  get beginsWithSnapshots(): boolean {
    return this.#look?.newest?.start === 'snapshots';
  }

  /** The number of the newest status in {@link target}. Undefined if that status is damaged. */
  get statusNumber(): number | undefined {
    const { status, damage } = this.#look ?? {};
    return this.target === undefined || damage !== undefined ? undefined : (status?.number ?? 0);
  }

  /** The timeline whose expired objects this cluster may delete. A full bucket refuses the status that would resume it. */
  get prunable(): Target | undefined {
    return this.verdict?.kind === 'resume' ? this.#target : this.target;
  }

  /** Whether another store may have become the writer since the last read, so that uploads have to wait for the next one. */
  get isInDoubt(): boolean {
    const { clock, options } = this.#deps;
    return clock.now() - this.#lookedAtMs > Math.max(DOUBT_MS_MIN, SILENT_INTERVALS * options.intervalMs);
  }

  /** Why the archive cannot be read. */
  get failure(): Failure | undefined {
    return this.#task.failure;
  }

  /** Why the cluster uploads nothing, or cannot check that it may. */
  get problem(): Failure | undefined {
    const message = this.#deps.shards()?.haveBeenLed ? this.refusal : undefined;
    return this.#task.problem ?? (message === undefined ? undefined : { code: 'ARCHIVE', message });
  }

  /** What an operator has to do before this cluster uploads. Undefined while it can still expect to become the writer. */
  get refusal(): string | undefined {
    const { options, network, peers } = this.#deps;
    const [look, verdict, founding] = [this.#look, this.verdict, network.founding];
    if (look === undefined || verdict === undefined || founding === undefined) return undefined;
    if (look.newest === undefined) return whyNotBegun(options, peers, look.archiveId);
    const ahead = this.#hasMissedStatus && peers.aheadOf(this.target, this.statusNumber);
    if (ahead) return whyNotShared(options, ahead.name);
    const isWaiting = verdict.kind === 'wait' && this.watch.isWriterAlive;
    const why = verdict.kind === 'foreign' ? verdict.why : isWaiting && 'rival';
    // A member without a leader may be cut off from its own cluster, whose new processes it does not know.
    return !why || (why === 'rival' && !this.#isCurrent)
      ? undefined
      : whyNotWriter(options, look, founding.clusterId, why);
  }

  get #isCurrent(): boolean {
    return this.#deps.shards()?.descendsFrom([], false) !== undefined;
  }

  /** Makes the next tick read the archive, because a write has shown that the last read is outdated. */
  invalidate(): void {
    this.#lookedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Becomes the writer as soon as this process may, and reads the archive again if that is due. */
  tick(): void {
    const { clock, options } = this.#deps;
    this.#judge();
    const step = this.#nextStep();
    // After a lost race, the next read shows the winner. The pause only matters if the archive contradicts itself.
    if (step !== undefined && clock.now() - this.#triedAtMs >= Math.min(options.intervalMs, FIRST_PAUSE_MS))
      this.#task.start(async () => {
        this.#triedAtMs = clock.now();
        // If the step keeps failing, this process must still notice that another one has succeeded.
        await step().finally(() => this.#read());
      });
    else if (clock.now() - this.#lookedAtMs >= this.#readAfterMs) this.#task.start(() => this.#read());
  }

  get #readAfterMs(): Milliseconds {
    const { options, peers } = this.#deps;
    const { verdict } = this;
    if (verdict === undefined) return 0;
    const own = this.target?.timeline ?? (this.#look?.newest?.number ?? 1) - 1;
    const isOutdated = peers.find(
      ({ archiveId, timeline = 0 }) => archiveId === this.archiveId && timeline > own,
    );
    const periodMs = verdict.kind === 'write' ? STATUS_INTERVALS * options.intervalMs : this.#pauseMs;
    const leftMs = (verdict.kind === 'wait' && verdict.leftMs) || periodMs;
    return Math.min(periodMs, leftMs, isOutdated ? FIRST_PAUSE_MS : periodMs);
  }

  async #read(): Promise<void> {
    const { archive, network, clock, options, peers } = this.#deps;
    const clusterId = network.founding?.clusterId;
    const beganAtMs = clock.now();
    const { target, statusNumber: before = 0 } = this;
    const { statusNumber: seenByPeer = 0 } = peers.aheadOf(target, this.statusNumber) ?? {};
    const look = await this.#lookOrRepair(clusterId).catch((error) => {
      this.watch.interrupt();
      throw error;
    });
    const writer = writerOf(look);
    this.watch.observe(look, beganAtMs, writer !== undefined && this.#knowsRun(writer.runId));
    this.#pauseMs = Math.min(
      clusterId === this.#lookedFor ? 2 * this.#pauseMs : FIRST_PAUSE_MS,
      options.intervalMs,
    );
    [this.#look, this.#lookedFor, this.#lookedAtMs] = [look, clusterId, beganAtMs];
    this.#judge();
    // B1: a copy of an archive has the same id, so only the statuses show that two peers use different locations. Without
    // this check, each leader would upload its shards to its own copy, and no copy could be restored.
    // A number that goes down means that the archive has lost its statuses, and the peer will notice that too.
    const after = this.statusNumber ?? seenByPeer;
    this.#hasMissedStatus = this.target === target && after >= before && after < seenByPeer;
    const isWaiting = this.#verdict?.kind === 'wait' && this.#verdict.leftMs > 0;
    // The writer may have been silent for long before this process started. A full bucket refuses the probe.
    if (!isWaiting || !this.watch.needsClock || options.readOnly) return;
    this.watch.setClock(await archive.now().catch(() => undefined));
    this.#judge();
  }

  /** Rejects with the damage even if it was repaired, so that it is reported. The next read shows whether it is gone. */
  async #lookOrRepair(clusterId: string | undefined): Promise<Look> {
    // A repair deletes the damaged object first. If its put has failed, a read would replace the only intact copy, in `#look`.
    if (this.#isRepairing) await this.#repairTimeline();
    return this.#deps.archive.look(clusterId).catch(async (error) => {
      if (codeOf(error) === 'ARCHIVE') await this.#repairTimeline().catch(() => {});
      throw error;
    });
  }

  async #repairTimeline(): Promise<void> {
    const { archive, writer } = this.#deps;
    const [target, timeline] = [this.target, this.#look?.newest];
    this.#isRepairing = true;
    if (target !== undefined && timeline !== undefined)
      await archive.repairTimeline(target.archiveId, timeline, writer.runId).catch(unlessDamaged);
    this.#isRepairing = false;
  }

  #knowsRun(runId: string): boolean {
    return runId === this.#deps.writer.runId || this.#deps.peers.runs.includes(runId);
  }

  #judge(): void {
    const { network, writer, shards, peers } = this.#deps;
    const look = this.#look;
    if (look === undefined || this.#lookedFor !== network.founding?.clusterId) return;
    const { archiveId, newest, damage } = look;
    const isSame = this.#target?.archiveId === archiveId && this.#target.timeline === newest?.number;
    // The writer replaces a damaged status by its next one.
    if (damage !== undefined && isSame && this.#verdict?.kind === 'write') return;
    this.#verdict = this.judge(look, {
      founding: network.founding,
      directoryId: writer.directoryId,
      knowsRun: (runId) => this.#knowsRun(runId),
      descendsFrom: (...args) => shards()?.descendsFrom(...args),
      silentMs: this.watch.silentMs,
      renewals: this.watch.renewals,
    });
    if (!isSame) this.#target = newest && { archiveId, timeline: newest.number };
    const isWriter = this.#verdict.kind === 'write';
    peers.writer = isWriter ? writerOf(look)?.runId : undefined;
    // The unknown runs were members of this cluster, from which this process was cut off.
    if (isWriter) this.watch.renewals = 0;
  }

  /** A method, so that the simulator can break the rule. */
  judge(look: Look, claimant: Claimant): Verdict {
    return judge(look, claimant);
  }

  #nextStep(): (() => Promise<unknown>) | undefined {
    const [look, verdict, target] = [this.#look, this.verdict, this.#target];
    const [{ founding }, shards] = [this.#deps.network, this.#deps.shards()];
    if (look === undefined || founding === undefined || !shards?.areLoaded) return undefined;
    if (verdict?.kind === 'resume' && target !== undefined)
      return () => shards.resume(target, look.status?.number ?? 0);
    // The writer needs no grant, and a copy could use it weeks later.
    if (verdict?.kind === 'write' && look.isGranted && target !== undefined) {
      const grant = names.grant(target.timeline + 1, grantIdOf(look, founding.clusterId));
      return () => this.#deps.archive.discard([grant]);
    }
    if (verdict?.kind !== 'begin') return undefined;
    const isReady = shards.haveBeenLed && (look.newest !== undefined || this.#doVotersAgree(look.archiveId));
    return verdict.start !== 'snapshots' || isReady ? () => this.#begin(look, verdict, founding) : undefined;
  }

  /** B1: a running cluster begins in an empty archive only if all voters have that archive. */
  #doVotersAgree(archiveId: string): boolean {
    const { peers } = this.#deps;
    const voters = peers.otherVoters;
    return voters !== undefined && peers.agreement(voters, archiveId) === true;
  }

  async #begin(
    look: Look,
    { start, isForced }: Verdict & { kind: 'begin' },
    founding: FoundingRecord,
  ): Promise<void> {
    const { archive, network, writer } = this.#deps;
    const { members } = network;
    const { clusterId, shards, limits, hashSecret, logId } = founding;
    const timeline: Timeline = {
      number: (look.newest?.number ?? 0) + 1,
      owner: { ...writer, clusterId },
      start,
      ...(start === 'snapshots' && { term: this.#deps.shards()?.term }),
      version: members === undefined ? founding.version : versionOf(members),
      shards,
      limits,
      hashSecret,
      logId,
    };
    const hasWriter = !isForced && writerOf(look) !== undefined;
    const hasBegun = await archive.begin(
      look.archiveId,
      timeline,
      hasWriter ? (look.status?.number ?? 0) : undefined,
    );
    if (hasBegun && look.newest === undefined && start === 'snapshots') this.#deps.onEmpty();
  }
}

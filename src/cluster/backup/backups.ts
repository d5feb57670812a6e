/**
 * The option `backup` on the shard worker (rules B1 to B9). This class creates its parts.
 *
 *     before the founding     FoundingCheck    reads the archive, and waits for its previous owner
 *     before a shard opens    Restore          loads the state that the founding record names
 *     before it serves        Admission        waits until the cluster owns its new timeline, and refuses an outdated directory
 *     from then on            Ownership        becomes the writer, and notices when another store has
 *                             Uploads          sends entries, snapshots and statuses
 */

import { setMaxListeners } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { archiveError } from '../../archive/objects.js';
import type { CheckedBackupOptions } from '../../archive/options.js';
import type { OpenArchive } from '../../archive/thread.js';
import { delay } from '../../base/wait.js';
import type { ShardId } from '../../engine/router.js';
import { storeClosed } from '../../errors.js';
import type { VersionRange } from '../../log/entry-version.js';
import type { FoundingRecord } from '../../log/identity.js';
import type { WorkerSettings } from '../../options/open.js';
import type { MemberId, Milliseconds, SnapshotMark } from '../../raft/types.js';
import { type Clock, repeat } from '../clock.js';
import type { ArchiveWait, BackupReport, Failure, Founded, HostEvent } from '../protocol.js';
import type { RollCallArchive } from '../roll-call/roll-call.js';
import type { Network } from '../transport.js';
import { Admission, type Decision } from './admission.js';
import { FoundingCheck } from './founding-check.js';
import { Ownership } from './ownership.js';
import { BackupPeers, type KnownRuns } from './peers.js';
import { Restore } from './restore.js';
import type { Continues } from './uploader.js';
import { Uploads } from './uploads.js';

/** The longest time between two looks at the logs. */
const TICK_MS_MAX = 250;
/** How often a process that closes checks whether its uploads are complete. */
const FLUSH_POLL_MS = 5;

/** How long a process that closes waits for the deletion of an unfinished snapshot. The retention deletes what is left. */
const DISCARD_MS_MAX = 2_000;

/** How long a process that gives its cluster up stays connected, so that its report arrives, and how long it may upload. */
const GIVE_UP_MS = { min: 200, max: 10_000 } as const;

const PREVIOUS_WRITER =
  'the previous writer of the archive did not close, and it was too early to rule out that it still runs';

/** Dependencies of {@link Backups}. */
export interface BackupsDeps {
  readonly settings: WorkerSettings;
  readonly runId: string;
  readonly knownRuns?: KnownRuns | undefined;
  readonly directoryIdOf: (dir: string) => string | undefined;
  readonly clock: Clock;
  readonly versions: VersionRange;
  readonly network: Network;
  readonly openArchive: (options: CheckedBackupOptions) => OpenArchive;
  readonly archiveKeptBytesMax?: number | undefined;
  readonly emit: (event: HostEvent) => void;
  readonly fault: (failure: Failure) => void;
  /** Runs a callback. An exception faults the store. */
  readonly guard: (work: () => void) => void;
}

/** All that a process does with its archive. Without the option, it only joins a restored cluster and notices the difference. */
export class Backups {
  readonly restore: Restore;
  /** Undefined without the option, and with `backup.readOnly`. */
  readonly uploads: Uploads | undefined;
  readonly #deps: BackupsDeps;
  readonly #peers: BackupPeers;
  readonly #ending = new AbortController();
  readonly #archive: OpenArchive | undefined;
  /** Undefined for a replica. It has no say in a founding, and uploads nothing. */
  readonly #ownership: Ownership | undefined;
  /** A replica uses it only for recoveries. */
  readonly #check: FoundingCheck | undefined;
  /** Set while the loaded shards wait. */
  #admission: Admission | undefined;
  #cancelTimer: (() => void) | undefined;
  #closing: BackupReport['closing'];
  #outdated: BackupReport['outdated'];
  /** What the application and the other processes have been told. */
  readonly #told: { wait?: ArchiveWait | undefined; report?: object | undefined; state?: string } = {};

  constructor(deps: BackupsDeps) {
    const { settings, clock, network, emit } = deps;
    const { backup: options, self, role, shards: shardCount } = settings;
    const onChange = () => this.#tick();
    this.#deps = deps;
    // During an outage, each download of a restore waits with this signal. Node would warn of a leak above ten of them.
    setMaxListeners(0, this.#ending.signal);
    this.#peers = new BackupPeers(network, deps.knownRuns);
    this.#archive = options && deps.openArchive(options);
    const archive = options && this.#archive && { calls: this.#archive.calls, to: options.to };
    this.restore = new Restore({ archive, clock, emit, onChange, signal: this.#ending.signal });
    if (options === undefined || archive === undefined) return;
    const directoryId = settings.dir === undefined ? undefined : deps.directoryIdOf(settings.dir);
    const shared = {
      ...deps,
      archive: archive.calls,
      options,
      writer: { name: self.name, intervalMs: options.intervalMs, runId: deps.runId, directoryId },
      peers: this.#peers,
      onChange,
    };
    const ownership = new Ownership({
      ...shared,
      shards: () => this.uploads,
      onEmpty: () => this.#warnOfEmpty('the cluster begins a new archive there. If you expected backups'),
    });
    if (role === 'member') this.#ownership = ownership;
    this.#check = new FoundingCheck({ ...shared, ownership, fail: (...args) => this.#fail(...args) });
    const onFork = (message: string) => emit({ event: 'backupFailed', code: 'ARCHIVE', message });
    if (!options.readOnly)
      this.uploads = new Uploads({ ...shared, shardCount, ownership: this.#ownership, onFork });
  }

  /** Begins to read the archive. */
  start(): void {
    const { settings, clock } = this.#deps;
    if (settings.backup === undefined || this.#ending.signal.aborted) return;
    this.#cancelTimer ??= repeat(clock, Math.min(settings.backup.intervalMs / 4, TICK_MS_MAX), () =>
      this.#tick(),
    );
    this.#tick();
  }

  /** For {@link BackupsDeps.knownRuns} of the next run of this process. */
  get knownRuns(): KnownRuns {
    const { runId, network } = this.#deps;
    return new Map([...this.#peers.known, [runId, network.founding?.clusterId ?? '']]);
  }

  /** What a roll call has to ask. Undefined if it needs no archive. */
  get rollCall(): RollCallArchive | undefined {
    return this.#deps.settings.role === 'member' ? this.#check : undefined;
  }

  /**
   * B6: checks the logs with which a recovery would continue. Returns false until the archive has replied.
   *
   * @throws HoldfastError `ARCHIVE` if it has writes that they lack, or if this process cannot find that out.
   */
  allowsRecovery(ends: readonly { readonly shard: ShardId; readonly last: SnapshotMark }[]): boolean {
    const results = ends.map(({ shard, last }) => (this.#check ? this.#check.isBehind(shard, last) : false));
    const [unchecked] = ends.flatMap(({ shard, last }) => this.#whyUnchecked(shard, last) ?? []);
    if (unchecked !== undefined)
      throw archiveError(
        `cannot check whether the archive has newer writes than the surviving copy: ${unchecked}. To recover regardless of the archive, repeat with ignoreArchive (--ignore-archive)`,
      );
    const behind = ends[results.indexOf(true)];
    if (behind === undefined) return !results.includes(undefined);
    const text = `${this.#deps.settings.backup?.to} has newer writes in shard ${behind.shard} than the surviving copy; \`holdfast backups list\` shows until when`;
    const remedy =
      'To restore them, start all peers with empty directories. To discard them, repeat with ignoreArchive (--ignore-archive)';
    throw archiveError(`${text}. ${remedy}`);
  }

  /** A roll call continues without the archive, because nobody could decide otherwise. A recovery has an operator. */
  #whyUnchecked(shard: ShardId, last: SnapshotMark): string | undefined {
    const { backup, self } = this.#deps.settings;
    if (backup !== undefined) return backup.readOnly ? undefined : this.#check?.whyUnread(shard, last);
    const other = this.#peers.find(() => true);
    return other && `${self.name} has no backup option. Run the recovery on ${other.name}, which has it`;
  }

  /** Adds the state of the archive to the record of a cluster that this process founds. */
  completeFounding(founding: FoundingRecord): FoundingRecord {
    return this.#check?.complete(founding) ?? founding;
  }

  /** This process belongs to a cluster. A mistyped location looks like a first start, so the founders warn of one. */
  founded({ founding: { origin, members }, restarted, self }: Founded): void {
    this.#peers.self = self;
    const isFounder = !restarted && members.some(({ id }) => id === self);
    if (isFounder && origin !== undefined && origin.restored === undefined)
      this.#warnOfEmpty('the cluster starts without data. If this is not its first start');
  }

  /**
   * B5: all shards are loaded. Resolves to whether they may begin to serve; if not, the store is faulted or has ended.
   * Returns undefined if there is nothing to wait for.
   *
   * @param hasServed - Whether this process has already served the data as a standby.
   */
  loaded(founded: Founded, hasServed: boolean): Promise<boolean> | undefined {
    const { clock, settings } = this.#deps;
    const [uploads, ownership, archive, options] = [
      this.uploads,
      this.#ownership,
      this.#archive,
      settings.backup,
    ];
    if (uploads === undefined) return undefined;
    uploads.areLoaded = true;
    if (ownership === undefined || archive === undefined || options === undefined || hasServed)
      return undefined;
    const deps = { archive: archive.calls, options, clock, ownership, founded, shards: uploads.shards };
    return this.#admit(new Admission(deps));
  }

  async #admit(admission: Admission): Promise<boolean> {
    let decision: Decision | undefined;
    this.#admission = admission;
    this.#tick();
    await this.#until(Number.POSITIVE_INFINITY, () => {
      decision = admission.decide();
      return decision !== undefined;
    });
    this.#admission = undefined;
    if (decision === undefined || decision === 'serve') return decision === 'serve';
    const message = await admission.explain(decision);
    // Without a directory, nothing ties the process to its cluster, so `open()` starts it again and waits for the winner.
    this.#fail({ code: 'ARCHIVE', message }, decision === 'lost' && this.#deps.settings.dir === undefined);
    return false;
  }

  #warnOfEmpty(effect: string): void {
    const text = `${this.#deps.settings.backup?.to} contains no backups, so ${effect}`;
    this.#deps.emit({
      event: 'emptyArchive',
      message: `${text}, check backup.to. Set backup.mustExist to make this an error`,
    });
  }

  /** What this process tells the others. Undefined without the option. */
  get report(): BackupReport | undefined {
    if (this.#archive === undefined) return undefined;
    const { archiveId, target, statusNumber } = this.#ownership ?? {};
    const wait = this.#ownWait;
    const progress = wait?.endsByItself ? wait.reason : undefined;
    return {
      archiveId,
      clusterId: this.#deps.network.founding?.clusterId,
      runId: this.#ownership && this.#deps.runId,
      writer: this.#peers.writer,
      timeline: target?.timeline,
      statusNumber,
      progress,
      closing: this.#closing,
      outdated: this.#outdated,
    };
  }

  /** Another process has reported. */
  heard(from: MemberId, report: BackupReport | undefined): void {
    const { settings, network, emit } = this.#deps;
    this.#peers.heard(from, report);
    this.#tellWait();
    // A process that does not ask the archive itself would pass the record of the abandoned cluster to each new one.
    const { outdated } = report ?? {};
    if (outdated !== undefined && outdated.clusterId === network.founding?.clusterId)
      void this.#giveUp(outdated);
    if (this.uploads !== undefined || settings.role !== 'member' || this.#told.state !== undefined) return;
    const other = this.#peers.find(({ timeline }) => timeline !== undefined);
    if (other === undefined) return;
    this.#told.state = 'lacking';
    const text = settings.backup?.readOnly
      ? `peer ${other.name} uploads to the archive, but this process has backup.readOnly. While it leads, nobody checks the backups or deletes the expired ones`
      : `peer ${other.name} has the option backup, but this process does not, so it could not restore the data`;
    emit({ event: 'backupFailed', code: 'ARCHIVE', message: `${text}. Give all peers the same option` });
  }

  /** The application has begun to close the store. */
  beginClose(): void {
    this.#closing ??= 'begun';
    this.#tick();
  }

  /**
   * B8: uploads what no other process would. Resolves to the reason if that is not done after `timeoutMs`.
   *
   * @param isLastCopy - Whether no other process has the data, although not all voters have closed (rule C19).
   */
  async flush(timeoutMs: Milliseconds, isLastCopy = false): Promise<string | undefined> {
    const { clock } = this.#deps;
    const deadlineMs = clock.now() + timeoutMs;
    const reason = await this.uploadLastWrites(timeoutMs, isLastCopy);
    const untilMs = Math.min(deadlineMs, clock.now() + DISCARD_MS_MAX);
    await this.#until(untilMs, () => this.uploads?.abandonSnapshots() ?? true);
    return reason;
  }

  /** Like {@link flush}, but does not wait for the deletion of an unfinished snapshot. */
  async uploadLastWrites(timeoutMs: Milliseconds, isLastCopy = false): Promise<string | undefined> {
    const deadlineMs = this.#deps.clock.now() + timeoutMs;
    const peers = this.#peers;
    if (this.#ownership === undefined) return undefined;
    this.#closing = 'uploading';
    this.#tick();
    if (!(await this.#uploadAll(deadlineMs, (id) => !peers.isClosing(id)))) {
      const failure = this.uploads?.status().error ?? this.#ownership.failure;
      return failure?.message ?? `the upload has not ended within ${timeoutMs} ms`;
    }
    this.#closing = 'uploaded';
    this.#tick();
    const { target, problem, verdict } = this.#ownership;
    if (target === undefined && this.uploads?.haveBeenLed && (isLastCopy || peers.areAllClosing)) {
      // A store with a directory loses nothing, and has been reporting its problem all the time.
      if (problem !== undefined) return this.#deps.settings.dir === undefined ? problem.message : undefined;
      if (verdict?.kind === 'wait') return PREVIOUS_WRITER;
    }
    // A successor starts as soon as it reads the last status, so that must not come before the last upload of another peer.
    const isAnyUploading = () => peers.isAnyAt('begun', 'uploading');
    await this.#until(deadlineMs, () => !peers.areAllClosing || !isAnyUploading());
    if (!peers.areAllClosing || isAnyUploading()) return undefined;
    // B4: the store keeps running during a take-over. The last status would let an empty process take the archive meanwhile.
    if (peers.hasStandby) return undefined;
    let isStored = this.uploads === undefined;
    void this.uploads?.putLastStatus().then(() => {
      isStored = true;
    });
    await this.#until(deadlineMs, () => isStored);
    return undefined;
  }

  /**
   * Resolves to whether the archive has all that this process has to give it.
   *
   * A replica can keep writing while this process uploads. So the shards stop acknowledging writes, and a second upload takes
   * the rest. They stop only after the first one has succeeded, because an archive that is away must not hold up any write.
   * If all voters close, the slower ones first get half of the time to complete their own calls, and so do the snapshots
   * that speed up the next start.
   */
  async #uploadAll(deadlineMs: Milliseconds, continues: Continues): Promise<boolean> {
    const { clock, guard } = this.#deps;
    const peers = this.#peers;
    if (!(await this.#flushUntil(deadlineMs, continues))) return false;
    const isReady = () => !peers.isAnyAt('begun') && !this.uploads?.isShorteningChain;
    await this.#until((clock.now() + deadlineMs) / 2, () => !peers.areAllClosing || isReady());
    if (!this.#ending.signal.aborted) guard(() => this.uploads?.seal());
    return this.#flushUntil(deadlineMs, continues);
  }

  #flushUntil(deadlineMs: Milliseconds, continues: Continues): Promise<boolean> {
    const [uploads, ownership] = [this.uploads, this.#ownership];
    return this.#until(deadlineMs, () => {
      if (ownership === undefined || !uploads?.haveBeenLed) return true;
      ownership.tick();
      const { target, problem, verdict } = ownership;
      const isTooLate = verdict?.kind === 'wait' && this.#deps.clock.now() + verdict.leftMs > deadlineMs;
      return (
        uploads.flush(continues) ||
        (target === undefined && (problem?.code === 'ARCHIVE' || verdict?.kind === 'foreign' || isTooLate))
      );
    });
  }

  /** Polls until `isDone` or the end of the store, and resolves to false at the deadline. */
  async #until(deadlineMs: Milliseconds, isDone: () => boolean): Promise<boolean> {
    const { clock, guard } = this.#deps;
    for (let result = false; !this.#ending.signal.aborted; ) {
      guard(() => {
        result = isDone();
      });
      if (result || clock.now() >= deadlineMs) return result;
      await delay(clock, FLUSH_POLL_MS);
    }
    return true;
  }

  /** Ends all work at once. Resolves when no thread uses a keyspace. Idempotent. */
  async close(): Promise<void> {
    this.#ending.abort(storeClosed());
    this.#cancelTimer?.();
    // The logs must be closed even if the thread of the archive hangs in a mount. The worker ends only after that thread.
    void this.#archive?.close();
    await this.uploads?.stop();
  }

  #fail(failure: Failure, isOutdated = false): void {
    if (isOutdated) void this.#giveUp(failure);
    else this.#deps.fault({ code: failure.code, message: failure.message });
  }

  /** B6: ends this process, after it has told the others. Its other shards can have writes that the archive still lacks. */
  async #giveUp({ code, message }: Failure): Promise<void> {
    const { clock, network, emit, fault } = this.#deps;
    if (this.#outdated !== undefined) return;
    this.#outdated = { code, message, clusterId: network.founding?.clusterId ?? '' };
    this.#tick();
    await this.#until(clock.now() + GIVE_UP_MS.min, () => false);
    await this.#uploadAll(clock.now() + GIVE_UP_MS.max, () => false);
    if (this.#ending.signal.aborted) return;
    emit({ event: 'outdated' });
    fault({ code, message });
  }

  #tick(): void {
    if (this.#ending.signal.aborted) return;
    this.#deps.guard(() => {
      const { network, settings } = this.#deps;
      // A read-only cluster needs the id of the archive only for its founding.
      if (!settings.backup?.readOnly || network.founding === undefined) this.#ownership?.tick();
      this.uploads?.tick();
      this.#tellWait();
      this.#tellState();
      // A new status can wait for the next regular report.
      const report = this.#archive && { ...this.report, statusNumber: undefined };
      if (isDeepStrictEqual(report, this.#told.report)) return;
      this.#told.report = report;
      network.reportVoters?.();
    });
  }

  get #ownWait(): ArchiveWait | undefined {
    return this.restore.wait ?? this.#admission?.wait ?? this.#check?.wait;
  }

  /** A replica, or a founder that is done with its own restore, has no leader until a majority of the founders is done. */
  #tellWait(): void {
    const other = this.#peers.find(({ progress }) => progress !== undefined);
    const ofOther = other && {
      reason: `peer ${other.name} reports that ${other.progress}`,
      endsByItself: true,
    };
    const wait = this.#ownWait ?? ofOther;
    if (!isDeepStrictEqual(wait, this.#told.wait)) this.#deps.emit({ event: 'archiveWait', wait });
    this.#told.wait = wait;
  }

  /** Emits an event when the uploads begin to work or to fail. The object that a message names is no news, nor is the kind of an outage. */
  #tellState(): void {
    const { to, timeline, error, ageMs } = this.uploads?.status() ?? {};
    const isWorking = to !== undefined && timeline !== undefined && ageMs !== undefined;
    const failure = error?.code === 'ARCHIVE' ? error.message.replace(/\S*\d\S*/g, '') : error?.code;
    const state = failure ?? (isWorking && `timeline ${timeline}`);
    if (state === false || state === this.#told.state) return;
    this.#told.state = state;
    if (error !== undefined) this.#deps.emit({ event: 'backupFailed', ...error });
    else if (isWorking) this.#deps.emit({ event: 'backup', to, timeline });
  }
}

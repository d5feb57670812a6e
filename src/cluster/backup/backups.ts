/**
 * Implements the `backup` option on the shard worker (rules B1 to B11). {@link Backups} wires up these components:
 *
 *     before bootstrap       BootstrapCheck    reads the archive, and waits for the previous uploader to stop
 *     before a shard opens   Restore          loads the restore point named in the `BootstrapRecord`
 *     before serving         Admission        waits until the cluster has the write lease; refuses a stale directory
 *     while running          Ownership        acquires the lease, and detects when another store has taken over
 *                            Uploads          uploads entries, snapshots and manifests
 */

import { setMaxListeners } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { logBug, rethrowBug } from '../../base/bugs.ts';
import { tagOf } from '../../base/error-tags.ts';
import { storeClosed } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import { limits } from '../../base/limits.ts';
import { delay, within } from '../../base/wait.ts';
import type { VersionRange } from '../../disk/entry-version.ts';
import type { BootstrapRecord } from '../../disk/identity.ts';
import { isNewToBackups } from '../../disk/known-archive.ts';
import type { CheckedBackupOptions } from '../../options/backup.ts';
import type { WorkerSettings } from '../../options/open.ts';
import type { SettingsState } from '../../options/settings.ts';
import type { Debug, EntryId, MemberId, Milliseconds } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import { archiveError } from '../archive/objects.ts';
import type { OpenArchive } from '../archive/thread.ts';
import { type Clock, repeat } from '../clock.ts';
import { failureOf } from '../failure.ts';
import type { ArchiveWait, BackupReport, Bootstrapped, Failure, WorkerEvent } from '../protocol.ts';
import type { RollCallArchive } from '../roll-call/roll-call.ts';
import type { Network } from '../transport.ts';
import { Admission, type Decision, hasOtherStore, PROMPT_MS, whyAbsent } from './admission.ts';
import { BootstrapCheck } from './bootstrap-check.ts';
import { Ownership } from './ownership.ts';
import { whyNotRestored } from './ownership-messages.ts';
import { BackupPeers, type KnownRuns } from './peers.ts';
import { Restore } from './restore.ts';
import { needsOperator } from './task.ts';
import type { Continues } from './uploader.ts';
import { Uploads } from './uploads.ts';

/** Upper bound on the interval between ticks, which check the logs for entries to upload. */
const TICK_MS_MAX = 250;
/** How often a closing process checks whether its uploads are complete. */
const FLUSH_POLL_MS = 5;

/** How long a closing process waits for an unfinished snapshot's parts to be deleted. Retention deletes the rest. */
const DISCARD_MS_MAX = 2_000;

/**
 * Timing for a process that abandons its cluster: it stays connected for `min` so that its report reaches the peers,
 * then uploads for at most `max`.
 */
const GIVE_UP_MS = { min: 200, max: 10_000 } as const;

const PREVIOUS_WRITER =
  "the archive's previous writer did not close, and it was too early to rule out that it is still running";

/** Dependencies of {@link Backups}. */
export interface BackupsDeps {
  readonly settings: WorkerSettings;
  readonly runId: string;
  readonly debug?: Debug | undefined;
  readonly knownRuns?: KnownRuns | undefined;
  readonly directoryIdOf: (dir: string) => string | undefined;
  readonly clock: Clock;
  readonly versions: VersionRange;
  readonly network: Network;
  /** Returns the store's settings, or undefined until shard 0 has caught up. */
  readonly settingsState: () => SettingsState | undefined;
  readonly openArchive: (options: CheckedBackupOptions) => OpenArchive;
  readonly archiveKeptBytesMax?: number | undefined;
  readonly emit: (event: WorkerEvent) => void;
  readonly fault: (failure: Failure) => void;
  /** Runs a callback. An exception faults the store. */
  readonly guard: (work: () => void) => void;
}

/**
 * Coordinates everything a process does with its archive. Without the `backup` option, the process can still join a
 * restored cluster, and reports a mismatch if its peers have the option.
 */
export class Backups {
  readonly restore: Restore;
  /** Uploads this process's shards. Undefined without the `backup` option, or with `backup.readOnly`. */
  readonly uploads: Uploads | undefined;
  readonly #deps: BackupsDeps;
  readonly #peers: BackupPeers;
  readonly #ending = new AbortController();
  readonly #archive: OpenArchive | undefined;
  /** Tracks which cluster may write to the archive. Undefined on a replica, which neither bootstraps nor uploads. */
  readonly #ownership: Ownership | undefined;
  /**
   * Checks the archive before a bootstrap, or a restart after quorum loss. A replica only uses it for
   * `members.recover()` and `holdfast recover --peer`.
   */
  readonly #check: BootstrapCheck | undefined;
  /** The option `backup` with the store's retention. */
  readonly #uploadOptions: (Omit<CheckedBackupOptions, 'retentionMs'> & { retentionMs: number }) | undefined;
  /** Set while the loaded shards wait for the startup check that the archive has not superseded their data. */
  #admission: Admission | undefined;
  /**
   * Whether this process may be running an old copy of the directory: it has neither passed the startup check, nor met a
   * process that has. A standby of a visitor (W9) must therefore pass the check when it is promoted. An unchecked process
   * reports no runs, or its standbys would rely on a check that is about to fail.
   */
  #isUnchecked: boolean;
  #cancelTimer: (() => void) | undefined;
  #closing: BackupReport['closing'];
  #outdated: BackupReport['outdated'];
  /** What was last reported to the application and to peers, so that only changes are reported. */
  readonly #told: { wait?: ArchiveWait | undefined; report?: object | undefined; state?: string } = {};

  constructor(deps: BackupsDeps) {
    const { settings, clock, network, emit } = deps;
    const { backup: options, self, peerKind, shards: shardCount } = settings;
    const onChange = () => this.#tick();
    this.#deps = deps;
    this.#isUnchecked = deps.knownRuns === undefined ? settings.isOneMachine : deps.knownRuns.size === 0;
    // During an archive outage, every download of a restore listens on this signal. Node.js would warn of a leak above
    // ten listeners.
    setMaxListeners(0, this.#ending.signal);
    this.#peers = new BackupPeers(network, deps.knownRuns);
    this.#archive = options && deps.openArchive(options);
    const archive = options && this.#archive && { calls: this.#archive.calls, location: options.archive };
    this.restore = new Restore({ archive, clock, emit, onChange, signal: this.#ending.signal });
    if (options === undefined || archive === undefined) return;
    const directoryId =
      settings.dir === undefined ? undefined : (deps.directoryIdOf(settings.dir) ?? deps.runId);
    const shared = {
      ...deps,
      archive: archive.calls,
      options,
      writer: { name: self.name, intervalMs: options.intervalMs, runId: deps.runId, directoryId },
      peers: this.#peers,
      onChange,
      onBug: (bug: unknown) => (this.#ending.signal.aborted ? logBug(bug) : deps.fault(failureOf(bug))),
    };
    const ownership = new Ownership({
      ...shared,
      shards: () => this.uploads,
      onEmpty: () => this.#warnOfEmpty('the store begins a new archive there. If you expected backups'),
    });
    if (peerKind === 'member') this.#ownership = ownership;
    this.#check = new BootstrapCheck({ ...shared, ownership, fail: (...args) => this.#fail(...args) });
    const onFork = (message: string) => emit({ event: 'backupFailed', code: 'ARCHIVE', message });
    if (options.readOnly) return;
    this.#uploadOptions = { ...options };
    const uploadsDeps = { ...shared, options: this.#uploadOptions, shardCount, onFork };
    this.uploads = new Uploads({ ...uploadsDeps, ownership: this.#ownership });
  }

  /** Starts the periodic tick, which reads the archive and drives the uploads. */
  start(): void {
    const { settings, clock } = this.#deps;
    if (settings.backup === undefined || this.#ending.signal.aborted) return;
    this.#cancelTimer ??= repeat(clock, Math.min(settings.backup.intervalMs / 4, TICK_MS_MAX), () =>
      this.#tick(),
    );
    this.#tick();
  }

  /**
   * The processes known so far that may upload, including this one. Passed as {@link BackupsDeps.knownRuns} when this
   * process reopens its shards, so that it still recognizes their manifests as its own cluster's.
   */
  get knownRuns(): KnownRuns {
    const { runId, clusterId = '' } = this.report ?? {};
    return runId === undefined ? this.#peers.known : new Map([...this.#peers.known, [runId, clusterId]]);
  }

  /**
   * The archive checks to pass before bootstrapping, or resuming after a lost majority. Undefined on a replica, or
   * without the `backup` option.
   */
  get rollCall(): RollCallArchive | undefined {
    return this.#deps.settings.peerKind === 'member' ? this.#check : undefined;
  }

  /**
   * B6: checks that the surviving logs from which `members.recover()` or `holdfast recover --peer` would rebuild the
   * cluster are not behind the archive. Returns false until the archive has replied.
   *
   * @throws HoldfastError `ARCHIVE` if the archive has writes that the logs are missing, or this process cannot check.
   */
  allowsRecovery(ends: readonly { readonly shard: ShardId; readonly last: EntryId }[]): boolean {
    const results = ends.map(({ shard, last }) =>
      this.#check ? this.#check.isBehind(shard, last, this.uploads?.historyOf(shard)) : false,
    );
    const [unchecked] = ends.flatMap(({ shard, last }) => this.#whyUnchecked(shard, last) ?? []);
    if (unchecked !== undefined)
      throw archiveError(
        `cannot check whether the archive has newer writes than the surviving copy: ${unchecked}. To recover regardless of the archive, retry with ignoreArchive (--ignore-archive)`,
      );
    const behind = ends[results.indexOf(true)];
    if (behind === undefined) return !results.includes(undefined);
    const text = `${this.#deps.settings.backup?.archive} has newer writes in shard ${behind.shard} than the surviving copy; \`holdfast backups list\` shows until when`;
    const remedy =
      'To restore them, stop all peers, move their directories aside, and start them again. To discard them, retry with ignoreArchive (--ignore-archive)';
    throw archiveError(`${text}. ${remedy}`);
  }

  /**
   * Returns why the shard's log cannot be compared with the archive, if it cannot. A shard's automatic restart after
   * quorum loss goes ahead in that case, because it runs unattended. `members.recover()` and `holdfast recover --peer`
   * are refused, because an operator is there to decide.
   */
  #whyUnchecked(shard: ShardId, last: EntryId): string | undefined {
    const { backup, self } = this.#deps.settings;
    if (backup !== undefined) return backup.readOnly ? undefined : this.#check?.whyUnread(shard, last);
    const other = this.#peers.find(() => true);
    return other && `${self.name} has no backup option. Run the recovery on ${other.name}, which has it`;
  }

  /** Adds the archive's restore plan to the `BootstrapRecord` of a cluster that this process is bootstrapping. */
  completeBootstrap(bootstrap: BootstrapRecord): BootstrapRecord {
    return this.#check?.complete(bootstrap) ?? bootstrap;
  }

  /**
   * Called once this process belongs to a cluster. Warns if it bootstrapped the cluster from an empty archive, because
   * a mistyped location looks exactly like a first start.
   */
  bootstrapped({ bootstrap: { origin, members }, restarted, self }: Bootstrapped): void {
    this.#peers.self = self;
    const isInitialMember = !restarted && members.some(({ id }) => id === self);
    if (isInitialMember && origin !== undefined && origin.restored === undefined)
      this.#warnOfEmpty('the store starts without data. If this is not its first start');
  }

  /**
   * B5: called when all shards are loaded. Resolves to whether they may start serving; if not, the store has faulted or
   * closed. Returns undefined if there is nothing to wait for.
   *
   * @param hasServed - Whether this process has already served the data as a replica, while it waited for the
   *   directory lock.
   */
  loaded(bootstrapped: Bootstrapped, hasServed: boolean): Promise<boolean> | undefined {
    const { clock, settings } = this.#deps;
    const uploads = this.uploads;
    const ownership = this.#ownership;
    const archive = this.#archive;
    const options = settings.backup;
    if (uploads === undefined) return undefined;
    uploads.areLoaded = true;
    if (ownership === undefined || archive === undefined || options === undefined) return undefined;
    if (hasServed && !this.#isUnchecked) return undefined;
    const deps = { archive: archive.calls, options, clock, ownership, bootstrapped, shards: uploads.shards };
    const isNew = settings.dir !== undefined && isNewToBackups(settings.dir, bootstrapped.bootstrap);
    return this.#admit(new Admission({ ...deps, isStarting: !hasServed, isNewToBackups: isNew }));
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
    if (decision === 'serve') this.#isUnchecked = false;
    if (decision === undefined || decision === 'serve') return decision === 'serve';
    const message = await admission.explain(decision);
    // Without a directory, nothing ties the process to the cluster that lost the race for the archive. So `open()`
    // restarts the process, which then waits for the winner.
    this.#fail({ code: 'ARCHIVE', message }, decision === 'lost' && this.#deps.settings.dir === undefined);
    return false;
  }

  /**
   * B5: called before a standby of `dir` opens. Rejects with `ARCHIVE` if, despite `backup.mustExist`, its promotion would
   * move the backups to a location without an archive, or if the active process has created an empty store instead of
   * restoring the archive. The store's own archive is not checked: while its volume is unmounted, a crashed worker must
   * still be able to restart.
   */
  async checkNewLocation(dir: string | undefined): Promise<void> {
    const { settings, settingsState, clock, network } = this.#deps;
    const { backup } = settings;
    const { bootstrap } = network;
    if (this.#archive === undefined || backup === undefined || backup.readOnly) return;
    if (backup.archive === settingsState()?.applied?.['backup-archive']) return;
    const isNew = dir !== undefined && bootstrap !== undefined && isNewToBackups(dir, bootstrap);
    if (!backup.mustExist && !isNew) return;
    // With `isExpected`, this standby does not begin an archive in an empty location.
    const reading = this.#archive.calls.readState(bootstrap?.clusterId, false, !backup.mustExist);
    const state = await within(reading, PROMPT_MS, { clock }).catch((error) => {
      if (backup.mustExist && tagOf(error) === 'noArchive') throw archiveError(whyAbsent(messageOf(error)));
      return rethrowBug(error);
    });
    if (isNew && state !== undefined && hasOtherStore(state, bootstrap))
      throw archiveError(whyNotRestored(backup, state, bootstrap.clusterId));
  }

  #warnOfEmpty(effect: string): void {
    const text = `${this.#deps.settings.backup?.archive} contains no backups, so ${effect}`;
    this.#deps.emit({
      event: 'emptyArchive',
      message: `${text}, check backup.archive. Set backup.mustExist to make this an error`,
    });
  }

  /** The backup state that this process reports to its peers. Undefined without the `backup` option. */
  get report(): BackupReport | undefined {
    if (this.#archive === undefined) return undefined;
    const { archiveId, target, manifestNumber } = this.#ownership ?? {};
    const wait = this.#ownWait;
    const progress = wait?.endsByItself ? wait.reason : undefined;
    return {
      archiveId,
      clusterId: this.#deps.network.bootstrap?.clusterId,
      runId: this.#ownership && !this.#isUnchecked ? this.#deps.runId : undefined,
      writer: this.#isUnchecked ? undefined : this.#peers.writer,
      timeline: target?.timeline,
      manifestNumber,
      progress,
      closing: this.#closing,
      outdated: this.#outdated,
    };
  }

  /** Handles a backup report from a peer. `report` is undefined if the peer has no `backup` option. */
  heard(from: MemberId, report: BackupReport | undefined): void {
    const { settings, network, emit } = this.#deps;
    this.#peers.heard(from, report);
    this.#tellWait();
    // If a peer has abandoned this cluster, abandon it too. A process that does not check the archive itself would
    // otherwise hand the abandoned cluster's `BootstrapRecord` to every newly started process.
    const { outdated } = report ?? {};
    if (outdated !== undefined && outdated.clusterId === network.bootstrap?.clusterId)
      void this.#giveUp(outdated);
    if (this.uploads !== undefined || settings.peerKind !== 'member' || this.#told.state !== undefined)
      return;
    const other = this.#peers.find(({ timeline }) => timeline !== undefined);
    if (other === undefined) return;
    this.#told.state = 'lacking';
    const text = settings.backup?.readOnly
      ? `peer ${other.name} uploads to the archive, but this process has backup.readOnly. While it leads, nobody checks the backups or deletes the expired ones`
      : `peer ${other.name} has the backup option, but this process does not, so it could not restore the data`;
    emit({ event: 'backupFailed', code: 'ARCHIVE', message: `${text}. Give all peers the same option` });
  }

  /** Called when the application starts closing the store. */
  beginClose(): void {
    this.#closing ??= 'begun';
    this.#tick();
  }

  /**
   * B8: on close, uploads the writes that no other process would upload. Resolves to undefined on success, or to the
   * reason why the upload did not finish within `timeoutMs`.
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
      return failure?.message ?? `the upload did not finish within ${timeoutMs} ms`;
    }
    this.#closing = 'uploaded';
    this.#tick();
    const { target, problem, verdict } = this.#ownership;
    if (target === undefined && this.uploads?.haveBeenLed && (isLastCopy || peers.areAllClosing)) {
      // The last writes may not be archived. Report that only for an in-memory store: one with a data directory still
      // has them on disk, and has already reported the backup problem while it ran.
      if (problem !== undefined) return this.#deps.settings.dir === undefined ? problem.message : undefined;
      if (verdict?.kind === 'wait') return PREVIOUS_WRITER;
    }
    // The next cluster starts restoring as soon as it reads the final manifest, so wait until every peer has finished
    // uploading before storing that manifest.
    const isAnyUploading = () => peers.isAnyAt('begun', 'uploading');
    await this.#until(deadlineMs, () => !peers.areAllClosing || !isAnyUploading());
    if (!peers.areAllClosing || isAnyUploading()) return undefined;
    // B4: the store keeps running if another process is waiting for the directory lock. A manifest that says "closed"
    // would let an empty process claim the archive in the meantime.
    if (peers.hasStandby) return undefined;
    let isStored = this.uploads === undefined;
    void this.uploads?.putLastManifest().then(() => {
      isStored = true;
    });
    await this.#until(deadlineMs, () => isStored);
    return undefined;
  }

  /**
   * Uploads this process's remaining writes. Resolves to false if the deadline passes first.
   *
   * A replica can keep writing during the upload. So the shards then stop acknowledging writes (`seal`), and a second
   * upload sends the rest. Sealing waits for the first upload to succeed, because an unreachable archive must not block
   * writes. If all voters are closing, up to half of the remaining time first goes to slower voters finishing their own
   * calls, and to overdue snapshots (rules B2 and B11).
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
    const uploads = this.uploads;
    const ownership = this.#ownership;
    return this.#until(deadlineMs, () => {
      if (ownership === undefined || !uploads?.haveBeenLed) return true;
      ownership.tick();
      const { target, problem, verdict } = ownership;
      const isTooLate = verdict?.kind === 'wait' && this.#deps.clock.now() + verdict.leftMs > deadlineMs;
      return (
        uploads.flush(continues) ||
        (target === undefined && (needsOperator(problem) || verdict?.kind === 'foreign' || isTooLate))
      );
    });
  }

  /** Polls `isDone`. Resolves to true when it holds or the store closes, and to false at the deadline. */
  async #until(deadlineMs: Milliseconds, isDone: () => boolean): Promise<boolean> {
    const { clock, guard } = this.#deps;
    for (let result = false; !this.#ending.signal.aborted;) {
      guard(() => {
        result = isDone();
      });
      if (result || clock.now() >= deadlineMs) return result;
      await delay(clock, FLUSH_POLL_MS);
    }
    return true;
  }

  /** Stops all work immediately. Resolves when no thread uses a keyspace. Idempotent. */
  async close(): Promise<void> {
    this.#ending.abort(storeClosed());
    this.#cancelTimer?.();
    // Not awaited: the logs must be closed even if the archive thread is stuck on a hung mount. The shard worker still
    // exits only after that thread does.
    void this.#archive?.close();
    await this.uploads?.stop();
  }

  #fail(failure: Failure, isOutdated = false): void {
    if (isOutdated) void this.#giveUp(failure);
    else this.#deps.fault({ code: failure.code, message: failure.message });
  }

  /**
   * B6: abandons a cluster that is outdated compared with the archive. Tells the peers, uploads, and then faults the
   * store. The upload matters because the other shards can have writes that are not archived yet.
   */
  async #giveUp({ code, message }: Failure): Promise<void> {
    const { clock, network, emit, fault } = this.#deps;
    if (this.#outdated !== undefined) return;
    this.#outdated = { code, message, clusterId: network.bootstrap?.clusterId ?? '' };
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
      // With `backup.readOnly`, the archive's id is needed only for the bootstrap, so stop polling after that.
      if (!settings.backup?.readOnly || network.bootstrap === undefined) this.#ownership?.tick();
      this.#updateRetention();
      this.uploads?.tick();
      this.#tellWait();
      this.#tellState();
      // A change of `manifestNumber` alone is not urgent, and goes out with the next periodic report.
      const report = this.#archive && { ...this.report, manifestNumber: undefined };
      if (isDeepStrictEqual(report, this.#told.report)) return;
      this.#told.report = report;
      network.changed?.();
    });
  }

  /**
   * D8: keeps all backups until the store's retention is known. This process's own option counts if it is longer, because
   * the process may be about to apply it.
   */
  #updateRetention(): void {
    const { settings, settingsState } = this.#deps;
    if (this.#uploadOptions === undefined || !this.uploads?.areLoaded) return;
    const inForce = settingsState()?.inForce['backup-retention-ms'] ?? limits.backupRetentionMsMax;
    const own = settings.givenSettings['backup-retention-ms'] ?? 0;
    this.#uploadOptions.retentionMs = Math.max(Number(inForce), Number(own));
  }

  get #ownWait(): ArchiveWait | undefined {
    return this.restore.wait ?? this.#admission?.wait ?? this.#check?.wait;
  }

  /**
   * Emits `archiveWait` when the reason for waiting changes. Falls back to a peer's progress, because a replica, or a
   * voter that has finished its own restore, has no leader until a majority of the initial voters has finished.
   */
  #tellWait(): void {
    const other = this.#peers.find(({ progress }) => progress !== undefined);
    const ofOther = other && {
      reason: `peer ${other.name} reports that ${other.progress}`,
      endsByItself: true,
    };
    const wait = this.#ownWait ?? ofOther;
    if (wait !== undefined) this.#deps.debug?.(`waits for the archive: ${wait.reason} (B5)`);
    if (!isDeepStrictEqual(wait, this.#told.wait)) this.#deps.emit({ event: 'archiveWait', wait });
    this.#told.wait = wait;
  }

  /**
   * Emits an event when uploads start working or start failing. To avoid duplicate events, errors count as equal if
   * they differ only in words with digits (object names), and all `IO` errors count as equal.
   */
  #tellState(): void {
    const { archive, timeline, error, lagMs } = this.uploads?.status() ?? {};
    const isWorking = archive !== undefined && timeline !== undefined && lagMs !== undefined;
    const failure = error?.code === 'ARCHIVE' ? error.message.replace(/\S*\d\S*/g, '') : error?.code;
    const state = failure ?? (isWorking && `timeline ${timeline}`);
    if (state === false || state === this.#told.state) return;
    this.#told.state = state;
    if (error !== undefined) this.#deps.emit({ event: 'backupFailed', ...error });
    else if (isWorking) this.#deps.emit({ event: 'backup', archive, timeline });
  }
}

/**
 * Takes, sends and receives the snapshots of one shard. A snapshot is taken when the log has grown, and sent to
 * followers that need entries which the log no longer contains. It is an RDB file with its last index and term, clocks
 * and sessions in AUX fields (rules S1 to S9, X5).
 */

import { attempt, isBug, logBug } from '../../base/bugs.ts';
import { storeClosed } from '../../base/errors.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { shortageOf } from '../../base/shortage.ts';
import { delay, within } from '../../base/wait.ts';
import { MovedError } from '../../disk/durable-file.ts';
import { FrameKind } from '../../net/codec/frame.ts';
import {
  decodeSnapshotAck,
  decodeSnapshotChunk,
  decodeSnapshotOffer,
  encodeSnapshotChunk,
  encodeSnapshotOffer,
  encodeSnapshotRefusal,
  NO_TRANSFER,
  type SnapshotAck,
} from '../../net/codec/snapshot-codec.ts';
import type { EntryId, LogIndex, MemberId, Term } from '../../raft/types.ts';
import type { Watched } from '../../rdb/index.ts';
import type { Work } from '../../status/progress.ts';
import { SnapshotHealth } from '../damage/snapshot-health.ts';
import { failureOf } from '../failure.ts';
import { isCloseBehind } from '../followers.ts';
import { indexForStandbys, lagBytes } from '../shard/compaction.ts';
import { ApplyPause, RECEIVE_MS_MAX } from './apply-pause.ts';
import type { LogUsage } from './log-budget.ts';
import { ACK_TIMEOUT_MS, LOAD_BYTES_PER_MS, OutgoingTransfer } from './outgoing-transfer.ts';
import { indexBeforeWork, loadMs } from './replay-cost.ts';
import { describeApplied, isClosingWithoutDir, logExceedsData, type SnapshotsDeps } from './snapshot-deps.ts';
import { SnapshotReceiver } from './snapshot-receiver.ts';
import { openFileSource, type SnapshotSource } from './snapshot-source.ts';
import { SnapshotStatistics } from './snapshot-statistics.ts';
import { StreamQueue } from './stream-queue.ts';

/** The backoff after a failed snapshot, for example on a full disk. */
const RETRY_MS = 10_000;
const CLOSING_RETRY_MS = 1_000;
/** Jitter: a shard's snapshot threshold is randomly up to this fraction below the log budget. */
const LIMIT_SPREAD = 0.25;
/** By how much the logs may exceed their budget while an upload to the archive delays a snapshot. */
const OVERDUE_BYTES = 256 * 1024 * 1024;
/** How often to check the lag of followers. */
const LIMIT_EVERY_MS = 100;
/** How often to read the size of the data while it changes. */
const MEASURE_EVERY_MS = 500;
/** How long to wait when the connection is full. */
const FULL_WAIT_MS = 5;
/** How often an empty chunk is sent while the next one is not ready. Far below {@link ACK_TIMEOUT_MS}. */
const KEEP_ALIVE_MS = 5_000;

/** The snapshots of one shard. With the option `copies`, `PartialModeSnapshots` extends them. */
export class Snapshots {
  readonly statistics: SnapshotStatistics;
  readonly health: SnapshotHealth;
  /** Why the last transfer to a follower has failed, while that follower still needs a snapshot. */
  readonly refusals = new Map<MemberId, Pick<SnapshotAck, 'state' | 'reason'>>();
  readonly #deps: SnapshotsDeps;
  readonly #streams: StreamQueue;
  protected readonly receiver: SnapshotReceiver;
  protected readonly outgoing = new Map<MemberId, OutgoingTransfer>();
  /**
   * For each follower, the index of the snapshot that it is receiving or has received on its current connection. The
   * log is retained from that index, which may throttle writes, so followers still waiting for a snapshot are left
   * out. A replica that is new to this leader starts with the base of the log.
   */
  protected readonly sent = new Map<MemberId, LogIndex>();
  /** For each connected replica, the last term in which this leader has begun to retain the log for it. */
  readonly #replicaTerms = new Map<MemberId, Term>();
  #retryAtMs = 0;
  /** The end of the backoff after an error in a transfer itself, for example a lack of file descriptors. */
  #resendAtMs = 0;
  /** Why the last snapshot has failed, and the followers that have been told. */
  #failure = { reason: '', informed: new Set<MemberId>() };
  /** A failed transfer to this peer is retried several times a second, but not reported again before this time. */
  #quietUntilMs = 0;
  #retryMs = RETRY_MS;
  #limitedAtMs = 0;
  readonly #usage: LogUsage;
  /** The applied index at which `LogUsage.dataBytes` was last updated, and when the next update may happen. */
  #measured = { index: -1, nextAtMs: 0 };
  /** The index of the last snapshot, and the memory that the keys used at about that time. */
  #base = { index: -1, dataBytes: 0 };
  /** The value of `LogBudget.compactions` when this log was last shortened. */
  #trimmedAt = 0;
  /** This shard may take its next snapshot once all logs together exceed this random fraction of their budget. */
  #dueFraction: number;
  #isRequested = false;
  /** Whether the next compaction is meant to free a full volume, and so deletes the newest segment too. */
  #freesVolume = false;
  #transfers = 0;
  /** The snapshot in progress, which resolves to its path. Work started by {@link runAlone} resolves to undefined. */
  #taking: Promise<string | undefined> | undefined;
  /** How much of the snapshot file in progress is written. Undefined while it waits for its turn. */
  #saved: Pick<Work, 'done' | 'total'> | undefined;
  readonly #noteSaved = (done: number, total: number): void => {
    this.#saved = { done, total };
  };
  #isRunningAlone = false;
  /** Since when a snapshot has been waiting for its turn. */
  #wantedAtMs = 0;
  /** Transfers and other work that may still use files. */
  readonly #pendingWork = new Set<Promise<void>>();
  #closed = false;
  readonly #closing = new AbortController();

  constructor(deps: SnapshotsDeps) {
    this.#deps = deps;
    this.#usage = deps.budget.usageOf(deps.shard);
    this.statistics = new SnapshotStatistics(deps.clock);
    const guarded: SnapshotsDeps = { ...deps, guardAndMaintain: (work) => this.#guardAndMaintain(work) };
    this.#streams = new StreamQueue(guarded, this.statistics);
    this.receiver = new SnapshotReceiver({
      ...guarded,
      track: (work) => this.#track(work),
      taking: () => this.#taking,
      saving: () => this.#taking && this.#saving,
      signal: this.#closing.signal,
      onBegun: () => this.receiving(),
      onFailed: (reason, state) => this.notReceived(reason, state),
    });
    this.health = new SnapshotHealth(deps, this.#closing.signal);
    // A promoted process has not loaded the file.
    this.inspect();
    this.#dueFraction = this.#randomDueFraction();
  }

  /**
   * Maintains the transfers, and takes a snapshot if the log has grown enough or the cluster version has risen. Takes
   * none while receiving a snapshot, which is about to replace the state anyway.
   */
  tick(): void {
    const { log, machine, store, driver, clock, budget } = this.#deps;
    if (this.#closed) return;
    this.receiver.tick();
    this.#streams.tick();
    const now = clock.now();
    if (now - this.#limitedAtMs >= LIMIT_EVERY_MS) {
      this.#limitedAtMs = now;
      this.#retainForNewReplicas();
      this.forgetFollowers();
      this.#limitWrites();
      // After a compaction, an empty follower needs a snapshot anyway.
      driver.preferSnapshots(driver.leads && driver.raft.base.index === 0 && logExceedsData(this.#deps, 0));
    }
    this.#measure(now);
    void this.health.verify();
    this.#usage.coverableBytes = this.#usage.coverableMs = 0;
    if (this.#taking !== undefined || this.receiver.isReceiving || now < this.#retryAtMs) return;
    const isReplacement = this.health.damage !== undefined && budget.mayBeginSave;
    const reason = this.whyDue() ?? (isReplacement ? 'the last one is damaged (S9)' : undefined);
    const isDue = reason !== undefined;
    // A snapshot that has failed may need the space of files that were retained for a follower that has since caught up.
    const mayTrim = this.#trimmedAt !== budget.compactions || (isDue && this.#retryAtMs > 0);
    if (mayTrim && driver.raft.base.index < log.base.index) this.#trim(log.base);
    if (!isDue) return;
    driver.raft.debug?.(
      `${store.isDurable ? 'takes a snapshot' : 'compacts its log'} at index ${machine.applied}, with ${log.bytes} bytes of log: ${reason}`,
    );
    this.#isRequested = false;
    this.#usage.coverableBytes = this.#usage.coverableMs = 0;
    this.#dueFraction = this.#randomDueFraction();
    // A peer without a directory reads nothing after a restart, so its log is compacted without a snapshot.
    if (store.isDurable) this.runReporting(this.#take().then(() => {}));
    else this.runReporting(this.#compact({ index: machine.applied, term: machine.appliedTerm }));
  }

  /** Looks for signs of damage in the snapshot file, unless a snapshot at the same index may be replacing it right now. */
  inspect(): void {
    const { machine, log } = this.#deps;
    if (this.#taking === undefined || machine.applied > log.base.index) this.health.inspect();
  }

  /** Called when the store closes, which is the last chance to replace a damaged file. Ends the backoffs. */
  beginClose(): void {
    this.inspect();
    this.health.resetBackoff();
    this.#retryMs = CLOSING_RETRY_MS;
    this.#retryAtMs = Math.min(this.#retryAtMs, this.#deps.clock.now());
  }

  /** Why the last snapshot has failed, until the next attempt is due. */
  get failure(): string | undefined {
    return this.#deps.clock.now() < this.#retryAtMs ? this.#failure.reason : undefined;
  }

  /** Like {@link failure}, but also while the next attempt begins. */
  get lastFailure(): string | undefined {
    return this.#deps.clock.now() < this.#retryAtMs + RETRY_MS
      ? this.#failure.reason || undefined
      : undefined;
  }

  /** A replica's lag counts towards the retained log, but must not throttle writes, even in another shard (rule C9). */
  #limitWrites(): void {
    const { shard, driver, transport, budget } = this.#deps;
    const members = driver.raft.followers().filter(({ id }) => !transport.isReplica(id));
    this.#usage.memberLagBytes = lagBytes(driver.raft, members, this.sent);
    const otherLagBytes = budget.total('memberLagBytes') - this.#usage.memberLagBytes;
    const followerLagBytes = driver.limitWrites(this.sent, { ...budget.allowanceOf(shard), otherLagBytes });
    const standbyIndex = this.#standbyIndex;
    const standbyLagBytes = standbyIndex === undefined ? 0 : driver.raft.bytesAfter(standbyIndex);
    this.#usage.lagBytes = Math.max(followerLagBytes, standbyLagBytes);
  }

  get #standbyIndex(): LogIndex | undefined {
    const { driver, transport } = this.#deps;
    return driver.leads ? indexForStandbys(driver.raft, transport) : undefined;
  }

  /** A standby must never make a write fail, so the log is retained for it only while the next log and snapshot fit beside it. */
  #affordableStandbyIndex(): LogIndex | undefined {
    const { budget, store } = this.#deps;
    const index = this.#standbyIndex;
    if (index === undefined) return undefined;
    // If the directory is gone, the disk thread reports that.
    const freeBytes = attempt(() => store.freeBytes()) ?? Number.POSITIVE_INFINITY;
    return freeBytes < 2 * budget.bytesMax + budget.total('dataBytes') ? undefined : index;
  }

  /** Updates the sizes of the log and the data. */
  #measure(nowMs: number): void {
    const { log, machine } = this.#deps;
    this.#usage.bytes = log.bytes;
    if (this.receiver.isReceiving) return;
    const hasNewBase = this.#base.index !== log.base.index;
    if (!hasNewBase && (this.#measured.index === machine.applied || nowMs < this.#measured.nextAtMs)) return;
    this.#measured = { index: machine.applied, nextAtMs: nowMs + MEASURE_EVERY_MS };
    this.#usage.dataBytes = machine.memoryBytes;
    if (hasNewBase) this.#base = { index: log.base.index, dataBytes: this.#usage.dataBytes };
  }

  /** Whether no snapshot is being taken, sent or received, and the shard is still open. */
  protected get isIdle(): boolean {
    return !this.#closed && this.#pendingWork.size === 0 && !this.receiver.isReceiving;
  }

  /** Starts `work`, which writes a snapshot. Does nothing while busy or backing off, so the caller must retry. */
  runAlone(work: (watched: Required<Watched>) => Promise<void>): void {
    if (!this.isIdle || this.#deps.clock.now() < this.#retryAtMs) return;
    this.#isRunningAlone = true;
    this.#wantedAtMs = this.#deps.clock.now();
    const done = work({ signal: this.#closing.signal, onProgress: this.#noteSaved }).finally(() => {
      this.#taking = this.#saved = undefined;
      this.#isRunningAlone = false;
    });
    this.#taking = done.then(() => undefined);
    this.runReporting(this.#taking.then(() => {}));
  }

  /**
   * A replica can be in the middle of joining without a snapshot from this leader: it is loading that of the previous
   * leader, as during a reload, or it is replaying the log. A compaction would make it load all the data again.
   */
  #retainForNewReplicas(): void {
    const { transport, driver } = this.#deps;
    for (const { id } of driver.raft.followers()) {
      if (!transport.isReplica(id)) continue;
      const { term } = driver.raft.status();
      if (this.#replicaTerms.get(id) === term) continue;
      this.#replicaTerms.set(id, term);
      if (!this.outgoing.has(id)) this.sent.set(id, driver.raft.base.index);
    }
  }

  /** Stops retaining the log for replicas that have caught up (C9), and forgets outdated refusals. */
  protected forgetFollowers(): void {
    const { transport, driver } = this.#deps;
    for (const id of this.sent.keys())
      if (transport.isReplica(id) && !this.outgoing.has(id) && isCloseBehind(driver.raft, id))
        this.sent.delete(id);
    for (const id of this.refusals.keys())
      if (!driver.raft.followers().some((one) => one.id === id && one.state !== 'replicate'))
        this.refusals.delete(id);
  }

  /** Returns why this shard should take a snapshot now, if it should, and records how much of its log that would cover. */
  protected whyDue(): string | undefined {
    const { shard, log, driver, machine, budget, isOutdated, fullVolume, clock } = this.#deps;
    if (machine.applied <= log.base.index) return undefined;
    if ((this.#isRequested || isOutdated(log.base)) && budget.mayBeginSave)
      return this.#isRequested ? 'one was requested' : 'the cluster version has risen';
    if (this.isPostponed) return undefined;
    this.#freesVolume =
      !driver.applying && fullVolume?.prepareCompaction(clock.now(), machine.applied) === true;
    if (this.#freesVolume) return 'the volume is full';
    // A restarted peer has a long log, but has applied little of it. If all entries counted, it would take a
    // snapshot near the start of its log, which frees almost nothing.
    this.#usage.coverableBytes = Math.max(0, log.bytes - driver.raft.bytesAfter(machine.applied));
    // After a `FLUSHALL`, the log is cheap to replay, but each start would first load all the deleted keys.
    const deletedBytes = Math.max(0, this.#base.dataBytes - this.#usage.dataBytes);
    this.#usage.coverableMs = machine.workMsAfter(log.base.index) + loadMs(deletedBytes);
    return budget.isDue(shard, this.#dueFraction) ? 'the logs have outgrown their budget' : undefined;
  }

  /**
   * Returns a random fraction of the budget, from 0.75 to 1. All peers have the same log. With equal
   * limits they would take their snapshots at the same time, and a majority would be slow or out of disk
   * space.
   */
  #randomDueFraction(): number {
    return 1 - (LIMIT_SPREAD * this.#deps.clock.random32()) / 2 ** 32;
  }

  /** Requests a snapshot on an upcoming tick, if any entry was applied since the last snapshot. */
  request(): void {
    if (this.#deps.machine.applied > this.#deps.log.base.index) this.#isRequested = true;
  }

  /** Whether a snapshot is requested or being taken. */
  get isCompacting(): boolean {
    const { machine, log } = this.#deps;
    return this.#taking !== undefined || (this.#isRequested && machine.applied > log.base.index);
  }

  /** Whether snapshots triggered by log size or by archive uploads are on hold. An upload in progress continues. */
  get isPostponed(): boolean {
    return false;
  }

  /** Whether a snapshot is being received or loaded. */
  get isReceiving(): boolean {
    return this.receiver.isReceiving;
  }

  /**
   * Whether an archive upload must yield, because a keyspace supports only one snapshot at a time (rule S4). True if a
   * follower is waiting for a snapshot, this peer is receiving one, or a local snapshot waits while the logs are far
   * over budget or the previous one is damaged.
   */
  get needsKeyspace(): boolean {
    const { budget } = this.#deps;
    const isUrgent = () =>
      this.health.damage !== undefined || budget.total('bytes') > OVERDUE_BYTES + budget.bytesMax;
    const isOverdue = this.#taking !== undefined && isUrgent();
    return this.#isAwaited || isOverdue || this.receiver.isReceiving;
  }

  /** Whether a follower is waiting for its transfer to begin. */
  get #isAwaited(): boolean {
    return [...this.outgoing.keys()].some((to) => !this.sent.has(to));
  }

  /** The snapshot that this peer is receiving, or that a follower or a recovery is waiting for. */
  get work(): Work | undefined {
    return this.#isAwaited || this.#isRunningAlone ? this.progress : this.receiver.work;
  }

  /** How far this peer has come in getting a usable snapshot. */
  get progress(): Work {
    return this.receiver.work ?? this.health.work ?? this.#saving;
  }

  /**
   * A snapshot first waits for the running command, for large requests (rule X6), and for any save by the application.
   * That save runs on another thread and may hang, so it gets only the time that a slow disk would need.
   */
  get #saving(): Work {
    const { shard, driver, clock, machine } = this.#deps;
    const measured = this.#saved ?? this.#streams.progress;
    const { done = 0, total = 0 } = measured ?? {};
    const isInTime = () =>
      clock.now() - this.#wantedAtMs < RECEIVE_MS_MAX + machine.memoryBytes / LOAD_BYTES_PER_MS;
    const endsByItself = measured === undefined && (driver.applying || isInTime());
    return { step: 'save', shard, done, total, position: done, endsByItself };
  }

  /** Sends a snapshot to a follower. */
  send(to: MemberId): void {
    // A transfer in flight covers this request too. When it ends, the Raft core probes the follower and decides again.
    if (this.#closed || this.outgoing.has(to)) return;
    // A snapshot has just failed, probably on a full disk. Followers must not trigger a retry during the backoff.
    if (this.failure !== undefined && !this.#maySendFile(to) && !isClosingWithoutDir(this.#deps)) {
      this.#refuse(to);
      return;
    }
    if (!this.#isAwaited) this.#wantedAtMs = this.#deps.clock.now();
    this.sent.delete(to);
    const outgoing = new OutgoingTransfer(++this.#transfers, to, this.#deps.clock);
    this.outgoing.set(to, outgoing);
    const sending = this.#send(outgoing);
    // Catch-all: `runReporting` gets the same promise.
    sending.catch(() => {
      this.#resendAtMs = this.#deps.clock.now() + RETRY_MS;
    });
    this.runReporting(sending);
  }

  /** S6: whether the existing file will do for this follower, so that the backoff need not delay it. */
  #maySendFile(to: MemberId): boolean {
    const { log, store, clock } = this.#deps;
    const isRecentEnough = log.base.index >= Math.max(1, this.oldestIndexFor(to));
    return (
      store.isDurable && isRecentEnough && this.health.damage === undefined && clock.now() >= this.#resendAtMs
    );
  }

  /** Declines to send a snapshot now, and tells the follower why. The Raft core asks again. */
  #refuse(to: MemberId): void {
    const { shard, transport, driver } = this.#deps;
    const reason = `the leader cannot take a snapshot (${this.#failure.reason})`;
    const refusal = { transfer: NO_TRANSFER, state: 'refused', reason } as const;
    driver.raft.debug?.(`sends no snapshot to ${driver.raft.nameOf(to)}: ${reason}`);
    this.refusals.set(to, refusal);
    // Notify once per failure. Raft asks several times a second, and a process that copies the shard for a save gives up
    // after a few refusals (H1).
    if (!this.#failure.informed.has(to)) transport.snapshot(to, encodeSnapshotRefusal(shard, refusal));
    this.#failure.informed.add(to);
    this.#guardAndMaintain(() => this.#failed(to));
  }

  /** Handles a frame of a transfer. */
  frame(from: MemberId, kind: FrameKind, body: Buffer): void {
    if (this.#closed) return;
    if (kind === FrameKind.snapshotAck) this.#onAck(from, decodeSnapshotAck(body));
    else if (kind === FrameKind.snapshotOffer) this.receiver.onOffer(from, decodeSnapshotOffer(body));
    else if (kind === FrameKind.snapshotChunk) this.receiver.onChunk(from, decodeSnapshotChunk(body));
  }

  #onAck(from: MemberId, ack: SnapshotAck): void {
    if (ack.state === 'unreadable')
      this.health.suspect(`another process cannot load the snapshot (${ack.reason})`);
    else if (ack.transfer === NO_TRANSFER) {
      this.receiving();
      this.notReceived(ack.reason, ack.state);
    } else this.outgoing.get(from)?.onAck(ack);
  }

  /** Aborts the transfers to and from a disconnected peer. */
  peerDown(peer: MemberId): void {
    this.sent.delete(peer);
    this.#replicaTerms.delete(peer);
    this.#failure.informed.delete(peer);
    this.outgoing.get(peer)?.end();
    this.receiver.peerDown(peer);
  }

  /** Ends all transfers. Resolves when no file is in use any more. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#closing.abort(storeClosed());
    for (const outgoing of this.outgoing.values()) outgoing.end();
    this.receiver.close();
    while (this.#pendingWork.size > 0) await Promise.all(this.#pendingWork);
    await this.health.close();
    this.inspect();
  }

  /** {@link Snapshots.close} waits for this work. */
  #track(work: Promise<void>): void {
    // Catch-all: the caller handles the errors of `work`.
    const ended = work.finally(() => this.#pendingWork.delete(ended)).catch(() => {});
    this.#pendingWork.add(ended);
  }

  /**
   * Takes a snapshot of the applied state and records its last index and term in the log. Resolves to its path, or to
   * undefined if {@link runAlone} work was already running.
   */
  #take(): Promise<string | undefined> {
    this.#taking ??= this.statistics.observe(this.#takeNow()).finally(() => {
      this.#taking = undefined;
    });
    return this.#taking;
  }

  async #takeNow(): Promise<string> {
    const { machine, store } = this.#deps;
    this.#wantedAtMs = this.#deps.clock.now();
    const pause = new ApplyPause(this.#deps, (work) => this.#guardAndMaintain(work));
    const describe = () => {
      const described = pause.tryPause() ? describeApplied(this.#deps) : undefined;
      this.#saved = described && { done: 0, total: 0 };
      return described;
    };
    const saving = store.save(machine.id, describe, this.#closing.signal, this.#noteSaved);
    this.#usage.saves = 1;
    const { entryId, path, memoryBytes } = await saving.finally(() => {
      this.#usage.saves = 0;
      this.#saved = undefined;
      pause.end();
    });
    await this.#compact(entryId);
    this.#base = { index: entryId.index, dataBytes: memoryBytes };
    await store.keepOnly(entryId);
    return path;
  }

  /** Records `entryId` in the log, and removes the entries that no follower needs. */
  async #compact(entryId: EntryId): Promise<void> {
    const { shard, log, budget } = this.#deps;
    const { bytes } = log;
    await log.setBase(entryId);
    budget.compacted(shard, bytes);
    this.#trim(entryId);
    this.shortenFiles();
  }

  /** Removes the newest segment too, if necessary. That deletes nothing if an entry follows the snapshot. */
  protected shortenFiles(): void {
    if (this.#freesVolume) this.#deps.log.compact(Number.POSITIVE_INFINITY);
  }

  /**
   * Removes the entries up to `entryId` that exceed this shard's share of the log budget. Runs again after other
   * shards take snapshots, because a shard that no longer receives writes would otherwise keep its share of the budget
   * forever.
   */
  #trim(entryId: EntryId): void {
    this.#trimmedAt = this.#deps.budget.compactions;
    this.removeEntries(entryId);
    // The files keep all retained entries, because they may be the only place that has them (rule R11).
    this.#deps.log.compact(this.#deps.driver.raft.base.index);
  }

  protected removeEntries(entryId: EntryId): void {
    const { shard, driver, machine, budget, hasFeeds } = this.#deps;
    const allowance = budget.allowanceOf(shard);
    // A restarted consumer of a change feed needs the entries, however long they take (rule S6).
    const cheapIndex = hasFeeds()
      ? 0
      : indexBeforeWork(machine, entryId.index, budget.workMsMax / allowance.shardCount);
    if (this.#freesVolume) driver.raft.compact(entryId.index);
    const archivedIndex = this.#deps.archivedIndex?.();
    const standbyIndex = this.#affordableStandbyIndex();
    driver.compact(entryId, { ...allowance, cheapIndex, archivedIndex, standbyIndex }, this.sent);
  }

  /**
   * Runs a transfer, and reports success to Raft only once the follower has loaded the snapshot. A follower that is
   * still syncing the file would reject a probe. The transfer would then count as failed, and the log after the
   * snapshot would no longer be retained.
   */
  async #send(outgoing: OutgoingTransfer): Promise<void> {
    const { driver, clock } = this.#deps;
    let sent: EntryId | undefined;
    try {
      const source = await this.#open(outgoing);
      const isSent =
        source !== undefined && (await this.#reading(this.#stream(outgoing, source)).finally(source.close));
      if (isSent && (await outgoing.waitUntilDurable())) sent = source.entryId;
    } finally {
      driver.raft.debug?.(
        sent === undefined
          ? `could not send a snapshot to ${driver.raft.nameOf(outgoing.to)}: ${outgoing.refusal?.reason ?? 'the transfer was interrupted'}`
          : `${driver.raft.nameOf(outgoing.to)} has loaded the snapshot at index ${sent.index}`,
      );
      this.outgoing.delete(outgoing.to);
      if (outgoing.refusal !== undefined) this.refusals.set(outgoing.to, outgoing.refusal);
      if (sent !== undefined) this.health.resetBackoff();
      this.#guardAndMaintain(() => {
        if (sent !== undefined) driver.raft.snapshotSent(clock.now(), outgoing.to, sent);
        else this.#failed(outgoing.to);
      });
    }
  }

  async #open(outgoing: OutgoingTransfer): Promise<SnapshotSource | undefined> {
    const { log, store } = this.#deps;
    const indexMin = this.oldestIndexFor(outgoing.to);
    // A peer without a directory compacts its log without a file, so it takes the snapshot only now.
    if (!store.isDurable) return this.#streams.open(outgoing, indexMin);
    if (log.base.index > 0 && this.failure === undefined && logExceedsData(this.#deps, log.base.index)) {
      // S6: if a newer snapshot fails, for example on a full disk, the follower can still use the previous one.
      const refreshed = this.#take().then(() => {});
      this.runReporting(refreshed);
      // Catch-all: `runReporting` has got the same promise.
      await refreshed.catch(() => {});
    }
    this.inspect();
    await this.health.verify();
    let path =
      log.base.index >= indexMin && this.health.damage === undefined ? store.pathOf(log.base) : undefined;
    while (path === undefined) path = await this.#take();
    return this.#reading(openFileSource(store.io, path, log.base));
  }

  /** Returns `work`, which reads the snapshot file, and suspects that file if it fails. */
  #reading<T>(work: Promise<T>): Promise<T> {
    work.catch((error) => {
      if (!isBug(error) && shortageOf(error) === undefined) this.health.suspect(messageOf(error));
    });
    return work;
  }

  /** Returns the lowest index of a snapshot that the follower accepts. */
  protected oldestIndexFor(_to: MemberId): LogIndex {
    return 0;
  }

  /** Reports a failed transfer to the Raft core, which probes the follower's log and may request another snapshot. */
  #failed(to: MemberId): void {
    const { driver, clock } = this.#deps;
    this.sent.delete(to);
    driver.raft.snapshotFailed(clock.now(), to);
  }

  /** Sends the offer and all chunks. Returns false if the transfer ends before. */
  async #stream(outgoing: OutgoingTransfer, source: SnapshotSource): Promise<boolean> {
    const { shard, self, driver } = this.#deps;
    const { transfer, to } = outgoing;
    const { entryId, sizeBytes } = source;
    driver.raft.debug?.(
      `offers the snapshot at index ${entryId.index} to ${driver.raft.nameOf(to)}: the log, which starts after index ${driver.raft.base.index}, would catch it up more slowly or not at all (S6)`,
    );
    this.sent.set(to, entryId.index);
    outgoing.totalBytes = sizeBytes;
    const term = driver.raft.status().term;
    const offer = encodeSnapshotOffer(shard, { transfer, from: self, term, entryId, sizeBytes });
    if (!(await this.#sendFrame(outgoing, entryId, offer))) return false;
    for (let offset = 0; ;) {
      const chunk = await this.#nextChunk(outgoing, source, offset);
      if (chunk === undefined || !(await outgoing.waitForCredit(offset + chunk.data.length))) return false;
      if (!outgoing.needsChunks) return true;
      const frame = encodeSnapshotChunk(shard, { transfer, offset, ...chunk });
      if (!(await this.#sendFrame(outgoing, entryId, frame))) return false;
      if (chunk.last) return true;
      offset += chunk.data.length;
    }
  }

  /**
   * Returns the chunk at `offset`, or undefined if the transfer ends first. Encoding one huge value can take longer
   * than the follower's timeout, and every retry would fail at the same value. So empty chunks are sent as keep-alives.
   */
  async #nextChunk(
    outgoing: OutgoingTransfer,
    source: SnapshotSource,
    offset: number,
  ): ReturnType<SnapshotSource['next']> {
    const { shard, clock } = this.#deps;
    const next = source.next();
    for (;;) {
      const chunk = await within(next, KEEP_ALIVE_MS, { clock, onLate: () => 'late' as const });
      if (chunk !== 'late') return chunk;
      const empty = { transfer: outgoing.transfer, offset, data: new Uint8Array(), last: false };
      if (await this.#sendFrame(outgoing, source.entryId, encodeSnapshotChunk(shard, empty))) continue;
      // `source.next()` is still pending. End the transfer so that the call stops instead of using a closed source.
      outgoing.end();
      return undefined;
    }
  }

  /**
   * Sends one frame of a transfer, waiting while the connection is full. Each attempt is preceded by a `snapshotChunk`
   * message, which makes the follower keep honoring this leader's lease (rule E4). Returns false if this peer is no
   * longer the leader, the transfer has ended, or the connection closes or stays full.
   */
  async #sendFrame(outgoing: OutgoingTransfer, entryId: EntryId, frame: Buffer): Promise<boolean> {
    const { transport, driver, clock } = this.#deps;
    const { to } = outgoing;
    const deadlineMs = clock.now() + ACK_TIMEOUT_MS;
    for (let isFirst = true; !outgoing.hasEnded && clock.now() <= deadlineMs; isFirst = false) {
      const sign = driver.raft.snapshotChunk(clock.now(), to, entryId);
      if (this.#closed || sign === undefined || !transport.isUp(to)) return false;
      transport.message(sign);
      if (transport.hasCapacityForChunk(to) && transport.snapshot(to, frame)) return true;
      // The connection is usually full only because the chunks of this turn are not written yet.
      await (isFirst ? new Promise<void>((resolve) => clock.defer(resolve)) : delay(clock, FULL_WAIT_MS));
    }
    return false;
  }

  /**
   * Tracks `work`, and reports its failure. An error that a retry may cure only starts a backoff, because the log is still
   * complete: the disk may have room for the log but not for a snapshot.
   */
  protected runReporting(work: Promise<void>): void {
    this.#track(work);
    work.catch((error: unknown) => {
      if (this.#closed) return logBug(error);
      const message = `a snapshot of shard ${this.#deps.shard}: ${messageOf(error)}`;
      const isPermanent = isBug(error) || codeOf(error) === 'FAULTED' || error instanceof MovedError;
      if (isPermanent) this.#deps.fault({ ...failureOf(error), message });
      else {
        this.#deps.driver.raft.debug?.(
          `takes no snapshot for ${this.#retryMs} ms: the last one has failed: ${messageOf(error)}`,
        );
        this.#retryAtMs = this.#deps.clock.now() + this.#retryMs;
        this.#failure = { reason: messageOf(error), informed: new Set() };
        this.#deps.failed({
          code: 'IO',
          message: `${message}; the next attempt is in ${this.#retryMs / 1000} s`,
        });
      }
    });
  }

  /** Hook: called for each attempt to send this peer a snapshot. */
  protected receiving(): void {}

  /** Reports why such an attempt has failed. */
  protected notReceived(reason: string, state: SnapshotAck['state']): void {
    const { shard, clock, retrying, failed } = this.#deps;
    const message = `the snapshot of shard ${shard} was not received: ${reason}`;
    retrying?.(message);
    if (state !== 'failed' || clock.now() < this.#quietUntilMs) return;
    this.#quietUntilMs = clock.now() + RETRY_MS;
    failed({ code: 'IO', message });
  }

  #guardAndMaintain(work: () => void): void {
    if (!this.#closed) this.#deps.guardAndMaintain(work);
  }
}

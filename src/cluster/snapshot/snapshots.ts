/**
 * Takes, sends and receives the snapshots of one shard. A snapshot is taken when the log has grown, and sent
 * to followers that need entries which the log no longer contains. It is an RDB file with its mark, clocks
 * and sessions in AUX fields (rules S1 to S4, X5). Committed entries wait while a snapshot is loaded, but
 * heartbeats and votes continue.
 */

import { HoldfastError } from '../../errors.js';
import { codeOf, messageOf } from '../../kinds.js';
import { SHORTAGE_RETRY_MS } from '../../log/waiting-disk.js';
import { FrameKind } from '../../net/codec/frame.js';
import {
  decodeSnapshotAck,
  decodeSnapshotChunk,
  decodeSnapshotOffer,
  encodeSnapshotAck,
  encodeSnapshotChunk,
  encodeSnapshotOffer,
  type SnapshotAck,
  type SnapshotChunk,
  type SnapshotOffer,
} from '../../net/codec/snapshot-codec.js';
import type { LogIndex, MemberId, SnapshotMark } from '../../raft/types.js';
import type { Copying } from '../protocol.js';
import { ApplyPause } from './apply-pause.js';
import { createDraft, type Draft } from './draft.js';
import { ACK_TIMEOUT_MS, OutgoingTransfer } from './outgoing-transfer.js';
import { describeApplied, type SnapshotsDeps } from './snapshot-deps.js';
import { CHUNK_BYTES, openFileSource, type SnapshotSource } from './snapshot-source.js';
import { SnapshotStatistics } from './snapshot-statistics.js';
import type { SnapshotState } from './snapshot-store.js';
import { StreamQueue } from './stream-queue.js';

/** Bytes that may be sent before the follower has written them. */
const CREDIT_BYTES = 8 * CHUNK_BYTES;
/** After a snapshot failed, for example because the disk is full, the next one is tried after this time. */
export const RETRY_MS = 10_000;
/** How often to check the lag of followers that were sent a snapshot. */
const LIMIT_EVERY_MS = 100;
/** How long to wait when the connection is full. */
const FULL_WAIT_MS = 5;

/** The transfer of a snapshot from a leader. */
interface IncomingTransfer {
  readonly from: MemberId;
  readonly offer: SnapshotOffer;
  readonly draft: Draft;
  /** Number of bytes received, and number of bytes written. */
  received: number;
  written: number;
  /** The last chunk has arrived. */
  isComplete: boolean;
  /** Writes the received bytes in order. */
  work: Promise<void>;
  /** When the last chunk arrived. */
  heardAtMs: number;
  /** The Raft core has accepted the snapshot, so it is loaded even if the leader disconnects. */
  installing: boolean;
  ended: boolean;
}

/** The snapshots of one shard. */
export class Snapshots {
  readonly statistics: SnapshotStatistics;
  readonly #deps: SnapshotsDeps;
  readonly #streams: StreamQueue;
  readonly #outgoing = new Map<MemberId, OutgoingTransfer>();
  /** For each follower, the index of the last snapshot that was sent over its current connection. */
  readonly #sent = new Map<MemberId, LogIndex>();
  #retryAtMs = 0;
  /** Whether the log and the files still have the data that {@link drop} has freed. */
  #isDropUnsaved = false;
  #limitedAtMs = 0;
  /** Size of the log above which the next snapshot is taken. */
  #logBytesMax: number;
  /** Followers that need another snapshot while a transfer to them is in progress. */
  readonly #requestedAgain = new Set<MemberId>();
  #incoming: IncomingTransfer | undefined;
  /** The newest reply to each peer that could not be sent because its connection was full. */
  readonly #unsentReplies = new Map<MemberId, Uint8Array>();
  #transfers = 0;
  /** The snapshot that is being taken. The work of {@link runAlone} has no path. */
  #taking: Promise<string | undefined> | undefined;
  /** Transfers and other work that may still use files. */
  readonly #pendingWork = new Set<Promise<void>>();
  #closed = false;
  readonly #closing = new AbortController();

  constructor(deps: SnapshotsDeps) {
    this.#deps = deps;
    this.statistics = new SnapshotStatistics(deps.clock);
    this.#streams = new StreamQueue({ ...deps, guard: (work) => this.#guard(work) }, this.statistics);
    this.#logBytesMax = this.#randomLogBytesMax();
  }

  /**
   * Maintains the transfers, and takes a snapshot if the log has grown enough or the cluster version has
   * risen. It takes none while one is received, because that one will replace the state.
   */
  tick(): void {
    const { log, machine, store, host, clock } = this.#deps;
    if (this.#closed) return;
    this.#endStaleTransfer();
    this.#streams.tick();
    for (const [to, frame] of this.#unsentReplies) this.#reply(to, frame);
    const now = clock.now();
    if (now - this.#limitedAtMs >= LIMIT_EVERY_MS) {
      this.#limitedAtMs = now;
      this.#forgetGuests();
      host.limitWrites(this.#sent, this.#deps.logBytesMax);
    }
    if (this.#taking !== undefined || this.#incoming !== undefined || now < this.#retryAtMs) return;
    const isDue = machine.applied > log.mark.index && (this.#isLogLong || this.#deps.isOutdated(log.mark));
    if (!isDue && !(this.#isDropUnsaved && host.raft.holding.isDropped)) return;
    this.#logBytesMax = this.#randomLogBytesMax();
    // A peer without a directory reads nothing after a restart, so its log is compacted without a snapshot.
    if (store.isDurable) this.#runReporting(this.#take().then(() => {}));
    else this.#runReporting(this.#compact({ index: machine.applied, term: machine.appliedTerm }));
  }

  /**
   * H7: frees the keys, unless a snapshot uses them. The next tick replaces the files by a snapshot without keys. After a
   * crash before that, the previous files are still complete, and the process drops the shard again.
   */
  drop(): void {
    const { host, machine } = this.#deps;
    if (this.#closed || this.#pendingWork.size > 0 || this.#incoming !== undefined) return;
    host.raft.holding.isDropped = true;
    machine.drop();
    this.#isDropUnsaved = true;
  }

  /** Starts `work`, which writes a snapshot, unless another one is taken or transferred. The caller then tries again. */
  runAlone(work: (signal: AbortSignal) => Promise<void>): void {
    const isBusy = this.#pendingWork.size > 0 || this.#incoming !== undefined;
    if (this.#closed || isBusy || this.#deps.clock.now() < this.#retryAtMs) return;
    const done = work(this.#closing.signal).finally(() => {
      this.#taking = undefined;
    });
    this.#taking = done.then(() => undefined);
    this.#runReporting(this.#taking.then(() => {}));
  }

  /** A process that no longer follows must not slow down the writes by its old position when it asks again. */
  #forgetGuests(): void {
    const { raft } = this.#deps.host;
    if (!raft.holding.isSpread || this.#sent.size === 0) return;
    const following = raft.followers().map(({ id }) => id);
    for (const id of this.#sent.keys()) {
      if (following.includes(id)) continue;
      this.#sent.delete(id);
      this.#outgoing.get(id)?.end();
    }
  }

  /**
   * Whether the applied part of the log exceeds the limit. A restarted peer has a long log, but has applied
   * little of it. If all entries counted, it would take a snapshot near the start of its log, which frees
   * almost nothing.
   */
  get #isLogLong(): boolean {
    const { log, host, machine } = this.#deps;
    if (log.bytes <= this.#logBytesMax) return false;
    return log.bytes - host.raft.bytesAfter(machine.applied) > this.#logBytesMax;
  }

  /**
   * Returns a random limit of 75 to 100 % of the configured one. All peers have the same log. With equal
   * limits they would take their snapshots at the same time, and a majority would be slow or out of disk
   * space.
   */
  #randomLogBytesMax(): number {
    const { logBytesMax, clock } = this.#deps;
    return logBytesMax * (1 - (0.25 * clock.random32()) / 2 ** 32);
  }

  /** Lets the next tick take a snapshot if any entry was applied since the last one. */
  request(): void {
    if (this.#deps.machine.applied > this.#deps.log.mark.index) this.#logBytesMax = 0;
  }

  /** Whether a snapshot is requested or being taken. */
  get isCompacting(): boolean {
    const { machine, log } = this.#deps;
    return this.#taking !== undefined || (this.#logBytesMax === 0 && machine.applied > log.mark.index);
  }

  /** Sends a snapshot to a follower. */
  send(to: MemberId): void {
    if (this.#closed) return;
    // A snapshot has just failed, probably on a full disk. Followers must not trigger another attempt before
    // the pause ends.
    if (this.#deps.clock.now() < this.#retryAtMs) {
      this.#guard(() => this.#failed(to));
      return;
    }
    const before = this.#outgoing.get(to);
    if (before !== undefined) {
      // A transfer to this follower is still open. When it ends, the new request is reported as failed, so
      // that the Raft core probes and decides again.
      this.#requestedAgain.add(to);
      // The Raft core requests another one only after it has waited long enough for the last acknowledgement.
      if (before.isSent) before.end();
      return;
    }
    const outgoing = new OutgoingTransfer(++this.#transfers, to, this.#deps.clock);
    this.#outgoing.set(to, outgoing);
    this.#runReporting(
      this.#send(outgoing).finally(() => {
        this.#outgoing.delete(to);
        if (this.#requestedAgain.delete(to)) this.#guard(() => this.#failed(to));
      }),
    );
  }

  /** Returns the progress of the transfer to a follower, or undefined if there is none. */
  progressOf(to: MemberId): Omit<Copying, 'id'> | undefined {
    const outgoing = this.#outgoing.get(to);
    if (outgoing === undefined) return undefined;
    const { transfer, sentBytes, totalBytes } = outgoing;
    return { transfer, sentBytes, totalBytes };
  }

  /** Handles a frame of a transfer. */
  frame(from: MemberId, kind: FrameKind, body: Buffer): void {
    if (this.#closed) return;
    if (kind === FrameKind.snapshotAck) this.#outgoing.get(from)?.onAck(decodeSnapshotAck(body));
    else if (kind === FrameKind.snapshotOffer) this.#offered(from, decodeSnapshotOffer(body));
    else if (kind === FrameKind.snapshotChunk) this.#chunk(from, decodeSnapshotChunk(body));
  }

  /** The connections to a peer are closed, so its transfers end. */
  peerDown(peer: MemberId): void {
    this.#sent.delete(peer);
    this.#outgoing.get(peer)?.end();
    const incoming = this.#incoming;
    if (incoming?.from === peer && !incoming.installing) this.#abandon(incoming);
  }

  /** Ends all transfers. Resolves when no file is in use any more. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#closing.abort(new HoldfastError('CLOSED', 'the store is closed'));
    for (const outgoing of this.#outgoing.values()) outgoing.end();
    if (this.#incoming !== undefined) this.#abandon(this.#incoming);
    while (this.#pendingWork.size > 0) await Promise.allSettled(this.#pendingWork);
  }

  /** {@link Snapshots.close} waits for this work. */
  #track(work: Promise<void>): void {
    const ended = work.finally(() => this.#pendingWork.delete(ended)).catch(() => {});
    this.#pendingWork.add(ended);
  }

  /** Takes a snapshot of the applied entries and records its mark in the log. Returns its path, unless other work ran instead. */
  #take(): Promise<string | undefined> {
    this.#taking ??= this.statistics.observe(this.#takeNow()).finally(() => {
      this.#taking = undefined;
    });
    return this.#taking;
  }

  async #takeNow(): Promise<string> {
    const { machine, store } = this.#deps;
    const pause = new ApplyPause(this.#deps, (work) => this.#guard(work));
    const describe = () => (pause.reached() ? describeApplied(this.#deps) : undefined);
    const saving = store.save(machine.id, describe, this.#closing.signal);
    const { mark, path } = await saving.finally(() => pause.end());
    await this.#compact(mark);
    await store.keepOnly(mark);
    return path;
  }

  /** Records `mark` in the log, and removes the entries that no follower needs. */
  async #compact(mark: SnapshotMark): Promise<void> {
    const { host, log, logBytesMax } = this.#deps;
    await log.setMark(mark);
    host.compact(mark, logBytesMax, this.#sent);
    log.compact(mark.index);
    this.#isDropUnsaved = false;
  }

  async #send(outgoing: OutgoingTransfer): Promise<void> {
    const { host, clock } = this.#deps;
    let sent: SnapshotMark | undefined;
    try {
      const source = await this.#open(outgoing);
      if (source !== undefined && (await this.#stream(outgoing, source).finally(source.close)))
        sent = source.mark;
    } finally {
      this.#guard(() => {
        if (sent !== undefined) host.raft.snapshotSent(clock.now(), outgoing.to, sent);
        else this.#failed(outgoing.to);
      });
    }
    if (sent !== undefined) await outgoing.waitUntilDurable();
  }

  async #open(outgoing: OutgoingTransfer): Promise<SnapshotSource | undefined> {
    const { log, store, host, machine } = this.#deps;
    // A follower that has dropped its data accepts none from before its commit index (rule H7).
    const needsNewest = host.raft.followers().some(({ id, lacksData }) => id === outgoing.to && lacksData);
    const indexMin = needsNewest ? machine.applied : 0;
    // A peer without a directory compacts its log without a file, so it takes the snapshot only now.
    if (!store.isDurable) return this.#streams.open(outgoing, indexMin);
    let path = log.mark.index >= indexMin ? store.pathOf(log.mark) : undefined;
    while (path === undefined) path = await this.#take();
    return openFileSource(store.io, path, log.mark);
  }

  /** The follower has no snapshot. The Raft core asks for the end of its log, and may request another one. */
  #failed(to: MemberId): void {
    const { host, clock, log } = this.#deps;
    host.raft.snapshotFailed(clock.now(), to, log.mark);
  }

  /** Sends the offer and all chunks. Returns false if the transfer ends before. */
  async #stream(outgoing: OutgoingTransfer, source: SnapshotSource): Promise<boolean> {
    const { shard, self, host, log } = this.#deps;
    const { transfer, to } = outgoing;
    const { mark, sizeBytes } = source;
    this.#sent.set(to, mark.index);
    outgoing.totalBytes = sizeBytes;
    // A stream starts after the mark of the log. The log keeps no entries for a replica, so a compaction
    // during the transfer would make it useless. After this one, the next is as far away as possible.
    if (mark.index > log.mark.index) await this.#compact(mark);
    const term = host.raft.status().term;
    const header = new Uint8Array();
    const offer = encodeSnapshotOffer(shard, { transfer, from: self, term, mark, sizeBytes, header });
    if (!(await this.#sendFrame(outgoing, mark, offer))) return false;
    for (let offset = 0; ; ) {
      const chunk = await source.next();
      if (chunk === undefined || !(await outgoing.waitForCredit(offset + chunk.data.length))) return false;
      const frame = encodeSnapshotChunk(shard, { transfer, offset, ...chunk });
      if (!(await this.#sendFrame(outgoing, mark, frame))) return false;
      if (chunk.last) return true;
      offset += chunk.data.length;
    }
  }

  /**
   * Sends one frame of a transfer, and waits while the connection is full. A `snapshotChunk` message precedes
   * each attempt, so that the follower renews its promise (rule E4). Returns false if this peer is no longer
   * the leader, if the follower is not connected, or if the transfer has ended.
   */
  async #sendFrame(outgoing: OutgoingTransfer, mark: SnapshotMark, frame: Buffer): Promise<boolean> {
    const { transport, host, clock } = this.#deps;
    const { to } = outgoing;
    for (;;) {
      const sign = host.raft.snapshotChunk(clock.now(), to, mark);
      if (this.#closed || sign === undefined || !transport.isUp(to)) return false;
      transport.message(sign);
      if (transport.hasCapacityForChunk(to) && transport.snapshot(to, frame)) return true;
      await new Promise<void>((resolve) => clock.after(FULL_WAIT_MS, resolve));
      if (outgoing.hasEnded) return false;
    }
  }

  /**
   * A newer offer replaces the current transfer. While a snapshot is being loaded, all offers are refused.
   */
  #offered(from: MemberId, offer: SnapshotOffer): void {
    const { clock } = this.#deps;
    const before = this.#incoming;
    if (before?.isComplete) {
      this.#refuse(from, offer.transfer, 'another snapshot is being loaded');
      return;
    }
    // A delayed offer of an earlier leader must not end the transfer of the current one.
    if (!this.#isNewer(offer)) {
      this.#refuse(from, offer.transfer, 'this peer already has its entries');
      return;
    }
    if (before !== undefined) this.#reject(before, 'a newer snapshot is offered');
    let draft: Draft;
    try {
      draft = createDraft(this.#deps, offer);
    } catch (error) {
      // Without a directory, the draft needs a thread, which the system may refuse. The leader offers again.
      this.#refuse(from, offer.transfer, messageOf(error));
      return;
    }
    this.#incoming = {
      from,
      offer,
      draft,
      received: 0,
      written: 0,
      isComplete: false,
      work: Promise.resolve(),
      heardAtMs: clock.now(),
      installing: false,
      ended: false,
    };
    this.#acknowledge(this.#incoming, 'going');
  }

  /**
   * Whether the offer comes from a current leader, and contains entries that this peer has not applied. For
   * an outdated snapshot, `installSnapshot` is called only for its refusal. That reports the position of this
   * peer, so the leader continues with entries.
   */
  #isNewer({ term, mark }: SnapshotOffer): boolean {
    const { host, clock } = this.#deps;
    if (term < host.raft.status().term) return false;
    if (this.#isNeeded(mark)) return true;
    host.raft.installSnapshot(clock.now(), mark);
    return false;
  }

  #isNeeded({ index }: SnapshotMark): boolean {
    const { host, machine } = this.#deps;
    return index > machine.applied || (index === machine.applied && host.raft.holding.isDropped);
  }

  /**
   * Ends a transfer if its sender is silent, or if this peer has meanwhile applied the entries of the
   * snapshot. An open transfer keeps this peer from taking its own snapshots, so its log would grow without a
   * limit.
   */
  #endStaleTransfer(): void {
    const incoming = this.#incoming;
    if (incoming === undefined || incoming.isComplete) return;
    const silent = this.#deps.clock.now() - incoming.heardAtMs > ACK_TIMEOUT_MS;
    if (!silent && this.#isNeeded(incoming.offer.mark)) return;
    this.#reject(incoming, 'the transfer is stale');
  }

  #chunk(from: MemberId, chunk: SnapshotChunk): void {
    const incoming = this.#incoming;
    if (incoming === undefined || incoming.from !== from || incoming.offer.transfer !== chunk.transfer) {
      this.#refuse(from, chunk.transfer, 'the transfer has ended');
      return;
    }
    if (chunk.offset !== incoming.received) {
      this.#reject(incoming, `bytes from ${incoming.received} on are missing`);
      return;
    }
    // The chunk is written later, and the socket reuses its buffer before that, so the bytes are copied.
    const data = Buffer.from(chunk.data);
    incoming.received += data.length;
    incoming.isComplete ||= chunk.last;
    incoming.heardAtMs = this.#deps.clock.now();
    incoming.work = incoming.work.then(async () => {
      if (incoming.ended) return;
      await incoming.draft.write(data);
      incoming.written += data.length;
      if (chunk.last) await this.#finish(incoming);
      else this.#acknowledge(incoming, 'going');
    });
    this.#track(incoming.work);
    incoming.work.catch((error) => this.#reject(incoming, String(error)));
  }

  /** All bytes are received. Makes them durable, then loads the snapshot and records its mark in the log. */
  async #finish(incoming: IncomingTransfer): Promise<void> {
    const { host, log, store, clock } = this.#deps;
    const { mark } = incoming.offer;
    await incoming.draft.sync();
    // A snapshot that this peer is taking still reads the old keys. When it ends, it records its own mark and
    // removes all other snapshots, so it must end before this one is installed.
    await this.#taking?.catch(() => {});
    if (incoming.ended || host.raft.installSnapshot(clock.now(), mark) === 'refused') {
      this.#reject(incoming, 'the log already has its entries');
      return;
    }
    incoming.installing = true;
    const unchanging = host.holdApply();
    try {
      await unchanging;
      await this.#install(incoming, mark);
    } finally {
      this.#incoming = undefined;
      this.#guard(() => host.releaseApply());
    }
    log.compact(mark.index);
    await store.keepOnly(mark);
    this.#acknowledge(incoming, 'done');
  }

  /**
   * Loads the snapshot, publishes its file and records its mark, in this order.
   *
   * The load comes first, because it verifies the file. A damaged file changes nothing, and the leader sends
   * another one. After the load, the keys no longer fit the log, so there is no way back. A shortage is then
   * waited for, and any other error faults the store.
   */
  async #install({ draft }: IncomingTransfer, mark: SnapshotMark): Promise<void> {
    const { host, log, machine, clock, fault } = this.#deps;
    let state: SnapshotState;
    let isReplaced = false;
    try {
      await log.drained();
      state = await draft.load(() => {
        isReplaced = true;
      });
    } catch (error) {
      this.#guard(() => host.raft.snapshotAbandoned(clock.now()));
      if (codeOf(error) === 'VERSION') fault({ code: 'VERSION', message: messageOf(error) });
      else if (isReplaced)
        fault({ code: 'FAULTED', message: `a wrong snapshot was loaded: ${messageOf(error)}` });
      throw error;
    }
    try {
      await draft.publish(async () => {
        await new Promise<void>((resolve) => clock.after(SHORTAGE_RETRY_MS, resolve));
        return !this.#closed;
      });
      await log.setMark(mark);
      this.#guard(() => {
        machine.restore(mark, state);
        host.snapshotLoaded(mark, state);
      });
    } catch (error) {
      fault({ code: 'FAULTED', message: `a snapshot was loaded but could not be kept: ${String(error)}` });
      throw error;
    }
  }

  /** Ends a transfer and informs the sender. */
  #reject(incoming: IncomingTransfer, reason: string): void {
    this.#abandon(incoming);
    this.#refuse(incoming.from, incoming.offer.transfer, reason);
  }

  /** Ends a transfer, and removes its draft after the writes that are in progress. */
  #abandon(incoming: IncomingTransfer): void {
    if (incoming.ended) return;
    incoming.ended = true;
    if (this.#incoming === incoming) this.#incoming = undefined;
    const { remove } = incoming.draft;
    incoming.work = incoming.work.then(remove, remove).catch(() => {});
    this.#track(incoming.work);
  }

  #acknowledge({ from, offer, written }: IncomingTransfer, state: SnapshotAck['state']): void {
    const { transfer } = offer;
    const ack = { transfer, offset: written, creditBytes: CREDIT_BYTES, state, reason: '' };
    this.#reply(from, encodeSnapshotAck(this.#deps.shard, ack));
  }

  #refuse(to: MemberId, transfer: number, reason: string): void {
    const ack = { transfer, offset: 0, creditBytes: 0, state: 'refused' as const, reason };
    this.#reply(to, encodeSnapshotAck(this.#deps.shard, ack));
  }

  /**
   * Sends a reply, or keeps it for the next tick if the connection is full. The sender waits for credit, so a
   * lost acknowledgement would stop the transfer until its timeout.
   */
  #reply(to: MemberId, frame: Uint8Array): void {
    const { transport } = this.#deps;
    if (transport.snapshot(to, frame) || !transport.isUp(to)) this.#unsentReplies.delete(to);
    else this.#unsentReplies.set(to, frame);
  }

  /**
   * A failed snapshot does not fault the store, because the log is still complete. The disk may have space
   * for the log but not for a snapshot.
   */
  #runReporting(work: Promise<void>): void {
    this.#track(work);
    work.catch((error: unknown) => {
      if (this.#closed) return;
      const code = codeOf(error);
      const message = `a snapshot of shard ${this.#deps.shard}: ${messageOf(error)}`;
      if (code === 'FAULTED') this.#deps.fault({ code, message });
      else {
        this.#retryAtMs = this.#deps.clock.now() + RETRY_MS;
        this.#deps.failed({ code: 'IO', message: `${message}; the next try is in ${RETRY_MS / 1000} s` });
      }
    });
  }

  #guard(work: () => void): void {
    if (!this.#closed) this.#deps.guard(work);
  }
}

/**
 * Receives and installs the snapshots that a leader sends (rules S3 and S4). Committed entries wait while a
 * snapshot is loaded, but heartbeats and votes continue.
 */

import { isBug, logBug, rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { SHORTAGE_RETRY_MS, shortageOf } from '../../base/shortage.ts';
import { delay } from '../../base/wait.ts';
import type { SnapshotFile } from '../../disk/snapshot-files.ts';
import {
  encodeSnapshotAck,
  encodeSnapshotRefusal,
  NO_TRANSFER,
  type SnapshotAck,
  type SnapshotChunk,
  type SnapshotOffer,
} from '../../net/codec/snapshot-codec.ts';
import type { EntryId, MemberId } from '../../raft/types.ts';
import { ProgressWatch, type Work } from '../../status/progress.ts';
import { LOST_COMMIT } from '../comparison.ts';
import { failureOf } from '../failure.ts';
import { KEYS_DROPPED } from '../protocol.ts';
import { createDraft, type Draft, findSharedFile, sharedDraft } from './draft.ts';
import { ACK_TIMEOUT_MS } from './outgoing-transfer.ts';
import type { SnapshotsDeps } from './snapshot-deps.ts';
import { CHUNK_BYTES } from './snapshot-source.ts';
import type { SnapshotState } from './snapshot-store.ts';

/** The flow-control window: how many bytes the leader may send beyond those the follower has written. */
const CREDIT_BYTES = 16 * CHUNK_BYTES;

/** Counts the advances of all loads on this thread. Only a few run at a time, so a queued load waits for the others. */
let loadSteps = 0;

/** The transfer of a snapshot from a leader. */
interface IncomingTransfer {
  readonly from: MemberId;
  readonly offer: SnapshotOffer;
  readonly draft: Draft;
  /** The process whose file is being loaded: the leader, or the active process of this standby's directory. */
  readonly owner: MemberId;
  /** Number of bytes received, and number of bytes written. */
  received: number;
  written: number;
  /** A ring buffer of {@link CREDIT_BYTES} with the bytes from `written` to `received`. */
  readonly ring: Buffer;
  /** The last chunk has arrived, or none is needed. */
  isComplete: boolean;
  /** How much of the file is loaded. */
  loaded?: Pick<Work, 'done' | 'total'>;
  readonly progress: ProgressWatch;
  /** Writes the received bytes in order. */
  work: Promise<void>;
  /** When the offer or the most recent chunk arrived. */
  heardAtMs: number;
  /** The Raft core has accepted the snapshot, so it is loaded even if the leader disconnects. */
  installing: boolean;
  ended: boolean;
}

/** What a {@link SnapshotReceiver} needs besides the parts of the shard. */
export interface ReceiverDeps extends SnapshotsDeps {
  /** Registers work that may use files, so that closing waits for it. */
  readonly track: (work: Promise<void>) => void;
  /** Returns the promise of the snapshot that this peer is currently taking itself, if any. */
  readonly taking: () => Promise<unknown> | undefined;
  /** Returns how far that snapshot has come. */
  readonly saving: () => Work | undefined;
  /** Aborted when the shard closes. */
  readonly signal: AbortSignal;
  readonly onBegun: () => void;
  readonly onFailed: (reason: string, state: SnapshotAck['state']) => void;
}

/** The receiving side of the transfers of one shard. It handles one transfer at a time. */
export class SnapshotReceiver {
  readonly #deps: ReceiverDeps;
  #incoming: IncomingTransfer | undefined;
  /** The newest reply to each peer that could not be sent because its connection was full. */
  readonly #unsentReplies = new Map<MemberId, Uint8Array>();
  /** A standby can find a file unreadable before it has connected to the active process, which owns that file. */
  #unsentReport: [owner: MemberId, frame: Uint8Array] | undefined;
  /** The last file of the active process that was tried. If it was unreadable, the next transfer must use chunks. */
  #triedPath: string | undefined;

  constructor(deps: ReceiverDeps) {
    this.#deps = deps;
  }

  /** Whether a snapshot is being received or loaded. */
  get isReceiving(): boolean {
    return this.#incoming !== undefined;
  }

  /** How far the transfer has come. A complete snapshot waits for this peer's own one and for the running command. */
  get work(): Work | undefined {
    if (this.#incoming === undefined) return undefined;
    const { shard, driver, saving } = this.#deps;
    const { offer, written, loaded, isComplete } = this.#incoming;
    if (!isComplete) return { step: 'copy', shard, done: written, total: offer.sizeBytes };
    const amount = loaded ?? { done: 0, total: offer.sizeBytes };
    return saving() ?? { step: 'load', shard, ...amount, endsByItself: driver.applying };
  }

  /** Aborts a stale transfer, keeps a progressing one alive, and resends replies that a full connection had blocked. */
  tick(): void {
    this.#endStaleTransfer();
    this.#sendReport();
    const incoming = this.#incoming;
    if (incoming?.isComplete && this.#isProgressing(incoming)) this.#acknowledge(incoming, 'loading');
    for (const [to, frame] of this.#unsentReplies) this.#reply(to, frame);
  }

  #isProgressing({ installing, loaded, progress }: IncomingTransfer): boolean {
    const samples = [this.work ?? []].flat();
    if (installing && loaded === undefined) samples.push({ step: 'load', done: loadSteps, total: 0 });
    return progress.advancing(samples).length > 0 || samples.some(({ endsByItself }) => endsByItself);
  }

  /** Aborts the transfer from a disconnected peer, unless the snapshot is already being installed. */
  peerDown(peer: MemberId): void {
    const incoming = this.#incoming;
    if (incoming?.from !== peer || incoming.installing) return;
    this.#deps.onFailed('the connection to the leader was closed', 'refused');
    this.#abandon(incoming);
  }

  /** Ends the transfer. The removal of the partly received snapshot is passed to {@link ReceiverDeps.track}. */
  close(): void {
    if (this.#incoming !== undefined) this.#abandon(this.#incoming);
  }

  /**
   * A newer offer replaces the current transfer. While a snapshot is being loaded, all offers are refused.
   */
  onOffer(from: MemberId, offer: SnapshotOffer): void {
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
    this.#begin(from, offer);
  }

  #begin(from: MemberId, offer: SnapshotOffer): void {
    const { raft } = this.#deps.driver;
    raft.debug?.(
      `accepts the snapshot at index ${offer.entryId.index} from ${raft.nameOf(from)}: it has applied only index ${this.#deps.machine.applied} (S3)`,
    );
    this.#deps.onBegun();
    const file = this.#takeSharedFile(offer);
    let draft: Draft;
    try {
      draft = file ? sharedDraft(this.#deps, file) : createDraft(this.#deps, offer);
    } catch (error) {
      rethrowBug(error);
      // Without a directory, receiving needs a loader thread, which may fail to start. The leader will send another
      // offer.
      this.#deps.onFailed(messageOf(error), 'failed');
      this.#refuse(from, offer.transfer, messageOf(error), 'failed');
      return;
    }
    const incoming: IncomingTransfer = {
      from,
      offer: { ...offer, entryId: (file ?? offer).entryId },
      draft,
      owner: (file && this.#deps.activeId) ?? from,
      received: 0,
      written: 0,
      ring: Buffer.allocUnsafeSlow(file ? 0 : CREDIT_BYTES),
      isComplete: file !== undefined,
      progress: new ProgressWatch(),
      work: Promise.resolve(),
      heardAtMs: this.#deps.clock.now(),
      installing: false,
      ended: false,
    };
    this.#incoming = incoming;
    this.#acknowledge(incoming, file ? 'loading' : 'going');
    if (file) this.#enqueue(incoming, () => this.#finish(incoming));
  }

  /** Returns the file that a standby can load instead of receiving chunks. Each file is tried once. */
  #takeSharedFile(offer: SnapshotOffer): SnapshotFile | undefined {
    const { sharedDir, driver, hasFeeds } = this.#deps;
    // A peer that has not adopted the leader's term yet must not install a snapshot of that term.
    if (sharedDir === undefined || offer.term !== driver.raft.status().term) return undefined;
    const file = findSharedFile(sharedDir, offer);
    if (file === undefined || file.path === this.#triedPath) return undefined;
    // A change feed may resume at one of the entries that a newer snapshot would skip (rule S6).
    if (hasFeeds() && file.entryId.index > offer.entryId.index) return undefined;
    this.#triedPath = file.path;
    return file;
  }

  /**
   * Whether the offered snapshot comes from a current leader and covers entries that this peer has not applied. An
   * outdated snapshot is still passed to Raft's `installSnapshot`, whose rejection tells the leader this peer's log
   * position, so that the leader goes back to sending entries.
   */
  #isNewer({ term, entryId }: SnapshotOffer): boolean {
    const { driver, clock } = this.#deps;
    if (term < driver.raft.status().term) return false;
    if (driver.hooks.lacksEntry(entryId.index)) return true;
    driver.raft.installSnapshot(clock.now(), entryId);
    return false;
  }

  /**
   * Aborts a transfer if its sender is silent or deposed, or if this peer has since applied the snapshot's entries. An
   * open transfer stops this peer from taking its own snapshots, so its log would otherwise grow without bound.
   */
  #endStaleTransfer(): void {
    const incoming = this.#incoming;
    if (incoming === undefined || incoming.isComplete) return;
    const silent = this.#deps.clock.now() - incoming.heardAtMs > ACK_TIMEOUT_MS;
    const isDeposed = incoming.offer.term < this.#deps.driver.raft.status().term;
    if (!silent && !isDeposed && this.#deps.driver.hooks.lacksEntry(incoming.offer.entryId.index)) return;
    this.#reject(incoming, silent ? 'the leader has stopped sending' : 'the transfer is stale');
  }

  /** Handles the next bytes of a transfer. */
  onChunk(from: MemberId, chunk: SnapshotChunk): void {
    const incoming = this.#incoming;
    if (incoming === undefined || incoming.from !== from || incoming.offer.transfer !== chunk.transfer) {
      this.#refuse(from, chunk.transfer, 'the transfer has ended');
      return;
    }
    if (incoming.isComplete) return;
    if (chunk.offset !== incoming.received) {
      this.#reject(incoming, `bytes from ${incoming.received} on are missing`);
      return;
    }
    const { data, last } = chunk;
    if (incoming.received + data.length > incoming.written + CREDIT_BYTES) {
      this.#reject(incoming, 'the chunk exceeds the credit');
      return;
    }
    const start = incoming.received % CREDIT_BYTES;
    incoming.ring.set(data.subarray(0, CREDIT_BYTES - start), start);
    incoming.ring.set(data.subarray(CREDIT_BYTES - start));
    incoming.received += data.length;
    const end = incoming.received;
    incoming.isComplete = last;
    incoming.heardAtMs = this.#deps.clock.now();
    this.#enqueue(incoming, async () => {
      while (!incoming.ended && incoming.written < end) await this.#write(incoming);
      if (incoming.ended) return;
      if (last) await this.#finish(incoming);
      else this.#acknowledge(incoming, 'going');
    });
  }

  #enqueue(incoming: IncomingTransfer, step: () => Promise<void>): void {
    incoming.work = incoming.work.then(step);
    this.#deps.track(incoming.work);
    incoming.work.catch((error) => {
      if (this.#deps.signal.aborted) logBug(error);
      else if (isBug(error)) this.#deps.fault(failureOf(error));
      this.#reject(incoming, messageOf(error), incoming.draft.isGone?.() ? 'refused' : 'failed');
    });
  }

  /** Writes all buffered chunks up to the end of the ring in one call, because each write costs an event loop turn. */
  async #write(incoming: IncomingTransfer): Promise<void> {
    const start = incoming.written % CREDIT_BYTES;
    const data = incoming.ring.subarray(start, start + incoming.received - incoming.written);
    try {
      await incoming.draft.write(data);
      incoming.written += data.length;
    } catch (error) {
      if (!this.#deps.store.isDurable) this.#reportUnreadable(incoming, error);
      // Without a directory, chunks are parsed on arrival, so a version error surfaces here. A retry would fail too.
      if (!incoming.ended && codeOf(error) === 'VERSION')
        this.#deps.fault({ code: 'VERSION', message: messageOf(error) });
      throw error;
    }
  }

  /** All bytes are received. Makes them durable, then loads the snapshot and records its entry id in the log. */
  async #finish(incoming: IncomingTransfer): Promise<void> {
    const { driver, log, store, clock } = this.#deps;
    const { entryId } = incoming.offer;
    await incoming.draft.sync();
    // A local snapshot in progress still reads the old keys. When it finishes, it records its own entry id and removes
    // all other snapshots, so it must finish before the received snapshot is installed.
    // Catch-all: `Snapshots.runReporting` reports the failure of that snapshot.
    await this.#deps.taking()?.catch(() => {});
    if (incoming.ended || driver.raft.installSnapshot(clock.now(), entryId) === 'refused') {
      this.#reject(incoming, 'the log already has its entries');
      return;
    }
    incoming.installing = true;
    const unchanging = driver.holdApply();
    try {
      await unchanging;
      await this.#install(incoming, entryId);
    } finally {
      this.#incoming = undefined;
      this.#deps.guardAndMaintain(() => driver.releaseApply());
    }
    log.compact(entryId.index);
    await store.keepOnly(entryId);
    driver.raft.debug?.(`has loaded the snapshot at index ${entryId.index}`);
    this.#acknowledge(incoming, 'done');
  }

  /**
   * Loads the snapshot, publishes its file and records its entry id, in that order.
   *
   * Loading comes first because it verifies the file: a corrupt one replaces no file, and the leader sends another.
   * After the load, the keyspace no longer matches the log, so there is no way back. From then on, resource exhaustion
   * is retried and any other error faults the store.
   */
  async #install(incoming: IncomingTransfer, entryId: EntryId): Promise<void> {
    const { driver, log, machine, clock, fault } = this.#deps;
    const state = await this.#load(incoming);
    if (this.#hasAppliedLostEntry(entryId, state)) {
      fault({ code: 'LOST_STATE', message: LOST_COMMIT });
      throw new HoldfastError('LOST_STATE', LOST_COMMIT);
    }
    try {
      await incoming.draft.publish(async () => {
        await delay(clock, SHORTAGE_RETRY_MS);
        return !this.#deps.signal.aborted;
      });
      await log.setBase(entryId);
      this.#deps.guardAndMaintain(() => {
        machine.restore(entryId, state);
        driver.snapshotLoaded(entryId, state);
      });
    } catch (error) {
      const message = `a snapshot was loaded but could not be kept: ${String(error)}`;
      fault({ code: 'FAULTED', message, cause: failureOf(error).cause });
      throw error;
    }
  }

  /**
   * Replaces the keys. If the stale ones were dropped first and the load fails, only the files still have this peer's state.
   * The fault then stops the shard before anything can use the empty keyspace, and `open()` starts over (rule S8).
   */
  async #load(incoming: IncomingTransfer): Promise<SnapshotState> {
    const { driver, log, clock, fault, signal, dropStaleKeys } = this.#deps;
    let dropping: Promise<void> | undefined;
    let isReplaced = false;
    const onReplaced = () => {
      isReplaced = true;
    };
    const onProgress = (done: number, total: number) => {
      if (done > (incoming.loaded?.done ?? 0)) loadSteps++;
      if (total > 0) incoming.loaded = { done, total };
    };
    try {
      await log.drained();
      dropping = dropStaleKeys?.();
      await dropping;
      return await incoming.draft.load(onReplaced, { onProgress, signal });
    } catch (error) {
      const message = messageOf(error);
      // Report first, because a fault closes the connections.
      this.#reportUnreadable(incoming, error);
      if (isBug(error)) fault(failureOf(error));
      else if (codeOf(error) === 'VERSION') fault({ code: 'VERSION', message });
      else if (isReplaced) fault({ code: 'FAULTED', message: `a wrong snapshot was loaded: ${message}` });
      else if (dropping !== undefined && !signal.aborted) {
        this.#deps.failed({ code: 'IO', message: `${message}; this peer starts again from its own files` });
        fault({ code: KEYS_DROPPED, message });
      }
      this.#deps.guardAndMaintain(() => driver.raft.snapshotAbandoned(clock.now()));
      throw error;
    }
  }

  /**
   * Whether this peer's last applied entry is missing from the history of the snapshot at `entryId` (rule P4).
   *
   * Suppose a replica applies entries that a majority then loses, and reconnects after the next leader has compacted
   * its log. No `append` can reveal the conflict any more. The snapshot would silently roll back writes that the
   * application has read or made, and the replica's session would be ahead of the session in the snapshot.
   */
  #hasAppliedLostEntry(entryId: EntryId, { terms }: SnapshotState): boolean {
    const { applied, appliedTerm } = this.#deps.machine;
    const { hooks } = this.#deps.driver;
    if (!hooks.hasKeys || hooks.isNewGeneration(appliedTerm, entryId.term)) return false;
    const start = terms.findLast(({ index }) => index <= applied);
    return start !== undefined && start.term !== appliedTerm;
  }

  /** Damage can cause almost any expected error, so the owner of the file decides by verifying it (rule S9). */
  #reportUnreadable({ owner, ended, draft }: IncomingTransfer, error: unknown): void {
    if (ended || draft.isGone?.() || isBug(error) || shortageOf(error) !== undefined) return;
    const report = { transfer: NO_TRANSFER, state: 'unreadable', reason: messageOf(error) } as const;
    this.#unsentReport = [owner, encodeSnapshotRefusal(this.#deps.shard, report)];
    this.#sendReport();
  }

  #sendReport(): void {
    if (this.#unsentReport && this.#deps.transport.snapshot(...this.#unsentReport))
      this.#unsentReport = undefined;
  }

  /** Ends a transfer and informs the sender. */
  #reject(incoming: IncomingTransfer, reason: string, state: SnapshotAck['state'] = 'refused'): void {
    if (!incoming.ended) this.#deps.onFailed(reason, state);
    this.#abandon(incoming);
    this.#refuse(incoming.from, incoming.offer.transfer, reason, state);
  }

  /** Ends a transfer, and removes the partly received snapshot after the writes that are in progress. */
  #abandon(incoming: IncomingTransfer): void {
    if (incoming.ended) return;
    incoming.ended = true;
    if (this.#incoming === incoming) this.#incoming = undefined;
    const { remove } = incoming.draft;
    // Catch-all: `#enqueue` has handled the error of the last step.
    incoming.work = incoming.work.then(remove, remove).catch(logBug);
    this.#deps.track(incoming.work);
  }

  #acknowledge({ from, offer, written }: IncomingTransfer, state: SnapshotAck['state']): void {
    const { transfer } = offer;
    const ack = { transfer, offset: written, creditBytes: CREDIT_BYTES, state, reason: '' };
    this.#reply(from, encodeSnapshotAck(this.#deps.shard, ack));
  }

  #refuse(to: MemberId, transfer: number, reason: string, state: SnapshotAck['state'] = 'refused'): void {
    const { raft } = this.#deps.driver;
    raft.debug?.(`refuses the snapshot from ${raft.nameOf(to)}: ${reason}`);
    this.#reply(to, encodeSnapshotRefusal(this.#deps.shard, { transfer, state, reason }));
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
}

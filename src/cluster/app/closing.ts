import { logBug } from '../../base/bugs.ts';
import { limits } from '../../base/limits.ts';
import { delay, within } from '../../base/wait.ts';
import type { CheckedOptions } from '../../options/open.ts';
import { untilReplaced } from '../damage/replacement.ts';
import { hasSuccessor } from '../members/join-and-leave.ts';
import type { UnsafeClose } from '../protocol.ts';
import { POLL_MS } from '../sharing/directory-access.ts';
import type { Peer } from './peer.ts';

/** How long a closing standby waits for the lock of an active process that has disconnected, and may only be paused. */
const ORPHAN_WAIT_MS = 1_000;

/** Learns what `close()` has had to leave undone. */
export interface ClosingListener {
  /** Called if `close()` could not leave the cluster safely. */
  readonly onUnsafeClose: (unsafe: UnsafeClose) => void;
  /** Called if `close()` could not upload the last writes to the archive. */
  readonly onNotUploaded: (reason: string) => void;
}

/** The steps that `Peer.close` waits for, in their order. None of them changes the peer's state. */
export class Closing {
  readonly #peer: Peer;
  readonly #options: CheckedOptions;
  readonly #listener: ClosingListener;
  /** Set if this standby was due for promotion, but that has failed. */
  #notPromoted: UnsafeClose | undefined;
  /** When {@link handOffVote} began. It shares `closeTimeoutMs` with the final upload. */
  #handOffAtMs = 0;
  /** Whether no other process is known to have the data. */
  #isLastCopy = false;

  constructor(peer: Peer, options: CheckedOptions, listener: ClosingListener) {
    this.#peer = peer;
    this.#options = options;
    this.#listener = listener;
  }

  /**
   * Transfers leadership, and waits for the pending calls. A standby keeps polling the lock meanwhile, because those calls may
   * get no leader unless it is promoted.
   */
  async drainCalls(): Promise<void> {
    const { link, clock } = this.#peer;
    const drained = link.call('drain').then(() => link.deferredReads.drain());
    await within(drained, limits.closeDrainMs, { clock }).catch(logBug);
  }

  /**
   * If the active process of a store without peers has just died, gives this standby the time to be promoted. Only that
   * reveals damaged files while memory still has the data (rule S11).
   */
  async awaitPromotionIfOrphaned(): Promise<void> {
    const peer = this.#peer;
    const { state, clock, directory } = peer;
    const deadlineMs = clock.now() + ORPHAN_WAIT_MS;
    const isOrphaned = () =>
      state.isIn('standby') && peer.hasOnlyCopy && !state.standby?.reachesActive(peer.peers);
    while (isOrphaned() && directory?.isLeftUnchecked && clock.now() < deadlineMs)
      await delay(clock, POLL_MS);
  }

  /** The last process of a directory may have to be promoted, so that it can hand off the member's vote (rule W7). */
  async awaitPromotionIfDue(): Promise<void> {
    const { state, clock, link } = this.#peer;
    const deadlineMs = clock.now() + this.#options.closeTimeoutMs;
    const isDue = () =>
      state.isIn('handingOver') || (state.isIn('standby', 'promoting') && state.standby?.isPromotionDue);
    while (isDue() && !state.standby?.hasDeclined && clock.now() < deadlineMs) await delay(clock, POLL_MS);
    const hasFailed = isDue();
    // Stop retrying disk writes, or a promotion or a handover would take as long as the disk stays full.
    if (state.switching !== undefined) link.tell('stopWaiting');
    await state.switching;
    if (!hasFailed) return;
    const reason = `it is the last process in ${this.#options.dir}, but could not become the active process`;
    const cause = state.standby?.declinedWith;
    this.#notPromoted = { reason: cause ? `${reason} (${cause.message})` : reason };
  }

  /**
   * Inspects the files, and waits until a snapshot has replaced the damaged ones (rules S9, S10). Memory may hold the only good
   * copy, so `closeTimeoutMs` limits only the time without progress.
   */
  async replaceDamagedFiles(): Promise<void> {
    const { directory, id, clock, threads, link } = this.#peer;
    if (!directory?.isLocked || id === 0) return;
    await untilReplaced(clock, this.#options.closeTimeoutMs, async (isFirst) => {
      const work = await threads.unlessHung(link.call('replaceDamage', isFirst), 0);
      return typeof work === 'object' ? work : [];
    });
  }

  /** Leaves the cluster, and warns if that puts data at risk. */
  async handOffVote(): Promise<void> {
    this.#handOffAtMs = this.#peer.clock.now();
    const unsafe = this.#peer.isStandby ? this.#notPromoted : await this.#leave();
    this.#isLastCopy = unsafe?.isLastCopy ?? false;
    // With backups, exiting with the last copy of the data loses nothing, unless the final upload fails.
    const isArchived = this.#isLastCopy && this.#options.backup?.readOnly === false;
    if (unsafe !== undefined && !isArchived) this.#listener.onUnsafeClose(unsafe);
  }

  /** Leaves the cluster (rule C12), unless a standby inherits the vote along with the lock (W7). */
  async #leave(): Promise<UnsafeClose | undefined> {
    const { state, id, directory, threads, link } = this.#peer;
    const { role } = state;
    const { peerKind, isDiscovered, closeTimeoutMs: timeoutMs } = this.#options;
    if (role.name !== 'active' || id === 0 || peerKind === 'replica') return undefined;
    const isAwaited = () => hasSuccessor(this.#peer.peers, isDiscovered);
    if (await directory?.leaveVoteToOthers(isAwaited, role.promotedAtMs)) return undefined;
    const unsafe = await threads.unlessHung(link.call('leave', timeoutMs), timeoutMs);
    return typeof unsafe === 'string' ? { reason: unsafe } : unsafe;
  }

  /** Uploads the last writes (rule B8). That gets a minimum of time even if the handoff has used up `closeTimeoutMs`. */
  async uploadFinalWrites(): Promise<void> {
    const { id, clock, threads, link } = this.#peer;
    const { backup, closeTimeoutMs } = this.#options;
    if (backup === undefined || id === 0) return;
    const leastMs = Math.min(closeTimeoutMs, limits.closeDrainMs);
    const leftMs = this.#handOffAtMs + closeTimeoutMs - clock.now();
    const timeoutMs = Math.round(Math.max(leftMs, leastMs));
    const reason = await threads.unlessHung(
      link.call('uploadFinalWrites', timeoutMs, this.#isLastCopy),
      timeoutMs,
    );
    if (reason !== undefined) this.#listener.onNotUploaded(reason);
  }

  /** The handoff and the upload can take long. If a file was lost meanwhile, a store without peers has no other copy. */
  async replaceNewlyDamagedFiles(): Promise<void> {
    const { clock, hasSingleMember } = this.#peer;
    if (hasSingleMember && clock.now() - this.#handOffAtMs > limits.logCheckMs)
      await this.replaceDamagedFiles();
  }
}

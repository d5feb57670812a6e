import { Waiters } from '../../base/wait.ts';
import { native } from '../../native/addon.ts';
import { decodeHints, encodeHints, type HintMessage } from '../../net/codec/hint-codec.ts';
import type { MemberId } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { Work } from '../../status/progress.ts';
import type { DriverStatus, WorkerSetup } from '../protocol.ts';
import type { Network } from '../transport.ts';

/** Hints are dropped while a connection has this many bytes queued, so that they cannot crowd out the log. */
const QUEUED_BYTES_MAX = 1024 * 1024;
/** The leader merges at most this many bytes of hints per tick, however many processes reply. */
const MERGED_BYTES_MAX = 1024 * 1024;
/** `open()` stops waiting for a copy after this many ticks without a page. Only a follower keeps trying. */
const STALLED_TICKS = 4;

type HintNetwork = Pick<Network, 'connected' | 'hasAbsentStandby' | 'hasCapacity' | 'members' | 'send'>;

/**
 * Keeps the access times of all processes similar under an LRU or LFU policy, so that any of them can become the leader
 * and evict the right keys (rule D9).
 *
 * Only the leader's policy starts the exchange of reads, because a standby may have been opened without one.
 *
 * Applications delete keys by their idle time. So whenever reads may have been missed, all idle times start over.
 */
export class AccessHints {
  readonly #keyspaces: ReadonlyMap<ShardId, number>;
  readonly #network: HintNetwork;
  /** The shards whose access times this process is copying. */
  readonly #copying = new Set<ShardId>();
  readonly #ticksSincePoll = new Map<ShardId, number>();
  readonly #changes = new Waiters();
  #copiedBytes = 0;
  #ticksWithoutPage = 0;
  /** Whether the running processes have had time to connect. Until then, a leader keeps looking for a source. */
  #hasMetOthers: boolean;
  #isClosed = false;

  constructor(shards: WorkerSetup['shards'], network: HintNetwork, hasJoined: boolean) {
    this.#keyspaces = new Map(shards.map(({ shard, keyspace }) => [shard, keyspace]));
    this.#network = network;
    this.#hasMetOthers = hasJoined;
  }

  /** The progress of the copies, which a pending `open()` waits for (rule S7). */
  get work(): Work[] {
    return this.#copying.size === 0 ? [] : [{ step: 'copy', done: this.#copiedBytes, total: 0 }];
  }

  /** Polls the followers of the shards that this process leads, and starts or retries copies. */
  tick(statuses: readonly DriverStatus[]): void {
    this.#copying.clear();
    this.checkReaders(statuses);
    for (const status of statuses) {
      const keyspace = this.#keyspaces.get(status.shard);
      if (keyspace === undefined || !status.isReady || status.isHosted === false) continue;
      // Without a copy, a replayed key is as old as its last write, however often it was read afterwards.
      if (native.accessCursor(keyspace) !== null) native.noteMissedReads(keyspace, false);
      if (native.sharesAccessTimes(keyspace)) this.#exchange(status, keyspace);
      else native.setAccessCursor(keyspace, null);
    }
    this.#ticksWithoutPage = this.#copying.size === 0 ? 0 : this.#ticksWithoutPage + 1;
    this.#changes.wake();
  }

  /** Tells the keyspaces whether other processes can read them. */
  checkReaders(statuses: readonly DriverStatus[]): void {
    const { connected, hasAbsentStandby = false, members } = this.#network;
    const hasOthers = connected.size > 0 || hasAbsentStandby || (members?.members.length ?? 0) > 1;
    for (const { shard, isReady } of statuses) {
      const keyspace = this.#keyspaces.get(shard);
      if (keyspace !== undefined && isReady) native.setHasOtherReaders(keyspace, hasOthers);
    }
  }

  /** Resolves once this process has the access times of its shards. A deploy may make it the leader right afterwards. */
  async copied(statuses: () => readonly DriverStatus[]): Promise<void> {
    if (this.#isClosed) return;
    this.#hasMetOthers = true;
    this.#ticksWithoutPage = 0;
    this.tick(statuses());
    await this.#changes.until(() => this.#copying.size === 0 || this.#ticksWithoutPage > STALLED_TICKS);
  }

  /** Throws a `PROTOCOL` error if the frame is malformed. */
  received(from: MemberId, shard: ShardId, body: Buffer): void {
    const { type, cursor, next, hints } = decodeHints(body);
    const keyspace = this.#keyspaces.get(shard);
    if (keyspace === undefined || this.#isClosed) return;
    switch (type) {
      case 'poll':
        this.#ticksSincePoll.delete(shard);
        this.#send([from], shard, { type: 'reads', hints: native.takeAccessHints(keyspace) });
        native.mergeAccessHints(keyspace, hints, false);
        break;
      case 'reads': {
        const bytesMax = MERGED_BYTES_MAX / (this.#network.connected.size * this.#keyspaces.size);
        native.mergeAccessHints(keyspace, hints.subarray(0, bytesMax), true);
        if (hints.length > bytesMax) native.noteMissedReads(keyspace, true);
        break;
      }
      case 'copy':
        // Until its own copy has ended, this process has nothing worth copying.
        if (native.accessCursor(keyspace) !== null) return;
        this.#send([from], shard, { type: 'page', cursor, ...native.accessPage(keyspace, cursor) });
        break;
      case 'page':
        // A page with another cursor answers a retry. If keys were locked on either side, the next tick asks again.
        if (cursor !== native.accessCursor(keyspace) || next <= cursor) return;
        if (!native.applyAccessPage(keyspace, hints)) return;
        native.setAccessCursor(keyspace, next);
        this.#copiedBytes += hints.length;
        this.#ticksWithoutPage = 0;
        this.#requestPage(from, shard, keyspace);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#copying.clear();
    this.#changes.wake();
  }

  #exchange({ shard, role, leader, matches = [] }: DriverStatus, keyspace: number): void {
    if (role !== 'leader') {
      const ticks = (this.#ticksSincePoll.get(shard) ?? 0) + 1;
      this.#ticksSincePoll.set(shard, ticks);
      if (ticks > STALLED_TICKS) native.noteMissedReads(keyspace, false);
      this.#requestPage(leader, shard, keyspace);
      return;
    }
    const { connected } = this.#network;
    const followers = matches.map(([id]) => id).filter((id) => connected.has(id));
    if (followers.length > 0)
      this.#send(followers, shard, { type: 'poll', hints: native.takeAccessHints(keyspace) });
    // A new process can be elected before it has the access times. After a cold start, no process has any.
    const sources = followers.filter((id) => {
      const report = connected.get(id)?.report;
      return report === undefined || report.hasJoined;
    });
    const source = sources[this.#ticksWithoutPage % sources.length];
    if (source !== undefined && this.#ticksWithoutPage <= STALLED_TICKS)
      this.#requestPage(source, shard, keyspace);
    else if (this.#hasMetOthers) native.setAccessCursor(keyspace, null);
  }

  #requestPage(source: MemberId, shard: ShardId, keyspace: number): void {
    const cursor = native.accessCursor(keyspace);
    if (cursor === null) {
      this.#copying.delete(shard);
      this.#changes.wake();
    } else {
      this.#copying.add(shard);
      this.#send([source], shard, { type: 'copy', cursor });
    }
  }

  #send(receivers: readonly MemberId[], shard: ShardId, message: HintMessage): void {
    const frame = encodeHints(shard, message);
    for (const to of receivers)
      if (this.#network.hasCapacity(to, 'bulk', QUEUED_BYTES_MAX)) this.#network.send(to, 'bulk', frame);
  }
}

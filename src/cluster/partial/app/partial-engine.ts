/** The application-thread engine of a peer with partial replication (the `copies` option). */

import { isBug } from '../../../base/bugs.ts';
import type { LocalData } from '../../../engine/engine.ts';
import { shardOfSlot } from '../../../requests/route.ts';
import { Opening } from '../../app/opening.ts';
import type { Peer } from '../../app/peer.ts';
import { PeerEngine } from '../../app/peer-engine.ts';
import { type Clock, repeat } from '../../clock.ts';
import { failureOf } from '../../failure.ts';
import type { WorkerEvent } from '../../protocol.ts';
import { Borrower } from './borrow.ts';
import { PartialModeClient } from './forwarding.ts';
import { LeaderPages, PartialModeReader } from './leader-pages.ts';
import { PartialModeSaves } from './partial-saves.ts';
import { ShardQuorumWatch } from './shard-quorum-watch.ts';

/** How often `open()` refreshes the list of shards it is waiting for. */
const AWAITED_EVERY_MS = 500;

export class PartialModeEngine extends PeerEngine {
  declare protected readonly quorum: ShardQuorumWatch;
  readonly copies = this.options.copies;

  newSaves(data: () => LocalData): PartialModeSaves {
    return new PartialModeSaves(data, new Borrower(this.peer));
  }

  protected override get Client(): typeof PartialModeClient {
    return PartialModeClient;
  }

  protected override get servedShards(): number[] {
    const { lacks } = PartialModeClient.forwardingOf(this.peer.link.mailbox.clients);
    return super.servedShards.filter((shard) => !lacks(shard));
  }

  protected override newQuorumWatch(onChange: (isLost: boolean) => void, clock: Clock): ShardQuorumWatch {
    const { shards, timers } = this.options;
    return new ShardQuorumWatch(
      shards,
      timers,
      onChange,
      (shard, lost) => void this.#reportShard(shard, lost),
      clock,
    );
  }

  protected override newOpening(...parts: ConstructorParameters<typeof Opening>): Opening {
    return new PartialModeOpening(...parts);
  }

  protected override get localShards(): number[] {
    const { localSlots = [], shards } = this.options;
    // Only shard 0 and the shards named by `localKeys` are guaranteed to stay in this process.
    return [0, ...localSlots.map((slot) => shardOfSlot(slot, shards))];
  }

  protected override localData(): LocalData {
    const data = super.localData();
    const { requestBytes } = PartialModeClient.forwardingOf(this.peer.link.mailbox.clients);
    return {
      ...data,
      changesReader: () => new PartialModeReader(data.keyspaces, new LeaderPages(requestBytes)),
    };
  }

  protected override emit(event: WorkerEvent): void {
    if (event.event === 'cutOff') this.quorum.cutOffChanged(event.isCutOff);
    else super.emit(event);
  }

  /** Emits `shardQuorum`. Only the worker knows a shard's members. It replies in order, so events stay in order. */
  async #reportShard(shard: number, isLost: boolean): Promise<void> {
    const shards = await pollVoteStates(this.peer);
    // The store is faulted or closed.
    if (shards === undefined) return;
    const members = shards.find((status) => status.shard === shard)?.copies ?? [];
    const missing = this.opening.missing.filter(({ name }) => members.includes(name));
    this.reporter.deliver('shardQuorum', { shard, isLost, members, missing });
  }
}

/** For background work, whose errors no caller would see. Resolves to undefined after an error. A bug faults the store. */
function pollVoteStates(peer: Peer): Promise<Awaited<ReturnType<Peer['voteStates']>> | undefined> {
  return peer.voteStates().catch((error) => {
    if (isBug(error)) peer.link.tell('fault', failureOf(error));
    return undefined;
  });
}

/** Additionally tracks which shards `open()` is waiting for. */
class PartialModeOpening extends Opening {
  override start(): Promise<void> {
    return super.start().finally(repeat(this.peer.clock, AWAITED_EVERY_MS, () => void this.#noteAwaited()));
  }

  protected override get hasLeaders(): boolean {
    return super.hasLeaders && this.awaited.every(({ hasLeader }) => hasLeader);
  }

  /** Caches which shards `open()` is waiting for, so that they can be reported even if the worker thread hangs. */
  async #noteAwaited(): Promise<void> {
    const shards = (await pollVoteStates(this.peer)) ?? [];
    this.awaited = shards
      .filter(({ voteState, isReady, awaitsMove }) => voteState === 'joining' || !isReady || awaitsMove)
      .map(({ shard, leader, isReady, copies, awaitsMove }) => ({
        shard,
        awaitsMove,
        move: shards[0]?.moves?.find((move) => move.shard === shard),
        hasLeader: leader !== 0,
        hasData: isReady,
        voters: copies,
      }));
  }
}

import type { Raft } from '../../raft/raft.js';
import type { LogIndex, Milliseconds, ReadState } from '../../raft/types.js';

/**
 * The role of a process in a shard. Without spread data it is always a copy. With spread data, `SpreadShard` changes
 * between a copy and a guest, and serves the guests while it leads. The host knows only this interface.
 */
export interface ShardRole {
  /** Whether this process reaches neither a leader nor a quorum (section 2.17). */
  readonly isIsolated: boolean;
  /** Whether this process lacks the shard, so that it applies no entries. */
  readonly isGuest: boolean;
  /**
   * Whether the role needs {@link entryApplied} and {@link advanced} for each entry, and all proposals. Otherwise ordinary
   * writes pass through native code alone.
   */
  readonly seesEntries: boolean;
  /** Whether it needs {@link beforeRequests}. */
  readonly seesRequests: boolean;
  /** When {@link tick} has to be called. */
  readonly wakeAt: Milliseconds;
  tick(now: Milliseconds): void;
  /** Called before new requests of this process leave. */
  beforeRequests(): void;
  /** Called after an entry, before its outcomes and the next entry. */
  entryApplied(index: LogIndex): void;
  /** Called with the replies to read barriers, and without any when entries were applied. */
  advanced(reads: readonly ReadState[]): void;
  leaderChanged(): void;
  /** Called with the commit index of each heartbeat. */
  heardCommit(commit: LogIndex): void;
}

/** The role of a process that always has the shard, as all other processes do. It needs none of the events. */
export class FullCopy implements ShardRole {
  readonly isGuest = false;
  readonly seesEntries = false;
  readonly seesRequests = false;
  readonly wakeAt = Number.POSITIVE_INFINITY;
  readonly #raft: Raft;

  constructor(raft: Raft) {
    this.#raft = raft;
  }

  get isIsolated(): boolean {
    return this.#raft.isolated;
  }

  tick(): void {}
  beforeRequests(): void {}
  entryApplied(): void {}
  advanced(): void {}
  leaderChanged(): void {}
  heardCommit(): void {}
}

import type { Core } from './core.js';
import type { HeartbeatReply, Milliseconds, SnapshotMark } from './types.js';

/**
 * What a process has of its shard, and what it asks the leader for. This class is for a process that always follows the log and
 * keeps the data. With the option `copies`, `PartialHolding` takes its place.
 */
export class Holding {
  protected readonly core: Core;

  constructor(core: Core) {
    this.core = core;
  }

  /** Whether the state continues the log, which it does not while a snapshot replaces it. */
  get hasState(): boolean {
    return this.core.installing === undefined;
  }

  /** Whether this process is a voter, or may still be one. */
  get mayVote(): boolean {
    return this.core.votes || this.core.mayBeNeeded;
  }

  /** Whether a leader sends the log to each follower, also to one that has no vote and does not ask for it. */
  get sendsLogToAll(): boolean {
    return true;
  }

  /** Returns what the reply to a heartbeat asks of the leader. */
  request(): Pick<HeartbeatReply, 'wantsLog' | 'lacksData'> {
    return ALL_ENTRIES;
  }

  /** Returns whether a snapshot is `needed`, is `covered` by the committed entries of this process, or is `useless`. */
  judge(mark: SnapshotMark): 'needed' | 'covered' | 'useless' {
    return mark.index > this.core.commit ? 'needed' : 'covered';
  }

  /** Entries or a part of a snapshot have arrived. */
  noteUse(_at: Milliseconds): void {}
  /** The host has loaded a snapshot. */
  restore(): void {}
}

const ALL_ENTRIES = { wantsLog: true, lacksData: false } as const;

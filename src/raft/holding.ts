import type { Core } from './core.js';
import { Supply } from './native-log.js';
import type { Progress } from './progress.js';
import type { FollowerStatus, HeartbeatReply, Milliseconds, SnapshotMark } from './types.js';

/**
 * What each process has of a shard, and so what a leader sends to it. With this class, all processes always follow the log and
 * keep the data. With the option `copies`, `PartialHolding` takes its place.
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

  /** Returns what the reply to a heartbeat asks of the leader. */
  request(): Pick<HeartbeatReply, 'wantsLog' | 'lacksData'> {
    return ALL_ENTRIES;
  }

  /** Whether a snapshot would bring this process forward. */
  needs(mark: SnapshotMark): boolean {
    return mark.index > this.core.commit;
  }

  /** Entries or a part of a snapshot have arrived. */
  noteUse(_at: Milliseconds): void {}
  /** The host has loaded a snapshot. */
  restore(): void {}

  /** On a new leader: returns when its first heartbeat leaves. `regularAt` suffices, because its first entry announces it. */
  firstHeartbeatAt(regularAt: () => Milliseconds): Milliseconds {
    return regularAt();
  }

  /** On the leader: returns what a follower may receive. */
  supplyOf(_follower: Progress, _votes: boolean): number {
    return Supply.entries;
  }

  /** On the leader: returns the status of a follower, or undefined if it does not count as one. */
  statusOf(follower: Progress, votes: boolean): FollowerStatus | undefined {
    return follower.status(votes);
  }

  /** On the leader: a follower has sent its newest {@link request}. */
  requested(_follower: Progress, _votes: boolean, _reply: HeartbeatReply): void {}
  /** On the leader: a follower has replied to a snapshot. */
  loaded(_follower: Progress): void {}
}

const ALL_ENTRIES = { wantsLog: true, lacksData: false } as const;

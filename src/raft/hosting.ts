import type { Core } from './core.ts';
import { Supply } from './native-log.ts';
import type { Progress } from './progress.ts';
import type { EntryId, FollowerStatus, HeartbeatReply, Milliseconds } from './types.ts';

/**
 * Decides which processes host a shard's data, and therefore what the leader sends to each. This base class implements
 * full replication: every process follows the log and keeps the data. `PartialHosting` replaces it when the `copies`
 * option is set.
 */
export class Hosting {
  protected readonly core: Core;

  constructor(core: Core) {
    this.core = core;
  }

  /** Whether this process has a state to apply entries to. False while a snapshot is being installed. */
  get hasState(): boolean {
    return this.core.installing === undefined;
  }

  /** Whether this process is a voter, or may still be one. */
  get mayVote(): boolean {
    return this.core.votes || this.core.mayBeNeeded;
  }

  /** Returns the fields of a heartbeat reply that tell the leader what to send. */
  request(): Pick<HeartbeatReply, 'wantsLog' | 'lacksData'> {
    return ALL_ENTRIES;
  }

  /** Whether the snapshot at `entryId` is ahead of this process, and so worth installing. */
  needs(entryId: EntryId): boolean {
    return entryId.index > this.core.commit;
  }

  /** Hook: entries or a snapshot chunk have arrived. */
  noteUse(_at: Milliseconds): void {}
  /** Hook: the driver has loaded a snapshot. */
  restore(): void {}

  /**
   * Returns when a new leader sends its first heartbeat. The regular schedule is enough here, because every follower
   * learns of the leader from its no-op entry.
   */
  firstHeartbeatAt(regularAt: () => Milliseconds): Milliseconds {
    return regularAt();
  }

  /** On the leader: returns what a follower may receive, as a `Supply` value. */
  supplyOf(_follower: Progress, _votes: boolean): number {
    return Supply.entries;
  }

  /** On the leader: returns a follower's status, or undefined if that process does not replicate the shard. */
  statusOf(follower: Progress, votes: boolean): FollowerStatus | undefined {
    return follower.status(votes);
  }

  /** Hook on the leader: a follower's heartbeat reply says whether it wants entries or needs a snapshot. */
  requested(_follower: Progress, _votes: boolean, _reply: HeartbeatReply): void {}
  /** Hook on the leader: a follower has replied to a snapshot. */
  loaded(_follower: Progress): void {}
}

const ALL_ENTRIES = { wantsLog: true, lacksData: false } as const;

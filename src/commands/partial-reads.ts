import type { Argument, ReplyValue } from '../native/addon.ts';

/** Runs a read on the leader of a shard, whatever its keys. Strings in the reply are Buffers. */
export type ReadOnLeader = (shard: number, argv: readonly Argument[]) => Promise<ReplyValue>;

/** Linearizable reads that the leader of a shard runs. Those of one shard run in the order of their calls. */
export interface LeaderReads {
  /** Runs a read on the keyspace of this shard alone. Bulk strings in the reply are strings. */
  request(shard: number, argv: readonly Argument[]): Promise<ReplyValue>;
  readonly requestBytes: ReadOnLeader;
  /** Whether this process lacks the shard, so that it cannot know the size of a reply in advance. */
  lacks(shard: number): boolean;
}

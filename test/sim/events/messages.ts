/** Schedules with events (rule H9). The journals, outlets and subscribers are the native ones. */

import { native } from '../../../src/native/addon.ts';
import type { LogIndex, MemberId } from '../../../src/raft/types.ts';
import { shardOfSlot } from '../../../src/requests/route.ts';
import type { Peer } from '../peer.ts';
import type { World } from '../world.ts';
import { MessageLog } from './deliveries.ts';

/** Each transaction that publishes a message also appends it to this list. So the checker needs no event to know the order. */
export const MESSAGES_KEY = 'messages';

/** What the checker knows about the messages of one shard. */
export interface ShardMessages {
  readonly log: MessageLog;
  /** A channel of `SPUBLISH` that belongs to the shard. */
  readonly channel: string;
  /** By peer: the index of the newest snapshot that it has loaded. Its journal has no earlier entries. */
  readonly snapshots: Map<MemberId, LogIndex>;
}

function channelOf(shard: number, shards: number): string {
  for (let number = 0; ; number++)
    if (shardOfSlot(native.slotOf(`s${number}`), shards) === shard) return `s${number}`;
}

/** The committed messages of all shards. */
export class Messages {
  readonly shards: readonly ShardMessages[];
  /** The messages that subscribers have received while their process lacked the shard. */
  forwarded = 0;

  constructor({ swarm: { shards } }: World) {
    this.shards = Array.from({ length: shards }, (_, shard) => ({
      log: new MessageLog(),
      channel: channelOf(shard, shards),
      snapshots: new Map(),
    }));
  }

  /** Records the messages of an entry, when `peer` is the first one to apply it. */
  committed(shard: number, index: LogIndex, { process }: Peer): void {
    const { log } = this.shards[shard] as ShardMessages;
    const added = process?.plain[shard]?.call(['LRANGE', MESSAGES_KEY, String(log.messages.length), '-1']);
    for (const element of added as string[]) {
      const [channel = '', text = ''] = element.split(' ');
      log.add({ index, channel, text });
    }
  }
}

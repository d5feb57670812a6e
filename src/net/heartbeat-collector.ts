import { clearImmediate, setImmediate } from '../base/timers.ts';
import type { Heartbeat, HeartbeatReply } from '../raft/types.ts';
import { encodeHeartbeatReplies, encodeHeartbeats, type ShardMessage } from './codec/message-codec.ts';
import type { Connection } from './connection.ts';

/**
 * Collects the heartbeats and replies for one peer, so that those of all shards share a frame (rule G2). They
 * leave at the end of the turn of the event loop. Only
 * one frame of each kind waits for the socket. While it waits, newer heartbeats of a shard replace older
 * ones, so a slow peer receives no old heartbeats.
 */
export class HeartbeatCollector {
  readonly #heartbeats = new Map<number, Heartbeat>();
  readonly #replies = new Map<number, HeartbeatReply>();
  #connection: Connection | undefined;
  #scheduled: NodeJS.Immediate | undefined;
  #heartbeatsQueued = false;
  #repliesQueued = false;

  /** Sets the connection for heartbeats. Without one, they are dropped. */
  attach(connection: Connection | undefined): void {
    this.#connection = connection;
    this.#heartbeats.clear();
    this.#replies.clear();
    this.#heartbeatsQueued = false;
    this.#repliesQueued = false;
    clearImmediate(this.#scheduled);
    this.#scheduled = undefined;
  }

  add(shard: number, message: Heartbeat | HeartbeatReply): void {
    if (message.type === 'heartbeat') this.#heartbeats.set(shard, message);
    else this.#replies.set(shard, message);
    this.#scheduled ??= setImmediate(() => this.#send());
  }

  #send(): void {
    this.#scheduled = undefined;
    const connection = this.#connection;
    if (connection === undefined) return;
    if (this.#heartbeats.size > 0 && !this.#heartbeatsQueued) {
      this.#heartbeatsQueued = true;
      connection.send(encodeHeartbeats(takeAll(this.#heartbeats)), () => {
        if (connection !== this.#connection) return;
        this.#heartbeatsQueued = false;
        this.#sendRest();
      });
    }
    if (this.#replies.size > 0 && !this.#repliesQueued) {
      this.#repliesQueued = true;
      connection.send(encodeHeartbeatReplies(takeAll(this.#replies)), () => {
        if (connection !== this.#connection) return;
        this.#repliesQueued = false;
        this.#sendRest();
      });
    }
  }

  #sendRest(): void {
    if (this.#heartbeats.size > 0 || this.#replies.size > 0)
      this.#scheduled ??= setImmediate(() => this.#send());
  }
}

function takeAll<M extends Heartbeat | HeartbeatReply>(waiting: Map<number, M>): ShardMessage<M>[] {
  const list = Array.from(waiting, ([shard, message]) => ({ shard, message }));
  waiting.clear();
  return list;
}

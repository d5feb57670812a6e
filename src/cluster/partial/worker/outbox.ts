import type { MemberId } from '../../../raft/types.ts';
import type { ShardId } from '../../../requests/route.ts';
import type { Network } from '../../transport.ts';
import { encodePiece, type SentOutcomes } from './non-host-frames.ts';

/**
 * Reply fragments are sent only while the connection's backlog is below this, so a large reply delays entries only
 * briefly.
 */
const CONNECTION_BYTES_MAX = 2 * 1024 * 1024;
/** Backpressure: with this many bytes of replies queued for a process, its further reads are not executed. */
const READS_BYTES_MAX = 1024 * 1024;
/** Applying entries cannot wait for a slow process. Beyond this backlog its replies are dropped, and it must retry. */
const BYTES_MAX = 256 * 1024 * 1024;

interface Queue {
  readonly waiting: SentOutcomes[];
  /** How many bytes of `waiting[0]` have been sent. */
  offset: number;
  bytes: number;
}

/** Per-process FIFO queues of outcomes (encoded replies) that are waiting for room on a connection. */
export class Outbox {
  readonly #shard: ShardId;
  readonly #network: Pick<Network, 'hasCapacity' | 'send' | 'isUp'>;
  readonly #queues = new Map<MemberId, Queue>();
  readonly #mustWait: (to: MemberId) => boolean;

  /** `mustWait` returns whether other frames for a process must be sent first. */
  constructor(shard: ShardId, network: Network, mustWait: (to: MemberId) => boolean) {
    this.#mustWait = mustWait;
    this.#shard = shard;
    this.#network = network;
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  /** Whether the reply backlog for `to` is small enough for the leader to execute more of its reads. */
  hasRoom(to: MemberId): boolean {
    return (this.#queues.get(to)?.bytes ?? 0) < READS_BYTES_MAX;
  }

  /** Queues outcomes in order. Returns false if they are dropped because the backlog is full or the peer is down. */
  add(to: MemberId, sent: SentOutcomes): boolean {
    const queue = this.#queues.get(to) ?? { waiting: [], offset: 0, bytes: 0 };
    if (queue.bytes > BYTES_MAX || !this.#network.isUp(to)) return false;
    queue.waiting.push(sent);
    queue.bytes += sent.outcomes.length;
    this.#send(to, queue);
    return true;
  }

  /** Sends what the connections can take now. */
  flush(): void {
    for (const [to, queue] of this.#queues) this.#send(to, queue);
  }

  /** Discards the queue of a disconnected process, which will resend its requests after reconnecting. */
  clear(to: MemberId): void {
    this.#queues.delete(to);
  }

  #send(to: MemberId, queue: Queue): void {
    for (let sent = queue.waiting[0]; sent !== undefined; sent = queue.waiting[0]) {
      if (this.#mustWait(to) || !this.#network.hasCapacity(to, 'bulk', CONNECTION_BYTES_MAX)) break;
      const { frame, end } = encodePiece(this.#shard, sent, queue.offset);
      if (!this.#network.send(to, 'bulk', frame)) break;
      queue.bytes -= end - queue.offset;
      queue.offset = end < sent.outcomes.length ? end : 0;
      if (queue.offset === 0) queue.waiting.shift();
    }
    if (queue.waiting.length === 0) this.#queues.delete(to);
    else this.#queues.set(to, queue);
  }
}

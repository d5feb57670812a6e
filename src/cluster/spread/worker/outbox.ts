import type { ShardId } from '../../../engine/router.js';
import type { MemberId } from '../../../raft/types.js';
import type { Network } from '../../transport.js';
import { encodePiece, type SentOutcomes } from './guest-frames.js';

/** A piece leaves only while fewer bytes wait for the connection, so that a large reply delays entries only briefly. */
const CONNECTION_BYTES_MAX = 2 * 1024 * 1024;
/** With this size of waiting outcomes, no further reads of the process are executed. */
const READS_BYTES_MAX = 1024 * 1024;
/** Entries cannot wait for a slow process. Above this size, their outcomes are left out, and the process asks again. */
const BYTES_MAX = 256 * 1024 * 1024;

interface Queue {
  readonly waiting: SentOutcomes[];
  /** How many bytes of the first outcomes have left. */
  offset: number;
  bytes: number;
}

/** The outcomes that wait for the connections to other processes, in their order. */
export class Outbox {
  readonly #shard: ShardId;
  readonly #network: Pick<Network, 'hasCapacity' | 'send' | 'isUp'>;
  readonly #queues = new Map<MemberId, Queue>();
  readonly #mustWait: (to: MemberId) => boolean;

  /** `mustWait` returns whether other frames for a process have to leave first. */
  constructor(shard: ShardId, network: Network, mustWait: (to: MemberId) => boolean) {
    this.#mustWait = mustWait;
    this.#shard = shard;
    this.#network = network;
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  /** Whether further reads of a process may be executed. */
  hasRoom(to: MemberId): boolean {
    return (this.#queues.get(to)?.bytes ?? 0) < READS_BYTES_MAX;
  }

  /** Sends outcomes after the earlier ones. Returns false if they are left out. */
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

  /** The connection has closed. The process repeats its requests on the next one. */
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

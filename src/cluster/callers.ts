/** Routes messages from the shard worker to the application thread and the RESP worker. */

import type { ShardId } from '../requests/route.ts';
import { CallerId, type FromWorker, type ToShard } from './protocol.ts';

/** Posts a message to one calling thread. */
export type Caller = (message: FromWorker) => void;

/** The messages that both threads need. */
const FOR_BOTH: ReadonlySet<FromWorker['type']> = new Set(['peers', 'fault', 'space']);

/** The threads that send requests to the shard worker. `PartialModeCallers` extends this class for partial replication. */
export class Callers {
  protected readonly application: Caller;
  protected readonly respWorker: Caller;
  /** For each shard, the thread that issued each pending read barrier, oldest first. */
  readonly #barriers: Record<ShardId, Caller[]> = [];

  constructor(application: Caller, respWorker: Caller) {
    this.application = application;
    this.respWorker = respWorker;
  }

  /**
   * Records which thread issued a read barrier, so that its result can be routed back. Call before the shard sees it.
   */
  accept(caller: Caller, message: ToShard): void {
    if (message.type !== 'barrier') return;
    const pending = this.#barriers[message.shard] ?? [];
    pending.push(caller);
    this.#barriers[message.shard] = pending;
  }

  post(message: FromWorker): void {
    if (message.type === 'barriers') {
      const ended = this.#barriers[message.shard]?.splice(0, message.count) ?? [];
      for (const caller of new Set(ended))
        caller({ ...message, count: ended.filter((other) => other === caller).length });
    } else if (message.type === 'abandoned' && message.caller === CallerId.respWorker)
      this.respWorker(message);
    else this.application(message);
    const isLeaderEvent = message.type === 'event' && message.event.event === 'leader';
    if (isLeaderEvent || FOR_BOTH.has(message.type)) this.respWorker(message);
  }
}

/** Passes the messages of the shard worker to the threads that need them. */

import type { ShardId } from '../engine/router.js';
import { CallerId, type FromWorker, type ToShard } from './protocol.js';

/** Sends a message to the thread of a caller. */
export type Caller = (message: FromWorker) => void;

/** The threads that send requests. With the option `copies`, `SpreadCallers` extends it. */
export class Callers {
  protected readonly application: Caller;
  protected readonly respWorker: Caller;
  /** For each shard, the caller of each pending read barrier. */
  readonly #barriers: Record<ShardId, Caller[]> = [];

  constructor(application: Caller, respWorker: Caller) {
    this.application = application;
    this.respWorker = respWorker;
  }

  /** Records a message of a caller, before its shard handles it. */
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
    if (isLeaderEvent || message.type === 'peers' || message.type === 'fault') this.respWorker(message);
  }
}

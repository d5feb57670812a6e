/**
 * Lets several threads share the session of a shard: the application and the worker for Redis clients. Each
 * caller numbers its own requests, and the session numbers all of them. This module translates the request ids.
 */

import type { ShardId } from '../engine/router.js';
import type { RequestOutcome } from './entry-payload.js';
import type { FromWorker, Lane, ToShard } from './protocol.js';
import type { Abandoned } from './shard/session.js';

/** Sends a message to the thread of a caller. */
export type Caller = (message: FromWorker) => void;

/** The messages that belong to requests or barriers of callers. */
export type ShardReply = Extract<FromWorker, { type: 'outcomes' | 'abandoned' | 'barriers' }>;

/** Whether the message belongs to requests or barriers. */
export function isShardReply(message: FromWorker): message is ShardReply {
  return message.type === 'outcomes' || message.type === 'abandoned' || message.type === 'barriers';
}

/** Consecutive requests of one caller, with the ids of the session. */
interface IdRange {
  readonly caller: Caller;
  readonly firstId: number;
  lastId: number;
  /** An id of the session minus the id of the caller. */
  readonly offset: number;
}

/** The callers of one shard. */
export class Callers {
  readonly #shard: ShardId;
  readonly #lane: { readonly lane: Lane } | undefined;
  readonly #requestCounts = new Map<Caller, number>();
  /** The first parts of a long request of each caller. */
  readonly #parts = new Map<Caller, ToShard[]>();
  /** Ascending. The last range remains when it is settled. */
  readonly #ranges: IdRange[] = [];
  /** The caller of each pending barrier. */
  readonly #barriers: Caller[] = [];

  constructor(shard: ShardId, lane?: Lane) {
    this.#shard = shard;
    this.#lane = lane && { lane };
  }

  /**
   * Takes a message of a caller, and returns the messages for the shard. The parts of a long request wait for the
   * last one, because a request of another caller between them would cancel it.
   */
  accept(caller: Caller, message: ToShard): ToShard[] {
    const messages = this.#parts.get(caller) ?? [];
    messages.push(message);
    if (message.type === 'requests' && message.continues) {
      this.#parts.set(caller, messages);
      return [];
    }
    this.#parts.delete(caller);
    return messages.map((one) => this.#translate(caller, one));
  }

  /** Records a message, and returns it with the ids of the session. */
  #translate(caller: Caller, message: ToShard): ToShard {
    if (message.type === 'requests') this.#add(caller, message.count);
    if (message.type === 'barrier') this.#barriers.push(caller);
    if (message.type !== 'withdraw') return message;
    const ids = this.#ranges
      .filter((range) => range.caller === caller)
      .flatMap(({ firstId, lastId, offset }) =>
        message.ids.map((id) => id + offset).filter((id) => id >= firstId && id <= lastId),
      );
    return { ...message, ids };
  }

  /** Sends each part of a message to its caller. `decoded`: the outcomes of the message, if it has any. */
  deliver(message: ShardReply, decoded: readonly RequestOutcome[] = []): void {
    if (message.type === 'outcomes') this.#outcomes(message.outcomes, decoded, message.base);
    else if (message.type === 'abandoned') for (const one of message.abandoned) this.#abandoned(one);
    else {
      const ended = this.#barriers.splice(0, message.count);
      for (const caller of new Set(ended)) {
        caller({ ...message, count: ended.filter((other) => other === caller).length });
      }
    }
  }

  #add(caller: Caller, count: number): void {
    const before = this.#requestCounts.get(caller) ?? 0;
    this.#requestCounts.set(caller, before + count);
    const last = this.#ranges.at(-1);
    const lastId = last?.lastId ?? 0;
    if (last?.caller === caller) last.lastId += count;
    else this.#ranges.push({ caller, firstId: lastId + 1, lastId: lastId + count, offset: lastId - before });
  }

  /**
   * Requests are applied in order, so each outcome belongs to the first range or is a repetition. A repetition
   * is translated to an id that the caller has already settled, and is ignored there.
   */
  #outcomes(outcomes: Uint8Array, decoded: readonly RequestOutcome[], base: number): void {
    let start = 0;
    let end = 0;
    const sendUpTo = (position: number): void => {
      const range = this.#ranges[0];
      if (range === undefined || position === start) return;
      // `postMessage` copies the whole memory of a view, so a part is first copied to memory of its own.
      const isWhole = position - start === outcomes.length;
      const part = isWhole ? outcomes : new Uint8Array(outcomes.subarray(start, position));
      range.caller({
        type: 'outcomes',
        shard: this.#shard,
        base: base - range.offset,
        outcomes: part,
        ...this.#lane,
      });
      start = position;
    };
    for (const { kind, seq, replyEnd } of decoded) {
      const next = this.#ranges[1];
      if (next === undefined) break;
      if ((kind === 'reply' || kind === 'gone') && seq + base >= next.firstId) {
        sendUpTo(end);
        this.#dropBefore(seq + base);
      }
      end = replyEnd;
    }
    sendUpTo(outcomes.length);
  }

  /** Passes abandoned requests to their caller. They belong to one request chunk, and so to one range. */
  #abandoned(requests: Abandoned): void {
    const { firstId, code } = requests;
    // Requests fail in order, so the ranges before them are settled. A withdrawn request is the exception:
    // earlier ones may still wait for their outcomes, and need their ranges.
    if (code !== 'WITHDRAWN') this.#dropBefore(firstId);
    const range = this.#ranges.find(({ lastId }) => lastId >= firstId);
    if (range === undefined) return;
    const abandoned = [{ ...requests, firstId: firstId - range.offset }];
    range.caller({ type: 'abandoned', shard: this.#shard, abandoned, ...this.#lane });
  }

  #dropBefore(id: number): void {
    while ((this.#ranges[1]?.firstId ?? Number.POSITIVE_INFINITY) <= id) this.#ranges.shift();
  }
}

/**
 * Multiplexes the forwarded reads of several threads to a shard's leader (rule H2). Each calling thread numbers its own
 * reads, while the worker numbers all reads in one sequence. This class translates between the two request ids.
 */
import type { ShardId } from '../../../requests/route.ts';
import { type Caller, Callers } from '../../callers.ts';
import type { Abandoned, FromWorker, ToShard } from '../../protocol.ts';
import { decodeOutcomes } from './non-host-frames.ts';

export class PartialModeCallers extends Callers {
  readonly #readIds: Record<ShardId, ReadIds> = [];

  override accept(caller: Caller, message: ToShard): void {
    if (message.type === 'reads') this.#idsOf(message.shard).add(caller, message.count);
    else super.accept(caller, message);
  }

  override post(message: FromWorker): void {
    if (message.type === 'outcomes') this.#idsOf(message.shard).outcomes(message.outcomes, message.base);
    else if (message.type === 'abandoned' && message.caller === undefined)
      for (const reads of message.abandoned) this.#idsOf(message.shard).abandoned(reads);
    else super.post(message);
    if (message.type === 'hosting') this.respWorker(message);
  }

  #idsOf(shard: ShardId): ReadIds {
    this.#readIds[shard] ??= new ReadIds(shard);
    return this.#readIds[shard];
  }
}

/** Consecutive requests of one caller, in the worker's numbering. */
interface IdRange {
  readonly caller: Caller;
  readonly firstId: number;
  lastId: number;
  /** Add this to a calling thread's request id to get the id that the worker uses for the same read. */
  readonly offset: number;
}

/** Translates one shard's read request ids between each calling thread's sequence and the worker's shared sequence. */
class ReadIds {
  readonly #shard: ShardId;
  readonly #requestCounts = new Map<Caller, number>();
  /** Which thread issued each range of request ids, in ascending order. The last range is kept even once answered. */
  readonly #ranges: IdRange[] = [];

  constructor(shard: ShardId) {
    this.#shard = shard;
  }

  add(caller: Caller, count: number): void {
    const before = this.#requestCounts.get(caller) ?? 0;
    this.#requestCounts.set(caller, before + count);
    const last = this.#ranges.at(-1);
    const lastId = last?.lastId ?? 0;
    if (last?.caller === caller) last.lastId += count;
    else this.#ranges.push({ caller, firstId: lastId + 1, lastId: lastId + count, offset: lastId - before });
  }

  /**
   * Routes outcomes to their callers. Reads complete in order, so each outcome either belongs to the oldest unsettled
   * range or is a duplicate. A duplicate maps to an id that the caller has already settled, and is ignored there.
   */
  outcomes(outcomes: Uint8Array, base: number): void {
    let start = 0;
    let end = 0;
    const sendUpTo = (position: number): void => {
      const range = this.#ranges[0];
      if (range === undefined || position === start) return;
      // `postMessage` copies a view's entire backing buffer, so copy a partial view to its own buffer first.
      const isWhole = position - start === outcomes.length;
      const part = isWhole ? outcomes : new Uint8Array(outcomes.subarray(start, position));
      range.caller({ type: 'outcomes', shard: this.#shard, base: base - range.offset, outcomes: part });
      start = position;
    };
    for (const { kind, seq, replyEnd } of this.#ranges.length > 1 ? decodeOutcomes(outcomes) : []) {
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

  /** Reports reads that the worker has given up on to the thread that issued them. They all come from one batch. */
  abandoned(requests: Abandoned): void {
    const { firstId } = requests;
    // Reads fail in order, so the ranges before them are settled.
    this.#dropBefore(firstId);
    const range = this.#ranges.find(({ lastId }) => lastId >= firstId);
    if (range === undefined) return;
    const abandoned = [{ ...requests, firstId: firstId - range.offset }];
    range.caller({ type: 'abandoned', shard: this.#shard, abandoned });
  }

  #dropBefore(id: number): void {
    while ((this.#ranges[1]?.firstId ?? Number.POSITIVE_INFINITY) <= id) this.#ranges.shift();
  }
}

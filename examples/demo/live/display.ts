/** The data shown on the live demo page, other than peer states and check results. */

import type { Store } from 'holdfast';
import { Availability, monotonicMs } from '../ack-spans.ts';
import { idIn, type WorkloadKeys } from '../plan.ts';
import type { DemoState } from './protocol.ts';

/** The period that the plot shows. */
const PLOT_MS = 60_000;
/** Samples averaged per point. A single sample mostly reflects whether a check or snapshot was running. */
const SMOOTHED_SAMPLES = 8;
/** How long to keep timing a pause once its shards have leaders. Some shards may have no workload keys. */
const FIRST_WRITE_MS_MAX = 10_000;
const MARKS_MAX = 100;
/** After this much silence, any process may add a message, since the last message's receivers may be dead. */
const SILENCE_MS = 3_000;
/** The number of rows of the cart, the leaderboard and the messages. */
const ROWS = 8;

type Message = DemoState['messages'][number] & { receivedBy: string[] };

/** An ongoing write outage on `shards`, caused by a user action. Times are monotonic. */
interface Pause {
  readonly mark: { readonly atMs: number; readonly text: string; pauseMs?: number };
  readonly shards: readonly number[];
  readonly fromMs: number;
  /** When all shards had a leader again. Earlier acknowledgements may have come from the old leader. */
  ledMs?: number | undefined;
}

/** The recent rates, actions and messages. */
export class History {
  /** The times at which the writers have received acknowledgements. */
  readonly availability = new Availability();
  #pause: Pause | undefined;
  #writes: DemoState['writes'] = [];
  #marks: DemoState['marks'] = [];
  #messages: Message[] = [];
  #samples: { atMs: number; acknowledged: number }[] = [];

  /** Adds a point to the plot. `acknowledged` is the number of writes since the start. */
  sample(acknowledged: number): void {
    // During a pause, a mean would hide the drop that the plot is meant to show.
    const isSteady = this.#pause === undefined || this.#pause.ledMs !== undefined;
    const earlier = this.#samples.slice(isSteady ? -SMOOTHED_SAMPLES : -1);
    const [last, now] = [earlier[0], { atMs: monotonicMs(), acknowledged }];
    this.#samples = isSteady ? [...earlier, now] : [now];
    if (last === undefined) return;
    const perSecond = Math.round(((acknowledged - last.acknowledged) * 1_000) / (now.atMs - last.atMs));
    const isRecent = ({ atMs }: { atMs: number }) => atMs > Date.now() - PLOT_MS;
    this.#writes = [...this.#writes.filter(isRecent), { atMs: Date.now(), perSecond }];
    this.#marks = this.#marks.filter(isRecent);
  }

  /** Adds an event to the plot. If the event stops writes to `shards`, starts timing the pause. */
  mark(text: string, shards: readonly number[] = []): void {
    const mark = { atMs: Date.now(), text };
    this.#marks = [...this.#marks, mark].slice(-MARKS_MAX);
    if (shards.length === 0) return;
    this.#pause ??= { mark, shards, fromMs: monotonicMs() };
    this.#pause.ledMs = undefined;
  }

  /**
   * Once writes have resumed, records the pause duration on its plot mark and returns it, in milliseconds.
   */
  measurePause(shardCount: number, hasLeader: (shard: number) => boolean): number | undefined {
    const nowMs = monotonicMs();
    if (this.#pause === undefined) return void this.availability.forget(nowMs);
    const { mark, shards, fromMs, ledMs = nowMs } = this.#pause;
    if (!shards.every(hasLeader)) return undefined;
    this.#pause.ledMs = ledMs;
    const continued = shards.filter((shard) => this.availability.since(shard, ledMs));
    if (continued.length < shards.length && nowMs - ledMs < FIRST_WRITE_MS_MAX) return undefined;
    this.#pause = undefined;
    if (continued.length === 0) return undefined;
    const gapsMs = continued.map((shard) => Math.round(this.availability.longestGapMs(shard, fromMs, nowMs)));
    mark.pauseMs = Math.max(...gapsMs);
    if (shards.length === shardCount) this.#plotGap(mark.atMs, mark.atMs + Math.min(...gapsMs));
    return mark.pauseMs;
  }

  /**
   * Plots the measured gap in place of the sampled points. A pause is often shorter than the sampling
   * interval, so the writes on either side would otherwise hide it.
   */
  #plotGap(fromMs: number, toMs: number): void {
    this.#writes = [
      ...this.#writes.filter(({ atMs }) => atMs < fromMs),
      ...[fromMs, toMs].map((atMs) => ({ atMs, perSecond: 0 })),
      ...this.#writes.filter(({ atMs }) => atMs > toMs),
    ];
  }

  /**
   * Records that process `by` received a message. A resumed peer first receives a backlog of messages that
   * have already dropped off the list. To keep those out, a process normally has to have received the newest
   * listed message before it can add another.
   */
  received(text: string, by: string): void {
    const known = this.#messages.find((message) => message.text === text);
    const newest = this.#messages[0];
    if (known !== undefined) known.receivedBy = [...new Set([...known.receivedBy, by])].sort();
    else if (
      newest === undefined ||
      newest.receivedBy.includes(by) ||
      Date.now() - newest.atMs > SILENCE_MS
    ) {
      const message = { atMs: Date.now(), text, from: idIn(text).replace(/\d.*/s, ''), receivedBy: [by] };
      this.#messages = [message, ...this.#messages].slice(0, ROWS);
    }
  }

  state(): Pick<DemoState, 'writes' | 'marks' | 'messages'> {
    return { writes: this.#writes, marks: this.#marks, messages: this.#messages };
  }
}

/** Returns the first cart and the first leaderboard from the memory of `store`, which needs no majority. */
export function shopState(
  store: Store | undefined,
  keys: WorkloadKeys,
): Pick<DemoState, 'cart' | 'leaderboard'> {
  const [cart = '', board = ''] = [keys.carts[0], keys.boards[0]];
  const lines = readOr(() => Object.entries(store?.local.hgetall(cart) ?? {}));
  const best = readOr(() => store?.local.zrange(board, 0, ROWS - 1, { rev: true, withScores: true }) ?? []);
  return {
    cart: {
      key: cart,
      lines: lines.slice(-ROWS).map(([item, quantity]) => ({ item, quantity: Number(quantity) || 0 })),
      lineCount: lines.length,
    },
    leaderboard: best.map(({ member, score }) => ({ player: member, score })),
  };
}

/** A read fails while the store loads a snapshot, or if the user has overwritten the key with another type. */
function readOr<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch {
    return [];
  }
}

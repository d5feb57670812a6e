/** What the page shows of the live demo, apart from the peers and the check. */
import type { DemoState } from '../../../console/protocol.js';
import type { Store } from '../../../store.js';
import { monotonicMs } from '../ack-spans.js';
import { idIn, type WorkloadKeys } from '../plan.js';

/** The period that the plot shows. */
const PLOT_MS = 60_000;
const MARKS_MAX = 100;
/** After this time, any process can report the next message, because the receivers of the last one may be gone. */
const SILENCE_MS = 3_000;
/** The number of rows of the cart, the leaderboard and the messages. */
const ROWS = 8;

type Message = DemoState['messages'][number] & { receivedBy: string[] };

/** The recent rates, actions and messages. */
export class History {
  #writes: DemoState['writes'] = [];
  #marks: DemoState['marks'] = [];
  #messages: Message[] = [];
  #last: { atMs: number; acknowledged: number } | undefined;

  /** Adds a point to the plot. `acknowledged` is the number of writes since the start. */
  sample(acknowledged: number): void {
    const [last, now] = [this.#last, { atMs: monotonicMs(), acknowledged }];
    this.#last = now;
    if (last === undefined) return;
    const perSecond = Math.round(((acknowledged - last.acknowledged) * 1_000) / (now.atMs - last.atMs));
    const isRecent = ({ atMs }: { atMs: number }) => atMs > Date.now() - PLOT_MS;
    this.#writes = [...this.#writes.filter(isRecent), { atMs: Date.now(), perSecond }];
    this.#marks = this.#marks.filter(isRecent);
  }

  /** Adds an event to the plot. */
  mark(text: string): void {
    this.#marks = [...this.#marks, { atMs: Date.now(), text }].slice(-MARKS_MAX);
  }

  /**
   * Records that the process `by` has received a message. A peer that continues after a pause first receives old
   * messages, which are no longer listed. So only a process that has received the newest message can add another one.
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

import { invariant } from './invariant.js';
import type { Log } from './log.js';
import { Condition, Field } from './native-log.js';
import type { HardState, Message, Milliseconds, Persist, ReadState } from './types.js';

/** The factor by which the measured sync time decreases with each faster write. */
const SYNC_DECAY = 0.9;
/** Upper limit of the measured sync time. A write can take much longer if the host was suspended. */
const SYNC_MS_MAX = 3_000;

/** A message that must not leave before the write with the number `seq` is durable. */
interface Held {
  readonly seq: number;
  readonly message: Message;
}

/**
 * Collects the messages, reads and writes of the next `Ready`. A message that reports durable state waits for the
 * `Persist` that contains this state (section 2.11). Each write has a number, `seq`, and they finish in this
 * order.
 */
export class Output {
  /** The results of this peer's own read barriers. */
  readonly reads: ReadState[] = [];
  readonly #log: Log;
  #messages: Message[] = [];
  #held: Held[] = [];
  /** The number of the newest `Persist`, and of the newest one that is durable. */
  #seq = 0;
  #persisted = 0;
  #hardState: HardState | undefined;
  /** The write that contains the current term and vote. */
  #hardSeq = 0;
  /** Writes that are not durable yet, with their start times. */
  readonly #writing: { readonly seq: number; readonly at: Milliseconds }[] = [];
  #syncMs: Milliseconds = 0;

  constructor(log: Log) {
    this.#log = log;
  }

  /** The number of the next `Persist`. It will contain all changes made from now on. */
  get nextSeq(): number {
    return this.#seq + 1;
  }

  get persistedSeq(): number {
    return this.#persisted;
  }

  /** Whether the current term and vote are durable. */
  get hardStateDurable(): boolean {
    return this.#hardSeq <= this.#persisted;
  }

  /**
   * Returns the time of a sync: of the slowest recent write, or of the oldest unfinished one if that is
   * longer.
   */
  syncMs(now: Milliseconds): Milliseconds {
    const [oldest] = this.#writing;
    return Math.min(SYNC_MS_MAX, Math.max(this.#syncMs, oldest === undefined ? 0 : now - oldest.at));
  }

  /**
   * Adds term and vote to the next write, as one record. From now on, `send` and the log hold messages back until that
   * write is durable. Otherwise a peer could reply in a term, crash, and then accept an older leader or vote
   * a second time.
   */
  setHardState(hardState: HardState): void {
    this.#hardState = hardState;
    this.#hardSeq = this.nextSeq;
    this.#log.set(Condition.termUnsynced, true);
  }

  /** Sends a message when the current term and vote are durable. */
  send(message: Message): void {
    this.sendAfter(this.#hardSeq, message);
  }

  /** Sends a message when the write `seq` is durable. */
  sendAfter(seq: number, message: Message): void {
    if (seq <= this.#persisted) this.#messages.push(message);
    else this.#held.push({ seq, message });
  }

  /** Sends a message at once. Only for messages that report no durable state, such as pre-votes. */
  sendNow(message: Message): void {
    this.#messages.push(message);
  }

  takeMessages(): Message[] {
    const messages = this.#messages;
    if (messages.length > 0) this.#messages = [];
    return messages;
  }

  takePersist(now: Milliseconds): Persist | undefined {
    if (this.#hardState === undefined && this.#log.get(Field.hasUnsubmitted) === 0) return undefined;
    const seq = ++this.#seq;
    this.#writing.push({ seq, at: now });
    const persist = {
      seq,
      hardState: this.#hardState,
      entries: this.#log.takeUnsubmitted(seq),
      messages: this.#held.filter((held) => held.seq === seq).map((held) => held.message),
    };
    this.#held = this.#held.filter((held) => held.seq !== seq);
    this.#hardState = undefined;
    return persist;
  }

  /** All writes up to `seq` are durable: sends the messages that waited for them. */
  persisted(seq: number, now: Milliseconds): void {
    invariant(seq <= this.#seq, 'only writes from `Ready.persist` are reported as durable');
    if (seq <= this.#persisted) return;
    this.#persisted = seq;
    for (let write = this.#writing[0]; write !== undefined && write.seq <= seq; write = this.#writing[0]) {
      this.#syncMs = Math.min(SYNC_MS_MAX, Math.max(now - write.at, SYNC_DECAY * this.#syncMs));
      this.#writing.shift();
    }
    this.#log.set(Condition.termUnsynced, !this.hardStateDurable);
    this.#log.native.persisted(now, seq);
    const waiting = this.#held;
    if (waiting.length === 0) return;
    this.#held = waiting.filter((held) => held.seq > seq);
    for (const held of waiting) if (held.seq <= seq) this.sendAfter(held.seq, held.message);
  }
}

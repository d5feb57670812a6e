import type { Log } from './log.ts';
import { Condition, Field } from './native-log.ts';
import type { HardState, Message, Milliseconds, ReadState } from './types.ts';

/** A message that must not be sent until the disk write with sequence number `write` has completed. */
interface Held {
  readonly write: number;
  readonly message: Message;
}

/**
 * Collects the messages and reads for the next `Ready`. A message that reveals the term or the vote is held until they
 * are durable (section 2.11).
 */
export class Output {
  /** The results of this peer's own read barriers. */
  readonly reads: ReadState[] = [];
  readonly #log: Log;
  #messages: Message[] = [];
  /** Ordered by `write`. */
  readonly #held: Held[] = [];
  /** Sequence number of the disk write that contains the current term and vote. */
  #hardStateWrite = 0;

  constructor(log: Log) {
    this.#log = log;
  }

  /** Whether the current term and vote are durable, and with them all entries that the log had when they changed. */
  get hardStateDurable(): boolean {
    return this.#hardStateWrite <= this.#log.get(Field.finishedWrite);
  }

  /** Estimates how long a disk write may take, from recent writes. */
  syncMs(now: Milliseconds): Milliseconds {
    return this.#log.native.writeLatencyMs(now);
  }

  /**
   * Writes term and vote as one record. From now on, `send` and the log hold messages back until that write is durable.
   * Otherwise a peer could reply in a term, crash, and then accept an older leader or vote a second time.
   */
  setHardState({ term, vote }: HardState): void {
    this.#hardStateWrite = this.#log.native.storeHardState(term, vote);
    this.#log.set(Condition.termUnsynced, true);
  }

  /** Sends a message when the current term and vote are durable. */
  send(message: Message): void {
    if (this.hardStateDurable && this.#held.length === 0) this.#messages.push(message);
    else this.#held.push({ write: this.#hardStateWrite, message });
  }

  /** Sends a message immediately. Only for messages that report no durable state, such as pre-votes. */
  sendNow(message: Message): void {
    this.#messages.push(message);
  }

  /** Returns the messages that may be sent now, and unblocks the native log's replies once the term is durable. */
  takeMessages(): Message[] {
    const finished = this.#log.get(Field.finishedWrite);
    const released = this.#held.findIndex(({ write }) => write > finished);
    for (const { message } of this.#held.splice(0, released < 0 ? this.#held.length : released))
      this.#messages.push(message);
    this.#log.set(Condition.termUnsynced, !this.hardStateDurable);
    const messages = this.#messages;
    if (messages.length > 0) this.#messages = [];
    return messages;
  }
}

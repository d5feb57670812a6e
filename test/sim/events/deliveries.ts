/** The checker of rule H9: which messages a subscriber has to receive. */
import type { LogIndex } from '../../../src/raft/types.ts';
import { check } from '../checkers/violation.ts';

/** A committed message. Its text is unique. */
export interface Published {
  readonly index: LogIndex;
  readonly channel: string;
  readonly text: string;
}

/** The committed messages of one shard, in the order of the log. */
export class MessageLog {
  readonly messages: Published[] = [];
  readonly #positions = new Map<string, number>();

  add(message: Published): void {
    this.#positions.set(message.text, this.messages.push(message) - 1);
  }

  /** Returns the position of a message in {@link messages}, or undefined if it is not committed. */
  positionOf(text: string): number | undefined {
    return this.#positions.get(text);
  }
}

/**
 * What one subscriber has received from one shard. It must receive each matching message that is committed after it has
 * subscribed, once and in order. It may begin with earlier ones, because its process learns of commits late.
 */
export class Deliveries {
  readonly #name: string;
  readonly #log: MessageLog;
  readonly #matches: (channel: string) => boolean;
  /** An index that the process had applied when the subscription was made. */
  readonly #startIndex: LogIndex;
  /** The position of the last received message. */
  #last = -1;
  /** The position from which no message may be missing. */
  #due: number;

  /** Without `hasStart`, the subscription may begin with any later message. */
  constructor(
    name: string,
    log: MessageLog,
    matches: (channel: string) => boolean,
    hasStart: boolean,
    startIndex: LogIndex,
  ) {
    this.#startIndex = startIndex;
    this.#name = name;
    this.#log = log;
    this.#matches = matches;
    this.#due = hasStart ? log.messages.length : Number.POSITIVE_INFINITY;
  }

  /** The subscriber needs no entry up to this index: it has received a message of that entry, or has begun after it. */
  get passedIndex(): LogIndex {
    return Math.max(this.#log.messages[this.#last]?.index ?? 0, this.#startIndex);
  }

  /** The subscription must have begun by now, so all later messages are due. */
  requireStart(): void {
    this.#due = Math.min(this.#due, this.#log.messages.length);
  }

  /** Checks a received message. Those of the entries up to `skipped` may be missing before it. */
  received(channel: string, text: string, skipped: LogIndex): void {
    const position = this.#log.positionOf(text) ?? -1;
    const what = () => `${this.#name} receives ${text} on ${channel}`;
    check(this.#log.messages[position]?.channel === channel, 'only committed messages', what);
    check(this.#matches(channel), 'only matching messages', what);
    check(position > this.#last, 'messages once and in order', what);
    const missing = this.missing(skipped, position);
    check(missing === undefined, 'no lost message', () => `${what()}, but not ${JSON.stringify(missing)}`);
    this.#last = position;
    this.#due = position + 1;
  }

  /** Returns the first message before the position `end` that is due, if its entry is after `skipped`. */
  missing(skipped: LogIndex, end = this.#log.messages.length): Published | undefined {
    const due = this.#log.messages.slice(this.#due, end);
    return due.find(({ index, channel }) => index > skipped && this.#matches(channel));
  }
}

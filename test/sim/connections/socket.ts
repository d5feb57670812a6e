import { Duplex } from 'node:stream';
import type { Process } from '../process.ts';
import type { Random } from '../random.ts';

/** Mean time between two pieces of a client's input. */
const PIECE_EVERY_MS = 0.3;

/** The server's end of a connection. Requests arrive in virtual time, and replies reach the client immediately. */
export class VirtualSocket extends Duplex {
  /** Set for an in-process client. As with `MemorySocket`, its input is announced, and arrives whole at the end of the turn. */
  willReceive: ((piece: Buffer) => void) | undefined;
  readonly #process: Process;
  readonly #random: Random;
  readonly #onReplies: (replies: Buffer) => void;
  #inTransit = Buffer.alloc(0);

  constructor(process: Process, random: Random, onReplies: (replies: Buffer) => void) {
    super();
    this.#process = process;
    this.#random = random;
    this.#onReplies = onReplies;
  }

  /** Takes what the client writes. */
  send(requests: Buffer): void {
    this.willReceive?.(requests);
    if (this.#inTransit.length === 0) this.#process.after(0, 'check', this.#deliver);
    this.#inTransit = Buffer.concat([this.#inTransit, requests]);
  }

  readonly #deliver = (): void => {
    const input = this.#inTransit;
    const isSplit = this.willReceive === undefined && this.#random.chance(0.3);
    const end = isSplit ? this.#random.int(1, input.length) : input.length;
    this.#inTransit = input.subarray(end);
    if (end < input.length) this.#process.after(this.#random.around(PIECE_EVERY_MS), 'io', this.#deliver);
    // `push` could wait for a tick of the real event loop.
    this.emit('data', input.subarray(0, end));
  };

  override _read(): void {}

  override _write(replies: Buffer, _: BufferEncoding, done: () => void): void {
    this.#onReplies(replies);
    done();
  }
}

/** The commands of a client between MULTI and EXEC. */
import type { Request } from '../commands/executor.js';
import { limits } from '../limits.js';
import { type Encoded, native } from '../native/addon.js';
import { splitArray } from '../native/reply.js';
import type { Client, ServerContext } from './client.js';
import { nameOf } from './command.js';
import { type BoundCommand, databaseOf } from './connection-commands.js';
import { nilArray } from './encode.js';

const ARRAY = '*'.charCodeAt(0);

const bytesOf = (reply: Encoded): Buffer =>
  typeof reply === 'string' ? Buffer.from(reply, 'latin1') : reply;

export class TransactionQueue {
  /** The commands of the store. */
  readonly requests: Request[] = [];
  /** The arguments of all commands. */
  readonly argvs: (readonly Buffer[])[] = [];
  /** Whether a command could not be queued, so that EXEC will run none. */
  refused = false;
  /** All commands in order; `undefined` for those of the store. */
  readonly #steps: (BoundCommand | undefined)[] = [];
  #bytes = 0;
  /** The database of the next command. A queued `SELECT` changes that of the client only at EXEC. */
  #database: number;
  readonly #origin: number | undefined;

  constructor({ database, tracking }: Client) {
    this.#origin = tracking?.origin;
    this.#database = database;
  }

  get length(): number {
    return this.#steps.length;
  }

  /** Whether any command writes. */
  get writes(): boolean {
    return this.requests.some(({ command }) => command.write);
  }

  /** Queues a command of the store or the connection. Returns false if the transaction would be too large. */
  add(argv: readonly Buffer[], step: Request['command'] | BoundCommand): boolean {
    this.#bytes += argv.reduce((sum, argument) => sum + argument.length + limits.respArgumentBytes, 0);
    if (this.#bytes > limits.respTransactionBytesMax) return false;
    if (typeof step !== 'function')
      this.requests.push({ argv, command: step, database: this.#database, origin: this.#origin });
    else if (nameOf(argv[0]) === 'SELECT') {
      const database = databaseOf(argv[1]);
      if (typeof database === 'number') this.#database = database;
    }
    this.argvs.push(argv);
    this.#steps.push(typeof step === 'function' ? step : undefined);
    return true;
  }

  /**
   * Runs the commands of the connection, and returns the reply to EXEC with the replies of all commands in order.
   * `stored` is the lossless reply to the commands of the store, which have run as one transaction. If it is an error
   * or null, nothing runs. HELLO changes the protocol of the replies after it.
   */
  async finish(stored: Encoded, client: Client, server: ServerContext): Promise<Encoded> {
    const bytes = bytesOf(stored);
    if (stored === nilArray(0)) return nilArray(client.protocol);
    if (bytes[0] !== ARRAY) return stored;
    const replies = splitArray(bytes).values();
    const parts: Buffer[] = [Buffer.from(`*${this.length}\r\n`)];
    for (const run of this.#steps) {
      const reply =
        run === undefined
          ? native.transcodeReply(replies.next().value ?? Buffer.alloc(0), client.protocol)
          : await run(client, server);
      parts.push(bytesOf(reply));
    }
    return Buffer.concat(parts);
  }
}

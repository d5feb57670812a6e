/** Tracks the state that a Redis client has set up on its connection, so that a new connection can restore it. */
import { nameOf } from '../resp-codec/arguments.js';

/** Commands that change a setting of the connection. Sending them again has no other effect. */
const SETTINGS = /^(HELLO|AUTH|SELECT|READONLY|READWRITE|CLIENT (SETNAME|SETINFO|NO-EVICT|NO-TOUCH))$/;
/**
 * Commands after which only the client can restore the connection. Either it has to learn that it may have missed
 * messages, or requests and replies no longer match one to one.
 */
const IRREVERSIBLE =
  /^([PS]?(UN)?SUBSCRIBE|MONITOR|P?SYNC|QUIT|RESET|CLIENT TRACKING|SCRIPT DEBUG|HIMPORT|HOLDFAST\..*)$/;
/** Requests that can run without a reply, or suppress later replies. The first alternative is an empty request. */
const SILENCING = /^(|CLIENT REPLY|REPLCONF)$/;
const WITH_SUBCOMMAND = ['CLIENT', 'SCRIPT'];

/** A request in RESP, and its decoded arguments. */
export interface SentRequest {
  readonly resp: Buffer;
  readonly argv: readonly Buffer[];
}

function fullNameOf([command, subcommand]: readonly Buffer[]): string {
  const name = nameOf(command);
  return WITH_SUBCOMMAND.includes(name) ? `${name} ${nameOf(subcommand)}` : name;
}

/** The state of one connection, derived from the requests that have received a reply. */
export class Session {
  /** The last request of each form, oldest first. */
  readonly #settings = new Map<string, Buffer>();
  /** `MULTI` and the commands that were queued after it. None of them has run yet. */
  #transaction: Buffer[] = [];
  /** Set if the outcome of the next `EXEC` depends on this connection: after `WATCH`, or an error inside `MULTI`. */
  #isTransactionBound = false;
  #isIrreversible = false;

  /** Whether the server may send replies or messages that belong to no single request. */
  get isIrreversible(): boolean {
    return this.#isIrreversible;
  }

  /** Whether the next request would only be queued by `MULTI`. */
  get isInTransaction(): boolean {
    return this.#transaction.length > 0;
  }

  /** Returns the requests that give a new connection the same state, or `undefined` if that is impossible. */
  restoringRequests(): Buffer[] | undefined {
    if (this.#isIrreversible || this.#isTransactionBound) return undefined;
    return [...this.#settings.values(), ...this.#transaction];
  }

  /** Records a request before it is sent. After a silencing one, a missing reply no longer proves that a write has not run. */
  recordSent({ argv }: SentRequest): void {
    this.#isIrreversible ||= SILENCING.test(fullNameOf(argv));
  }

  /** Records a request that has received its reply. */
  recordReply({ resp, argv }: SentRequest, hasFailed: boolean): void {
    const name = fullNameOf(argv);
    if (this.isInTransaction) this.#recordInTransaction(name, resp, hasFailed);
    else if (hasFailed) return;
    else if (name === 'MULTI') this.#transaction.push(resp);
    else if (name === 'WATCH' || name === 'UNWATCH') this.#isTransactionBound = name === 'WATCH';
    else if (IRREVERSIBLE.test(name)) this.#isIrreversible = true;
    else if (SETTINGS.test(name)) {
      // `HELLO` without arguments does not undo `HELLO 3`, and `SETINFO` sets one of several attributes.
      const form = `${name} ${name === 'CLIENT SETINFO' ? nameOf(argv[2]) : argv.length}`;
      this.#settings.delete(form);
      this.#settings.set(form, resp);
    }
  }

  #recordInTransaction(name: string, resp: Buffer, hasFailed: boolean): void {
    if (name === 'EXEC' || name === 'DISCARD') {
      this.#transaction = [];
      this.#isTransactionBound = false;
      return;
    }
    this.#transaction.push(resp);
    this.#isTransactionBound ||= hasFailed;
    // Whether a queued setting takes effect is only known from the reply to `EXEC`.
    this.#isIrreversible ||= SETTINGS.test(name) || IRREVERSIBLE.test(name);
  }
}

/** Tracks the state that a Redis client has set up on its connection, so that a new connection can restore it. */
import { nameOf } from '../../resp/codec/arguments.ts';
import { decodeReply } from '../../resp/codec/reply.ts';

/** Commands that change a setting of the connection. Sending them again has no other effect. */
const SETTINGS = /^(HELLO|AUTH|SELECT|READONLY|READWRITE|CLIENT (SETNAME|SETINFO|NO-EVICT|NO-TOUCH))$/;
/**
 * Commands after which only the client can restore the connection. Either it has to learn that it may have missed
 * messages, or requests and replies no longer match one to one.
 */
const UNRESTORABLE =
  /^([PS]?(UN)?SUBSCRIBE|MONITOR|P?SYNC|QUIT|RESET|CLIENT TRACKING|SCRIPT DEBUG|HIMPORT|HOLDFAST\..*)$/;
/** Requests that can run without a reply, or suppress later replies. An empty request has the name `''`. */
const SILENCING = /^(|CLIENT REPLY|REPLCONF)$/;
const WITH_SUBCOMMAND = ['CLIENT', 'SCRIPT'];
const LINE_FEED = 0x0a;

/** A request in RESP. Most requests only need their name, so the arguments are decoded on demand. */
export class SentRequest {
  readonly resp: Buffer;
  /** In upper case, such as `GET` or `CLIENT REPLY`. */
  readonly name: string;

  constructor(resp: Buffer) {
    this.resp = resp;
    // The command follows two lines: the number of arguments, and its own length.
    const start = resp.indexOf(LINE_FEED, resp.indexOf(LINE_FEED) + 1) + 1;
    const command = start === 0 ? '' : nameOf(resp.subarray(start, resp.indexOf(LINE_FEED, start) - 1));
    this.name = WITH_SUBCOMMAND.includes(command) ? `${command} ${nameOf(this.decode()[1])}` : command;
  }

  /** Returns a copy of the command and its arguments. */
  decode(): Buffer[] {
    return decodeReply(this.resp, true) as Buffer[];
  }
}

/** The state of one connection, derived from the requests that have received a reply. */
export class Session {
  /** The last request for each setting, oldest first. */
  readonly #settings = new Map<string, Buffer>();
  /** `MULTI` and the commands that were queued after it. None of them has run yet. */
  #transaction: Buffer[] = [];
  /** Set if the outcome of the next `EXEC` depends on this connection: after `WATCH`, or an error inside `MULTI`. */
  #isTransactionBound = false;
  #isUnrestorable = false;

  /** Whether a new connection cannot continue this one. Replies may then no longer match requests one to one. */
  get isUnrestorable(): boolean {
    return this.#isUnrestorable;
  }

  /** Whether the next request would only be queued by `MULTI`. */
  get isInTransaction(): boolean {
    return this.#transaction.length > 0;
  }

  /** Returns the requests that give a new connection the same state, or `undefined` if that is impossible. */
  restoringRequests(): Buffer[] | undefined {
    if (this.#isUnrestorable || this.#isTransactionBound) return undefined;
    return [...this.#settings.values(), ...this.#transaction];
  }

  /** Records a request before it is sent. After a silencing one, a missing reply no longer proves that a write has not run. */
  recordSent({ name }: SentRequest): void {
    this.#isUnrestorable ||= SILENCING.test(name);
  }

  /** Records a push. It can arrive without any request of this connection, as the target of `CLIENT TRACKING REDIRECT`. */
  recordPush(): void {
    this.#isUnrestorable = true;
  }

  /** Records a request that has received its reply. */
  recordReply(request: SentRequest, hasFailed: boolean): void {
    const { name, resp } = request;
    if (this.isInTransaction) this.#recordInTransaction(name, resp, hasFailed);
    else if (hasFailed) return;
    else if (name === 'MULTI') this.#transaction.push(resp);
    else if (name === 'WATCH' || name === 'UNWATCH') this.#isTransactionBound = name === 'WATCH';
    else if (UNRESTORABLE.test(name)) this.#isUnrestorable = true;
    else if (SETTINGS.test(name)) {
      const argv = request.decode();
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
    this.#isUnrestorable ||= SETTINGS.test(name) || UNRESTORABLE.test(name);
  }
}

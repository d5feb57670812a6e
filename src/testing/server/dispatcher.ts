/** Runs the requests of one client of a test store. It records them, and applies the faults that the test has prepared. */
import { LongTimer } from '../../commands/blocking/long-timer.ts';
import { type Encoded, native } from '../../native/addon.ts';
import * as encode from '../../resp/codec/encode.ts';
import type { Client, ServerContext } from '../../resp-server/client.ts';
import { type Dispatched, nameOf } from '../../resp-server/command.ts';
import { Dispatcher } from '../../resp-server/connection/dispatcher.ts';
import { descriptionOf, keysOf } from '../../resp-server/reference/requests.ts';
import type { Effect } from './faults.ts';

const DEFAULT_USER = Buffer.from('default');
const READ_ONLY = encode.error("READONLY You can't write against a read only replica.");
const CROSS_SLOT = encode.error("CROSSSLOT Keys in request don't hash to the same slot");

/** What a {@link TestDispatcher} needs of its server. */
export interface Supervision {
  /** Whether a wrong user or password is refused even while the user `default` needs no password. */
  readonly checksCredentials: boolean;
  /** Records a new request, and returns its fault. `name` is its first argument in upper case. */
  receive(name: string, argv: readonly Buffer[]): Effect | undefined;
  /** Whether this connection leads to the replica of a store with the option `sentinel`. */
  isReplica(): boolean;
  /** Returns the reply to all requests after the store was closed, and `undefined` before. */
  closedReply(): string | undefined;
}

/** The dispatcher of a redirected connection. Clients of other stores do not pay for it, because it is a subclass. */
export class TestDispatcher extends Dispatcher {
  readonly #supervision: Supervision;
  /** In a cluster: the slots of the keys since `MULTI`. */
  readonly #slots = new Set<number>();
  /** The last request with its fault. The connection passes the same array again until the request has run. */
  #request: { readonly argv: readonly Buffer[]; readonly effect: Effect | undefined } | undefined;
  /** Set while the fault `delay` holds back the last request. */
  #delay: LongTimer | undefined;
  /** Each function sends a reply that the fault `loseReply` withholds on an open connection. */
  readonly #withheld: (() => void)[] = [];
  /** Whether a request has ended without a reply. The client would take any later reply for the missing one. */
  #isMute = false;

  constructor(client: Client, server: ServerContext, supervision: Supervision) {
    super(server.requestPath, client, server);
    this.#supervision = supervision;
  }

  /** Native pipelines would run requests without {@link dispatch}. */
  override readonly startPipeline = () => undefined;

  override dispatch(argv: readonly Buffer[]): Dispatched {
    const name = nameOf(argv[0]);
    const closedReply = this.#supervision.closedReply();
    if (closedReply !== undefined) return this.#replyAfterClose(name, closedReply);
    if (this.#isMute) return '';
    if (this.#request?.argv !== argv) this.#receive(name, argv);
    if (this.#delay !== undefined || this.blocked) return undefined;
    const effect = this.#request?.effect;
    const error = effect?.kind === 'error' ? effect.reply : this.#topologyError(name, argv);
    if (error !== undefined) return this.reject(argv, error);
    const reply = super.dispatch(this.#withAcceptedCredentials(name, argv));
    // Otherwise the hook that closes the client after the test would wait forever.
    if (name === 'QUIT') this.#sendWithheld();
    if (reply === undefined || effect?.kind !== 'lostReply') return reply;
    return effect.disconnects ? this.#disconnectAfter(reply) : this.#withhold(reply);
  }

  override leave(): void {
    if (this.blocked || this.#delay !== undefined) this.#isMute = true;
    this.endFaults();
    super.leave();
  }

  /** Lets a delayed request run now, and sends the withheld replies. */
  endFaults(): void {
    this.#sendWithheld();
    this.#endDelay();
  }

  #endDelay(): void {
    if (this.#delay === undefined) return;
    this.#delay.clear();
    this.#delay = undefined;
    this.client.connection.resume();
  }

  #sendWithheld(): void {
    for (const send of this.#withheld.splice(0)) send();
  }

  #receive(name: string, argv: readonly Buffer[]): void {
    const effect = this.#supervision.receive(name, argv);
    this.#request = { argv, effect };
    if (effect?.kind === 'delay') this.#delay = new LongTimer(effect.ms, () => this.#endDelay());
  }

  /**
   * Returns the error with which a replica or a cluster would refuse the request. The store has a single shard and could
   * run it, but the test would then pass for code that fails in production.
   */
  #topologyError(name: string, argv: readonly Buffer[]): string | undefined {
    if (this.#supervision.isReplica() && descriptionOf(argv, name)?.flags.includes('write')) return READ_ONLY;
    if (!this.client.cluster.isEnabled) return undefined;
    if (this.client.transaction.queued < 0) this.#slots.clear();
    const own = new Set(keysOf(argv).map((key) => native.slotOf(key)));
    for (const slot of own) this.#slots.add(slot);
    return (name === 'EXEC' ? this.#slots : own).size > 1 ? CROSS_SLOT : undefined;
  }

  /** Later requests still run, but the connection keeps their replies in order, and so sends none of them either. */
  #withhold(reply: Encoded | Promise<Encoded>): Promise<Encoded> {
    return new Promise((resolve) => this.#withheld.push(() => resolve(reply)));
  }

  #disconnectAfter(reply: Encoded | Promise<Encoded>): Dispatched {
    this.#isMute = true;
    const drop = (): string => {
      // `destroy` would also lose the replies to the earlier requests of a pipeline.
      this.client.connection.end();
      return '';
    };
    return reply instanceof Promise ? reply.then(drop) : drop();
  }

  /** A test may close its clients after the store, so `QUIT` still works. */
  #replyAfterClose(name: string, closedReply: string): string {
    if (name === 'QUIT') this.client.connection.end();
    if (this.#isMute) return '';
    return name === 'QUIT' ? encode.OK : closedReply;
  }

  /**
   * Applications bring the credentials of their real server. While `default` needs no password, this method replaces an
   * unknown user by `default`. A user or a password that the test has set with a command is checked as usual.
   */
  #withAcceptedCredentials(name: string, argv: readonly Buffer[]): readonly Buffer[] {
    if (name !== 'AUTH' && name !== 'HELLO') return argv;
    const { users } = this.server;
    if (this.#supervision.checksCredentials || !users.isOpen) return argv;
    if (name === 'AUTH' && argv.length === 2) return argv.toSpliced(1, 0, DEFAULT_USER);
    const at = argv.findIndex((word) => nameOf(word) === 'AUTH') + 1;
    const user = at === 0 ? undefined : argv[at]?.toString('latin1');
    return user === undefined || users.named(user) !== undefined ? argv : argv.with(at, DEFAULT_USER);
  }
}

/**
 * Checks the requests of a Redis client, runs the commands of the connection, and collects transactions. Commands of the
 * store go on to `src/requests/`, which keeps their order.
 */

import { attempt } from '../../base/bugs.ts';
import { type HoldfastError, REDACTED, takesPassword } from '../../base/errors.ts';
import { stopwatchMs } from '../../base/histogram.ts';
import { keptArguments } from '../../base/kept-bytes.ts';
import { watchRequest } from '../../commands/api/watch.ts';
import { inspectBlocking, mayBlock } from '../../commands/blocking/blocking-request.ts';
import type { Request } from '../../commands/executor.ts';
import { RUNS_SCRIPT, withCaller } from '../../commands/script-caller.ts';
import type { CommandFact, Encoded } from '../../native/addon.ts';
import { timeSlice } from '../../native/time-slice.ts';
import { Commands } from '../../requests/operation.ts';
import { RequestOrder } from '../../requests/order.ts';
import type { RequestPath } from '../../requests/path.ts';
import { type StartedPipeline, startPipeline } from '../../requests/pipeline.ts';
import { RESP } from '../../requests/reply-format.ts';
import * as encode from '../../resp/codec/encode.ts';
import { GOODBYE, GOODBYE_AFTER_FAULT, GOODBYE_PUSH } from '../../resp/codec/goodbye.ts';
import { ACL_GATE } from '../acl/gate.ts';
import type { Client, ServerContext } from '../client.ts';
import { type ClientRequest, type Dispatched, fitsArity, nameOf, wrongArity } from '../command.ts';
import { connectionCommand, databaseOf, type OwnRequest } from '../commands/connection-commands.ts';
import { subscriberReply } from '../commands/subscriptions.ts';
import type { Gate } from '../gate.ts';
import { serverCommandOf } from '../reference/catalog.ts';
import { descriptionOf, storeCommandOf } from '../reference/requests.ts';
import { executeOnOwnShards } from '../topology/per-node.ts';
import { REDIRECT_GATE, redirectionOf } from '../topology/redirect.ts';
import { TRUSTED } from '../users/users.ts';
import { type Blocked, blockedCommand, blockedRequest } from './blocked.ts';
import { DEBUGGER_GATE, noteDebugRequest } from './debugger-gate.ts';
import { MessageBarrier } from './message-barrier.ts';
import { RefusedScripts } from './refused-scripts.ts';
import { StallWatch } from './stall-watch.ts';
import { Supervisor } from './supervisor.ts';
import { TransactionQueue } from './transaction-queue.ts';
import { Waits } from './waits.ts';
import { WatchedKeys } from './watched-keys.ts';

const QUOTED_CHARACTERS_MAX = 128;
/** The share of `resp.maxInputBytes` that a stalled connection reads ahead. The limit itself would disconnect it. */
const BACKLOG_SHARE = 1 / 8;

/** The gates, in the order of their checks. */
const GATES: readonly Gate[] = [ACL_GATE, REDIRECT_GATE, DEBUGGER_GATE];

/** Commands that control transactions or the connection, with their arity. The dispatcher itself runs them. */
const CONTROLS: ReadonlyMap<string, number> = new Map(
  [
    'MULTI',
    'EXEC',
    'DISCARD',
    'WATCH',
    'QUIT',
    'RESET',
    'HOLDFAST.BLOCK',
    'HOLDFAST.DB',
    'HOLDFAST.UNBLOCK',
  ].map((name) => [name, serverCommandOf(name).arity]),
);

/** The first words of HTTP requests. As in Redis, they end the connection, so that web pages cannot send commands. */
const HTTP_WORDS = ['POST', 'HOST:'];

const NO_INPUT = Buffer.alloc(0);
/** How many commands of a waiting transaction get intents, so that a long one does not block the event loop. */
const ANNOUNCED_MAX = 256;

/** The dispatcher of a connection. */
export class Dispatcher {
  /** Blocking commands that do not block the connection. */
  readonly waits = new Waits();
  readonly stall: StallWatch;
  readonly #supervisor: Supervisor;
  readonly #path: RequestPath;
  protected readonly client: Client;
  protected readonly server: ServerContext;
  readonly #watched: WatchedKeys;
  readonly #messageBarrier: MessageBarrier;
  readonly #refusedScripts = new RefusedScripts();
  readonly #order: RequestOrder;
  #queue: TransactionQueue | undefined;
  #blocked: Blocked | undefined;
  /** Whether a command of the server is running, alone or in a transaction. No other request runs meanwhile. */
  #exclusive = false;
  /** Whether the writes of a transaction with such commands are in flight. `#order` does not count them. */
  #isMixedWriting = false;
  #ended = false;

  constructor(path: RequestPath, client: Client, server: ServerContext) {
    this.#path = path;
    this.#order = new RequestOrder(path, client);
    this.stall = new StallWatch(path);
    this.#watched = new WatchedKeys(path);
    this.#messageBarrier = new MessageBarrier(client, server);
    this.client = client;
    this.server = server;
    this.#supervisor = new Supervisor(client, server, (name, argv) => this.#dispatch(name, argv));
  }

  /** Whether the client has ended the connection, for example with `QUIT`. */
  get ended(): boolean {
    return this.#ended;
  }

  /** Whether the client has yet to authenticate. */
  get isAnonymous(): boolean {
    return this.client.user === undefined && this.server.users.permissionsOf(this.client) === undefined;
  }

  /** Tells the client that it may resend its requests without a reply. Empty if it would not understand that. */
  get farewell(): string {
    if (this.client.protocol === 0)
      return this.server.counters.get('isFaulted') ? GOODBYE_AFTER_FAULT : GOODBYE;
    return this.client.origin.wantsGoodbye ? GOODBYE_PUSH : '';
  }

  /** Whether the client waits for a blocking command. No other request runs meanwhile. */
  get blocked(): boolean {
    return this.#blocked !== undefined;
  }

  /** See `ClientConnection.awaitsLog`. */
  get awaitsLog(): boolean {
    return this.#order.step === 'log' || this.#isMixedWriting;
  }

  /** Whether the next request waits for other clients: for a push to a key, or for the end of `CLIENT PAUSE`. */
  get awaitsClients(): boolean {
    return this.#blocked !== undefined || this.client.blocking.isPaused;
  }

  /** Whether the connection reads requests that cannot start yet, so that {@link stall} can fail them in time. */
  get readsBacklog(): boolean {
    if (!this.stall.isStalled || this.isAnonymous) return false;
    return this.client.connection.inputBytes < BACKLOG_SHARE * this.server.clientSettings.get().maxInputBytes;
  }

  /**
   * The error reply if the current request has waited too long to use the store. Commands such as `SELECT` and `MULTI`
   * still run, because later requests depend on them.
   */
  get #overdueReply(): string | undefined {
    return this.stall.replyIfOverdue(this.client.connection);
  }

  /** Ends the waits and watches of a client that has disconnected. */
  leave(): void {
    this.client.stopListening();
    this.#watched.clear();
    this.#queue?.release();
    this.#blocked?.cancel();
    this.waits.cancel();
  }

  /**
   * Ends the waits of the client because the store closes. A client on a socket receives no reply to its blocked command,
   * as when Redis shuts down, so it sends the command again after it has reconnected. The others receive `error`.
   */
  stopWaiting(error: HoldfastError): void {
    if (this.client.origin.isInProcess) this.#blocked?.stop(error);
    else this.#blocked?.cancel();
    this.waits.stop(error);
  }

  /**
   * Stores the intents of writes that wait behind the pending requests (rule F12). An application shares one connection,
   * so one user's login can wait for the sync of another user's write, while the browser already follows its redirect.
   */
  announceWrites(argv: readonly Buffer[], input: Buffer): void {
    if (this.#order.isIdle || !this.#mayAnnounce) return;
    if (this.#queue !== undefined && nameOf(argv[0]) === 'EXEC')
      for (const queued of this.#queue.argvs.slice(0, ANNOUNCED_MAX)) this.#order.announce(queued, NO_INPUT);
    this.#order.announce(argv, input);
  }

  /**
   * Stores the intents of the writes in a piece that an in-process client is writing (rule F12). The piece arrives only at
   * the end of the turn, so that all connections share a log entry. By then, the application may have sent an HTTP
   * response, and another worker may be serving the next request.
   */
  announceInTransit(piece: Buffer): void {
    // The client has awaited `MULTI`, so it may take any time to send `EXEC`.
    const awaitsExec = this.#queue !== undefined && this.#order.isIdle;
    // The caller is the application's client, which must get the error of a failed store as a reply.
    if (!awaitsExec && !this.awaitsClients && this.#mayAnnounce)
      attempt(() => this.#order.announce([], piece));
  }

  /** A write that is going to be refused or paused would delay the readers of its key until the intent lapses. */
  get #mayAnnounce(): boolean {
    return this.#path.logs !== undefined && !this.#supervisor.pausesWrites && this.#passesGates;
  }

  /** Whether the client's requests need no checks that only {@link dispatch} makes, such as that of their permissions. */
  get #passesGates(): boolean {
    return GATES.every((gate) => gate.isInPipelines || gate.isOpen(this.client, this.server));
  }

  /** Called when all requests of the input have started. */
  inputStarted(): void {
    this.#order.hasAnnouncedWrites = false;
  }

  /** Starts the requests of the input that need no {@link dispatch}. Returns `undefined` if the first one does. */
  readonly startPipeline = (input: Buffer, start: number): StartedPipeline | undefined => {
    const isWaiting = this.#blocked !== undefined || this.#exclusive;
    if (isWaiting || this.#queue !== undefined || !this.#supervisor.isPlain) return undefined;
    if (this.#overdueReply !== undefined || !this.#passesGates) return undefined;
    const { database, protocol, info, cluster } = this.client;
    const needsLeader = cluster.isEnabled && !cluster.readsAnyShard;
    const settings = { database, protocol, label: info.label, needsLeader, isServed: this.#isServed };
    const pipeline = startPipeline(this.#order, input, start, settings);
    this.#noteTimeSlice();
    if (pipeline?.replies !== undefined) info.lastCommand = pipeline.lastCommand;
    return pipeline;
  };

  readonly #isServed = (shard: number, onlyReads: boolean): boolean =>
    redirectionOf(shard, onlyReads, this.client, this.server) === undefined;

  #noteTimeSlice(): void {
    if (this.#path.logs !== undefined) timeSlice.note(stopwatchMs());
  }

  /** Runs a request. Never throws, and the promise never rejects: errors are encoded as replies. */
  dispatch(argv: readonly Buffer[]): Dispatched {
    if (this.#blocked !== undefined || this.#exclusive) return undefined;
    if (this.client.replica !== undefined && !descriptionOf(argv)?.dispatch.includes('fromReplicas')) {
      this.client.connection.destroy();
      return '';
    }
    this.#noteTimeSlice();
    const reply = this.#dispatchChecked(argv);
    if (this.client.info.lastCommand === 'script|debug') noteDebugRequest(argv, this.client);
    return reply;
  }

  /** Replies with an error instead of running a request. Inside MULTI, EXEC then fails. */
  protected reject(argv: readonly Buffer[], error: string): Dispatched {
    return this.#supervisor.run(argv, (name) => this.#refuseCommand(name, error));
  }

  #dispatchChecked(argv: readonly Buffer[]): Dispatched {
    const refusal = this.#refusalOf(argv);
    if (refusal !== undefined) return this.reject(argv, refusal);
    const { tracking } = this.client;
    return tracking ? tracking.run(argv, () => this.#supervisor.run(argv)) : this.#supervisor.run(argv);
  }

  /** Returns the error reply of the first gate that refuses a request. */
  #refusalOf(argv: readonly Buffer[]): string | undefined {
    for (const gate of GATES) {
      if (gate.isOpen(this.client, this.server)) continue;
      const name = nameOf(argv[0]);
      if (HTTP_WORDS.includes(name)) return undefined;
      const request = { name, argv, queued: this.#queue?.argvs ?? [] };
      const refusal = malformed(name, argv, this.server) ?? gate.refusalOf(request, this.client, this.server);
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  #dispatch(name: string, argv: readonly Buffer[]): Dispatched {
    const { subscriptions, tracking, protocol } = this.client;
    if (this.#queue === undefined && this.#messageBarrier.defers(name, argv)) return undefined;
    // `tracking` has flushed the inboxes before it tracked the keys of this request. Another flush could send the
    // invalidation of such a key before the reply, and the client would cache a value that is no longer tracked.
    if (tracking === undefined) subscriptions?.inbox.flush();
    const restricted =
      subscriptions !== undefined && protocol === 2 ? subscriberReply(name, argv) : undefined;
    if (restricted !== undefined) return restricted;
    const controlArity = CONTROLS.get(name);
    if (controlArity !== undefined) {
      return fitsArity(controlArity, argv.length)
        ? this.#control(name, argv)
        : this.#refuseCommand(name, wrongArity(name));
    }
    if (HTTP_WORDS.includes(name)) {
      this.#ended = true;
      return '';
    }
    const own = connectionCommand(name, argv);
    if (typeof own === 'string') return this.#refuse(own);
    if (name === 'UNWATCH' && this.#queue === undefined) this.#watched.clear();
    if (own !== undefined) return this.#runOwn(argv, own);
    const fact = storeCommandOf(name);
    if (fact === undefined) return this.#refuse(unknownCommand(argv, this.server));
    if (!fitsArity(fact.arity, argv.length)) return this.#refuse(wrongArity(name));
    if (this.#queue !== undefined)
      return this.#enqueue(this.#queue, ...this.#refusedScripts.restore(argv, fact));
    return this.#refusedScripts.watch([{ argv, command: fact }], this.#execute(argv, fact));
  }

  #runOwn(argv: readonly Buffer[], { description, run }: OwnRequest): Dispatched {
    const { flags, dispatch } = description;
    this.noteOwnCommand(flags);
    if (this.#queue !== undefined) {
      if (flags.includes('no_multi') || dispatch.includes('neverQueued'))
        return this.#refuse(encode.error('ERR Command not allowed inside a transaction'));
      return this.#enqueue(this.#queue, argv, run);
    }
    if (!dispatch.includes('ordered')) return run(this.client, this.server);
    // Commands such as `CONFIG SET` use the log.
    if (this.#overdueReply !== undefined && flags.includes('admin')) return this.#overdueReply;
    if (!this.#order.admitsAlone()) return undefined;
    if (dispatch.includes('waits')) {
      return this.#waitFor(blockedCommand((signal) => run(this.client, this.server, signal)));
    }
    const reply = run(this.client, this.server);
    if (!(reply instanceof Promise) || dispatch.includes('actsImmediately')) return reply;
    this.#exclusive = true;
    return reply.finally(() => {
      this.#exclusive = false;
    });
  }

  #control(name: string, argv: readonly Buffer[]): Dispatched {
    switch (name) {
      case 'MULTI':
        if (this.#queue !== undefined) return encode.error('ERR MULTI calls can not be nested');
        this.#setQueue(new TransactionQueue(this.client, this.server));
        return encode.OK;
      case 'EXEC':
        return this.#refusedScripts.watch(this.#queue?.requests ?? [], this.#exec());
      case 'DISCARD':
        if (this.#queue === undefined) return encode.error('ERR DISCARD without MULTI');
        this.#setQueue(undefined);
        return encode.OK;
      case 'WATCH':
        return this.#watch(argv.slice(1));
      case 'HOLDFAST.BLOCK':
        return this.#startWait(argv);
      case 'HOLDFAST.DB':
        return this.#restoreIn(argv);
      case 'HOLDFAST.UNBLOCK':
        this.waits.unblock(String(argv[1]));
        return encode.OK;
      case 'QUIT':
        this.#ended = true;
        this.waits.cancel();
        return encode.OK;
      default:
        this.#setQueue(undefined);
        this.client.reset();
        this.waits.cancel();
        if (this.client.user !== TRUSTED) this.client.user = undefined;
        return encode.status('RESET');
    }
  }

  #watch(keys: readonly Buffer[]): Dispatched {
    if (this.#queue !== undefined) return encode.error('ERR WATCH inside MULTI is not allowed');
    if (this.#overdueReply === undefined)
      return this.#order.startWith([watchRequest('0', keys)], () =>
        this.#watched.add(keys, this.client.database),
      );
    this.#watched.fail();
    return this.#overdueReply;
  }

  #setQueue(queue: TransactionQueue | undefined): void {
    if (queue === undefined) this.#watched.clear();
    this.#queue?.release();
    this.#queue = queue;
    this.client.transaction.queued = queue === undefined ? -1 : 0;
  }

  /** Returns the error reply. Inside MULTI, it also causes EXEC to fail. */
  #refuse(reply: string): string {
    if (this.#queue !== undefined) this.#queue.refused = true;
    return reply;
  }

  /** Like `#refuse`, but a refused EXEC ends the transaction. */
  #refuseCommand(name: string, error: string): string {
    if (name !== 'EXEC') return this.#refuse(error);
    this.#setQueue(undefined);
    return error.replace(/^-(ERR |(?=NOAUTH|NOPERM))/, '-EXECABORT Transaction discarded because of: ');
  }

  #enqueue(
    queue: TransactionQueue,
    argv: readonly Buffer[],
    step: Parameters<TransactionQueue['add']>[1],
  ): string {
    const refusal = queue.add(argv, step);
    if (refusal !== undefined) return this.#refuse(encode.error(refusal));
    this.client.transaction.queued = queue.length;
    return encode.status('QUEUED');
  }

  #exec(): Dispatched {
    const queue = this.#queue;
    if (queue === undefined) return encode.error('ERR EXEC without MULTI');
    if (queue.refused) {
      this.#setQueue(undefined);
      return encode.error('EXECABORT Transaction discarded because of previous errors.');
    }
    if (this.#overdueReply !== undefined) return this.#refuseCommand('EXEC', this.#overdueReply);
    const writes = queue.writes || this.#watched.any;
    const requests = queue.requests.map((request) => this.#withCaller(request, writes));
    if (requests.length < queue.length) return this.#execMixed(queue, requests);
    const { protocol } = this.client;
    return this.#order.startWith(this.#watched.guard(requests), (plan) => {
      try {
        return this.#watched.exec(requests, protocol, plan);
      } finally {
        this.#setQueue(undefined);
      }
    });
  }

  /** Runs a transaction that contains commands of the connection. All earlier requests must have ended. */
  #execMixed(queue: TransactionQueue, requests: readonly Request[]): Dispatched {
    if (!this.#order.admitsAlone(requests)) return undefined;
    this.#exclusive = true;
    // The flag is cleared before the commands of the connection run, or a `CLIENT PAUSE` among them would wait for itself.
    const runStored = async (): Promise<Encoded> => {
      this.#isMixedWriting = queue.writes;
      try {
        return await this.#watched.exec(requests, 0);
      } finally {
        this.#isMixedWriting = false;
      }
    };
    const finish = async (): Promise<Encoded> => {
      try {
        return await queue.run(runStored, this.server);
      } catch (thrown) {
        return encode.failure(thrown);
      } finally {
        this.#exclusive = false;
        this.#setQueue(undefined);
      }
    };
    return finish();
  }

  #execute(argv: readonly Buffer[], command: CommandFact, database = this.client.database): Dispatched {
    if (this.#overdueReply !== undefined) return this.#overdueReply;
    const wait = inspectBlocking({ argv, command });
    if (wait !== undefined) return this.#block({ argv, command }, wait.timeoutMs);
    const { client, server } = this;
    const request = this.#withCaller(
      { argv, command, database, origin: client.tracking?.origin },
      command.write,
    );
    if (client.cluster.isEnabled && command.isPerNode)
      return this.#order.startWith([request], (plan) =>
        executeOnOwnShards({ ...request, argv }, plan, client, server),
      );
    return this.#order.start(Commands.command(request, RESP[client.protocol], this.#path.shardCount));
  }

  /** Called with the flags of each command that the connection runs itself. */
  protected noteOwnCommand(_flags: readonly string[]): void {}

  /** Returns the ids of the inbox and the trace that receive the reads and the commands of a script. */
  protected scriptListeners(_writes: boolean): string {
    const { tracking, monitor } = this.client;
    return `${tracking?.scriptInbox ?? 0} ${monitor.trace}`;
  }

  /** Lets the commands of a script count as those of this client: for permissions, tracking, statistics and monitors. */
  #withCaller(request: Request, writes: boolean): Request {
    if (!RUNS_SCRIPT.test(request.command.name)) return request;
    const client = this.scriptListeners(writes);
    return withCaller(this.server.users.restrict(request, this.client), { client });
  }

  /** Runs `RESTORE` in another database, for a light client that loads a file. */
  #restoreIn([, index, ...argv]: readonly Buffer[]): Dispatched {
    const database = databaseOf(index);
    const command = storeCommandOf(nameOf(argv[0]));
    if (command?.name !== 'restore' || this.#queue !== undefined)
      return this.#refuse(unknownCommand(argv, this.server));
    return typeof database === 'string' ? database : this.#execute(argv, command, database);
  }

  /** Runs a blocking command. All earlier requests must have ended. */
  #block(request: ClientRequest, timeoutMs: number | undefined): Dispatched {
    if (!this.#order.admitsAlone([request])) return undefined;
    const blocked = blockedRequest(this.#path, request, timeoutMs, this.client);
    this.client.blocking.hasTimeout = timeoutMs !== undefined;
    return this.#waitFor(blocked);
  }

  #waitFor(blocked: Blocked): Promise<Encoded> {
    this.#blocked = blocked;
    this.client.blocking.unblock = (kind) => blocked.unblock(kind);
    return blocked.reply.finally(() => {
      this.#blocked = undefined;
      this.client.blocking.unblock = undefined;
      this.client.blocking.hasTimeout = false;
    });
  }

  /** Starts a blocking command that does not block the connection. All earlier requests must have ended. */
  #startWait([, id, ...argv]: readonly Buffer[]): Dispatched {
    const command = storeCommandOf(nameOf(argv[0]));
    if (command === undefined || !mayBlock(command)) return unknownCommand(argv, this.server);
    if (!this.#order.admitsAlone([{ argv, command }])) return undefined;
    if (this.waits.has(String(id))) return encode.error('ERR another wait has this id');
    const request = { argv: keptArguments<never>(argv), command };
    this.waits.add(String(id), blockedRequest(this.#path, request, undefined, this.client));
    return encode.OK;
  }
}

/** Returns the error reply for an unknown command or a wrong number of arguments. */
function malformed(name: string, argv: readonly Buffer[], server: ServerContext): string | undefined {
  const own = connectionCommand(name, argv);
  if (own !== undefined) return typeof own === 'string' ? own : undefined;
  const arity = CONTROLS.get(name) ?? storeCommandOf(name)?.arity;
  if (arity === undefined) return unknownCommand(argv, server);
  return fitsArity(arity, argv.length) ? undefined : wrongArity(name);
}

function unknownCommand([name, ...args]: readonly Buffer[], { users }: ServerContext): string {
  // Redis prints strings up to the first zero byte.
  const text = (argument: Buffer | undefined): string =>
    argument?.toString('utf8', 0, QUOTED_CHARACTERS_MAX).split('\0', 1)[0] ?? '';
  let quoted = '';
  for (const arg of args) {
    if (quoted.length >= QUOTED_CHARACTERS_MAX) break;
    quoted += `'${text(arg).slice(0, QUOTED_CHARACTERS_MAX - quoted.length)}' `;
  }
  if (users.hasPasswords || takesPassword(text(name))) quoted = REDACTED;
  return encode.error(`ERR unknown command '${text(name)}', with args beginning with: ${quoted}`);
}

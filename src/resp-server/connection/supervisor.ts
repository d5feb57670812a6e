/** What applies to every request of a client: statistics, the slow log, monitors, pauses and `CLIENT REPLY`. */

import { factOf } from '../../commands/facts.ts';
import { RUNS_SCRIPT } from '../../commands/script-caller.ts';
import { type Encoded, native } from '../../native/addon.ts';
import { withoutTouch } from '../../native/no-touch.ts';
import * as encode from '../../resp/codec/encode.ts';
import { splitArray } from '../../resp/codec/reply.ts';
import { logScriptDenial } from '../acl/log.ts';
import { withoutPasswords } from '../acl/redact.ts';
import type { Client, ServerContext } from '../client.ts';
import { type Dispatched, fitsArity, nameOf } from '../command.ts';
import { databaseOf } from '../commands/connection-commands.ts';
import { feedMonitors, feedScript } from '../commands/monitor.ts';
import { ClientPause } from '../commands/pause.ts';
import type { Description } from '../reference/catalog.ts';
import { carriedRequest, descriptionOf } from '../reference/requests.ts';
import { activityId, sum } from '../statistics.ts';

type Dispatch = (name: string, argv: readonly Buffer[]) => Dispatched;

/** A request for a known command. */
interface Call {
  readonly command: Description;
  readonly argv: readonly Buffer[];
  readonly database: number;
}

const ERROR_BYTES_MAX = 64;

/** Runs the requests of a client through its dispatcher. */
export class Supervisor {
  readonly #client: Client;
  readonly #server: ServerContext;
  readonly #dispatch: Dispatch;
  readonly #pause: ClientPause;
  /** The commands after `MULTI`. They count when `EXEC` has run them. */
  readonly #queued: Call[] = [];

  constructor(client: Client, server: ServerContext, dispatch: Dispatch) {
    this.#client = client;
    this.#server = server;
    this.#dispatch = dispatch;
    this.#pause = new ClientPause(client, server);
  }

  /** Whether requests need nothing but statistics, so that native code can run them without {@link run}. */
  get isPlain(): boolean {
    const { modes, subscriptions, tracking } = this.#client;
    const { replies, noTouch } = modes;
    if (subscriptions !== undefined || tracking !== undefined) return false;
    return (
      replies === 'ON' && !noTouch && !this.#pause.isActive && this.#server.counters.get('monitors') === 0
    );
  }

  /** Whether `CLIENT PAUSE` would hold back a write, even if the client has not had to wait yet. */
  get pausesWrites(): boolean {
    return this.#pause.isActive;
  }

  /** Runs a request. Never throws. `refuse` replaces the dispatcher if a gate has refused the request. */
  run(argv: readonly Buffer[], refuse?: Dispatch): Dispatched {
    const client = this.#client;
    const name = nameOf(argv[0]);
    const carried = carriedRequest(argv, name);
    const command = descriptionOf(carried, carried === argv ? name : undefined);
    client.info.lastCommand = command?.name ?? 'NULL';
    if (
      refuse === undefined &&
      this.#pause.isActive &&
      mayPause(name, carried, command) &&
      client.replica === undefined &&
      this.#pause.defers(this.#writes(name))
    ) {
      return undefined;
    }
    const isSkipped = client.modes.replies === 'SKIP' && !command?.dispatch.includes('neverSkipped');
    const reply = this.#runRecorded(name, argv, command, refuse);
    if (reply === undefined || client.modes.replies === 'ON') return reply;
    if (isSkipped) client.modes.replies = 'ON';
    // Confirmations of subscriptions are messages, not replies.
    if (name.endsWith('SUBSCRIBE')) return reply;
    return reply instanceof Promise ? reply.then(() => '') : '';
  }

  #writes(name: string): boolean {
    if (name === 'EXEC') return this.#queued.some(({ argv }) => this.#writes(nameOf(argv[0])));
    return name === 'HOLDFAST.BLOCK' || factOf(name)?.write === true;
  }

  #runRecorded(
    name: string,
    sent: readonly Buffer[],
    command: Description | undefined,
    refuse?: Dispatch,
  ): Dispatched {
    const client = this.#client;
    const argv = carriedRequest(sent, name);
    const { queued } = client.transaction;
    const startedAtMs = this.#server.nowMs();
    const trace = this.#openTrace(command);
    const reply = refuse ? refuse(name, sent) : this.#tryDispatch(name, sent);
    const scripts = trace === 0 ? [] : this.#scriptsOf(trace, reply);
    if (reply === undefined) return undefined;
    if (refuse || command === undefined || !fitsArity(command.arity, argv.length)) {
      const error = reply instanceof Promise ? undefined : errorOf(reply);
      if (error !== undefined) native.recordRejection(activityId(this.#server), command?.name ?? '', error);
    } else if (queued >= 0 && client.transaction.queued > queued) {
      const before = this.#queued.at(-1)?.database ?? client.database;
      const selected = name === 'SELECT' ? databaseOf(argv[1]) : before;
      this.#queued.push({ command, argv, database: typeof selected === 'number' ? selected : before });
      client.transaction.bytes += sum(argv.map(({ length }) => length));
    } else {
      const named = name === 'HOLDFAST.DB' ? databaseOf(sent[1]) : undefined;
      const database = typeof named === 'number' ? named : client.database;
      this.#observe({ command, argv, database }, reply, startedAtMs, scripts);
    }
    if (queued >= 0 && (client.transaction.queued < 0 || name === 'EXEC')) {
      this.#queued.length = 0;
      client.transaction.bytes = 0;
    }
    return reply;
  }

  /** Returns the trace for the scripts of a request, or 0 if there is no monitor. */
  #openTrace(command: Description | undefined): number {
    const name = command?.name ?? '';
    const isWanted = (name === 'exec' || RUNS_SCRIPT.test(name)) && this.#server.counters.get('monitors') > 0;
    this.#client.monitor.trace = isWanted ? native.openTrace(activityId(this.#server)) : 0;
    return this.#client.monitor.trace;
  }

  /** Returns an array that receives the commands of each script as soon as the request has ended. */
  #scriptsOf(trace: number, reply: Dispatched): Buffer[] {
    const scripts: Buffer[] = [];
    const take = () => {
      for (const script of native.takeTrace(activityId(this.#server), trace)) scripts.push(script);
    };
    if (reply instanceof Promise) void reply.then(take);
    else take();
    return scripts;
  }

  #tryDispatch(name: string, argv: readonly Buffer[]): Dispatched {
    try {
      if (this.#client.modes.noTouch && name !== 'TOUCH')
        return withoutTouch(() => this.#dispatch(name, argv));
      return this.#dispatch(name, argv);
    } catch (thrown) {
      return encode.failure(thrown);
    }
  }

  #observe(call: Call, reply: Encoded | Promise<Encoded>, startedAtMs: number, scripts: Buffer[]): void {
    const isBlocked = this.#client.blocking.unblock !== undefined;
    // The time for which a client chooses to wait does not make its command slow.
    const endedAtMs = isBlocked && call.command.name !== 'debug|sleep' ? this.#server.nowMs() : undefined;
    const queued = call.command.name === 'exec' ? [...this.#queued] : undefined;
    const finish = (value: Encoded): void => {
      if (isBlocked) this.#server.counters.add('blockedClients', -1);
      this.#record(call, (endedAtMs ?? this.#server.nowMs()) - startedAtMs, value);
      if (queued !== undefined) this.#recordTransaction(queued, value, scripts);
      if (!isBlocked) this.#show(call, scripts);
    };
    if (isBlocked) this.#server.counters.add('blockedClients', 1);
    if (reply instanceof Promise) void reply.then(finish);
    else finish(reply);
    if (isBlocked) this.#show(call, scripts);
  }

  #record(call: Call, ms: number, reply: Encoded): void {
    const error = errorOf(reply);
    if (error !== undefined && RUNS_SCRIPT.test(call.command.name))
      logScriptDenial(String(reply), this.#client, this.#server);
    const id = activityId(this.#server);
    if (!native.recordCommand(id, call.command.name, ms, error)) return;
    native.logSlowCommand(id, withoutPasswords(call.command, call.argv), ms, this.#client.info.label);
  }

  /** A transaction runs in one step, so `EXEC` has its whole time. */
  #recordTransaction(queued: readonly Call[], reply: Encoded, scripts: Buffer[]): void {
    if (!/^\*\d/.test(startOf(reply))) return;
    const replies = reply.includes('\n-') ? splitArray(encode.bytesOf(reply)) : [];
    queued.forEach((call, at) => {
      this.#record(call, 0, replies[at] ?? '');
      this.#show(call, scripts);
    });
  }

  /** If the call runs a script, the first of `scripts` is removed, and its commands follow the call. */
  #show(call: Call, scripts: Buffer[]): void {
    if (this.#server.counters.get('monitors') === 0 || call.command.flags.includes('admin')) return;
    feedMonitors(
      this.#server,
      `${call.database} ${this.#client.info.address}`,
      withoutPasswords(call.command, call.argv),
    );
    const script = RUNS_SCRIPT.test(call.command.name) ? scripts.shift() : undefined;
    if (script !== undefined) feedScript(this.#server, script);
  }
}

/** As in Redis, a request that cannot run receives its error at once. Internal commands have no description. */
function mayPause(name: string, argv: readonly Buffer[], command: Description | undefined): boolean {
  if (command === undefined) return name.startsWith('HOLDFAST.');
  return command.name !== 'client|unpause' && fitsArity(command.arity, argv.length);
}

function startOf(reply: Encoded): string {
  return typeof reply === 'string'
    ? reply.slice(0, ERROR_BYTES_MAX)
    : reply.toString('latin1', 0, ERROR_BYTES_MAX);
}

/** Returns the start of the text of an error reply, and `undefined` for other replies. */
function errorOf(reply: Encoded): string | undefined {
  return reply[0] === '-' || reply[0] === 0x2d ? startOf(reply).slice(1) : undefined;
}

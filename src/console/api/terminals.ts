/** The command line. Each terminal of a page has a connection, so that `MULTI` and `WATCH` work as in `redis-cli`. */

import { HoldfastError } from '../../base/errors.ts';
import { stopwatchMs } from '../../base/histogram.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { limits } from '../../base/limits.ts';
import { clearTimeout, setTimeout } from '../../base/timers.ts';
import type { ReplyValue } from '../../native/addon.ts';
import { inspectWhenUnlocked } from '../../native/inspection.ts';
import { nameOf } from '../../resp/codec/arguments.ts';
import { splitInline } from '../../resp/codec/inline.ts';
import { ProtocolError } from '../../resp/codec/protocol-error.ts';
import { errorOfLine } from '../../resp/codec/reply.ts';
import { withoutPasswords } from '../../resp-server/acl/redact.ts';
import { descriptionOf } from '../../resp-server/reference/requests.ts';
import type { Permissions } from '../../resp-server/users/permissions.ts';
import type { Access } from '../access.ts';
import { excerptOf } from '../bytes.ts';
import { type Connection, isDenial } from '../connection.ts';
import type { Input } from '../input.ts';
import { remoteReadRefusal } from '../keys/heavy-reads.ts';
import type { CommandLine, Reply } from '../protocol.ts';
import { refusalOf, scopeOf } from '../read-only.ts';
import { keyAccessOf } from './key-access.ts';

const TERMINALS_MAX = 16;
const IDLE_MS = 5 * 60_000;
/** The number of terminals for which the loss of a transaction is remembered. */
const LOST_MAX = 1_000;
/** The parser takes one step for each byte, on the application's thread. */
const LINE_BYTES_MAX = 128 * 1024;
/** What is shown of a reply. */
const SHOWN = { items: 1_000, bytes: 256 * 1024, bulkBytes: 64 * 1024, depth: 16 } as const;
const STREAMS = ['SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE', 'MONITOR'];
const LOST = 'ERR the connection was closed, which discarded MULTI and WATCH; this command has not run';

/** Converts a reply. `left` is what may still be shown, and shrinks. */
function replyOf(value: ReplyValue, left: { items: number; bytes: number } = { ...SHOWN }, depth = 0): Reply {
  left.items--;
  if (value === null) return { type: 'null' };
  if (Buffer.isBuffer(value)) {
    left.bytes -= Math.min(value.length, SHOWN.bulkBytes);
    return { type: 'bulk', ...excerptOf(value, SHOWN.bulkBytes) };
  }
  if (Array.isArray(value)) {
    const items: Reply[] = [];
    for (const item of value) {
      if (left.items < 0 || left.bytes <= 0 || depth >= SHOWN.depth) break;
      items.push(replyOf(item, left, depth + 1));
    }
    return {
      type: 'array',
      items,
      ...(items.length < value.length && { omitted: value.length - items.length }),
    };
  }
  const text = messageOf(value).slice(0, SHOWN.bulkBytes);
  left.bytes -= text.length;
  return {
    type: value instanceof HoldfastError ? 'error' : typeof value === 'string' ? 'status' : 'integer',
    text,
  };
}

/** A connection, and the state that its replies have shown. */
class Terminal {
  readonly connection: Connection;
  isInTransaction = false;
  isWatching = false;
  idleTimer: NodeJS.Timeout | undefined;
  /** The queued requests that show foreign data, by their first words. `EXEC` checks their permissions again. */
  readonly queuedListings = new Map<string, readonly Buffer[]>();
  /** The databases that the open transaction selects. */
  readonly #queuedDbs = new Set<number>();

  constructor(connection: Connection) {
    this.connection = connection;
  }

  /** Returns the databases in which the next command may run, if the prompt shows `db`. A queued `SELECT` can fail. */
  databasesFor(db: number): number[] {
    return this.isInTransaction ? [this.connection.db ?? db, ...this.#queuedDbs] : [db];
  }

  async run(argv: readonly Buffer[], db: number): Promise<ReplyValue> {
    const { connection } = this;
    if (!this.isInTransaction) await connection.select(db);
    const [reply = null] = await connection.pipeline([argv]);
    const name = nameOf(argv[0]);
    if (name === 'SELECT' && reply === 'OK') connection.db = Number(String(argv[1]));
    if (name === 'SELECT' && reply === 'QUEUED') this.#queuedDbs.add(Number(String(argv[1])));
    if (reply === 'QUEUED' && scopeOf(argv)) this.queuedListings.set(`${name} ${nameOf(argv[1])}`, argv);
    if (name === 'MULTI' && reply === 'OK') this.isInTransaction = true;
    if ((name === 'WATCH' || name === 'UNWATCH') && reply === 'OK') this.isWatching = name === 'WATCH';
    if (this.isInTransaction && (name === 'EXEC' || (name === 'DISCARD' && reply === 'OK'))) {
      // A `SELECT` can fail inside `EXEC`. So the next command selects the database of the prompt again.
      if (this.#queuedDbs.size > 0) connection.db = undefined;
      this.#queuedDbs.clear();
      this.queuedListings.clear();
      this.isInTransaction = false;
      this.isWatching = false;
    }
    return reply;
  }
}

/** The terminals of all pages of a console. It keeps a limited number of their connections between two commands. */
export class Terminals {
  readonly #access: Access;
  readonly #isWritable: boolean;
  /** The terminals that run no command, with the least recently used first. */
  readonly #idle = new Map<string, Terminal>();
  /**
   * The terminals that have a transaction or a watch. If the connection of such a terminal has ended, its next command
   * must fail. On a new connection it would take effect at once, although the user expects it to be queued.
   */
  readonly #transactional = new Set<string>();

  constructor(access: Access, isWritable: boolean) {
    this.#access = access;
    this.#isWritable = isWritable;
  }

  /** The stream `command`. */
  async *run(input: Input, signal: AbortSignal): AsyncIterable<CommandLine> {
    const name = input.text('terminal', /^.{1,64}$/);
    const db = input.db;
    const text = input.bytes('line', LINE_BYTES_MAX);
    const startedAtMs = stopwatchMs();
    const words = wordsOf(text);
    // A line with an open quote can be any command.
    const hasPassword = words instanceof HoldfastError || containsPassword(words);
    // After a restart, or through a load balancer, the transaction of the page has begun in another process.
    if (input.isSet('isInTransaction') && !this.#idle.get(name)?.isInTransaction) {
      this.#drop(name);
      this.#transactional.add(name);
    }
    const lineOf = (reply: ReplyValue, terminal: Terminal | undefined, isStreaming = false): CommandLine => ({
      type: 'reply',
      reply: replyOf(reply),
      durationMs: stopwatchMs() - startedAtMs,
      db: terminal?.connection.db ?? db,
      isInTransaction: terminal?.isInTransaction ?? false,
      isStreaming,
      ...(hasPassword && { hasPassword }),
    });
    const permissions = await this.#access.permissions();
    const allowed = words instanceof HoldfastError ? words : await this.#askStore(words, name, db, signal);
    const [argv, idle] = await inspectWhenUnlocked(() => {
      // No `await` may follow before the terminal is taken, because it could lose its transaction meanwhile.
      const checked =
        allowed instanceof HoldfastError ? allowed : this.#check(allowed, name, db, permissions);
      return [checked, checked instanceof HoldfastError ? this.#idle.get(name) : this.#take(name)] as const;
    });
    if (argv instanceof HoldfastError) return yield { ...lineOf(argv, idle), db };
    const terminal = idle ?? new Terminal(await this.#access.open(signal));
    const close = () => terminal.connection.close();
    signal.addEventListener('abort', close);
    try {
      signal.throwIfAborted();
      // Catch-all: `tooLargeAsReply` rethrows any other error.
      const reply = await terminal.run(argv, db).catch(tooLargeAsReply);
      if (STREAMS.includes(nameOf(argv[0])) && !(reply instanceof HoldfastError)) {
        yield lineOf(reply, terminal, true);
        for (;;) yield lineOf(await this.#nextMessage(terminal, argv, signal), terminal, true);
      }
      signal.removeEventListener('abort', close);
      yield lineOf(reply, this.#keep(name, terminal));
    } catch (error) {
      close();
      throw error;
    }
  }

  /** Returns the next message of the stream that `argv` has started, if the user may still see it. */
  async #nextMessage({ connection }: Terminal, argv: Buffer[], signal: AbortSignal): Promise<ReplyValue> {
    const [message = null] = await connection.read();
    // A connection stays logged in after its user is disabled or gets a new password, but a console must not.
    await this.#access.permissions();
    // On another server, the check sends requests. Each of them would cause a further line of `MONITOR`.
    if (this.#access.opened().engine.data !== undefined) await this.#access.requireAll(argv, signal);
    return message;
  }

  /** Returns the request, or an error reply if it would show the user foreign data, or stall another process. */
  async #askStore(
    argv: Buffer[],
    name: string,
    db: number,
    signal: AbortSignal,
  ): Promise<Buffer[] | HoldfastError> {
    const access = this.#access;
    const queued = nameOf(argv[0]) === 'EXEC' ? this.#idle.get(name)?.queuedListings : undefined;
    try {
      for (const request of queued?.values() ?? [argv]) await access.requireAll(request, signal);
      // `#check` estimates a read of the keys that this process has.
      const { data, cluster } = access.opened().engine;
      const refusal = await (data === undefined
        ? remoteReadRefusal(argv, db, () => access.connect(signal))
        : keyAccessOf(data, cluster).estimateElsewhere(argv, this.#databasesOf(name, db), access, signal));
      return refusal === undefined ? argv : errorOfLine(refusal);
    } catch (error) {
      if (isDenial(error)) return error as HoldfastError;
      throw error;
    }
  }

  #databasesOf(name: string, db: number): number[] {
    return (this.#idle.get(name)?.databasesFor(db) ?? [db]).filter(isDatabase);
  }

  /** Returns the request, or the error reply with which the console refuses it. */
  #check(
    argv: Buffer[],
    name: string,
    db: number,
    permissions: Permissions | undefined,
  ): Buffer[] | HoldfastError {
    const { data, cluster } = this.#access.opened().engine;
    const terminal = this.#idle.get(name);
    if (terminal?.connection.isClosed) this.#take(name);
    if (!this.#idle.has(name) && this.#transactional.delete(name)) return errorOfLine(LOST);
    if (terminal?.isInTransaction && STREAMS.includes(nameOf(argv[0])))
      return errorOfLine('ERR Command not allowed inside a transaction');
    // For a request that the ACL denies, the estimate would reveal the size of a foreign key.
    const isEstimated = data !== undefined && permissions?.denialOf(argv) === undefined;
    const databases = this.#databasesOf(name, db);
    const refusal =
      refusalOf(argv, this.#isWritable) ??
      (isEstimated ? keyAccessOf(data, cluster).estimateHere(argv, databases) : undefined);
    return refusal === undefined ? argv : errorOfLine(refusal);
  }

  #take(name: string): Terminal | undefined {
    const terminal = this.#idle.get(name);
    this.#idle.delete(name);
    clearTimeout(terminal?.idleTimer);
    return terminal;
  }

  #drop(name: string): void {
    this.#take(name)?.connection.close();
  }

  /** Keeps a terminal for its next command. Returns it, unless its connection has ended. */
  #keep(name: string, terminal: Terminal): Terminal | undefined {
    if (terminal.isInTransaction || terminal.isWatching) this.#transactional.add(name);
    else this.#transactional.delete(name);
    if (this.#transactional.size > LOST_MAX) this.#transactional.delete(first(this.#transactional));
    if (terminal.connection.isClosed) return undefined;
    this.#drop(name);
    if (this.#idle.size >= TERMINALS_MAX) this.#drop(first(this.#idle.keys()));
    terminal.idleTimer = setTimeout(() => this.#drop(name), IDLE_MS).unref();
    this.#idle.set(name, terminal);
    return terminal;
  }

  close(): void {
    for (const name of this.#idle.keys()) this.#drop(name);
  }
}

const isDatabase = (db: number) => Number.isInteger(db) && db >= 0 && db < limits.databases;

/** Returns the words of a line, or an error reply. */
function wordsOf(line: Buffer): Buffer[] | HoldfastError {
  try {
    const argv = splitInline(line);
    return argv.length === 0 ? errorOfLine('ERR the line has no command') : argv;
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    return errorOfLine(`ERR ${error.message}`);
  }
}

function containsPassword(argv: readonly Buffer[]): boolean {
  const command = descriptionOf(argv);
  return (
    command !== undefined && !withoutPasswords(command, argv).every((word, at) => argv[at]?.equals(word))
  );
}

function first([name = '']: Iterable<string>): string {
  return name;
}

function tooLargeAsReply(error: unknown): HoldfastError {
  if (codeOf(error) !== 'TOO_LARGE') throw error;
  const advice = 'Ask for a range, or open the key on the keys screen';
  return new HoldfastError('TOO_LARGE', `TOO_LARGE the command has run, but ${messageOf(error)}. ${advice}`);
}

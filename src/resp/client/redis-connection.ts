/** A connection to the address of a Redis server, for restores, saves and replication. It needs no package. */
import { once } from 'node:events';
import { connect as connectPlain, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { isBug } from '../../base/bugs.ts';
import { HoldfastError, internalError, protocolError, withoutArguments } from '../../base/errors.ts';
import { isError } from '../../base/kinds.ts';
import { clearTimeout, setTimeout } from '../../base/timers.ts';
import type { Argument, ReplyValue } from '../../native/addon.ts';
import { serverNameOf } from '../../net/tls.ts';
import { passwordWanted, type RedisAddress, redisLabel } from './redis-address.ts';
import { type ConnectLimits, failureOf, inTime } from './redis-client.ts';
import { RespClient, streamError } from './resp-client.ts';

/** Errors for a password that is not needed. */
const OPEN_TO_ALL = /without any password configured|no password is set/;

/** How to connect to a server. */
export interface ReachOptions {
  /** Maximum time for connecting. */
  readonly timeoutMs: number;
  /** Maximum time without received data, or 0 for no limit. */
  readonly silenceMs: number;
  readonly signal: AbortSignal | undefined;
}

/** A client of a Redis server, or of a peer's port for Redis clients, that has logged in. Its errors name the server. */
export class RedisConnection extends RespClient {
  readonly #address: RedisAddress;
  readonly #closing = new AbortController();
  #callLimits: ConnectLimits | undefined;

  private constructor(socket: Duplex, address: RedisAddress) {
    super(socket, redisLabel(address));
    this.#address = address;
  }

  /**
   * Connects, authenticates and selects the database of the address. The signal closes the connection at any time.
   *
   * @throws HoldfastError `IO`; `PROTOCOL`; the code of a server error; the reason of the signal.
   */
  static async connect(address: RedisAddress, options: ReachOptions): Promise<RedisConnection> {
    const connection = new RedisConnection(await (address.dial?.() ?? openSocket(address, options)), address);
    try {
      await connection.#logIn();
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  /**
   * Like {@link connect}, with a time limit for the login and for each {@link call}. The signal of `limits` does not
   * close an open connection, so that a restore that ends early still receives the replies to its last requests.
   *
   * @param silenceMs - The connection is closed after this time without data in either direction. Default: never.
   * @throws HoldfastError `IO`; `PROTOCOL`; the code of a server error.
   */
  static async open(address: RedisAddress, limits: ConnectLimits, silenceMs = 0): Promise<RedisConnection> {
    const attempt = new AbortController();
    const reach = { timeoutMs: limits.timeoutMs, silenceMs, signal: attempt.signal };
    try {
      const connection = await inTime(limits, RedisConnection.connect(address, reach));
      connection.#callLimits = limits;
      return connection;
    } catch (error) {
      attempt.abort();
      if (isBug(error) && error !== limits.signal.reason) throw internalError(error);
      throw error instanceof HoldfastError ? error : failureOf(error, address);
    }
  }

  /** Aborted by {@link close}, and when a request notices that the connection has failed. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Also rejects after the time limit of {@link open}. Pipelines have no time limit. */
  override async call(...argv: readonly Argument[]): Promise<ReplyValue> {
    const sent = this.tryPipeline([argv]);
    const timed = this.#callLimits === undefined ? sent : inTime(this.#callLimits, sent);
    const { replies, failure } = await timed.catch((error) => {
      // Catch-all: `sent` never rejects, so this is the time limit or the reason of the signal.
      throw failureOf(error, this.#address);
    });
    if (failure !== undefined) throw failure;
    const [reply = null] = replies;
    if (reply instanceof HoldfastError) throw serverError(this.label, reply.message);
    return reply;
  }

  /**
   * Sends a request whose reply is a status, and returns that without its `+`. Unlike {@link call}, it accepts the empty
   * lines that can precede the reply to `PSYNC`, and quotes a server that speaks another protocol.
   */
  async status(...argv: readonly Argument[]): Promise<string> {
    this.send(argv);
    const line = await this.replyLine();
    if (line.startsWith('+')) return line.slice(1);
    throw protocolError(`unexpected reply ${JSON.stringify(line.slice(0, 80))}`, this.label);
  }

  /** Returns the next line, and throws it if it is an error. Skips empty lines, which keep the connection of a replica alive. */
  async replyLine(): Promise<string> {
    for (;;) {
      const line = await this.line();
      if (line.startsWith('-')) throw serverError(this.label, line.slice(1));
      if (line !== '') return line;
    }
  }

  /**
   * Asks a holdfast peer to accept the keys of all shards on this connection, even if it has `resp.cluster` set.
   * Requests for different shards may then overtake each other.
   * Every user may send this request. Returns false for another server, which does not know the command.
   */
  async enableForwarding(): Promise<boolean> {
    return this.call('HOLDFAST.FORWARD', 'UNORDERED').then(
      () => true,
      (error: HoldfastError) =>
        ['IO', 'PROTOCOL', 'INTERNAL'].includes(error.code) ? Promise.reject(error) : false,
    );
  }

  override close(reason?: HoldfastError): void {
    super.close(reason);
    this.#closing.abort();
  }

  async #logIn(): Promise<void> {
    const { user, password, db = 0 } = this.#address;
    if (password !== undefined || user !== undefined) {
      await this.status('AUTH', ...(user === undefined ? [] : [user]), password ?? '').catch((error) => {
        if (!(error instanceof HoldfastError) || !OPEN_TO_ALL.test(error.message)) throw error;
      });
    }
    // A user with only the rights for its task, such as `+restore`, has still logged in.
    await this.status('PING').catch((error) => {
      if (!(error instanceof HoldfastError) || error.code !== 'NOPERM') throw error;
    });
    if (db !== 0) await this.status('SELECT', db);
  }
}

async function openSocket(address: RedisAddress, options: ReachOptions): Promise<Socket> {
  const { timeoutMs, silenceMs, signal } = options;
  signal?.throwIfAborted();
  const { host, port, tls } = address;
  const label = redisLabel(address);
  const socket = tls
    ? connectTls({ ...serverNameOf(host), ...tls, host, port })
    : connectPlain({ host, port });
  const aborted = () =>
    socket.destroy(isError(signal?.reason) ? signal.reason : streamError('aborted', label));
  signal?.addEventListener('abort', aborted, { once: true });
  socket.once('close', () => signal?.removeEventListener('abort', aborted));
  const late = new HoldfastError('IO', `${label}: no connection within ${timeoutMs} ms`);
  const timer = setTimeout(() => socket.destroy(late), timeoutMs);
  try {
    await once(socket, tls ? 'secureConnect' : 'connect');
  } catch (cause) {
    // Catch-all: only the socket runs here.
    signal?.throwIfAborted();
    throw streamError(cause, label);
  } finally {
    clearTimeout(timer);
  }
  const silent = new HoldfastError('IO', `${label}: no data for ${silenceMs} ms`);
  socket.setTimeout(silenceMs, () => socket.destroy(silent));
  return socket;
}

/** Converts an error reply. */
function serverError(label: string, text: string): HoldfastError {
  if (/^NOAUTH\b/.test(text)) return passwordWanted(label);
  return new HoldfastError(
    /^[A-Z][A-Z0-9_]*(?= |$)/.exec(text)?.[0] ?? 'ERR',
    `${label}: ${withoutArguments(text)}`,
  );
}

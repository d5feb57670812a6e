/** A store without a copy of the data. It sends commands to a peer's RESP server. */

import type { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { HoldfastError, storeClosed } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { queueMicrotask } from '../../base/timers.ts';
import { within } from '../../base/wait.ts';
import type { Executor, Request } from '../../commands/executor.ts';
import type { Sources } from '../../commands/feeds/sources.ts';
import { checkArgumentBytes } from '../../commands/request-size.ts';
import type { Argument, ReplyValue } from '../../native/addon.ts';
import { replyTimers } from '../../net/reply-timers.ts';
import { errorOfLine } from '../../resp/codec/reply.ts';
import { encodeCommand, encodeTransaction } from '../../resp/codec/request-encoder.ts';
import type { StoreEvents } from '../../status/events.ts';
import type { StoreStatus } from '../../status/status.ts';
import type { Engine, RemoteData } from '../engine.ts';
import { type LoadOptions, type LoadResult, loadKeys } from '../load.ts';
import { LightClient } from './client.ts';
import { dial, prepare } from './connection.ts';
import type { ConnectOptions } from './options.ts';
import { lightSources } from './sources.ts';
import { Waits } from './waits.ts';

export { checkConnectOptions } from './options.ts';

/** Waits for `opening`, until `openTimeoutMs` has passed or the signal is aborted. */
export function openWithin(
  { openTimeoutMs, signal }: ConnectOptions,
  opening: Promise<void>,
  late: (ms: number) => Error,
): Promise<void> {
  const onLate = (): never => {
    throw late(openTimeoutMs);
  };
  return within(opening, openTimeoutMs, { signal, onLate, clock: replyTimers });
}

/** A light client. Its peer runs all commands, and reports the status. */
export class LightEngine implements Engine, RemoteData {
  readonly kind = 'light-client';
  readonly remote: RemoteData = this;
  readonly #options: ConnectOptions;
  readonly #client: LightClient;
  readonly #waits: Waits;
  /** The connections of Redis clients. */
  readonly #sockets = new Set<Socket>();

  constructor(options: ConnectOptions, events: EventEmitter<StoreEvents>) {
    this.#options = options;
    // An exception in a listener must not affect the connection.
    const emit = <E extends 'peer' | 'refused'>(event: E, news: StoreEvents[E][0]): void =>
      queueMicrotask(() => (events as EventEmitter).emit(event, news));
    this.#client = new LightClient(options, {
      onPeer: (change) => emit('peer', change),
      onRefused: (name, { code, message }) => emit('refused', { name, code, message }),
    });
    this.#waits = new Waits(this.#client);
  }

  get connections(): number {
    return this.#client.connections;
  }

  async dial(wantsGoodbye: boolean): Promise<Socket> {
    const { address } = this.#client;
    const socket = dial(address, this.#options.tls);
    this.#sockets.add(socket);
    socket.on('error', () => socket.destroy()).on('close', () => this.#sockets.delete(socket));
    socket.on('error', () => this.#client.noteFailure(address));
    if (this.#options.auth.length > 0) await prepare(socket, this.#options.auth, 'username and password');
    // The RESP server may be in cluster mode. The reply also proves that the peer is there: a Redis client that received
    // the socket earlier would take it for connected, and send its queued commands only to lose them.
    await prepare(socket, ['HOLDFAST.FORWARD', ...(wantsGoodbye ? ['GOODBYE'] : [])], 'the connection');
    return socket;
  }

  executor(bytes: boolean): Executor {
    return new LightExecutor(this.#client, this.#waits, bytes);
  }

  sources(): Sources {
    return lightSources(this.#options, this.#client);
  }

  start(): Promise<void> {
    return openWithin(this.#options, this.#client.start(), (ms) => this.#client.unreachable(ms));
  }

  load(path: string, options: LoadOptions): Promise<LoadResult> {
    const send = (_: number, resp: Buffer) =>
      this.#client.call({ resp: Buffer.from(resp), writes: true, bytes: true }).promise;
    return loadKeys(path, 1, send, options);
  }

  async status(): Promise<StoreStatus> {
    const resp = encodeCommand(['HOLDFAST.STATUS']);
    const status = await this.#client.call({ resp, writes: false, bytes: false }).promise;
    return JSON.parse(String(status));
  }

  async close(others: Promise<unknown>): Promise<void> {
    const closed = storeClosed();
    this.#waits.refuse(closed);
    await Promise.all([this.#client.close(closed), others]);
    for (const socket of this.#sockets) socket.destroy();
  }
}

class LightExecutor implements Executor {
  readonly blockedClients: Waits;
  readonly #client: LightClient;
  readonly #bytes: boolean;

  constructor(client: LightClient, waits: Waits, bytes: boolean) {
    this.#client = client;
    this.blockedClients = waits;
    this.#bytes = bytes;
  }

  async execute({ argv, command }: Request): Promise<ReplyValue> {
    checkSize(argv);
    const options = { writes: command.write, bytes: this.#bytes };
    return this.#client.call({ resp: encodeCommand(argv), ...options }).promise;
  }

  async transaction(requests: readonly Request[]): Promise<ReplyValue[]> {
    const commands = requests.map(({ argv }) => argv);
    checkSize(commands.flat());
    const writes = requests.some(({ command }) => command.write);
    // `MULTI` and each command have a reply, too.
    const options = { writes, bytes: this.#bytes, replies: requests.length + 2 };
    const replies = await this.#client.call({ resp: encodeTransaction(commands), ...options }).promise;
    if (!Array.isArray(replies))
      throw new HoldfastError('PROTOCOL', 'the reply to a transaction is not an array');
    return replies;
  }
}

/** Throws if the peer would refuse the request, and close the connection. */
function checkSize(argv: readonly Argument[]): void {
  checkArgumentBytes(argv);
  const { respRequestArgumentsMax: max } = limits;
  if (argv.length <= max) return;
  throw errorOfLine(`ERR a request with ${argv.length} arguments exceeds the limit of ${max}`);
}

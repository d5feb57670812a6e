/** A light client's connection to a peer's RESP server. */

import { connect, type Socket } from 'node:net';
import { HoldfastError, protocolError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import type { ReplyValue } from '../../native/addon.ts';
import { parseAddress } from '../../net/address.ts';
import { replyTimers } from '../../net/reply-timers.ts';
import { withKeepAlive } from '../../net/socket-io.ts';
import { connectTo, socketError } from '../../net/tls.ts';
import type { TlsSource } from '../../net/tls-files.ts';
import { isSocketPath } from '../../platform/local-sockets.ts';
import { RespClient } from '../../resp/client/resp-client.ts';
import { OK, thrownBy } from '../../resp/codec/encode.ts';
import { GOODBYE, GOODBYE_AFTER_FAULT } from '../../resp/codec/goodbye.ts';
import { decodeReply, replyError } from '../../resp/codec/reply.ts';
import { ReplySplitter } from '../../resp/codec/reply-splitter.ts';
import { encodeCommand } from '../../resp/codec/request-encoder.ts';
import type { Call } from './call.ts';
import type { ConnectOptions } from './options.ts';

/** The first byte of the line with the id of a wait. */
const WAIT_ID = 0x28;
const PUSH = 0x3e;
/** Number of settled calls that are kept at the start of the queue. */
const SETTLED_MAX = 1024;

/** The events of a {@link Connection}. */
export interface ConnectionEvents {
  /** The peer accepts calls. */
  onOpen(): void;
  /** Receives messages. Only for subscribers, because some replies have the same encoding. */
  onPush?: ((push: Buffer) => void) | undefined;
  /** A call has a result, or an error. */
  onResult(call: Call, result: ReplyValue): void;
  /** The connection is closed. `pending`: the calls without a result, in the order in which they were sent. */
  onClosed(reason: HoldfastError, pending: readonly Call[]): void;
}

/** Opens a socket to an address of the option `connect`. A Unix domain socket never uses TLS. */
export function dial(address: string, tls: TlsSource | undefined): Socket {
  if (isSocketPath(address)) return connect({ path: address });
  return withKeepAlive(connectTo(parseAddress(address), tls?.current), limits.linkPingMs);
}

/** Sends a request before a Redis client uses the socket, and removes the reply. `what` names it in the error. */
export async function prepare(socket: Socket, argv: readonly string[], what: string): Promise<void> {
  const cancelTimer = replyTimers.after(limits.linkHandshakeMs, () => socket.destroy());
  const client = new RespClient(socket, 'the peer');
  client.limits = { lineBytesMax: limits.respLineBytesMax, replyBytesMax: limits.respLineBytesMax };
  const [reply] = (await client.tryPipeline([argv])).replies;
  cancelTimer();
  if (reply === 'OK' && (await client.detach())) return;
  socket.destroy();
  // The only message that can follow the reply is the goodbye of a peer that is closing.
  if (reply === 'OK') throw new HoldfastError('IO', 'the peer said goodbye on a new connection');
  if (reply instanceof HoldfastError)
    throw new HoldfastError(reply.code, `the peer has not accepted ${what}`);
  if (socket.errored) throw socketError(socket, socket.errored);
  throw new HoldfastError('IO', 'the peer has sent no valid reply on a new connection');
}

/**
 * The connection for the calls of the application. It is no `RespClient`, because blocking commands complete out of
 * order, messages arrive between replies, and a call must not cost further promises.
 */
export class Connection {
  readonly address: string;
  /** Whether the peer has closed the connection, and ignored all requests without a reply. */
  isRefused = false;
  /** Whether the peer has announced a graceful close, with its goodbye or by answering a call with `CLOSED`. */
  isPeerClosing = false;
  readonly #socket: Socket;
  readonly #events: ConnectionEvents;
  readonly #splitter = new ReplySplitter();
  readonly #cancelGreetingTimer: () => void;
  /** Set after a call without a reply. */
  #cancelSilenceTimer: (() => void) | undefined;
  /** The sent calls, in order. Those before `#first` have all replies. */
  #calls: Call[] = [];
  #first = 0;
  /** Number of replies that the first call has received. */
  #replies = 0;
  /** The blocking commands without a result, by their ids. */
  readonly #waits = new Map<number, Call>();
  /** The blocking command that the next reply belongs to. */
  #ended: number | undefined;
  #isOpen = false;
  #isLeaving = false;
  #reason: HoldfastError | undefined;

  /** Connects. `name`: the name of this process in `CLIENT LIST`. */
  constructor(address: string, { name, tls, auth }: ConnectOptions, events: ConnectionEvents) {
    this.address = address;
    this.#events = events;
    const { linkHandshakeMs } = limits;
    this.#socket = dial(address, tls);
    this.#cancelGreetingTimer = replyTimers.after(linkHandshakeMs, () =>
      this.destroy(new HoldfastError('IO', `no reply within ${linkHandshakeMs} ms`)),
    );
    this.#socket.on('data', (piece: Buffer) => this.#receive(piece));
    this.#socket.on('error', (error) => this.destroy(socketError(this.#socket, error)));
    this.#socket.on('close', () => this.#closed());
    // The encoding 0 keeps all types of replies. A Redis server refuses it.
    this.#socket.write(encodeCommand(['HELLO', 0, ...auth, 'SETNAME', name]));
  }

  /** Whether further calls can be sent. */
  get isOpen(): boolean {
    return this.#isOpen && !this.#isLeaving && !this.isRefused && this.#socket.writable;
  }

  /** Sends requests. */
  send(calls: readonly Call[]): void {
    this.#socket.cork();
    for (const call of calls) {
      const { resp, waitId } = call.options;
      call.sent = { connection: this, receivedBytes: this.#socket.bytesRead };
      this.#calls.push(call);
      if (waitId !== undefined) this.#waits.set(waitId, call);
      this.#socket.write(resp);
    }
    this.#socket.uncork();
  }

  /**
   * Closes the connection if the peer has sent nothing for `linkSilenceMs` after a call. `silentMs`: the time since then. One
   * slow call must not end the others.
   */
  closeIfSilent({ sent }: Call, silentMs: number): void {
    this.#cancelSilenceTimer ??= replyTimers.after(Math.max(limits.linkSilenceMs - silentMs, 0), () => {
      this.#cancelSilenceTimer = undefined;
      if (this.#socket.bytesRead === sent?.receivedBytes)
        this.destroy(new HoldfastError('IO', 'the peer does not reply'));
    });
  }

  /** Closes the connection when all calls have their results. Further calls must use another connection. */
  leave(): void {
    this.#isLeaving = true;
    this.#closeIfDone();
  }

  /** Closes the connection at once. */
  destroy(reason: HoldfastError): void {
    this.#reason ??= reason;
    this.#socket.destroy();
  }

  #receive(piece: Buffer): void {
    try {
      this.#splitter.push(piece);
      for (let reply = this.#splitter.next(); reply !== undefined; reply = this.#splitter.next())
        this.#accept(reply);
    } catch (error) {
      this.destroy(error instanceof HoldfastError ? error : replyError(error));
    }
    this.#closeIfDone();
  }

  #accept(reply: Buffer): void {
    if (!this.#isOpen) {
      this.#greeted(reply);
    } else if (reply[0] === PUSH && this.#events.onPush !== undefined) {
      this.#events.onPush(reply);
    } else if (reply[0] === WAIT_ID) {
      this.#ended = Number(reply.toString('latin1', 1));
      const text = reply.toString('latin1');
      if (text === GOODBYE || text === GOODBYE_AFTER_FAULT) {
        this.isRefused = true;
        this.isPeerClosing = text === GOODBYE;
      }
    } else if (this.#ended !== undefined) {
      const call = this.#waits.get(this.#ended);
      this.#waits.delete(this.#ended);
      this.#ended = undefined;
      if (call !== undefined) this.#events.onResult(call, call.decode(reply));
    } else {
      this.#acceptNext(reply);
    }
  }

  #greeted(reply: Buffer): void {
    const refusal = decodeReply(reply, false);
    if (refusal instanceof HoldfastError) {
      // The rest of the message can quote the password.
      const [foreign] = /^(NOPROTO[a-z ]*|ERR unknown command)/.exec(refusal.message) ?? [];
      throw foreign
        ? protocolError(`this is not a holdfast peer of a compatible version (${foreign})`)
        : thrownBy(refusal);
    }
    this.#cancelGreetingTimer();
    this.#isOpen = true;
    this.#events.onOpen();
  }

  /** Accepts a reply to the first call. */
  #acceptNext(reply: Buffer): void {
    const call = this.#calls[this.#first];
    if (call === undefined) throw protocolError('a reply without a request');
    const { replies = 1, waitId } = call.options;
    if (++this.#replies < replies) {
      call.queued(reply);
      return;
    }
    this.#replies = 0;
    this.#first++;
    if (this.#first === this.#calls.length || this.#first > SETTLED_MAX) {
      this.#calls.splice(0, this.#first);
      this.#first = 0;
    }
    if (waitId !== undefined) {
      // The wait has begun.
      if (reply.toString('latin1') === OK) return;
      this.#waits.delete(waitId);
    }
    this.#events.onResult(call, call.decode(reply));
  }

  #closeIfDone(): void {
    if (this.#isLeaving && this.#calls.length === 0 && this.#waits.size === 0) this.#socket.destroy();
  }

  #closed(): void {
    this.#cancelGreetingTimer();
    this.#cancelSilenceTimer?.();
    this.#isOpen = false;
    const pending = new Set([...this.#waits.values(), ...this.#calls.slice(this.#first)]);
    const reason = this.#reason ?? new HoldfastError('IO', 'the peer closed the connection');
    this.#events.onClosed(
      reason,
      [...pending].filter(({ isSettled }) => !isSettled),
    );
  }
}

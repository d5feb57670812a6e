import type { LookupFunction } from 'node:net';
import { HoldfastError } from '../base/errors.ts';
import { anything, either, objectOf, oneOf, type Shape, string } from '../base/json-shape.ts';
import { limits } from '../base/limits.ts';
import { clearInterval, clearTimeout, setInterval, setTimeout } from '../base/timers.ts';
import { type Deferred, deferred } from '../base/wait.ts';
import type { FolderSocket } from '../platform/local-sockets.ts';
import { formatAddress, parseAddress } from './address.ts';
import { type Frame, FrameKind } from './codec/frame.ts';
import { decodeJson, encodeJson } from './codec/json-body.ts';
import type { Connection } from './connection.ts';
import { refuseOtherThan } from './forwarding.ts';
import { clientHello, type Hello } from './handshake.ts';
import { pipeKeysOf } from './secret-keys.ts';
import { performHandshake, type SocketHandshakeOptions, withPortHint } from './socket-handshake.ts';
import type { StatusReply } from './status-server.ts';
import { connectToPeer, fallbackAfter, type PeerCredentials } from './tls.ts';

/** The caller of {@link StatusClient.status} checks `value`, because its type depends on the request. */
export const REPLY: Shape<StatusReply> = either(
  objectOf<Extract<StatusReply, { ok: true }>>({ ok: oneOf(true), value: anything }),
  objectOf<Extract<StatusReply, { ok: false }>>({ ok: oneOf(false), code: string, message: string }),
);

interface ConnectOptions extends Pick<SocketHandshakeOptions, 'checkForwarding'> {
  /** The other side logs this name if it refuses the connection. */
  readonly name?: string;
  /** Only cancels connecting. */
  readonly signal?: AbortSignal | undefined;
  /** Replaces `dns.lookup`. */
  readonly lookup?: LookupFunction;
  readonly explain?: typeof withPortHint;
}

/**
 * Connects to a peer in order to request its status.
 *
 * @throws TypeError if `address` is invalid. Rejects with `IO` if the peer is unreachable, and with `FOREIGN`
 * if the secrets differ.
 */
export async function connectClient(
  address: string,
  credentials: PeerCredentials = {},
  timeoutMs: number = limits.linkHandshakeMs,
  options: ConnectOptions = {},
): Promise<StatusClient> {
  const target = parseAddress(address);
  const label = formatAddress(target);
  const dial = { dial: 'client', credentials, label, timeoutMs } as const;
  return introduce(
    target,
    dial,
    options,
    (connection, peer) => new StatusClient(connection, peer, label, timeoutMs),
  );
}

/** Like {@link connectClient}, for the socket of a data directory. `label` names it in errors. */
export function connectLocal(
  { path, secret }: FolderSocket,
  label: string,
  timeoutMs: number,
): Promise<StatusClient> {
  const dial = { dial: 'client', credentials: { secret: pipeKeysOf(secret) }, label, timeoutMs } as const;
  return introduce(
    { path },
    dial,
    {},
    (connection, peer) => new StatusClient(connection, peer, label, timeoutMs),
  );
}

/** Resolves to the identity of the process at `address`. The connection can carry no request. Rejects like {@link connectClient}. */
export async function probePeer(
  address: string,
  credentials: PeerCredentials,
  timeoutMs: number,
  options: ConnectOptions = {},
): Promise<Hello> {
  const target = parseAddress(address);
  const dial = { dial: 'probe', credentials, label: formatAddress(target), timeoutMs } as const;
  return introduce(target, dial, options, (connection, peer) => {
    connection.setOwner({ frame() {}, closed() {} }, dial.label, limits.handshakeFrameBytesMax);
    connection.destroy();
    return peer;
  });
}

/** Connects, and resolves to the result of `onReady`, which must take over the connection. */
function introduce<T>(
  target: Parameters<typeof connectToPeer>[0],
  dial: Pick<SocketHandshakeOptions, 'dial' | 'credentials' | 'label' | 'timeoutMs'>,
  options: ConnectOptions,
  onReady: (connection: Connection, peer: Hello) => T,
): Promise<T> {
  const { name = 'status client', signal, lookup, checkForwarding, explain = (error) => error } = options;
  return new Promise<T>((resolve, reject) => {
    performHandshake(connectToPeer(target, dial.credentials, lookup), {
      ...dial,
      hello: clientHello(name),
      signal,
      checkForwarding,
      leaveMs: limits.linkCloseMs,
      accept: () => undefined,
      onReady: (connection, _role, peer) => resolve(onReady(connection, peer)),
      onFailed: (error, claimed) => {
        const credentials = fallbackAfter(error, dial.credentials);
        if (credentials === undefined) reject(explain(error, claimed));
        else resolve(introduce(target, { ...dial, credentials }, options, onReady));
      },
    });
  });
}

/** Like {@link connectClient}, for an address that a user has typed. It can be a port of another protocol, so errors ask about that. */
export function connectTyped(
  address: string,
  credentials: PeerCredentials,
  timeoutMs: number,
): Promise<StatusClient> {
  return connectClient(address, credentials, timeoutMs, { explain: withPortHint });
}

/** Like {@link connectTyped}, for a command that acts on the one peer at `address`, which a relay must not choose (rule I10). */
export function connectExactly(
  address: string,
  credentials: PeerCredentials,
  timeoutMs: number,
): Promise<StatusClient> {
  // Without credentials, a relay could also forge the addresses in the handshake.
  const isProtected = (credentials.secret ?? credentials.tls) !== undefined;
  const checkForwarding = isProtected ? refuseOtherThan(address) : undefined;
  return connectClient(address, credentials, timeoutMs, { explain: withPortHint, checkForwarding });
}

/** A connection for status requests. */
export class StatusClient {
  /** The identity of the peer. */
  readonly hello: Hello;
  readonly #connection: Connection;
  readonly #label: string;
  readonly #timeoutMs: number;
  readonly #pinger: NodeJS.Timeout;
  #pending: Deferred<unknown> | undefined;

  constructor(connection: Connection, hello: Hello, label: string, timeoutMs: number) {
    this.hello = hello;
    this.#connection = connection;
    this.#label = `peer ${hello.name} at ${label}`;
    this.#timeoutMs = timeoutMs;
    this.#pinger = setInterval(() => connection.pingIfIdle(limits.linkPingMs / 2), limits.linkPingMs);
    const owner = {
      frame: (frame: Frame) => this.#receive(frame),
      closed: (error: HoldfastError | undefined) => this.#onClosed(error),
    };
    connection.setOwner(owner, this.#label, limits.frameBytesMax);
  }

  /**
   * Requests the status. Only one request at a time is allowed. Rejects with the error of the peer, with `IO`
   * if the connection ends, or with `TIMEOUT`.
   */
  status(request: unknown = null): Promise<unknown> {
    if (this.#connection.closed) return Promise.reject(new HoldfastError('CLOSED', `${this.#label}: closed`));
    if (this.#pending !== undefined) {
      return Promise.reject(new HoldfastError('BUSY', `${this.#label}: another status request is pending`));
    }
    const timeout = new HoldfastError('TIMEOUT', `${this.#label}: no status within ${this.#timeoutMs} ms`);
    const timer = setTimeout(() => this.#connection.destroy(timeout), this.#timeoutMs);
    const stop = () => clearTimeout(timer);
    this.#pending = deferred();
    // Catch-all: the caller gets the same promise.
    this.#pending.promise.then(stop, stop);
    this.#connection.send(encodeJson(FrameKind.statusRequest, request));
    return this.#pending.promise;
  }

  /** Idempotent. */
  async close(): Promise<void> {
    const bye = encodeJson(FrameKind.bye, { code: 'CLOSING', message: 'done' });
    const leaving = this.#connection.closeWith(bye, limits.linkCloseMs);
    this.#onClosed(undefined);
    await leaving;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #receive(frame: Frame): void {
    if (frame.kind === FrameKind.bye) {
      this.#connection.destroy();
      return;
    }
    if (frame.kind !== FrameKind.statusReply || this.#pending === undefined) return;
    const reply = decodeJson(frame.body, REPLY, 'status reply');
    if (reply.ok) this.#pending.resolve(reply.value);
    else this.#pending.reject(new HoldfastError(reply.code, `${this.#label}: ${reply.message}`));
    this.#pending = undefined;
  }

  #onClosed(error: HoldfastError | undefined): void {
    clearInterval(this.#pinger);
    this.#pending?.reject(
      error ?? new HoldfastError('IO', `${this.#label}: the connection closed before the reply`),
    );
    this.#pending = undefined;
  }
}

import type { Socket } from 'node:net';
import { tagged, tagOf } from '../base/error-tags.ts';
import { HoldfastError } from '../base/errors.ts';
import { limits } from '../base/limits.ts';
import { clearImmediate, clearTimeout, setImmediate, setTimeout } from '../base/timers.ts';
import { formatEndpoint } from './address.ts';
import { type Frame, FrameKind } from './codec/frame.ts';
import { Connection } from './connection.ts';
import type { ForwardingCheck } from './forwarding.ts';
import {
  type ConnectionKind,
  encodeRefusal,
  Handshake,
  type HandshakeOptions,
  type Hello,
  zeroId,
} from './handshake.ts';
import { channelBindingOf, type PeerCredentials, usesPsk } from './tls.ts';

/** Options of {@link performHandshake}. */
export interface SocketHandshakeOptions extends Pick<HandshakeOptions, 'hello' | 'dial'> {
  /** The credentials with which the socket was opened or admitted. */
  readonly credentials: PeerCredentials;
  /** On the dialer: called if the other side is not at the dialed address itself (rule I10). Default: accepts it. */
  readonly checkForwarding?: ForwardingCheck | undefined;
  /** Describes the other side in errors until its identity is proved. */
  readonly label: string;
  /** The time for each step: the TCP connection, the whole TLS handshake, and each frame of the other side. */
  readonly timeoutMs: number;
  /** Cancels the handshake. */
  readonly signal?: AbortSignal | undefined;
  readonly leaveMs: number;
  /**
   * Called before this side sends `auth`, with the identity that the other side has sent. A returned
   * error refuses it.
   */
  readonly onHello?: (claimed: Hello) => HoldfastError | undefined;
  /** Called for an authenticated process. A returned error refuses it. */
  readonly accept: (connectionKind: ConnectionKind, hello: Hello) => HoldfastError | undefined;
  /** The handshake succeeded. The callback must set another owner of the connection at once. */
  readonly onReady: (connection: Connection, connectionKind: ConnectionKind, hello: Hello) => void;
  /** The other side was refused. The promise resolves when the connection is closed. */
  readonly onLeaving?: (closed: Promise<void>) => void;
  /** `claimed` is the identity that the other side has sent, if any. It is not proved. */
  readonly onFailed: (error: HoldfastError, claimed: Hello | undefined) => void;
}

/**
 * A refusal for a reason that the other side finds as well, such as two different clusters. The acceptor still sends
 * its proof. A dialer may act only on a proved identity. A replica accepts no connections, so it could otherwise
 * never learn that another cluster has replaced its own.
 */
export class MutualRefusal extends HoldfastError {}

/** Runs the handshake on a socket, and then calls either `onReady` or `onFailed`. */
export function performHandshake(socket: Socket, options: SocketHandshakeOptions): Connection {
  const { label, timeoutMs, signal, onReady, onFailed } = options;
  const handshake = handshakeOf(socket, options);
  const onTimeout = (): void => {
    // The kernel accepts connections for a paused process, so this tells one from a firewall.
    const detail = socket.connecting ? ', and no TCP connection' : '';
    const text = `${label}: no handshake within ${timeoutMs} ms${detail}`;
    connection.destroy(tagged('noHandshake', new HoldfastError('IO', text)));
  };
  const onAbort = (): void => connection.destroy(new HoldfastError('ABORTED', `${label}: cancelled`));
  const timer = startStepTimer(socket, timeoutMs, onTimeout);
  const cleanUp = (): void => {
    timer.stop();
    signal?.removeEventListener('abort', onAbort);
  };

  const describe = (): string => nameOf(handshake.claimed, label);
  const refuse = (error: HoldfastError): void => {
    cleanUp();
    const described = new HoldfastError(error.code, `${describe()}: ${error.message}`);
    const closed = connection.closeWith(encodeRefusal(error), options.leaveMs);
    options.onLeaving?.(closed);
    onFailed(tagged(tagOf(error), described), handshake.claimed);
  };
  const receive = (frame: Frame): void => {
    timer.restart();
    const { reply, verified } = handshake.receive(frame);
    const refusal = verified
      ? options.accept(verified.connectionKind, verified.hello)
      : helloRefusal(socket, handshake, options);
    if (reply !== undefined && allowsReply(refusal)) connection.send(reply);
    if (refusal !== undefined) {
      refuse(refusal);
      return;
    }
    if (verified === undefined) return;
    cleanUp();
    onReady(connection, verified.connectionKind, verified.hello);
  };
  const connection: Connection = new Connection(socket, label, limits.handshakeFrameBytesMax, {
    frame(frame) {
      try {
        receive(frame);
      } catch (error) {
        if (!(error instanceof HoldfastError) || error.code === 'PROTOCOL') throw error;
        if (frame.kind !== FrameKind.bye) {
          refuse(error);
          return;
        }
        connection.destroy(
          tagged(tagOf(error), new HoldfastError(error.code, `${describe()} ${error.message}`)),
        );
      }
    },
    closed(error) {
      cleanUp();
      const reason = error ?? new HoldfastError('IO', `${label}: closed during the handshake`);
      onFailed(withRotationHint(reason, options), handshake.claimed);
    },
  });
  if (options.dial !== undefined) connection.send(handshake.start());
  signal?.addEventListener('abort', onAbort);
  if (signal?.aborted) onAbort();
  return connection;
}

function handshakeOf(socket: Socket, { credentials, hello, dial }: SocketHandshakeOptions): Handshake {
  return new Handshake({
    secret: usesPsk(socket) ? undefined : credentials.secret,
    isSecretOptional: credentials.tls?.optional,
    channelBinding: () => channelBindingOf(socket),
    hello,
    dial,
    reachedAt: dial === undefined ? formatEndpoint(socket.localAddress, socket.localPort) : undefined,
  });
}

/** Returns why the other side is refused after its hello, or undefined if the handshake continues. */
function helloRefusal(socket: Socket, { claimed, reachedAt }: Handshake, options: SocketHandshakeOptions) {
  if (claimed === undefined) return undefined;
  const dialed = formatEndpoint(socket.remoteAddress, socket.remotePort);
  const route = { dialed, reachedAt, announced: claimed.address };
  return (reachedAt === dialed ? undefined : options.checkForwarding?.(route)) ?? options.onHello?.(claimed);
}

/**
 * Calls `onTimeout` if one step of a handshake takes longer than `timeoutMs`. A handshake has up to five round
 * trips. With one limit for all of them, peers could not connect on a network that is fast enough for Raft.
 * A starved thread runs its timers before it reads its sockets, so a reply that already waits still counts.
 */
function startStepTimer(socket: Socket, timeoutMs: number, onTimeout: () => void) {
  let timer: NodeJS.Timeout | undefined;
  let expiry: NodeJS.Immediate | undefined;
  const clear = (): void => {
    clearTimeout(timer);
    clearImmediate(expiry);
  };
  const restart = (): void => {
    clear();
    timer = setTimeout(() => {
      expiry = setImmediate(onTimeout);
    }, timeoutMs);
  };
  const stop = (): void => {
    clear();
    socket.off('connect', restart).off('secureConnect', restart);
  };
  socket.on('connect', restart).on('secureConnect', restart);
  restart();
  return { restart, stop };
}

/** Adds advice for the user of a tool, if the other side has accepted the connection but does not reply like a peer. */
export function withPortHint(error: HoldfastError, claimed: Hello | undefined): HoldfastError {
  const isStranger =
    error.code === 'PROTOCOL' || tagOf(error) === 'noHandshake' || tagOf(error) === 'noSecret';
  if (claimed !== undefined || !isStranger) return error;
  return new HoldfastError(
    error.code,
    `${error.message}; if this is a port for Redis or HTTP, use the port in \`peers\``,
  );
}

/** If a rotation skips one step, the refused dialer has a list whose first secret is not accepted yet, or no longer. */
function withRotationHint(
  error: HoldfastError,
  { dial, credentials }: SocketHandshakeOptions,
): HoldfastError {
  const hasList = (credentials.secret?.length ?? 0) > 1;
  if (dial === undefined || !hasList || tagOf(error) !== 'otherSecret') return error;
  const hint = 'only the first secret was tried';
  return tagged('otherSecret', new HoldfastError(error.code, `${error.message} (${hint})`));
}

function allowsReply(refusal: HoldfastError | undefined): boolean {
  return refusal === undefined || refusal instanceof MutualRefusal;
}

/** All clients of one kind have the same name, so only the address in `label` tells the user where to look. */
function nameOf(hello: Hello | undefined, label: string): string {
  if (hello === undefined) return label;
  return hello.incarnation === zeroId ? `${hello.name} from ${label}` : `peer ${hello.name}`;
}

/**
 * Admits incoming connections. Their first bytes show whether they use TLS. A refused client receives the reason in its
 * own protocol, because a TLS alert or a closed connection does not explain what to change.
 */
import { constants, X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { clearTimeout, setTimeout } from '../base/timers.js';
import { HoldfastError } from '../errors.js';
import { withSharedReadBuffer } from './socket-io.js';
import { peerNameProblem, type TlsMaterial, verificationProblem } from './tls.js';

const PREFIX_BYTES = 3;
/** A resumed session would skip the verification of the client's certificate. */
const SECURE_OPTIONS = constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION;

/** Limits for the connections that are not admitted yet. */
export interface AcceptorLimits {
  readonly timeoutMs: number;
  /** With this number, a new connection closes the oldest. */
  readonly pendingMax: number;
}

/** Receives the result for a connection. Neither function is called if it ends or times out before. */
export interface Admission {
  admit(socket: Socket): void;
  /** Returns the last bytes for the client. */
  refuse(error: HoldfastError): Uint8Array | string;
}

interface PendingConnection {
  readonly socket: Socket;
  readonly settle: (socket: Socket, refusal: string | undefined) => void;
}

/** Whether the bytes start a TLS handshake. The third byte of a peer's first frame is 0, because it is short. */
export function startsTls(bytes: Buffer): boolean {
  return bytes[0] === 0x16 && bytes[1] === 3 && (bytes[2] ?? 0) > 0;
}

/** The incoming connections of one port, until they are admitted or closed. */
export class Acceptor {
  readonly #limits: AcceptorLimits;
  /** By their addresses, which are the only public relation between a `TLSSocket` and its TCP socket. */
  readonly #pending = new Map<string, PendingConnection>();
  #server: Server | undefined;
  #allowsPlain = true;

  constructor(limits: AcceptorLimits, tls: TlsMaterial | undefined) {
    this.#limits = limits;
    if (tls !== undefined) this.setTls(tls);
  }

  /** Replaces the certificates for further connections. */
  setTls(tls: TlsMaterial): void {
    const requestCert = tls.ca !== undefined;
    const options = { ...tls, requestCert, rejectUnauthorized: false, secureOptions: SECURE_OPTIONS };
    this.#allowsPlain = tls.optional === true;
    this.#server = createServer(options, (socket) => {
      socket.on('error', () => socket.destroy());
      const pending = this.#pending.get(addressesOf(socket));
      if (pending === undefined) socket.destroy();
      else pending.settle(socket, requestCert ? refusalOf(socket, tls) : undefined);
    }).on('tlsClientError', (_error, socket) => socket.destroy());
  }

  /** Takes a socket of a server with `pauseOnConnect`. */
  accept(socket: Socket, admission: Admission): void {
    if (this.#server === undefined) this.#acceptPlain(withSharedReadBuffer(socket), admission);
    else this.#acceptEither(socket, admission);
  }

  /** Without certificates, no TLS socket will take over the handle, so it can use the faster way to read. */
  #acceptPlain(socket: Socket, admission: Admission): void {
    const { settle } = this.#add(socket, admission);
    let prefix = Buffer.alloc(0);
    const inspect = (piece: Buffer): void => {
      prefix = Buffer.concat([prefix, piece]);
      if (prefix.length < PREFIX_BYTES) return;
      socket.off('data', inspect).off('end', drop);
      settle(socket, startsTls(prefix) ? 'the connection uses TLS, but the port has none' : undefined);
      socket.emit('data', prefix);
    };
    const drop = () => socket.destroy();
    socket.allowHalfOpen = false;
    socket.on('error', drop).on('end', drop).on('data', inspect);
  }

  #acceptEither(socket: Socket, admission: Admission): void {
    const { settle } = this.#add(socket, admission);
    const inspect = (): void => {
      const prefix: Buffer | null = socket.read(PREFIX_BYTES);
      if (prefix === null) return;
      socket.off('readable', inspect).off('end', drop).unshift(prefix);
      if (!startsTls(prefix))
        settle(socket, this.#allowsPlain ? undefined : 'the port requires TLS, but the connection has none');
      else this.#server?.emit('connection', socket);
    };
    const drop = () => socket.destroy();
    socket.on('error', drop).on('end', drop).on('readable', inspect);
  }

  /** Closes the connections that are not admitted. */
  close(): void {
    for (const addresses of this.#pending.keys()) this.#drop(addresses);
  }

  /** A refused connection stays pending until it is closed, so the limits apply to it. */
  #add(socket: Socket, admission: Admission): PendingConnection {
    const addresses = addressesOf(socket);
    this.#drop(addresses);
    const [oldest = ''] = this.#pending.keys();
    if (this.#pending.size >= this.#limits.pendingMax) this.#drop(oldest);
    const timer = setTimeout(() => socket.destroy(), this.#limits.timeoutMs);
    const release = (): void => {
      clearTimeout(timer);
      if (this.#pending.get(addresses) === pending) this.#pending.delete(addresses);
    };
    const pending: PendingConnection = {
      socket: socket.once('close', release),
      settle: (settled, refusal) => {
        if (refusal === undefined) {
          release();
          admission.admit(settled);
        } else settled.on('data', () => {}).end(admission.refuse(new HoldfastError('TLS', refusal)));
      },
    };
    this.#pending.set(addresses, pending);
    return pending;
  }

  #drop(addresses: string): void {
    this.#pending.get(addresses)?.socket.destroy();
    this.#pending.delete(addresses);
  }
}

function addressesOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

/** Returns why the certificate of a client is refused, or `undefined` if it is accepted. */
function refusalOf(socket: TLSSocket, { peerName }: TlsMaterial): string | undefined {
  const raw = socket.getPeerCertificate()?.raw;
  if (raw === undefined) return 'the port requires a client certificate';
  const problem = socket.authorized
    ? peerName && peerNameProblem(new X509Certificate(raw), peerName)
    : verificationProblem(socket);
  return problem && `the client certificate ${problem}`;
}

/**
 * Admits incoming connections. Their first bytes show whether they use TLS. A refused client receives the reason in its
 * own protocol, because a TLS alert or a closed connection does not explain what to change.
 */
import { constants, X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket, type TlsOptions } from 'node:tls';
import { type ErrorTag, tagged } from '../base/error-tags.ts';
import { HoldfastError } from '../base/errors.ts';
import { clearTimeout, setTimeout } from '../base/timers.ts';
import { type SecretKeys, selectPsk } from './secret-keys.ts';
import {
  hasProvedSecret,
  NEEDS_CERTIFICATES,
  type PeerCredentials,
  PSK_ONLY,
  peerNameProblem,
  SECRET_DIFFERS,
  type TlsMaterial,
  verificationProblem,
  WRONG_KEY,
} from './tls.ts';

const PREFIX_BYTES = 3;
/** A resumed session would skip the verification of the client's certificate. */
const SECURE_OPTIONS = constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION;
const UNPROTECTED: Refusal = ['TLS', 'the connection uses a secret or TLS, but the port has none'];

/** Limits for the connections that are not admitted yet. */
export interface AcceptorLimits {
  readonly timeoutMs: number;
  /** With this number, a new connection closes the oldest. */
  readonly pendingMax: number;
}

/** Receives the result for a connection. Neither function is called if it ends or times out before. */
export interface Admission {
  admit(socket: Socket): void;
  /** Returns the last bytes for the client. They are not sent if the TLS handshake has failed. */
  refuse(error: HoldfastError): Uint8Array | string;
}

type Refusal = readonly [code: 'TLS' | 'FOREIGN', message: string, tag?: ErrorTag];

interface PendingConnection {
  readonly socket: Socket;
  readonly settle: (socket: Socket, refusal: Refusal | undefined) => void;
  readonly report: (refusal: Refusal) => ReturnType<Admission['refuse']>;
}

/** Whether the bytes start a TLS handshake. The third byte of a peer's first frame is 0, because it is short. */
export function startsTls(bytes: Buffer): boolean {
  return bytes[0] === 0x16 && bytes[1] === 3 && (bytes[2] ?? 0) > 0;
}

/** How a port with a secret or certificates admits connections. */
interface Protection {
  readonly server: Server;
  /** Why a plain connection is refused. Undefined if it is allowed. */
  readonly plainRefusal: Refusal | undefined;
}

/** The incoming connections of one port, until they are admitted or closed. */
export class Acceptor {
  readonly #limits: AcceptorLimits;
  readonly #secret: SecretKeys | undefined;
  /** By their addresses, which are the only public relation between a `TLSSocket` and its TCP socket. */
  readonly #pending = new Map<string, PendingConnection>();
  #protection: Protection | undefined;
  #localCount = 0;

  constructor(limits: AcceptorLimits, { secret, tls }: PeerCredentials) {
    this.#limits = limits;
    this.#secret = secret;
    if (tls !== undefined || secret !== undefined)
      this.#protection = this.#protect({ secret, tls }, addressesOf);
  }

  /** Replaces the certificates for further connections. */
  setTls(tls: TlsMaterial): void {
    this.#protection = this.#protect({ secret: this.#secret, tls }, addressesOf);
  }

  #protect(credentials: PeerCredentials, keyOf: (socket: Socket) => string): Protection {
    const { tls } = credentials;
    const server = createServer(serverOptionsOf(credentials), (socket) => {
      socket.on('error', () => socket.destroy());
      const pending = this.#pending.get(keyOf(socket));
      const isAuthenticated = tls?.ca === undefined || hasProvedSecret(socket);
      if (pending === undefined) socket.destroy();
      else pending.settle(socket, isAuthenticated ? undefined : certificateRefusal(socket, tls));
    }).on('tlsClientError', (error, socket) => {
      const refusal = handshakeRefusal(error, credentials);
      // On Bun, a failed `TLSSocket` has no addresses. Its private `_parent` is the TCP socket, which still has them.
      const tcp: Socket = Reflect.get(socket, '_parent') ?? socket;
      if (refusal !== undefined) this.#pending.get(keyOf(tcp))?.report(refusal);
      socket.destroy();
    });
    return { server, plainRefusal: plainRefusalOf(credentials) };
  }

  /** Takes a socket of a server with `pauseOnConnect`. */
  accept(socket: Socket, admission: Admission): void {
    this.#inspect(this.#add(socket, admission), this.#protection);
  }

  /** Like {@link accept}, for a named pipe with a secret of its own. Pipes have no addresses, so each gets its own server. */
  acceptPipe(socket: Socket, secret: SecretKeys, admission: Admission): void {
    const key = `pipe ${++this.#localCount}`;
    const protection = this.#protect({ secret }, () => key);
    this.#inspect(this.#add(socket, admission, key), protection);
  }

  #inspect({ socket, settle }: PendingConnection, protection: Protection | undefined): void {
    const inspect = (): void => {
      const prefix: Buffer | null = socket.read(PREFIX_BYTES);
      if (prefix === null) return;
      socket.off('readable', inspect).off('end', drop).unshift(prefix);
      if (!startsTls(prefix)) settle(socket, protection?.plainRefusal);
      else if (protection === undefined) settle(socket, UNPROTECTED);
      else protection.server.emit('connection', socket);
    };
    const drop = () => socket.destroy();
    socket.on('error', drop).on('end', drop).on('readable', inspect);
  }

  /** Closes the connections that are not admitted. */
  close(): void {
    for (const addresses of this.#pending.keys()) this.#drop(addresses);
  }

  /** A refused connection stays pending until it is closed, so the limits apply to it. */
  #add(socket: Socket, admission: Admission, addresses = addressesOf(socket)): PendingConnection {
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
      report: ([code, message, tag]) => admission.refuse(tagged(tag, new HoldfastError(code, message))),
      settle: (settled, refusal) => {
        if (refusal === undefined) {
          release();
          admission.admit(settled);
        } else settled.on('data', () => {}).end(pending.report(refusal));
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

function serverOptionsOf({ secret, tls }: PeerCredentials): TlsOptions {
  const common = { rejectUnauthorized: false, secureOptions: SECURE_OPTIONS };
  const certificates = tls && { ...tls, requestCert: tls.ca !== undefined };
  if (secret === undefined || (tls !== undefined && !tls.optional)) return { ...certificates, ...common };
  // A port that accepts both leaves TLS 1.3 to the certificates.
  const psk: TlsOptions = certificates ? { ...PSK_ONLY, ...certificates, maxVersion: 'TLSv1.3' } : PSK_ONLY;
  return { ...psk, ...common, pskCallback: (_socket, identity) => selectPsk(secret, identity) };
}

function plainRefusalOf({ secret, tls }: PeerCredentials): Refusal | undefined {
  if (tls !== undefined && !tls.optional)
    return ['TLS', 'the port requires TLS, but the connection has none'];
  return secret === undefined
    ? undefined
    : ['FOREIGN', 'the port requires a secret, but the connection has none', 'otherSecret'];
}

/** Returns the reason for a failed TLS handshake on the peer port, if it shows that the two sides have different options. */
function handshakeRefusal({ message }: Error, { secret, tls }: PeerCredentials): Refusal | undefined {
  if (secret !== undefined && WRONG_KEY.test(message)) return ['FOREIGN', SECRET_DIFFERS];
  if (tls === undefined && /unsupported.protocol/i.test(message))
    return ['TLS', 'the connection uses TLS certificates, but the port has none'];
  const needsCertificates = tls?.peerName !== undefined && /no.shared.cipher/i.test(message);
  return needsCertificates ? ['TLS', NEEDS_CERTIFICATES] : undefined;
}

/** Returns why the certificate of a client is refused, or `undefined` if it is accepted. */
function certificateRefusal(socket: TLSSocket, { peerName }: TlsMaterial): Refusal | undefined {
  const raw = socket.getPeerCertificate()?.raw;
  if (raw === undefined) return ['TLS', 'the port requires a client certificate'];
  const problem = socket.authorized
    ? peerName && peerNameProblem(new X509Certificate(raw), peerName)
    : verificationProblem(socket);
  return problem ? ['TLS', `the client certificate ${problem}`] : undefined;
}

/** Outgoing connections with or without TLS, and the reasons for which a certificate is refused. */
import { X509Certificate } from 'node:crypto';
import { connect, isIP, type Socket, type TcpNetConnectOpts } from 'node:net';
import {
  connect as connectTls,
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  TLSSocket,
} from 'node:tls';
import { messageOf } from '../base/kinds.js';
import { HoldfastError } from '../errors.js';
import type { Address } from './address.js';

/** What a process requires of the other side of a connection. */
export interface TlsRules {
  /** Set on the port of the peers: both certificates must contain this name. It replaces the host name. */
  readonly peerName?: string | undefined;
  /** The name in the certificate of a server, if it is not the host of its address. */
  readonly serverName?: string | undefined;
  /** Whether either a certificate or the secret is sufficient. */
  readonly optional?: boolean | undefined;
}

/** The content of the files in PEM format. It is plain data, so that other threads can receive it. */
export interface TlsMaterial extends TlsRules {
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly ca: string | undefined;
}

/** What a process needs for the port of the peers. */
export interface PeerCredentials {
  readonly secret?: string | undefined;
  readonly tls?: TlsMaterial | undefined;
}

const NO_TLS = 'it does not use TLS; set the TLS options on both sides, or on neither';
/** The errors of OpenSSL for a reply that is not a TLS record. */
const NOT_A_RECORD = /wrong version number|packet length too long/;
const UNKNOWN_ISSUER = /SELF_SIGNED|ISSUER|SIGNATURE/;
const PROBLEMS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'has expired; renew it, or check the clocks',
  CERT_NOT_YET_VALID: 'is not valid yet; check the clocks',
  INVALID_PURPOSE: 'lacks the extended key usage serverAuth or clientAuth',
};

const contexts = new WeakMap<TlsMaterial, SecureContext>();

/** Returns the context for outgoing connections. It is cached, because parsing a key delays the event loop. */
export function contextOf(tls: TlsMaterial): SecureContext {
  const context = contexts.get(tls) ?? createSecureContext(tls);
  contexts.set(tls, context);
  return context;
}

/** Opens a connection. With `tls`, written data leaves the process only after the server is verified, and `onread` is ignored. */
export function connectTo(
  { host, port }: Address,
  tls: TlsMaterial | undefined,
  { lookup, onread }: Pick<TcpNetConnectOpts, 'lookup' | 'onread'> = {},
): Socket {
  if (tls === undefined) return connect({ host, port, lookup, onread, noDelay: true });
  const { peerName, serverName = host } = tls;
  return connectTls({
    host,
    port,
    lookup,
    secureContext: contextOf(tls),
    // The environment variable NODE_TLS_REJECT_UNAUTHORIZED of the application must not apply.
    rejectUnauthorized: true,
    ...serverNameOf(serverName),
    ...(peerName !== undefined && {
      checkServerIdentity: (_host: string, { raw }: PeerCertificate) => {
        const problem = peerNameProblem(new X509Certificate(raw), peerName);
        return problem === undefined ? undefined : new Error(`it ${problem}`);
      },
    }),
  }).setNoDelay();
}

/** Returns the option for server name indication, which does not allow IP addresses. */
export function serverNameOf(host: string): { servername?: string } {
  return isIP(host) === 0 ? { servername: host } : {};
}

/** Returns why a certificate is not for a peer, or `undefined` if it is. */
export function peerNameProblem(certificate: X509Certificate, peerName: string): string | undefined {
  if (certificate.checkHost(peerName, { subject: 'never', wildcards: false }) !== undefined) return undefined;
  return `lacks the subject alternative name DNS:${peerName}, which the port of the peers requires`;
}

/** Returns why the verification of the other side's certificate has failed. */
export function verificationProblem({ authorizationError }: TLSSocket, detail?: string): string {
  const code = String(authorizationError);
  if (UNKNOWN_ISSUER.test(code)) return `is not from a trusted authority (${code}); check caFile`;
  return PROBLEMS[code] ?? `is refused: ${detail ?? code}`;
}

/** Converts the error of a socket: `TLS` if its TLS handshake was refused, and otherwise `IO`. */
export function socketError(socket: Socket, error: Error, label?: string): HoldfastError {
  // If all addresses of a name fail, Node.js reports an `AggregateError` without a message.
  const text = messageOf(error) || ((error as AggregateError).errors ?? []).map(messageOf).join(', ');
  const of = (code: string, reason: string) =>
    new HoldfastError(code, label ? `${label}: ${reason}` : reason);
  if (!(socket instanceof TLSSocket) || socket.authorized) return of('IO', text);
  if (socket.authorizationError) return of('TLS', `its certificate ${verificationProblem(socket, text)}`);
  return NOT_A_RECORD.test(text) ? of('TLS', NO_TLS) : of('IO', text);
}

/** Whether {@link socketError} has found that the server does not use TLS. */
export function lacksTls({ code, message }: HoldfastError): boolean {
  return code === 'TLS' && message.endsWith(NO_TLS);
}

/**
 * Outgoing connections with or without TLS, and the reasons for which a TLS handshake fails.
 *
 * On the peer port, the credentials of the dialer select the protection. A secret is never used on a plain connection.
 *
 * | The dialer has | The connection uses                                                    |
 * |----------------|------------------------------------------------------------------------|
 * | `tls`          | TLS 1.3 with certificates; `handshake.ts` then also proves any secret  |
 * | only `secret`  | TLS 1.2 with a pre-shared key (PSK); see `secret-keys.ts`              |
 * | neither        | plain TCP                                                              |
 */

import { X509Certificate } from 'node:crypto';
import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import {
  connect as connectTls,
  createSecureContext,
  getCiphers,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
  TLSSocket,
} from 'node:tls';
import { tagged, tagOf } from '../base/error-tags.ts';
import { HoldfastError } from '../base/errors.ts';
import { messageOf } from '../base/kinds.ts';
import type { Address } from './address.ts';
import { STRONG_KEY, weakKeyProblem } from './key-strength.ts';
import { offerPsk, type SecretKeys } from './secret-keys.ts';

/** What a process requires of the other side of a connection. */
export interface TlsRules {
  /** Set on the peer port: both certificates must contain this name. It replaces the host name. */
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

/** What a process needs for the peer port. */
export interface PeerCredentials {
  readonly secret?: SecretKeys | undefined;
  readonly tls?: TlsMaterial | undefined;
}

const NO_TLS = 'it does not use TLS; set the TLS options on both sides, or on neither';
export const NEEDS_CERTIFICATES = 'the port requires TLS certificates, but the connection has only a secret';
const NO_SECRET = 'it has no secret, or is not a peer; set the same secret on both sides';
export const SECRET_DIFFERS = 'the secret differs';

/** The errors of OpenSSL have spaces, and those of BoringSSL underscores. */
const NOT_A_RECORD = /wrong.version.number|packet.length.too.long/i;
/** During a handshake with a PSK, this means that the two sides have derived different keys. */
export const WRONG_KEY = /bad.record.mac/i;
const NO_COMMON_VERSION = /alert.protocol.version/i;
const NO_COMMON_CIPHER = /alert.handshake.failure/i;
const UNKNOWN_ISSUER = /SELF_SIGNED|ISSUER|SIGNATURE/;
const PROBLEMS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'has expired; renew it, or check the clocks',
  CERT_NOT_YET_VALID: 'is not valid yet; check the clocks',
  INVALID_PURPOSE: 'is missing the extended key usage serverAuth or clientAuth',
};

/**
 * RFC 7905. This suite has forward secrecy and no certificates, so a server cannot complete the handshake without the key.
 * In TLS 1.3, a server may ignore a PSK and present a certificate instead, and Bun supports no PSK there.
 */
export const PSK_CIPHER = 'ECDHE-PSK-CHACHA20-POLY1305';
/** The empty `ca` saves the time for loading the root certificates of Node.js. */
export const PSK_ONLY: SecureContextOptions = {
  ciphers: PSK_CIPHER,
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.2',
  ca: [],
};
const BINDING_BYTES = 32;

const contexts = new WeakMap<TlsMaterial, SecureContext>();
let pskContext: SecureContext | undefined;
/** The outgoing sockets with a PSK. A socket whose handshake has failed has no cipher to show that. */
const pskSockets = new WeakSet<Socket>();

/** Whether the TLS handshake of this socket has proved that both sides have the secret. Call it after that handshake. */
export function hasProvedSecret(socket: Socket): boolean {
  return socket instanceof TLSSocket && socket.getCipher()?.name === PSK_CIPHER;
}

/** Whether this socket uses a PSK, or will use one as soon as it has connected. */
export function usesPsk(socket: Socket): boolean {
  return pskSockets.has(socket) || hasProvedSecret(socket);
}

/** Throws `NOT_SUPPORTED` if the TLS library of this runtime cannot encrypt with a secret, as in FIPS mode. */
export function checkPskSupport(): void {
  if (getCiphers().includes(PSK_CIPHER.toLowerCase())) return;
  throw new HoldfastError(
    'NOT_SUPPORTED',
    `secret cannot encrypt the connections between peers, because this runtime does not have the TLS cipher ${PSK_CIPHER}; ` +
      'set tls (--tls-cert) instead of secret on all peers',
  );
}

/** Returns bytes that are equal at both ends of a TLS connection, and at no other one (RFC 9266). */
export function channelBindingOf(socket: Socket): Buffer {
  if (!(socket instanceof TLSSocket))
    throw new HoldfastError('TLS', 'a secret needs an encrypted connection');
  return socket.exportKeyingMaterial(BINDING_BYTES, 'EXPORTER-Channel-Binding', Buffer.alloc(0));
}

/** Returns the context for outgoing connections. It is cached, because parsing a key delays the event loop. */
export function contextOf(tls: TlsMaterial): SecureContext {
  // With earlier versions of TLS, a server can give two connections the same channel binding (RFC 7627).
  const version: SecureContextOptions = tls.peerName === undefined ? {} : { minVersion: 'TLSv1.3' };
  return contexts.getOrInsertComputed(tls, () => createSecureContext({ ...tls, ...version }));
}

/** Opens a connection. With `tls`, written data leaves the process only after the server is verified. */
export function connectTo(
  { host, port }: Address,
  tls: TlsMaterial | undefined,
  lookup?: LookupFunction,
): Socket {
  if (tls === undefined) return connect({ host, port, lookup, noDelay: true });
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

/**
 * Opens a connection to a peer, with the best protection that the credentials allow. Written data leaves the process only
 * after the other side is authenticated. After a failed handshake, the caller must consult {@link fallbackAfter}.
 *
 * @throws HoldfastError `NOT_SUPPORTED`, see {@link checkPskSupport}.
 */
export function connectToPeer(
  target: Address | { readonly path: string },
  { secret, tls }: PeerCredentials,
  lookup?: LookupFunction,
): Socket {
  if (tls !== undefined && 'host' in target) return connectTo(target, tls, lookup);
  if (secret === undefined) return connect({ ...target, lookup, noDelay: true });
  if (pskContext === undefined) checkPskSupport();
  pskContext ??= createSecureContext(PSK_ONLY);
  const socket = connectTls({
    ...target,
    lookup,
    secureContext: pskContext,
    pskCallback: () => offerPsk(secret),
    rejectUnauthorized: true,
    // The key authenticates the server. There is no certificate that could contain its name.
    checkServerIdentity: () => undefined,
  });
  pskSockets.add(socket);
  return socket.setNoDelay();
}

/** Returns the option for server name indication, which does not allow IP addresses. */
export function serverNameOf(host: string): { servername?: string } {
  return isIP(host) === 0 ? { servername: host } : {};
}

/** Returns why a certificate is not for a peer, or `undefined` if it is. */
export function peerNameProblem(certificate: X509Certificate, peerName: string): string | undefined {
  if (certificate.checkHost(peerName, { subject: 'never', wildcards: false }) !== undefined) return undefined;
  return `is missing the subject alternative name DNS:${peerName}, which the peer port requires`;
}

/** Returns why the verification of the other side's certificate has failed. */
export function verificationProblem({ authorizationError }: TLSSocket, detail?: string): string {
  const code = String(authorizationError);
  if (UNKNOWN_ISSUER.test(code)) return `is not from a trusted authority (${code}); check caFile`;
  // Node.js has no code for a weak key, and gives a server no text either.
  const guess =
    code === 'UNSPECIFIED' ? `${code}; check that it and its authorities have ${STRONG_KEY}` : code;
  return PROBLEMS[code] ?? `is refused: ${weakKeyProblem(detail) ?? detail ?? guess}`;
}

/** Converts the error of a socket: `TLS` or `FOREIGN` if its TLS handshake was refused, and otherwise `IO`. */
export function socketError(socket: Socket, error: Error, label?: string): HoldfastError {
  // If all addresses of a name fail, Node.js reports an `AggregateError` without a message.
  const text = messageOf(error) || ((error as AggregateError).errors ?? []).map(messageOf).join(', ');
  const of = (code: string, reason: string) =>
    new HoldfastError(code, label ? `${label}: ${reason}` : reason);
  if (!(socket instanceof TLSSocket) || socket.authorized) return of('IO', text);
  if (socket.authorizationError) return of('TLS', `its certificate ${verificationProblem(socket, text)}`);
  if (!pskSockets.has(socket))
    return NOT_A_RECORD.test(text) || NO_COMMON_VERSION.test(text)
      ? tagged('noTls', of('TLS', NO_TLS))
      : of('IO', text);
  if (WRONG_KEY.test(text)) return tagged('otherSecret', of('FOREIGN', SECRET_DIFFERS));
  if (NOT_A_RECORD.test(text)) return tagged('noSecret', of('FOREIGN', NO_SECRET));
  const needsCertificates = NO_COMMON_CIPHER.test(text) || NO_COMMON_VERSION.test(text);
  return needsCertificates ? of('TLS', NEEDS_CERTIFICATES) : of('IO', text);
}

/**
 * Returns the credentials for a second attempt after {@link connectToPeer} has failed with `error`, or undefined if there is
 * none. With `tls.optional`, a peer that has no certificate yet is dialed without one. If there is a secret, it still
 * encrypts the connection, so an attacker who fakes that error cannot force a plain one.
 */
export function fallbackAfter(
  error: HoldfastError,
  { secret, tls }: PeerCredentials,
): PeerCredentials | undefined {
  return tls?.optional && tagOf(error) === 'noTls' ? { secret } : undefined;
}

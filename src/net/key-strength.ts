/** Keys that OpenSSL considers too short. Its own errors name neither the file nor a remedy. */
import type { X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { messageOf } from '../base/kinds.ts';

/** The shortest RSA key at OpenSSL's default security level. */
const RSA_BITS_MIN = 2048;
/** The first is the error for a certificate of our own, and the second for one of the other side. */
const WEAK_KEY = /key.too.small|key too weak/i;
/** The kinds of key that a message recommends. */
export const STRONG_KEY = `an RSA key of at least ${RSA_BITS_MIN} bits, or a P-256 key`;

/** Whether the TLS library refuses the key. That depends on the runtime and on the configured security level. */
export function hasWeakKey(certificate: X509Certificate): boolean {
  try {
    if ((bitsOf(certificate) ?? 0) < RSA_BITS_MIN)
      createSecureContext({ cert: certificate.toString(), ca: [] });
    return false;
  } catch (error) {
    // Catch-all: only OpenSSL runs here. Its other objections are reported when the certificate is used.
    return WEAK_KEY.test(messageOf(error));
  }
}

/** Returns the error message for a certificate in the file at `path` for which {@link hasWeakKey} is true. */
export function weakKeyText(certificate: X509Certificate, path: string | undefined): string {
  const bits = bitsOf(certificate);
  const key = bits === undefined ? 'a key' : `a key of ${bits} bits`;
  const subject = certificate.subject?.replaceAll('\n', ', ') ?? 'without a subject';
  return `the certificate ${subject} in ${path} has ${key}, which is too weak for TLS; replace it with one that has ${STRONG_KEY}`;
}

/** Returns the reason and the remedy if a handshake has failed because the other side has a weak key. */
export function weakKeyProblem(error: unknown): string | undefined {
  if (!WEAK_KEY.test(messageOf(error))) return undefined;
  return `the server's certificate or its authority has a weak key; replace it with ${STRONG_KEY}`;
}

function bitsOf({ publicKey }: X509Certificate): number | undefined {
  return publicKey.asymmetricKeyDetails?.modulusLength;
}

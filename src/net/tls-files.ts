/** Reads and checks certificates and keys, and notices when their files change. */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { EventEmitter } from 'node:events';
import type { ConnectionOptions } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { isBug, logBug, rethrowBug } from '../base/bugs.ts';
import { HoldfastError, internalError } from '../base/errors.ts';
import { messageOf } from '../base/kinds.ts';
import { decodeTextFile } from '../base/text-input.ts';
import { clearTimeout, queueMicrotask, setTimeout } from '../base/timers.ts';
import { native } from '../native/addon.ts';
import { readConfigFile } from '../platform/files.ts';
import type { StoreEvents } from '../status/events.ts';
import type { CertificateStatus } from '../status/status.ts';
import { hasWeakKey, weakKeyText } from './key-strength.ts';
import { contextOf, peerNameProblem, type TlsMaterial, type TlsRules } from './tls.ts';

/** The files are compared by content, because `fs.watch` misses replaced symbolic links and network file systems. */
const POLL_MS = 2_000;
/** The place before a certificate, with each label that OpenSSL accepts. */
const BEGIN = /(?=-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----)/;
const USAGES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' };

/** An extended key usage of a certificate. */
export type Usage = keyof typeof USAGES;

/** A checked TLS option. */
export interface TlsSetup {
  /** The name of the option in errors and events. */
  readonly option: string;
  readonly certFile: string | undefined;
  readonly keyFile: string | undefined;
  readonly caFile: string | undefined;
  readonly usages: readonly Usage[];
  readonly rules: TlsRules;
}

/** The newest valid content of the files of a TLS option. */
export class TlsSource {
  /** Receives each new content, for the thread that has the sockets. */
  onChange: ((material: TlsMaterial) => void) | undefined;
  readonly #setup: TlsSetup;
  #material: TlsMaterial | undefined;
  #expiresAtMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(setup: TlsSetup) {
    this.#setup = setup;
  }

  /** The content for a new connection. Needs {@link load}. */
  get current(): TlsMaterial {
    if (this.#material === undefined) throw new TypeError(`${this.#setup.option} is not loaded`);
    return this.#material;
  }

  /** Options for `tls.connect` that always refer to the current content. */
  get connectionOptions(): ConnectionOptions {
    const { serverName } = this.#setup.rules;
    const context = () => contextOf(this.current);
    return {
      ...(serverName !== undefined && { servername: serverName }),
      rejectUnauthorized: true,
      get secureContext() {
        return context();
      },
    };
  }

  /** The certificate in use, or `undefined` for a client without a certificate. */
  get status(): CertificateStatus | undefined {
    const { option, certFile: path } = this.#setup;
    return path === undefined || this.#expiresAtMs === 0
      ? undefined
      : { option, path, expiresAtMs: this.#expiresAtMs };
  }

  /**
   * Reads the files. Returns the previous object if they have not changed.
   *
   * @throws HoldfastError `TLS` with the file and the reason. The previous content stays in use.
   */
  async load(): Promise<TlsMaterial> {
    const { option, certFile, keyFile, caFile, rules } = this.#setup;
    try {
      const cert = await read(certFile);
      const key = await read(keyFile);
      const ca = await read(caFile);
      const material = { cert, key, ca, ...rules };
      if (isDeepStrictEqual(material, this.#material) && native.wallMs() <= this.#expiresAtMs)
        return this.current;
      this.#expiresAtMs = check(material, this.#setup);
      this.#material = material;
      return material;
    } catch (error) {
      if (isBug(error)) throw internalError(error);
      throw new HoldfastError('TLS', `${option}: ${messageOf(error)}`);
    }
  }

  /** Loads changed files until {@link close}. A failure is reported once. */
  watch(events: EventEmitter<StoreEvents>): void {
    const { option } = this.#setup;
    let failure: string | undefined;
    const timer = setTimeout(async () => {
      const previous = this.#material;
      const result = await this.load().catch((error: HoldfastError) => {
        logBug(error);
        return error;
      });
      if (this.#timer !== timer) return;
      timer.refresh();
      if (result instanceof HoldfastError) {
        const { code, message } = result;
        if (message !== failure)
          queueMicrotask(() => events.emit('certificateFailed', { option, code, message }));
        failure = message;
      } else if (result !== previous || failure !== undefined) {
        failure = undefined;
        this.onChange?.(result);
        const { status } = this;
        if (status !== undefined) queueMicrotask(() => events.emit('certificate', status));
      }
    }, POLL_MS).unref();
    this.#timer = timer;
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}

async function read(path: string | undefined): Promise<string | undefined> {
  if (path === undefined) return undefined;
  const bytes = await readConfigFile(path).catch((error: NodeJS.ErrnoException) => {
    rethrowBug(error);
    throw error instanceof HoldfastError
      ? error
      : new HoldfastError('TLS', `${path} cannot be read (${error.code})`);
  });
  // PEM blocks are ASCII, and the comments between them can have any encoding.
  return decodeTextFile(
    bytes.filter((byte) => byte < 0x80),
    path,
  );
}

/** Throws if the other side of a connection would refuse the certificate. Returns its expiry in Unix milliseconds. */
function check(material: TlsMaterial, { certFile, keyFile, caFile, usages }: TlsSetup): number {
  const { cert, key = '', ca, peerName } = material;
  const authorities = ca === undefined ? [] : parseCertificates(ca, caFile);
  if (authorities.every(hasWeakKey)) refuseWeakKeys(authorities, caFile);
  if (cert === undefined) return Number.POSITIVE_INFINITY;
  const [own, ...intermediates] = parseCertificates(cert, certFile);
  refuseWeakKeys([own, ...intermediates], certFile);
  refuseWeakKeys(neededWeakAuthorities(own, authorities, intermediates), caFile);
  if (!own.checkPrivateKey(parseKey(key, keyFile)))
    throw new HoldfastError('TLS', `${keyFile} is not the key of ${certFile}`);
  const refusal = (reason: string) => new HoldfastError('TLS', `the certificate ${certFile} ${reason}`);
  const trustedUntilMs = trustedUntil(own, authorities, intermediates);
  if (peerName !== undefined) {
    const problem = peerNameProblem(own, peerName);
    if (problem !== undefined) throw refusal(problem);
    if (trustedUntilMs === Number.NEGATIVE_INFINITY)
      throw refusal(`does not lead to a root authority in ${caFile}; add its authority on all peers first`);
  }
  const missing = usages.find((usage) => own.keyUsage?.includes(USAGES[usage]) === false);
  if (missing !== undefined) throw refusal(`needs the extended key usage ${missing}`);
  if (native.wallMs() < Date.parse(own.validFrom))
    throw refusal(`is not valid before ${new Date(own.validFrom).toJSON()}; check the clock`);
  // Peers verify each other with the same `caFile`. Other clients and servers have authorities of their own, and may
  // not need an expired one: public authorities append cross-certificates that only old clients use.
  const expiresAtMs =
    peerName !== undefined || native.wallMs() <= trustedUntilMs ? trustedUntilMs : expiryOf(own);
  if (native.wallMs() > expiresAtMs) {
    const subject = expiresAtMs === expiryOf(own) ? '' : 'has an authority that ';
    throw refusal(`${subject}expired at ${new Date(expiresAtMs).toJSON()}; renew it`);
  }
  try {
    contextOf(material);
  } catch (error) {
    // Catch-all: OpenSSL has further rules, such as for the digest of a signature, and not all of its errors have a code.
    throw refusal(`is refused by OpenSSL (${messageOf(error)}); issue a new one`);
  }
  return expiresAtMs;
}

function refuseWeakKeys(certificates: readonly X509Certificate[], path: string | undefined): void {
  const weak = certificates.find(hasWeakKey);
  if (weak !== undefined) throw new HoldfastError('TLS', weakKeyText(weak, path));
}

/** Returns the weak authorities if `own` leads to a root only with them. An obsolete one in a bundle does no harm. */
function neededWeakAuthorities(
  own: X509Certificate,
  authorities: readonly X509Certificate[],
  intermediates: readonly X509Certificate[],
): X509Certificate[] {
  const isTrustedBy = (some: readonly X509Certificate[]) =>
    Number.isFinite(trustedUntil(own, some, intermediates));
  if (!isTrustedBy(authorities)) return [];
  const { weak = [], strong = [] } = Object.groupBy(authorities, (one) =>
    hasWeakKey(one) ? 'weak' : 'strong',
  );
  return isTrustedBy(strong) ? [] : weak;
}

const expiryOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

/**
 * Returns when the last path from `certificate` to a root among `authorities` expires, or -Infinity without a path. As
 * in OpenSSL, an issuer among the `authorities` takes precedence, so a path ends at the first trusted root.
 */
function trustedUntil(
  certificate: X509Certificate,
  authorities: readonly X509Certificate[],
  intermediates: readonly X509Certificate[],
): number {
  const isRoot = certificate.subject === certificate.issuer;
  if (isRoot && authorities.some(({ raw }) => raw.equals(certificate.raw))) return expiryOf(certificate);
  const isIssuer = (other: X509Certificate) =>
    certificate.checkIssued(other) && certificate.verify(other.publicKey);
  const issuers = (authorities.some(isIssuer) ? authorities : intermediates).filter(isIssuer);
  // Two authorities can have signed each other, so a path must not return to a certificate that it has passed.
  const without = (all: readonly X509Certificate[]) => all.filter((other) => other !== certificate);
  const ends = without(issuers).map((issuer) =>
    trustedUntil(issuer, without(authorities), without(intermediates)),
  );
  return Math.min(expiryOf(certificate), Math.max(...ends));
}

/** Node.js ignores the damaged end of a file with several certificates, so each is parsed here. */
function parseCertificates(pem: string, path: string | undefined): [X509Certificate, ...X509Certificate[]] {
  const parse = (block: string) => new X509Certificate(block);
  const [first = '', ...others] = pem.split(BEGIN).filter((block) => BEGIN.exec(block)?.index === 0);
  try {
    return [parse(first), ...others.map(parse)];
  } catch {
    // Catch-all: only OpenSSL's parser runs here.
    throw new HoldfastError('TLS', `${path} must contain complete certificates in PEM format`);
  }
}

function parseKey(pem: string, path: string | undefined) {
  try {
    return createPrivateKey(pem);
  } catch {
    // Catch-all: only OpenSSL's parser runs here.
    throw new HoldfastError(
      'TLS',
      `${path} must contain a complete private key in PEM format, without a passphrase`,
    );
  }
}

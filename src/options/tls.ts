/** The TLS options of peers, of the port for Redis clients, and of clients. */
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import type { TlsRules } from '../net/tls.js';
import { TlsSource, type Usage } from '../net/tls-files.js';

/** TLS on the port for Redis clients. The files are in PEM format. Changed files are loaded within 2 seconds. */
export interface RespTlsOptions {
  /** Path of the certificate, followed by those of intermediate authorities. */
  certFile: string;
  /** Path of its private key, without a passphrase. */
  keyFile: string;
  /** Path of the root authorities. Each client needs a certificate from them. Default: clients need none. */
  caFile?: string | undefined;
}

/** Mutual TLS on the port of the peers. The files are in PEM format. Changed files are loaded within 2 seconds. */
export interface PeerTlsOptions extends RespTlsOptions {
  /** Path of the root authorities of the peers' certificates. No other authority is trusted. */
  caFile: string;
  /**
   * The DNS name among the subject alternative names that marks a certificate as a peer's. Host names are not checked.
   * The same on every peer. Default: `'holdfast-peer'`.
   */
  peerName?: string | undefined;
  /**
   * Whether either a certificate or `secret` is sufficient, so that a running cluster can move to TLS. Connections to
   * processes without `tls` are not encrypted. Default: false.
   */
  optional?: boolean | undefined;
}

/** TLS for a connection to Redis, or to the port for Redis clients. The files are in PEM format. */
export interface ClientTlsOptions {
  /** Path of the root authorities of the server's certificate. Default: those that Node.js trusts. */
  caFile?: string | undefined;
  /** Path of a client certificate. Needs `keyFile`. Default: none. */
  certFile?: string | undefined;
  /** Path of its private key, without a passphrase. */
  keyFile?: string | undefined;
  /** The DNS name that the server's certificate must contain. Default: the host of the address. */
  serverName?: string | undefined;
}

type AnyTlsOptions = ClientTlsOptions & TlsRules;

const FILES = ['certFile', 'keyFile', 'caFile'] as const;
/** PEM, or PEM in Base64 as in a Secret of Kubernetes. */
const CONTENT = /-----BEGIN|^LS0tLS1CRUdJT|\n/;

/** Checks the option `tls` of a process that uses the port of the peers. Throws a `TypeError`. */
export function checkPeerTls(tls: AnyTlsOptions | undefined, listens: boolean): TlsSource | undefined {
  if (tls === undefined) return undefined;
  const files = checkFiles(tls, 'tls', FILES, ['peerName', 'optional']);
  const { peerName = 'holdfast-peer', optional = false } = tls;
  if (typeof optional !== 'boolean') throw new TypeError('tls.optional must be a boolean');
  const usages: Usage[] = listens ? ['serverAuth', 'clientAuth'] : ['clientAuth'];
  return new TlsSource({
    ...files,
    usages,
    rules: { peerName: dnsName(peerName, 'tls.peerName'), optional },
  });
}

/** Checks the option `resp.tls`. Throws a `TypeError`. */
export function checkRespTls(tls: RespTlsOptions | undefined): TlsSource | undefined {
  if (tls === undefined) return undefined;
  const files = checkFiles(tls, 'resp.tls', ['certFile', 'keyFile'], []);
  return new TlsSource({ ...files, usages: ['serverAuth'], rules: {} });
}

/** Checks the TLS option of a client. Throws a `TypeError`. */
export function checkClientTls(tls: ClientTlsOptions | undefined, option = 'tls'): TlsSource | undefined {
  if (tls === undefined) return undefined;
  const hasCertificate = (tls?.certFile ?? tls?.keyFile) !== undefined;
  const files = checkFiles(tls, option, hasCertificate ? ['certFile', 'keyFile'] : [], ['serverName']);
  const serverName = dnsName(tls.serverName, `${option}.serverName`);
  return new TlsSource({ ...files, usages: ['clientAuth'], rules: { serverName } });
}

/** No error contains a value, because a caller may have passed a key instead of its path. */
function checkFiles(tls: AnyTlsOptions, option: string, required: readonly string[], others: string[]) {
  if (typeof tls !== 'object' || tls === null) throw new TypeError(`${option} must be an object`);
  const known = [...FILES, ...others];
  const unknown = Object.keys(tls).find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new TypeError(`unknown option of ${option} ${JSON.stringify(unknown)}; known: ${known.join(', ')}`);
  const [certFile, keyFile, caFile] = FILES.map((name) => {
    const path = tls[name];
    if (path === undefined && !required.includes(name)) return undefined;
    if (typeof path === 'string' && path !== '' && !CONTENT.test(path)) return resolve(path);
    throw new TypeError(`${option}.${name} must be the path of a file`);
  });
  return { option, certFile, keyFile, caFile };
}

function dnsName(name: unknown, option: string): string | undefined {
  if (name === undefined || (typeof name === 'string' && /^\w[\w.-]*$/.test(name) && !isIP(name)))
    return name;
  throw new TypeError(`${option} must be a DNS name`);
}

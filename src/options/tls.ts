/** The TLS options of peers, of the port for Redis clients, and of clients. */
import { TlsSource, type Usage } from '../net/tls-files.js';
import { checkGroup } from './rows.js';
import { TLS_OPTIONS, TLS_WORDING } from './table.js';
import { pemFile } from './value-kinds.js';

/** TLS on the port for Redis clients. The files are in PEM format. Changed files are loaded within 2 seconds. */
export interface RespTlsOptions {
  /** Path of the certificate, followed by those of intermediate authorities. */
  certFile: string | URL;
  /** Path of its private key, without a passphrase. */
  keyFile: string | URL;
  /** Path of the root authorities. Each client needs a certificate from them. Default: clients need none. */
  caFile?: string | URL | undefined;
}

/** Mutual TLS on the port of the peers. The files are in PEM format. Changed files are loaded within 2 seconds. */
export interface PeerTlsOptions extends RespTlsOptions {
  /** Path of the root authorities of the peers' certificates. No other authority is trusted. */
  caFile: string | URL;
  /**
   * The DNS name among the subject alternative names that marks a certificate as a peer's. Host names are not checked.
   * The same on every peer. Default: `'holdfast-peer'`.
   */
  peerName?: string | undefined;
  /**
   * Whether either a certificate or `secret` is sufficient, so that a running cluster can move to TLS. Connections to
   * processes without `tls` are encrypted with `secret`. Default: false.
   */
  optional?: boolean | undefined;
}

/** TLS for a connection to Redis, or to the port for Redis clients. The files are in PEM format. */
export interface ClientTlsOptions {
  /** Path of the root authorities of the server's certificate. Default: those that Node.js trusts. */
  caFile?: string | URL | undefined;
  /** Path of a client certificate. Needs `keyFile`. Default: none. */
  certFile?: string | URL | undefined;
  /** Path of its private key, without a passphrase. */
  keyFile?: string | URL | undefined;
  /** The DNS name that the server's certificate must contain. Default: the host of the address. */
  serverName?: string | undefined;
}

/** Checks the option `tls` of a process that uses the port of the peers. Throws a `TypeError`. */
export function checkPeerTls(tls: object | undefined, listens: boolean): TlsSource | undefined {
  if (tls === undefined) return undefined;
  const { peerName, optional, ...files } = checkGroup(TLS_OPTIONS, tls, 'tls', 'data', TLS_WORDING);
  requireFiles(files, ['certFile', 'keyFile', 'caFile']);
  const usages: Usage[] = listens ? ['serverAuth', 'clientAuth'] : ['clientAuth'];
  return new TlsSource({ ...files, option: 'tls', usages, rules: { peerName, optional } });
}

/** Checks the option `tls` of a client. Throws a `TypeError`. */
export function checkClientTls(tls: ClientTlsOptions | undefined): TlsSource | undefined {
  if (tls === undefined) return undefined;
  const { serverName, ...files } = checkGroup(TLS_OPTIONS, tls, 'tls', 'connect', TLS_WORDING);
  if ((files.certFile ?? files.keyFile) !== undefined) requireFiles(files, ['certFile', 'keyFile']);
  return new TlsSource({ ...files, option: 'tls', usages: ['clientAuth'], rules: { serverName } });
}

/** The rows cannot require these files, because a client needs none of them and a peer needs all. */
function requireFiles<Files>(files: Files, names: readonly (keyof Files & string)[]): void {
  for (const name of names) pemFile.check(files[name], `tls.${name}`, 'data');
}

/** TLS options for peers, the RESP server and clients. */
import { TlsSource, type Usage } from '../net/tls-files.ts';
import { checkGroup } from './rows.ts';
import { TLS_OPTIONS, TLS_WORDING } from './table.ts';
import { pemFile } from './value-kinds.ts';

/** TLS for the RESP server. Files are PEM-encoded, and are reloaded within 2 seconds of a change. */
export interface RespTlsOptions {
  /** Path to the certificate chain: the certificate first, then any intermediate CAs. */
  certFile: string | URL;
  /** Path to the private key, which must not have a passphrase. */
  keyFile: string | URL;
  /** Path to the root CAs. If set, clients must present a certificate they issued. Default: no client certificates. */
  caFile?: string | URL | undefined;
}

/** Mutual TLS between peers. Files are PEM-encoded, and are reloaded within 2 seconds of a change. */
export interface PeerTlsOptions extends RespTlsOptions {
  /** Path to the root CAs for peer certificates. No other CA is trusted. */
  caFile: string | URL;
  /**
   * The DNS subject alternative name that identifies a peer certificate. Host names are not checked. Must match on
   * every peer. Default: `'holdfast-peer'`.
   */
  peerName?: string | undefined;
  /**
   * Whether either a certificate or `secret` is sufficient, so that a running cluster can move to TLS. Connections to
   * processes without `tls` are encrypted with `secret`. Default: false.
   */
  optional?: boolean | undefined;
}

/** TLS for a client connection to Redis or to a store's RESP server. Files are PEM-encoded. */
export interface ClientTlsOptions {
  /** Path to the root CAs that verify the server's certificate. Default: the CAs that Node.js trusts. */
  caFile?: string | URL | undefined;
  /** Path of a client certificate. Requires `keyFile`. Default: none. */
  certFile?: string | URL | undefined;
  /** Path to the private key, which must not have a passphrase. */
  keyFile?: string | URL | undefined;
  /** The DNS name that the server's certificate must contain. Default: the host of the address. */
  serverName?: string | undefined;
}

/** Checks the option `tls` of a process that uses the peer port. Throws a `TypeError`. */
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

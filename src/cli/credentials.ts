/** The flags for the secret and for TLS. */

import type { Command } from 'commander';
import type { HoldfastError } from '../errors.js';
import type { PeerCredentials } from '../net/tls.js';
import type { TlsSource } from '../net/tls-files.js';
import { FLAGS } from '../options/flags.js';
import { checkPeerTls, type PeerTlsOptions } from '../options/tls.js';
import { readSecret, type SecretSource } from './arguments.js';
import { asUsage, FileError, UsageError } from './failure.js';
import { withFlags } from './flags.js';

/** The flags of each command that uses the port of the peers. */
export interface CredentialFlags extends SecretSource {
  tlsCert?: string;
  tlsKey?: string;
  tlsCa?: string;
  tlsPeerName?: string;
}

/** The options of `open()` that a command also needs to connect to a peer. */
const CREDENTIAL_OPTIONS = ['secret', 'tls.certFile', 'tls.keyFile', 'tls.caFile', 'tls.peerName'];

/** Adds the {@link CredentialFlags}. */
export function withCredentials(command: Command): Command {
  return withFlags(
    command,
    FLAGS.filter(({ option }) => CREDENTIAL_OPTIONS.includes(option)),
  );
}

/** Returns the option `tls`. */
export function peerTlsOf(flags: CredentialFlags): PeerTlsOptions | undefined {
  const { tlsCert: certFile, tlsKey: keyFile, tlsCa: caFile, tlsPeerName: peerName } = flags;
  if (certFile && keyFile && caFile) return { certFile, keyFile, caFile, peerName };
  if ((certFile ?? keyFile ?? caFile ?? peerName) === undefined) return undefined;
  throw incompletePeerTls();
}

/** Returns the error for a command that has only some of the flags for TLS between peers. */
export function incompletePeerTls(): UsageError {
  return new UsageError('TLS for the port of the peers needs --tls-cert, --tls-key and --tls-ca');
}

/** Reads the files of a TLS option. Its errors have the exit code for wrong usage. */
export async function readTls(check: () => TlsSource | undefined): Promise<PeerCredentials['tls']> {
  return (await asUsage(check))?.load().catch(({ code, message }: HoldfastError) => {
    throw new FileError(code, message);
  });
}

/** Reads the secret and the certificates for a connection to a peer. */
export async function readCredentials(flags: CredentialFlags): Promise<PeerCredentials> {
  return { secret: await readSecret(flags), tls: await readTls(() => checkPeerTls(peerTlsOf(flags), false)) };
}

/** The flags for the secret and for TLS. */

import type { Command } from 'commander';
import { deriveKeys } from '../../net/secret-keys.ts';
import type { PeerCredentials } from '../../net/tls.ts';
import type { TlsSource } from '../../net/tls-files.ts';
import { readSecret } from '../../options/environment.ts';
import { OPTIONS, SECRET_VARIABLES } from '../../options/table.ts';
import { checkPeerTls, type PeerTlsOptions } from '../../options/tls.ts';
import { asFileUse, asUsage, UsageError } from './failure.ts';
import { flagsOf, withFlags } from './flags.ts';

/** The flags of each command that uses the peer port. */
export interface CredentialFlags {
  secretFile?: string | undefined;
  tlsCert?: string;
  tlsKey?: string;
  tlsCa?: string;
  tlsPeerName?: string;
}

/** Adds the {@link CredentialFlags}. A command connects to a peer with the same options as `open()`. */
export function withCredentials(command: Command): Command {
  return withFlags(command, flagsOf('secret', 'tls.certFile', 'tls.keyFile', 'tls.caFile', 'tls.peerName'));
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
  return new UsageError('TLS between peers needs --tls-cert, --tls-key and --tls-ca');
}

/** Reads the files of a TLS option. Its errors have the exit code for wrong usage. */
export async function readTls(check: () => TlsSource | undefined): Promise<PeerCredentials['tls']> {
  const source = await asUsage(check);
  return asFileUse(() => source?.load());
}

/** Reads the secret and the certificates for a connection to a peer. */
export async function readCredentials(flags: CredentialFlags): Promise<PeerCredentials> {
  const text = await asFileUse(() =>
    readSecret(flags.secretFile, process.env, SECRET_VARIABLES.peers, 'secret'),
  );
  const secrets =
    text === undefined ? undefined : await asUsage(() => OPTIONS.secret.kind.check(text, 'secret', 'data'));
  const secret = secrets && (await deriveKeys(secrets));
  return { secret, tls: await readTls(() => checkPeerTls(peerTlsOf(flags), false)) };
}

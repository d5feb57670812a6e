/** The flags for the secret and for TLS. */
import { type Command, Option } from 'commander';
import type { HoldfastError } from '../errors.js';
import type { PeerCredentials } from '../net/tls.js';
import type { TlsSource } from '../net/tls-files.js';
import { checkPeerTls, type PeerTlsOptions, type RespTlsOptions } from '../options/tls.js';
import { readSecret, type SecretSource, secretFileOption } from './arguments.js';
import { asUsage, FileError, UsageError } from './failure.js';

/** The flags of each command that uses the port of the peers. */
export interface CredentialFlags extends SecretSource {
  tlsCert?: string;
  tlsKey?: string;
  tlsCa?: string;
  tlsPeerName?: string;
}

/** Further flags of `holdfast serve`. */
export interface ListenerFlags extends CredentialFlags {
  tlsOptional?: boolean;
  insecure?: boolean;
  respTlsCert?: string;
  respTlsKey?: string;
  respTlsCa?: string;
  respPasswordFile?: string;
  aclFile?: string;
  protectedMode?: boolean;
}

/** Returns an option with an environment variable that is named after its flag. */
export function withVariable(flags: string, description: string): Option {
  const option = new Option(flags, description);
  return option.env(`HOLDFAST_${option.name().toUpperCase().replaceAll('-', '_')}`);
}

/** Adds the {@link CredentialFlags}. */
export function withCredentials(command: Command): Command {
  return command
    .addOption(secretFileOption())
    .addOption(withVariable('--tls-cert <file>', 'certificate (PEM) for the port of the peers'))
    .addOption(withVariable('--tls-key <file>', 'its private key'))
    .addOption(withVariable('--tls-ca <file>', "authorities of the peers' certificates"))
    .addOption(
      withVariable('--tls-peer-name <name>', 'DNS name in these certificates (default: holdfast-peer)'),
    );
}

/** Adds the {@link ListenerFlags}. The switches have no variables, because commander treats `false` as set. */
export function withListenerSecurity(command: Command): Command {
  return withCredentials(command)
    .option('--tls-optional', 'accept the secret or a certificate, while a cluster moves to TLS')
    .option('--insecure', 'listen beyond loopback without authentication')
    .addOption(
      withVariable(
        '--resp-password-file <file>',
        'password for Redis clients, instead of HOLDFAST_RESP_PASSWORD',
      ),
    )
    .addOption(withVariable('--acl-file <file>', 'users for Redis clients, in the format of Redis'))
    .option('--no-protected-mode', 'serve Redis clients beyond loopback without a password')
    .addOption(withVariable('--resp-tls-cert <file>', 'certificate (PEM) of the port for Redis clients'))
    .addOption(withVariable('--resp-tls-key <file>', 'its private key'))
    .addOption(withVariable('--resp-tls-ca <file>', 'require client certificates from these authorities'));
}

/** Returns the option `tls`. */
export function peerTlsOf(flags: ListenerFlags): PeerTlsOptions | undefined {
  const { tlsCert: certFile, tlsKey: keyFile, tlsCa: caFile, tlsPeerName: peerName, tlsOptional } = flags;
  if (certFile && keyFile && caFile) return { certFile, keyFile, caFile, peerName, optional: tlsOptional };
  if ((certFile ?? keyFile ?? caFile ?? peerName ?? tlsOptional) === undefined) return undefined;
  throw new UsageError('TLS for the port of the peers needs --tls-cert, --tls-key and --tls-ca');
}

/** Returns the option `resp.tls`. */
export function respTlsOf(flags: ListenerFlags): RespTlsOptions | undefined {
  const { respTlsCert: certFile, respTlsKey: keyFile, respTlsCa: caFile } = flags;
  if (certFile && keyFile) return { certFile, keyFile, caFile };
  if ((certFile ?? keyFile ?? caFile) === undefined) return undefined;
  throw new UsageError('TLS for Redis clients needs --resp-tls-cert and --resp-tls-key');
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

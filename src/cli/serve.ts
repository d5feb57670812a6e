import type { HoldfastError } from '../errors.js';
import type { MaxMemoryPolicy } from '../native/addon.js';
import type { CollectionLimits } from '../native/collection-limits.js';
import { formatAddress } from '../net/address.js';
import type { OpenOptions } from '../options/open.js';
import { readSecret } from './arguments.js';
import { type ListenerFlags, peerTlsOf, respTlsOf } from './credentials.js';
import { asUsage, UsageError } from './failure.js';
import { Interrupted, onInterrupt } from './interrupt.js';
import { Monitoring, type MonitoringOptions } from './monitoring.js';
import { warn } from './output.js';

const MS_PER_SECOND = 1_000;

/** Options of `holdfast serve`. */
export interface ServeOptions extends MonitoringOptions, ListenerFlags {
  name?: string;
  peers?: Record<string, string>;
  role?: OpenOptions['role'];
  snapshotLogBytes?: number;
  rollbackWindowMs?: number;
  replaceAfterMs?: number;
  openTimeoutMs?: number;
  closeTimeoutMs?: number;
  failFast?: boolean;
  dir?: string;
  listen?: string;
  shards: number;
  fsync?: 'always' | 'everysec';
  respPort?: number;
  respHost: string;
  respPath?: string;
  respAnnounceHost?: string;
  respAnnouncePort?: number;
  respMasterName?: string;
  respCluster?: boolean;
  respMaxClients?: number;
  respMaxInput?: number;
  maxMemory?: number;
  maxMemoryPolicy?: MaxMemoryPolicy;
  maxMemorySamples?: number;
  notifyKeyspaceEvents?: string;
  limits?: CollectionLimits;
  backupDir?: string;
  backupEvery?: number;
  backupKeep?: number;
}

/** A Redis client has ended the process. */
class Shutdown extends Error {}

/** Runs a peer until a signal or `SHUTDOWN` ends it. Resolves to the exit code. */
export async function serveCommand(options: ServeOptions): Promise<number> {
  const isPeer = options.peers !== undefined || options.listen !== undefined;
  if (options.peers !== undefined && options.name === undefined) throw new UsageError('--peers needs --name');
  if (!isPeer && respOf(options).resp === undefined) {
    throw new UsageError('no client could reach the store: add --resp-port, --resp-path or --peers');
  }
  const secret = await readSecret(options);
  if (isPeer && secret === undefined && peerTlsOf(options) === undefined)
    warn('no secret and no TLS: every process that reaches the port can act as a peer');
  const monitoring = new Monitoring(options);
  const ending = new AbortController();
  const listening = onInterrupt((signal, times) => {
    if (times > 1) process.exit(new Interrupted(signal).exitCode);
    ending.abort(new Interrupted(signal));
  });
  try {
    await serve(options, secret, ending, monitoring);
  } catch (error) {
    // Interrupted while waiting for the other peers.
    if (!(error instanceof Interrupted)) throw error;
  } finally {
    await monitoring.close();
    listening.stop();
  }
  return 0;
}

async function serve(
  options: ServeOptions,
  secret: string | undefined,
  ending: AbortController,
  monitoring: Monitoring,
): Promise<void> {
  const { name = 'main', peers, dir, listen, shards, role, snapshotLogBytes, fsync } = options;
  const { maxMemory, maxMemoryPolicy, maxMemorySamples, limits, openTimeoutMs } = options;
  const { log } = monitoring;
  const given = {
    ...(peers && { peers }),
    ...(dir && { dir }),
    ...(listen && { listen }),
    ...(fsync && { fsync }),
    ...(secret && { secret }),
    tls: peerTlsOf(options),
    insecure: options.insecure,
    ...(limits && { limits }),
    ...(snapshotLogBytes && { snapshotLogBytes }),
    ...(openTimeoutMs && { openTimeoutMs }),
    closeTimeoutMs: options.closeTimeoutMs,
    rollbackWindowMs: options.rollbackWindowMs,
    role,
    failFast: options.failFast,
    replaceAfterMs: options.replaceAfterMs,
    maxMemory,
    maxMemoryPolicy,
    maxMemorySamples,
    notifyKeyspaceEvents: options.notifyKeyspaceEvents,
    ...respOf(options, await readPassword(options)),
    ...backupOf(options),
  };
  const on = {
    fault: (error: HoldfastError) => ending.abort(error),
    shutdown: ({ client }: { client: string }) => ending.abort(new Shutdown(`SHUTDOWN from ${client}`)),
  };
  const http = await monitoring.listen();
  log('opening', { name, address: peers?.[name], dir, shards, http, pid: process.pid });
  const store = await asUsage(() => monitoring.open({ name, shards, signal: ending.signal, on, ...given }));
  const resp = store.respAddress;
  log('ready', { name, resp: resp && formatAddress(resp), respPath: options.respPath });
  const reason = await reasonOf(ending.signal);
  log('closing', { name, reason: reason instanceof Error ? reason.message : undefined });
  await store.close();
  log('closed', { name });
  if (!(reason instanceof Shutdown)) throw reason;
}

function readPassword({ respPasswordFile }: ServeOptions): Promise<string | undefined> {
  return readSecret({ secretFile: respPasswordFile }, 'resp', 'password');
}

function respOf(options: ServeOptions, password?: string): Pick<OpenOptions, 'resp'> {
  const { respPort, respHost, respPath } = options;
  if (respPort === undefined && respPath === undefined) return {};
  return {
    resp: {
      path: respPath,
      password,
      aclFile: options.aclFile,
      announceHost: options.respAnnounceHost,
      announcePort: options.respAnnouncePort,
      masterName: options.respMasterName,
      cluster: options.respCluster,
      maxClients: options.respMaxClients,
      maxInputBytes: options.respMaxInput,
      ...(options.protectedMode === false && { protectedMode: false }),
      tls: respTlsOf(options),
      ...(respPort !== undefined && { port: respPort, host: respHost }),
    },
  };
}

function backupOf({ backupDir, backupEvery, backupKeep }: ServeOptions): Pick<OpenOptions, 'backup'> {
  if (backupDir === undefined) {
    if (backupEvery === undefined && backupKeep === undefined) return {};
    throw new UsageError('--backup-every and --backup-keep need --backup-dir');
  }
  const everyMs = backupEvery === undefined ? {} : { everyMs: backupEvery * MS_PER_SECOND };
  return { backup: { dir: backupDir, ...everyMs, ...(backupKeep !== undefined && { keep: backupKeep }) } };
}

function reasonOf(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(signal.reason);
    else signal.addEventListener('abort', () => resolve(signal.reason), { once: true });
  });
}

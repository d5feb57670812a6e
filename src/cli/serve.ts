import type { HoldfastError } from '../errors.js';
import type { MaxMemoryPolicy } from '../native/addon.js';
import type { CollectionLimits } from '../native/collection-limits.js';
import { formatAddress } from '../net/address.js';
import type { OpenOptions } from '../options.js';
import { open } from '../store.js';
import { readSecret, type SecretSource } from './arguments.js';
import { asUsage, UsageError } from './failure.js';
import { Interrupted, onInterrupt } from './interrupt.js';
import { printLine, warn } from './output.js';

const MS_PER_SECOND = 1_000;

/** Options of `holdfast serve`. */
export interface ServeOptions extends SecretSource {
  name?: string;
  peers?: Record<string, string>;
  role?: OpenOptions['role'];
  snapshotLogBytes?: number;
  rollbackWindowMs?: number;
  replaceAfterMs?: number;
  dir?: string;
  listen?: string;
  shards: number;
  fsync?: 'always' | 'everysec';
  respPort?: number;
  respHost: string;
  respPath?: string;
  maxMemory?: number;
  maxMemoryPolicy?: MaxMemoryPolicy;
  maxMemorySamples?: number;
  notifyKeyspaceEvents?: string;
  limits?: CollectionLimits;
  backupDir?: string;
  backupEvery?: number;
  backupKeep?: number;
  json?: boolean;
}

/** A Redis client has ended the process. */
class Shutdown extends Error {}

type Fields = Record<string, string | number | boolean | undefined>;
type Log = (event: string, fields: Fields) => void;

function logger(json: boolean): Log {
  return (event, fields) => {
    const time = new Date().toISOString();
    if (json) {
      printLine(JSON.stringify({ time, event, ...fields }));
      return;
    }
    const words = Object.entries(fields).filter(([, value]) => value !== undefined);
    printLine([time, event, ...words.map(([name, value]) => `${name}=${value}`)].join(' '));
  };
}

/** Returns listeners that log every event. */
function eventLog(log: Log): NonNullable<OpenOptions['on']> {
  return {
    leader: ({ shard, leader, term }) => log('leader', { shard, leader: leader ?? 'none', term }),
    role: ({ shard, role, term }) => log('role', { shard, role, term }),
    waiting: ({ missing }) => log('waiting', { missing: missing.map(({ name }) => name).join() }),
    peer: ({ name, up }) => log('peer', { name, up }),
    refused: ({ name, code, message }) => log('refused', { name: name ?? 'unknown', code, message }),
    failover: ({ shard, leader, term, unavailableMs }) => {
      log('failover', { shard, leader, term, unavailableMs });
    },
    disk: ({ full }) => log('disk', { full }),
    repair: ({ path, code, message }) => log('repair', { path, code, message }),
    backup: ({ path, keys, bytes }) => log('backup', { path, keys, bytes }),
    backupFailed: ({ path, code, message }) => log('backupFailed', { path, code, message }),
    snapshotFailed: ({ shard, code, message }) => log('snapshotFailed', { shard, code, message }),
  };
}

/** Runs a peer until a signal or `SHUTDOWN` ends it. Resolves to the exit code. */
export async function serveCommand(options: ServeOptions): Promise<number> {
  const isPeer = options.peers !== undefined || options.listen !== undefined;
  if (options.peers !== undefined && options.name === undefined) throw new UsageError('--peers needs --name');
  if (!isPeer && respOf(options).resp === undefined) {
    throw new UsageError('no client could reach the store: add --resp-port, --resp-path or --peers');
  }
  const secret = await readSecret(options);
  if (isPeer && secret === undefined) warn('no secret is set: whoever reaches the port may be a peer');
  const ending = new AbortController();
  const listening = onInterrupt((signal, times) => {
    if (times > 1) process.exit(new Interrupted(signal).exitCode);
    ending.abort(new Interrupted(signal));
  });
  try {
    await serve(options, secret, ending);
  } catch (error) {
    // Interrupted while waiting for the other peers.
    if (!(error instanceof Interrupted)) throw error;
  } finally {
    listening.stop();
  }
  return 0;
}

async function serve(
  options: ServeOptions,
  secret: string | undefined,
  ending: AbortController,
): Promise<void> {
  const { name = 'main', peers, dir, listen, shards, role, snapshotLogBytes, fsync } = options;
  const { maxMemory, maxMemoryPolicy, maxMemorySamples, limits } = options;
  const log = logger(options.json ?? false);
  const given = {
    ...(peers && { peers }),
    ...(dir && { dir }),
    ...(listen && { listen }),
    ...(fsync && { fsync }),
    ...(secret && { secret }),
    ...(limits && { limits }),
    ...(snapshotLogBytes && { snapshotLogBytes }),
    rollbackWindowMs: options.rollbackWindowMs,
    role,
    replaceAfterMs: options.replaceAfterMs,
    maxMemory,
    maxMemoryPolicy,
    maxMemorySamples,
    notifyKeyspaceEvents: options.notifyKeyspaceEvents,
    ...respOf(options),
    ...backupOf(options),
  };
  const on = {
    ...eventLog(log),
    fault: (error: HoldfastError) => ending.abort(error),
    shutdown: ({ client }: { client: string }) => ending.abort(new Shutdown(`SHUTDOWN from ${client}`)),
  };
  log('opening', { name, address: peers?.[name], dir, shards });
  const store = await asUsage(() => open({ name, shards, signal: ending.signal, on, ...given }));
  const resp = store.respAddress;
  log('ready', { name, resp: resp && formatAddress(resp), respPath: options.respPath });
  const reason = await reasonOf(ending.signal);
  log('closing', { name, reason: reason instanceof Error ? reason.message : undefined });
  await store.close();
  log('closed', { name });
  if (!(reason instanceof Shutdown)) throw reason;
}

function respOf({ respPort, respHost, respPath }: ServeOptions): Pick<OpenOptions, 'resp'> {
  if (respPort === undefined && respPath === undefined) return {};
  return { resp: { path: respPath, ...(respPort !== undefined && { port: respPort, host: respHost }) } };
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

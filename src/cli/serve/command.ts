import type { HoldfastError } from '../../errors.js';
import { formatAddress } from '../../net/address.js';
import { optionsWithSecrets, withoutUnusedParts } from '../../options/environment.js';
import type { Flag } from '../../options/flags.js';
import type { OpenOptions } from '../../options/open.js';
import { expandStatefulSet } from '../../options/stateful-set.js';
import { DEFAULT_NAME, OPTIONS } from '../../options/table.js';
import { incompletePeerTls } from '../credentials.js';
import { asFileUse, asUsage, UsageError } from '../failure.js';
import { Interrupted, onInterrupt } from '../interrupt.js';
import { warn } from '../output.js';
import { Monitoring, type MonitoringOptions } from './monitoring.js';

/** A Redis client has ended the process. */
class Shutdown extends Error {}

/**
 * Runs a peer until a signal or `SHUTDOWN` ends it. `values` are the flags that set options of `open()`. Resolves to the
 * exit code.
 */
export async function serveCommand(
  values: ReadonlyMap<Flag, unknown>,
  monitoringOptions: MonitoringOptions,
): Promise<number> {
  const given = await asFileUse(() => optionsWithSecrets(values, process.env));
  // The log and the notifications contain the name, which can come from the host name.
  const options = await asUsage(() => expandStatefulSet(withoutUnusedParts(given)));
  checkFlags(options);
  const monitoring = new Monitoring(options.name ?? DEFAULT_NAME, monitoringOptions);
  const ending = new AbortController();
  const listening = onInterrupt((signal, times) => {
    if (times > 1) process.exit(new Interrupted(signal).exitCode);
    ending.abort(new Interrupted(signal));
  });
  try {
    await serve(options, ending, monitoring);
  } catch (error) {
    // Interrupted while waiting for the other peers.
    if (!(error instanceof Interrupted)) throw error;
  } finally {
    await monitoring.close();
    listening.stop();
  }
  return 0;
}

async function serve(options: OpenOptions, ending: AbortController, monitoring: Monitoring): Promise<void> {
  const { name = DEFAULT_NAME, peers, dir, shards = OPTIONS.shards.default } = options;
  const { log } = monitoring;
  const on = {
    fault: (error: HoldfastError) => ending.abort(error),
    shutdown: ({ client }: { client: string }) => ending.abort(new Shutdown(`SHUTDOWN from ${client}`)),
  };
  const http = await monitoring.listen();
  log('opening', { name, address: peers?.[name], dir, shards, http, pid: process.pid });
  const store = await asUsage(() => monitoring.open({ ...options, signal: ending.signal, on }));
  const resp = store.respAddress;
  log('ready', { name, resp: resp && formatAddress(resp), respPath: options.resp?.path });
  const reason = await reasonOf(ending.signal);
  log('closing', { name, reason: reason instanceof Error ? reason.message : undefined });
  await store.close();
  log('closed', { name });
  if (!(reason instanceof Shutdown)) throw reason;
}

/** Refuses flags that lack another one. `open()` would refuse most of them too, but with the names of its options. */
function checkFlags({ name, role, peers, listen, secret, tls, resp, backup }: OpenOptions): void {
  const isPeer = peers !== undefined || listen !== undefined;
  if (peers !== undefined && name === undefined && role !== 'replica')
    throw new UsageError('--peers needs --name');
  if (!isPeer && resp === undefined)
    throw new UsageError('no client could reach the store: add --resp-port, --resp-path or --peers');
  if (tls !== undefined && !(tls.certFile && tls.keyFile && tls.caFile)) throw incompletePeerTls();
  if (resp?.tls !== undefined && !(resp.tls.certFile && resp.tls.keyFile))
    throw new UsageError('TLS for Redis clients needs --resp-tls-cert and --resp-tls-key');
  if (backup !== undefined && backup.dir === undefined)
    throw new UsageError('--backup-every and --backup-keep need --backup-dir');
  if (isPeer && secret === undefined && tls === undefined)
    warn('no secret and no TLS: every process that reaches the port can act as a peer');
}

function reasonOf(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(signal.reason);
    else signal.addEventListener('abort', () => resolve(signal.reason), { once: true });
  });
}

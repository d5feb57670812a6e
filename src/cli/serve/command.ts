import { formatAddress } from '../../net/address.ts';
import { hasNames } from '../../options/discovery.ts';
import { checkSpelling, optionsWithSecrets, withoutUnusedParts } from '../../options/environment.ts';
import type { Flag } from '../../options/flags.ts';
import { losesDataAtExit } from '../../options/memory-only.ts';
import { checkOpenOptions, isOneMachine, type OpenOptions, withKeptName } from '../../options/open.ts';
import { expandStatefulSet } from '../../options/stateful-set.ts';
import { DEFAULT_NAME, OPTIONS } from '../../options/table.ts';
import type { Health } from '../../status/health.ts';
import { incompletePeerTls } from '../common/credentials.ts';
import { asFileUse, asUsage, UsageError } from '../common/failure.ts';
import { warn } from '../common/output.ts';
import { runStore } from './life-cycle.ts';
import { Monitoring, type MonitoringOptions } from './monitoring.ts';

/** Runs a peer until a signal or `SHUTDOWN` ends it. `values` are the flags that set options of `open()`. */
export async function serveCommand(
  values: ReadonlyMap<Flag, unknown>,
  monitoringOptions: MonitoringOptions,
): Promise<void> {
  await asUsage(() => checkSpelling(process.env));
  const given = await asFileUse(() => optionsWithSecrets(values, process.env));
  // The log and the notifications contain the name, which can come from the host name.
  const expanded = await asUsage(() => expandStatefulSet(withoutUnusedParts(given)));
  checkFlags(expanded);
  const options = await withMadeUpName(expanded);
  const { name = DEFAULT_NAME, shards = OPTIONS.shards.default } = options;
  // The flags are parsed, so they have none of the other forms that an application can pass.
  const { dir } = options as { dir?: string };
  const address = hasNames(options.peers) ? options.peers[name] : undefined;
  const monitoring = new Monitoring(name, monitoringOptions);
  const { log } = monitoring;
  await runStore({
    async open(ending) {
      const http = await monitoring.listen();
      const showsShards = monitoringOptions.json || !isOneMachine(options) || shards > 1;
      log('opening', {
        name,
        address,
        dir,
        shards: showsShards ? shards : undefined,
        http,
        pid: process.pid,
      });
      await monitoring.openConsole(dir);
      const on = { ...ending.on, directory: explainClosedPort(options, monitoring.health) };
      return monitoring.open({ ...options, ...ending, on });
    },
    ready: ({ respAddress: resp }) =>
      log('ready', { name, resp: resp && formatAddress(resp), respPath: options.resp?.path }),
    closing: (reason) => log('closing', { name, reason }),
    closed: () => log('closed', { name }),
    cleanUp: () => monitoring.close(),
  });
}

/** Returns a listener for the event `directory`. Without it, `ready` would be followed by refused connections. */
function explainClosedPort(
  { dir, resp }: OpenOptions,
  health: Health,
): (event: { hasLock: boolean }) => void {
  return ({ hasLock }) => {
    // A faulted store also gives up the lock.
    if (hasLock || resp === undefined || health.state === 'faulted') return;
    warn(`${dir} is locked by another process. Redis clients can connect here only after that process exits`);
  };
}

/** Gives a discovered process the name that `open()` would make up, because the log needs it earlier. */
async function withMadeUpName(options: OpenOptions): Promise<OpenOptions> {
  if (options.name !== undefined || options.peers === undefined || hasNames(options.peers)) return options;
  const { self } = await withKeptName(await asUsage(() => checkOpenOptions(options)));
  return { ...options, name: self.name };
}

/** Refuses flags that lack another one. `open()` would refuse most of them too, but with the names of its options. */
function checkFlags(options: OpenOptions): void {
  const { name, replica, peers, listen, secret, tls, resp, backup } = options;
  const isPeer = peers !== undefined || listen !== undefined;
  if (hasNames(peers) && name === undefined && !replica) throw new UsageError('--peers needs --name');
  if (!isPeer && resp === undefined)
    throw new UsageError('no client could reach the store: add --resp-port, --resp-path or --peers');
  if (tls !== undefined && !(tls.certFile && tls.keyFile && tls.caFile)) throw incompletePeerTls();
  if (resp?.tls !== undefined && !(resp.tls.certFile && resp.tls.keyFile))
    throw new UsageError('TLS for Redis clients needs --resp-tls-cert and --resp-tls-key');
  if (backup && backup.archive === undefined)
    throw new UsageError('the other --backup-* flags need --backup-archive');
  if (losesDataAtExit(options)) {
    throw new UsageError(
      'a restart would lose all data: add --dir, or for a cache --max-memory and --max-memory-policy allkeys-lru. For tests, use `holdfast exec`',
    );
  }
  if (isPeer && secret === undefined && tls === undefined)
    warn('no secret and no TLS: every process that reaches the peer port can act as a peer');
}

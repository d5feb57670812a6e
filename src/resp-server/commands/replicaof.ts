/** `REPLICAOF`, and the replies of `INFO` and `ROLE` while the store follows a Redis server. */
import { storedStatus, type UpstreamStatus } from '../../engine/upstream-status.ts';
import { native } from '../../native/addon.ts';
import { formatAddress, isAddress } from '../../net/address.ts';
import * as encode from '../../resp/codec/encode.ts';
import type { Client, ServerContext } from '../client.ts';
import { integerOf, nameOf } from '../command.ts';
import type { Field } from '../statistics.ts';

/** Runs `REPLICAOF host port [REPLACE]` and `REPLICAOF NO ONE [FORCE]`. */
export async function replicaOf(argv: readonly Buffer[], _: Client, server: ServerContext): Promise<string> {
  const isCutover = nameOf(argv[1]) === 'NO' && nameOf(argv[2]) === 'ONE';
  const hasOption = nameOf(argv[3]) === (isCutover ? 'FORCE' : 'REPLACE');
  if (argv.length !== (hasOption ? 4 : 3)) return encode.error('ERR syntax error');
  if (isCutover) return server.store.cutOver(hasOption).then(() => encode.OK);
  const host = String(argv[1]);
  const port = Number(integerOf(argv[2]));
  if (!(port >= 1 && port <= 0xffff)) return encode.error('ERR Invalid master port');
  if (!/^[\w.:-]+$/.test(host) || !isAddress(formatAddress({ host, port })))
    return encode.error('ERR Invalid master host');
  server.replicaOf.isRequested = true;
  await server.store.follow(server.replicaOf.urlOf(host, port), hasOption);
  return encode.OK;
}

/** Returns the status. Waits for the application's thread only if the store may follow a server. */
export async function upstreamOf({
  keyspaces,
  replicaOf,
  store,
}: ServerContext): Promise<UpstreamStatus | undefined> {
  if (!replicaOf.isRequested && storedStatus(keyspaces) === undefined) return undefined;
  const status = await store.upstreamStatus();
  if (status === undefined) replicaOf.isRequested = false;
  return status;
}

/** Returns false after an attempt that has failed without any effect. */
const isReplica = ({ state, isReadOnly }: UpstreamStatus): boolean => isReadOnly || state !== 'detached';

const ROLE_STATES = {
  connecting: 'connecting',
  receiving: 'sync',
  loading: 'sync',
  streaming: 'connected',
  detached: 'connect',
};

/** Returns the reply to `ROLE`, or `undefined` if the store follows no server. */
export function upstreamRole(status: UpstreamStatus | undefined): string | undefined {
  if (status === undefined || !isReplica(status)) return undefined;
  const { array, bulk, integer } = encode;
  const { host, port, state, offset } = status;
  return array([bulk('slave'), bulk(host), integer(port), bulk(ROLE_STATES[state]), integer(offset)]);
}

/** Returns the fields of `INFO replication`, in which the server replaces the leader as the master. */
export function withUpstream(fields: readonly Field[], status: UpstreamStatus | undefined): readonly Field[] {
  if (status === undefined) return fields;
  const { state, progress, error, appliedAtMs } = status;
  const replica = {
    role: 'slave',
    master_host: status.host,
    master_port: status.port,
    master_link_status: state === 'streaming' ? 'up' : 'down',
    master_last_io_seconds_ago:
      appliedAtMs === 0 ? -1 : Math.max(0, Math.floor((native.wallMs() - appliedAtMs) / 1000)),
    master_sync_in_progress: Number(ROLE_STATES[state] === 'sync'),
    ...(progress && {
      master_sync_total_bytes: progress.totalBytes ?? -1,
      master_sync_read_bytes: progress.bytes,
    }),
    slave_repl_offset: status.offset,
    slave_read_only: Number(status.isReadOnly),
  };
  return Object.entries({
    ...Object.fromEntries(fields),
    ...(isReplica(status) && replica),
    upstream_state: state,
    upstream_peer: status.peer,
    upstream_complete: Number(status.isComplete),
    upstream_lag_bytes: status.lagBytes ?? -1,
    upstream_error: error === undefined ? '' : `${error.code} ${error.message}`.replace(/[\r\n]/g, ' '),
  });
}

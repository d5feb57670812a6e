/** What `INFO` says about the server that a store follows. */

import { HoldfastError, protocolError } from '../../base/errors.ts';
import type { StreamPosition } from '../../engine/upstream-status.ts';
import type { RedisConnection } from '../../resp/client/redis-connection.ts';

/** The state of a server. The position is the end of its stream. */
export interface ServerInfo extends Omit<StreamPosition, 'database'> {
  /** Set if the server is a replica: the `host:port` of its primary. */
  readonly primary: string | undefined;
  /** Whether the server is a replica that has lost its primary, so that its offset says nothing about the lag. */
  readonly isCutOff: boolean;
  readonly isClusterNode: boolean;
  /** Whether the server waits for its replicas before it exits. */
  readonly isShuttingDown: boolean;
}

/** Asks the server for its state. */
export async function infoOf(source: RedisConnection): Promise<ServerInfo> {
  const text = String(await source.call('INFO'));
  const field = (name: string) => new RegExp(`^${name}:(.*)`, 'm').exec(text)?.[1];
  // A store that follows itself would apply each write again and again.
  if (field('repl_backlog_offset') !== undefined)
    throw new HoldfastError(
      'NOT_ALLOWED',
      'it is a holdfast store; add a member to its cluster, or restore an RDB file',
    );
  const replicationId = field('master_replid');
  const offset = Number(field('master_repl_offset'));
  if (replicationId === undefined || !Number.isSafeInteger(offset))
    throw protocolError('INFO contains no replication offset', source.label);
  return {
    replicationId,
    offset,
    primary: field('master_host')?.concat(`:${field('master_port')}`),
    isCutOff: field('master_link_status') === 'down',
    isClusterNode: field('cluster_enabled') === '1',
    isShuttingDown: field('shutdown_in_milliseconds') !== undefined,
  };
}

/** Throws `NOT_ALLOWED` if the server is a node of a Redis Cluster in which other nodes have keys, too. */
export async function checkHasAllKeys(source: RedisConnection, { isClusterNode }: ServerInfo): Promise<void> {
  if (!isClusterNode || /^cluster_size:1\b/m.test(String(await source.call('CLUSTER', 'INFO')))) return;
  const remedy = 'save all nodes with `holdfast rdb save dump.rdb --from URL`, and load that file';
  throw new HoldfastError('NOT_ALLOWED', `it has only a part of the keys of a Redis Cluster; ${remedy}`);
}

/** Throws `NOT_ALLOWED` for a replica, which cannot tell whether it has all writes of its primary. */
export function checkIsPrimary({ primary }: ServerInfo): void {
  if (primary === undefined) return;
  const remedy = 'follow that primary first, or use force to accept missing writes';
  throw new HoldfastError('NOT_ALLOWED', `it is a replica of ${primary}, and may be behind; ${remedy}`);
}

/** The Redis replicas of this peer in `INFO` and `ROLE`. Their offsets count bytes, not log entries. */
import { native } from '../../native/addon.ts';
import { splitAddress } from '../../net/address.ts';
import type { ServerContext } from '../client.ts';
import { activityId, type Field } from '../statistics.ts';

/** A line `slave0` of `INFO`. */
export interface ReplicaRow {
  readonly host: string;
  readonly port: number;
  readonly offset: number;
  readonly state?: string;
  readonly lagSeconds?: number;
}

/** Returns the replicas. A replica is online from its first acknowledgement on. */
export function redisReplicas(server: ServerContext): ReplicaRow[] {
  return native.backlogState(activityId(server)).replicas.map(({ address, offset, lagSeconds = 0 }) => ({
    ...splitAddress(address),
    state: offset === undefined ? 'send_bulk' : 'online',
    offset: offset ?? 0,
    lagSeconds,
  }));
}

/** Returns the fields for the follower `peers`, the Redis replicas and the backlog. */
export function replicaFields(server: ServerContext, peers: readonly ReplicaRow[]): Field[] {
  const rows = [...peers, ...redisReplicas(server)].map(
    ({ host, port, state = 'online', offset, lagSeconds = 0 }, i): Field => [
      `slave${i}`,
      `ip=${host},port=${port},state=${state},offset=${offset},lag=${lagSeconds}`,
    ],
  );
  const { id, start, end, capacity } = native.backlogState(activityId(server));
  return [
    ['connected_slaves', rows.length],
    ...rows,
    ['repl_backlog_active', Number(id !== '')],
    ['repl_backlog_size', capacity],
    ['repl_backlog_first_byte_offset', id === '' ? 0 : start + 1],
    ['repl_backlog_histlen', end - start],
    ['repl_backlog_offset', end],
  ];
}

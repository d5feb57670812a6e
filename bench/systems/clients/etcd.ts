/** The client for etcd: etcd3, over gRPC. Reads are linearizable, which is the default of etcd. */
import { Etcd3, type IOptions } from 'etcd3';
import type { Client, Entry, EtcdConnection } from './client.ts';

/** A member drops the writes that it has sent to a failed leader, and would report that only after several seconds. */
const FAULT_DEADLINE_MS = 1_000;
const RECONNECT_MS = 100;

type Policy = NonNullable<NonNullable<IOptions['faultHandling']>['global']>;

/**
 * By default, etcd3 rejects all calls for 5 s after three errors, which would dominate the failover pause.
 */
const callOnce = { execute: (call: () => unknown) => call() } as unknown as Policy;

/** Connects to one member. */
export function connectToMember({ url, needs }: EtcdConnection): Client {
  const etcd = new Etcd3({
    hosts: url,
    faultHandling: { host: () => callOnce, global: callOnce },
    grpcOptions: {
      'grpc.initial_reconnect_backoff_ms': RECONNECT_MS,
      'grpc.max_reconnect_backoff_ms': RECONNECT_MS,
    },
    ...(needs.faults && { defaultCallOptions: () => ({ deadline: Date.now() + FAULT_DEADLINE_MS }) }),
  });
  // Keys with the same time to live share a lease, because a lease for each key would double the writes.
  const leases = new Map<number, Promise<string>>();
  const leaseOf = (TTL: number): Promise<string> => {
    return leases.getOrInsertComputed(TTL, () => etcd.leaseClient.leaseGrant({ TTL }).then(({ ID }) => ID));
  };
  const put = ([key, value]: Entry) => ({ key: Buffer.from(key), value: Buffer.from(value) });
  const setMany = (entries: readonly Entry[]) =>
    etcd.kv.txn({ success: entries.map((entry) => ({ request_put: put(entry) })) });
  const read = async (key: string) => (await etcd.kv.range({ key: Buffer.from(key) })).kvs[0];
  return {
    get: async (key) => (await read(key))?.value.toString() ?? null,
    set: async (key, value, ttl) =>
      etcd.kv.put({ ...put([key, value]), ...(ttl !== undefined && { lease: await leaseOf(ttl) }) }),
    delete: (key) => etcd.kv.deleteRange({ key: Buffer.from(key) }),
    setMany,
    insertOrdered: setMany,
    async scan(from, limit) {
      // A `range_end` of a single zero byte means "all keys from here on".
      const { kvs } = await etcd.kv.range({ key: Buffer.from(from), range_end: Buffer.of(0), limit });
      return kvs.map(({ value }) => value.toString());
    },
    // A key's version counts how many times it has been written.
    count: (key) => etcd.kv.put(put([key, ''])),
    countOf: async (key) => Number((await read(key))?.version ?? 0),
    async leads() {
      const { leader, header } = await etcd.maintenance.status();
      return leader === header.member_id;
    },
    isSettled: () => read('settled').then(() => true),
    close: async () => etcd.close(),
  };
}

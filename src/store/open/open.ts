/** `open`: chooses the engine for the options, and starts the store. */

import type { EventEmitter } from 'node:events';
import { type Attempt, nextAttempt } from '../../cluster/members/repair.js';
import type { Engine } from '../../engine/engine.js';
import { memoryEngine } from '../../engine/memory-engine.js';
import { native } from '../../native/addon.js';
import { type CheckedOptions, checkOpenOptions, type OpenOptions, withKeptName } from '../../options/open.js';
import type { StoreEvents } from '../../status/events.js';
import { Health } from '../../status/health.js';
import { StoreEmitter } from '../monitoring/emitter.js';
import { Store } from '../store.js';
import { warnOfPrivateStore } from './private-store.js';
import { warnOfRelativePaths } from './relative-paths.js';

/** Loads the code for clusters only where it is needed. */
async function peerEngine(
  options: CheckedOptions,
  events: EventEmitter<StoreEvents>,
  attempt: Attempt,
): Promise<Engine> {
  if (options.copies !== undefined) {
    const { SpreadEngine } = await import('../../cluster/spread/app/spread-engine.js');
    return new SpreadEngine(options, events, attempt);
  }
  const { PeerEngine } = await import('../../cluster/app/peer-engine.js');
  return new PeerEngine(options, events, attempt);
}

/** Opens a store without a copy of the data, for the options `connect` and `redis`. */
async function openRemote(options: OpenOptions): Promise<Store> {
  const { checkConnectOptions, LightEngine } = await import('../../engine/light-client/engine.js');
  const checked = checkConnectOptions(options);
  checked.signal?.throwIfAborted();
  const events = new StoreEmitter(checked.name, checked);
  const engine =
    options.redis === undefined
      ? new LightEngine(checked, events)
      : new (await import('../../engine/redis/engine.js')).RedisEngine(checked);
  const store = new Store(checked.name, engine, events, checked.timeoutMs, checked.health);
  try {
    await store.watchCertificates(checked.tls);
    checked.signal?.throwIfAborted();
    await engine.start();
  } catch (error) {
    await store.close();
    throw error;
  }
  return store;
}

/**
 * Opens a store.
 *
 * Without `peers` and `dir`, it is the memory of this process. With `dir`, its data survives a restart. With
 * `peers`, this process is a peer of a cluster. The first start of a cluster needs all peers, later starts
 * need a majority. The promise resolves when this peer has the data and its vote, so a deployment may then stop the
 * next peer. If another process with its name still runs, it resolves with the data, and the vote follows when that
 * process closes.
 *
 * Any number of processes on one machine can open the same `dir`. Each has all data in its memory. The one with the lock of
 * the directory writes the files, and another one takes over when it ends. See the event `directory`.
 *
 * A store with `dir` or `peers` keeps its process alive until `close()`, as a client of Redis does.
 *
 * If the directory of a peer is damaged or lacks acknowledged data, the peer copies the data from the others. See
 * the event `repair`.
 *
 * With `connect`, this process is a light client: it uses the data of a peer through a connection. The promise resolves when
 * the connection is open. With `redis`, the same methods run on Redis, Valkey or a Redis Cluster.
 *
 * @throws TypeError or RangeError for an unknown option or an invalid value.
 * @throws HoldfastError `NO_QUORUM` after `openTimeoutMs`, or `TIMEOUT` if the cluster works but this peer is too slow; `IO` if the address or directory cannot be used;
 * `FOREIGN` if the directory belongs to another cluster; `CORRUPT` if a file in it is damaged and there are no
 * other peers; `TLS` if a certificate or key cannot be used.
 * @example
 * const store = await open({
 *   name: 'a',
 *   peers: { a: '10.0.0.1:7600', b: '10.0.0.2:7600', c: '10.0.0.3:7600' },
 *   secret: process.env.HOLDFAST_SECRET,
 *   dir: '/var/lib/shop',
 * });
 */
export async function open(options: OpenOptions = {}): Promise<Store> {
  return Health.whileOpening(options, async () => {
    if (options?.connect !== undefined || options?.redis !== undefined) return openRemote(options);
    const checked = checkOpenOptions(options);
    warnOfPrivateStore(options, checked);
    warnOfRelativePaths(options, checked);
    return openChecked(await withKeptName(checked), { timeoutMs: checked.openTimeoutMs });
  });
}

async function openChecked(checked: CheckedOptions, attempt: Attempt): Promise<Store> {
  const acl =
    checked.resp && (await (await import('../../resp-server/users/setup.js')).setupOf(checked.resp.access));
  checked.signal?.throwIfAborted();
  const events = new StoreEmitter(checked.self.name, checked);
  const engine = checked.replicated ? await peerEngine(checked, events, attempt) : memoryEngine(checked);
  const store = new Store(checked.self.name, engine, events, checked.timeoutMs, checked.health);
  const beganMs = native.boottimeMs();
  try {
    await store.watchCertificates(checked.tls, checked.resp?.tls);
    await engine.start();
    await store.listen(checked, acl);
  } catch (error) {
    await store.close();
    const hasLock = engine.cluster?.hasLock ?? true;
    const next = nextAttempt(checked, attempt, error, hasLock, native.boottimeMs() - beganMs);
    if (next === undefined) throw error;
    return openChecked(checked, next);
  }
  return store;
}

/** What the entry points for ioredis and node-redis have in common. */
// The store imports this module with its first client. Node remembers a failed import, so a lack of descriptors at
// that moment would refuse all later clients.
import '../../resp-server/endpoint/endpoint.js';
import type { Duplex } from 'node:stream';
import { codeOf, isMisuse } from '../../base/kinds.js';
import { MemorySocket } from '../../resp-server/endpoint/memory-socket.js';
import type { Store } from '../store.js';
import { relay } from './relay.js';

/** The delay before a reconnect grows by this time with each attempt, up to the maximum. */
export const RETRY_STEP_MS = 50;
const RETRY_MS_MAX = 2_000;

/** Returns the milliseconds until a client reconnects after `attempts` failures, and lets `close()` wait for that attempt. */
export function scheduleReconnect(store: Store, attempts: number): number {
  const delayMs = Math.min(attempts * RETRY_STEP_MS, RETRY_MS_MAX);
  store.inProcessClients().clients.expectReconnect(delayMs);
  return delayMs;
}

/**
 * Returns a function that opens a connection to `store`, whose commands `close()` will finish.
 *
 * With `followsRestarts`, the connection of a light client moves to the next peer when its peer closes. node-redis needs
 * that, because it rejects pending commands after a disconnect. ioredis resends them itself, and has to see the
 * reconnect: it assumes that a script stays loaded for the life of a connection.
 *
 * @throws TypeError if `store` is not a store. It can come from another copy of holdfast, with another class.
 */
export function connectorOf(store: Store, { followsRestarts = false } = {}): () => Promise<Duplex> {
  if (typeof store?.connectClient !== 'function') {
    throw new TypeError('store must be the result of `await open()`');
  }
  const { clients, timeoutMs } = store.inProcessClients();
  const dial = () => store.connectClient(followsRestarts);
  const inMemory = (stream: Duplex) =>
    stream instanceof MemorySocket ? stream : relay(stream, { dial, timeoutMs });
  return () => clients.addPending(dial().then(inMemory));
}

/** Throws if the function `name` has received an argument after the store, because it would silently ignore a database. */
export function refuseSurplus(surplus: unknown, name: string, example: string): void {
  if (surplus === undefined) return;
  throw new TypeError(`${name} takes only the store; add other options like this: ${example}`);
}

/** Whether no further attempt to connect to `store` can succeed, after one has failed with `error`. */
export function isFinalFailure(store: Store, error: unknown): boolean {
  const hasFinalCode = ['CLOSED', 'NOT_SUPPORTED'].includes(codeOf(error) ?? '');
  return store.isClosed || !store.health.isLive || isMisuse(error) || hasFinalCode;
}

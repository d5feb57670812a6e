/** Checks a status that has arrived over the network. */
import { HoldfastError } from '../errors.js';
import type { StoreStatus } from './status.js';

/** The type of each field. A list describes a list of such values. */
type Shape = 'string' | 'number' | readonly [Shape] | { readonly [field: string]: Shape };

/** The fields without which nothing can be shown. Other fields pass unchecked, so a new one needs no entry here. */
const REQUIRED: Shape = {
  name: 'string',
  address: 'string',
  peers: [{ name: 'string', address: 'string' }],
  shards: [{ shard: 'number', role: 'string', term: 'number', commit: 'number', applied: 'number' }],
  version: { current: 'number', blockedBy: [{ name: 'string' }] },
};

function fits(value: unknown, shape: Shape): boolean {
  if (typeof shape === 'string') return typeof value === shape;
  if (Array.isArray(shape)) return Array.isArray(value) && value.every((item) => fits(item, shape[0]));
  return Object.entries(shape).every(([field, inner]) => fits(Object(value)[field], inner));
}

/** Returns the reply of the peer at `address` as a status. Throws `IO` if it is none. */
export function readStatus(address: string, reply: unknown): StoreStatus {
  if (fits(reply, REQUIRED)) return reply as StoreStatus;
  throw new HoldfastError('IO', `the peer at ${address} has replied with something that is not a status`);
}

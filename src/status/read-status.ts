/** Checks a status that has arrived over the network. */
import { HoldfastError } from '../errors.js';
import type { StoreStatus } from './status.js';

/** The type of each field. A list describes a list of such values, and a name that ends with `?` a field that can be missing. */
type Shape = 'string' | 'number' | readonly [Shape] | { readonly [field: string]: Shape };

/** The fields on which the readers would fail if they had another type. Others pass unchecked, so a new one needs no entry. */
const CHECKED: Shape = {
  name: 'string',
  address: 'string',
  peers: [
    {
      name: 'string',
      address: 'string',
      'zone?': 'string',
      'resp?': { address: 'string' },
      'processes?': [{ pid: 'number' }],
    },
  ],
  shards: [
    {
      shard: 'number',
      role: 'string',
      term: 'number',
      commit: 'number',
      applied: 'number',
      silentMs: 'number',
      'leader?': 'string',
      'voters?': ['string'],
      'connectedVoters?': ['string'],
    },
  ],
  version: { current: 'number', blockedBy: [{ name: 'string' }] },
  'optionDifferences?': ['string'],
  'backup?': { to: 'string', intervalMs: 'number', 'error?': { message: 'string' } },
  'spread?': { copies: 'number', moves: [{ shard: 'number' }], 'storedTable?': { rows: [['string']] } },
};

function fits(value: unknown, shape: Shape): boolean {
  if (typeof shape === 'string') return typeof value === shape;
  if (Array.isArray(shape)) return Array.isArray(value) && value.every((item) => fits(item, shape[0]));
  return Object.entries(shape).every(([name, inner]) => {
    const field = Object(value)[name.replace('?', '')];
    return (field === undefined && name.endsWith('?')) || fits(field, inner);
  });
}

/** Returns the reply of the peer at `address` as a status. Throws `IO` if it is none. */
export function readStatus(address: string, reply: unknown): StoreStatus {
  if (fits(reply, CHECKED)) return reply as StoreStatus;
  throw new HoldfastError('IO', `the peer at ${address} has replied with something that is not a status`);
}

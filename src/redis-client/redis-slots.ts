/** The distribution of hash slots in a Redis Cluster. */

import { type RedisAddress, redisLabel } from './redis-address.js';
import { codeOf } from './redis-client.js';

/** A range of slots and its master. */
export interface SlotRange {
  readonly first: number;
  readonly last: number;
  /** `host:port`. */
  readonly master: string;
  /** Set if the master is a holdfast peer. Its backup contains all slots. */
  readonly hasAllSlots?: true;
}

/** Requests the slots of all masters. Returns an empty array if the server is not part of a cluster. */
export async function slotRanges(
  call: (...argv: string[]) => Promise<unknown>,
  asked: RedisAddress,
): Promise<SlotRange[]> {
  let reply: unknown;
  try {
    reply = await call('CLUSTER', 'SLOTS');
  } catch (error) {
    // The server has no cluster mode, or does not know the command.
    if (codeOf(error) === 'ERR') return [];
    throw error;
  }
  if (!Array.isArray(reply)) return [];
  return reply.flatMap((range: unknown) => {
    if (!Array.isArray(range)) return [];
    const [first, last, master] = range as [unknown, unknown, unknown];
    if (!Array.isArray(master)) return [];
    const [host, port, , metadata] = master as unknown[];
    const mode = modeOf(metadata);
    // Such a peer serves all keys like a single server.
    if (mode === 'forwarding') return [];
    const slots = { first: Number(first), last: Number(last), master: labelOf(host, port, asked) };
    return [mode === undefined ? slots : { ...slots, hasAllSlots: true as const }];
  });
}

/** Returns the mode of a holdfast peer, or `undefined` for another server. `metadata`: a map in RESP2 or RESP3. */
function modeOf(metadata: unknown): string | undefined {
  const words = (Array.isArray(metadata) ? metadata : Object.entries(metadata ?? {}).flat()).map(String);
  return words.find((_, at) => at % 2 === 1 && words[at - 1] === 'holdfast');
}

/** A server that does not know its own host name omits it. It is then the host of this connection. */
function labelOf(host: unknown, port: unknown, asked: RedisAddress): string {
  const name = host === null || host === undefined ? '' : String(host);
  const known = name !== '' && name !== '?';
  return redisLabel({ host: known ? name : asked.host, port: Number(port) });
}

/** Returns the master of a slot. */
export function masterOfSlots(ranges: readonly SlotRange[], slot: number): string | undefined {
  return ranges.find(({ first, last }) => first <= slot && slot <= last)?.master;
}

/** Returns each master once, ordered by its first slot. */
export function mastersOf(ranges: readonly SlotRange[]): string[] {
  const sorted = [...ranges].sort((one, other) => one.first - other.first);
  return [...new Set(sorted.map(({ master }) => master))];
}

/** The distribution of hash slots in a Redis Cluster. */

import { splitAddress } from '../../net/address.ts';
import { type RedisAddress, redisLabel } from './redis-address.ts';
import { codeOf } from './redis-client.ts';

/** A range of slots and its master. */
export interface SlotRange {
  readonly first: number;
  readonly last: number;
  /** `host:port`. */
  readonly master: string;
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
    // Such a peer serves all keys like a single server.
    if (modeOf(metadata) === 'forwarding') return [];
    return [{ first: Number(first), last: Number(last), master: labelOf(host, port, asked) }];
  });
}

/** Returns `host:port` of each master and replica in a reply to `CLUSTER SLOTS`. A node can appear several times. */
export function nodesOf(reply: unknown, asked: RedisAddress): string[] {
  const ranges = Array.isArray(reply) ? reply.filter(Array.isArray) : [];
  const nodes = ranges.flatMap((range) => range.filter(Array.isArray));
  return nodes.map(([host, port]) => labelOf(host, port, asked));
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

/** Returns each master once, ordered by its first slot. */
export function mastersOf(ranges: readonly SlotRange[]): string[] {
  const sorted = [...ranges].sort((one, other) => one.first - other.first);
  return [...new Set(sorted.map(({ master }) => master))];
}

/** The reply `MOVED` or `ASK`: another server has the slot of the request. */
export interface Redirection {
  readonly slot: number;
  /** `host:port`. */
  readonly server: string;
  /** True for `ASK`: `server` is still importing the slot, and accepts a request for it only directly after `ASKING`. */
  readonly isImporting: boolean;
}

const REDIRECTION = /^(MOVED|ASK) (\d+) (\S+)$/;

/** Whether an error reply is `MOVED` or `ASK`. */
export const isRedirection = (reply: string): boolean => REDIRECTION.test(reply);

/** What a client knows about the masters of a Redis Cluster. It is empty for a single server. */
export class SlotMap {
  #ranges: readonly SlotRange[] = [];
  /** The masters that `MOVED` has named since the last {@link replace}, by slot. */
  readonly #moved = new Map<number, string>();

  get isCluster(): boolean {
    return this.#ranges.length > 0;
  }

  /** Each master once, ordered by its first slot. */
  get masters(): string[] {
    return mastersOf(this.#ranges);
  }

  /** One slot of each master, in the order of {@link masters}. */
  get masterSlots(): number[] {
    return this.masters.map((label) => this.#ranges.find(({ master }) => master === label)?.first ?? 0);
  }

  /** Accepts the result of {@link slotRanges}. */
  replace(ranges: readonly SlotRange[]): void {
    this.#ranges = ranges;
    this.#moved.clear();
  }

  /** Returns the master of a slot, or `undefined` for a single server and for a slot without a master. */
  masterOf(slot: number): string | undefined {
    return (
      this.#moved.get(slot) ?? this.#ranges.find(({ first, last }) => first <= slot && slot <= last)?.master
    );
  }

  /**
   * Returns the redirection in an error reply of the server `from`, or `undefined` for another error. After `MOVED`, later
   * requests for the slot go to the new master. `ASK` applies to one request, because the other keys may not have moved yet.
   */
  follow(reply: string, from: string): Redirection | undefined {
    const [, kind, slot, to] = REDIRECTION.exec(reply) ?? [];
    if (to === undefined) return undefined;
    // Without a host, the server is another port of the one that has replied.
    const { host, port } = splitAddress(to);
    const server = redisLabel({ host: host || splitAddress(from).host, port });
    const redirection = { slot: Number(slot), server, isImporting: kind === 'ASK' };
    if (kind === 'MOVED' && this.isCluster) this.#moved.set(redirection.slot, server);
    return redirection;
  }
}

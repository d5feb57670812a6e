/** Runs the requests of the client API on Redis. */

import { randomInt } from 'node:crypto';
import type { Executor, Request, Watch } from '../../commands/executor.ts';
import * as shape from '../../commands/shapes.ts';
import type { ReplyValue } from '../../native/addon.ts';
import { errorOfLine } from '../../resp/codec/reply.ts';
import { atomic, keysOf, single } from './exchange.ts';
import type { RedisServers } from './servers.ts';
import type { RedisWaits } from './waits.ts';
import { RedisWatch } from './watch.ts';

/** A `SCAN` cursor in a cluster is the master's own cursor times this number, plus the index of the master. */
const MASTERS_MAX = 16_384n;

type Merge = (replies: ReplyValue[]) => ReplyValue;

const first: Merge = ([reply = null]) => reply;

/** The commands that run on every master of a cluster, and how their replies are merged. */
const MERGES: Readonly<Record<string, Merge>> = {
  dbsize: (replies) => shape.integers(replies).reduce((sum, size) => sum + size),
  flushall: first,
  flushdb: first,
  function: first,
  keys: (replies) => replies.flatMap(shape.items),
  randomkey: (replies) => {
    const keys = replies.filter((key) => key !== null);
    return keys[randomInt(keys.length || 1)] ?? null;
  },
  // For `SCRIPT EXISTS`, every master must have the script.
  script: ([reply = null, ...others]) =>
    Array.isArray(reply)
      ? reply.map((has, i) => (others.some((other) => shape.items(other)[i] === 0) ? 0 : has))
      : reply,
};

export class RedisExecutor implements Executor {
  readonly blockedClients: RedisWaits;
  readonly #servers: RedisServers;
  readonly #bytes: boolean;

  constructor(servers: RedisServers, waits: RedisWaits, bytes: boolean) {
    this.#servers = servers;
    this.blockedClients = waits;
    this.#bytes = bytes;
  }

  async execute(request: Request): Promise<ReplyValue> {
    const servers = this.#servers;
    const exchange = single(request, this.#bytes);
    if (!servers.isCluster) return servers.send(0, exchange);
    if (request.command.name === 'scan') return this.#scan(request);
    const merge = MERGES[request.command.name];
    if (merge === undefined) return servers.send(servers.slotOf(keysOf([request])), exchange);
    return merge(await Promise.all(servers.masterSlots.map((slot) => servers.send(slot, exchange))));
  }

  async transaction(requests: readonly Request[]): Promise<ReplyValue[]> {
    const servers = this.#servers;
    const slot = servers.isCluster ? servers.slotOf(keysOf(requests)) : 0;
    return [...shape.items(await servers.send(slot, atomic(requests, this.#bytes)))];
  }

  watch(): Watch {
    return new RedisWatch(this.#servers, this.#bytes);
  }

  /** Scans the masters one after the other. */
  async #scan({ argv, command }: Request): Promise<ReplyValue> {
    if (!/^\d{1,25}$/.test(String(argv[1]))) throw errorOfLine('ERR invalid cursor');
    const position = BigInt(String(argv[1]));
    const index = position % MASTERS_MAX;
    const slots = this.#servers.masterSlots;
    const slot = slots[Number(index)];
    if (slot === undefined) return ['0', []];
    const exchange = single({ argv: argv.with(1, position / MASTERS_MAX), command }, this.#bytes);
    const { cursor, page } = shape.scanned(await this.#servers.send(slot, exchange), (keys) => keys);
    const next = cursor === '0' ? (index + 1n) % BigInt(slots.length) : BigInt(cursor) * MASTERS_MAX + index;
    return [String(next), page];
  }
}

/**
 * Finds the server of a request, and repeats requests that are known to have had no effect. The cluster client of
 * ioredis does not fit: it repeats writes after a lost connection, and has no exclusive connections.
 */

import { backOff } from '../../base/backoff.ts';
import { isBug, logBug } from '../../base/bugs.ts';
import { copyError, HoldfastError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { performance } from '../../base/timers.ts';
import { Waiters, within } from '../../base/wait.ts';
import { type Argument, native, type ReplyValue } from '../../native/addon.ts';
import { type RedisAddress, redisLabel, serverAt } from '../../resp/client/redis-address.ts';
import { isRedirection, SlotMap, slotRanges } from '../../resp/client/redis-slots.ts';
import { isTemporaryForCall } from '../../resp/client/temporary-errors.ts';
import type { Exchange, RedisLink } from './link.ts';
import { RedisServer } from './server.ts';

/** Whether a request has had no effect, and can succeed later or on another server. */
export function isRepeatable(error: unknown): error is HoldfastError {
  if (!(error instanceof HoldfastError) || error.mayTakeEffect) return false;
  return error.code === 'IO' || isTemporaryForCall(error.message) || isRedirection(error.message);
}

export function isTimeout(error: unknown): error is HoldfastError {
  return error instanceof HoldfastError && error.code === 'TIMEOUT';
}

/** The server for an attempt. */
export interface Destination {
  readonly server: RedisServer;
  /** Sends commands on a connection to the server, after `ASKING` if it is importing the slot. */
  send(link: RedisLink, exchange: Exchange): Promise<ReplyValue>;
}

/** A single server, or the masters of a Redis Cluster. */
export class RedisServers {
  readonly #seeds: readonly [RedisAddress, ...RedisAddress[]];
  readonly #timeoutMs: number;
  readonly #byLabel = new Map<string, RedisServer>();
  readonly #closed = new AbortController();
  readonly #slots = new SlotMap();
  #discovery: Promise<void> | undefined;
  #refusal: HoldfastError | undefined;
  #pendingCalls = 0;
  readonly #idle = new Waiters();

  constructor(seeds: readonly [RedisAddress, ...RedisAddress[]], timeoutMs: number) {
    this.#seeds = seeds;
    this.#timeoutMs = timeoutMs;
  }

  get isCluster(): boolean {
    return this.#slots.isCluster;
  }

  /** Number of open connections. */
  get connections(): number {
    return [...this.#byLabel.values()].reduce((sum, { connections }) => sum + connections, 0);
  }

  /** One slot of each master. */
  get masterSlots(): number[] {
    return this.#slots.masterSlots;
  }

  /** Returns the slot of the keys, or 0 without keys or without a cluster. Throws `CROSSSLOT` for several. */
  slotOf(keys: readonly Argument[]): number {
    if (!this.isCluster) return 0;
    const [slot = 0, ...others] = new Set(
      keys.map((key) => native.slotOf(typeof key === 'object' ? key : String(key))),
    );
    if (others.length === 0) return slot;
    const text = "CROSSSLOT Keys in request don't hash to the same slot";
    throw new HoldfastError('CROSSSLOT', `${text}: in a Redis Cluster they need a common {hash tag}`);
  }

  /** Asks all known servers for the masters of the slots, and accepts the first reply. */
  discover(): Promise<void> {
    this.#discovery ??= this.#askForSlots().finally(() => {
      this.#discovery = undefined;
    });
    return this.#discovery;
  }

  /** Sends commands on the shared connection to the master of a slot. */
  send(slot: number, exchange: Exchange): Promise<ReplyValue> {
    return this.run(slot, async ({ server, send }) => {
      const link = await server.shared();
      return send(link, exchange).catch((error) => {
        // After a failover, the host name can lead to the new master.
        if (error.code === 'READONLY') link.close();
        throw error;
      });
    });
  }

  /**
   * Calls `attempt` with the master of a slot, and again while its error allows it. With `whileClosing`, the first attempt
   * is also made after {@link close} was called.
   */
  async run<T>(
    slot: number,
    attempt: (destination: Destination) => Promise<T>,
    { whileClosing = false } = {},
  ): Promise<T> {
    if (this.#pendingCalls >= limits.pendingCallsMax) {
      throw new HoldfastError(
        'BUSY',
        `${limits.pendingCallsMax} calls are already pending; this one was not sent`,
      );
    }
    if (!whileClosing) this.#checkOpen();
    this.#pendingCalls++;
    try {
      return await this.#repeat(slot, attempt);
    } finally {
      if (--this.#pendingCalls === 0) this.#idle.wake();
    }
  }

  /** Rejects further calls, and waits for the pending ones and for `others`. Then it closes all connections. */
  async close(error: HoldfastError, others: Promise<unknown>): Promise<void> {
    this.#refusal = error;
    await within(
      this.#idle.until(() => this.#pendingCalls === 0),
      limits.closeDrainMs,
    );
    // The Redis clients of the application use borrowed connections until they are drained.
    await others;
    this.#closed.abort();
    await Promise.all([...this.#byLabel.values()].map((server) => server.close()));
  }

  /** Throws `CLOSED` after {@link close}. */
  #checkOpen(): void {
    if (this.#refusal !== undefined) throw copyError(this.#refusal);
  }

  async #repeat<T>(slot: number, attempt: (destination: Destination) => Promise<T>): Promise<T> {
    let deadlineMs: number | undefined;
    let redirected: ReturnType<SlotMap['follow']>;
    for (let failures = 0; ; failures++) {
      if (failures > 0) this.#checkOpen();
      const destination = this.#destination(
        redirected?.server ?? this.#slots.masterOf(slot),
        redirected?.isImporting,
      );
      try {
        return await attempt(destination);
      } catch (error) {
        if (this.isCluster && (isRepeatable(error) || isTimeout(error))) this.discover().catch(logBug);
        // From the first failure on, because a blocked call may have waited for any time.
        deadlineMs ??= performance.now() + this.#timeoutMs;
        if (!isRepeatable(error) || performance.now() >= deadlineMs) throw error;
        redirected = this.#slots.follow(error.message, redisLabel(destination.server.address));
        if (redirected === undefined || failures > 1) await backOff(failures + 1);
      }
    }
  }

  #destination(label = redisLabel(this.#seeds[0]), isImporting = false): Destination {
    return {
      server: this.#server(label),
      send: (link, exchange) =>
        link.send(isImporting ? { ...exchange, commands: [['ASKING'], ...exchange.commands] } : exchange),
    };
  }

  /** The caller must ask the server for a connection before it awaits anything, because unused servers are dropped. */
  #server(label: string): RedisServer {
    let server = this.#byLabel.get(label);
    if (server === undefined) {
      // The nodes of a cluster can get new addresses at each deployment.
      for (const [other, { isUnused }] of this.#byLabel) if (isUnused) this.#byLabel.delete(other);
      const connecting = { timeoutMs: this.#timeoutMs, signal: this.#closed.signal };
      server = new RedisServer(serverAt(this.#seeds[0], label), connecting);
      this.#byLabel.set(label, server);
    }
    return server;
  }

  async #askForSlots(): Promise<void> {
    this.#checkOpen();
    const labels = new Set([...this.#seeds.map(redisLabel), ...this.#slots.masters]);
    const replies = [...labels].map(async (label) => {
      const server = this.#server(label);
      const link = await server.shared();
      const ranges = await slotRanges((...argv) => link.ask(...argv), server.address);
      if (ranges.length > 0 || labels.size === 1) return ranges;
      throw new HoldfastError(
        'NOT_ALLOWED',
        `${label} is not part of a Redis Cluster, so it must be the only address`,
      );
    });
    const ranges = await Promise.any(replies).catch((all: AggregateError) =>
      Promise.reject(all.errors.find(isBug) ?? all.errors[0]),
    );
    this.#slots.replace(ranges);
  }
}

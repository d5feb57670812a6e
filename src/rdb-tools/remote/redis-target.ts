/**
 * Restores keys to a Redis server, or to the masters of a Redis Cluster. Requests for the same server are
 * sent together. Redirections update the known slots.
 */
import { HoldfastError } from '../../errors.js';
import { argvOfKey, combined, isConflict, RestoreOutcome } from '../../net/codec/restore-codec.js';
import { type RedisAddress, redisLabel, serverAt } from '../../redis-client/redis-address.js';
import {
  type ConnectLimits,
  codeOf,
  connectRedis,
  failureOf,
  type RedisConnection,
  type Replied,
} from '../../redis-client/redis-client.js';
import { RedisConnections } from '../../redis-client/redis-connections.js';
import { SlotMap, slotRanges } from '../../redis-client/redis-slots.js';
import { isTemporaryForRestore } from '../../redis-client/temporary-errors.js';
import { commonFormat, formatOf } from './redis-version.js';
import type { SlottedKey, Target, Verdict } from './target.js';

/** Maximum size of a value in Redis (`proto-max-bulk-len`). */
const KEY_BYTES_MAX = 512 * 1024 * 1024;

/** Errors of a connection that every retry would return, too. */
const FINAL: ReadonlySet<string> = new Set(['NOAUTH', 'NOPERM', 'WRONGPASS']);

/** The connections for a group of keys, and whether existing keys are replaced. */
interface RestoreRoute {
  readonly connections: RedisConnections;
  readonly replace: boolean;
}

/** Redis as the target of a restore. */
export class RedisTarget implements Target {
  readonly databases = 1;
  /** The oldest version among the servers. Set by `open`. */
  version: number | undefined;
  readonly hasModules = true;
  readonly keyBytesMax = KEY_BYTES_MAX;
  readonly #seed: RedisAddress;
  readonly #limits: ConnectLimits;
  readonly #connections: RedisConnections;
  /** Connections that belong to a single call of `restore`. */
  readonly #own = new Set<RedisConnections>();
  readonly #slots = new SlotMap();
  #stale = false;

  constructor(seed: RedisAddress, limits: ConnectLimits) {
    this.#seed = seed;
    this.#limits = limits;
    this.#connections = new RedisConnections(seed, limits);
  }

  /**
   * @throws HoldfastError `NEEDS_PACKAGE`; `IO`; `ERR` for a server that is too old; the code of a server
   * error.
   */
  async open(): Promise<void> {
    const seed = this.#seed;
    const first = await connectRedis(seed, this.#limits);
    try {
      const slots = await slotRanges((...argv) => first.call(...argv), seed);
      if (slots.length > 0 && (seed.db ?? 0) !== 0)
        throw new HoldfastError('ERR', `${redisLabel(seed)}: a Redis Cluster has database 0 only`);
      let version = formatOf(String(await first.call('INFO', 'server')));
      for (const address of new Set(slots.map((range) => range.master))) {
        const one = await connectRedis(serverAt(seed, address), this.#limits);
        version = commonFormat(version, formatOf(String(await one.call('INFO', 'server'))));
        one.close();
      }
      this.#slots.replace(slots);
      this.version = version;
    } catch (error) {
      throw error instanceof HoldfastError ? error : failureOf(error, seed);
    } finally {
      first.close();
    }
  }

  async restore(
    keys: readonly SlottedKey[],
    replace: boolean,
    isAlone: boolean,
  ): Promise<readonly Verdict[]> {
    if (this.#stale) await this.#relearn();
    if (!isAlone) return this.#restoreBy({ connections: this.#connections, replace }, keys);
    const own = new RedisConnections(this.#seed, this.#limits);
    this.#own.add(own);
    try {
      return await this.#restoreBy({ connections: own, replace }, keys);
    } finally {
      this.#own.delete(own);
      await own.close();
    }
  }

  async #restoreBy(route: RestoreRoute, keys: readonly SlottedKey[]): Promise<readonly Verdict[]> {
    if (keys[0]?.isLibrary && this.#slots.isCluster) {
      const each = this.#slots.masters.map((master) => this.#restoreAt(master, keys, route, false));
      return [combined((await Promise.all(each)).flat())];
    }
    const byServer = new Map<string, number[]>();
    keys.forEach(({ slot }, i) => {
      const server = this.#serverOf(slot);
      const places = byServer.get(server) ?? [];
      places.push(i);
      byServer.set(server, places);
    });
    const verdicts: Verdict[] = keys.map(() => ({ outcome: RestoreOutcome.notRestored }));
    await Promise.all(
      Array.from(byServer, async ([server, places]) => {
        const asked = places.flatMap((i) => keys[i] ?? []);
        const found = await this.#restoreAt(server, asked, route, false);
        places.forEach((place, i) => {
          verdicts[place] = found[i] ?? { outcome: RestoreOutcome.unknown };
        });
      }),
    );
    return verdicts;
  }

  async close(): Promise<void> {
    await Promise.all([this.#connections, ...this.#own].map((connections) => connections.close()));
  }

  #serverOf(slot: number): string {
    return this.#slots.masterOf(slot) ?? redisLabel(this.#seed);
  }

  /** `asking`: the server is importing the slot, and accepts requests for it only after `ASKING`. */
  async #restoreAt(
    server: string,
    keys: readonly SlottedKey[],
    route: RestoreRoute,
    asking: boolean,
  ): Promise<Verdict[]> {
    let connection: RedisConnection;
    try {
      connection = await route.connections.to(server);
    } catch (error) {
      this.#stale = this.#slots.isCluster;
      const { code, message } =
        error instanceof HoldfastError ? error : failureOf(error, serverAt(this.#seed, server));
      if (FINAL.has(code)) throw error;
      return keys.map(() => ({ outcome: RestoreOutcome.notRestored, code, message }));
    }
    const requests = keys.flatMap((key) => {
      const argv = argvOfKey(key, route.replace);
      return asking ? [['ASKING'], argv] : [argv];
    });
    const replies = await connection.pipeline(requests);
    const own = asking ? replies.filter((_, i) => i % 2 === 1) : replies;
    const verdicts: Verdict[] = [];
    for (const [i, key] of keys.entries()) {
      verdicts.push(await this.#verdict(key, own[i] ?? [new Error('no reply')], server, route));
    }
    return verdicts;
  }

  async #verdict(key: SlottedKey, [error]: Replied, server: string, route: RestoreRoute): Promise<Verdict> {
    if (error === null) return { outcome: RestoreOutcome.restored };
    const { message } = error;
    const code = codeOf(error);
    if (code === undefined) {
      this.#stale = this.#slots.isCluster;
      return { outcome: RestoreOutcome.unknown, isCut: true, code: 'IO', message: `${server}: ${message}` };
    }
    if (isConflict(message)) return { outcome: RestoreOutcome.exists };
    const to = this.#slots.follow(message, server);
    if (to?.isImporting) {
      const [verdict] = await this.#restoreAt(to.server, [key], route, true);
      return verdict ?? { outcome: RestoreOutcome.notRestored };
    }
    if (code === 'CLUSTERDOWN' || code === 'READONLY') this.#stale = this.#slots.isCluster;
    return {
      outcome: isTemporaryForRestore(code) ? RestoreOutcome.notRestored : RestoreOutcome.refused,
      code,
      message,
    };
  }

  /** Requests the current slots from any server that replies. */
  async #relearn(): Promise<void> {
    this.#stale = false;
    const servers = new Set([...this.#slots.masters, redisLabel(this.#seed)]);
    for (const server of servers) {
      try {
        const connection = await this.#connections.to(server);
        const slots = await slotRanges((...argv) => connection.call(...argv), serverAt(this.#seed, server));
        if (slots.length === 0) continue;
        this.#slots.replace(slots);
        return;
      } catch {
        // Try the next server.
      }
    }
    this.#stale = true;
  }
}

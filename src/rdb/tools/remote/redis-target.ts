/**
 * Restores keys to a holdfast cluster, a Redis server, or the masters of a Redis Cluster. Requests for the same server are
 * sent together. Redirections update the known slots.
 */
import { rethrowBug } from '../../../base/bugs.ts';
import { HoldfastError } from '../../../base/errors.ts';
import { limits } from '../../../base/limits.ts';
import type { ReplyValue } from '../../../native/addon.ts';
import { type RedisAddress, redisLabel, serverAt } from '../../../resp/client/redis-address.ts';
import type { ConnectLimits } from '../../../resp/client/redis-client.ts';
import { RedisConnection } from '../../../resp/client/redis-connection.ts';
import { RedisConnections } from '../../../resp/client/redis-connections.ts';
import { SlotMap, slotRanges } from '../../../resp/client/redis-slots.ts';
import { isTemporaryForRestore } from '../../../resp/client/temporary-errors.ts';
import { thrownBy } from '../../../resp/codec/encode.ts';
import { type Addresses, awaitContact, type Contact } from './first-contact.ts';
import { HoldfastPeers } from './holdfast-peers.ts';
import { commonFormat, formatOf } from './redis-version.ts';
import { argvOfKey, isConflict, type RestoreKey, type Verdict, worstOf } from './restore-key.ts';

/** Errors of a server that has lost its role, is closing, or cannot reach the others. Another one may accept the keys. */
const CUT_OFF: ReadonlySet<string> = new Set(['CLUSTERDOWN', 'READONLY', 'NO_QUORUM', 'CLOSED', 'FAULTED']);
/** Errors of a connection that every retry would return, too. */
const FINAL: ReadonlySet<string> = new Set(['NOAUTH', 'NOPERM', 'WRONGPASS']);

/** The connections for a group of keys, and whether existing keys are replaced. */
interface RestoreRoute {
  readonly connections: RedisConnections;
  readonly replace: boolean;
}

/** The servers that receive the keys of a restore. The properties are valid after {@link open}. */
export class RedisTarget {
  /** Number of databases that one restore can fill. */
  databases = 1;
  /** The newest RDB version that all servers can read, or `undefined` for holdfast, which reads every file. */
  version: number | undefined;
  /** Whether the target is Redis or Valkey, and not holdfast. */
  isRedis = true;
  readonly #addresses: Addresses;
  /** The address that has replied first. All servers receive its credentials. */
  #seed: RedisAddress;
  readonly #limits: ConnectLimits;
  readonly #connections = this.#newConnections();
  /** Connections that belong to a single call of `restore`. */
  readonly #own = new Set<RedisConnections>();
  readonly #slots = new SlotMap();
  /** Whether a master has failed since the slots were requested. */
  #stale = false;
  /** Set if the target is holdfast. `#slots` is empty then. */
  #peers: HoldfastPeers | undefined;

  constructor(addresses: Addresses, connectLimits: ConnectLimits) {
    this.#addresses = addresses;
    this.#seed = addresses[0];
    this.#limits = connectLimits;
  }

  /**
   * Connects, and finds out what the target is.
   *
   * @param retryMs - How long to wait for a server that is not ready.
   * @throws HoldfastError `IO`; `NOT_SUPPORTED` for a server that is too old; the code of a server error.
   */
  async open(retryMs: number): Promise<void> {
    const contact = await awaitContact(this.#addresses, this.#limits, retryMs);
    this.#seed = contact.address;
    const opening = contact.isHoldfast ? this.#openHoldfast(contact) : this.#openRedis(contact);
    await opening.finally(() => contact.connection.close());
  }

  async #openHoldfast(contact: Contact): Promise<void> {
    this.#peers = await HoldfastPeers.discover(contact, this.#addresses);
    this.isRedis = false;
    // The keys of database 0 go to the database of the address, where they would mix with that database of the file.
    if (!contact.address.db) this.databases = limits.databases;
  }

  async #openRedis({ address, connection }: Contact): Promise<void> {
    this.#slots.replace(await slotRanges((...argv) => connection.call(...argv), address));
    if (this.#slots.isCluster && address.db)
      throw new HoldfastError('NOT_SUPPORTED', `${redisLabel(address)}: a Redis Cluster has database 0 only`);
    let version = formatOf(String(await connection.call('INFO', 'server')));
    for (const master of this.#slots.masters) {
      const other = await this.#connections.to(master);
      version = commonFormat(version, formatOf(String(await other.call('INFO', 'server'))));
    }
    this.version = version;
  }

  /**
   * Sends keys, and resolves to a result for each. It rejects only with errors that no retry can correct.
   * Closing the target completes the requests without a reply. A library is the only item of its call.
   *
   * @param isAlone - Use a connection without other requests, to find a key that breaks connections.
   */
  async restore(
    keys: readonly RestoreKey[],
    replace: boolean,
    isAlone: boolean,
  ): Promise<readonly Verdict[]> {
    if (this.#stale) await this.#relearn();
    if (!isAlone) return this.#restoreBy({ connections: this.#connections, replace }, keys);
    const own = this.#newConnections();
    this.#own.add(own);
    try {
      return await this.#restoreBy({ connections: own, replace }, keys);
    } finally {
      this.#own.delete(own);
      await own.close();
    }
  }

  async #restoreBy(route: RestoreRoute, keys: readonly RestoreKey[]): Promise<readonly Verdict[]> {
    if (keys[0]?.isLibrary && this.#slots.isCluster) {
      const each = this.#slots.masters.map((master) => this.#restoreAt(master, keys, route, false));
      return [worstOf((await Promise.all(each)).flat())];
    }
    const byServer = new Map<string, RestoreKey[]>();
    for (const key of keys) {
      const server = this.#serverOf(key.slot);
      byServer.getOrInsert(server, []).push(key);
    }
    const verdicts = new Map<RestoreKey, Verdict | undefined>();
    const restoring = Array.from(byServer, async ([server, asked]) => {
      const found = await this.#restoreAt(server, asked, route, false);
      for (const [i, key] of asked.entries()) verdicts.set(key, found[i]);
    });
    await Promise.all(restoring);
    return keys.map((key) => verdicts.get(key) ?? { outcome: 'unknown' });
  }

  /** Closes all connections. Can be called several times. */
  async close(): Promise<void> {
    await Promise.all([this.#connections, ...this.#own].map((connections) => connections.close()));
  }

  #serverOf(slot: number): string {
    return this.#peers?.current ?? this.#slots.masterOf(slot) ?? redisLabel(this.#seed);
  }

  /** `asking`: the server is importing the slot, and accepts requests for it only after `ASKING`. */
  async #restoreAt(
    server: string,
    keys: readonly RestoreKey[],
    route: RestoreRoute,
    asking: boolean,
  ): Promise<Verdict[]> {
    let connection: RedisConnection;
    try {
      connection = await route.connections.to(server);
    } catch (error) {
      if (!(error instanceof HoldfastError) || FINAL.has(error.code)) throw error;
      this.#avoid(server);
      const { code, message } = error;
      return keys.map(() => ({ outcome: 'notRestored', code, message }));
    }
    const requests = keys.flatMap((key) => {
      const argv = argvOfKey(key, route.replace);
      return asking ? [['ASKING'], argv] : [argv];
    });
    const { replies, failure } = await connection.tryPipeline(requests);
    if (failure !== undefined) this.#avoid(server);
    const verdicts: Verdict[] = [];
    for (const [i, key] of keys.entries()) {
      const reply: ReplyValue | undefined = replies[asking ? 2 * i + 1 : i];
      if (reply instanceof HoldfastError) verdicts.push(await this.#afterError(key, reply, server, route));
      else if (reply !== undefined) verdicts.push({ outcome: 'restored' });
      else verdicts.push({ outcome: 'unknown', isCut: true, code: 'IO', message: failure?.message ?? '' });
    }
    return verdicts;
  }

  async #afterError(
    key: RestoreKey,
    reply: HoldfastError,
    server: string,
    route: RestoreRoute,
  ): Promise<Verdict> {
    if (isConflict(reply.message)) return { outcome: 'exists' };
    const to = this.#slots.follow(reply.message, server);
    if (to?.isImporting) return worstOf(await this.#restoreAt(to.server, [key], route, true));
    if (CUT_OFF.has(reply.code)) this.#avoid(server);
    // Unlike Redis, a peer can reply with an error although the key may still be written, as when its leader has failed.
    const { code, message, mayTakeEffect } = this.#peers === undefined ? reply : thrownBy(reply);
    if (mayTakeEffect) return { outcome: 'unknown', code, message };
    return { outcome: isTemporaryForRestore(reply.code) ? 'notRestored' : 'refused', code, message };
  }

  /** Lets the next attempt look for another server: the next holdfast peer, or the new master in a Redis Cluster. */
  #avoid(server: string): void {
    this.#peers?.leave(server);
    this.#stale = this.#slots.isCluster;
  }

  #newConnections(): RedisConnections {
    return new RedisConnections((server) => {
      const address = serverAt(this.#seed, server);
      return this.#peers?.connect(address, this.#limits) ?? RedisConnection.open(address, this.#limits);
    });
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
      } catch (error) {
        // Try the next server.
        rethrowBug(error);
      }
    }
    this.#stale = true;
  }
}

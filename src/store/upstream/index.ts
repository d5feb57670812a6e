import { AsyncResource } from 'node:async_hooks';
import type { EventEmitter } from 'node:events';
import { tmpdir } from 'node:os';
import { isBug } from '../../base/bugs.ts';
import { HoldfastError, internalError } from '../../base/errors.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { limits } from '../../base/limits.ts';
import { trueOrFalse, whole } from '../../base/option-checks.ts';
import { queueMicrotask, timeoutSignal } from '../../base/timers.ts';
import { checkNames, checkSignal } from '../../commands/options.ts';
import type { Cluster } from '../../engine/engine.ts';
import { storedStatus, type UpstreamStatus } from '../../engine/upstream-status.ts';
import { type ClientTlsOptions, checkClientTls } from '../../options/tls.ts';
import {
  parseRedisAddress,
  type RedisAddress,
  redisAt,
  redisLabel,
} from '../../resp/client/redis-address.ts';
import type { UpstreamServices } from '../../resp-server/client.ts';
import type { StoreEvents } from '../../status/events.ts';
import { type LinkStatus, UpstreamLink } from './link.ts';
import { SHARD_0_LAST } from './partial-shards.ts';
import { ALL_AT_ONCE, type ShardAccess } from './shards.ts';

const FOLLOW_TYPES = {
  replace: 'boolean',
  tls: 'object',
  tmpDir: 'string',
  onProgress: 'function',
  signal: 'object',
};
const CUTOVER_MS = 30_000;

/** Options for {@link Upstream.follow}. */
export interface FollowOptions {
  /** Start with a fresh full sync, replacing all of the store's keys and function libraries. Default: false. */
  replace?: boolean;
  /** Certificates for a `rediss://` address. Default: the CAs that Node.js trusts. */
  tls?: ClientTlsOptions;
  /** Where to put the RDB file during a full sync. Default: the store's `dir`, or the system temp directory. */
  tmpDir?: string;
  /**
   * Called when the state changes, and once a second while connected. If it throws, the error surfaces as an uncaught
   * exception.
   */
  onProgress?: (status: UpstreamStatus) => void;
  /** Aborting disconnects from the server, at any stage. A store that has become read-only stays read-only. */
  signal?: AbortSignal;
}

/** Options for {@link Upstream.cutOver}. */
export interface CutOverOptions {
  /** Cut over without contacting the server, accepting that data may be missing. Works on any peer. Default: false. */
  force?: boolean;
  /** Milliseconds to wait for the server's final writes. Default: 30,000. */
  timeoutMs?: number;
}

/** A call of {@link Upstream.follow}. */
interface Following {
  readonly address: RedisAddress;
  readonly ending: AbortController;
  readonly started: Promise<UpstreamLink>;
  readonly ended: Promise<void>;
  link?: UpstreamLink;
  error?: UpstreamStatus['error'];
  /** The state in the last event `follow`. */
  emitted?: UpstreamStatus['state'];
}

/** Migrates data from a live Redis or Valkey server into a store. See `Store.upstream`. */
export class Upstream {
  readonly #peer: string;
  readonly #dir: string | undefined;
  readonly #order: typeof ALL_AT_ONCE;
  readonly #events: EventEmitter<StoreEvents>;
  /** Throws if the store is faulted, or has no copy of the data. */
  readonly #data: () => ShardAccess;
  #following: Following | undefined;
  #closed: HoldfastError | undefined;

  /** @internal */
  constructor(
    peer: string,
    cluster: Cluster | undefined,
    events: EventEmitter<StoreEvents>,
    data: () => ShardAccess,
  ) {
    this.#peer = peer;
    this.#dir = cluster?.dir;
    this.#order = cluster?.copies === undefined ? ALL_AT_ONCE : SHARD_0_LAST;
    this.#events = events;
    this.#data = data;
  }

  /**
   * Follows the server at `redis[s]://[user:password@]host[:port]` as its replica. Resolves after the initial sync, and
   * keeps applying the server's writes. Until {@link cutOver}, all peers refuse other writes with `READONLY`.
   * During a full sync, they refuse reads with `LOADING`.
   *
   * After the server first accepts the connection, this process reconnects automatically. The `follow` event reports
   * each new state, and `followFailed` an error that stops it. Calling this again, even on another peer or after a
   * restart, resumes from the committed offset.
   *
   * @throws TypeError synchronously for an invalid address or option.
   * @throws HoldfastError `NOT_EMPTY` if the store has other data; `NOT_ALLOWED` for a part of a Redis Cluster;
   * `IO`; `CORRUPT`; `OOM`; server errors such as
   * `WRONGPASS`; `ABORTED` if superseded by another call; `NOT_PEER`; `CLOSED`. An aborted `signal` rejects with its
   * reason.
   * @example
   * await store.upstream.follow('redis://old-redis:6379', { onProgress: ({ state }) => console.log(state) });
   */
  follow(url: string, options: FollowOptions = {}): Promise<void> {
    checkTypes('follow', options, FOLLOW_TYPES);
    checkSignal(options.signal);
    checkClientTls(options.tls);
    const address = parseRedisAddress(url);
    if (address.db)
      throw new TypeError('a store follows all databases; remove the database from the address');
    if (options.tls && !address.tls) throw new TypeError('the tls option needs a rediss:// address');
    return new Promise((resolve, reject) => this.#start(url, options, resolve, reject));
  }

  /**
   * Returns replication progress, or `undefined` if the store is not following a server. Needs neither the server nor a
   * majority.
   *
   * @throws HoldfastError `NOT_PEER`, `CLOSED`, or the fault error if the store has faulted.
   * @example
   * console.log(`${store.upstream.status()?.lagBytes} bytes are not copied yet`);
   */
  status(): UpstreamStatus | undefined {
    const stored = storedStatus(this.#order.reported(this.#access().keyspaces));
    if (this.#following === undefined) return stored;
    const { address, ending, link, error } = this.#following;
    const server = { host: address.host, port: address.port };
    const base = stored ?? {
      ...server,
      peer: this.#peer,
      isReadOnly: false,
      isComplete: false,
      offset: 0,
      appliedAtMs: 0,
    };
    if (!ending.signal.aborted) return { ...base, ...server, state: 'connecting', ...link?.status };
    return error === undefined ? stored : { ...base, state: 'detached', error };
  }

  /**
   * Waits until the store has committed all of the server's writes, then disconnects and makes the store writable.
   * **Stop writing to the server first**: later writes are not copied. Returns false if the store is not following a
   * server.
   *
   * @throws TypeError or RangeError synchronously for an invalid option.
   * @throws HoldfastError `TIMEOUT`, `IO`, or `NOT_ALLOWED` if the server is a replica, in which cases following
   * continues; `DETACHED` if this process is not following the server; `NOT_PEER`; any write error.
   * @example
   * await store.upstream.cutOver(); // after the application has stopped writing to Redis
   * await store.set('moved', 'yes');
   */
  cutOver(options: CutOverOptions = {}): Promise<boolean> {
    checkTypes('cutOver', options, { force: 'boolean', timeoutMs: 'number' });
    const { force = false, timeoutMs = CUTOVER_MS } = options;
    whole(timeoutMs, 'timeoutMs', 1, limits.timerMsMax);
    return this.#cutOver(force, timeoutMs);
  }

  /** @internal Returns the functions for `REPLICAOF`. */
  services(): UpstreamServices {
    return {
      follow: (url, replace) =>
        new Promise((resolve, reject) => {
          const onProgress = ({ state }: UpstreamStatus) => state === 'connecting' || resolve();
          this.follow(url, { replace, onProgress }).catch(reject);
        }),
      cutOver: (force) => this.cutOver({ force }),
      upstreamStatus: async () => this.status(),
    };
  }

  /** @internal Closes the connections. */
  close(reason: HoldfastError): Promise<void> {
    this.#closed = reason;
    return this.#stop(reason);
  }

  #start(url: string, options: FollowOptions, resolve: () => void, reject: (error: unknown) => void): void {
    const access = this.#access();
    const { replace = false, tmpDir = this.#dir ?? tmpdir() } = options;
    const ending = new AbortController();
    const signal = AbortSignal.any([ending.signal, options.signal ?? ending.signal]);
    const onProgress = AsyncResource.bind((): void => {
      const status = signal.aborted ? undefined : this.status();
      if (status === undefined) return;
      this.#emitState(following, status);
      queueMicrotask(() => options.onProgress?.(status));
      if (status.state === 'streaming') resolve();
    });
    const started = this.#stop(new HoldfastError('ABORTED', 'follow was called again')).then(async () => {
      const address = await redisAt(url, options.tls);
      const writer = new this.#order.Writer(
        access,
        { host: address.host, port: address.port, peer: this.#peer },
        signal,
      );
      following.link = new UpstreamLink(writer, { address, replace, tmpDir, signal, onProgress });
      return following.link;
    });
    const onEnd = (error: HoldfastError): void => {
      if (!signal.aborted) {
        const failure = { code: error.code, message: error.message };
        following.error = failure;
        queueMicrotask(() => this.#events.emit('followFailed', failure));
      }
      ending.abort(error);
      reject(error);
    };
    const following: Following = {
      address: parseRedisAddress(url),
      ending,
      started,
      // Catch-all: `onEnd` emits `followFailed`, and rejects `follow()`.
      ended: started.then((link) => link.run()).catch(onEnd),
    };
    this.#following = following;
    if (!signal.aborted) this.#emitState(following, { state: 'connecting' });
  }

  /** Emits `follow` if the state has changed. An exception of a listener must not reach the link. */
  #emitState(following: Following, { state, error, moduleData }: LinkStatus): void {
    if (state === following.emitted || state === 'detached') return;
    following.emitted = state;
    const server = redisLabel(following.address);
    const event = { state, server, ...error, ...(moduleData && { moduleData }) };
    queueMicrotask(() => this.#events.emit('follow', event));
  }

  async #cutOver(force: boolean, timeoutMs: number): Promise<boolean> {
    const access = this.#access();
    const following = this.#following;
    if (!force) {
      const status = this.status();
      if (status === undefined) return false;
      if (following === undefined || status.state === 'detached') throw detached(status, this.#peer);
      await caughtUp(following, timeoutMs);
    }
    await this.#stop(new HoldfastError('ABORTED', 'the store has cut over'));
    if (this.#following === following) this.#following = undefined;
    const wasReadOnly = await this.#order.release(access, force);
    if (wasReadOnly) queueMicrotask(() => this.#events.emit('follow', { state: 'cutOver', force }));
    return wasReadOnly;
  }

  async #stop(reason: HoldfastError): Promise<void> {
    this.#following?.ending.abort(reason);
    await this.#following?.ended;
  }

  #access(): ShardAccess {
    if (this.#closed !== undefined) throw this.#closed;
    return this.#data();
  }
}

async function caughtUp({ address, started, ending }: Following, timeoutMs: number): Promise<void> {
  const timeout = timeoutSignal(timeoutMs);
  const link = await started;
  try {
    await link.catchUp(AbortSignal.any([ending.signal, timeout]));
  } catch (cause) {
    ending.signal.throwIfAborted();
    if (isBug(cause)) throw internalError(cause);
    if (codeOf(cause) === 'NOT_ALLOWED')
      throw new HoldfastError(
        'NOT_ALLOWED',
        `cannot cut over from ${redisLabel(address)}: ${messageOf(cause)}`,
      );
    if (!timeout.aborted) {
      const text = `cannot read the replication offset of ${messageOf(cause)}; if the server is lost, cut over with force`;
      throw new HoldfastError(cause instanceof HoldfastError ? cause.code : 'IO', text, { cause });
    }
    throw new HoldfastError(
      'TIMEOUT',
      `the store has not caught up within ${timeoutMs} ms, and is ${link.status.state}; stop all writers, and try again`,
    );
  }
}

function detached({ peer, error }: UpstreamStatus, self: string): HoldfastError {
  const reason = error === undefined ? '' : ` (${error.message})`;
  const advice =
    peer === self
      ? 'Call follow() first'
      : `Cut over on peer ${peer}, which had the connection last. If that peer no longer follows, follow here first`;
  return new HoldfastError(
    'DETACHED',
    `this process does not follow the server${reason}. ${advice}, or use force to accept missing writes`,
  );
}

/** Checks the names of options, and the result of `typeof` for each. */
function checkTypes<O extends object>(method: string, options: O, types: Record<keyof O, string>): void {
  checkNames(method, options, Object.keys(types));
  for (const [name, value] of Object.entries(options)) {
    const type = types[name as keyof O];
    if (value === undefined) continue;
    if (type === 'boolean') trueOrFalse(value, `option '${name}' of ${method}`);
    else if (typeof value !== type)
      throw new TypeError(`option '${name}' of ${method} must have the type ${type}`);
  }
}

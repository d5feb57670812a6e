/** The state of a store for liveness and readiness probes, and the HTTP routes that report it. */

import { logBug } from '../base/bugs.ts';
import { codeOf, messageOf } from '../base/kinds.ts';
import { object, trueOrFalse, unknownNames } from '../base/option-checks.ts';
import { stepText, type Work, withAmount } from './progress.ts';

/**
 * The store's health. Only `'ready'` passes the readiness probe, and only `'faulted'` can fail the liveness probe.
 *
 * - `'opening'`: `open()` has not resolved yet, or the `isStarted` option returns false.
 * - `'ready'`: the store serves calls. A member has the data and its vote, so a rollout may stop the next peer.
 * - `'no quorum'`: a shard has had no leader for longer than an election takes, or a light client has no connection.
 *   With `copies`, shards other than 0 count only if this process is partitioned: see {@link Health.unavailableShards}.
 * - `'loading'`: a full sync from a Redis server has not finished, so reads fail with `LOADING`.
 * - `'stalled'`: this process's disk is full or hung, and the other members have moved on without it.
 * - `'draining'`: {@link Health.drain} was called, but `close()` was not.
 * - `'closing'`: `close()` was called or has finished, or `open()` was aborted by its signal.
 * - `'faulted'`: the store has failed, or `open()` has rejected.
 */
export type HealthState =
  'opening' | 'ready' | 'no quorum' | 'loading' | 'stalled' | 'draining' | 'closing' | 'faulted';

/** Options for {@link Health}. */
export interface HealthOptions {
  /**
   * Returns whether the application can serve requests. Set it if startup continues after `open()`. Otherwise a release
   * that fails later in startup would still report ready, and be rolled out to every process. An exception counts as
   * false. Default: always true.
   */
  isStarted?: (() => boolean) | undefined;
  /**
   * Whether the handler also serves `/metrics` for Prometheus. Metrics expose peer names, but no keys or values.
   * Default: false, because application ports are often public.
   */
  metrics?: boolean | undefined;
}

/** The subset of a `node:http` or `node:http2` response that a {@link ProbeHandler} uses. */
interface ProbeResponse {
  statusCode: number;
  readonly headersSent: boolean;
  readonly req: { readonly httpVersionMajor: number };
  setHeader(name: string, value: string): unknown;
  end(body: string): unknown;
}

/** Works as a `node:http` request listener, Express middleware or a Fastify `onRequest` hook. */
export type ProbeHandler = (
  request: { readonly method?: string | undefined; readonly url?: string | undefined },
  response: ProbeResponse | { readonly raw: ProbeResponse; hijack(): unknown },
  next?: () => unknown,
) => void;

/** @internal The state of a store. Only `metricsText` may wait for other threads, because a probe must not. */
export interface HealthSource {
  /** A `StoreInside`. Its type belongs to a higher layer. */
  readonly inside: unknown;
  /** Returns the fault error if the store has faulted. */
  fault(): unknown;
  isRestartUnsafe(): boolean;
  isClosed(): boolean;
  hasQuorum(): boolean;
  isLoading(): boolean;
  isStalled(): boolean;
  work(): Work | undefined;
  unavailableShards(): readonly number[];
  metricsText(): Promise<string>;
}

/** The version is that of the text format of Prometheus. Probes ignore it. */
const CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

/**
 * Liveness and readiness state, available as `store.health`. To answer probes while `open()` is waiting for other
 * peers, create a `Health` first and pass it as the `health` option.
 *
 * @example
 * const { createServer } = await import('node:http');
 * const health = new Health();
 * createServer(health.handler).listen(9600); // GET /healthz and /readyz
 * const store = await open(optionsFromEnv({ health }));
 */
export class Health {
  readonly #paths: readonly string[];
  readonly #isStarted: () => boolean;
  #source: HealthSource | undefined;
  /** The progress of the newest call of `open()`. */
  #open: 'not called' | 'pending' | 'resolved' | 'aborted' | 'rejected' = 'not called';
  #openError: unknown;
  #isDraining = false;

  /** @throws TypeError for an unknown or invalid option. */
  constructor(options: HealthOptions = {}) {
    unknownNames(object(options, 'options', '{ isStarted: () => server.listening }'), [
      'isStarted',
      'metrics',
    ]);
    const isStarted = options.isStarted ?? (() => true);
    if (typeof isStarted !== 'function') throw new TypeError('isStarted must be a function');
    this.#isStarted = isStarted;
    const hasMetrics = trueOrFalse(options.metrics ?? false, 'metrics');
    this.#paths = hasMetrics ? ['/healthz', '/readyz', '/metrics'] : ['/healthz', '/readyz'];
  }

  /** The current health state. Never blocks. */
  get state(): HealthState {
    if (this.#open === 'rejected' || this.#source?.fault() !== undefined) return 'faulted';
    if (this.#open === 'aborted') return 'closing';
    // While `open()` repairs a directory, it closes its first store and creates another one. That is no `close()` of
    // the application, so the source counts only after `open()` has resolved.
    const source = this.#open === 'resolved' ? this.#source : undefined;
    if (source?.isClosed()) return 'closing';
    if (this.#isDraining) return 'draining';
    if (source === undefined || !this.#hasStarted()) return 'opening';
    if (!source.hasQuorum()) return 'no quorum';
    if (source.isLoading()) return 'loading';
    return source.isStalled() ? 'stalled' : 'ready';
  }

  /**
   * False if the process should be restarted. It stays true without a quorum, because a restart would not help. It also stays
   * true if the directory of a store without peers was moved, deleted or replaced: a restart would serve other data or none.
   */
  get isLive(): boolean {
    return this.state !== 'faulted' || this.#source?.isRestartUnsafe() === true;
  }

  /** Whether a load balancer should send requests to this process. */
  get isReady(): boolean {
    return this.state === 'ready';
  }

  /**
   * With `copies`: the shards that have no reachable leader, as reported by the `shardQuorum` event. If their hosts are
   * down, no other process could do better, so this process stays ready. If another process can reach more members, the
   * fault is probably in this process's network, and the state becomes `'no quorum'`.
   *
   * @example
   * const isComplete = store.health.isReady && store.health.unavailableShards.length === 0;
   */
  get unavailableShards(): readonly number[] {
    return this.#source?.unavailableShards() ?? [];
  }

  /**
   * Starts failing the readiness probe while the store keeps working. Call it on SIGTERM, and keep serving until the
   * load balancers have noticed. {@link handler} then also adds `Connection: close` to the application's responses, so
   * that clients move their open connections to other processes.
   *
   * @example
   * process.once('SIGTERM', () => {
   *   store.health.drain();
   *   setTimeout(() => store.close(), 5_000);
   * });
   */
  drain(): void {
    this.#isDraining = true;
  }

  /**
   * Replies to `GET /healthz` with {@link isLive}, and to `GET /readyz` with {@link isReady}. The status is 200, or 503
   * with the state as the body, followed by the progress of a long start.
   * For other paths it calls `next`, and without `next` it replies with 404.
   *
   * With Express, write `app.use(health.handler)`. With Fastify, write `app.addHook('onRequest', health.handler)`.
   *
   * @example
   * const { createServer } = await import('node:http');
   * createServer((request, response) => {
   *   store.health.handler(request, response, () => response.end('the application'));
   * }).listen(3000);
   */
  readonly handler: ProbeHandler = ({ method, url = '' }, response, next) => {
    const raw = 'hijack' in response ? response.raw : response;
    const path = url.split('?', 1)[0] ?? '';
    // A load balancer that has removed this process keeps its open connections. If the server closed them while they
    // are idle, a request that is just being sent would fail. HTTP/2 forbids this header, and has GOAWAY instead.
    if (this.#isDraining && raw.req.httpVersionMajor === 1) raw.setHeader('connection', 'close');
    if (next !== undefined && !this.#paths.includes(path)) return void next();
    if ('hijack' in response) response.hijack();
    void this.#reply(method, path).then(([status, body]) => {
      // Another middleware, such as one for timeouts, may have replied while the metrics were collected.
      if (raw.headersSent) return;
      raw.statusCode = status;
      raw.setHeader('content-type', CONTENT_TYPE);
      raw.setHeader('cache-control', 'no-store');
      raw.setHeader('allow', 'GET, HEAD');
      raw.end(body);
    });
  };

  /** A probe can arrive before the variable that `isStarted` reads is initialized. That must not end the process. */
  #hasStarted(): boolean {
    try {
      // An `async` function returns a promise, which would always count as true.
      return this.#isStarted() === true;
    } catch {
      // Catch-all: `isStarted` is the application's callback.
      return false;
    }
  }

  /** Never rejects. */
  async #reply(method: string | undefined, path: string): Promise<[status: number, body: string]> {
    if (!this.#paths.includes(path)) return [404, `use ${this.#paths.join(', ')}\n`];
    if (method !== 'GET' && method !== 'HEAD') return [405, 'use GET\n'];
    if (path === '/metrics') {
      try {
        return [200, (await this.#source?.metricsText()) ?? ''];
      } catch (error) {
        logBug(error);
        return [500, `${messageOf(error)}\n`];
      }
    }
    const shards = path === '/readyz' && this.isReady ? this.unavailableShards : [];
    if (shards.length > 0) return [200, `ok, but unavailable shards: ${shards.join(', ')}\n`];
    if (path === '/healthz' ? this.isLive : this.isReady) return [200, 'ok\n'];
    // The message of a fault contains paths and addresses, and the port may be public. So the body has only its code.
    const { work } = this;
    const detail =
      codeOf(this.#source?.fault() ?? this.#openError) ?? (work && withAmount(stepText(work), work));
    return [503, detail === undefined ? `${this.state}\n` : `${this.state}: ${detail}\n`];
  }

  /** @internal The work that a pending `open()` is waiting for. */
  get work(): Work | undefined {
    return this.#open === 'pending' ? this.#source?.work() : undefined;
  }

  /** @internal The newest store, whether its `open()` has resolved, and the error of the store or of `open()`. */
  get watched(): { inside: unknown; isOpen: boolean; fault: unknown } {
    const fault = this.#source?.fault() ?? this.#openError;
    return { inside: this.#source?.inside, isOpen: this.#open === 'resolved', fault };
  }

  /** @internal Reports the state of this store from now on. */
  watch(source: HealthSource): this {
    this.#source = source;
    return this;
  }

  /**
   * @internal Runs `open`, and records its progress in the option `health`, or in the default of the new store. The
   * options are not checked yet.
   */
  static async whileOpening<Store extends { readonly health: Health }>(
    options: { readonly health?: unknown; readonly signal?: AbortSignal | undefined } | null,
    open: () => Promise<Store>,
  ): Promise<Store> {
    const given = options?.health instanceof Health ? options.health : undefined;
    if (given !== undefined) given.#begin();
    try {
      const store = await open();
      store.health.#open = 'resolved';
      return store;
    } catch (error) {
      if (given !== undefined) given.#fail(error, options?.signal);
      throw error;
    }
  }

  /** An application can repeat a failed `open()`, or replace a store that it has closed. */
  #begin(): void {
    if (this.#open === 'pending' || (this.#open === 'resolved' && !this.#source?.isClosed()))
      throw new TypeError('health belongs to another store; close that one first, or pass a new Health()');
    // The draining has belonged to the previous store.
    if (this.#open === 'resolved') this.#isDraining = false;
    this.#open = 'pending';
    this.#openError = undefined;
    this.#source = undefined;
  }

  #fail(error: unknown, signal: AbortSignal | undefined): void {
    this.#open = signal?.aborted ? 'aborted' : 'rejected';
    if (this.#open === 'rejected') this.#openError = error;
  }
}

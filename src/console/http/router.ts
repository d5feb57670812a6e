/** Checks each request, and passes it to a file or to the API. */

import { setMaxListeners } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { logBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { queueMicrotask, sleep } from '../../base/timers.ts';
import { within } from '../../base/wait.ts';
import type { Health } from '../../status/health.ts';
import { Api } from '../api/api.ts';
import { Input } from '../input.ts';
import type { ConsoleOptions } from '../options.ts';
import { API_PATH } from '../protocol.ts';
import { Exchange } from './exchange.ts';
import { fileAt, isFile } from './files.ts';
import { checkSite, checkToken } from './guard.ts';

/** Requests to the API at the same time, including streams. A page has up to six. */
const REQUESTS_MAX = 64;
/** Requests that may wait for an earlier response on their connection. A browser sends none. */
const PIPELINED_MAX = 16;

/** The time limits of requests. */
export const TIMES = {
  /** The time for which a browser may stop sending its request or reading its response. */
  stallMs: 30_000,
  /** How often `authorize` is asked again for a stream. */
  authorizeEveryMs: 5_000,
  /** The time after which a stream of a mounted handler needs a new request. */
  streamMs: 15 * 60_000,
};

/** A request of `node:http`, Express or Fastify. */
export interface AnyRequest {
  /** Fastify: the request of `node:http`. */
  readonly raw?: IncomingMessage;
  /** Express removes the path at which a handler is mounted from `url`, but not from this one. */
  readonly originalUrl?: string;
  readonly url?: string | undefined;
  readonly body?: unknown;
}

export type AnyResponse = ServerResponse | { readonly raw: ServerResponse; hijack(): unknown };

/** Checked options. A console has either a token or a function that authorizes requests. */
export interface RouterOptions extends ConsoleOptions {
  /** Without a slash at its end. */
  readonly basePath: string;
  readonly token?: string;
  readonly authorize?: (request: never) => unknown;
}

const pathOf = (url = ''): string => url.split('?', 1)[0] ?? '';

const routeOf = <Route>(routes: Readonly<Record<string, Route>>, path: string): Route | undefined => {
  const name = path.slice(API_PATH.length);
  return path.startsWith(API_PATH) && Object.hasOwn(routes, name) ? routes[name] : undefined;
};

/** The HTTP side of one console, on its own port or mounted. It knows the running requests, to limit and to end them. */
export class Router {
  readonly #options: RouterOptions;
  readonly #times: typeof TIMES;
  readonly #api: Api;
  /** The number of waiting requests of each connection. */
  readonly #pipelined = new WeakMap<object, number>();
  /** The requests to the API, with the end of their work. */
  readonly #running = new Map<Exchange, Promise<unknown>>();
  #isClosed = false;

  constructor(health: Health, options: RouterOptions, times = TIMES) {
    this.#times = times;
    this.#options = options;
    this.#api = new Api(health, options);
  }

  /** Never throws. Calls `next` for a path that the console does not have. */
  handle(request: AnyRequest, response: AnyResponse, next?: () => unknown): void {
    const path = this.#ownPath(request);
    if (path === undefined && next !== undefined) return void next();
    if ('hijack' in response) response.hijack();
    const raw = request.raw ?? (request as IncomingMessage);
    const rawResponse = 'hijack' in response ? response.raw : response;
    this.#inTurn(raw, rawResponse, () => {
      const exchange = new Exchange(raw, rawResponse, this.#times.stallMs);
      // Each connection to the store listens to the signal.
      setMaxListeners(0, exchange.signal);
      failWith(exchange, this.#serve(request, raw, path, exchange));
    });
  }

  /**
   * Calls `serve` when the earlier responses of the connection are complete. One packet can contain a thousand requests
   * for files, which need no token. Served together, they would use up the descriptors and the memory of the application.
   * A waiting response also receives no event `close`, so its work would outlive the connection.
   */
  #inTurn({ socket }: IncomingMessage, response: ServerResponse, serve: () => void): void {
    if (response.socket !== null) return void serve();
    const count = (change: number) =>
      this.#pipelined.set(socket, (this.#pipelined.get(socket) ?? 0) + change);
    if (this.#pipelined.get(socket) === PIPELINED_MAX) return void socket.destroy();
    count(1);
    response.once('socket', () => {
      count(-1);
      // Node.js has not finished the assignment of the socket yet.
      queueMicrotask(serve);
    });
  }

  /** Returns the path relative to the page, if the console has it. */
  #ownPath({ url, originalUrl = url }: AnyRequest): string | undefined {
    const { basePath } = this.#options;
    const whole = pathOf(basePath === '' ? url : originalUrl);
    if (whole !== basePath && !whole.startsWith(`${basePath}/`)) return undefined;
    const path = whole.slice(basePath.length + 1);
    return isFile(path) || routeOf(this.#api.calls, path) || routeOf(this.#api.streams, path)
      ? path
      : undefined;
  }

  async #serve(request: AnyRequest, raw: IncomingMessage, path: string | undefined, exchange: Exchange) {
    checkSite(raw.headers, this.#options);
    await this.#authorize(request);
    if (this.#isClosed) throw new HoldfastError('CLOSED', 'the console is closed');
    const methods = path !== undefined && isFile(path) ? ['GET', 'HEAD'] : ['POST'];
    if (path === undefined || !methods.includes(raw.method ?? ''))
      throw new HoldfastError('NOT_FOUND', 'the console has no such path for this method');
    if (isFile(path)) return sendFile(path, pathOf(request.originalUrl ?? request.url), exchange);
    checkToken(raw.headers, this.#options.token);
    if (this.#running.size >= REQUESTS_MAX)
      throw new HoldfastError('BUSY', 'the console has too many requests; close some of its pages');
    const running = this.#call(path, request, exchange).catch((error) => exchange.fail(error));
    this.#running.set(exchange, running);
    await running.finally(() => this.#running.delete(exchange));
  }

  async #authorize(request: AnyRequest): Promise<void> {
    const { authorize } = this.#options;
    try {
      if (authorize === undefined || (await authorize(request as never)) === true) return;
    } catch {
      // Catch-all: the error belongs to the application, and could show a stranger how its login works.
      throw new HoldfastError('UNAUTHORIZED', "the application's authorize function failed");
    }
    throw new HoldfastError('UNAUTHORIZED', 'the application does not allow this request; log in first');
  }

  /**
   * Ends a stream when its administrator has logged out or was removed. Asking `authorize` again is not enough, because it
   * may read a session that a middleware has loaded once for this request. So the stream also has a time limit.
   */
  #keepAuthorized(request: AnyRequest, exchange: Exchange): void {
    const { signal } = exchange;
    const ask = async (): Promise<never> => {
      for (;;) {
        await sleep(this.#times.authorizeEveryMs, { signal });
        await this.#authorize(request);
      }
    };
    const onLate = (): never => {
      throw new HoldfastError('TIMEOUT', 'the application has to reauthorize this stream; start it again');
    };
    failWith(exchange, within(ask(), this.#times.streamMs, { signal, onLate }));
  }

  async #call(path: string, request: AnyRequest, exchange: Exchange): Promise<void> {
    const input = new Input(await exchange.body(request.body));
    exchange.signal.throwIfAborted();
    const stream = routeOf<Api['streams'][keyof Api['streams']]>(this.#api.streams, path);
    if (stream !== undefined) {
      if (this.#options.authorize !== undefined) this.#keepAuthorized(request, exchange);
      return exchange.stream(stream(input, exchange.signal));
    }
    const call = routeOf<Api['calls'][keyof Api['calls']]>(this.#api.calls, path);
    return exchange.json(await call?.(input, exchange.signal));
  }

  /** Ends all requests, and refuses further ones. Never rejects. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const exchange of this.#running.keys()) exchange.destroy();
    // Catch-all: `#serve` awaits the same promises.
    await Promise.allSettled(this.#running.values());
    this.#api.close();
  }
}

/** If `work` rejects, sends its error. If that fails too, closes the connection. */
function failWith(exchange: Exchange, work: Promise<unknown>): void {
  work
    .catch((error) => exchange.fail(error))
    .catch((error) => {
      logBug(error);
      exchange.destroy();
    });
}

/** `requested` is the whole path. The URLs in the page are relative, so the path of the page must end with a slash. */
async function sendFile(path: string, requested: string, exchange: Exchange): Promise<void> {
  if (path === '' && !requested.endsWith('/')) {
    // A relative address also works if a proxy has removed a prefix, and cannot lead to another site.
    return exchange.send(302, 'text/plain', '', { location: `./${requested.split('/').at(-1)}/` });
  }
  const { type, content } = await fileAt(path);
  return exchange.send(200, type, content);
}

/** `holdfast/console`: a page in the browser that shows the keys, the cluster and the activity of a store. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Health } from '../health.js';
import type { Store } from '../store.js';
import type { ConsoleHandlerOptions, ServeConsoleOptions } from './options.js';

export type { ConsoleHandlerOptions, ConsoleOptions, ServeConsoleOptions } from './options.js';

/** A request listener of `node:http`, a middleware of Express, and a hook or a route handler of Fastify. */
export interface ConsoleHandler<Request = IncomingMessage> {
  (
    request: Request,
    response: ServerResponse | { readonly raw: ServerResponse; hijack(): unknown },
    next?: () => unknown,
  ): void;
  /** Ends the requests of open pages, which would delay the `close()` of the HTTP server. Closing the store also ends them. */
  close(): Promise<void>;
}

/** A console with its own port. */
export interface ConsoleServer extends AsyncDisposable {
  /** The address for the browser. It contains the token, so treat it like a password. */
  readonly url: string;
  readonly port: number;
  /** Closes the port and all connections. Never rejects. It does not close the store. */
  close(): Promise<void>;
}

/**
 * Returns a handler that serves the console in the HTTP server of an application. To see the cluster while `open()` still
 * waits for a majority, pass the `Health` of the option `health` instead of the store.
 *
 * @throws TypeError if `authorize` is missing, or for an unknown or invalid option.
 */
export declare function consoleHandler<Request = IncomingMessage>(
  store: Store | Health,
  options: ConsoleHandlerOptions<Request>,
): ConsoleHandler<Request>;

/**
 * Serves the console on its own port, protected by a token. `store` can be a `Health`, as for {@link consoleHandler}.
 *
 * @throws TypeError or RangeError at once, for an unknown or invalid option.
 * @throws HoldfastError `IO` if the port cannot be used. Its `cause` is the error of the system, such as `EADDRINUSE`.
 */
export declare function serveConsole(
  store: Store | Health,
  options?: ServeConsoleOptions,
): Promise<ConsoleServer>;

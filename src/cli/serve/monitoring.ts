import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import { flawOf } from '../../base/text-input.ts';
import { formatAddress } from '../../net/address.ts';
import { isOneMachine, type OpenOptions } from '../../options/open.ts';
import { Health } from '../../status/health.ts';
import type { Store } from '../../store/store.ts';
import { UsageError } from '../common/failure.ts';
import { type ConsoleFlags, checkConsoleFlags, LoggedConsole } from './console.ts';
import { type Log, loggerOf, printingLog } from './event-log.ts';
import { openWithProgress } from './life-cycle.ts';
import { Notifier } from './notifier.ts';

const HTTP_CONNECTIONS_MAX = 256;
/** A connection to the HTTP port is closed after this time without traffic. */
const HTTP_IDLE_MS = 10_000;

/** The flags of `holdfast serve` for monitoring. */
export interface MonitoringOptions extends ConsoleFlags {
  httpPort?: number;
  httpHost?: string;
  notify?: string;
  json?: boolean;
}

/** The log, HTTP port, console and notifications of `holdfast serve`. They start before the store and end after it. */
export class Monitoring {
  /** Prints an event, and passes it to `--notify`. */
  readonly log: Log;
  readonly #options: MonitoringOptions;
  readonly health = new Health({ metrics: true });
  readonly #http = createServer(this.health.handler);
  readonly #console = new LoggedConsole();
  readonly #notifier: Notifier | undefined;

  constructor(name: string, options: MonitoringOptions) {
    const { httpHost, httpPort, notify, json = false } = options;
    if (httpHost !== undefined && httpPort === undefined)
      throw new UsageError('--http-host needs --http-port');
    // Quotes and line feeds are ordinary in a shell command. These two mistakes would only show at the first alert.
    if (notify !== undefined && /\r|^["']https?:/.test(notify))
      throw new UsageError(`--notify ${flawOf(notify) ?? 'starts with a quote'}`);
    checkConsoleFlags(options);
    const print = printingLog(json);
    this.#options = options;
    this.#notifier = notify ? new Notifier(notify, name, print) : undefined;
    this.log = (...event) => {
      print(...event);
      this.#notifier?.notify(...event);
    };
  }

  /** Opens `--http-port` for Prometheus and for probes, if it is set. Resolves to its address, or rejects with `IO`. */
  async listen(): Promise<string | undefined> {
    const { httpPort: port, httpHost } = this.#options;
    if (port === undefined) return undefined;
    // Node would listen on all addresses for an empty host.
    const host = httpHost || '127.0.0.1';
    this.#http.maxConnections = HTTP_CONNECTIONS_MAX;
    // A connection that cannot be accepted must not end the peer.
    this.#http.setTimeout(HTTP_IDLE_MS).on('error', () => {});
    await once(this.#http.listen(port, host), 'listening').catch((cause) => {
      rethrowBug(cause);
      const text = `cannot listen for HTTP on ${formatAddress({ host, port })}: ${messageOf(cause)}`;
      throw new HoldfastError('IO', `${text}; change --http-port or --http-host`, { cause });
    });
    return formatAddress({ host, port: (this.#http.address() as AddressInfo).port });
  }

  /** Opens the console, if there is one. It shows the cluster while `open` waits. `dir` is the data directory. */
  async openConsole(dir: string | undefined): Promise<void> {
    if (this.#options.console === undefined) return;
    this.log('console', await this.#console.open(this.health, this.#options, dir));
  }

  /** Opens the store. A start that fails is reported as a fault. */
  async open(options: OpenOptions): Promise<Store> {
    try {
      const store = await openWithProgress({
        ...options,
        logger: loggerOf(this.log, isOneMachine(options)),
        health: this.health,
      });
      await this.#console.checkUser(store.health);
      return store;
    } catch (error) {
      if (error instanceof HoldfastError)
        this.#notifier?.notify('fault', { code: error.code, message: error.message }, 'error');
      throw error;
    }
  }

  async close(): Promise<void> {
    await this.#notifier?.close();
    await this.#console.close();
    this.#http.close().closeAllConnections();
  }
}

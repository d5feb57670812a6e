import { HoldfastError } from '../../errors.js';
import { open } from '../../open/open.js';
import type { OpenOptions } from '../../options/open.js';
import type { Store } from '../../store.js';
import { UsageError } from '../common/failure.js';
import { type ConsoleFlags, checkConsoleFlags, LoggedConsole } from './console.js';
import { type Log, loggerOf, printingLog } from './event-log.js';
import { HttpServer } from './http-server.js';
import { Notifier } from './notifier.js';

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
  readonly #http = new HttpServer();
  readonly #console = new LoggedConsole();
  readonly #notifier: Notifier | undefined;

  constructor(name: string, options: MonitoringOptions) {
    const { httpHost, httpPort, notify, json = false } = options;
    if (httpHost !== undefined && httpPort === undefined)
      throw new UsageError('--http-host needs --http-port');
    checkConsoleFlags(options);
    const print = printingLog(json);
    this.#options = options;
    this.#notifier = notify ? new Notifier(notify, name, print) : undefined;
    this.log = (...event) => {
      print(...event);
      this.#notifier?.notify(...event);
    };
  }

  /** Opens the HTTP port, if there is one, and resolves to its address. */
  async listen(): Promise<string | undefined> {
    const { httpPort, httpHost } = this.#options;
    // Node would listen on all addresses for an empty host.
    return httpPort === undefined ? undefined : this.#http.listen(httpPort, httpHost || '127.0.0.1');
  }

  /** Opens the console, if there is one. It shows the cluster while `open` waits. `dir` is the data directory. */
  async openConsole(dir: string | undefined): Promise<void> {
    if (this.#options.console === undefined) return;
    this.log('console', await this.#console.open(this.#http.health, this.#options, dir));
  }

  /** Opens the store. A start that fails is reported as a fault. */
  async open(options: OpenOptions): Promise<Store> {
    try {
      const store = await open({ ...options, logger: loggerOf(this.log), health: this.#http.health });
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
    this.#http.close();
  }
}

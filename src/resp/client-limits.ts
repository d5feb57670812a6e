/** Disconnects the clients of a thread that exceed a limit of `client-settings.ts`, and reports them. */
import { limits } from '../limits.js';
import { native } from '../native/addon.js';
import { clearInterval, setInterval } from '../timers.js';
import type { Client, ServerContext } from './client.js';
import type { ClientSettings, OutputLimit } from './client-settings.js';

const CHECK_EVERY_MS = 1_000;
/** A stranger can cause any number of reports, and each one is a line in the log of the application. */
const REPORTS_PER_SECOND_MAX = 10;

type LimitedServer = Pick<ServerContext, 'clients' | 'clientSettings' | 'counters' | 'store'>;

/** What the last check has seen of a client. */
interface Observation {
  outputProgress: number;
  /** The last check at which the client was not idle. */
  activeAtMs: number;
  /** The last check at which its output was within the soft limit. */
  withinSoftLimitAtMs: number;
}

function outputLimitOf({ replica, subscriptions }: Client, { output }: ClientSettings): OutputLimit {
  if (replica) return output.slave;
  return subscriptions ? output.pubsub : output.normal;
}

/**
 * Whether `timeout` can close the connection. As in Redis, a client is not idle while it waits for messages or a reply.
 * In-process clients and light clients keep their connections, because they would only open them again.
 */
function canBeIdle({
  connection,
  subscriptions,
  stopMonitor,
  replica,
  protocol,
  isInProcess,
}: Client): boolean {
  return !(isInProcess || protocol === 0 || subscriptions || stopMonitor || replica || connection.isBusy);
}

/** The limits of the clients of one server. */
export class ClientLimits {
  readonly #server: LimitedServer;
  readonly #observations = new WeakMap<Client, Observation>();
  #timer: NodeJS.Timeout | undefined;
  #reports = { count: 0, sinceMs: 0 };

  constructor(server: LimitedServer) {
    this.#server = server;
  }

  /** Starts or stops the regular checks after a client has come or gone. They do not keep the process alive. */
  clientsChanged(): void {
    if (this.#server.clients.size > 0) {
      this.#timer ??= setInterval(() => this.#checkAll(), CHECK_EVERY_MS).unref();
      return;
    }
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Disconnects a client that has sent too many requests which cannot run yet. */
  checkInput(client: Client): void {
    const { inputBytes } = client.connection;
    if (inputBytes <= limits.respInputBytesMin) return;
    const { maxInputBytes } = this.#server.clientSettings.get();
    if (client.user !== undefined && inputBytes <= maxInputBytes) return;
    const message =
      client.user === undefined
        ? `the client has sent more than ${limits.respInputBytesMin} bytes in advance without logging in`
        : `the client has sent more than ${maxInputBytes} bytes in advance; ` +
          'send smaller pipelines, or raise resp.maxInputBytes (client-query-buffer-limit)';
    this.#drop(client, 'inputDisconnections', message);
  }

  /**
   * Disconnects a client that has too much unread output for a further message. The class `normal` has no limit by
   * default, because its requests wait until it reads. Messages cannot wait, so monitors and clients with a cache then
   * have the hard limit of subscribers.
   */
  checkPush(client: Client): void {
    const settings = this.#server.clientSettings.get();
    const hardBytes = outputLimitOf(client, settings)[0] || (client.replica ? 0 : settings.output.pubsub[0]);
    if (hardBytes > 0 && client.connection.outputBytes > hardBytes) this.dropSlowReader(client);
  }

  /** Disconnects a client because of `client-output-buffer-limit`. */
  dropSlowReader(client: Client): void {
    const message =
      'the client reads its output too slowly; read faster, or raise client-output-buffer-limit';
    this.#drop(client, 'outputDisconnections', message);
  }

  /** Emits the event `clientDropped` for the client with this address. */
  report(client: string, code: 'BUSY' | 'OVERFLOW', message: string): void {
    const nowMs = native.boottimeMs();
    if (nowMs - this.#reports.sinceMs >= 1_000) this.#reports = { count: 0, sinceMs: nowMs };
    if (++this.#reports.count > REPORTS_PER_SECOND_MAX) return;
    // The call fails if the store is closed, or if the application has been busy for a very long time.
    this.#server.store.reportDropped({ client, code, message }).catch(() => {});
  }

  #drop(client: Client, counter: 'inputDisconnections' | 'outputDisconnections', message: string): void {
    if (client.isKilled) return;
    client.isKilled = true;
    client.connection.destroy();
    this.#server.counters.add(counter, 1);
    this.report(client.address, 'OVERFLOW', message);
  }

  #checkAll(): void {
    const settings = this.#server.clientSettings.get();
    const nowMs = native.boottimeMs();
    for (const client of this.#server.clients.values()) {
      const seen = this.#observations.get(client) ?? {
        outputProgress: 0,
        activeAtMs: nowMs,
        withinSoftLimitAtMs: nowMs,
      };
      this.#observations.set(client, seen);
      const { outputBytes, outputProgress } = client.connection;
      const [hardBytes, softBytes, softSeconds] = outputLimitOf(client, settings);
      if (softBytes === 0 || outputBytes <= softBytes) seen.withinSoftLimitAtMs = nowMs;
      if (!canBeIdle(client) || outputProgress !== seen.outputProgress) seen.activeAtMs = nowMs;
      seen.outputProgress = outputProgress;

      // Both times can have begun only just before the check that follows the recorded one.
      const aboveSoftMs = nowMs - seen.withinSoftLimitAtMs - CHECK_EVERY_MS;
      const idleMs = nowMs - Math.max(seen.activeAtMs, client.lastCommandAtMs) - CHECK_EVERY_MS;
      if ((hardBytes > 0 && outputBytes > hardBytes) || aboveSoftMs > softSeconds * 1000)
        this.dropSlowReader(client);
      else if (settings.idleSeconds > 0 && idleMs > settings.idleSeconds * 1000) client.connection.destroy();
    }
  }
}

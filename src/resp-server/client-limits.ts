import { logBug } from '../base/bugs.ts';
import { limits } from '../base/limits.ts';
import { everyTick } from '../base/ticks.ts';
import { ENTRIES_SKIPPED } from '../commands/feeds/sources.ts';
import { native } from '../native/addon.ts';
import type { Client, ServerContext } from './client.ts';
import type { ClientSettings, OutputLimit } from './client-settings.ts';

const CHECK_EVERY_MS = 1_000;
/** A stranger can cause any number of reports, and each one is a line in the log of the application. */
const REPORTS_PER_SECOND_MAX = 10;
const INPUT_ADVICE = 'send smaller pipelines, or raise resp.maxInputBytes (client-query-buffer-limit)';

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
function canBeIdle({ connection, subscriptions, monitor, replica, protocol, origin }: Client): boolean {
  return !(
    origin.isInProcess ||
    protocol === 0 ||
    subscriptions ||
    monitor.stop ||
    replica ||
    connection.isBusy
  );
}

/** Disconnects the clients of one server that exceed a limit of `client-settings.ts`, and reports them. */
export class ClientLimits {
  readonly #server: LimitedServer;
  readonly #observations = new WeakMap<Client, Observation>();
  /** The ids of the clients that had more than `respSmallInputBytes` at their last check. */
  readonly #withLargeInput = new Set<number>();
  #stopChecks: (() => void) | undefined;
  #reports = { count: 0, sinceMs: 0 };

  constructor(server: LimitedServer) {
    this.#server = server;
  }

  /** Starts or stops the regular checks after a client has come or gone. They do not keep the process alive. */
  clientsChanged(): void {
    if (this.#server.clients.size > 0) {
      this.#stopChecks ??= everyTick(CHECK_EVERY_MS, () => this.#checkAll(), false);
      return;
    }
    this.#stopChecks?.();
    this.#stopChecks = undefined;
  }

  /** Disconnects a client that has sent too many requests which cannot run yet. */
  checkInput(client: Client): void {
    const { inputBytes } = client.connection;
    if (inputBytes <= limits.respSmallInputBytes) return;
    const { maxInputBytes } = this.#server.clientSettings.get();
    if (client.user === undefined && !client.origin.isInProcess) {
      const message = `the client has sent more than ${limits.respSmallInputBytes} bytes of requests without logging in`;
      this.#drop(client, 'inputDisconnections', message);
    } else if (inputBytes > maxInputBytes) {
      const message = `the client has sent more than ${maxInputBytes} bytes of unprocessed requests; ${INPUT_ADVICE}`;
      this.#drop(client, 'inputDisconnections', message);
    } else {
      this.#withLargeInput.add(client.id);
      this.#checkTotalInput(Math.max(2 * maxInputBytes, limits.respTotalInputBytesMin));
    }
  }

  /**
   * Disconnects the client with the most input if all together have more than `bytesMax`. During `CLIENT PAUSE`, for
   * example, each producer could otherwise fill its own limit, and the system would kill the application.
   */
  #checkTotalInput(bytesMax: number): void {
    let totalBytes = 0;
    let largest: Client | undefined;
    for (const id of this.#withLargeInput) {
      const client = this.#server.clients.get(id);
      const bytes = client === undefined || client.isKilled ? 0 : client.connection.inputBytes;
      if (bytes <= limits.respSmallInputBytes) this.#withLargeInput.delete(id);
      totalBytes += bytes;
      if (bytes > (largest?.connection.inputBytes ?? 0)) largest = client;
    }
    if (largest === undefined || totalBytes <= bytesMax) return;
    const reason = `all clients together have sent more than ${bytesMax} bytes of unprocessed requests, and this one the most`;
    this.#drop(largest, 'inputDisconnections', `${reason}; ${INPUT_ADVICE}`);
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

  /** Disconnects a client that may have missed messages or invalidations, which is how it learns that (rule S13). */
  dropAfterSkip(client: Client): void {
    this.#drop(client, undefined, ENTRIES_SKIPPED);
  }

  /** Emits the event `clientDropped` for the client with this address. */
  report(client: string, code: 'BUSY' | 'OVERFLOW', message: string): void {
    const nowMs = native.boottimeMs();
    if (nowMs - this.#reports.sinceMs >= 1_000) this.#reports = { count: 0, sinceMs: nowMs };
    if (++this.#reports.count > REPORTS_PER_SECOND_MAX) return;
    // The call fails if the store is closed, or if the application has been busy for a very long time.
    this.#server.store.reportDropped({ client, code, message }).catch(logBug);
  }

  #drop(
    client: Client,
    counter: 'inputDisconnections' | 'outputDisconnections' | undefined,
    message: string,
  ): void {
    if (client.isKilled) return;
    client.isKilled = true;
    client.connection.destroy();
    if (counter !== undefined) this.#server.counters.add(counter, 1);
    this.report(client.info.address, 'OVERFLOW', message);
  }

  #checkAll(): void {
    const settings = this.#server.clientSettings.get();
    const nowMs = native.boottimeMs();
    for (const client of this.#server.clients.values()) {
      const seen = this.#observations.getOrInsert(client, {
        outputProgress: 0,
        activeAtMs: nowMs,
        withinSoftLimitAtMs: nowMs,
      });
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

/** `CLIENT PAUSE`. It delays the Redis clients of this process, but not the methods of the store or other peers. */

import { logBug } from '../../base/bugs.ts';
import { clearTimeout, setTimeout } from '../../base/timers.ts';
import * as encode from '../../resp/codec/encode.ts';
import type { Client, ServerContext } from '../client.ts';
import { nameOf, timeoutOf, wrongSubcommand } from '../command.ts';
import { onEveryThread } from '../threads.ts';

/** How often a paused client checks whether it is still connected. The end of its input does not end its wait. */
const CHECK_EVERY_MS = 1_000;

/** Runs `CLIENT PAUSE`. It never shortens a pause. */
export function pause(argv: readonly Buffer[], _: Client, { counters, nowMs }: ServerContext): string {
  if (argv.length > 4) return wrongSubcommand(argv);
  const mode = argv.length === 3 ? 'ALL' : nameOf(argv[3]);
  if (mode !== 'ALL' && mode !== 'WRITE') return encode.error('ERR CLIENT PAUSE mode must be WRITE or ALL');
  const ms = timeoutOf(argv[2]);
  if (typeof ms === 'string') return ms;
  const untilMs = Math.ceil(nowMs() + ms);
  counters.set('writesPausedUntilMs', Math.max(untilMs, counters.get('writesPausedUntilMs')));
  if (mode === 'ALL') counters.set('allPausedUntilMs', Math.max(untilMs, counters.get('allPausedUntilMs')));
  return encode.OK;
}

const resumeClients = onEveryThread('resumeClients', ({ clients }) => {
  for (const client of clients.values()) if (client.blocking.isPaused) client.connection.resume();
});

/** Runs `CLIENT UNPAUSE`. */
export function unpause(_: readonly Buffer[], __: Client, server: ServerContext): string {
  endPause(server);
  return encode.OK;
}

/** Lets all paused clients continue. */
export function endPause(server: ServerContext): void {
  server.counters.set('allPausedUntilMs', 0);
  server.counters.set('writesPausedUntilMs', 0);
  // If the other thread is too busy, the timers of its clients resume them.
  resumeClients(server).catch(logBug);
}

/** Delays the requests of one client during a pause. */
export class ClientPause {
  readonly #client: Client;
  readonly #server: ServerContext;
  #timer: NodeJS.Timeout | undefined;

  constructor(client: Client, server: ServerContext) {
    this.#client = client;
    this.#server = server;
  }

  /** Whether requests have to pass {@link defers}. */
  get isActive(): boolean {
    return this.#client.blocking.isPaused || this.#remainingMs(true) > 0;
  }

  /** Returns whether the next request has to wait. If so, the connection dispatches it again later. */
  defers(writes: boolean): boolean {
    const remainingMs = this.#remainingMs(writes);
    this.#setPaused(remainingMs > 0);
    if (remainingMs <= 0) return false;
    const { connection } = this.#client;
    if (this.#timer === undefined) connection.onClose(() => this.#setPaused(false));
    const check = () => (connection.hasGone() ? connection.destroy() : connection.resume());
    this.#timer = setTimeout(check, Math.min(remainingMs, CHECK_EVERY_MS));
    return true;
  }

  #remainingMs(writes: boolean): number {
    const untilMs = this.#server.counters.get(writes ? 'writesPausedUntilMs' : 'allPausedUntilMs');
    return untilMs === 0 ? 0 : untilMs - this.#server.nowMs();
  }

  #setPaused(isPaused: boolean): void {
    clearTimeout(this.#timer);
    this.#server.counters.add('blockedClients', Number(isPaused) - Number(this.#client.blocking.isPaused));
    this.#client.blocking.isPaused = isPaused;
  }
}

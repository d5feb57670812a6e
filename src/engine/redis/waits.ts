/** Blocking commands. Each one waits on a connection of its own. */

import { backOff } from '../../base/backoff.ts';
import { logBug } from '../../base/bugs.ts';
import type { HoldfastError } from '../../base/errors.ts';
import { performance } from '../../base/timers.ts';
import { unwatchAbort, watchAbort } from '../../base/wait.ts';
import { parseBlocking } from '../../commands/blocking/blocking-request.ts';
import { requestOf } from '../../commands/client-api.ts';
import type { AttemptRunner, BlockingExecutor, Request, WaitEnd } from '../../commands/executor.ts';
import type { ReplyValue } from '../../native/addon.ts';
import { keysOf, single } from './exchange.ts';
import type { Exchange } from './link.ts';
import type { RedisServer } from './server.ts';
import type { Destination, RedisServers } from './servers.ts';

export class RedisWaits implements BlockingExecutor {
  readonly #servers: RedisServers;
  readonly #closed = new AbortController();

  constructor(servers: RedisServers) {
    this.#servers = servers;
  }

  async wait(request: Request, runner: AttemptRunner<ReplyValue>, end: WaitEnd = {}): Promise<ReplyValue> {
    const { timeoutMs, signal } = end;
    signal?.throwIfAborted();
    const parsed = parseBlocking(request);
    if (parsed === undefined && !mayBeNewerRead(request)) return runner.run(request);
    const startMs = performance.now();
    const blocking = (await parsed?.resolveIds?.((argv) => runner.run(requestOf(argv)))) ?? parsed;
    const resolved = blocking?.requestFor([...blocking.keys.keys()]) ?? request;
    const signals = [this.#closed.signal, ...(signal === undefined ? [] : [signal])];
    return this.#servers.run(this.#servers.slotOf(blocking?.keys ?? keysOf([request])), (destination) => {
      const timed =
        timeoutMs === undefined ? resolved : withTimeout(resolved, startMs + timeoutMs - performance.now());
      return block(destination, { ...single(timed, runner.format === 'bytes'), blocks: true }, signals);
    });
  }

  /** Ends all waits with `error`. A wait that has already removed an element still returns it. */
  refuse(error: HoldfastError): void {
    this.#closed.abort(error);
  }
}

/**
 * The server may accept an option that our parser refuses, such as `MAXCOUNT` of Redis 8.10. Such a request must not block
 * the shared connection.
 */
function mayBeNewerRead({ argv, command }: Request): boolean {
  return command.name.startsWith('xread') && argv.some((argument) => /^block$/i.test(String(argument)));
}

/** Sets the timeout in the request of a blocking method. */
function withTimeout({ argv, command }: Request, timeoutMs: number): Request {
  // Redis rounds down, and 0 means no timeout.
  const ms = Math.max(2, Math.ceil(timeoutMs));
  if (command.name.startsWith('xread')) return { argv: argv.with(2, ms), command };
  return { argv: argv.with(command.name.endsWith('mpop') ? 1 : -1, ms / 1000), command };
}

/** Runs a blocking command until its reply. An aborted signal asks the server to end it, so no element is lost. */
async function block(
  { server, send }: Destination,
  exchange: Exchange,
  signals: readonly AbortSignal[],
): Promise<ReplyValue> {
  for (const signal of signals) signal.throwIfAborted();
  const link = await server.borrow();
  const id = link
    .ask('CLIENT', 'ID')
    .catch(logBug)
    .then((reply) => String(reply ?? ''));
  let isBlocked = true;
  const stop = (): void =>
    void unblock(server, id, () => isBlocked).catch((error) => {
      logBug(error);
      link.close();
    });
  try {
    for (const signal of signals) signal.throwIfAborted();
    for (const signal of signals) watchAbort(signal, stop);
    const reply = await send(link, exchange);
    if (reply === null) for (const signal of signals) signal.throwIfAborted();
    return reply;
  } finally {
    isBlocked = false;
    for (const signal of signals) unwatchAbort(signal, stop);
    // A late `CLIENT UNBLOCK` must not end the wait of the next caller.
    if (signals.some(({ aborted }) => aborted)) link.close();
    server.giveBack(link);
  }
}

/** Repeats `CLIENT UNBLOCK`, because it can overtake the blocking command. */
async function unblock(server: RedisServer, id: Promise<string>, isBlocked: () => boolean): Promise<void> {
  for (let failures = 1; isBlocked(); failures++) {
    if ((await (await server.shared()).ask('CLIENT', 'UNBLOCK', await id)) === 1) return;
    await backOff(failures);
  }
}

import { createHash } from 'node:crypto';
import { keptCopy } from '../../base/kept-bytes.ts';
import type { Request } from '../../commands/executor.ts';
import type { CommandFact, Encoded } from '../../native/addon.ts';
import type { Dispatched } from '../command.ts';
import { storeCommandOf } from '../reference/requests.ts';

/** The replies of a store that cannot commit for now. */
const STALLED = /^-(MISCONF|CLUSTERDOWN|TRYAGAIN|NO_QUORUM|TIMEOUT) /;
const SCRIPTS_MAX = 64;
const SCRIPT_BYTES_MAX = 64 * 1024;
const SHA_BYTES = 40;
const EVAL = Buffer.from('EVAL');

type Call = Pick<Request, 'argv' | 'command'>;

const isEval = ({ command }: Call): boolean => command.name === 'eval';

/**
 * The scripts of one connection whose `EVAL` failed during a stall, so that the store never loaded them.
 *
 * ioredis sends a script's source once per connection, whatever the reply, and then uses `EVALSHA`. It does not notice a
 * `NOSCRIPT` inside the reply to `EXEC`. So its transactions, such as BullMQ's flows, would keep failing after the stall.
 */
export class RefusedScripts {
  readonly #sources = new Map<string, Buffer>();

  /** Remembers or forgets the scripts in `calls`, depending on their `reply`. Returns `reply`. */
  watch(calls: readonly Call[], reply: Dispatched): Dispatched {
    if (reply === undefined || !calls.some(isEval)) return reply;
    if (reply instanceof Promise) void reply.then((encoded) => this.#settled(calls, encoded));
    else this.#settled(calls, reply);
    return reply;
  }

  /** Turns the `EVALSHA` of a refused script into `EVAL`, and leaves other commands unchanged. */
  restore(argv: readonly Buffer[], command: CommandFact): [readonly Buffer[], CommandFact] {
    const hasSha = command.name === 'evalsha' && argv[1]?.length === SHA_BYTES;
    const source = hasSha && this.#sources.get(String(argv[1]));
    if (!source) return [argv, command];
    return [[EVAL, source, ...argv.slice(2)], storeCommandOf('EVAL') as CommandFact];
  }

  #settled(calls: readonly Call[], reply: Encoded): void {
    const isRefused = typeof reply === 'string' && STALLED.test(reply);
    if (!isRefused && this.#sources.size === 0) return;
    for (const source of calls.filter(isEval).map(({ argv }) => argv[1])) {
      if (!Buffer.isBuffer(source) || source.length > SCRIPT_BYTES_MAX) continue;
      const sha = createHash('sha1').update(source).digest('hex');
      if (!isRefused) this.#sources.delete(sha);
      // Without a copy, the source would keep the whole input buffer alive.
      else if (this.#sources.size < SCRIPTS_MAX) this.#sources.set(sha, keptCopy(source));
    }
  }
}

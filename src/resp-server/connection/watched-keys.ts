import { Watcher } from '../../commands/api/watch.ts';
import type { Request } from '../../commands/executor.ts';
import type { Encoded, ReplyEncoding } from '../../native/addon.ts';
import type { RequestPath } from '../../requests/path.ts';
import type { Plan } from '../../requests/plan.ts';
import { RESP } from '../../requests/reply-format.ts';
import * as encode from '../../resp/codec/encode.ts';

type Pending = Encoded | Promise<Encoded>;

const CONFLICT = '-CONFLICT ';

function startsWith(reply: Encoded, start: string): boolean {
  return (typeof reply === 'string' ? reply : reply.toString('latin1', 0, start.length)).startsWith(start);
}

/** Calls `next` with the reply of `start`, or with its exception as an error reply. */
function andThen(start: () => Pending, next: (reply: Encoded) => Encoded): Pending {
  try {
    const reply = start();
    return reply instanceof Promise ? reply.catch(encode.failure).then(next) : next(reply);
  } catch (thrown) {
    return next(encode.failure(thrown));
  }
}

/** The keys that a client watches from `WATCH` until its next `EXEC` or `UNWATCH`. */
export class WatchedKeys {
  readonly #path: RequestPath;
  #watcher: Watcher | undefined;
  /** Whether a `WATCH` has failed. A client with pipelining may not notice it, so `EXEC` must not run. */
  #hasFailed = false;

  constructor(path: RequestPath) {
    this.#path = path;
  }

  /** Whether `EXEC` has a condition, and therefore goes through the log. */
  get any(): boolean {
    return this.#watcher !== undefined;
  }

  /** Watches keys, and returns the reply to `WATCH`. */
  add(keys: readonly Buffer[], database: number): Pending {
    this.#watcher ??= new Watcher();
    const watcher = this.#watcher;
    const start = (): Pending => {
      const request = watcher.add(keys, database);
      return request === undefined ? encode.OK : this.#execute(request);
    };
    return andThen(start, (reply) => {
      if (watcher === this.#watcher && startsWith(reply, '-')) this.#hasFailed = true;
      return reply;
    });
  }

  /** Records a `WATCH` that was refused without running. */
  fail(): void {
    this.#watcher ??= new Watcher();
    this.#hasFailed = true;
  }

  /** Ends all watches. */
  clear(): void {
    this.#watcher?.release((request) => this.#execute(request));
    this.#watcher = undefined;
    this.#hasFailed = false;
  }

  /** Returns all requests that {@link exec} would run. The watched keys also decide the shard of a transaction. */
  guard(requests: readonly Request[]): readonly Request[] {
    return this.#watcher?.guard(requests) ?? requests;
  }

  /** Runs a transaction, and ends all watches. Returns a null reply if a watched key has changed. */
  exec(requests: readonly Request[], protocol: ReplyEncoding, plan?: Plan): Pending {
    const watcher = this.#watcher;
    if (watcher === undefined) {
      return requests.length === 0
        ? encode.array([])
        : this.#path.transaction(requests, RESP[protocol], plan);
    }
    if (this.#hasFailed) {
      this.clear();
      return encode.error('EXECABORT Transaction discarded because WATCH has failed.');
    }
    this.#watcher = undefined;
    const start = () => this.#path.transaction(watcher.guard(requests), RESP[protocol], plan);
    return andThen(start, (reply) => {
      if (startsWith(reply, CONFLICT)) return encode.nilArray(protocol);
      if (startsWith(reply, '-')) watcher.release((request) => this.#execute(request));
      return reply;
    });
  }

  #execute(request: Request): Pending {
    return this.#path.execute(request, RESP[2]);
  }
}

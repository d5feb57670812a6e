/** Keeps the order of one connection's requests. Several can be pending, but none takes effect before an earlier one. */

import { attempt } from '../base/bugs.ts';
import type { Request } from '../commands/executor.ts';
import type { Argument, Encoded } from '../native/addon.ts';
import { failure } from '../resp/codec/encode.ts';
import { Commands, type Operation } from './operation.ts';
import type { RequestPath } from './path.ts';
import { type Facts, mayFollow, type Pending, type Plan, planOf, type Step } from './plan.ts';
import { ReplyBudget } from './reply-budget.ts';
import { RESP } from './reply-format.ts';
import type { Route, ShardId } from './route.ts';

const RESOLVED = Promise.resolve();

/** What the order needs to know of an operation. */
type Described = Facts & Pick<Operation<unknown>, 'requests'>;

/** Stands for requests whose keys belong to several shards. Their caller may still run some of them, so they run alone. */
const CROSS_SLOT: Described = {
  route: 'all',
  writes: true,
  readsAllKeys: false,
  skipsMemory: true,
  requests: [],
};

/** The client of a connection. */
export interface Caller {
  /**
   * False for clients that do not take the store for one server, and keep the speed of parallel shards: those in cluster
   * mode, our own tools with independent requests, and light clients, whose methods promise the same as those of a peer.
   */
  readonly ordersShards: boolean;
  /** With `copies`, receives the shards that the client has written to, for `WAIT`. */
  readonly writtenShards: Set<ShardId>;
}

/** A reply, or a promise of it that never rejects. `undefined`: try again when a pending request has ended. */
export type Started<R> = R | Promise<R | Encoded> | undefined;

/** The pending requests of one connection. */
export class RequestOrder implements Pending {
  readonly path: RequestPath;
  step: Step | undefined;
  hasAnnouncedWrites = false;
  readonly #caller: Caller;
  readonly #budget = new ReplyBudget();
  #count = 0;
  /** The shard of the pending requests, or `all` if they may not share one. */
  #route: Route = 'all';
  /** Whether a request has become pending since the last microtask. Further reads until then share its barrier or log entry. */
  #hasNewRequest = false;

  constructor(path: RequestPath, caller: Caller) {
    this.path = path;
    this.#caller = caller;
  }

  get isIdle(): boolean {
    return this.#count === 0;
  }

  /** Starts an operation, unless it has to wait. `fail` returns its reply if it rejects. */
  start<R extends Encoded | Encoded[]>(operation: Operation<R>, fail = failure): Started<R> {
    const plan = this.#admit(operation);
    return plan && this.#add(operation, plan, this.path.run(operation, plan), fail);
  }

  /** Like {@link start}, for a caller that runs `requests`, or parts of them, by itself. It must follow the plan. */
  startWith(requests: readonly Request[], run: (plan: Plan) => Encoded | Promise<Encoded>): Started<Encoded> {
    const operation = this.#describe(requests);
    const plan = this.#admit(operation);
    return plan && this.#add(operation, plan, run(plan), failure);
  }

  /**
   * Returns whether something may start that needs the connection for itself, such as a blocking command. `requests` are
   * those that it sends.
   */
  admitsAlone(requests: readonly Request[] = []): boolean {
    if (this.isIdle && this.path.forwards) this.#noteWrites(this.#describe(requests));
    return this.isIdle;
  }

  /** Stores the intents of writes that have not started yet (rule F12). */
  announce(argv: readonly Argument[], input: Buffer): void {
    if (this.path.announceWrites(argv, input)) this.hasAnnouncedWrites = true;
  }

  #describe(requests: readonly Request[]): Described {
    const [first] = requests;
    const { shardCount } = this.path;
    const build = () =>
      first !== undefined && requests.length === 1
        ? Commands.command(first, RESP[0], shardCount)
        : Commands.transaction(requests, RESP[0], shardCount);
    return attempt(build) ?? CROSS_SLOT;
  }

  /** Returns the plan, or `undefined` if the operation has to wait. */
  #admit(operation: Described): Plan | undefined {
    const plan = planOf(operation, this, this.path);
    if (this.isIdle || plan.step === 'refuse') return plan;
    if (!mayFollow(plan, this) || !this.#sharesShard(operation.route)) return undefined;
    return operation.writes || this.#admitRead(operation) ? plan : undefined;
  }

  /**
   * A log orders only the requests of its own shard. Suppose that a client sends `SET job x` and `PUBLISH ready job`
   * together. If the shard of the message committed first, a subscriber would not find the job. Likewise, a later read could
   * return an older state than an earlier read of another shard. So all pending requests belong to one shard, and a request
   * for all shards runs alone.
   */
  #sharesShard(route: Route): boolean {
    return !this.#ordersShards || (route !== 'all' && route === this.#route);
  }

  get #ordersShards(): boolean {
    return this.path.shardCount > 1 && this.#caller.ordersShards;
  }

  /** Returns whether a read may join the pending requests. If so, reserves the memory for its reply. */
  #admitRead({ route, requests }: Described): boolean {
    const isHosted = !this.path.lacks(route);
    if (this.#budget.isUsedUp || (isHosted && this.#awaitsLease)) return false;
    if (isHosted) this.#budget.reserve(requests, this.path.handle);
    else this.#budget.reserveGuess(requests);
    return true;
  }

  /**
   * Whether the next read waits for the pending requests, so that it can use a lease afterwards. Suppose that a busy
   * client sends a read while each barrier or log entry is in flight. If each of these reads began another one, a request
   * would always be pending, and the client would never read from memory again.
   *
   * Reads do not wait while a readable shard has no lease. That shard may have lost its majority, and its pending
   * requests would hold up those of the other shards until they time out. Nor do they wait for reads of a shard that
   * this process does not host, which never has a lease.
   */
  get #awaitsLease(): boolean {
    return !this.#hasNewRequest && !this.#budget.hasGuessed && this.path.handle.asksForLease();
  }

  #add<R extends Encoded | Encoded[]>(
    operation: Described,
    { step }: Plan,
    reply: R | Promise<R>,
    fail: (error: unknown) => Encoded,
  ): R | Promise<R | Encoded> {
    if (!(reply instanceof Promise)) return reply;
    if (step === 'refuse') return reply.catch(fail);
    if (this.path.forwards) this.#noteWrites(operation);
    // A client can leave cluster mode, or change its protocol, while requests are pending.
    if (!this.#ordersShards) this.#route = 'all';
    else if (this.isIdle) this.#route = operation.route;
    this.step = step;
    this.#count++;
    if (!this.#hasNewRequest) void RESOLVED.then(this.#endTurn);
    this.#hasNewRequest = true;
    return reply.then(this.#remove, (error) => this.#remove(fail(error)));
  }

  readonly #endTurn = (): void => {
    this.#hasNewRequest = false;
  };

  readonly #remove = <R extends Encoded | Encoded[]>(reply: R): R => {
    if (!Array.isArray(reply)) this.#budget.received(reply.length);
    if (--this.#count > 0) return reply;
    this.step = undefined;
    this.#budget.release();
    return reply;
  };

  #noteWrites({ writes, route }: Described): void {
    if (!writes) return;
    for (let shard = 0; shard < this.path.shardCount; shard++)
      if (route === 'all' || route === shard) this.#caller.writtenShards.add(shard);
  }
}

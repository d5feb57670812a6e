/** The methods for commands that have no row in the command table, because they talk to other processes. */
import type { Duplex } from 'node:stream';
import { HoldfastError } from '../base/errors.ts';
import { trueOrFalse } from '../base/option-checks.ts';
import { AsyncCommands } from '../commands/api/async.ts';
import { Meter } from '../commands/api/meter.ts';
import { count, positive } from '../commands/arguments.ts';
import { install } from '../commands/client-api.ts';
import { checkNames } from '../commands/options.ts';
import type { Argument, ReplyValue } from '../native/addon.ts';
import { RespClient } from '../resp/client/resp-client.ts';
import { thrownBy } from '../resp/codec/encode.ts';
import type { Engine } from './engine.ts';
import { refusalOf } from './refusals.ts';

const TIMEOUT_MS = 10_000;

/** Options for `waitaof`. */
export interface WaitaofOptions {
  /**
   * Whether to wait for this peer's disk. For a light client, this means the peer it is connected to. Default: true.
   */
  local?: boolean | undefined;
  /** The number of other peers to wait for. Default: 0. */
  peers?: number | undefined;
  /** Milliseconds to wait before returning the counts reached so far, at least 1. Default: 10,000. */
  timeoutMs?: number | undefined;
}

/** The result of `waitaof`: which peers have synced the preceding writes to disk. */
export interface SyncedCopies {
  /** Whether this peer has synced the writes. */
  local: boolean;
  /** How many other peers have synced the writes. */
  peers: number;
}

/** Store commands that bypass the log. Transactions and scripts cannot contain them. */
export abstract class ServerCommands extends AsyncCommands<string> {
  readonly #kind: Engine['kind'];

  /** @internal */
  constructor(name: string, engine: Engine) {
    super(engine.executor(false), false, new Meter(name));
    this.#kind = engine.kind;
  }

  /** @internal Opens a connection for a Redis client of this thread. */
  abstract connectClient(): Promise<Duplex>;

  /**
   * Waits until all acknowledged writes are synced to disk, and returns `{local, peers}`. On timeout, the counts may be
   * lower than requested. Only peers with `dir` and the default `fsync: 'always'` count. If all members have these
   * options, a majority has already synced each acknowledged write. A restricted user also needs `DBSIZE`.
   *
   * Redis: `WAITAOF`.
   * @throws HoldfastError `ERR` on a peer with `fsync: 'everysec'`, and for `local` on a peer without `dir`;
   * `NOT_SUPPORTED` on Redis; any read error.
   * @example
   * const { local, peers } = await store.waitaof({ peers: 1 });
   * if (!local || peers < 1) throw new Error('the payment is not on two disks yet');
   */
  waitaof(options?: WaitaofOptions): Promise<SyncedCopies> {
    checkNames('waitaof', options ?? {}, ['local', 'peers', 'timeoutMs']);
    const { local = true, peers = 0, timeoutMs = TIMEOUT_MS } = options ?? {};
    return this.#waitaof([
      'WAITAOF',
      Number(trueOrFalse(local, "option 'local'")),
      count(peers, "option 'peers'"),
      positive(timeoutMs, "option 'timeoutMs'"),
    ]);
  }

  async #waitaof(argv: readonly Argument[]): Promise<SyncedCopies> {
    // Redis waits only for the writes of the same connection, so it would confirm a new one at once.
    if (this.#kind === 'redis') throw refusalOf(this.#kind, 'syncs');
    // The command covers what its peer has applied. After a read of all shards, that includes the writes of other peers.
    await this.dbsize();
    const [local, peers] = (await this.#ask(argv)) as [number, number];
    return { local: local === 1, peers };
  }

  /** Runs a command on a connection of its own, because it delays all later requests of its connection. */
  async #ask(argv: readonly Argument[]): Promise<ReplyValue> {
    const client = new RespClient(await this.connectClient(), 'the connection to the store');
    const {
      replies: [reply],
      failure,
    } = await client.tryPipeline([argv]);
    client.close();
    if (reply instanceof HoldfastError) throw thrownBy(reply);
    if (reply !== undefined) return reply;
    throw new HoldfastError('IO', `the connection closed before the reply to ${argv[0]}`, {
      cause: failure,
      mayTakeEffect: true,
    });
  }
}

install(ServerCommands.prototype, {});

/** A connection of the tools for restores and backups. It needs no package, and never repeats a request. */
import { HoldfastError } from '../errors.js';
import type { Argument, ReplyValue } from '../native/addon.js';
import type { ByteSource } from './byte-source.js';
import type { RedisAddress } from './redis-address.js';
import { type ConnectLimits, failureOf, inTime } from './redis-client.js';
import { connectedTo, serverError } from './replica.js';

/** The result of requests that were sent together. */
export interface PipelineResult {
  /** The replies in the order of the requests. An error reply is a HoldfastError. */
  readonly replies: readonly ReplyValue[];
  /** Set if the connection has failed. The requests after the last of `replies` may have taken effect. */
  readonly failure?: HoldfastError;
}

/** A connection to a Redis server, or to a peer's port for Redis clients. Several pipelines can be pending. */
export class RedisConnection {
  readonly #source: ByteSource;
  readonly #address: RedisAddress;
  readonly #limits: ConnectLimits;
  readonly #closing = new AbortController();
  /** The result of the newest pipeline. The next one reads its replies after it. */
  #last: Promise<PipelineResult> = Promise.resolve({ replies: [] });

  private constructor(source: ByteSource, address: RedisAddress, limits: ConnectLimits) {
    this.#source = source;
    this.#address = address;
    this.#limits = limits;
  }

  /**
   * Connects, authenticates and selects the database. The signal of `limits` does not close an open connection, so
   * that a restore that ends early still receives the replies to its last requests.
   *
   * @param silenceMs - The connection is closed after this time without data in either direction. Default: never.
   * @throws HoldfastError `IO`; `PROTOCOL`; the code of a server error.
   */
  static async open(address: RedisAddress, limits: ConnectLimits, silenceMs = 0): Promise<RedisConnection> {
    const attempt = new AbortController();
    const reach = { timeoutMs: limits.timeoutMs, silenceMs, signal: attempt.signal };
    try {
      return new RedisConnection(await inTime(limits, connectedTo(address, reach)), address, limits);
    } catch (error) {
      attempt.abort();
      throw error instanceof HoldfastError ? error : failureOf(error, address);
    }
  }

  get isClosed(): boolean {
    return this.#source.isClosed;
  }

  /** Aborted by {@link close}, and when a request notices that the connection has failed. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Sends requests together, without a time limit. Never rejects. */
  pipeline(requests: readonly (readonly Argument[])[]): Promise<PipelineResult> {
    this.#source.send(...requests);
    this.#last = this.#last.then(({ failure }) =>
      failure === undefined ? this.#read(requests.length) : { replies: [], failure },
    );
    return this.#last;
  }

  /** Sends a request. Rejects with an error of the server or the connection, or after the time limit. */
  async call(...argv: readonly string[]): Promise<ReplyValue> {
    const { replies, failure } = await inTime(this.#limits, this.pipeline([argv])).catch((error) => {
      throw failureOf(error, this.#address);
    });
    if (failure !== undefined) throw failure;
    const [reply = null] = replies;
    if (reply instanceof HoldfastError) throw serverError(this.#source.label, reply.message);
    return reply;
  }

  /**
   * Asks a holdfast peer to accept the keys of all shards on this connection, even if its port has the option `cluster`.
   * Requests for different shards may then overtake each other.
   * Every user may send this request. Returns false for another server, which does not know the command.
   */
  async enableForwarding(): Promise<boolean> {
    return this.call('HOLDFAST.FORWARD', 'UNORDERED').then(
      () => true,
      (error: HoldfastError) => (['IO', 'PROTOCOL'].includes(error.code) ? Promise.reject(error) : false),
    );
  }

  /** Closes the connection at once. Pending requests fail, with `reason` if it is given. */
  close(reason?: HoldfastError): void {
    this.#source.close(reason);
    this.#closing.abort();
  }

  async #read(count: number): Promise<PipelineResult> {
    const replies: ReplyValue[] = [];
    try {
      await this.#source.readReplies(count, replies);
      return { replies };
    } catch (error) {
      this.close();
      return { replies, failure: error instanceof HoldfastError ? error : failureOf(error, this.#address) };
    }
  }
}

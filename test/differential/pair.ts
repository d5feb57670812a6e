import { Keyspace } from 'holdfast';
import { Redis as Client, Command } from 'ioredis';
import type { Redis, ServerKind } from '../support/redis.ts';
import { comparable, equal, meantDifference } from './compare.ts';
import type { Comparable, Request } from './families/family.ts';
import { UNKNOWN } from './generate.ts';
import { NOT_SENT } from './servers.ts';

/** Settings of the redis-server that is asked: a keyspace is one database. */
export const ONE_DATABASE = ['--databases', '1'];

/** Both replies to a request. */
export interface Answers {
  readonly request: Request;
  readonly redis: Comparable;
  readonly ours: Comparable;
  /** Why they may differ, `'equal'` if they do not, and `undefined` if they differ and must not. */
  readonly verdict: string | undefined;
}

/** Verdict of equal replies. */
export const EQUAL = 'equal';

/**
 * A real Redis and a keyspace, side by side: every request goes to both.
 *
 * Both are empty at first.
 */
export class Pair implements AsyncDisposable {
  readonly #client: Client;
  readonly #server: ServerKind;
  #keyspace = new Keyspace();

  constructor(redis: Redis) {
    this.#server = redis.kind;
    this.#client = new Client({ port: redis.port, host: '127.0.0.1', stringNumbers: true });
  }

  /** Empties both. */
  async clear(): Promise<void> {
    await this.#client.flushall();
    this.#keyspace.close();
    this.#keyspace = new Keyspace();
  }

  /** Whether both sides have the same data after a request, as far as is known. */
  canCompare(request: Request): boolean {
    return !NOT_SENT.some(({ servers, applies }) => servers.includes(this.#server) && applies(request));
  }

  /** The replies to a sequence of requests. */
  async ask(requests: readonly Request[]): Promise<Answers[]> {
    const theirs = await this.#askAll(requests);
    return requests.map((request, i) => {
      const redis = comparable(request, theirs[i]);
      const ours = comparable(request, this.#askKeyspace(request));
      const verdict = equal(redis, ours) ? EQUAL : meantDifference(this.#server, request, redis, ours);
      return { request, redis, ours, verdict };
    });
  }

  /** All keys of the keyspace, each with its type. */
  keys(): { key: Buffer; type: string }[] {
    return this.#keyspace.bytes.keys('*').map((key) => ({ key, type: this.#keyspace.type(key) }));
  }

  /** Valkey 9.1 stopped executing one of these long pipelines, with requests in its buffer. So it gets single requests. */
  async #askAll(requests: readonly Request[]): Promise<unknown[]> {
    if (this.#server !== 'Valkey') return Promise.all(requests.map((request) => this.#askRedis(request)));
    const replies = [];
    for (const request of requests) replies.push(await this.#askRedis(request));
    return replies;
  }

  async #askRedis([name = '', ...words]: Request): Promise<unknown> {
    // The client reshapes the arguments of commands that it knows by their names in lower case.
    const sent = UNKNOWN.test(String(name)) ? String(name) : String(name).toUpperCase();
    const command = new Command(sent, words);
    // It would also flatten the pairs in a RESP3 reply, whatever the case of the name.
    command.transformReply = (reply) => reply;
    this.#client.sendCommand(command);
    return command.promise.catch((error: unknown) => error);
  }

  #askKeyspace([name = '', ...words]: Request): unknown {
    try {
      return this.#keyspace.bytes.call(name, ...words);
    } catch (error) {
      return error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#client.disconnect();
    this.#keyspace.close();
  }
}

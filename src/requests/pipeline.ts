/**
 * Pipelines: consecutive requests of a Redis client that need no checks in JavaScript. Native code parses them, so they
 * take the request path as one operation, without an object for each request or argument.
 */

import { logBug } from '../base/bugs.ts';
import { stopwatchMs } from '../base/histogram.ts';
import type { Request } from '../commands/executor.ts';
import { type Encoded, type NativeHandle, native, type ReplyEncoding } from '../native/addon.ts';
import type { AsyncHandle } from '../native/addon-nonblocking.ts';
import { PipelineState as At } from '../native/pipeline.ts';
import { timeSlice } from '../native/time-slice.ts';
import { failure } from '../resp/codec/encode.ts';
import type { ReaderThreads, Sender } from './logs.ts';
import type { Operation } from './operation.ts';
import type { RequestOrder } from './order.ts';
import { notReady } from './path.ts';
import { decodeBytes, RESP } from './reply-format.ts';
import type { ShardId } from './route.ts';

/** The client's settings when its requests arrive. */
export interface PipelineClient {
  readonly database: number;
  readonly protocol: ReplyEncoding;
  /** Its address and name, for the slow log. */
  readonly label: string;
  /** Whether only the leader may answer its reads from memory, because a follower has to redirect it. */
  readonly needsLeader: boolean;
  /** Returns whether this process serves these requests of the client. */
  isServed(shard: ShardId, onlyReads: boolean): boolean;
}

/** The result of {@link startPipeline}. */
export interface StartedPipeline {
  /** The number of the requests, and their size in the input. */
  readonly count: number;
  readonly bytes: number;
  /** The promise never rejects. `undefined`: they have to wait for the pending requests, and none has started. */
  readonly replies: Encoded | Promise<Encoded | Encoded[]> | undefined;
  /** The name of the last command. */
  readonly lastCommand: string;
}

const WAITING: StartedPipeline = { count: 0, bytes: 0, replies: undefined, lastCommand: '' };
const COMMANDS = native.commandTable();
const NO_REQUESTS: readonly Request[] = [];

/** The arguments and results of the current native call. */
const state = new Int32Array(At.length);
const resultAt = (index: number): number => state[index] ?? 0;

function prepare(start: number, { database, protocol, needsLeader }: PipelineClient): void {
  state[At.start] = start;
  state[At.database] = database;
  state[At.protocol] = protocol;
  state[At.needsLeader] = Number(needsLeader);
}

function started(
  replies: StartedPipeline['replies'],
  count: number,
  bytes: number,
  row: number,
): StartedPipeline {
  return { count, bytes, replies, lastCommand: COMMANDS[row]?.name ?? '' };
}

/**
 * Starts the requests in `input` from `start` on, as far as they can run together. Returns `undefined` if the caller has to
 * parse the first one, and start it as a command.
 */
export function startPipeline(
  order: RequestOrder,
  input: Buffer,
  start: number,
  client: PipelineClient,
): StartedPipeline | undefined {
  const { path } = order;
  prepare(start, client);
  state[At.awaitsPushes] = Number(path.blockedClients.awaitPushes);
  const ready = order.isIdle ? path.handle.runPipeline(input, state, client.label) : '';
  if (ready !== '') return started(ready, resultAt(At.count), resultAt(At.end) - start, resultAt(At.lastRow));
  // The log would also refuse the reads of a pipeline, although memory can answer them.
  if (!path.isAccepting) return undefined;
  path.handle.measurePipeline(input, state, false);
  // The replies to reads of a shard that is hosted elsewhere can have any size, so each read needs its own budget.
  if (path.lacks(resultAt(At.shard))) path.handle.measurePipeline(input, state, true);
  if (resultAt(At.count) === 0 || !client.isServed(resultAt(At.shard), resultAt(At.writes) === 0))
    return undefined;
  const pipeline = new Pipeline(input.subarray(start, resultAt(At.end)), client);
  // Memory is not tried again, so the replies always come as a promise.
  const replies = order.start(pipeline, pipeline.fail) as StartedPipeline['replies'];
  return replies === undefined ? WAITING : started(replies, pipeline.count, pipeline.bytes, pipeline.lastRow);
}

const isError = (reply: Encoded): boolean => reply[0] === '-' || reply[0] === 0x2d;

/** Requests for one shard that memory could not answer. If one writes, they all use the log. */
class Pipeline implements Operation<Encoded[]> {
  readonly requests = NO_REQUESTS;
  readonly readsAllKeys = false;
  /** {@link startPipeline} has already tried it, if the order allowed that. */
  readonly skipsMemory = true;
  readonly route = resultAt(At.shard);
  readonly writes = resultAt(At.writes) !== 0;
  /** These three fields describe the requests that have started, which {@link send} can shorten. */
  count = resultAt(At.count);
  lastRow = resultAt(At.lastRow);
  bytes: number;
  readonly #input: Buffer;
  readonly #client: PipelineClient;

  /** `state` must have the results of `measurePipeline`. */
  constructor(input: Buffer, client: PipelineClient) {
    this.bytes = input.length;
    this.#input = input;
    this.#client = client;
  }

  readonly fail = (error: unknown, count = this.count): string => failure(error).repeat(count);

  beforeBarrier(handle: NativeHandle): this {
    handle.findIntents([], this.#input);
    return this;
  }

  /** One native call ends after a limited size of replies. The replies so far stand, even if the other reads fail. */
  run(handle: NativeHandle, readerThreads?: ReaderThreads): Encoded[] | Promise<Encoded[]> {
    const replies: Encoded[] = [];
    let left = this.count;
    const fail = (error: unknown) => [...replies, this.fail(error, left)];
    try {
      for (let start = 0; left > 0; start = resultAt(At.end)) {
        prepare(start, this.#client);
        const ready = handle.runPipeline(this.#input, state, this.#client.label);
        if (ready === '') return this.#defer(handle, readerThreads).then((rest) => [...replies, rest], fail);
        timeSlice.note(stopwatchMs());
        replies.push(ready);
        left -= resultAt(At.count);
      }
      return replies;
    } catch (error) {
      return fail(error);
    }
  }

  /** Resolves to the replies of all reads from the position in `state` on. */
  #defer(handle: NativeHandle, readerThreads?: ReaderThreads): Promise<Encoded> {
    const input = this.#input;
    const defer = (id: number) => (handle as AsyncHandle).deferPipeline(input, state, this.#client.label, id);
    const replies = readerThreads?.start(input.length, decodeBytes, defer);
    return (replies as Promise<Buffer> | undefined) ?? Promise.reject(notReady());
  }

  send(sender: Sender, handle: NativeHandle, isPatient: boolean): Promise<Encoded[]> {
    prepare(0, this.#client);
    const requests = handle.encodePipeline(this.#input, state);
    this.count = resultAt(At.count);
    this.bytes = resultAt(At.end);
    this.lastRow = resultAt(At.lastRow);
    const startedAtMs = stopwatchMs();
    const sent = sender.batch({ requests, count: this.count }, RESP[this.#client.protocol].decode, isPatient);
    return sent.then((replies) => this.#record(replies, handle, stopwatchMs() - startedAtMs));
  }

  /** Adds the requests to the statistics. */
  #record(replies: Encoded[], handle: NativeHandle, ms: number): Encoded[] {
    const errors = replies.some(isError) ? replies.map((reply) => (isError(reply) ? String(reply) : '')) : [];
    try {
      prepare(0, this.#client);
      handle.recordPipeline(this.#input, state, this.#client.label, this.count, ms, errors);
    } catch (error) {
      // A closed store has no statistics any more.
      logBug(error);
    }
    return replies;
  }
}

/**
 * The fast path for requests of Redis clients. Without a log, one native call parses and runs consecutive
 * requests. With a log, they become one batch with one promise. The dispatcher runs all other requests one by one.
 */
import { mayBlock } from '../../commands/blocking/blocking-request.js';
import type { EncodedExecutor } from '../../commands/executor.js';
import { type CommandFact, type Encoded, native } from '../../native/addon.js';
import { PipelineState } from '../../native/pipeline.js';
import * as encode from '../../resp-codec/encode.js';
import type { Client } from '../client.js';
import { descriptionOf } from '../command.js';

/** Requests that were started together. */
export interface Pipeline {
  /** The number of the requests, and their size in the input. */
  readonly count: number;
  readonly bytes: number;
  /** All replies together, or a promise of each reply. It never rejects. */
  readonly replies: Encoded | Promise<Encoded[]>;
}

const COMMANDS = native.commandTable();

function stateFor(isAllowed: (command: CommandFact) => boolean): Int32Array {
  const state = new Int32Array(PipelineState.allowed + COMMANDS.length);
  state.set(
    COMMANDS.map((command) => Number(isAllowed(command))),
    PipelineState.allowed,
  );
  return state;
}

/** The dispatcher counts subcommands, and sends the source of `EVAL` to all shards. Internal commands have no description. */
function isPlain(command: CommandFact): boolean {
  const description = descriptionOf([Buffer.from(command.name)]);
  return description?.subcommands.length === 0 && !mayBlock(command) && !/^eval(_ro)?$/.test(command.name);
}

const WITH_PUSHES = stateFor(isPlain);
/** Blocked clients of this thread are served between a push and the next request. */
const WITHOUT_PUSHES = stateFor((command) => isPlain(command) && command.push === null);

const isError = (reply: Encoded): boolean => reply[0] === '-' || reply[0] === 0x2d;

/** Starts the pipelines of one client. */
export class Pipelines {
  readonly #executor: EncodedExecutor;
  readonly #client: Client;
  readonly #serves: (shard: number) => boolean;

  /** `serves` returns false if the dispatcher has to redirect the requests for a shard. */
  constructor(executor: EncodedExecutor, client: Client, serves: (shard: number) => boolean) {
    this.#serves = serves;
    this.#executor = executor;
    this.#client = client;
  }

  /**
   * Starts the requests from the position `start` on. Returns `undefined` if the first one needs the dispatcher.
   * `pending`: the number of the client's requests in the log.
   */
  start(input: Buffer, start: number, pending: number): Pipeline | undefined {
    const { handle, blockedClients } = this.#executor;
    const client = this.#client;
    const state = blockedClients.awaitPushes ? WITHOUT_PUSHES : WITH_PUSHES;
    state[PipelineState.start] = start;
    state[PipelineState.database] = client.database;
    state[PipelineState.protocol] = client.protocol;
    const label = `${client.address} ${client.name}`;
    const ready = pending === 0 ? handle.runPipeline(input, state, label) : '';
    const replies = ready === '' ? this.#send(input, state, label, pending) : ready;
    if (replies === undefined) return undefined;
    client.lastCommand = COMMANDS[state[PipelineState.lastRow] ?? 0]?.name ?? '';
    return {
      count: state[PipelineState.count] ?? 0,
      bytes: (state[PipelineState.end] ?? 0) - start,
      replies,
    };
  }

  /** Sends the requests through the log, if there is one. */
  #send(input: Buffer, state: Int32Array, label: string, pending: number): Promise<Encoded[]> | undefined {
    const executor = this.#executor;
    if (executor.batch === undefined) return undefined;
    const requests = executor.handle.encodePipeline(input, state, pending);
    const count = state[PipelineState.count] ?? 0;
    const shard = state[PipelineState.shard] ?? 0;
    // `runPipeline` needs no such check, because it only reads the shards for which this peer holds a lease.
    if (count === 0 || !this.#serves(shard)) return undefined;
    const start = state[PipelineState.start] ?? 0;
    const startedAtMs = native.boottimeMs();
    const batch = { requests, count, failure: encode.failure };
    return executor.batch(shard, batch, this.#client.protocol)?.then((replies) => {
      const errors = replies.some(isError)
        ? replies.map((reply) => (isError(reply) ? String(reply) : ''))
        : [];
      state[PipelineState.start] = start;
      try {
        executor.handle.recordPipeline(input, state, label, count, native.boottimeMs() - startedAtMs, errors);
      } catch {
        // The store is closed, so it has no statistics any more.
      }
      return replies;
    });
  }
}

/**
 * The fast path for requests of Redis clients. One native call parses and runs consecutive requests if they need no log
 * and a lease allows them. Otherwise writes become one batch for the log, and reads share one read barrier.
 * The dispatcher runs all other requests one by one.
 */
import { mayBlock } from '../../commands/blocking/blocking-request.js';
import type { EncodedExecutor } from '../../commands/executor.js';
import { HoldfastError } from '../../errors.js';
import { type CommandFact, type Encoded, type NativeHandle, native } from '../../native/addon.js';
import { PipelineState } from '../../native/pipeline.js';
import * as encode from '../../resp-codec/encode.js';
import type { Client } from '../client.js';
import { descriptionOf } from '../reference/requests.js';

/** Requests that were started together. */
export interface Pipeline {
  /** The number of the requests, and their size in the input. */
  readonly count: number;
  readonly bytes: number;
  /** All replies together, or a promise of each reply. It never rejects. */
  readonly replies: Encoded | Promise<Encoded[]>;
  /** Whether the promise waits for a read barrier or for reads of the leader, instead of the log. */
  readonly awaitsBarrier: boolean;
  /** The shard for which the promise waits. */
  readonly shard: number;
}

/** The pending requests of a client. At most one of the numbers is above 0. */
export interface PendingCounts {
  readonly inLog: number;
  readonly atBarrier: number;
}

/** Returns whether requests for a shard may start now. Otherwise the dispatcher delays, redirects or refuses them. */
export type MayStart = (shard: number, onlyReads: boolean) => boolean;

/** Takes encoded requests for a shard: the log, or the leader if they only read. */
type Target = Pick<EncodedExecutor, 'batch'>;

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
/** See {@link Pipelines.takesOnlyWrites}. */
const ONLY_WRITES = {
  withPushes: stateFor((command) => isPlain(command) && command.write),
  withoutPushes: stateFor((command) => isPlain(command) && command.write && command.push === null),
};

const isError = (reply: Encoded): boolean => reply[0] === '-' || reply[0] === 0x2d;

/** Reads that have waited for a barrier, and the state of their client when they arrived. */
interface Reads extends Pick<Client, 'database' | 'protocol'> {
  readonly requests: Buffer;
  readonly count: number;
  readonly label: string;
}

const failures = (count: number, error: unknown): Encoded[] => new Array(count).fill(encode.failure(error));

/** Returns the replies to all reads. One native call ends after a limited size of replies. */
function runReads(handle: NativeHandle, { requests, count, database, protocol, label }: Reads): Encoded[] {
  const state = WITH_PUSHES;
  const replies: Encoded[] = [];
  let left = count;
  state[PipelineState.end] = 0;
  state[PipelineState.database] = database;
  state[PipelineState.protocol] = protocol;
  try {
    while (left > 0) {
      state[PipelineState.start] = state[PipelineState.end] ?? 0;
      const ready = handle.runPipeline(requests, state, label);
      if (ready === '') throw new HoldfastError('NOT_READY', 'this peer is not ready for reads');
      replies.push(ready);
      left -= state[PipelineState.count] ?? 0;
    }
    return replies;
  } catch (error) {
    return [...replies, ...failures(left, error)];
  }
}

/** Starts the pipelines of one client. */
export class Pipelines {
  protected readonly executor: EncodedExecutor;
  protected readonly client: Client;
  readonly #mayStart: MayStart;

  constructor(executor: EncodedExecutor, client: Client, mayStart: MayStart) {
    this.#mayStart = mayStart;
    this.executor = executor;
    this.client = client;
  }

  /**
   * Starts the requests from the position `start` on. Returns `undefined` if the first one needs the dispatcher.
   *
   * No request overtakes a pending one. After requests in the log, reads go through the log, too. After reads that wait
   * for a barrier, further reads wait for one, and writes are left to the dispatcher.
   */
  start(input: Buffer, start: number, { inLog, atBarrier }: PendingCounts): Pipeline | undefined {
    const { handle, blockedClients } = this.executor;
    const client = this.client;
    let state = blockedClients.awaitPushes ? WITHOUT_PUSHES : WITH_PUSHES;
    state[PipelineState.start] = start;
    state[PipelineState.database] = client.database;
    state[PipelineState.protocol] = client.protocol;
    state[PipelineState.needsLeader] = Number(client.cluster.isEnabled && !client.cluster.readsAnyShard);
    const label = client.info.label;
    const ready = inLog + atBarrier === 0 ? handle.runPipeline(input, state, label) : '';
    let replies: Pipeline['replies'] | undefined = ready === '' ? undefined : ready;
    const onlyWrites = replies === undefined && this.takesOnlyWrites(input, state);
    if (onlyWrites) {
      const forWrites = blockedClients.awaitPushes ? ONLY_WRITES.withoutPushes : ONLY_WRITES.withPushes;
      forWrites.set(state.subarray(0, PipelineState.allowed));
      state = forWrites;
    }
    if (atBarrier === 0) replies ??= this.send(this.executor, input, state, label, inLog);
    const awaitsBarrier = replies === undefined && inLog === 0 && !onlyWrites;
    if (awaitsBarrier) replies = this.#readAfterBarrier(input, state, label);
    if (replies === undefined) return undefined;
    client.info.lastCommand = COMMANDS[state[PipelineState.lastRow] ?? 0]?.name ?? '';
    return {
      count: state[PipelineState.count] ?? 0,
      bytes: (state[PipelineState.end] ?? 0) - start,
      replies,
      awaitsBarrier,
      shard: state[PipelineState.shard] ?? 0,
    };
  }

  /** Whether the dispatcher has to take each read at the start of the input, because the sizes of the replies are unknown. */
  protected takesOnlyWrites(_input: Buffer, _state: Int32Array): boolean {
    return false;
  }

  /** Lets the reads at the start of the input wait for one barrier, if there is a log. */
  #readAfterBarrier(input: Buffer, state: Int32Array, label: string): Promise<Encoded[]> | undefined {
    const executor = this.executor;
    if (executor.afterBarrier === undefined) return undefined;
    executor.handle.measureReads(input, state);
    const count = state[PipelineState.count] ?? 0;
    const shard = state[PipelineState.shard] ?? 0;
    if (count === 0 || !this.#mayStart(shard, true)) return undefined;
    return this.read(input, state, label);
  }

  /** Starts the reads that `state` describes. */
  protected read(input: Buffer, state: Int32Array, label: string): Promise<Encoded[]> | undefined {
    const count = state[PipelineState.count] ?? 0;
    const shard = state[PipelineState.shard] ?? 0;
    // Later input needs a barrier of its own, because a write can be acknowledged between this barrier and its arrival.
    const requests = input.subarray(state[PipelineState.start], state[PipelineState.end]);
    const { database, protocol } = this.client;
    const reads = { requests, count, database, protocol, label };
    return this.executor
      .afterBarrier?.(shard, (handle) => runReads(handle, reads))
      .catch((error) => failures(count, error));
  }

  /** Called before a batch goes to the log of a shard. */
  protected noteWrite(_shard: number): void {}

  /** Sends the requests as one batch, if there is a log. If `pending` is 0, the first one must be a write. */
  protected send(
    target: Target,
    input: Buffer,
    state: Int32Array,
    label: string,
    pending: number,
  ): Promise<Encoded[]> | undefined {
    const executor = this.executor;
    if (target.batch === undefined) return undefined;
    const requests = executor.handle.encodePipeline(input, state, pending);
    const count = state[PipelineState.count] ?? 0;
    const shard = state[PipelineState.shard] ?? 0;
    if (count === 0 || !this.#mayStart(shard, target !== executor)) return undefined;
    if (target === executor) this.noteWrite(shard);
    const start = state[PipelineState.start] ?? 0;
    const startedAtMs = native.boottimeMs();
    const batch = { requests, count, failure: encode.failure };
    return target.batch(shard, batch, this.client.protocol)?.then((replies) => {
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

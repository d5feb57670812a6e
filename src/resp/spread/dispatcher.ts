/** The requests of a connection to a process that lacks some shards. A read that a leader runs counts as one that waits for a barrier. */
import type { Request } from '../../commands/executor.js';
import { routeOf } from '../../engine/router.js';
import type { Encoded } from '../../native/addon.js';
import { PipelineState } from '../../native/pipeline.js';
import type { Client, ServerContext } from '../client.js';
import { Dispatcher } from '../connection/dispatcher.js';
import { Pipelines } from '../connection/pipeline.js';
import { noteWrite } from './wait.js';

export class SpreadDispatcher extends Dispatcher {
  readonly #client: Client;
  readonly #server: ServerContext;

  constructor(client: Client, server: ServerContext) {
    super(server.executor, client, server, SpreadPipelines);
    this.#client = client;
    this.#server = server;
  }

  protected override admitsRead(request: Request): boolean {
    const isBusy = this.logRequests > 0 || this.barrierReads > 0;
    return isBusy && this.#lacks([request]) ? this.#admitsLackedReads(1) : super.admitsRead(request);
  }

  protected override admitsReads(requests: readonly Request[]): boolean {
    return !this.#lacks(requests) || this.#admitsLackedReads(requests.length);
  }

  /** Reads of a lacked shard wait for the earlier writes. In the log, each copy would build replies of an unknown size. */
  #admitsLackedReads(count: number): boolean {
    return this.logRequests === 0 && (this.barrierReads === 0 || this.budget.reserveGuess(count));
  }

  #lacks(requests: readonly Request[]): boolean {
    return this.#shardsOf(requests).some((shard) => this.#server.executor.leaderReads?.lacks(shard));
  }

  protected override noteWrites(requests: readonly Request[]): void {
    for (const shard of this.#shardsOf(requests)) noteWrite(this.#client, shard);
  }

  /** Commands such as `DEBUG POPULATE` choose their shards by themselves. */
  protected override noteOwnCommand(flags: readonly string[]): void {
    if (flags.includes('admin'))
      for (const shard of this.#server.keyspaces.keys()) noteWrite(this.#client, shard);
  }

  /** Another process can run a read. There the ids could name the inbox or trace of an unrelated client. */
  protected override scriptListeners(writes: boolean): string {
    return writes ? super.scriptListeners(writes) : '0 0';
  }

  #shardsOf(requests: readonly Request[]): number[] {
    const { keyspaces } = this.#server;
    try {
      const routes = requests.map(({ argv, command }) => routeOf(argv, command, keyspaces.length));
      return routes.flatMap((route) =>
        route === 'all' ? [...keyspaces.keys()] : route === 'any' ? 0 : route,
      );
    } catch {
      // The executor refuses these requests with the same error.
      return [];
    }
  }
}

class SpreadPipelines extends Pipelines {
  /** The replies of a lacked shard can have any size. */
  protected override takesOnlyWrites(input: Buffer, state: Int32Array): boolean {
    if (super.takesOnlyWrites(input, state)) return true;
    const { handle, leaderReads } = this.executor;
    // Only this function finds the shard of both reads and writes.
    handle.encodePipeline(input, state, 1);
    return state[PipelineState.count] !== 0 && leaderReads?.lacks(state[PipelineState.shard] ?? 0) === true;
  }

  /** Sends the reads to the leader. The input ends after them, because `encodePipeline` would also take the writes that follow. */
  protected override read(input: Buffer, state: Int32Array, label: string): Promise<Encoded[]> | undefined {
    const reads = input.subarray(0, state[PipelineState.end]);
    return this.send(this.executor.leaderReads ?? {}, reads, state, label, state[PipelineState.count] ?? 0);
  }

  protected override noteWrite(shard: number): void {
    noteWrite(this.client, shard);
  }
}

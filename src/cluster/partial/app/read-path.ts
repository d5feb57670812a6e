/** The read path under partial replication. Reads that no lease allows locally go to the leader (rule H2). */

import type { HoldfastError } from '../../../base/errors.js';
import type { ReadStrategy, Request } from '../../../commands/executor.js';
import type { LeaderReads } from '../../../commands/partial-reads.js';
import { decodeBytes, decodeText, ShardClient } from '../../app/client.js';
import {
  clientsOf,
  type ExecutorDeps,
  encodeReplyAs,
  type Operation,
  type ReadPath,
  sendToLog,
} from '../../app/executor.js';
import { asBuffer, type RequestWriter } from '../../entry-payload.js';
import type { FromWorker } from '../../protocol.js';
import { readAllShards } from './all-shards.js';

/** Up to this size, copying a request chunk to the worker is faster than transferring its memory. */
const COPIED_BYTES_MAX = 4 * 1024;

/** The client of a shard that this process may or may not host. */
export class PartialModeClient extends ShardClient {
  /** Whether this process has the keys of the shard, as far as this thread knows. */
  isHosted = false;
  /**
   * The client for forwarded reads. They are linearizable, but can overtake requests pending on the
   * `PartialModeClient`.
   */
  readonly reads: ShardClient = new ReadClient(this.shard, this.channel);

  override receive(message: FromWorker): boolean {
    if (message.type === 'hosting') this.isHosted = message.isHosted;
    if (message.type === 'abandoned' && message.caller === undefined) return this.reads.receive(message);
    if (message.type !== 'outcomes') return super.receive(message);
    this.reads.outcomes(asBuffer(message.outcomes), 0, message.outcomes.length, message.base);
    return true;
  }

  override close(error: HoldfastError): void {
    this.reads.close(error);
    super.close(error);
  }

  override refuse(error: HoldfastError): void {
    this.reads.refuse(error);
    super.refuse(error);
  }
}

/** Returns a shard's client. The thread's clients must be instances of {@link PartialModeClient}. */
export function partialModeClientOf(clients: readonly ShardClient[], shard: number): PartialModeClient {
  const client = clients[shard];
  if (client instanceof PartialModeClient) return client;
  throw new RangeError(`there is no shard ${shard}`);
}

/** Forwards read-only requests to the leader, which executes them in order without using the log (rule H2). */
class ReadClient extends ShardClient {
  protected override readonly wholeBytesMax = Number.POSITIVE_INFINITY;
  protected override readonly mayTakeEffect = false;

  /**
   * While earlier reads are in flight, batches new ones until the end of the event loop turn. Each chunk costs a
   * message, and its replies could not arrive any sooner.
   */
  protected override schedule(flush: () => void): void {
    if (this.pending > this.writer.count) this.channel.defer(flush);
    else super.schedule(flush);
  }

  protected override submit(chunk: RequestWriter): boolean {
    const { count } = chunk;
    const requests = chunk.take();
    const transfer = requests.length > COPIED_BYTES_MAX ? [requests.buffer] : [];
    this.channel.post({ type: 'reads', shard: this.shard, count, requests }, transfer);
    return true;
  }
}

export const LEADER_READS: ReadPath = {
  read(deps, operation, strategy) {
    const { requests, route } = operation;
    if (route === 'all') return readAll(deps, operation, strategy);
    if (strategy === 'log') return sendToLog(deps, operation, false);
    const reply = strategy === 'quickest' ? operation.read(deps.linearizable, requests) : undefined;
    return reply === undefined ? operation.send(readerOf(deps.clients, route === 'any' ? 0 : route)) : reply;
  },
  Client: PartialModeClient,
  leaderReadsOf,
};

/** Runs a whole-keyspace read. It is served locally only if this process has a lease for every shard. */
function readAll<R>(deps: ExecutorDeps, operation: Operation<R>, strategy: ReadStrategy): R | Promise<R> {
  const { requests, decode } = operation;
  // Transactions are never routed to all shards, so there is exactly one request.
  const request = requests[0] as Request;
  const mayBeLocal = strategy === 'quickest' && request.shards === undefined;
  const reply = mayBeLocal ? operation.read(deps.linearizable, requests) : undefined;
  if (reply !== undefined) return reply;
  const clients = clientsOf(deps, 'all', request.shards);
  const readers = strategy === 'log' ? clients : clients.map(({ shard }) => readerOf(deps.clients, shard));
  return readAllShards(request, readers, decode);
}

const readerOf = (clients: readonly ShardClient[], shard: number) =>
  partialModeClientOf(clients, shard).reads;

export function leaderReadsOf(clients: readonly ShardClient[]): LeaderReads {
  return {
    request: async (shard, argv) => readerOf(clients, shard).request(argv, decodeText),
    requestBytes: async (shard, argv) => readerOf(clients, shard).request(argv, decodeBytes),
    lacks: (shard) => shard !== 0 && shard in clients && !partialModeClientOf(clients, shard).isHosted,
    batch: (shard, batch, encoding) => readerOf(clients, shard).batch(batch, encodeReplyAs(encoding)),
  };
}

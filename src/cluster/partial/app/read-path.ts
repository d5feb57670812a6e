/** The read path under partial replication. Reads that no lease allows locally go to the leader (rule H2). */

import { HoldfastError } from '../../../base/errors.ts';
import type { Attempt, ReadStrategy, Request, RequestBatch } from '../../../commands/executor.ts';
import type { LeaderReads } from '../../../commands/partial-reads.ts';
import type { Encoded } from '../../../native/addon.ts';
import { type Decode, decodeBytes, decodeText, ShardClient } from '../../app/client.ts';
import {
  clientsOf,
  type ExecutorDeps,
  encodeReplyAs,
  type Operation,
  type ReadPath,
  sendToLog,
} from '../../app/executor.ts';
import type { PatientReads } from '../../app/patient-reads.ts';
import { asBuffer, type RequestWriter } from '../../entry-payload.ts';
import type { FromWorker } from '../../protocol.ts';
import { readAllShards } from './all-shards.ts';

/** Up to this size, copying a request chunk to the worker is faster than transferring its memory. */
const COPIED_BYTES_MAX = 4 * 1024;
/**
 * How often in a row a patient read may time out although there is a leader. That leader may still be replaying its log.
 * But the read itself may also be too slow, and unlimited retries would then keep the leader busy forever.
 */
const PATIENT_TIMEOUTS_MAX = 30;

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
    if (reply !== undefined) return reply;
    const reader = readerOf(deps.clients, route === 'any' ? 0 : route);
    return forward(() => operation.send(reader), deps.patientReads, requests[0]?.attempt);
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
  return forward(() => readAllShards(request, readers, decode), deps.patientReads);
}

/** Calls `send`, and retries for a patient connection. */
function forward<R>(send: () => Promise<R>, patientReads?: PatientReads, attempt?: Attempt): Promise<R> {
  return patientReads?.run(send, { attempt, timeoutsMax: PATIENT_TIMEOUTS_MAX }) ?? send();
}

/** Like `reader.batch`, but rejects if a read gets no reply. */
async function wholeBatch(
  reader: ShardClient,
  batch: RequestBatch,
  decode: Decode<Encoded>,
): Promise<Encoded[]> {
  let error: unknown;
  const failure = (cause: unknown): Encoded => {
    error ??= cause;
    return '';
  };
  const replies = await reader.batch({ ...batch, failure }, decode);
  if (replies !== undefined && error === undefined) return replies;
  throw error ?? new HoldfastError('BUSY', 'too many reads are already pending, or the store is closing');
}

const readerOf = (clients: readonly ShardClient[], shard: number) =>
  partialModeClientOf(clients, shard).reads;

export function leaderReadsOf(clients: readonly ShardClient[], patientReads?: PatientReads): LeaderReads {
  return {
    request: async (shard, argv) => readerOf(clients, shard).request(argv, decodeText),
    requestBytes: async (shard, argv) => readerOf(clients, shard).request(argv, decodeBytes),
    lacks: (shard) => shard !== 0 && shard in clients && !partialModeClientOf(clients, shard).isHosted,
    batch(shard, batch, encoding) {
      const reader = readerOf(clients, shard);
      const decode = encodeReplyAs(encoding);
      if (patientReads === undefined) return reader.batch(batch, decode);
      const failAll = (error: unknown) => new Array(batch.count).fill(batch.failure(error));
      // Catch-all: each request of the batch gets the error as its reply.
      return forward(() => wholeBatch(reader, batch, decode), patientReads).catch(failAll);
    },
  };
}

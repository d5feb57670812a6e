/** With partial replication, the leader runs the reads that no lease allows in this process (rule H2). */

import type { HoldfastError } from '../../../base/errors.ts';
import type { Forwarding } from '../../../requests/logs.ts';
import { decodeBytes, decodeText } from '../../../requests/reply-format.ts';
import { ShardClient } from '../../app/client.ts';
import { asBuffer, type RequestWriter } from '../../entry-payload.ts';
import type { FromWorker } from '../../protocol.ts';
import { readAllShards } from './all-shards.ts';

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

  static override forwardingOf(clients: readonly ShardClient[]): Forwarding {
    const senderOf = (shard: number) => partialModeClientOf(clients, shard).reads;
    return {
      senderOf,
      request: async (shard, argv) => senderOf(shard).request(argv, decodeText),
      requestBytes: async (shard, argv) => senderOf(shard).request(argv, decodeBytes),
      lacks: (shard) => shard !== 0 && shard in clients && !partialModeClientOf(clients, shard).isHosted,
      readAllShards(request, decode) {
        const shards = [...clients.keys()].filter((shard) => request.shards?.includes(shard) ?? true);
        return readAllShards(request, shards.map(senderOf), decode);
      },
    };
  }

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

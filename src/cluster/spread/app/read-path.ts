/** The reads of a process that may lack shards. The leader executes those that no lease allows here (rule H2). */
import type { LeaderReads, ReadStrategy, Request } from '../../../commands/executor.js';
import { decodeBytes, decodeText, type ShardClient } from '../../app/client.js';
import {
  clientsOf,
  type ExecutorDeps,
  encodeReplyAs,
  type Operation,
  type ReadPath,
  sendToLog,
} from '../../app/executor.js';
import { readAllShards } from './all-shards.js';

export const LEADER_READS: ReadPath = {
  read(deps, operation, strategy) {
    const { requests, route } = operation;
    if (route === 'all') return readAll(deps, operation, strategy);
    if (strategy === 'log') return sendToLog(deps, operation, false);
    const reply = strategy === 'quickest' ? operation.read(deps.linearizable, requests) : undefined;
    return reply === undefined ? operation.send(readerOf(deps.clients, route === 'any' ? 0 : route)) : reply;
  },
  leaderReadsOf,
  firstAttemptMs: 1_000,
};

/** Runs a read of all keys. The memory of this process suffices only if it has a lease for each shard. */
function readAll<R>(deps: ExecutorDeps, operation: Operation<R>, strategy: ReadStrategy): R | Promise<R> {
  const { requests, decode } = operation;
  // A transaction never has the route `all`.
  const request = requests[0] as Request;
  const mayBeLocal = strategy === 'quickest' && request.shards === undefined;
  const reply = mayBeLocal ? operation.read(deps.linearizable, requests) : undefined;
  if (reply !== undefined) return reply;
  const clients = clientsOf(deps, 'all', request.shards);
  return readAllShards(request, strategy === 'log' ? clients : clients.map(({ reads }) => reads), decode);
}

function readerOf(clients: readonly ShardClient[], shard: number): ShardClient {
  const client = clients[shard];
  if (client === undefined) throw new RangeError(`there is no shard ${shard}`);
  return client.reads;
}

export function leaderReadsOf(clients: readonly ShardClient[]): LeaderReads {
  return {
    request: async (shard, argv) => readerOf(clients, shard).request(argv, decodeText),
    requestBytes: async (shard, argv) => readerOf(clients, shard).request(argv, decodeBytes),
    lacks: (shard) => shard !== 0 && clients[shard]?.isHeld === false,
    batch: (shard, batch, encoding) => clients[shard]?.reads.batch(batch, encodeReplyAs(encoding)),
  };
}

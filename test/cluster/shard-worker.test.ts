/** A worker's shards on the way to being there: one peer alone, in memory, on the real clock. */
import { MessageChannel } from 'node:worker_threads';
import { expect, test } from 'vitest';
import { decodeText, ShardClient } from '../../src/cluster/client.js';
import { foundingOf } from '../../src/cluster/founding.js';
import type { FromWorker, WorkerSetup } from '../../src/cluster/protocol.js';
import { RelayNetwork } from '../../src/cluster/relay.js';
import { ShardWorker } from '../../src/cluster/shard-worker.js';
import { native } from '../../src/native/addon.js';
import { checkLimits } from '../../src/native/collection-limits.js';
import { backlogBytes } from '../../src/net/backlog.js';
import { TIMERS } from '../../src/raft/limits.js';

test('requests that arrive before the shards are open get their own replies', async () => {
  const replica = native.replicaCreate();
  const { port1, port2 } = new MessageChannel();
  const self = { name: 'a', address: '127.0.0.1:1' };
  const [timers, limits] = [TIMERS, checkLimits(undefined)];
  const backlog = backlogBytes();
  const setup: WorkerSetup = {
    ...{
      self,
      runId: 'run',
      role: 'member',
      peers: [self],
      timers,
      givenTimers: {},
      limits,
      shardCount: 1,
      timeoutMs: 10_000,
      rollbackWindowMs: 0,
    },
    ...{ shards: [{ shard: 0, replica, disk: undefined }], freshness: new Float64Array(1), backlog },
    ...{ dir: undefined, fsync: 'always', snapshotLogBytes: 1e9, sockets: undefined, relay: undefined },
  };
  const post = (message: FromWorker): void => {
    if (message.type === 'outcomes') client.outcomes(message.outcomes, message.base);
  };
  const worker = new ShardWorker(setup, new RelayNetwork(port1, backlog), post);
  const client = new ShardClient(0, (message) => worker.application(message));
  try {
    const early = client.request(['SET', 'early', '1'], decodeText);
    // Handed over at the end of this turn.
    await Promise.resolve();
    const founding = foundingOf([{ ...self, id: 1 }], {
      shards: 1,
      timers,
      version: 1,
      limits: { ...limits },
    });
    await worker.begin({
      type: 'founded',
      founding,
      self: 1,
      restarted: false,
      isSameBoot: false,
      incomplete: false,
    });
    const late = client.request(['RPUSH', 'list', 'a', 'b', 'c'], decodeText);
    expect(await Promise.all([early, late])).toEqual(['OK', 3]);
  } finally {
    await worker.stop();
    native.replicaClose(replica);
    port1.close();
    port2.close();
  }
});

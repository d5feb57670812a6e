/** The measurement of faults, on real processes: it must find the writes that Redis loses, and none for holdfast. */
import { expect, test } from 'vitest';
import { runFault } from '../../../bench/questions/cluster/faults.ts';
import type { Contender } from '../../../bench/systems/contender.ts';
import { Deployment } from '../../../bench/systems/deployment.ts';
import { CONTENDERS } from '../../../bench/systems/index.ts';
import { DOWN_AFTER_MS } from '../../../bench/systems/redis-server.ts';
import { Machines } from '../../chaos/machines.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { redisVersion } from '../../support/redis.ts';

const canRun = Machines.areSupported() && redisVersion() !== undefined;

async function cutLeader(contender: Contender) {
  using scratch = temporaryDirectory();
  await using deployment = await Deployment.start(contender, scratch.path, { faults: true });
  return await runFault(deployment, 'cut');
}

test.skipIf(!canRun)(
  'a cut loses writes of Redis with Sentinel, and none of holdfast',
  { timeout: 90_000 },
  async () => {
    const [redis, holdfast] = await Promise.all([
      cutLeader(CONTENDERS.redis),
      cutLeader(CONTENDERS.holdfast),
    ]);
    expect(redis.pauseMs).toBeGreaterThan(DOWN_AFTER_MS / 2);
    expect(redis.lost).toBeGreaterThan(0);
    expect(redis.stale).toBeGreaterThan(0);
    expect(holdfast).toMatchObject({ lost: 0, duplicated: 0, stale: 0 });
    expect(Math.min(holdfast.acknowledged, holdfast.reads)).toBeGreaterThan(0);
  },
);

/** Runs the command suites on a follower in a three-peer cluster, so calls go through the leader and the log. */
import { describe } from 'vitest';
import { describeCommands } from '../../commands/suite/index.ts';
import { surfaceOf } from '../../commands/suite/subject.ts';
import { TestCluster } from '../../support/cluster.ts';

describe('a follower in a three-peer cluster', () => {
  describeCommands(async () => {
    const cluster = await TestCluster.open();
    const [follower] = await cluster.followers();
    if (follower === undefined) throw new Error('there is no follower');
    return {
      strings: surfaceOf(follower),
      buffers: surfaceOf(follower.bytes),
      close: () => cluster[Symbol.asyncDispose](),
    };
  });
});
